//! Configures and connects a [`Client`]. A setting that cannot work fails `connect` immediately.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use stentor_flow::limits;
use stentor_proto::ids::ConversationId;
use stentor_session::client::Config;
use stentor_transport::{Host, tls::ClientTls};
use tokio::{
    sync::{Semaphore, mpsc, oneshot},
    task::JoinHandle,
};

#[cfg(feature = "store")]
use crate::store::{self, Store, layer::MakeLayer};
use crate::{
    Client, ClientError, CursorStore, From, MemoryCursors,
    dial::{self, Dialer, Known},
    driver::{Driver, First},
    files::Transfers,
    shared::{Command, OnFailure, Shared},
    token::TokenSource,
};

/// The capacity of the command channel: enough to fill one write, small enough to keep an idle client cheap.
const COMMANDS: usize = 64;
/// The upper bound of [`Builder::window`]. The window of a connection is smaller.
const MAX_WINDOW: usize = 65_536;
/// The most credit that a gateway accepts.
const MAX_INBOX_BYTES: u64 = 1024 * 1024;

/// The settings of a [`Client`]; see [`Client::builder`].
#[must_use]
pub struct Builder {
    gateways: Vec<String>,
    ca: Option<PathBuf>,
    tls: Option<ClientTls>,
    token: TokenSource,
    cursors: Option<Arc<dyn CursorStore>>,
    streams: Vec<(ConversationId, From)>,
    window: usize,
    connect_timeout: Duration,
    request_timeout: Duration,
    transfer_timeout: Duration,
    config: Config,
    on_failure: Option<OnFailure>,
    host: Host,
    quic_only: bool,
    saves_battery: bool,
    inbox_fields: bool,
    #[cfg(feature = "store")]
    pub(crate) store: store::Options,
    #[cfg(feature = "store")]
    pub(crate) layer: Option<MakeLayer>,
}

impl std::fmt::Debug for Builder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Never the token.
        f.debug_struct("Builder")
            .field("gateways", &self.gateways)
            .field("config", &self.config)
            .finish_non_exhaustive()
    }
}

impl Builder {
    pub(crate) fn new() -> Self {
        let agent = concat!("stentor-client/", env!("CARGO_PKG_VERSION")).to_owned();
        Self {
            gateways: Vec::new(),
            ca: None,
            tls: None,
            token: TokenSource::Fixed("".into()),
            cursors: None,
            streams: Vec::new(),
            window: 256,
            connect_timeout: Duration::from_secs(30),
            request_timeout: Duration::from_secs(15),
            transfer_timeout: Duration::from_secs(60),
            // Moves are gathered before the session sees them.
            config: Config {
                agent,
                cursor_interval_ms: 0,
                max_credit_bytes: limits::SESSION_MAX_CREDIT_BYTES,
                ..Config::default()
            },
            on_failure: None,
            host: Host::real(),
            quic_only: false,
            saves_battery: false,
            inbox_fields: false,
            #[cfg(feature = "store")]
            store: store::Options::default(),
            #[cfg(feature = "store")]
            layer: None,
        }
    }

    /// Adds a gateway: `host:port` for QUIC or else WebSocket, `wss://host:port` for WebSocket alone, or `https://host:port`
    /// for a node that is asked for gateways. With several, the client starts at a random one and fails over to the next.
    pub fn gateway(mut self, address: impl ToString) -> Self {
        self.gateways.push(address.to_string());
        self
    }

    /// Never falls back to WebSocket for a `host:port`, as a measurement of QUIC needs.
    pub fn quic_only(mut self) -> Self {
        self.quic_only = true;
        self
    }

    /// Sets the PEM file of the CA that signs the gateways' certificates. The default is the system's trust store.
    pub fn ca_file(mut self, path: impl AsRef<Path>) -> Self {
        self.ca = Some(path.as_ref().to_owned());
        self
    }

