//! The retry budget that all calls of a client share, and the server's retry times.

use std::time::Duration;

use parking_lot::Mutex;
use stentor_proto::{backoff::Draws, v1::Refusal};
use stentor_session::client::{RetryBudget, retry_after_ms};
use tokio::time::{Instant, sleep};

pub(crate) struct Retries {
    origin: Instant,
    budget: Mutex<RetryBudget>,
    /// The gateway's wall clock at `origin`.
    server_origin_ms: Mutex<u64>,
}

impl Retries {
    pub(crate) fn new() -> Self {
        Self { origin: Instant::now(), budget: Mutex::default(), server_origin_ms: Mutex::default() }
    }

    fn now_ms(&self) -> u64 {
        self.origin.elapsed().as_millis() as u64
    }

    pub(crate) fn set_server_time(&self, server_ms: u64) {
        *self.server_origin_ms.lock() = server_ms.saturating_sub(self.now_ms());
    }

    pub(crate) fn first_attempt(&self) {
        self.budget.lock().first_attempt();
    }

    /// Records the response to an attempt, and returns how long the server asks the client to wait.
    pub(crate) fn record(&self, refusal: Option<&Refusal>, elapsed: Duration) -> Duration {
        self.budget.lock().record(self.now_ms(), refusal, elapsed.as_millis() as u64);
        let server_ms = self.server_origin_ms.lock().saturating_add(self.now_ms());
        Duration::from_millis(refusal.map_or(0, |refusal| retry_after_ms(refusal, server_ms)))
    }

    /// Waits for `delay`, and then until the budget admits a retry. False if that would pass the deadline.
    pub(crate) async fn wait(&self, mut delay: Duration, deadline: Option<Instant>, draws: &mut Draws) -> bool {
        while deadline.is_none_or(|deadline| Instant::now() + delay < deadline) {
            sleep(delay).await;
            let Some(delay_ms) = self.budget.lock().delay_ms(self.now_ms(), draws) else { return true };
            delay = Duration::from_millis(delay_ms);
        }
        false
    }
}
