//! Writes the files of an export into a folder beside it. The folder gets its name together with the export, and has no
//! file of an earlier one.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use stentor_cli_core::{api::Api, failure::Failure, output::Output};
use stentor_client::files::{File, FileKind};
use stentor_content::picture::needs_thumbnail;
use stentor_engine::conversation::files::is_id;
use tempfile::TempDir;

use super::{
    event_line::EventLine,
    file_entry::{FOLDER_SUFFIX, FileEntry},
};
use crate::{
    downloads::{self, Downloads},
    words::count,
};

/// No name of a downloaded file begins with a dot.
const POSTER: &str = ".poster";

/// The files of one export.
pub(super) struct ExportedFiles {
    downloads: Downloads,
    output: Output,
    /// The final folder; `None` if the bytes are left out.
    folder: Option<PathBuf>,
    /// Where the files are written meanwhile.
    partial: Option<TempDir>,
    /// Files whose bytes are in the export.
    pub(super) saved: u64,
    /// Files whose bytes are not.
    pub(super) missing: u64,
}

/// Whether a folder has nothing but what an export writes.
fn is_of_export(folder: &Path) -> bool {
    let is_file_folder =
        |entry: io::Result<fs::DirEntry>| entry.is_ok_and(|it| it.file_name().to_str().is_some_and(is_id));
    !folder.is_symlink() && fs::read_dir(folder).is_ok_and(|mut entries| entries.all(is_file_folder))
}

impl ExportedFiles {
    /// For the export at this path; `None` leaves the bytes out.
    pub(super) fn new(export: Option<&Path>, downloads: Downloads, output: Output) -> Self {
        let folder = export.map(|path| {
            let mut folder = path.as_os_str().to_owned();
            folder.push(FOLDER_SUFFIX);
            PathBuf::from(folder)
        });
        Self { downloads, output, folder, partial: None, saved: 0, missing: 0 }
    }

    /// Describes the files of a line, and downloads them.
    pub(super) async fn add(&mut self, api: &Api, line: &mut EventLine) -> Result<(), Failure> {
        let ids = line.files.iter().map(|entry| entry.id.clone()).collect();
        let described = downloads::describe(api, &line.conversation, ids, false).await?;
        for entry in &mut line.files {
            let file = described.iter().find(|file| file.id == entry.id);
            file.into_iter().for_each(|file| entry.describe(file));
            let outcome = match file {
                _ if self.folder.is_none() => {
                    self.missing += 1;
                    continue;
                }
                Some(file) => self.save(file, entry).await?,
                None => Err("it was removed".to_owned()),
            };
            match outcome {
                Ok(()) => self.saved += 1,
                Err(why) => {
                    self.missing += 1;
                    let (id, seq, conversation) = (&entry.id, line.seq, &line.conversation);
                    self.output.notice(&format!("warning: file {id} of message {seq} in `{conversation}`: {why}"));
                }
            }
        }
        Ok(())
    }

    /// The temporary folder, and the name that the lines give it.
    fn open(&mut self) -> Result<(PathBuf, String), Failure> {
        let folder = self.folder.as_deref().unwrap_or(Path::new(FOLDER_SUFFIX));
        let partial = match self.partial.take() {
            Some(partial) => partial,
            None if folder.symlink_metadata().is_ok() && !is_of_export(folder) => {
                return Err(Failure::misuse(format_args!("{} exists, and is not of an export", folder.display())));
            }
            None => {
                let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
                let parent = folder.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
                let made = tempfile::Builder::new().permissions(private).tempdir_in(parent);
                made.map_err(|error| Failure::failed(format_args!("cannot write {}: {error}", folder.display())))?
            }
        };
        let name = folder.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok((self.partial.insert(partial).path().to_owned(), name))
    }

    async fn save(&mut self, file: &File, entry: &mut FileEntry) -> Result<Result<(), String>, Failure> {
        let ((partial, name), path) = (self.open()?, downloads::relative_path(file));
        if let Err(why) = self.downloads.save((&file.url, Some(file.size)), partial.join(&path)).await? {
            return Ok(Err(why));
        }
        entry.path = format!("{name}/{path}");
        // An import makes other thumbnails again.
        if file.has_thumbnail && (file.kind() == FileKind::Video || needs_thumbnail(&file.content_type)) {
            let path = Path::new(&path).with_file_name(POSTER);
            match self.downloads.save((&file.thumbnail_url, None), partial.join(&path)).await? {
                Ok(()) => entry.poster_path = format!("{name}/{}", path.display()),
                Err(why) => self.output.notice(&format!("warning: the poster of file {}: {why}", file.id)),
            }
        }
        Ok(Ok(()))
    }

    /// Gives the folder its name. That of an earlier export goes, as the export itself does.
    pub(super) fn close(&mut self) -> Result<(), Failure> {
        let Some(folder) = &self.folder else { return Ok(()) };
        let failed = |error: io::Error| Failure::failed(format_args!("cannot write {}: {error}", folder.display()));
        if is_of_export(folder) {
            fs::remove_dir_all(folder).map_err(failed)?;
        }
        // Its removal at the end then finds nothing.
        self.partial.take().map_or(Ok(()), |partial| fs::rename(partial.path(), folder).map_err(failed))
    }

    /// Fails if a download has, and warns if the bytes were left out without `--without-files`.
    pub(super) fn verdict(&self, is_deliberate: bool) -> Result<(), Failure> {
        let files = count(self.missing, "file");
        match &self.folder {
            _ if self.missing == 0 || is_deliberate => {}
            Some(_) => {
                return Err(Failure::failed(format_args!("the export is written, but lacks the bytes of {files}")));
            }
            None => self.output.notice(&format!("warning: the bytes of {files} are left out: export to a file")),
        }
        Ok(())
    }
}
