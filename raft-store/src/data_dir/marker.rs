//! An operator's settings for one broker. Each is an empty file in the data directory rather than a row, so that older
//! releases can still open the state. The file is synced before the setting is acknowledged.

use std::{io, path::Path};

use crate::disk::Disk;

/// The apply level is not raised.
pub(crate) const UPGRADE_HELD: &str = "upgrade-held";
/// The broker leaves leading to others.
pub(crate) const CORDONED: &str = "cordoned";

pub(crate) fn is_set(disk: &Disk, dir: &Path, name: &str) -> io::Result<bool> {
    match disk.read(&dir.join(name)) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

pub(crate) fn set(disk: &Disk, dir: &Path, name: &str, on: bool) -> io::Result<()> {
    if on {
        disk.create(&dir.join(name))?.sync_all()?;
    } else if is_set(disk, dir, name)? {
        disk.remove_file(&dir.join(name))?;
    }
    disk.sync_dir(dir)
}
