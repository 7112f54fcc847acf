//! tantivy's memory-mapped directory, with other rules for fsync.
//!
//! tantivy rewrites and syncs a list of its files whenever it creates one. The folder's listing
//! serves as that list, which halves the fsyncs of a commit.
//!
//! Truncating a mapped file can end the process with `SIGBUS`. The next start rebuilds the index.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use tantivy::directory::{
    Directory, DirectoryLock, FileHandle, INDEX_WRITER_LOCK, Lock, MmapDirectory, WatchCallback, WatchHandle, WritePtr,
    error::{DeleteError, LockError, OpenReadError, OpenWriteError},
};

use super::states::CHECKPOINT_SUFFIX;

const FILE_LIST: &str = ".managed.json";

#[derive(Debug, Clone)]
pub(super) struct Folder {
    inner: MmapDirectory,
    path: PathBuf,
}

impl Folder {
    pub(super) fn open(path: &Path) -> tantivy::Result<Self> {
        Ok(Self { inner: MmapDirectory::open(path)?, path: path.to_owned() })
    }

    /// Tests fill the disk for the files whose names end like the text in `disk-full`.
    fn check_space(&self, file: &Path) -> io::Result<()> {
        let ending = cfg!(test).then(|| fs::read_to_string(self.path.with_file_name("disk-full")).ok()).flatten();
        match ending {
            Some(ending) if file.to_string_lossy().ends_with(&ending) => Err(io::ErrorKind::StorageFull.into()),
            _ => Ok(()),
        }
    }
}

/// The names in a folder, without tantivy's locks.
pub(super) fn list(path: &Path) -> io::Result<Vec<String>> {
    let names = fs::read_dir(path)?.map(|entry| entry.map(|it| it.file_name().to_string_lossy().into_owned()));
    let mut names = names.collect::<io::Result<Vec<String>>>()?;
    names.retain(|name| !name.ends_with(".lock"));
    Ok(names)
}

impl Directory for Folder {
    fn get_file_handle(&self, path: &Path) -> Result<Arc<dyn FileHandle>, OpenReadError> {
        self.inner.get_file_handle(path)
    }

    fn delete(&self, path: &Path) -> Result<(), DeleteError> {
        self.inner.delete(path)
    }

    fn exists(&self, path: &Path) -> Result<bool, OpenReadError> {
        self.inner.exists(path)
    }

    fn open_write(&self, path: &Path) -> Result<WritePtr, OpenWriteError> {
        self.check_space(path).map_err(|error| OpenWriteError::wrap_io_error(error, path.to_owned()))?;
        self.inner.open_write(path)
    }

    fn atomic_read(&self, path: &Path) -> Result<Vec<u8>, OpenReadError> {
        if path != Path::new(FILE_LIST) {
            return self.inner.atomic_read(path);
        }
        let mut names = list(&self.path).map_err(|error| OpenReadError::wrap_io_error(error, path.to_owned()))?;
        // tantivy deletes the listed files that no segment needs.
        names.retain(|name| !name.ends_with(CHECKPOINT_SUFFIX));
        Ok(serde_json::Value::from(names).to_string().into_bytes())
    }

    fn atomic_write(&self, path: &Path, data: &[u8]) -> io::Result<()> {
        if path == Path::new(FILE_LIST) {
            return Ok(());
        }
        self.check_space(path)?;
        self.inner.atomic_write(path, data)?;
        // The new `meta.json` must be durable before the files of the old one are deleted.
        self.inner.sync_directory()
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.inner.sync_directory()
    }

    fn acquire_lock(&self, lock: &Lock) -> Result<DirectoryLock, LockError> {
        // The lock of the whole folder already excludes a second writer.
        match lock.filepath == INDEX_WRITER_LOCK.filepath {
            true => Ok(DirectoryLock::from(Box::new(()))),
            false => self.inner.acquire_lock(lock),
        }
    }

    fn watch(&self, callback: WatchCallback) -> tantivy::Result<WatchHandle> {
        self.inner.watch(callback)
    }
}
