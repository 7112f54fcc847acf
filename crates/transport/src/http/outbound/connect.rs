//! Opens outbound connections: DNS, the address rules, TCP or a tunnel through the proxy, and TLS.

use std::{
    convert::Infallible,
    future::ready,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::{Arc, OnceLock},
    task::{Context, Poll},
    time::Duration,
};

use futures_util::{TryFutureExt, future::BoxFuture};
use http::Uri;
use hyper_util::{
    client::{
        legacy::connect::{Connected, Connection, HttpConnector, dns::Name, proxy::Tunnel},
        proxy::matcher::Intercept,
    },
    rt::TokioIo,
};
use rustls::{ClientConfig, RootCertStore, client::Resumption};
use rustls_pki_types::ServerName;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tower::{Service, service_fn};

use super::{OutboundError, allow::Rules, lookup, pinned::Pinned, proxy::Proxy};
use crate::{
    client::{add_authorities, trusting, with_roots},
    tls::TlsError,
};

/// For TCP or the tunnel, shared by the addresses of a name, and again for TLS.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// With three probes, a lost host is noticed after 20 s. The kernel of a slow peer still acknowledges them.
const TCP_KEEPALIVE: Duration = Duration::from_secs(5);
/// Addresses of a name that are tried through the proxy.
const MAX_TUNNELS: usize = 3;
/// Where the proxy resolves names, the node's own name server may never respond.
const OPTIONAL_LOOKUP_TIMEOUT: Duration = Duration::from_millis(250);

pub(super) trait Io: AsyncRead + AsyncWrite + Send + Unpin {
    fn is_http2(&self) -> bool {
        false
    }
}

type Stream = Box<dyn Io>;
type Connecting = BoxFuture<'static, Result<TokioIo<Stream>, OutboundError>>;

impl Io for TcpStream {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Io for TlsStream<T> {
    fn is_http2(&self) -> bool {
        self.get_ref().1.alpn_protocol() == Some(b"h2".as_slice())
    }
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        if self.is_http2() { Connected::new().negotiated_h2() } else { Connected::new() }
    }
}

/// The authorities that a client trusts.
pub(super) enum Trust {
    /// Those of this machine, and those of the files.
    MachineAnd(Vec<PathBuf>),
    Only(PathBuf),
}

impl Trust {
    pub(super) fn load(&self) -> Result<ClientConfig, TlsError> {
        match self {
            Self::Only(file) => trusting(Some(file.as_path())),
            Self::MachineAnd(files) => {
                let mut roots = RootCertStore::empty();
                roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
                files.iter().try_for_each(|file| add_authorities(&mut roots, Some(file.as_path())))?;
                with_roots(roots)
            }
        }
    }
}

pub(super) struct Dialer {
    pub(super) rules: Rules,
    pub(super) trust: Trust,
    proxy: Option<Proxy>,
    tls: OnceLock<ClientConfig>,
}

impl Dialer {
    pub(super) fn new(rules: Rules, trust: Trust, proxy: Option<Proxy>) -> Arc<Self> {
        Arc::new(Self { rules, trust, proxy, tls: OnceLock::new() })
    }

    /// Returns only the allowed addresses of a host, so a connection cannot go to another one.
    pub(super) async fn resolve(&self, host: &str, is_tls: bool) -> Result<Vec<SocketAddr>, OutboundError> {
        let (mut found, is_named) = (self.lookup(host).await?, self.rules.allows_name(host));
        found.retain(|address| is_named || self.rules.allows(address.ip(), is_tls));
        if found.is_empty() { Err(OutboundError::Denied) } else { Ok(found) }
    }

    async fn lookup(&self, host: &str) -> Result<Vec<SocketAddr>, OutboundError> {
        match host.parse::<IpAddr>() {
            Ok(address) => Ok(vec![SocketAddr::new(address, 0)]),
            Err(_) => lookup::addresses(host, &self.rules.lookups).await.map_err(OutboundError::Failed),
        }
    }

    async fn connect(self: Arc<Self>, uri: Uri, pinned: Option<Arc<Pinned>>) -> Result<TokioIo<Stream>, OutboundError> {
        let proxy = self.proxy.as_ref().and_then(|proxy| proxy.intercept(&uri));
        let stream = match proxy {
            Some(proxy) => self.tunnel(&proxy, &uri).await?,
            None => tcp(&uri, self.resolve(host(&uri), is_https(&uri)).await?).await?,
        };
        self.secure(stream, &uri, vec![b"h2".to_vec(), b"http/1.1".to_vec()], pinned).await
    }

    /// The operator has chosen the proxy, so the address rules do not apply to it.
    async fn connect_to_proxy(self: Arc<Self>, uri: Uri) -> Result<TokioIo<Stream>, OutboundError> {
        let stream = tcp(&uri, self.lookup(host(&uri)).await?).await?;
        self.secure(stream, &uri, Vec::new(), None).await
    }

