//! gRPC over our own TCP and TLS: a server that also speaks HTTP/1.1, and channels that reconnect. Calls are never retried
//! here, because only the caller knows whether that is safe.

use std::{future::Future, io, sync::Arc, time::Duration};

use hyper_util::rt::TokioIo;
use rustls::ServerConfig;
use stentor_proto::reason::Reason;
use thiserror::Error;
use tokio::{
    io::AsyncReadExt,
    net::TcpStream,
    time::{Instant, timeout, timeout_at},
};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};
use tonic::{
    Status,
    transport::{
        Endpoint, Uri,
        server::{Connected, TcpConnectInfo},
    },
};
pub use tonic::{service::Routes, transport::Channel};

use crate::{
    Address, Listener,
    admission::{Admission, Permit, Refused, log_refusal},
    http::accept::{self, ByteStream, Slot},
    http::connection::{self, Caller, Guarded},
    http::dial::{CLIENT_CONNECT_TIMEOUT, NODE_CONNECT_TIMEOUT, dial, memory_dial},
    http::proxy_header,
    line::{self, Lines},
    plain::{self, Plain},
    role::Allowed,
    sim,
    status::from_refusal,
    tls::{ClientTls, ServerTls, TlsError},
};

/// Per connection; the default of 64 KiB costs a round trip per 64 KiB.
pub(super) const CONNECTION_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// Per stream. A stream between nodes carries everything of a pair.
pub(super) const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;
/// Per stream on a long path. It is also the largest TCP send buffer of Linux by default.
pub(super) const MAX_STREAM_WINDOW_BYTES: u32 = 4 * 1024 * 1024;
/// A bundle of 32 KiB and its neighbours fit in one frame.
pub(super) const MAX_FRAME_BYTES: u32 = 128 * 1024;
/// File descriptors are the bound of a process (20,000); this leaves room for files.
pub(crate) const MAX_CONNECTIONS: usize = 8_192;

/// From accepting a connection to the end of TLS.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// A client asks its server for a sign of life this often…
const CLIENT_PING_EVERY: Duration = Duration::from_secs(2);
/// …and gives the connection up after this long without one. Longer than a bad fsync, shorter than a patience.
const CLIENT_PING_TIMEOUT: Duration = Duration::from_secs(3);
/// The same over a slow link, where a ping waits behind a large request.
const SLOW_PING_TIMEOUT: Duration = Duration::from_secs(40);

/// A server could not run. Single connections that fail are no reason.
#[derive(Debug, Error)]
pub enum ServeError {
    /// The listener cannot be used.
    #[error("cannot serve: {0}")]
    Listener(#[from] io::Error),
}

/// Serves `routes` until `shutdown` is ready: then no new calls are taken, and calls that run have two seconds to end
/// before their connections are cut. Handlers find the caller by `Request::remote_addr` and `Request::peer_certs`.
/// Dropping the future cuts everything at once.
pub fn serve<L, F>(
    listener: L,
    tls: &ServerTls,
    routes: Routes,
    shutdown: F,
) -> impl Future<Output = Result<(), ServeError>> + Send + use<L, F>
where
    L: Into<Listener>,
    F: Future<Output = ()> + Send + 'static,
{
    serve_with(listener, tls, (routes, Lines::default()), shutdown)
}

/// The same, and lines of some protocols on the same port.
pub fn serve_with<L, F>(
    listener: L,
    tls: &ServerTls,
    (routes, lines): (Routes, Lines),
    shutdown: F,
) -> impl Future<Output = Result<(), ServeError>> + Send + use<L, F>
where
    L: Into<Listener>,
    F: Future<Output = ()> + Send + 'static,
{
    serve_port(listener.into(), tls, Port { routes, lines, plain: None, admission: Admission::default() }, shutdown)
}

/// Like [`serve`], on a port where people come with `http://`.
pub fn serve_browsers<L, F>(
    listener: L,
    tls: &ServerTls,
    (routes, plain, admission): (Routes, Plain, Admission),
    shutdown: F,
) -> impl Future<Output = Result<(), ServeError>> + Send + use<L, F>
where
    L: Into<Listener>,
    F: Future<Output = ()> + Send + 'static,
{
    serve_port(listener.into(), tls, Port { routes, lines: Lines::default(), plain: Some(plain), admission }, shutdown)
}

/// What a port serves, and to whom.
#[derive(Clone)]
struct Port {
    routes: Routes,
    lines: Lines,
    plain: Option<Plain>,
    admission: Admission,
}

fn serve_port<F: Future<Output = ()> + Send + 'static>(
    listener: Listener,
    tls: &ServerTls,
    port: Port,
    shutdown: F,
) -> impl Future<Output = Result<(), ServeError>> + Send + use<F> {
    let mut config = ServerConfig::clone(&tls.config);
    config.alpn_protocols.extend(port.lines.names());
    let acceptor = TlsAcceptor::from(Arc::new(config));
    let port = Port { routes: port.routes.prepare(), ..port };
    async move {
        let serve = |stream, slot| serve_connection(stream, acceptor.clone(), port.clone(), slot);
        Ok(accept::run(listener, MAX_CONNECTIONS, shutdown, serve).await?)
    }
}

