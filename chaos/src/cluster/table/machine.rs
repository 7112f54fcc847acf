//! Faults of a node's machine: the controls of `shim.c`, power loss, and damage to files.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::SystemTime,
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
    /// How much faster the monotonic clock runs. A process drifts only once.
    DriftPercent,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Corruption {
    Flip,
    Truncate,
    /// A page returns to the zeros that it had before it was written.
    RollBack,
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
    let mut values = [0; Knob::DriftPercent as usize + 1];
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

/// Damages the first half of the largest file whose name contains `kind`.
pub(super) fn damage(dir: &Path, kind: &str, corruption: Corruption, dice: &mut Dice) -> io::Result<()> {
    let is_of_kind = |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().contains(kind));
    let files = database_files(dir)?.into_iter().filter(is_of_kind);
    let path = files.max_by_key(|path| path.metadata().map_or(0, |it| it.len())).ok_or(io::ErrorKind::NotFound)?;
    let mut bytes = fs::read(&path)?;
    let at = dice.below(bytes.len() as u64 / 2) as usize;
    match corruption {
        Corruption::Flip => *bytes.get_mut(at).ok_or(io::ErrorKind::UnexpectedEof)? ^= 1 << dice.below(8),
        Corruption::Truncate => bytes.truncate(at),
        Corruption::RollBack => bytes.chunks_mut(4_096).nth(at / 4_096).ok_or(io::ErrorKind::UnexpectedEof)?.fill(0),
    }
    fs::write(path, bytes)
}

/// Whether a broker has staged rows of a snapshot of shard 1 since that time.
pub(super) fn receives_snapshot(dir: &Path, since: SystemTime) -> bool {
    let files = fs::read_dir(dir.join("install")).into_iter().flatten().flatten();
    let mut staged = files.filter(|file| file.file_name().to_string_lossy().starts_with("1."));
    staged.any(|file| file.metadata().and_then(|it| it.modified()).is_ok_and(|at| at > since))
}