    /// What `CONNECT` may name. A checked address leaves the proxy no second lookup with another result.
    async fn tunnel_targets(&self, uri: &Uri) -> Result<Vec<Uri>, OutboundError> {
        if self.rules.allows_name(host(uri)) {
            return Ok(vec![uri.clone()]);
        }
        if self.proxy.as_ref().is_some_and(|proxy| proxy.resolves) {
            let known = timeout(OPTIONAL_LOOKUP_TIMEOUT, self.lookup(host(uri))).await;
            let known = known.ok().and_then(Result::ok).unwrap_or_default();
            let is_allowed = known.iter().all(|address| self.rules.allows(address.ip(), true));
            return if is_allowed { Ok(vec![uri.clone()]) } else { Err(OutboundError::Denied) };
        }
        let mut addresses = self.resolve(host(uri), true).await?;
        // Many proxies have no IPv6 route.
        addresses.sort_by_key(SocketAddr::is_ipv6);
        let port = uri.port_u16().unwrap_or(443);
        let target =
            |address: &SocketAddr| format!("https://{}", SocketAddr::new(address.ip(), port)).parse::<Uri>().ok();
        Ok(addresses.iter().take(MAX_TUNNELS).filter_map(target).collect())
    }

    async fn tunnel(self: &Arc<Self>, proxy: &Intercept, uri: &Uri) -> Result<Stream, OutboundError> {
        let targets = self.tunnel_targets(uri).await?;
        let (limit, mut failure) = (CONNECT_TIMEOUT / targets.len().max(1) as u32, OutboundError::Timeout);
        for target in targets {
            match timeout(limit, self.clone().open_tunnel(proxy, target)).await {
                Ok(Ok(stream)) => return Ok(stream.into_inner()),
                Ok(Err(error)) => failure = error,
                Err(_) => {}
            }
        }
        Err(OutboundError::Failed(format!("the egress proxy has opened no tunnel: {failure}")))
    }

    fn open_tunnel(self: Arc<Self>, proxy: &Intercept, target: Uri) -> Connecting {
        let connector = service_fn(move |uri: Uri| -> Connecting { Box::pin(self.clone().connect_to_proxy(uri)) });
        let mut tunnel = Tunnel::new(proxy.uri().clone(), connector);
        if let Some(credentials) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        Box::pin(tunnel.call(target).map_err(|error| OutboundError::caused_by(&error)))
    }

    /// Adds TLS if the URI asks for it.
    async fn secure(
        &self,
        stream: Stream,
        uri: &Uri,
        alpn: Vec<Vec<u8>>,
        pinned: Option<Arc<Pinned>>,
    ) -> Result<TokioIo<Stream>, OutboundError> {
        if !is_https(uri) {
            return Ok(TokioIo::new(stream));
        }
        let mut config = self.tls().map_err(|error| OutboundError::Failed(error.to_string()))?.clone();
        config.alpn_protocols = alpn;
        if let Some(pinned) = pinned {
            config.dangerous().set_certificate_verifier(pinned);
            // All clones share one cache, and a resumed session shows no certificate.
            config.resumption = Resumption::disabled();
        }
        let name = ServerName::try_from(host(uri).to_owned()).map_err(|_| OutboundError::BadUrl)?;
        let handshake = Box::pin(TlsConnector::from(Arc::new(config)).connect(name, stream));
        let secured = timeout(CONNECT_TIMEOUT, handshake).await.map_err(|_| OutboundError::Timeout)?;
        let stream: Stream = Box::new(secured.map_err(|error| OutboundError::caused_by(&error))?);
        Ok(TokioIo::new(stream))
    }

    fn tls(&self) -> Result<&ClientConfig, TlsError> {
        match self.tls.get() {
            Some(config) => Ok(config),
            None => self.trust.load().map(|config| self.tls.get_or_init(|| config)),
        }
    }
}

fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

fn is_https(uri: &Uri) -> bool {
    uri.scheme_str() == Some("https")
}

/// Connects to one of the addresses at the URI's port, with Happy Eyeballs.
fn tcp(uri: &Uri, addresses: Vec<SocketAddr>) -> BoxFuture<'static, Result<Stream, OutboundError>> {
    let resolver = service_fn(move |_: Name| ready(Ok::<_, Infallible>(addresses.clone().into_iter())));
    let mut connector = HttpConnector::new_with_resolver(resolver);
    connector.enforce_http(false);
    connector.set_nodelay(true);
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    connector.set_keepalive(Some(TCP_KEEPALIVE));
    connector.set_keepalive_interval(Some(TCP_KEEPALIVE));
    connector.set_keepalive_retries(Some(3));
    let connecting = connector.call(uri.clone());
    Box::pin(async move {
        let stream: Stream = Box::new(connecting.await.map_err(|error| OutboundError::caused_by(&error))?.into_inner());
        Ok(stream)
    })
}

/// A dialer as hyper's client needs it.
#[derive(Clone)]
pub(super) struct Connector(pub(super) Arc<Dialer>, pub(super) Option<Arc<Pinned>>);

impl Service<Uri> for Connector {
    type Response = TokioIo<Stream>;
    type Error = OutboundError;
    type Future = Connecting;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), OutboundError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, uri: Uri) -> Connecting {
        Box::pin(self.0.clone().connect(uri, self.1.clone()))
    }
}
