//! Faults of a node's machine: the controls of `shim.c`, power loss, and damage to files.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use super::Host;
use crate::workload::Dice;

/// The variable that names the folder of the control files.
pub(super) const CONTROLS: &str = "CHAOS_CONTROLS";

/// A 64-bit number of a control file. The first one is the node's address.
#[derive(Debug, Clone, Copy)]
pub(super) enum Knob {
    SyncMs = 1,
    SyncsHang,
    IoHangs,
    SyncErrno,
    WriteErrno,
    SyncsLie,
    ClockSeconds,
}

fn control_file(node: Host) -> io::Result<File> {
    let folder = PathBuf::from(std::env::var_os(CONTROLS).ok_or(io::ErrorKind::NotFound)?);
    File::options().create(true).truncate(false).write(true).open(folder.join(format!("{node}.toml.control")))
}

pub(super) fn set(node: Host, knob: Knob, value: i64) -> io::Result<()> {
    control_file(node)?.write_all_at(&value.to_ne_bytes(), 8 * knob as u64)
}

/// Creates a node's control file, or ends its faults.
pub(super) fn reset(node: Host) -> io::Result<()> {
    let mut values = [0; Knob::ClockSeconds as usize + 1];
    values[0] = node.0.into();
    control_file(node)?.write_all_at(values.map(i64::to_ne_bytes).as_flattened(), 0)
}

/// The files of a stopped broker's two databases. RocksDB only appends to them.
fn database_files(dir: &Path) -> io::Result<Vec<PathBuf>> {
    fs::read_dir(dir.join("log"))?.chain(fs::read_dir(dir.join("state"))?).map(|entry| Ok(entry?.path())).collect()
}

/// Drops what was not synced: all of it, or all after a random sector.
pub(super) fn lose_power(dir: &Path, dice: &mut Dice) -> io::Result<()> {
    for path in database_files(dir)? {
        let (file, mut synced) = (File::options().write(true).open(path)?, [0; 8]);
        match rustix::fs::fgetxattr(&file, "user.synced", &mut synced[..]) {
            Ok(_) | Err(rustix::io::Errno::NODATA) => {}
            Err(error) => return Err(error.into()),
        }
        let (synced, length) = (u64::from_ne_bytes(synced), file.metadata()?.len());
        if synced < length {
            let torn = (synced + dice.below(length - synced)) / 512 * 512;
            file.set_len(if dice.chance(1, 2) { synced } else { torn.max(synced) })?;
        }
    }
    Ok(())
}

/// Flips a bit in the first half of the largest file whose name contains `kind`, or cuts the file there.
pub(super) fn damage(dir: &Path, kind: &str, truncates: bool, dice: &mut Dice) -> io::Result<()> {
    let is_of_kind = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().contains(kind));
    let files = database_files(dir)?.into_iter().filter(is_of_kind);
    let path = files.max_by_key(|path| path.metadata().map_or(0, |it| it.len())).ok_or(io::ErrorKind::NotFound)?;
    let mut bytes = fs::read(&path)?;
    let at = dice.below(bytes.len() as u64 / 2) as usize;
    *bytes.get_mut(at).ok_or(io::ErrorKind::UnexpectedEof)? ^= 1 << dice.below(8);
    fs::write(path, if truncates { &bytes[..at] } else { &bytes })
}
