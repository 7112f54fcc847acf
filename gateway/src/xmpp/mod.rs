//! XMPP for clients (docs/features/xmpp.md): accepts their connections and hands them to `stentor_xmpp`, which speaks
//! to an ordinary device session.

mod config;
mod login;

use std::{
    collections::VecDeque,
    io,
    net::IpAddr,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
pub use config::XmppConfig;
use futures_util::future::BoxFuture;
use stentor_engine::health::NEWS;
use stentor_proto::reason::Reason;
use stentor_transport::{
    admission::Admission,
    credentials::Credentials,
    grpc::Routes,
    origins::Origins,
    xmpp::{self, XmppSocket},
};
use stentor_xmpp::{Server, Socket};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::login::Services;
use crate::{GatewayConfig, StartError, capacity::WebSocket, core::Core};

/// Unread input makes the kernel reset a closed connection. The client gets this long to read the stream error first.
const LINGER: Duration = Duration::from_secs(1);

/// The XMPP service of a gateway; cheap to clone.
#[derive(Clone)]
pub(crate) struct Xmpp {
    core: Arc<Core>,
    server: Arc<Server>,
    admission: Admission,
    /// Cancelled with the gateway's tasks.
    cut: CancellationToken,
}

impl Xmpp {
    /// Listens on the configured ports; `port` is that of HTTP. `None` when XMPP is off.
    pub(crate) async fn start(
        core: &Arc<Core>,
        keys: &Credentials,
        (admission, port): (&Admission, u16),
        tasks: &mut JoinSet<()>,
    ) -> Result<Option<Self>, StartError> {
        let config = &core.config.xmpp;
        if config.domains.is_empty() {
            return Ok(None);
        }
        let services = || Services::new(core, &files_url(&core.config, port));
        let server = Server::new(config.settings(), Box::new(services()), Arc::new(services()));
        let service = Self { core: core.clone(), server, admission: admission.clone(), cut: CancellationToken::new() };
        let guard = service.cut.clone().drop_guard();
        tasks.spawn(async move {
            let _guard = guard;
            std::future::pending().await
        });
        let ports = [("xmpp.listen", &config.listen, false), ("xmpp.tls_listen", &config.tls_listen, true)];
        for (key, address, is_direct_tls) in ports {
            let Some(address) = address else { continue };
            let bound = address.bind(|addr| crate::listen_http(&core.host, addr)).await;
            let (listener, at) = bound.map_err(|source| StartError::Listen { key, source })?;
            tracing::info!(target: NEWS, event = "xmpp_listening", key, address = %at, "XMPP clients can connect");
            let (rules, service) = ((keys.xmpp_server()?, admission.clone()), service.clone());
            let listening = xmpp::listen(listener, rules, draining(core), move |it| service.accept(it, is_direct_tls));
            tasks.spawn(async move {
                if let Err(error) = listening.await {
                    tracing::error!(event = "xmpp_failed", %error, "XMPP clients cannot be served");
                }
            });
        }
        Ok(Some(service))
    }

    /// Adds the WebSocket and its discovery to the routes of the HTTP port.
    pub(crate) fn beside(self, routes: Routes, origins: &Origins) -> Routes {
        let max_bytes = self.core.config.xmpp.max_stanza_bytes;
        xmpp::beside(routes, origins.clone(), max_bytes, move |socket| self.accept(socket, false))
    }

    fn accept(&self, socket: XmppSocket, is_direct_tls: bool) {
        let core = &self.core;
        // Without a file descriptor to spare, the connection is closed at once.
        let Some(descriptor) = core.websockets.admit(stentor_telemetry::file_limit()) else {
            core.metrics.refused_connections.inc();
            return;
        };
        let is_full = core.metrics.connections.inc() >= core.config.limits.max_connections() as i64;
        core.metrics.xmpp_connections.inc();
        core.metrics.refused_connections.inc_by(is_full.into());
        let client = self.admission.client(socket.address());
        let mut socket =
            Box::new(Connection { socket, client, is_unreadable: false, core: core.clone(), _descriptor: descriptor });
        let server = self.server.clone();
        // A token of its own, so that connections share no lock when they are polled.
        tokio::spawn(self.cut.child_token().run_until_cancelled_owned(async move {
            if is_direct_tls && (is_full || socket.start_tls().await.is_err()) {
                return;
            }
            match is_full {
                true => Box::pin(server.refuse(socket, Reason::Overloaded.refusal())).await,
                false => server.serve(socket).await,
            }
        }));
    }
}

/// What the URLs of files begin with.
fn files_url(config: &GatewayConfig, port: u16) -> String {
    if let Some(url) = &config.xmpp.files_url {
        return url.trim_end_matches('/').into();
    }
    let mut host = crate::reached_at(config, port);
    if host.is_empty() {
        host = format!("{}:{port}", config.xmpp.domains.keys().next().map_or("", String::as_str));
    }
    // No client trusts the authority of a development cluster.
    let is_plain = config.development && ["127.0.0.1:", "localhost:", "[::1]:"].iter().any(|it| host.starts_with(it));
    format!("{}://{host}", if is_plain { "http" } else { "https" })
}

fn draining(core: &Core) -> impl Future<Output = ()> + Send + use<> {
    let mut draining = core.draining.subscribe();
    async move {
        let _ = draining.wait_for(|draining| *draining).await;
    }
}

/// A socket that counts among the gateway's connections.
struct Connection {
    socket: XmppSocket,
    client: Option<IpAddr>,
    /// A WebSocket takes no input after a bad message.
    is_unreadable: bool,
    core: Arc<Core>,
    _descriptor: WebSocket,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.core.metrics.connections.dec();
        self.core.metrics.xmpp_connections.dec();
    }
}

impl Socket for Connection {
    fn client(&self) -> Option<IpAddr> {
        self.client
    }

    fn is_websocket(&self) -> bool {
        self.socket.is_websocket()
    }

    fn needs_tls(&self) -> bool {
        self.socket.needs_tls()
    }

    fn start_tls(&mut self) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(self.socket.start_tls())
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        self.socket.poll_read(context).map(|read| read.inspect_err(|_| self.is_unreadable = true))
    }

    fn poll_write(&mut self, context: &mut Context<'_>, chunks: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        self.socket.poll_write(context, chunks)
    }

    fn close(&mut self, chunks: VecDeque<Bytes>) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let lingers = self.is_unreadable;
            self.socket.close(chunks).await;
            if lingers {
                tokio::time::sleep(LINGER).await;
            }
        })
    }
}
