//! The free space of a data directory's file system.

use std::{io, path::Path};

/// Bytes that this process may still write there, and bytes in all.
///
/// # Errors
/// The directory is not there, or the system does not tell.
pub fn space(dir: &Path) -> io::Result<(u64, u64)> {
    let system = rustix::fs::statvfs(dir)?;
    let bytes = |blocks: u64| blocks.saturating_mul(system.f_frsize);
    Ok((bytes(system.f_bavail), bytes(system.f_blocks)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_has_no_more_room_than_its_file_system() {
        let dir = tempfile::tempdir().unwrap();
        let (free, all) = space(dir.path()).unwrap();
        assert!(free <= all && all > 0);
        assert!(space(&dir.path().join("nothing")).is_err());
    }
}
