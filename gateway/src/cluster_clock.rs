//! The time on which the brokers agree, as they last sent it. It keeps a gateway's wrong clock from deleting anything.

use std::time::Duration;

use parking_lot::Mutex;
use stentor_engine::cluster_time::AGREEMENT_MS;
use tokio::time::Instant;

/// An agreement is current for this long. Brokers repeat it every 10 s.
const MAX_AGE: Duration = Duration::from_secs(60);

/// The last agreed time, and when it arrived.
#[derive(Default)]
pub(crate) struct ClusterClock(Mutex<Option<(u64, Instant)>>);

impl ClusterClock {
    pub(crate) fn set(&self, agreed_ms: u64) {
        *self.0.lock() = Some((agreed_ms, Instant::now()));
    }

    fn within(&self, max_age: Duration) -> Option<u64> {
        let (agreed_ms, at) = (*self.0.lock())?;
        Some(at.elapsed()).filter(|age| *age <= max_age).map(|age| agreed_ms.saturating_add(age.as_millis() as u64))
    }

    /// The cluster's time; `None` if the brokers have not agreed on it lately.
    pub(crate) fn agreed_ms(&self) -> Option<u64> {
        self.within(MAX_AGE)
    }

    /// The best estimate of the time: the gateway's own clock, unless the brokers have contradicted it.
    pub(crate) fn correct(&self, own_ms: u64) -> u64 {
        self.within(Duration::MAX).filter(|ms| ms.abs_diff(own_ms) > AGREEMENT_MS).unwrap_or(own_ms)
    }
}
