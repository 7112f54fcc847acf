//! Streaming HTTP/2 requests for the SDK's file transfers. The caller sets the timeouts; flow control bounds the memory.

use std::{future::poll_fn, io};

use bytes::Bytes;
use h2::client::{ResponseFuture, SendRequest};
use tokio::io::{AsyncRead, AsyncWrite};

use super::dial::{CLIENT_CONNECT_TIMEOUT, dial, memory_dial};
use crate::{Address, Host, tls::ClientTls};

/// The bytes of a response that may be in flight or buffered.
const WINDOW_BYTES: u32 = 4 * 1024 * 1024;
const FRAME_BYTES: u32 = 256 * 1024;

/// An HTTP/2 connection. It closes when it and all its requests are dropped.
#[derive(Debug)]
pub struct Connection {
    sender: SendRequest<Bytes>,
    origin: String,
}

/// A request whose head was sent.
#[derive(Debug)]
pub struct Request {
    body: h2::SendStream<Bytes>,
    response: ResponseFuture,
}

/// A response whose head has arrived.
#[derive(Debug)]
pub struct Response(http::Response<h2::RecvStream>);

impl Host {
    /// Connects with TLS and HTTP/2, and spawns the connection's task. An untrusted certificate is
    /// [`io::ErrorKind::InvalidData`].
    pub async fn connect_http(&self, to: &Address, tls: &ClientTls) -> io::Result<Connection> {
        let sender = match &self.0 {
            None => handshake(dial(to, &tls.grpc().into(), CLIENT_CONNECT_TIMEOUT).await?).await?,
            Some(host) => handshake(to.connect(|addr| memory_dial(host, addr, "")).await?).await?,
        };
        Ok(Connection { sender, origin: format!("https://{to}") })
    }
}

async fn handshake(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> io::Result<SendRequest<Bytes>> {
    let mut builder = h2::client::Builder::new();
    builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES).max_frame_size(FRAME_BYTES);
    let (sender, connection) = builder.handshake(stream).await.map_err(io::Error::other)?;
    tokio::spawn(connection);
    Ok(sender)
}

impl Connection {
    /// Sends the head of a request. With `has_body`, [`Request::write`] and [`Request::end`] must follow. A header that
    /// HTTP cannot carry is [`io::ErrorKind::InvalidInput`].
    pub async fn request(
        &self,
        (method, path): (&str, &str),
        headers: &[(&str, String)],
        has_body: bool,
    ) -> io::Result<Request> {
        let head = http::Request::builder().method(method).uri(format!("{}{path}", self.origin));
        let head = headers.iter().fold(head, |head, (name, value)| head.header(*name, value.as_bytes()));
        let head = head.body(()).map_err(|error| io::Error::new(io::ErrorKind::InvalidInput, error))?;
        let mut sender = self.sender.clone().ready().await.map_err(io::Error::other)?;
        let (response, body) = sender.send_request(head, !has_body).map_err(io::Error::other)?;
        Ok(Request { body, response })
    }
}

impl Request {
    /// Sends as much of `data` as the server has room for, and removes that from `data`. It fails if the server has
    /// stopped reading; [`Request::response`] may then have the cause.
    pub async fn write(&mut self, data: &mut Bytes) -> io::Result<()> {
        self.body.reserve_capacity(data.len());
        while self.body.capacity() == 0 && !data.is_empty() {
            let granted = poll_fn(|cx| self.body.poll_capacity(cx)).await;
            granted.ok_or(io::ErrorKind::BrokenPipe)?.map_err(io::Error::other)?;
        }
        let part = data.split_to(self.body.capacity().min(data.len()));
        self.body.send_data(part, false).map_err(io::Error::other)
    }

    /// Ends the body.
    pub fn end(&mut self) -> io::Result<()> {
        self.body.send_data(Bytes::new(), true).map_err(io::Error::other)
    }

    /// Waits for the head of the response.
    pub async fn response(self) -> io::Result<Response> {
        self.response.await.map(Response).map_err(io::Error::other)
    }
}

impl Response {
    /// The HTTP status.
    pub fn status(&self) -> u16 {
        self.0.status().as_u16()
    }

    /// The value of a header, if it is text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.0.headers().get(name)?.to_str().ok()
    }

    /// The next bytes of the body; `None` at its end.
    pub async fn chunk(&mut self) -> io::Result<Option<Bytes>> {
        let body = self.0.body_mut();
        let Some(chunk) = body.data().await.transpose().map_err(io::Error::other)? else { return Ok(None) };
        body.flow_control().release_capacity(chunk.len()).map_err(io::Error::other)?;
        Ok(Some(chunk))
    }
}
