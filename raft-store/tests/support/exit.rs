//! Delays the exit of a test's process until its dropped stores have closed. Their workers close RocksDB, which aborts
//! the process if its static objects are destroyed meanwhile.

use std::{
    fs,
    time::{Duration, Instant},
};

/// The names of the store's threads.
const WORKERS: [&str; 8] = ["apply", "changes", "checkpoint", "flush", "index", "load", "snapshot", "wal"];
const TIMEOUT: Duration = Duration::from_secs(30);

struct WaitForWorkers;

impl Drop for WaitForWorkers {
    fn drop(&mut self) {
        let began = Instant::now();
        while has_workers() && began.elapsed() < TIMEOUT {
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

fn has_workers() -> bool {
    let threads = fs::read_dir("/proc/self/task").into_iter().flatten().flatten();
    threads
        .filter_map(|thread| fs::read_to_string(thread.path().join("comm")).ok())
        .any(|name| WORKERS.contains(&name.trim()))
}

/// Makes the test's thread wait at its end, which comes after the end of its runtime. Only nextest needs this, since it
/// ends a process after each test; under `cargo test`, the workers of other tests would keep it waiting.
pub fn wait_for_stores() {
    thread_local!(static AT_EXIT: WaitForWorkers = const { WaitForWorkers });
    let is_test_thread = std::thread::current().name().is_some_and(|name| name == "main" || name.contains("::"));
    if is_test_thread && std::env::var_os("NEXTEST").is_some() {
        AT_EXIT.with(|_| ());
    }
}
