//! The operator's hold on the apply level. It is an empty file in the data directory rather than a row, so that older
//! releases can still open the state. The file is synced before the hold is acknowledged.

use std::{io, path::Path};

use crate::disk::Disk;

const NAME: &str = "upgrade-held";

/// Whether it is noted.
pub(crate) fn is_held(disk: &Disk, dir: &Path) -> io::Result<bool> {
    match disk.read(&dir.join(NAME)) {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// Notes it, or takes the note away.
pub(crate) fn set(disk: &Disk, dir: &Path, held: bool) -> io::Result<()> {
    if held {
        disk.create(&dir.join(NAME))?.sync_all()?;
    } else if is_held(disk, dir)? {
        disk.remove_file(&dir.join(NAME))?;
    }
    disk.sync_dir(dir)
}
