//! HTTP without TLS on a gateway's API port, for browsers that do not trust a development CA. It serves only loopback
//! connections with a loopback `Host` header, which prevents DNS rebinding.

use std::{future::ready, net::SocketAddr, pin::pin, time::Duration};

use axum::http::{Request, StatusCode};
use futures_util::future::Either;
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use stentor_proto::reason::Reason;
use tokio::net::TcpStream;
use tonic::{service::Routes, transport::server::TcpConnectInfo};
use tower::ServiceExt;

use super::{accept, connection::Guarded, request_body};
use crate::{connect::Refused, origins};

/// The first byte of every TLS connection (RFC 8446, section 5.1), and of no HTTP request.
const TLS_HANDSHAKE: u8 = 22;
/// How long the head of a request may take that will be refused anyway.
const REFUSED_WITHIN: Duration = Duration::from_secs(5);
/// The longest head of a request.
const MAX_HEAD_BYTES: usize = 64 * 1024;

/// What becomes of callers who speak no TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plain {
    /// They are told to use it.
    Refused,
    /// Those of this machine are served.
    OnLoopback,
}

impl Plain {
    /// Why a connection between these two is not served.
    fn objection(self, ends: [Option<SocketAddr>; 2]) -> Option<&'static str> {
        let is_local = ends.iter().all(|end| end.is_some_and(|end| end.ip().to_canonical().is_loopback()));
        match self {
            Self::Refused => Some("this port speaks TLS: use https:// or wss://"),
            Self::OnLoopback if !is_local => Some("plain HTTP is served on loopback only: use https:// or wss://"),
            Self::OnLoopback => None,
        }
    }
}

/// Waits for a caller's first byte, and leaves it where it is.
pub(crate) async fn is_spoken(stream: &TcpStream) -> bool {
    let mut first = [0];
    matches!(stream.peek(&mut first).await, Ok(1)) && first != [TLS_HANDSHAKE]
}

/// Serves or refuses the requests of one connection.
pub(super) async fn serve(
    stream: Guarded<TcpStream>,
    caller: TcpConnectInfo,
    plain: Plain,
    routes: Routes,
    slot: accept::Slot,
) {
    let objection = plain.objection([caller.local_addr, caller.remote_addr]);
    let _busy = objection.is_none().then(|| slot.tracked.busy());
    let service = service_fn(move |mut request: Request<Incoming>| {
        let is_foreign = !origins::host(request.uri(), request.headers()).is_some_and(origins::is_loopback);
        let foreign = is_foreign.then_some("plain HTTP is served for the hosts 127.0.0.1, [::1] and localhost only");
        if let Some(why) = objection.or(foreign) {
            let refused = Refused::new(StatusCode::FORBIDDEN, Reason::PermissionDenied.with(why));
            return Either::Left(ready(Ok(refused.into_response().map(tonic::body::Body::new))));
        }
        request.extensions_mut().insert(caller.clone());
        request.extensions_mut().insert(slot.port.writes.clone());
        let routes = routes.clone();
        Either::Right(async move {
            let (request, unread) = request_body::of_http1(request).await;
            let Ok(mut response) = routes.oneshot(request).await;
            unread.note(&mut response);
            Ok::<_, std::convert::Infallible>(response)
        })
    });
    let mut builder = http1::Builder::new();
    builder.timer(TokioTimer::new()).max_buf_size(MAX_HEAD_BYTES);
    if objection.is_some() {
        builder.keep_alive(false).header_read_timeout(REFUSED_WITHIN);
    }
    let connection = builder.serve_connection(TokioIo::new(stream), service).with_upgrades();
    accept::drive(pin!(connection), slot.stop, |connection| connection.graceful_shutdown()).await;
}

#[cfg(test)]
mod tests {
    use std::{future::pending, net::Ipv4Addr};

    use axum::{Router, routing::get};
    use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
    use tokio_rustls::TlsConnector;

    use super::*;
    use crate::{
        bind, grpc,
        pki::Pki,
        tls::{ClientTls, ServerTls},
    };

    fn start(plain: Plain) -> (SocketAddr, TlsConnector) {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue("gateway-1", dir.path()).unwrap();
        let listener = bind::tcp((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let addr = listener.local_addr().unwrap();
        let routes = Routes::from(Router::new().route("/", get(async || "served")));
        tokio::spawn(grpc::serve_browsers(
            listener,
            &ServerTls::api(&files).unwrap(),
            (routes, plain, Default::default()),
            pending(),
        ));
        (addr, ClientTls::public(&files.ca).unwrap().grpc().into())
    }

    async fn ask(mut stream: impl AsyncRead + AsyncWrite + Unpin, head: &str) -> String {
        stream.write_all(format!("GET {head}\r\nconnection: close\r\n\r\n").as_bytes()).await.unwrap();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.unwrap();
        answer
    }

    #[tokio::test]
    async fn plain_http_is_served_under_the_names_of_loopback_only() {
        let (addr, _) = start(Plain::OnLoopback);
        let ask = async |head: &str| ask(TcpStream::connect(addr).await.unwrap(), head).await;
        for host in ["127.0.0.1:7443", "localhost", "LOCALHOST:1", "[::1]:7443"] {
            assert!(ask(&format!("/ HTTP/1.1\r\nhost: {host}")).await.ends_with("served"), "{host}");
        }
        for head in [
            "/ HTTP/1.1\r\nhost: evil.example:7443",
            "/ HTTP/1.1\r\nhost: localhost.evil.example",
            "http://evil.example/ HTTP/1.1\r\nhost: localhost",
            "/ HTTP/1.0",
        ] {
            let answer = ask(head).await;
            assert!(answer.contains(" 403 ") && answer.contains("PERMISSION_DENIED"), "{head}: {answer}");
        }
    }

    #[tokio::test]
    async fn plain_http_is_refused_in_production_and_tls_is_served_everywhere() {
        const HEAD: &str = "/ HTTP/1.1\r\nhost: localhost";
        let answer = ask(TcpStream::connect(start(Plain::Refused).0).await.unwrap(), HEAD).await;
        assert!(answer.contains(" 403 ") && answer.contains("use https://"), "{answer}");
        for (addr, tls) in [Plain::Refused, Plain::OnLoopback].map(start) {
            let stream = crate::http::dial::dial(&addr.into(), &tls, Duration::from_secs(10)).await.unwrap();
            assert!(ask(stream, HEAD).await.ends_with("served"));
        }
    }

    #[tokio::test(start_paused = true)]
    async fn who_says_nothing_or_half_a_request_is_cut_off() {
        for (plain, said) in [(Plain::OnLoopback, ""), (Plain::OnLoopback, "GET /"), (Plain::Refused, "GET /")] {
            let mut stream = TcpStream::connect(start(plain).0).await.unwrap();
            stream.write_all(said.as_bytes()).await.unwrap();
            assert_eq!(stream.read(&mut [0]).await.unwrap_or(0), 0);
        }
    }

    #[test]
    fn both_ends_must_be_on_loopback() {
        let is_served = |ends: [&str; 2]| Plain::OnLoopback.objection(ends.map(|end| end.parse().ok())).is_none();
        assert!(is_served(["127.0.0.1:1", "[::ffff:127.0.0.1]:2"]) && is_served(["[::1]:1", "[::1]:2"]));
        assert!(!is_served(["127.0.0.1:1", "192.0.2.1:2"]) && !is_served(["192.0.2.1:1", "127.0.0.1:2"]));
        assert!(!is_served(["127.0.0.1:1", "unknown"]));
    }
}
