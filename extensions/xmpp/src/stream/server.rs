//! What the connections of one gateway share, and what they need from it.

use std::{
    collections::{HashMap, VecDeque},
    io,
    net::IpAddr,
    sync::Arc,
    task::{Context, Poll},
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    v1::Refusal,
};
use tokio::sync::{mpsc, oneshot};

use super::{Stream, driver::Driver, negotiation, resources::Resources, sasl::FailedLogins};
use crate::{jid::Domain, session::Environment};

const ENDED_SESSIONS: usize = 10_000;

/// A client's connection.
pub(crate) trait Socket: Send {
    /// What failed logins are counted against.
    fn client(&self) -> Option<IpAddr>;
    /// Notes that the client has authenticated.
    fn signed_in(&mut self) {}
    /// Whether each read and each written chunk is one message.
    fn is_websocket(&self) -> bool;
    /// Whether it is still unencrypted.
    fn needs_tls(&self) -> bool;
    /// Runs the TLS handshake.
    fn start_tls(&mut self) -> BoxFuture<'_, io::Result<()>>;
    /// The next bytes; `None` at the end. `FileTooLarge` and `InvalidData` stand for a WebSocket message that is too long or
    /// not text.
    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>>;
    /// Writes and removes chunks. It is ready when all are flushed.
    fn poll_write(&mut self, context: &mut Context<'_>, chunks: &mut VecDeque<Bytes>) -> Poll<io::Result<()>>;
    /// Writes the last chunks and closes, within a timeout.
    fn close(&mut self, chunks: VecDeque<Bytes>) -> BoxFuture<'_, ()>;
}

/// What a client signs in with.
pub(crate) struct Login {
    /// The app of the stream's domain.
    pub app: AppId,
    /// The user that the client names.
    pub user: UserId,
    /// A device token or a device password.
    pub password: String,
}

/// The frames to and from a device session. The session ends when the sender is dropped.
pub(crate) type Pipe = (mpsc::Sender<Bytes>, mpsc::Receiver<Bytes>);

/// A device's session.
pub(crate) struct Opened {
    pub pipe: Pipe,
    /// The number of the device's session before this login, if it is known. 0: the device is new.
    pub earlier_session: Option<u64>,
}

/// An event for the metrics.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Count {
    /// A stanza came from a client.
    StanzaIn,
    /// A stanza was queued for a client.
    StanzaOut,
    /// A SASL exchange failed.
    FailedLogin,
    /// A session was resumed.
    Resumption,
    /// A stream ended with an error.
    StreamError,
}

/// The gateway.
pub(crate) trait Gateway: Send + Sync {
    /// Checks a login, and returns its device.
    fn authenticate<'a>(&'a self, login: &'a Login) -> BoxFuture<'a, Result<DeviceId, Refusal>>;
    /// Checks a login again and starts its device's session, whose hello needs no token.
    fn open<'a>(&'a self, login: &'a Login) -> BoxFuture<'a, Result<Opened, Refusal>>;
    /// Completes when the gateway begins to shut down.
    fn draining(&self) -> BoxFuture<'_, ()>;
    /// Counts an event.
    fn count(&self, event: Count);
}

/// The operator's settings.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    /// Each domain with its app.
    pub domains: Vec<(Arc<Domain>, AppId)>,
    /// The longest stanza of a client that has signed in.
    pub max_stanza_bytes: usize,
    /// How long a session waits for its client after the connection is lost; 0 turns resumption off.
    pub resume_timeout_ms: u64,
    /// Per client address.
    pub failed_logins_per_minute: u32,
}

/// Asks a session's task to hand the session over.
pub(super) type Claim = oneshot::Sender<Box<Driver>>;

/// A digest of a login. Only the same login resumes a session, because revocation finds a session by its credential.
pub(super) type Credential = [u8; 32];

/// The XMPP service of a gateway.
pub(crate) struct Server {
    pub(super) settings: Settings,
    pub(super) gateway: Box<dyn Gateway>,
    pub(super) environment: Arc<dyn Environment>,
    /// By resumption id.
    pub(super) resumable: Mutex<HashMap<(u128, Credential), oneshot::Sender<Claim>>>,
    /// The counts of handled stanzas of the latest resumable sessions that have ended. Their clients need not repeat those.
    pub(super) ended: Mutex<VecDeque<((u128, Credential), u32)>>,
    pub(super) failed_logins: Mutex<FailedLogins>,
    pub(super) resources: Mutex<Resources>,
}

impl Server {
    /// A server without connections.
    pub(crate) fn new(settings: Settings, gateway: Box<dyn Gateway>, environment: Arc<dyn Environment>) -> Arc<Self> {
        Arc::new(Self {
            settings,
            gateway,
            environment,
            resumable: Mutex::default(),
            ended: Mutex::default(),
            failed_logins: Mutex::default(),
            resources: Mutex::default(),
        })
    }

    /// Serves a connection, and then its session until that ends or another connection resumes it.
    pub(crate) async fn serve(self: Arc<Self>, socket: Box<dyn Socket>) {
        // Boxed, so that an idle connection keeps no room for the negotiation.
        if let Some(driver) = Box::pin(negotiation::run(&self, Stream::new(socket))).await {
            driver.run().await;
        }
    }

    /// Ends a new connection with the stream error for `refusal`.
    pub(crate) async fn refuse(&self, socket: Box<dyn Socket>, refusal: Refusal) {
        Stream::new(socket).close(self, refusal.into()).await;
    }

    pub(super) fn note_ended(&self, key: (u128, Credential), handled: u32) {
        let mut ended = self.ended.lock();
        ended.truncate(ENDED_SESSIONS - 1);
        ended.push_front((key, handled));
    }

    /// Runs `work` for at most `ms`.
    pub(super) async fn timeout<T>(&self, ms: u64, work: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            biased;
            done = work => Some(done),
            () = self.environment.sleep(ms) => None,
        }
    }
}