    /// Like [`Builder::ca_file`], with a loaded configuration that many clients can share.
    pub fn tls(mut self, tls: ClientTls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Sets the JWT that identifies app, user and device.
    pub fn token(mut self, token: impl Into<String>) -> Self {
        self.token = TokenSource::Fixed(token.into().into());
        self
    }

    /// Sets a callback that supplies a token before each connection, and a minute before a token expires. The connection then
    /// continues with the new one. An error from the callback counts as a failed connection attempt.
    pub fn token_source<F, T>(mut self, source: F) -> Self
    where
        F: Fn() -> T + Send + Sync + 'static,
        T: Future<Output = Result<String, String>> + Send + 'static,
    {
        self.token = TokenSource::asked(source);
        self
    }

    /// Names the device, for tokens that name none, such as those of an OpenID Connect provider. A token's own device wins.
    /// Use the same id in every run of one installation.
    pub fn device(mut self, device: impl Into<String>) -> Self {
        self.config.device = device.into();
        self
    }

    /// Sets the program's name for the gateway's log.
    pub fn agent(mut self, agent: impl Into<String>) -> Self {
        self.config.agent = agent.into();
        self
    }

    /// Sets the kind of device, such as `mobile`, for the app's limit on signed-in devices. A kind in the token takes
    /// precedence.
    pub fn device_kind(mut self, kind: impl Into<String>) -> Self {
        self.config.device_kind = kind.into();
        self
    }

    /// Sets where cursors are stored between runs. By default they are kept in the device store, or else in memory.
    pub fn cursors(mut self, cursors: impl CursorStore) -> Self {
        self.cursors = Some(Arc::new(cursors));
        self
    }

    /// Subscribes to a conversation while connecting. These subscriptions share one frame, whereas [`Client::subscribe`]
    /// sends a frame for each. [`Builder::connect`] fails if there are more than a session can hold.
    pub fn subscribe(mut self, conversation: &ConversationId, from: From) -> Self {
        self.streams.push((conversation.clone(), from));
        self
    }

    /// Also streams the user's conversations that have no subscription, from the cursors that the server stores for this
    /// device.
    pub fn follow_all(mut self) -> Self {
        self.config.only_listed = false;
        self
    }

    /// With [`Builder::follow_all`]: also reports what the user reads on other devices, as
    /// [`Incoming::CursorsMoved`](crate::Incoming::CursorsMoved).
    pub fn follow_reads(mut self) -> Self {
        self.config.with_read_positions = true;
        self
    }

    /// With [`Builder::follow_all`]: a conversation in which the device has no cursor starts at its head, so a new device
    /// downloads no history. [`Incoming::HistorySkipped`](crate::Incoming::HistorySkipped) reports that. It has no effect on
    /// a client that opens a device store in which an earlier one with this option has been up to date.
    pub fn skip_history(mut self) -> Self {
        self.config.skip_history = true;
        self
    }

    /// A stream that is more than this many events behind at a connection starts at its head, with
    /// [`Incoming::HistorySkipped`](crate::Incoming::HistorySkipped).
    pub fn max_backlog(mut self, events: u64) -> Self {
        self.config.max_backlog = Some(events);
        self
    }

    /// Includes the conversations' custom fields in [`Client::inbox`], and keeps them current in the device store.
    pub fn inbox_fields(mut self) -> Self {
        self.inbox_fields = true;
        self
    }

    /// Probes the gateway only while a send or call waits, also in the foreground. Over QUIC, an idle client then sends at most
    /// 12 packets a minute, and a send finds a dead gateway within 5 s.
    pub fn save_battery(mut self) -> Self {
        self.saves_battery = true;
        self
    }

    /// Sets how many sends may be unacknowledged before [`Client::send_pipelined`] waits: 1 to 65,536, by default 256.
    pub fn window(mut self, sends: usize) -> Self {
        self.window = sends.clamp(1, MAX_WINDOW);
        self
    }

    /// Sets how many bytes of events may be buffered for [`Client::next`]: at most 1 MiB. The default is 256 KiB,
    /// which grows to 2 MiB while the application consumes events quickly.
    pub fn inbox_bytes(mut self, bytes: u64) -> Self {
        self.config.credit_bytes = bytes.clamp(1_024, MAX_INBOX_BYTES);
        self.config.max_credit_bytes = 0;
        self
    }

    /// Sets how long a connection may be idle before it is pinged: at least 1 s, by default 30 s. The ping times out after
    /// 10 s. A shorter interval suits programs that display the connection state.
    pub fn ping_idle(mut self, idle: Duration) -> Self {
        self.config.ping_idle_ms = (idle.as_millis() as u64).max(1_000);
        self
    }

    /// Sets a callback that receives the reason of each failed attempt and each lost connection. It must not block.
    pub fn on_failure(mut self, tell: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.on_failure = Some(Box::new(tell));
        self
    }

    /// Sets how long [`Builder::connect`] tries, by default 30 s. Later reconnects have no time limit.
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = timeout;
        self
    }

    /// Sets the timeout of a call such as [`Client::history`], including its retries. The default is 15 s.
    pub fn request_timeout(mut self, timeout: Duration) -> Self {
        self.request_timeout = timeout;
        self
    }

    /// Sets how long an upload or a download is retried without progress. The default is 60 s.
    pub fn transfer_timeout(mut self, timeout: Duration) -> Self {
        self.transfer_timeout = timeout;
        self
    }

    /// Replaces the real network, clock and randomness, for simulations.
    pub fn host(mut self, host: Host) -> Self {
        self.host = host;
        self
    }

