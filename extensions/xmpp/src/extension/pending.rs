//! Bounds the memory of all connections that have not signed in. A connection is not read until it has its part.

use std::{net::IpAddr, time::Duration};

use stentor_proto::v1::Refusal;
use stentor_queue::{Owner, QueueLimits, WorkQueue};
use tokio::{sync::oneshot, time::timeout};
use tokio_util::sync::CancellationToken;

const MIB: usize = 1024 * 1024;
/// In bytes. A client address counts as a user.
const LIMITS: QueueLimits =
    QueueLimits { capacity: 64 * MIB, per_app: 64 * MIB, per_user: 48 * MIB, waiting: 8_192, waiting_per_user: 8_192 };
/// The buffers of TLS and of the XML parser.
const CONNECTION_BYTES: usize = 64 * 1024;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(30);
/// The time for a login while other connections wait.
const BUSY_LOGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Dropped at the login, or with the connection.
pub(super) type PendingLogin = oneshot::Sender<()>;

#[derive(Clone)]
pub(super) struct PendingLogins(WorkQueue);

impl PendingLogins {
    pub(super) fn new() -> Self {
        Self(WorkQueue::new("logins", LIMITS))
    }

    /// Waits for the memory of a connection whose socket buffers `message_bytes`. It cancels `close` to evict it.
    pub(super) async fn admit(
        &self,
        client: Option<IpAddr>,
        message_bytes: usize,
        close: CancellationToken,
    ) -> Result<PendingLogin, Refusal> {
        let (queue, owner) = (self.0.clone(), Owner::new("", &client.map(|it| it.to_string()).unwrap_or_default()));
        let permit = queue.acquire_within(&owner, CONNECTION_BYTES + message_bytes, QUEUE_TIMEOUT).await?;
        let (pending, mut ended) = oneshot::channel();
        tokio::spawn(async move {
            while timeout(BUSY_LOGIN_TIMEOUT, &mut ended).await.is_err() {
                if queue.waiting() > 0 {
                    close.cancel();
                }
            }
            drop(permit);
        });
        Ok(pending)
    }
}