async fn serve_connection(stream: ByteStream, acceptor: TlsAcceptor, port: Port, slot: Slot) {
    let Port { routes, lines, plain, admission } = port;
    let mut stream = match stream {
        ByteStream::Left(stream) => stream,
        ByteStream::Right(stream) => return serve_memory(stream, (routes, lines), slot).await,
    };
    let stop = &slot.stop;
    let deadline = Instant::now() + HANDSHAKE_TIMEOUT;
    let opening = async {
        let (address, permit) = admit_client(&mut stream, &admission).await?;
        let plain = if plain.is_some() && plain::is_spoken(&stream).await { plain } else { None };
        Some((address, permit, plain))
    };
    let Some(Ok(Some((address, permit, plain)))) = stop.run_until_cancelled(timeout_at(deadline, opening)).await else {
        return;
    };
    if let Some(plain) = plain {
        return Box::pin(plain::serve(Guarded::new(stream, permit), address, plain, routes, slot)).await;
    }
    let stream = match stop.run_until_cancelled(timeout_at(deadline, acceptor.accept(stream))).await {
        Some(Ok(Ok(stream))) => stream,
        Some(Ok(Err(error))) => return tracing::debug!(%error, "TLS handshake failed"),
        Some(Err(_)) => return tracing::debug!("TLS handshake took too long"),
        None => return,
    };
    let tls = stream.get_ref().1;
    let is_client = tls.peer_certificates().is_none();
    let _busy = (!is_client).then(|| (slot.tracked.busy(), slot.anonymous.busy()));
    if let Some(server) = lines.server(tls.alpn_protocol()) {
        if !server.admits(tls.peer_certificates()) {
            let (code, text) = (Reason::WrongRole.code(), Reason::WrongRole.text());
            return tracing::warn!(event = "node_refused", caller = ?address.remote_addr, "{code}: {text}");
        }
        return server.serve(line::Io::Left(Box::new(TlsStream::Server(stream)))).await;
    }
    let caller = Caller { address, is_client, tls: Some(stream.connect_info()) };
    connection::serve(Guarded::new(stream, permit), caller, routes, slot).await
}

/// Finds the client's address, behind a trusted proxy in its PROXY header, and counts the connection.
pub(crate) async fn admit_client(stream: &mut TcpStream, admission: &Admission) -> Option<(TcpConnectInfo, Permit)> {
    let mut address = stream.connect_info();
    let peer = address.remote_addr?;
    if admission.is_proxy(peer.ip()) && proxy_header::is_sent(stream).await {
        let refuse = |why| log_refusal(Refused::ProxyHeader, Some(peer), format_args!("invalid PROXY header: {why}"));
        address.remote_addr = proxy_header::read(stream).await.map_err(refuse).ok()?.or(Some(peer));
    }
    let permit = admission.admit(address.remote_addr?)?;
    Some((address, permit))
}

