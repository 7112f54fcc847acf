//! The gateway's WebSocket route: checks the origin, upgrades the request and serves its frames.

use axum::{
    body::Body,
    http::{Request, Response, StatusCode},
    routing::get,
};
use hyper_util::rt::TokioIo;
use stentor_proto::{frame, reason::Reason};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{handshake::server::create_response_with_body, protocol::Role},
};
use tonic::{service::Routes, transport::server::TcpConnectInfo};

use super::{PATH, frames, limits};
use crate::{
    admission::{self, log_refusal},
    connect::Refused,
    origins::{self, Origins},
    quic::{FrameReader, FrameWriter},
};

/// The longest message that a device may send. A longer frame is cut into several.
const MAX_MESSAGE_BYTES: usize = frame::DEFAULT_MAX_BYTES + frame::PREFIX_BYTES;

/// Adds the way for devices to `routes`. Each connection is served until `serve` is done with its frames.
pub fn beside<F, S>(routes: Routes, origins: Origins, serve: F) -> Routes
where
    F: Fn(FrameWriter, FrameReader) -> S + Clone + Send + Sync + 'static,
    S: Future<Output = ()> + Send + 'static,
{
    let connect = move |request: Request<Body>| {
        let answer = accept(request, &origins, serve.clone());
        async move { answer.unwrap_or_else(Refused::into_response) }
    };
    Routes::from(routes.into_axum_router().route(PATH, get(connect)))
}

/// Checks the origin and the headers of an upgrade, and returns its response.
pub(crate) fn handshake(request: &Request<Body>, origins: &Origins) -> Result<Response<Body>, Refused> {
    if !origins.allow(origins::host(request.uri(), request.headers()), request.headers()) {
        let refusal = Reason::PermissionDenied.with("pages of this origin may not connect: see `origins`");
        return Err(Refused::new(StatusCode::FORBIDDEN, refusal));
    }
    create_response_with_body(request, Body::empty).map_err(|why| {
        let from = request.extensions().get::<TcpConnectInfo>().and_then(TcpConnectInfo::remote_addr);
        let cause = format_args!("{why}; a proxy must use HTTP/1.1 and pass the headers `Upgrade` and `Connection`");
        log_refusal(admission::Refused::Upgrade, from, cause);
        let refusal = Reason::Malformed.with(format!("devices connect here by WebSocket: {why}"));
        Refused::new(StatusCode::BAD_REQUEST, refusal)
    })
}

fn accept<F, S>(mut request: Request<Body>, origins: &Origins, serve: F) -> Result<Response<Body>, Refused>
where
    F: FnOnce(FrameWriter, FrameReader) -> S + Send + 'static,
    S: Future<Output = ()> + Send + 'static,
{
    let response = handshake(&request, origins)?;
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let stream = match upgraded.await {
            Ok(stream) => TokioIo::new(stream),
            Err(error) => return tracing::debug!(%error, "a device left before its connection was a WebSocket"),
        };
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(limits(MAX_MESSAGE_BYTES))).await;
        let (writer, reader, carry) = frames(socket, usize::MAX);
        tokio::join!(serve(writer, reader), carry);
    });
    Ok(response)
}

#[cfg(test)]
mod tests {
    use std::{future::pending, net::Ipv4Addr, time::Duration};

    use axum::http::header::{HeaderValue, ORIGIN};
    use futures_util::StreamExt;
    use stentor_proto::{
        frame::{ClientFrame, ServerFrame},
        v1,
    };
    use tokio::time::timeout;
    use tower::ServiceExt;

    use super::*;
    use crate::{
        bind, grpc,
        pki::Pki,
        tls::{ClientTls, ServerTls},
        websocket::connect,
    };

    /// Answers each ping.
    async fn pong(mut writer: FrameWriter, mut reader: FrameReader) {
        while let Ok(Some((kind, message))) = reader.next().await {
            let Ok(Some(ClientFrame::Ping(ping))) = ClientFrame::decode(kind, message) else { return };
            writer.write(&mut [ServerFrame::from(v1::Pong { token: ping.token }).to_bytes()]).await.unwrap();
        }
        writer.finish().await;
    }

    #[tokio::test]
    async fn frames_go_both_ways_until_one_side_has_finished() {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue("gateway-1", dir.path()).unwrap();
        let listener = bind::tcp((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let addr = listener.local_addr().unwrap();
        let routes = beside(Routes::default(), Origins::default(), pong);
        let server = grpc::serve(listener, &ServerTls::api(&files).unwrap(), routes, pending());
        let server = tokio::spawn(server);
        let (mut writer, mut reader) = connect(&addr.into(), &ClientTls::public(&files.ca).unwrap()).await.unwrap();
        for token in 1..=100 {
            writer.write(&mut [ClientFrame::from(v1::Ping { token }).to_bytes()]).await.unwrap();
            let (kind, message) = reader.next().await.unwrap().unwrap();
            assert_eq!(ServerFrame::decode(kind, message), Ok(Some(v1::Pong { token }.into())));
        }
        writer.finish().await;
        assert!(reader.next().await.unwrap().is_none(), "the other side ends too");
        server.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn who_only_receives_is_not_given_up() {
        let (ours, theirs) = tokio::io::duplex(1024);
        let (mut writer, mut reader, carry) =
            frames(WebSocketStream::from_raw_socket(ours, Role::Server, None).await, usize::MAX);
        let mut device = WebSocketStream::from_raw_socket(theirs, Role::Client, None).await;
        tokio::spawn(carry);
        tokio::spawn(async move { while let Some(Ok(_)) = device.next().await {} });
        for token in 0..200 {
            tokio::time::sleep(Duration::from_secs(1)).await;
            writer.write(&mut [ServerFrame::from(v1::Pong { token }).to_bytes()]).await.unwrap();
        }
        assert!(timeout(Duration::from_secs(1), reader.next()).await.is_err(), "its connection has ended");
    }

    #[tokio::test]
    async fn a_strange_page_and_a_plain_request_are_refused() {
        let origins = Origins::new(&["https://chat.example".to_owned()]).unwrap();
        let routes = beside(Routes::default(), origins, pong);
        let ask = async |origin: &'static str| {
            let mut request = Request::new(Body::empty());
            *request.uri_mut() = PATH.parse().unwrap();
            request.headers_mut().insert(ORIGIN, HeaderValue::from_static(origin));
            routes.clone().oneshot(request).await.unwrap().status()
        };
        assert_eq!(ask("https://evil.example").await, StatusCode::FORBIDDEN);
        assert_eq!(ask("https://chat.example").await, StatusCode::BAD_REQUEST, "it asks for no WebSocket");
    }
}
