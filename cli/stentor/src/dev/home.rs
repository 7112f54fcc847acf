//! The folder of a development cluster. It is locked while the cluster runs, and removed afterwards if it is temporary.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use stentor_cli_core::{failure::Failure, lock_file::try_lock};

const LOCK: &str = "dev.lock";

/// A locked folder.
#[derive(Debug)]
pub(crate) struct Home {
    dir: PathBuf,
    /// Unlocked when closed, also by a crash.
    _lock: File,
    /// Removes a temporary folder when dropped.
    _temporary: Option<tempfile::TempDir>,
}

impl Home {
    /// Opens and locks the folder, or makes a temporary one.
    pub(crate) fn open(dir: Option<&Path>) -> Result<Self, Failure> {
        let mut temporary = None;
        let dir = match dir {
            Some(dir) => dir,
            None => {
                let made = tempfile::Builder::new().prefix("stentor-dev-").tempdir().map_err(Failure::failed)?;
                temporary.insert(made).path()
            }
        };
        let failed = |error| Failure::failed(format_args!("cannot use {}: {error}", dir.display()));
        fs::create_dir_all(dir).map_err(failed)?;
        // Absolute, since cluster.json is read from elsewhere.
        let dir = dir.canonicalize().map_err(failed)?;
        let lock = lock(&dir)?;
        Ok(Self { dir, _lock: lock, _temporary: temporary })
    }

    /// Where everything lies.
    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }
}

/// Refuses a folder whose cluster runs within another process.
pub(crate) fn refuse_if_in_use(dir: &Path) -> Result<(), Failure> {
    if dir.join(LOCK).exists() { lock(dir).map(drop) } else { Ok(()) }
}

fn lock(dir: &Path) -> Result<File, Failure> {
    try_lock(&dir.join(LOCK))?
        .map_err(|pid| Failure::misuse(format_args!("{} is in use by process {pid}", dir.display())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_in_use_is_refused_and_free_again_afterwards() {
        let dir = tempfile::tempdir().unwrap();
        let home = Home::open(Some(dir.path())).unwrap();
        assert!(matches!(Home::open(Some(dir.path())), Err(Failure::Misuse(_))));
        assert!(matches!(refuse_if_in_use(dir.path()), Err(Failure::Misuse(_))));
        drop(home);
        refuse_if_in_use(dir.path()).unwrap();
        assert!(Home::open(Some(dir.path())).is_ok());
    }

    #[test]
    fn a_temporary_folder_goes_with_its_home() {
        let home = Home::open(None).unwrap();
        let dir = home.dir().to_owned();
        drop(home);
        assert!(!dir.exists());
    }
}
