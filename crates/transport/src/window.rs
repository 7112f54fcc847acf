//! Grows a receive window with the bandwidth-delay product of its path. The growth is reserved in a memory budget before
//! the sender learns of it. A window never shrinks, since credit cannot be revoked.

use std::time::Duration;

use tokio::time::Instant;

use crate::memory::Reservation;

/// The base windows are enough for a shorter round trip.
pub(crate) const MIN_RTT: Duration = Duration::from_millis(10);
/// A single message of the default maximum size is no reason to grow.
const MIN_SAMPLE_BYTES: usize = 64 * 1024;
/// Keeps the window ahead of the sender's slow start.
const GAIN: usize = 3;

/// A window whose growth returns to the budget when it is dropped.
#[derive(Debug)]
pub(crate) struct ReceiveWindow {
    base: usize,
    size: usize,
    max: usize,
    memory: Reservation,
    sample_start: Instant,
    sample_bytes: usize,
}

impl ReceiveWindow {
    pub(crate) fn new(base: u32, max: u32, memory: Reservation) -> Self {
        let (base, max) = (base as usize, max as usize);
        Self { base, size: base, max, memory, sample_start: Instant::now(), sample_bytes: 0 }
    }

    pub(crate) fn size(&self) -> u32 {
        self.size as u32
    }

    /// The bytes above the base size.
    pub(crate) fn growth(&self) -> usize {
        self.size - self.base
    }

    /// Records a read by the application, and returns the bytes by which the window grows.
    pub(crate) fn record_read(&mut self, bytes: usize, rtt: Duration) -> usize {
        // A reader that finds most of the window waiting is itself the bottleneck.
        if rtt < MIN_RTT || bytes > self.size / 2 {
            return 0;
        }
        let now = Instant::now();
        if now - self.sample_start > rtt * 3 / 2 {
            (self.sample_start, self.sample_bytes) = (now, 0);
        }
        self.sample_bytes = (self.sample_bytes + bytes).min(self.max);
        if self.sample_bytes > MIN_SAMPLE_BYTES { self.grow_to(GAIN * self.sample_bytes) } else { 0 }
    }

    /// Doubles the window until it has `bytes` or the budget refuses, and returns the added bytes.
    pub(crate) fn grow_to(&mut self, bytes: usize) -> usize {
        let before = self.size;
        while self.size < bytes && 2 * self.size <= self.max && self.memory.grow(self.size).is_ok() {
            self.size *= 2;
        }
        self.size - before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::{MemoryBudget, WindowBudgets};

    const KIB: usize = 1024;

    /// The window after ten round trips on a path that carries `path_kib` in each.
    async fn after_transfer(memory: Reservation, rtt_ms: u64, path_kib: usize, read_kib: usize) -> ReceiveWindow {
        let (mut window, rtt) = (ReceiveWindow::new(256 << 10, 4 << 20, memory), Duration::from_millis(rtt_ms));
        for _ in 0..10 {
            for _ in 0..path_kib.min(window.size / KIB) / read_kib {
                window.record_read(read_kib * KIB, rtt);
            }
            tokio::time::advance(rtt).await;
        }
        window
    }

    #[tokio::test(start_paused = true)]
    async fn a_window_grows_only_for_a_long_and_fast_path_with_a_fast_reader() {
        for (rtt_ms, path_kib, read_kib, expected_kib) in [
            (150, 99_999, 16, 4_096),
            (150, 160, 16, 1_024),
            (150, 16, 16, 256),
            (1, 99_999, 16, 256),
            (150, 99_999, 256, 256),
        ] {
            let budget = MemoryBudget::new(1 << 30);
            let window = after_transfer(budget.account(0, 0), rtt_ms, path_kib, read_kib).await;
            assert_eq!((window.size / KIB, budget.usage().used), (expected_kib, window.growth()));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_greedy_user_leaves_windows_to_others_and_takes_nothing_from_requests() {
        let (windows, mut open) = (WindowBudgets::new(64 << 20), Vec::new());
        let requests = MemoryBudget::new(KIB).with_windows(windows.clone());
        for user in ["greedy"; 20].into_iter().chain(["ann"]) {
            open.push(after_transfer(requests.account("app", user).for_window().unwrap(), 150, 99_999, 16).await);
        }
        assert_eq!([open[19].size / KIB, open[20].size / KIB, requests.usage().used], [256, 4_096, 0]);
        drop(open);
        assert_eq!(windows.transfers.usage().used, 0);
    }
}