/// A simulated caller says first which protocol he wants, as a real one does within TLS.
async fn serve_memory(mut stream: sim::Stream, (routes, lines): (Routes, Lines), slot: Slot) {
    let _busy = slot.tracked.busy();
    let named = async {
        let mut name = vec![0; stream.read_u8().await?.into()];
        stream.read_exact(&mut name).await.map(|_| name)
    };
    let name = tokio::select! {
        () = slot.stop.cancelled() => return,
        name = timeout(HANDSHAKE_TIMEOUT, named) => name,
    };
    let Ok(Ok(name)) = name else { return };
    if let Some(server) = lines.server(Some(&name)) {
        return server.serve(line::Io::Right(stream)).await;
    }
    let (local, remote) = (stream.local_addr(), stream.remote_addr());
    let address = TcpConnectInfo { local_addr: Some(local), remote_addr: Some(remote) };
    connection::serve(stream, Caller { address, tls: None, is_client: false }, routes, slot).await
}

/// Lets a call pass whose caller's certificate allows it: an interceptor for a service of nodes.
pub fn admit(allowed: Allowed) -> impl FnMut(tonic::Request<()>) -> Result<tonic::Request<()>, Status> + Clone {
    move |call| match allowed.admits(call.peer_certs().as_deref().map_or(&[], Vec::as_slice)) {
        true => Ok(call),
        false => Err(from_refusal(&Reason::WrongRole.refusal())),
    }
}

/// A channel to the node at `to`, without dialling yet. Each call on a broken channel dials anew, waits at most one
/// second for it, and fails with `UNAVAILABLE` if that fails: a restarted node is found by the first call after it
/// listens. A call that is under way when its connection breaks fails with `UNAVAILABLE`, `UNKNOWN` or `CANCELLED`,
/// and may have been carried out. Must be called within a tokio runtime.
pub fn channel(to: impl Into<Address>, tls: &ClientTls) -> Result<Channel, TlsError> {
    let to = to.into();
    Ok(lazy_channel(endpoint(&to)?, to, tls.clone(), NODE_CONNECT_TIMEOUT))
}

/// Like [`channel`], with timeouts and windows for a slow or long link. It suits a caller that has no other node to try.
pub fn slow_channel(to: impl Into<Address>, tls: &ClientTls) -> Result<Channel, TlsError> {
    let to = to.into();
    let endpoint = endpoint(&to)?
        .keep_alive_timeout(SLOW_PING_TIMEOUT)
        .initial_stream_window_size(MAX_STREAM_WINDOW_BYTES)
        .initial_connection_window_size(4 * MAX_STREAM_WINDOW_BYTES);
    Ok(lazy_channel(endpoint, to, tls.clone(), CLIENT_CONNECT_TIMEOUT))
}

fn lazy_channel(endpoint: Endpoint, to: Address, tls: ClientTls, timeout: Duration) -> Channel {
    endpoint.connect_with_connector_lazy(tower::service_fn(move |_: Uri| {
        let (to, connector) = (to.clone(), TlsConnector::from(tls.grpc()));
        async move { dial(&to, &connector, timeout).await.map(TokioIo::new) }
    }))
}

/// The same over a simulated network, which has no TLS.
pub(crate) fn memory_channel(to: Address, host: Arc<sim::Host>) -> Result<Channel, TlsError> {
    // h2 expires reset streams by the real clock, so a late response would make two runs of a seed differ.
    let endpoint = endpoint(&to)?.http2_reset_stream_duration(Duration::MAX);
    let dial = tower::service_fn(move |_: Uri| {
        let (to, host) = (to.clone(), host.clone());
        async move { to.connect(|addr| memory_dial(&host, addr, "")).await.map(TokioIo::new) }
    });
    Ok(endpoint.connect_with_connector_lazy(dial))
}