    /// Checks the addresses and loads the trusted authorities.
    fn check(&self) -> Result<ClientTls, ClientError> {
        // One that can be dialled is enough, as it is when the others are down.
        match self.gateways.iter().map(|gateway| dial::address(gateway)).reduce(|any, next| any.or(next)) {
            Some(Ok(_)) => {}
            Some(Err(bad)) => return Err(ClientError::Config(bad.to_string())),
            None => return Err(ClientError::Config("no gateway was given".into())),
        }
        match (&self.tls, &self.ca) {
            (Some(tls), _) => Ok(tls.clone()),
            (None, Some(ca)) => ClientTls::public(ca).map_err(|e| ClientError::Config(e.to_string())),
            (None, None) => ClientTls::system().map_err(|e| ClientError::Config(e.to_string())),
        }
    }

    /// Prepares uploads and downloads without a session, for a backend. A device uses [`Client::transfers`].
    pub fn transfers(self) -> Result<Transfers, ClientError> {
        let tls = self.check()?;
        Ok(Transfers::new(Known::new(self.gateways.into()), tls, self.token, self.host, self.transfer_timeout))
    }

    /// Prepares a consumer of the change feed, without a session. The token is the group's, or an admin's.
    pub fn feed(self, group: impl Into<String>) -> Result<crate::feed::Consumer, ClientError> {
        let seed = self.host.random();
        Ok(crate::feed::Consumer::new(&self.transfers()?, group.into(), seed))
    }

    /// Connects and returns when a gateway has accepted the session. It fails without waiting for the timeout if no gateway
    /// has a trusted certificate. The client's task is spawned on the current tokio runtime, which needs timers and IO.
    pub async fn connect(self) -> Result<Client, ClientError> {
        let (timeout, (first, welcomed)) = (self.connect_timeout, oneshot::channel());
        let (client, task) = Box::pin(self.start(Some(first))).await?;
        let error = match tokio::time::timeout(timeout, welcomed).await {
            Ok(Ok(Ok(()))) => return Ok(client),
            Ok(Ok(Err(error))) => error,
            Ok(Err(_)) => ClientError::Unreachable("the client's task ended".into()),
            Err(_) => {
                task.abort();
                let why = client.shared.connection.lock().reason.take();
                ClientError::Unreachable(why.unwrap_or_else(|| "none answered in time".into()))
            }
        };
        #[cfg(feature = "store")]
        if let Some(store) = &client.store {
            store.close().await;
        }
        Err(error)
    }

    /// Returns a client without waiting for the network; it connects in the background. With a device store, it can read and
    /// send at once. A refusal of the session arrives later, through [`Client::ended`].
    pub async fn open(self) -> Result<Client, ClientError> {
        Ok(Box::pin(self.start(None)).await?.0)
    }

    /// Starts the client's task. `first` gets the outcome of the first connection.
    async fn start(self, first: Option<First>) -> Result<(Client, JoinHandle<()>), ClientError> {
        let tls = self.check()?;
        let shared = Arc::new(Shared::new(self.config.credit_bytes, self.host.clone(), self.on_failure));
        let (commands, receiver) = mpsc::channel::<Command>(COMMANDS);
        let cursors = self.cursors;
        #[cfg(feature = "store")]
        let options = self.store.loading(self.config.max_backlog, self.inbox_fields);
        #[cfg(feature = "store")]
        let (store, tap) = Store::start(options, self.layer, &shared, &commands, self.request_timeout).await?.unzip();
        #[cfg(feature = "store")]
        let cursors = cursors.or_else(|| store.as_ref()?.cursors());
        let cursors = cursors.unwrap_or_else(|| Arc::new(MemoryCursors::new()));
        let mut dialer = Dialer::new(self.gateways, tls.clone(), self.host.clone());
        dialer.races &= !self.quic_only;
        let transfers = Transfers::new(dialer.known(), tls, self.token.clone(), self.host, self.transfer_timeout);
        #[cfg(feature = "encryption")]
        let transfers = transfers.with_layer(store.as_ref().and_then(|store| store.layer.as_ref()).map(Arc::downgrade));
        let config = self.config;
        #[cfg(feature = "store")]
        let config = match store.as_ref().filter(|_| config.skip_history) {
            Some(store) => Config { skip_history: store.begin_skipping().await, ..config },
            None => config,
        };
        let mut driver = Driver::new(config, dialer, self.token, cursors, Arc::clone(&shared), receiver, first);
        driver.saves_battery = self.saves_battery;
        #[cfg(feature = "store")]
        {
            driver.tap_into(tap);
            store.iter().for_each(|store| store.set_transfers(&transfers));
        }
        for (conversation, from) in &self.streams {
            driver.subscribe(conversation, *from)?;
        }
        let client = Client {
            shared,
            commands,
            window: Arc::new(Semaphore::new(self.window)),
            window_sends: self.window as u32,
            request_timeout: self.request_timeout,
            transfers,
            inbox_fields: self.inbox_fields,
            #[cfg(feature = "store")]
            store,
            #[cfg(feature = "store")]
            is_local: false,
        };
        Ok((client, tokio::spawn(driver.run())))
    }
}
