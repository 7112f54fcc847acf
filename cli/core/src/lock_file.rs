//! Lock files that name the process that holds them. Closing the file releases the lock, and so does a crash.

use std::{
    fs::{File, TryLockError},
    io::{Read, Write},
    path::Path,
};

use crate::failure::Failure;

/// Locks the file without waiting. The inner error is the holder's pid, as far as it can be read.
pub fn try_lock(path: &Path) -> Result<Result<File, String>, Failure> {
    let failed = |error: std::io::Error| Failure::failed(format_args!("cannot lock {}: {error}", path.display()));
    let mut lock = File::options().read(true).write(true).create(true).truncate(false).open(path).map_err(failed)?;
    match lock.try_lock() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            let mut pid = String::new();
            let _ = lock.read_to_string(&mut pid);
            return Ok(Err(if pid.is_empty() { "unknown".into() } else { pid }));
        }
        Err(TryLockError::Error(error)) => return Err(failed(error)),
    }
    lock.set_len(0).and_then(|()| write!(lock, "{}", std::process::id())).map_err(failed)?;
    Ok(Ok(lock))
}
