//! Reads a process's CPU time, memory, context switches and bytes written from `/proc`, without disturbing it. A value
//! that cannot be read is left out.

use std::{collections::BTreeMap, io};

use nix::{sys::time::TimeValLike, time::clock_getcpuclockid, unistd::Pid};
use procfs::{ProcResult, process::Process};
use serde::{Deserialize, Serialize};

/// A process at one moment; counters are since its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// CPU time, by the process's own clock; where that cannot be read, in steps of a clock tick (10 ms).
    pub cpu_us: u64,
    /// The part of it inside of the kernel, in such steps.
    pub system_us: u64,
    /// Memory that is resident.
    pub rss_kib: u64,
    /// The part of it that is no file's.
    pub anonymous_kib: u64,
    /// How often living threads gave up the CPU to wait.
    pub voluntary_switches: u64,
    /// How often it was taken from them.
    pub involuntary_switches: u64,
    /// What it sent to storage; `None` where the kernel does not let us read it.
    pub write_bytes: Option<u64>,
    /// Set if it was read from `/metrics`, which has only CPU time and resident memory: when the process started.
    pub scraped_start_us: Option<u64>,
}

/// What a process used between two moments, and its memory at the second.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Spent {
    /// CPU time outside of the kernel.
    pub user_us: u64,
    /// CPU time inside of the kernel.
    pub system_us: u64,
    /// Memory that is resident, at the end.
    pub rss_kib: u64,
    /// The part of it that is no file's, at the end.
    pub anonymous_kib: u64,
    /// How often its threads gave up the CPU to wait.
    pub voluntary_switches: u64,
    /// How often it was taken from them.
    pub involuntary_switches: u64,
    /// What it sent to storage.
    pub write_bytes: Option<u64>,
    /// It was read from `/metrics`: `user_us` is the whole CPU time, and only `rss_kib` was measured besides.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub scraped: bool,
}

impl Usage {
    /// Of a process by its number; an error when there is none, or it may not be read.
    pub fn of(pid: u32) -> io::Result<Self> {
        Self::read(pid).map_err(io::Error::other)
    }

    /// Of this process.
    pub fn own() -> io::Result<Self> {
        Self::of(std::process::id())
    }

    fn read(pid: u32) -> ProcResult<Self> {
        let process = Process::new(pid as i32)?;
        let (stat, status) = (process.stat()?, process.status()?);
        // A thread may end meanwhile.
        let threads: Vec<_> = process.tasks()?.filter_map(|task| task.ok()?.status().ok()).collect();
        Ok(Self {
            cpu_us: clock_us(process.pid).unwrap_or((stat.utime + stat.stime) * tick_us()),
            system_us: stat.stime * tick_us(),
            // A process that is ending has none.
            rss_kib: status.vmrss.unwrap_or(0),
            anonymous_kib: status.rssanon.unwrap_or(0),
            voluntary_switches: threads.iter().filter_map(|thread| thread.voluntary_ctxt_switches).sum(),
            involuntary_switches: threads.iter().filter_map(|thread| thread.nonvoluntary_ctxt_switches).sum(),
            write_bytes: process.io().ok().map(|io| io.write_bytes),
            scraped_start_us: None,
        })
    }

    /// What was used since an earlier moment of the same process.
    pub fn since(&self, earlier: &Self) -> Spent {
        let cpu_us = self.cpu_us.saturating_sub(earlier.cpu_us);
        let system_us = self.system_us.saturating_sub(earlier.system_us).min(cpu_us);
        Spent {
            user_us: cpu_us - system_us,
            system_us,
            rss_kib: self.rss_kib,
            anonymous_kib: self.anonymous_kib,
            // Threads that have ended took their counts along.
            voluntary_switches: self.voluntary_switches.saturating_sub(earlier.voluntary_switches),
            involuntary_switches: self.involuntary_switches.saturating_sub(earlier.involuntary_switches),
            write_bytes: self.write_bytes.zip(earlier.write_bytes).map(|(now, then)| now.saturating_sub(then)),
            scraped: self.scraped_start_us.is_some(),
        }
    }
}

impl Spent {
    /// CPU time, inside and outside of the kernel.
    pub fn cpu_us(&self) -> u64 {
        self.user_us + self.system_us
    }

    /// Both together, for a server that is several processes.
    pub fn plus(&self, other: &Self) -> Self {
        Self {
            user_us: self.user_us + other.user_us,
            system_us: self.system_us + other.system_us,
            rss_kib: self.rss_kib + other.rss_kib,
            anonymous_kib: self.anonymous_kib + other.anonymous_kib,
            voluntary_switches: self.voluntary_switches + other.voluntary_switches,
            involuntary_switches: self.involuntary_switches + other.involuntary_switches,
            write_bytes: self.write_bytes.zip(other.write_bytes).map(|(a, b)| a + b),
            scraped: self.scraped || other.scraped,
        }
    }
}

