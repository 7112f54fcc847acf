//! Checks a broker's disk: fsync latency, free space and support for direct I/O.

use std::{
    io::{self, Write},
    path::Path,
    time::{Duration, Instant},
};

use stentor_control::health::{Health, News};
use stentor_raft_store::{space, takes_direct_io};

use super::finding::{Finding, State};

/// Appends that are measured, as far as they fit into some seconds.
const APPENDS: usize = 300;
const FEWEST: usize = 10;
const WITHIN: Duration = Duration::from_secs(5);
/// What a broker writes at once when it has little to do.
const BLOCK_BYTES: usize = 4096;

/// Checks the disks of a data directory and of its log. Sends wait only for the log's fsyncs.
pub(super) fn look(dir: &Path, log_dir: Option<&Path>) -> Vec<Finding> {
    let mut findings = vec![syncs(log_dir.unwrap_or(dir))];
    findings.extend(space(dir).ok().map(|space| free("free_disk", space)));
    findings.extend(log_dir.and_then(|dir| space(dir).ok()).map(|space| free("free_log_disk", space)));
    findings.push(direct(dir));
    findings
}

fn syncs(dir: &Path) -> Finding {
    match measure(dir) {
        Ok(took) => judge(took, dir),
        Err(error) => Finding::new("fsync", State::Problem, format!("{}: {error}", dir.display()))
            .explained("A broker stores its data here.", "name another data_dir, or let this user write to it"),
    }
}

/// How long each of some appends takes until it is on the disk, the shortest first.
fn measure(dir: &Path) -> io::Result<Vec<Duration>> {
    // It has no name, and is gone with this process.
    let mut file = tempfile::tempfile_in(dir)?;
    let (block, began, mut took) = ([0x5a; BLOCK_BYTES], Instant::now(), Vec::with_capacity(APPENDS));
    while took.len() < APPENDS && (took.len() < FEWEST || began.elapsed() < WITHIN) {
        let start = Instant::now();
        file.write_all(&block)?;
        file.sync_data()?;
        took.push(start.elapsed());
    }
    took.sort_unstable();
    Ok(took)
}

fn judge(took: Vec<Duration>, dir: &Path) -> Finding {
    let part = |percent: usize| took.get((took.len() * percent / 100).min(took.len().saturating_sub(1)));
    let [p50, p99] = [50, 99].map(|percent| part(percent).copied().unwrap_or_default().as_secs_f64() * 1e3);
    let state = State::of(p50 > 50.0 || p99 > 500.0, p50 > 10.0 || p99 > 100.0);
    let figure = format!("p50 {p50:.1} ms, p99 {p99:.1} ms of {} appends in {}", took.len(), dir.display());
    Finding::new("fsync", state, figure).explained(
        "Each message waits for a sync on a majority of its replicas.",
        "put data_dir or log_dir on a local SSD with power-loss protection, and nothing else that writes onto the same disk",
    )
}

fn free(check: &'static str, (free, all): (u64, u64)) -> Finding {
    let gib = |bytes: u64| bytes as f64 / f64::from(1 << 30);
    let is_low = matches!(Health::default().disk(free, all), Some(News::DiskLow(_)));
    // A broker reserves up to 256 MiB for its log, and writes as much again before it lets go of it.
    let is_full = free < 1 << 30;
    let figure = format!("{:.1} of {:.1} GiB", gib(free), gib(all));
    Finding::new(check, State::of(is_full, is_low), figure).explained(
        "A broker refuses new data when its disk is nearly full.",
        "enlarge the disk, or add brokers: replicas move to them",
    )
}

fn direct(dir: &Path) -> Finding {
    let takes = takes_direct_io(dir);
    Finding::new("direct_io", State::of(false, !takes), if takes { "supported" } else { "not supported" }).explained(
        "Flushes write past the page cache, so that syncs do not wait behind them.",
        "put data_dir on ext4 or XFS",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_disk_is_told_by_its_median_and_by_its_worst() {
        let judged = |slow: usize, ms: u64| {
            let mut took = vec![Duration::from_millis(1); 100 - slow];
            took.extend(vec![Duration::from_millis(ms); slow]);
            judge(took, Path::new("d")).state
        };
        assert_eq!([judged(0, 0), judged(60, 20), judged(60, 60)], [State::Ok, State::Warning, State::Problem]);
        assert_eq!([judged(1, 99), judged(2, 200), judged(2, 600)], [State::Ok, State::Warning, State::Problem]);
    }

    #[test]
    fn a_full_disk_is_told() {
        let state = |free: u64| self::free("free_disk", (free << 30, 100 << 30)).state;
        assert_eq!([state(50), state(4), state(0)], [State::Ok, State::Warning, State::Problem]);
    }

    #[test]
    fn a_folder_is_measured_and_left_as_it_was() {
        let dir = tempfile::tempdir().unwrap();
        let findings = look(dir.path(), None);
        assert!(findings[0].figure.starts_with("p50 "), "{findings:?}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0);
        assert_eq!(syncs(&dir.path().join("absent")).state, State::Problem);
    }
}