fn endpoint(to: &Address) -> Result<Endpoint, TlsError> {
    let uri = |scheme| format!("{scheme}://{to}");
    let origin = Uri::try_from(uri("https")).map_err(|_| TlsError::Address(to.clone()))?;
    // Tonic must not do the TLS that `dial` does already; only the calls shall say that they are safe.
    let endpoint = Endpoint::from_shared(uri("http"))
        .map_err(|_| TlsError::Address(to.clone()))?
        .origin(origin)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .max_frame_size(MAX_FRAME_BYTES)
        // A late response to a cancelled call counts towards this guard, over the connection's whole life.
        .http2_max_local_error_reset_streams(None)
        .http2_keep_alive_interval(CLIENT_PING_EVERY)
        .keep_alive_timeout(CLIENT_PING_TIMEOUT)
        .keep_alive_while_idle(true);
    Ok(endpoint)
}

#[cfg(test)]
mod tests {
    use std::{
        net::{Ipv4Addr, SocketAddr},
        path::Path,
    };

    use tokio::sync::oneshot;
    use tonic::{Code, Request, service::interceptor::InterceptedService};
    use tonic_health::pb::{HealthCheckRequest, health_check_response::ServingStatus, health_client::HealthClient};

    use super::*;
    use crate::{
        Host, bind,
        pki::Pki,
        tls::{NOT_SIGNED, TlsFiles},
    };

    const ANY: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

    async fn soon<F: Future>(future: F) -> F::Output {
        timeout(Duration::from_secs(20), future).await.expect("in time")
    }

    fn node(dir: &Path) -> TlsFiles {
        Pki::create(dir).unwrap().issue("broker-1", dir).unwrap()
    }

    struct Server {
        addr: SocketAddr,
        stop: oneshot::Sender<()>,
        task: tokio::task::JoinHandle<Result<(), ServeError>>,
    }

    fn start(addr: SocketAddr, tls: &ServerTls, certificates: bool) -> Server {
        let listener = bind::tcp(addr).unwrap();
        let addr = listener.local_addr().unwrap();
        let (_, health) = tonic_health::server::health_reporter();
        let check = move |request: Request<()>| {
            let known = request.remote_addr().is_some() && request.peer_certs().is_some() == certificates;
            if known { Ok(request) } else { Err(Status::internal("the caller is not as expected")) }
        };
        let (stop, stopped) = oneshot::channel::<()>();
        let shutdown = async { drop(stopped.await) };
        let routes = Routes::new(InterceptedService::new(health, check));
        Server { addr, stop, task: tokio::spawn(serve(listener, tls, routes, shutdown)) }
    }

    async fn check(client: &mut HealthClient<Channel>) -> Result<i32, Status> {
        soon(client.check(HealthCheckRequest::default())).await.map(|answer| answer.into_inner().status)
    }

    const SERVING: Result<i32, Code> = Ok(ServingStatus::Serving as i32);

    #[tokio::test]
    async fn nodes_talk_over_mtls_and_others_do_not() {
        let (dir, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let files = node(dir.path());
        let server = start(ANY, &ServerTls::peer(&files).unwrap(), true);
        let call = async |tls: &ClientTls| {
            check(&mut HealthClient::new(channel(server.addr, tls).unwrap())).await.map_err(|status| status.code())
        };
        assert_eq!(call(&ClientTls::peer(&files).unwrap()).await, SERVING);
        // With TLS 1.3 a server's refusal comes after the client's handshake, within the call: its code varies. It is
        // INTERNAL if the handler was reached.
        let refused = async |tls: &ClientTls| matches!(call(tls).await, Err(code) if code != Code::Internal);
        assert!(refused(&ClientTls::public(&files.ca).unwrap()).await, "no certificate");
        let foreign = node(other.path());
        let stranger = TlsFiles { ca: files.ca.clone(), ..foreign.clone() };
        assert!(refused(&ClientTls::peer(&stranger).unwrap()).await, "of another CA");
        assert_eq!(call(&ClientTls::peer(&foreign).unwrap()).await, Err(Code::Unavailable), "trusts another CA");
        let trusts_others = channel(server.addr, &ClientTls::peer(&foreign).unwrap()).unwrap();
        let stranger = check(&mut HealthClient::new(trusts_others)).await.unwrap_err();
        let why = crate::status::no_connection(&stranger).unwrap();
        assert!(why.kind() == io::ErrorKind::InvalidData && why.to_string().contains(NOT_SIGNED), "{why}");
        assert_eq!(call(&ClientTls::peer(&files).unwrap()).await, SERVING);
    }

    #[tokio::test]
    async fn callers_of_the_api_need_no_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let files = node(dir.path());
        let server = start(ANY, &ServerTls::api(&files).unwrap(), false);
        let channel = channel(server.addr, &ClientTls::public(&files.ca).unwrap()).unwrap();
        assert_eq!(check(&mut HealthClient::new(channel)).await.map_err(|s| s.code()), SERVING);
    }