/// What a process and all its threads have used, also those that have ended.
fn clock_us(pid: i32) -> Option<u64> {
    let clock = clock_getcpuclockid(Pid::from_raw(pid)).ok()?;
    u64::try_from(clock.now().ok()?.num_microseconds()).ok()
}

fn tick_us() -> u64 {
    1_000_000 / procfs::ticks_per_second().max(1)
}

/// The kind of tokio's worker threads.
const RUNTIME: &str = "tokio_rt_worker";

/// CPU time of a process's living threads in µs, by what their names have in common, in steps of a clock tick. A
/// thread that ends takes its time along. The main thread counts as one of the runtime: with a single thread, it is.
pub fn threads(pid: u32) -> BTreeMap<String, u64> {
    let mut all = BTreeMap::new();
    let Ok(tasks) = Process::new(pid as i32).and_then(|process| process.tasks()) else { return all };
    for stat in tasks.filter_map(|task| task.ok()?.stat().ok()) {
        let kind = if stat.pid as u32 == pid { RUNTIME.into() } else { kind(&stat.comm) };
        *all.entry(kind).or_default() += (stat.utime + stat.stime) * tick_us();
    }
    all
}

/// A name without the number of the one thread, fit for a figure: `rocksdb:low7` and `rocksdb:low8` are one.
fn kind(comm: &str) -> String {
    let name = comm.trim().trim_end_matches(|c: char| c.is_ascii_digit());
    name.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '_' }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn threads_are_summed_by_the_kind_of_their_name() {
        assert_eq!(
            (kind("rocksdb:low7\n"), kind("tokio-rt-worker\n")),
            ("rocksdb_low".into(), "tokio_rt_worker".into())
        );
        let (stop, waits) = std::sync::mpsc::channel::<()>();
        let spawn = |n: u32| std::thread::Builder::new().name(format!("busy:one{n}"));
        let busy = spawn(1).spawn(move || {
            let mut n = 0u64;
            while waits.try_recv() == Err(std::sync::mpsc::TryRecvError::Empty) {
                n = std::hint::black_box(n.wrapping_add(1));
            }
        });
        let began = std::time::Instant::now();
        while threads(std::process::id()).get("busy_one").is_none_or(|us| *us < 20_000) {
            assert!(began.elapsed() < std::time::Duration::from_secs(20), "a busy thread's time is seen");
        }
        drop(stop);
        busy.unwrap().join().unwrap();
        assert!(threads(u32::MAX).is_empty());
    }

    #[test]
    fn work_of_this_process_is_seen() {
        let before = Usage::own().unwrap();
        let mut kept = vec![0u64; 4 << 20];
        let spent = loop {
            kept.iter_mut().enumerate().for_each(|(n, slot)| *slot = slot.wrapping_add(n as u64));
            let spent = Usage::own().unwrap().since(&before);
            // More than a tick.
            if spent.cpu_us() >= 30_000 {
                break spent;
            }
        };
        assert!(spent.anonymous_kib > 30_000 && spent.rss_kib >= spent.anonymous_kib, "{spent:?} {}", kept.len());
        assert!(Usage::of(std::process::id()).is_ok() && Usage::of(u32::MAX).is_err());
    }

    #[test]
    fn differences_and_sums_are_field_by_field() {
        let earlier = Usage { cpu_us: 15, system_us: 5, write_bytes: Some(100), ..Usage::default() };
        let later = Usage {
            cpu_us: 36,
            system_us: 6,
            rss_kib: 7,
            anonymous_kib: 3,
            voluntary_switches: 4,
            involuntary_switches: 2,
            write_bytes: Some(150),
            scraped_start_us: None,
        };
        let spent = later.since(&earlier);
        assert_eq!((spent.cpu_us(), spent.rss_kib, spent.write_bytes), (21, 7, Some(50)));
        assert_eq!((spent.user_us, spent.system_us), (20, 1));
        // The kernel's share has coarser steps than the whole.
        let short = Usage { cpu_us: 18, system_us: 10, ..earlier }.since(&earlier);
        assert_eq!((short.user_us, short.system_us), (0, 3));
        let twice = spent.plus(&spent);
        assert_eq!((twice.cpu_us(), twice.voluntary_switches, twice.involuntary_switches), (42, 8, 4));
        assert_eq!(twice.plus(&Spent::default()).write_bytes, None, "not known of one, not known of both");
    }
}
