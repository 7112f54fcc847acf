//! Client frames over WebSocket, for browsers and networks that block UDP. The bytes are those of a QUIC stream. A gateway's
//! messages contain whole frames, while a device may split frames anywhere. Message size is bounded.

mod paced;
#[cfg(feature = "server")]
mod server;

use std::{convert::Infallible, future::pending, io, time::Duration};

use bytes::Bytes;
use futures_util::{SinkExt, StreamExt};
pub(crate) use paced::Paced;
#[cfg(feature = "server")]
pub use server::beside;
#[cfg(feature = "server")]
pub(crate) use server::handshake;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    sync::mpsc,
    time::{Instant, interval_at, timeout},
};
use tokio_rustls::TlsConnector;
use tokio_tungstenite::{
    WebSocketStream, client_async_with_config,
    tungstenite::{Message, protocol::WebSocketConfig},
};

use crate::{
    Address,
    http::dial::{CLIENT_CONNECT_TIMEOUT, dial},
    quic::{FrameReader, FrameWriter, piped},
    tls::ClientTls,
};

/// Where devices connect; the protocol's name, as QUIC has it.
pub const PATH: &str = "/stentor/1";

/// Messages between the socket and the session, each way.
const MESSAGES: usize = 4;
/// The longest message of a gateway: a frame with an event of any size, and what is written with it.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// What is read at a time, and kept by each connection.
const READ_BYTES: usize = 4 * 1024;
/// The other side is asked for a sign of life this often…
const PING_EVERY: Duration = Duration::from_secs(20);
/// …and given up when none came for this long.
const SILENCE: Duration = Duration::from_secs(60);

/// Connects to a gateway's port for callers. The connection ends when the writer is finished or dropped.
///
/// # Errors
/// A certificate of another authority is [`io::ErrorKind::InvalidData`].
pub async fn connect(to: &Address, tls: &ClientTls) -> io::Result<(FrameWriter, FrameReader)> {
    let mut config = rustls::ClientConfig::clone(&tls.grpc());
    // HTTP/2 has no WebSocket that everybody speaks.
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let stream = dial(to, &TlsConnector::from(std::sync::Arc::new(config)), CLIENT_CONNECT_TIMEOUT).await?;
    let uri = format!("wss://{to}{PATH}");
    let connecting = client_async_with_config(uri, stream, Some(limits(MAX_ANSWER_BYTES)));
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the gateway does not answer");
    let (socket, _) = timeout(SILENCE, connecting).await.map_err(silent)?.map_err(io::Error::other)?;
    let (writer, reader, carry) = frames(socket, stentor_proto::frame::DEFAULT_MAX_BYTES);
    tokio::spawn(carry);
    Ok((writer, reader))
}

pub(crate) fn limits(message_bytes: usize) -> WebSocketConfig {
    let config = WebSocketConfig::default().read_buffer_size(READ_BYTES);
    config.max_message_size(Some(message_bytes)).max_frame_size(Some(message_bytes))
}

/// The frames of a socket, and what carries them until the writer is finished and all is written. Writes are split into
/// messages of at most `message_bytes`.
fn frames<S>(
    socket: WebSocketStream<S>,
    message_bytes: usize,
) -> (FrameWriter, FrameReader, impl Future<Output = ()> + Send)
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
{
    let (mut sink, mut stream) = Paced::new(socket).split();
    let (output, mut written) = mpsc::channel(MESSAGES);
    let (received, input) = mpsc::channel(MESSAGES);
    let (writer, reader) = piped(output, input);
    let send = async move {
        // Also while much is written: a device that only receives shows with its answers that it is there.
        let mut pings = interval_at(Instant::now() + PING_EVERY, PING_EVERY);
        let mut rest = Bytes::new();
        loop {
            if rest.is_empty() {
                rest = tokio::select! {
                    chunk = written.recv() => match chunk {
                        Some(chunk) => chunk,
                        None => break,
                    },
                    _ = pings.tick() => {
                        if sink.send(Message::Ping(Bytes::new())).await.is_err() {
                            return;
                        }
                        continue;
                    }
                };
            }
            let message = Message::Binary(rest.split_to(rest.len().min(message_bytes)));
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
