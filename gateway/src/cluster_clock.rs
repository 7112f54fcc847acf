//! The time on which the brokers agree, as they last sent it. It keeps a gateway's wrong clock from deleting anything.

use std::time::Duration;

use parking_lot::Mutex;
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

    /// The cluster's time; `None` if the brokers have not agreed on it lately.
    pub(crate) fn agreed_ms(&self) -> Option<u64> {
        let (agreed_ms, at) = (*self.0.lock())?;
        Some(at.elapsed()).filter(|age| *age <= MAX_AGE).map(|age| agreed_ms.saturating_add(age.as_millis() as u64))
    }
}
