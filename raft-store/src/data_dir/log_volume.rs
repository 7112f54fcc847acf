//! Ties a data directory to its separate log directory by a random id in both. State without its votes must never vote,
//! so neither directory is used without the other. The identity would not do: a recreated cluster can repeat it.

use std::{io, path::Path};

use ring::rand::{SecureRandom, SystemRandom};

use crate::{
    data_dir::identity,
    disk::Disk,
    store::{OpenError, StoreConfig},
};

const NAME: &str = "pair";

fn read(disk: &Disk, dir: &Path, name: &str) -> Result<Option<Vec<u8>>, OpenError> {
    match disk.read(&dir.join(name)) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(OpenError::Io { dir: dir.join(name), source }),
    }
}

/// Checks that the directories belong together. Returns the log's directory if they are new and need [`pair`].
pub(crate) fn check<'a>(disk: &Disk, config: &'a StoreConfig, is_new: bool) -> Result<Option<&'a Path>, OpenError> {
    let refuse = |dir: &Path, what| Err(OpenError::WrongLogDir { dir: dir.to_path_buf(), what });
    let own = read(disk, &config.dir, NAME)?;
    let Some(dir) = config.log_volume() else {
        return if own.is_none() {
            Ok(None)
        } else {
            refuse(&config.dir, "it is one of two volumes, but `log_dir` is not set")
        };
    };
    if read(disk, dir, identity::NAME)?.is_some() {
        return refuse(dir, "it is a data directory");
    }
    match (own, read(disk, dir, NAME)?) {
        (None, _) if is_new => {
            disk.create_dir_all(dir).map_err(|source| OpenError::Io { dir: dir.to_path_buf(), source })?;
            Ok(Some(dir))
        }
        (None, _) => refuse(dir, "the data directory was created without `log_dir`, and its log has not been moved"),
        (Some(_), None) => refuse(dir, "the log is missing"),
        (own, other) if own == other => Ok(None),
        _ => refuse(dir, "the log belongs to another data directory"),
    }
}

/// Pairs a new data directory with an unused log. The data directory is written last, so a crash repeats this.
pub(crate) fn pair(disk: &Disk, data_dir: &Path, log_dir: &Path, log_position: u64) -> Result<(), OpenError> {
    if log_position > 0 {
        let what = "the log has entries, but the data directory is empty";
        return Err(OpenError::WrongLogDir { dir: log_dir.to_path_buf(), what });
    }
    let io_error = |dir: &Path, source| OpenError::Io { dir: dir.to_path_buf(), source };
    let mut id = [0; 16];
    SystemRandom::new().fill(&mut id).map_err(|_| io_error(log_dir, io::Error::other("no random numbers")))?;
    let text = format!("{:032x}\n", u128::from_le_bytes(id));
    for dir in [log_dir, data_dir] {
        disk.replace_file(dir, NAME, text.as_bytes()).map_err(|source| io_error(dir, source))?;
    }
    Ok(())
}
