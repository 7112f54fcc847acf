//! `stentor file`: downloads, lists and forwards the files of messages. A download gets its final name only when it is
//! complete, and a sender's file name never replaces a local file.

use std::{
    fs,
    io::{self, IsTerminal},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use clap::{Args, Subcommand};
use serde_json::json;
use stentor_cli_core::{
    args::InArgs,
    failure::Failure,
    files::{self, FileLine},
    output::Output,
    session::{self, Need, failure},
    shutdown,
};
use stentor_client::{
    Client, ConversationId, Event, History, Item, Seq,
    files::{File, FileKind, Progress},
};
use stentor_proto::reason::Reason;
use tempfile::{NamedTempFile, TempPath};
use tokio::io::AsyncWrite;

/// How many numbered names are tried where a name is taken.
const MAX_COPIES: u32 = 10_000;

/// What to do with files.
#[derive(Debug, Subcommand)]
pub enum FileVerb {
    /// Download the files of a message
    Get(GetArgs),
    /// List the files of a conversation, the newest first
    List {
        #[command(flatten)]
        at: InArgs,
        /// Only these kinds: file, picture, video, audio, voice, sticker
        #[arg(long, value_delimiter = ',', value_parser = files::kind_from_name)]
        kind: Vec<FileKind>,
        /// At most this many files
        #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = clap::value_parser!(u32).range(1..))]
        limit: u32,
    },
    /// Send a message with copies of its files to another conversation
    Forward {
        #[command(flatten)]
        at: InArgs,
        /// The message
        #[arg(value_parser = clap::value_parser!(u64).range(1..))]
        seq: u64,
        /// The other conversation
        to: String,
    },
}

/// Options of `file get`.
#[derive(Debug, Args)]
pub struct GetArgs {
    #[command(flatten)]
    at: InArgs,
    /// The message
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    seq: u64,
    /// A file, a folder, or - for the standard output
    #[arg(long, short, value_name = "PATH", default_value = ".")]
    output: PathBuf,
    /// Only this file of the message, from 1
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    index: Option<u32>,
}

/// Calls the verb.
pub(crate) async fn run(verb: FileVerb, output: Output) -> Result<(), Failure> {
    let (FileVerb::Get(GetArgs { at, .. }) | FileVerb::List { at, .. } | FileVerb::Forward { at, .. }) = &verb;
    let id = ConversationId::new(&at.conversation)?;
    let target = if let FileVerb::Forward { to, .. } = &verb { ConversationId::new(to)? } else { id.clone() };
    let session = Box::pin(session::connect_with(&at.context, 1, Need::For(&[&id, &target]))).await?;
    let client = &session.client;
    match &verb {
        FileVerb::Get(args) => {
            let stop = shutdown::stop_signal()?;
            // Dropping the download removes its temporary file.
            tokio::select! {
                done = Box::pin(get(client, &id, args, output)) => done?,
                () = stop => return Err(Failure::failed("the download was interrupted")),
            }
        }
        FileVerb::List { kind, limit, .. } => Box::pin(list(client, &id, kind, *limit as usize, output)).await?,
        FileVerb::Forward { seq, .. } => {
            let (to, event) = (target, message(client, &id, *seq).await?);
            let sent = Box::pin(client.forward(&id, &event, &to)).await.map_err(failure)?;
            output.result(&json!({ "conversation": to.as_str(), "seq": sent.seq.0 }), &format!("seq {}", sent.seq))?;
        }
    }
    output.flush()?;
    session.close().await;
    Ok(())
}

async fn message(client: &Client, id: &ConversationId, seq: u64) -> Result<Event, Failure> {
    let mut page = client.history(id, History::after(Seq(seq - 1)).limit(1)).await.map_err(failure)?;
    match page.items.pop() {
        Some(Item::Event(event)) if event.seq.0 == seq => Ok(event),
        _ => {
            Err(Failure::Refused(Reason::UnknownEvent.with(format!("there is no event {seq} that the user may read"))))
        }
    }
}

async fn list(
    client: &Client,
    id: &ConversationId,
    kinds: &[FileKind],
    limit: usize,
    output: Output,
) -> Result<(), Failure> {
    let (mut found, mut after) = (Vec::new(), String::new());
    loop {
        let page = client.list_files(id, kinds, &after).await.map_err(failure)?;
        found.extend(page.files);
        after = page.next;
        if after.is_empty() || found.len() >= limit {
            break;
        }
    }
    if found.len() > limit || !after.is_empty() {
        output.news("there may be older files: raise --limit");
    }
    found.truncate(limit);
    if output.json() {
        return found.iter().try_for_each(|file| output.value(&described(file)));
    }
    let row = |file: File| {
        vec![file.seq.to_string(), files::kind_name(file.kind()), files::size(file.size), file.sender, file.name]
    };
    output.table(&["seq", "kind", "size", "sender", "name"], found.into_iter().map(row))
}

fn described(file: &File) -> serde_json::Value {
    let mut value = json!(FileLine::of(file));
    (value["seq"], value["sender"]) = (json!(file.seq), json!(file.sender));
    value
}

/// The files that `get` is asked for.
async fn chosen(client: &Client, id: &ConversationId, args: &GetArgs) -> Result<Vec<File>, Failure> {
    let (event, seq) = (message(client, id, args.seq).await?, args.seq);
    let (all, none) = (&event.extras().files[..], |why: String| Failure::Refused(Reason::UnknownFile.with(why)));
    let ids = match args.index.map(|index| index as usize) {
        _ if event.deleted => return Err(none(format!("message {seq} is deleted"))),
        _ if event.undecryptable().is_some() => return Err(none(format!("message {seq} cannot be decrypted"))),
        _ if all.is_empty() => return Err(none(format!("event {seq} has no files"))),
        Some(index) => all.get(index - 1..index).ok_or_else(|| none(format!("message {seq} has no file {index}")))?,
        None => all,
    };
    let found = client.files(id, ids).await.map_err(failure)?;
    if found.len() < ids.len() {
        return Err(none(format!("a file of message {seq} is not available; --index selects another")));
    }
    Ok(found)
}

async fn get(client: &Client, id: &ConversationId, args: &GetArgs, output: Output) -> Result<(), Failure> {
    let (found, to) = (chosen(client, id, args).await?, args.output.as_path());
    let is_stdout = to.as_os_str() == "-";
    let is_folder = !is_stdout && (to.is_dir() || to.as_os_str().as_encoded_bytes().ends_with(b"/"));
    if found.len() > 1 && !is_folder {
        let count = found.len();
        return Err(Failure::misuse(format_args!("the message has {count} files: name a folder, or one by --index")));
    }
    if is_stdout && io::stdout().is_terminal() {
        return Err(Failure::misuse("a file's bytes could control the terminal: redirect the output"));
    }
    let unwritable = |error: io::Error| Failure::failed(format_args!("cannot write {}: {error}", to.display()));
    for file in &found {
        let source = Source { client, id, file, output };
        if is_stdout {
            let stdout = std::os::fd::AsFd::as_fd(&io::stdout()).try_clone_to_owned().map_err(unwritable)?;
            return source.write(to, tokio::fs::File::from_std(stdout.into())).await;
        }
        let path = if is_folder {
            fs::create_dir_all(to).map_err(unwritable)?;
            keep_beside(source.spool(to).await?, to, &files::safe_name(&file.name)).map_err(unwritable)?
        } else if fs::metadata(to).is_ok_and(|there| !there.is_file()) {
            // A pipe or a device.
            source.write(to, tokio::fs::File::options().write(true).open(to).await.map_err(unwritable)?).await?;
            to.to_owned()
        } else {
            let path = fs::canonicalize(to).unwrap_or_else(|_| to.to_owned());
            let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
            source.spool(folder).await?.persist(&path).map_err(|failed| unwritable(failed.error))?;
            to.to_owned()
        };
        let mut value = described(file);
        value["path"] = json!(path.to_string_lossy());
        output.result(&value, &path.to_string_lossy())?;
    }
    Ok(())
}

/// A file to download.
struct Source<'a> {
    client: &'a Client,
    id: &'a ConversationId,
    file: &'a File,
    output: Output,
}

