//! The demo: replays real conversations with many users and devices over the network, then verifies what each device
//! received. Only events that a device reported itself count as delivered.

mod device;
mod guests;
pub mod parse;
mod plan;
mod play;
mod proof;
mod report;
mod showcase;
pub mod time;

use std::{
    collections::HashSet,
    fs,
    path::{Path, PathBuf},
    time::Instant,
};

use stentor_cli_core::{VerbFuture, cluster_file::ClusterFile, failure::Failure, output::Output, text_file};
use stentor_proto::{Bytes, ids::ConversationId};

pub use plan::Plan;
pub use report::Report;

/// What is replayed when no path is given (sample/README.md has source and licence).
const SAMPLE: [(&str, &[u8]); 3] = [
    ("2005-06-27_12", include_bytes!("../sample/2005-06-27_12.txt")),
    ("2008-07-14_18", include_bytes!("../sample/2008-07-14_18.txt")),
    ("2016-12-19_20", include_bytes!("../sample/2016-12-19_20.txt")),
];

/// Where the sample was recorded.
const SAMPLE_CHANNEL: &str = "#ubuntu";

/// What is said in the bundled sample, in its order.
pub fn sample_texts() -> Vec<Bytes> {
    let lines = SAMPLE.iter().flat_map(|(_, bytes)| parse::parse(&Bytes::from_static(bytes)).lines);
    lines.map(|line| line.text).collect()
}

/// One conversation's file.
struct File {
    /// The name that its conversation gets.
    name: String,
    /// Where it is, for people.
    path: String,
    bytes: Bytes,
}

/// Reads and plans the conversations of a file, of a folder with one conversation a file, or of the bundled sample. What
/// cannot be read is named, and the rest goes on.
pub fn load(path: Option<&Path>, output: Output) -> Result<Plan, Failure> {
    let bundled = |(name, bytes): &(&str, &'static [u8])| {
        let name = (*name).to_owned();
        File { path: name.clone(), name, bytes: Bytes::from_static(bytes) }
    };
    let files = match path {
        None => SAMPLE.iter().map(bundled).collect(),
        Some(path) => read(path)?,
    };
    let (mut transcripts, alone) = (Vec::new(), files.len() == 1);
    for File { name, path, bytes } in files {
        let transcript = match text_file::read(&bytes[..]) {
            Ok(text) => parse::parse(&text.into()),
            Err(error) if alone => return Err(Failure::misuse(format_args!("cannot read {path}: {error}"))),
            Err(error) => {
                output.notice(&format!("{path}: left out, {error}"));
                continue;
            }
        };
        // A folder may have a README or a licence beside its conversations.
        if transcript.lines.is_empty() && !alone {
            output.notice(&format!("{path}: left out, no line of it is a message"));
            continue;
        }
        for unread in &transcript.unread {
            output.notice(&format!("{path}:{}: left out, {}", unread.number, unread.problem));
        }
        let more = transcript.skipped.unreadable - transcript.unread.len() as u64;
        if more > 0 {
            output.notice(&format!("{path}: {more} more lines left out"));
        }
        if !transcript.lines.is_empty() {
            transcripts.push((ConversationId::new(name)?, transcript));
        }
    }
    if transcripts.is_empty() {
        let path = path.map(Path::display);
        return Err(Failure::misuse(format_args!(
            "{} has no lines of the form `[HH:MM] <name> text`, nor of another one that is known",
            path.map_or_else(String::new, |path| path.to_string())
        )));
    }
    let mut plan = Plan { is_sample: path.is_none(), ..plan::plan(transcripts) };
    for conversation in plan.conversations.iter_mut().filter(|_| path.is_none()) {
        let day = conversation.id.as_str().split('_').next().unwrap_or_default();
        conversation.title = format!("{SAMPLE_CHANNEL} {day}");
    }
    Ok(plan)
}

