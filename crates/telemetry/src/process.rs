//! Process metrics under the standard Prometheus names. Values that the system does not provide are omitted.

use std::{
    fmt, fs,
    sync::LazyLock,
    time::{SystemTime, UNIX_EPOCH},
};

use rustix::{
    param::page_size,
    process::{Resource, getrlimit},
    time::{ClockId, clock_gettime},
};

use crate::Figures;

/// When the process began, in seconds since the Unix epoch. Noted once: computed anew, it would move when the clock is set,
/// and look like a restart.
pub(crate) static STARTED_S: LazyLock<f64> =
    LazyLock::new(|| SystemTime::now().duration_since(UNIX_EPOCH).map_or(0.0, |since| since.as_secs_f64()));

pub(crate) fn write(out: &mut Figures<'_>) -> fmt::Result {
    let used = clock_gettime(ClockId::ProcessCPUTime);
    let used_s = used.tv_sec as f64 + used.tv_nsec as f64 / 1e9;
    out.counter("process_cpu_seconds", "Total user and system CPU time spent in seconds.", used_s)?;
    out.counter(
        "process_allocations",
        "Heap allocations, without those of RocksDB.",
        crate::allocations::total() as f64,
    )?;
    out.gauge("process_start_time_seconds", "Start time of the process since unix epoch in seconds.", *STARTED_S)?;
    if let Some((virtual_bytes, resident_bytes)) = memory() {
        out.gauge("process_virtual_memory_bytes", "Virtual memory size in bytes.", virtual_bytes)?;
        out.gauge("process_resident_memory_bytes", "Resident memory size in bytes.", resident_bytes)?;
    }
    if let Some(open) = open_files() {
        out.gauge("process_open_fds", "Number of open file descriptors.", open)?;
    }
    match getrlimit(Resource::Nofile).current {
        Some(most) => out.gauge("process_max_fds", "Maximum number of open file descriptors.", most),
        None => Ok(()),
    }
}

/// In all, and what of it is in memory.
fn memory() -> Option<(u64, u64)> {
    let text = fs::read_to_string("/proc/self/statm").ok()?;
    let mut pages = text.split_ascii_whitespace().map_while(|pages| pages.parse::<u64>().ok());
    let mut bytes = || Some(pages.next()? * page_size() as u64);
    Some((bytes()?, bytes()?))
}

fn open_files() -> Option<u64> {
    const FOLDER: &str = "/proc/self/fd";
    // Newer kernels say how many there are; with thousands of connections, counting would take a while.
    match fs::metadata(FOLDER).ok()?.len() {
        // The folder itself is one of them.
        0 => Some((fs::read_dir(FOLDER).ok()?.count() as u64).saturating_sub(1)),
        open => Some(open),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_files_and_memory_are_those_of_this_process() {
        let (all, resident) = memory().unwrap();
        assert!(all >= resident && resident > 100_000, "{all} {resident}");
        let before = open_files().unwrap();
        let files: Vec<_> = (0..100).map(|_| fs::File::open("/proc/self/statm").unwrap()).collect();
        // Other tests of this process open some too.
        assert!(open_files().unwrap().abs_diff(before + 100) < 50);
        drop(files);
    }
}
