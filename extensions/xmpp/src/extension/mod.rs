//! Adds XMPP to a gateway: accepts the connections of clients, and gives each an ordinary device session.

mod login;
mod pending;

use std::{
    collections::VecDeque,
    io,
    net::IpAddr,
    sync::Arc,
    task::{Context, Poll},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use prometheus_client::metrics::gauge::Gauge;
use stentor_control::health::NEWS;
use stentor_gateway::{
    GatewayConfig, StartError,
    config::XmppConfig,
    extension::{Admitted, Core, Extension, Setup},
};
use stentor_proto::{ids::AppId, reason::Reason};
use stentor_transport::{
    admission::Admission,
    xmpp::{self, XmppSocket},
};
use tokio_util::sync::CancellationToken;

use self::{
    login::{Metrics, Services},
    pending::{PendingLogin, PendingLogins},
};
use crate::{
    jid::Domain,
    stream::server::{Server, Settings, Socket},
};

/// XMPP for clients. It is off without `xmpp.domains`.
pub const EXTENSION: Extension = Extension { name: "xmpp", start };

/// Unread input makes the kernel reset a closed connection. The client gets this long to read the stream error first.
const LINGER: Duration = Duration::from_secs(1);

/// The XMPP service of a gateway; cheap to clone.
#[derive(Clone)]
struct Xmpp {
    core: Arc<Core>,
    server: Arc<Server>,
    admission: Admission,
    logins: PendingLogins,
    connections: Gauge,
    /// Cancelled with the gateway's tasks.
    cut: CancellationToken,
}

fn start(setup: &mut Setup<'_>) -> Result<(), StartError> {
    let Some(edge) = setup.edge else { return Ok(()) };
    let (core, metrics) = (setup.node, setup.add_metrics(Metrics::register));
    let config = &core.config().xmpp;
    if config.domains.is_empty() {
        return Ok(());
    }
    let services = || Services::new(core, files_url(core.config(), edge.port), metrics.clone());
    let server = Server::new(settings(config), Box::new(services()), Arc::new(services()));
    let (admission, connections) = (edge.admission.clone(), metrics.connections.clone());
    let logins = PendingLogins::new();
    let service = Xmpp { core: core.clone(), server, admission, logins, connections, cut: CancellationToken::new() };
    let guard = service.cut.clone().drop_guard();
    setup.tasks.spawn(async move {
        let _guard = guard;
        std::future::pending().await
    });
    let ports = [("xmpp.listen", &config.listen, false), ("xmpp.tls_listen", &config.tls_listen, true)];
    for (key, address, is_direct_tls) in ports {
        let Some(address) = address else { continue };
        let (rules, service) = ((setup.keys.xmpp_server()?, edge.admission.clone()), service.clone());
        setup.add_listener(key, address.clone(), move |listener, at| {
            tracing::info!(target: NEWS, event = "xmpp_listening", key, address = %at, "XMPP clients can connect");
            let listening =
                xmpp::listen(listener, rules, service.core.drained(), move |it| service.accept(it, is_direct_tls));
            Box::pin(async move {
                if let Err(error) = listening.await {
                    tracing::error!(event = "xmpp_failed", %error, "XMPP clients cannot be served");
                }
            })
        });
    }
    let (origins, max_bytes) = (edge.origins.clone(), config.max_stanza_bytes);
    setup.add_open_routes(move |routes| xmpp::beside(routes, origins, max_bytes, move |it| service.accept(it, false)));
    Ok(())
}

fn settings(config: &XmppConfig) -> Settings {
    let domain = |(name, app): (&String, &String)| Some((Arc::new(Domain::new(name)), AppId::new(app).ok()?));
    Settings {
        domains: config.domains.iter().filter_map(domain).collect(),
        max_stanza_bytes: config.max_stanza_bytes,
        resume_timeout_ms: config.resume_timeout_ms.into(),
        failed_logins_per_minute: config.failed_logins_per_minute,
    }
}

impl Xmpp {
    fn accept(&self, socket: XmppSocket, is_direct_tls: bool) {
        let Some(admitted) = self.core.admit() else { return };
        let (is_full, connections) = (admitted.is_over_limit, self.connections.clone());
        connections.inc();
        let client = self.admission.client(socket.address());
        // A WebSocket buffers a whole message before the parser sees it.
        let message_bytes = if socket.is_websocket() { self.core.config().xmpp.max_stanza_bytes } else { 0 };
        let mut socket = Box::new(Connection {
            socket,
            client,
            login: None,
            is_unreadable: false,
            connections,
            _admitted: admitted,
        });
        let (server, logins) = (self.server.clone(), self.logins.clone());
        // A token of its own, so that connections share no lock when they are polled.
        let close = self.cut.child_token();
        tokio::spawn(close.clone().run_until_cancelled_owned(async move {
            if !is_full {
                socket.login = Box::pin(logins.admit(client, message_bytes, close)).await.ok();
            }
            let is_full = socket.login.is_none();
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
    let mut host = config.reached_at(port);
    if host.is_empty() {
        host = format!("{}:{port}", config.xmpp.domains.keys().next().map_or("", String::as_str));
    }
    // No client trusts the authority of a development cluster.
    let is_plain = config.development && ["127.0.0.1:", "localhost:", "[::1]:"].iter().any(|it| host.starts_with(it));
    format!("{}://{host}", if is_plain { "http" } else { "https" })
}

/// A socket that counts among the gateway's connections.
struct Connection {
    socket: XmppSocket,
    client: Option<IpAddr>,
    login: Option<PendingLogin>,
    /// A WebSocket takes no input after a bad message.
    is_unreadable: bool,
    connections: Gauge,
    _admitted: Admitted,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.connections.dec();
    }
}

impl Socket for Connection {
    fn client(&self) -> Option<IpAddr> {
        self.client
    }

    fn signed_in(&mut self) {
        self.login = None;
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
