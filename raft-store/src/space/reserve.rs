//! The reserve: files that only hold disk space, so that the broker has some to release when the disk is full. They have
//! blocks but no length, so copies and searches of the directory do not read them.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use rustix::fs::{FallocateFlags, fallocate};
use stentor_control::space::RESERVE_STEP_BYTES;

/// The files `reserve/0` to `reserve/<files - 1>`, one step each.
pub(super) struct Reserve {
    dir: PathBuf,
    files: u64,
    /// False once the file system has turned out not to preallocate.
    is_supported: bool,
}

fn is_allocated(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|file| file.blocks() * 512 >= RESERVE_STEP_BYTES)
}

impl Reserve {
    /// Counts the files that have their blocks. Those of a copied directory have none.
    pub(super) fn open(data_dir: &Path) -> Self {
        let mut reserve = Self { dir: data_dir.join("reserve"), files: 0, is_supported: true };
        while is_allocated(&reserve.next_path()) {
            reserve.files += 1;
        }
        reserve
    }

    /// Releases all of a directory's reserve.
    pub(super) fn release(data_dir: &Path) {
        // There may be none.
        let _ = fs::remove_dir_all(data_dir.join("reserve"));
    }

    pub(super) fn bytes(&self) -> u64 {
        self.files * RESERVE_STEP_BYTES
    }

    /// Comes as close to this size as the file system allows.
    pub(super) fn resize(&mut self, bytes: u64) {
        while self.bytes() > bytes {
            self.files -= 1;
            // An operator may have removed it.
            let _ = fs::remove_file(self.next_path());
        }
        while self.is_supported && self.bytes() + RESERVE_STEP_BYTES <= bytes {
            if let Err(error) = self.allocate() {
                self.is_supported = error.kind() != io::ErrorKind::Unsupported;
                // A failed allocation can keep a part of its blocks.
                let _ = fs::remove_file(self.next_path());
                return;
            }
            self.files += 1;
        }
    }

    /// Notices files that an operator has removed.
    pub(super) fn recount(&mut self) {
        while self.files > 0 && !is_allocated(&self.dir.join((self.files - 1).to_string())) {
            self.files -= 1;
        }
    }

    fn next_path(&self) -> PathBuf {
        self.dir.join(self.files.to_string())
    }

    fn allocate(&self) -> io::Result<()> {
        fs::create_dir_all(&self.dir)?;
        fallocate(File::create(self.next_path())?, FallocateFlags::KEEP_SIZE, 0, RESERVE_STEP_BYTES)?;
        if is_allocated(&self.next_path()) { Ok(()) } else { Err(io::ErrorKind::Unsupported.into()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_survives_a_restart_and_returns_after_its_removal() {
        let dir = tempfile::tempdir().unwrap();
        let mut reserve = Reserve::open(dir.path());
        reserve.resize(3 * RESERVE_STEP_BYTES);
        reserve.resize(2 * RESERVE_STEP_BYTES);
        // Some file systems cannot preallocate.
        let expected = if reserve.is_supported { 2 * RESERVE_STEP_BYTES } else { 0 };
        assert_eq!(Reserve::open(dir.path()).bytes(), expected);
        Reserve::release(dir.path());
        reserve.recount();
        assert_eq!(reserve.bytes(), 0);
        reserve.resize(2 * RESERVE_STEP_BYTES);
        assert_eq!(Reserve::open(dir.path()).bytes(), expected);
    }
}
