//! Client frames over WebSocket, for browsers and for networks that let no UDP through. The bytes are those of a QUIC
//! stream: each message of a gateway has whole frames, one of a device may be cut anywhere. Must never hold more of the
//! other side than a message.

use std::{convert::Infallible, future::pending, io, time::Duration};

use axum::{
    body::Body,
    http::{Request, Response, StatusCode},
    routing::get,
};
use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
use hyper_util::rt::TokioIo;
use stentor_proto::{frame, reason::Reason};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::mpsc,
    time::{Instant, interval_at, timeout},
};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{
        Message,
        handshake::server::create_response_with_body,
        protocol::{Role, WebSocketConfig},
    },
};
use tonic::service::Routes;

use crate::{
    Address,
    connect::Refused,
    grpc::dial,
    origins::{self, Origins},
    quic::{FrameReader, FrameWriter, piped},
    tls::ClientTls,
};

/// Where devices connect; the protocol's name, as QUIC has it.
pub const PATH: &str = "/stentor/1";

/// Messages between the socket and the session, each way.
const MESSAGES: usize = 4;
/// The longest message that a device may send. A longer frame is cut into several.
const MAX_MESSAGE_BYTES: usize = frame::DEFAULT_MAX_BYTES + frame::PREFIX_BYTES;
/// The longest one of a gateway: a frame with an event of any size, and what is written with it.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// What is read at a time, and kept by each connection.
const READ_BYTES: usize = 4 * 1024;
/// The other side is asked for a sign of life this often…
const PING_EVERY: Duration = Duration::from_secs(20);
/// …and given up when none came for this long.
const SILENCE: Duration = Duration::from_secs(60);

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

fn accept<F, S>(mut request: Request<Body>, origins: &Origins, serve: F) -> Result<Response<Body>, Refused>
where
    F: FnOnce(FrameWriter, FrameReader) -> S + Send + 'static,
    S: Future<Output = ()> + Send + 'static,
{
    if !origins.allow(origins::host(request.uri(), request.headers()), request.headers()) {
        let refusal = Reason::PermissionDenied.with("pages of this origin may not connect: see `origins`");
        return Err(Refused::new(StatusCode::FORBIDDEN, refusal));
    }
    let response = create_response_with_body(&request, Body::empty).map_err(|why| {
        let refusal = Reason::Malformed.with(format!("devices connect here by WebSocket: {why}"));
        Refused::new(StatusCode::BAD_REQUEST, refusal)
    })?;
    let upgraded = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        let stream = match upgraded.await {
            Ok(stream) => TokioIo::new(stream),
            Err(error) => return tracing::debug!(%error, "a device left before its connection was a WebSocket"),
        };
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(limits(MAX_MESSAGE_BYTES))).await;
        let (writer, reader, carry) = frames(socket);
        tokio::join!(serve(writer, reader), carry);
    });
    Ok(response)
}

/// Connects to a gateway's port for callers. The connection ends when the writer is finished or dropped.
///
/// # Errors
/// A certificate of another authority is [`io::ErrorKind::InvalidData`].
pub async fn connect(to: &Address, tls: &ClientTls) -> io::Result<(FrameWriter, FrameReader)> {
    let mut config = rustls::ClientConfig::clone(&tls.grpc());
    // HTTP/2 has no WebSocket that everybody speaks.
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let stream = dial(to, &TlsConnector::from(std::sync::Arc::new(config))).await?;
    let uri = format!("wss://{to}{PATH}");
    let connecting = client_async_with_config(uri, stream, Some(limits(MAX_ANSWER_BYTES)));
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the gateway does not answer");
    let (socket, _) = timeout(SILENCE, connecting).await.map_err(silent)?.map_err(io::Error::other)?;
    let (writer, reader, carry) = frames(socket);
    tokio::spawn(carry);
    Ok((writer, reader))
}

fn limits(message_bytes: usize) -> WebSocketConfig {
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    config.max_message_size(Some(message_bytes)).max_frame_size(Some(message_bytes))
}

/// The frames of a socket, and what carries them until the writer is finished and all is written.
fn frames<S>(socket: WebSocketStream<S>) -> (FrameWriter, FrameReader, impl Future<Output = ()> + Send)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sink, mut stream) = socket.split();
    let (output, mut written) = mpsc::channel(MESSAGES);
    let (received, input) = mpsc::channel(MESSAGES);
    let (writer, reader) = piped(output, input);
    let send = async move {
        // Also while much is written: a device that only receives shows with its answers that it is there.
        let mut pings = interval_at(Instant::now() + PING_EVERY, PING_EVERY);
        loop {
            let message = tokio::select! {
                chunk = written.recv() => match chunk {
                    Some(chunk) => Message::Binary(chunk),
                    None => break,
                },
                _ = pings.tick() => Message::Ping(Bytes::new()),
            };
            if sink.send(message).await.is_err() {
                return;
            }
        }
        // The other side may be gone; then there is nobody to tell.
        let _ = sink.close().await;
    };
    let receive = async move {
        while let Ok(Some(Ok(message))) = timeout(SILENCE, stream.next()).await {
            let bytes = match message {
                Message::Binary(bytes) => bytes,
                // No frame looks like it, and the session says so.
                Message::Text(text) => text.into(),
                Message::Ping(_) | Message::Pong(_) | Message::Frame(_) => continue,
                Message::Close(_) => break,
            };
            if received.send(bytes).await.is_err() {
                break;
            }
        }
    };
    let carry = async move {
        // When nothing more comes the session ends, and its last words are written then.
        let never = async {
            receive.await;
            pending::<Infallible>().await
        };
        tokio::select! {
            () = send => {}
            never = never => match never {},
        }
    };
    (writer, reader, carry)
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use axum::http::header::{HeaderValue, ORIGIN};
    use stentor_proto::{
        frame::{ClientFrame, ServerFrame},
        v1,
    };
    use tower::ServiceExt;

    use super::*;
    use crate::{bind, grpc, pki::Pki, tls::ServerTls};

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
        let (mut writer, mut reader, carry) = frames(WebSocketStream::from_raw_socket(ours, Role::Server, None).await);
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