impl Source<'_> {
    async fn write(&self, named: &Path, target: impl AsyncWrite + Unpin) -> Result<(), Failure> {
        let bar = self.output.transfer(self.file.size, &self.file.name);
        let progress = |at: Progress| bar.set_position(at.done);
        let written = Box::pin(self.client.transfers().download(self.id, &self.file.id, .., target, progress)).await;
        bar.finish_and_clear();
        match written.map_err(|error| files::failure(named, error))? {
            size if size == self.file.size => Ok(()),
            size => Err(Failure::failed(format_args!("{size} bytes arrived of a file with {}", self.file.size))),
        }
    }

    /// Downloads to a temporary file in a folder.
    async fn spool(&self, folder: &Path) -> Result<TempPath, Failure> {
        let unwritable =
            |error: io::Error| Failure::failed(format_args!("cannot write in {}: {error}", folder.display()));
        let mut builder = tempfile::Builder::new();
        // The umask applies, as to any new file.
        builder.prefix(".stentor-").suffix(".part").permissions(fs::Permissions::from_mode(0o666));
        let (file, path) = builder.tempfile_in(folder).map(NamedTempFile::into_parts).map_err(unwritable)?;
        let mut file = tokio::fs::File::from_std(file);
        self.write(Path::new(&files::safe_name(&self.file.name)), &mut file).await?;
        file.sync_all().await.map_err(unwritable)?;
        Ok(path)
    }
}

/// Gives a download its name, or a numbered one where that is taken.
fn keep_beside(mut download: TempPath, folder: &Path, name: &str) -> io::Result<PathBuf> {
    let (stem, extension) = files::split_extension(name);
    for copy in 0..MAX_COPIES {
        let path = folder.join(if copy == 0 { name.to_owned() } else { format!("{stem} ({copy}){extension}") });
        match download.persist_noclobber(&path) {
            Ok(()) => return Ok(path),
            Err(failed) if failed.error.kind() == io::ErrorKind::AlreadyExists => download = failed.path,
            Err(failed) => return Err(failed.error),
        }
    }
    Err(io::ErrorKind::AlreadyExists.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_replaces_no_file_and_follows_no_link() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        fs::write(at("a.txt"), "mine").unwrap();
        std::os::unix::fs::symlink(at("target"), at("a (1).txt")).unwrap();
        let download = NamedTempFile::new_in(folder.path()).unwrap().into_temp_path();
        assert_eq!(keep_beside(download, folder.path(), "a.txt").unwrap(), at("a (2).txt"));
        assert!(fs::read(at("a.txt")).unwrap() == b"mine" && !at("target").exists());
    }
}
