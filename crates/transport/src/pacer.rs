//! Keeps the handshakes of a reconnect storm from starving established connections.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::{runtime::Handle, task::yield_now};

/// Lets an accept loop start one handshake per worker thread. The runtime then polls its sockets and runs other tasks first.
/// It uses no timer, so a node with spare CPU time accepts at full speed.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    accepted: AtomicUsize,
}

impl Pacer {
    /// Call it once per accepted connection.
    pub(crate) async fn pace(&self) {
        let workers = Handle::current().metrics().num_workers();
        if self.accepted.fetch_add(1, Ordering::Relaxed).is_multiple_of(workers) {
            yield_now().await;
        }
    }
}