    #[tokio::test]
    async fn a_single_call_without_tonic_returns_the_response_or_the_error_message() {
        let dir = tempfile::tempdir().unwrap();
        let files = node(dir.path());
        let server = start(ANY, &ServerTls::api(&files).unwrap(), false);
        let (to, tls) = (server.addr.into(), ClientTls::public(&files.ca).unwrap());
        let call = async |path, request| soon(Host::real().call_once(&to, &tls, path, request)).await;
        let check = "/grpc.health.v1.Health/Check";
        assert_eq!(call(check, b"".as_slice()).await.unwrap(), [8, ServingStatus::Serving as u8].as_slice());
        assert_eq!(call(check, b"\x0a\x01x").await.unwrap_err().to_string(), "service not registered");
        assert!(call("/no.Service/Method", b"").await.is_err());
        server.task.abort();
        let _ = server.task.await;
        assert_eq!(call(check, b"").await.unwrap_err().kind(), io::ErrorKind::ConnectionRefused);
    }

    #[tokio::test]
    async fn a_restarted_node_is_found_by_the_first_call() {
        let dir = tempfile::tempdir().unwrap();
        let files = node(dir.path());
        let tls = ServerTls::peer(&files).unwrap();
        let server = start(ANY, &tls, true);
        let mut client = HealthClient::new(channel(server.addr, &ClientTls::peer(&files).unwrap()).unwrap());
        for _ in 0..3 {
            let server = start_again(server.addr, &tls, &server.task).await;
            assert!(check(&mut client).await.is_ok());
            server.task.abort();
            let _ = server.task.await;
            assert!(check(&mut client).await.is_err());
        }
    }

    async fn start_again(
        addr: SocketAddr,
        tls: &ServerTls,
        old: &tokio::task::JoinHandle<Result<(), ServeError>>,
    ) -> Server {
        old.abort();
        soon(async {
            while !old.is_finished() {
                tokio::task::yield_now().await;
            }
        })
        .await;
        start(addr, tls, true)
    }

    #[tokio::test]
    async fn shutdown_cuts_calls_that_do_not_end() {
        let dir = tempfile::tempdir().unwrap();
        let files = node(dir.path());
        let server = start(ANY, &ServerTls::peer(&files).unwrap(), true);
        let mut client = HealthClient::new(channel(server.addr, &ClientTls::peer(&files).unwrap()).unwrap());
        let mut watch = soon(client.watch(HealthCheckRequest::default())).await.unwrap().into_inner();
        assert!(soon(watch.message()).await.unwrap().is_some());
        server.stop.send(()).unwrap();
        soon(server.task).await.unwrap().unwrap();
        assert!(soon(watch.message()).await.is_err());
        assert_eq!(check(&mut client).await.unwrap_err().code(), Code::Unavailable);
    }

    #[tokio::test]
    async fn a_node_that_accepts_and_says_nothing_is_given_up() {
        let dir = tempfile::tempdir().unwrap();
        let silent = bind::tcp(ANY).unwrap();
        let tls = ClientTls::peer(&node(dir.path())).unwrap();
        let mut client = HealthClient::new(channel(silent.local_addr().unwrap(), &tls).unwrap());
        assert_eq!(check(&mut client).await.unwrap_err().code(), Code::Unavailable);
    }
}
