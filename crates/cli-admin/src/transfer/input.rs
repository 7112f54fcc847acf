//! Opens the input of an import: an export, a chat log, a folder of either, or standard input.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use chrono::{DateTime, Local};
use stentor_cli_core::{failure::Failure, output::Output};
use stentor_demo as demo;

use super::{logs, source::Source};

const EXPECTED: &str = "lines of an export, nor any of the form `[HH:MM] <name> text` or another one that is known";

/// A file, and the id of its conversation if it is a chat log; empty: nothing names it.
pub(super) type Named = (String, PathBuf);

/// All files of a path.
pub(super) fn files(path: &Path) -> Result<Vec<Named>, Failure> {
    let is_stream = path.as_os_str() == "-" || fs::metadata(path).is_ok_and(|it| !it.is_dir() && !it.is_file());
    if is_stream { Ok(vec![(String::new(), path.to_owned())]) } else { demo::files(path) }
}

/// A file as the lines of an export. `None`: it has nothing to import, and there are others.
pub(super) fn open((id, path): &Named, is_alone: bool, output: Output) -> Result<Option<Arc<Source>>, Failure> {
    let unreadable = |error: io::Error| Failure::misuse(format_args!("cannot read {}: {error}", path.display()));
    let file = Source::open(path).map_err(unreadable)?;
    if file.is_export().map_err(unreadable)? {
        return Ok(Some(file));
    }
    if id.is_empty() {
        return Err(Failure::misuse(format_args!(
            "{} has no {EXPECTED}; the conversation of a chat log has its file's name, so give the file itself",
            file.name
        )));
    }
    let changed: DateTime<Local> = fs::metadata(path).and_then(|file| file.modified()).map_err(unreadable)?.into();
    let converted = logs::convert(&file, id, changed.date_naive(), output)?;
    match converted {
        Some(converted) => Source::of(file.name.clone(), converted).map(Some).map_err(unreadable),
        None if is_alone => Err(Failure::misuse(format_args!("{} has no {EXPECTED}", file.name))),
        // A folder may have a README or a licence beside its conversations.
        None => {
            output.notice(&format!("{}: left out, no line of it is a message", file.name));
            Ok(None)
        }
    }
}

/// None of several files has anything.
pub(super) fn nothing() -> Failure {
    Failure::misuse(format_args!("no file there has {EXPECTED}"))
}
