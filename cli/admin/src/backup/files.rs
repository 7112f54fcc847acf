//! Restores the files of a backup, and reports the files that a backup or a restore lacks.

use serde_json::json;
use stentor_backup::{Created, FilesCopied, Manifest, Place, Wanted};
use stentor_cli_core::{failure::Failure, files::size, output::Output};
use stentor_files::Store;

use super::failed;
use crate::words::count;

/// The missing files that are named on stderr.
const NAMED: usize = 20;
const REMEDY: &str = "name the gateways' file store by --files URL or STENTOR_FILES";

fn name_missing(copied: &FilesCopied, cause: &str, output: Output) {
    copied.missing.iter().take(NAMED).for_each(|(_, file)| output.notice(&format!("warning: {file} {cause}")));
    if copied.missing.len() > NAMED {
        output.notice(&format!("warning: {} more files are missing", copied.missing.len() - NAMED));
    }
}

/// Reports the files of a new backup. It fails if a store was named and has given none of them.
pub(super) fn report_backup(created: &Created, is_deliberate: bool, output: Output) -> Result<(), Failure> {
    let (id, files) = (&created.manifest.id, count(created.manifest.totals.files, "file"));
    let lacks = |why: &dyn std::fmt::Display| {
        Failure::failed(format_args!(
            "backup {id} has the messages, but not their {files}, so nothing was pruned: {why}"
        ))
    };
    match &created.files {
        None if created.manifest.totals.files == 0 || is_deliberate => {}
        None => output.notice(&format!("warning: the bytes of {files} are not in this backup: {REMEDY}")),
        Some(Err(error)) => return Err(lacks(error)),
        Some(Ok(copied)) if copied.files == 0 => return Err(lacks(&"the file store has none of them")),
        Some(Ok(copied)) => {
            name_missing(copied, "is not in the file store", output);
            output.news(&format!("copied {} of files", size(copied.bytes)));
        }
    }
    Ok(())
}

/// Says which files a backup cannot bring back.
pub(super) fn warn_of_gaps(manifest: &Manifest, output: Output) {
    if manifest.totals.files > 0 && !manifest.has_files {
        output
            .notice(&format!("warning: the bytes of {} are not in this backup", count(manifest.totals.files, "file")));
    } else if !manifest.missing_files.is_empty() {
        let files = count(manifest.missing_files.len() as u64, "file");
        output.notice(&format!("warning: the file store lacked {files} when this backup was made"));
    }
}

/// Puts a backup's files into the store. `None` without a store.
pub(super) async fn restore(
    (place, manifest): (&Place, &Manifest),
    store: Option<&Store>,
    only: Option<&Wanted>,
    output: Output,
) -> Result<Option<FilesCopied>, Failure> {
    if manifest.totals.files == 0 {
        return Ok(Some(FilesCopied::default()));
    }
    let Some(store) = store else {
        output.notice(&format!(
            "warning: the backup has {}, and no bytes of them are restored: {REMEDY}; --files-only adds them later",
            count(manifest.totals.files, "file")
        ));
        return Ok(None);
    };
    let line = output.spinner("restoring files");
    let copied = Box::pin(stentor_backup::restore_files(place, manifest, store, only)).await;
    line.finish_and_clear();
    let copied = copied.map_err(failed)?;
    name_missing(&copied, "is neither in the backup nor in the file store", output);
    output.news(&format!("the file store has {}; {} were written", count(copied.files, "file"), size(copied.bytes)));
    Ok(Some(copied))
}

/// Fails if files are missing of which the backup should have copies.
pub(super) fn check(manifest: &Manifest, copied: Option<&FilesCopied>) -> Result<(), Failure> {
    let missing = copied.iter().flat_map(|copied| &copied.missing);
    match missing.filter(|(id, _)| manifest.has_files && manifest.missing_files.binary_search(id).is_err()).count() {
        0 => Ok(()),
        lost => Err(Failure::failed(format_args!(
            "all else is restored, but the backup has lost {}",
            count(lost as u64, "file")
        ))),
    }
}

/// Adds the numbers of restored and missing files to a result; null without a store.
pub(super) fn add_to(value: &mut serde_json::Value, copied: Option<&FilesCopied>) {
    value["files"] = json!(copied.map(|copied| copied.files));
    value["missing_files"] = json!(copied.map(|copied| copied.missing.len()));
}

/// The part of a drill that concerns files: it decrypts them all, which needs no disk space.
pub(super) async fn drill(place: &Place, manifest: &Manifest, output: Output) -> Result<(), Failure> {
    warn_of_gaps(manifest, output);
    if !manifest.has_files {
        return Ok(());
    }
    let verified = Box::pin(stentor_backup::verify(place, manifest)).await.map_err(failed)?;
    if let Some(first) = verified.findings.first() {
        let (count, object, what) = (verified.findings.len(), &first.object, &first.what);
        return Err(Failure::failed(format_args!("{count} objects are damaged, such as {object}: {what}")));
    }
    output.news(&format!("read {}", count(verified.files, "file")));
    Ok(())
}