/// The files of a path in the order of their names, each with the name that its conversation gets.
pub fn files(path: &Path) -> Result<Vec<(String, PathBuf)>, Failure> {
    let failed = |error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
    let mut paths: Vec<PathBuf> = match fs::metadata(path).map_err(failed)?.is_dir() {
        false => vec![path.to_owned()],
        true => fs::read_dir(path)
            .map_err(failed)?
            .map(|entry| entry.map(|entry| entry.path()))
            .collect::<Result<_, _>>()
            .map_err(failed)?,
    };
    paths.retain(|path| path.is_file());
    paths.sort();
    let mut files: Vec<(String, PathBuf)> = Vec::new();
    // A folder may have many.
    let mut taken = HashSet::new();
    for path in paths {
        let part = |part: Option<&std::ffi::OsStr>| part.unwrap_or_default().to_string_lossy().into_owned();
        let stem = part(path.file_stem());
        // `a.txt` and `a.log` are two conversations.
        let name = if taken.contains(&stem) { part(path.file_name()) } else { stem };
        taken.insert(name.clone());
        files.push((name, path));
    }
    Ok(files)
}

fn read(path: &Path) -> Result<Vec<File>, Failure> {
    let read = |(name, path): (String, PathBuf)| {
        let bytes = fs::read(&path)
            .map_err(|error| Failure::misuse(format_args!("cannot read {}: {error}", path.display())))?;
        Ok(File { name, path: path.display().to_string(), bytes: bytes.into() })
    };
    files(path)?.into_iter().map(read).collect()
}

/// Plays the plan on a running cluster and proves the result. Also tells the id that the last conversation got.
pub fn run(cluster: &ClusterFile, plan: Plan, output: Output) -> VerbFuture<'_, (Report, Option<ConversationId>)> {
    Box::pin(execute(cluster, plan, output))
}

async fn execute(
    cluster: &ClusterFile,
    plan: Plan,
    output: Output,
) -> Result<(Report, Option<ConversationId>), Failure> {
    let began = Instant::now();
    let (files, users, devices, skipped) =
        (plan.conversations.len(), plan.users.len(), plan.devices.len(), plan.skipped);
    guests::allow_encryption(cluster, output).await?;
    let is_sample = plan.is_sample;
    let (mut played, last) = play::play(cluster, plan, output).await?;
    let report = Report::new(files, users, devices, skipped, &mut played, began.elapsed());
    let prepared = async {
        guests::prepare(cluster, output).await?;
        if is_sample { Box::pin(showcase::write(cluster)).await } else { Ok(()) }
    };
    match prepared.await {
        // A folder can have the showcase already, and a guest may have been erased.
        Ok(()) | Err(Failure::Refused(_)) => Ok((report, last)),
        Err(failure) => Err(failure),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_gives_its_conversations_and_nothing_else() {
        let dir = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(dir.path().join(name), text).unwrap();
        write("b.txt", "[12:00] <ann> hi\n");
        write("a.txt", "[12:00] <bob> ho\n[12:01] <ann> hi\n");
        write("a.log", "[12:00] <cat> miau\n");
        write("README.md", "# About\n=====\n");
        let latin = dir.path().join("latin.txt");
        fs::write(&latin, b"[12:00] <Ren\xe9> hi\n").unwrap();
        assert!(matches!(load(Some(&latin), Output::new(false)), Err(Failure::Misuse(_))));
        fs::write(
            dir.path().join("c.txt"),
            b"\xff\xfe[\x001\x002\x00:\x000\x000\x00]\x00 \x00<\x00d\x00>\x00 \x00x\x00\r\x00\n\x00",
        )
        .unwrap();
        let plan = load(Some(dir.path()), Output::new(false)).unwrap();
        let ids: Vec<&str> = plan.conversations.iter().map(|c| c.id.as_str()).collect();
        assert_eq!(ids, ["a", "a.txt", "b", "c"]);
        assert_eq!(plan.users.len(), 4);
        assert_eq!(plan.conversations[3].lines[0].text, "x", "in UTF-16, with Windows' line ends");
    }

    #[test]
    fn a_path_without_conversations_is_misuse() {
        let dir = tempfile::tempdir().unwrap();
        assert!(matches!(load(Some(dir.path()), Output::new(false)), Err(Failure::Misuse(_))));
        assert!(matches!(load(Some(&dir.path().join("absent")), Output::new(false)), Err(Failure::Misuse(_))));
    }

    #[test]
    fn the_bundled_sample_is_planned() {
        let titles: Vec<_> =
            load(None, Output::new(false)).unwrap().conversations.into_iter().map(|c| c.title).collect();
        assert_eq!(titles, ["#ubuntu 2005-06-27", "#ubuntu 2008-07-14", "#ubuntu 2016-12-19"]);
    }
}
