//! The bandwidth limit that all snapshot transfers of this broker share. It delays no other traffic.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// See the module.
pub(crate) struct Pace {
    /// 0: as fast as it goes.
    bytes_per_s: u64,
    /// When what was let go has had its time.
    free_at: Mutex<Option<Instant>>,
}

impl Pace {
    pub(crate) fn new(bytes_per_s: u64) -> Self {
        Self { bytes_per_s, free_at: Mutex::new(None) }
    }

    /// Waits until so many bytes may go.
    pub(crate) async fn take(&self, bytes: usize) {
        if self.bytes_per_s > 0 {
            sleep_until(self.turn(Instant::now(), bytes)).await;
        }
    }

    fn turn(&self, now: Instant, bytes: usize) -> Instant {
        let mut free_at = self.free_at.lock();
        let turn = free_at.unwrap_or(now).max(now);
        *free_at = Some(turn + Duration::from_secs_f64(bytes as f64 / self.bytes_per_s as f64));
        turn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn everybody_waits_for_those_before() {
        let (pace, now) = (Pace::new(1_000), Instant::now());
        let second = Duration::from_secs(1);
        assert_eq!([0, 1, 3].map(|after| now + second * after), [1_000, 2_000, 1].map(|bytes| pace.turn(now, bytes)));
        assert_eq!(pace.turn(now + second * 9, 1), now + second * 9, "a pause is not made up for");
    }
}
