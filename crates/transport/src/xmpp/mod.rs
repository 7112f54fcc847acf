//! The connections of XMPP clients: TCP that turns to TLS, at once (XEP-0368) or after STARTTLS, and WebSocket (RFC 7395).
//! It knows no XML, and holds no read buffer of its own.

mod routes;

use std::{
    collections::VecDeque,
    future::poll_fn,
    io,
    mem::MaybeUninit,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Buf, Bytes};
use futures_util::{SinkExt, StreamExt};
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
pub use routes::{PATH, beside};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::{
    Address, Listener,
    admission::Admission,
    grpc::{HANDSHAKE_TIMEOUT, MAX_CONNECTIONS, admit_client},
    http::{
        accept::{self, ByteStream},
        connection::Guarded,
        dial,
    },
    tls::{ClientTls, ServerTls},
    websocket::Paced,
};

/// The largest TLS record.
const READ_BYTES: usize = 16 * 1024;
/// How long a closing connection may take to deliver its last bytes.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

type WebSocket = Paced<TokioIo<Upgraded>>;

/// A client's connection. It counts against the client's address while it lives.
pub struct XmppSocket {
    io: Io,
    address: SocketAddr,
}

enum Io {
    Plain(Box<(Guarded<TcpStream>, TlsAcceptor)>),
    Tls(Box<TlsStream<Guarded<TcpStream>>>),
    WebSocket(Box<WebSocket>),
    /// After a failed TLS handshake.
    Closed,
}

/// Accepts connections until `shutdown`, and gives those that are admitted to `accepted`, before TLS.
///
/// # Errors
/// The listener cannot be used.
pub async fn listen(
    listener: Listener,
    (tls, admission): (ServerTls, Admission),
    shutdown: impl Future<Output = ()>,
    accepted: impl Fn(XmppSocket) + Clone + Send + 'static,
) -> io::Result<()> {
    let admit = move |stream, _| {
        let (acceptor, admission, accepted) =
            (TlsAcceptor::from(tls.config.clone()), admission.clone(), accepted.clone());
        async move {
            let ByteStream::Left(mut stream) = stream else { return };
            if let Ok(Some((info, permit))) = timeout(HANDSHAKE_TIMEOUT, admit_client(&mut stream, &admission)).await
                && let Some(address) = info.remote_addr
            {
                accepted(XmppSocket { io: Io::Plain(Box::new((Guarded::new(stream, permit), acceptor))), address });
            }
        }
    };
    accept::run(listener, MAX_CONNECTIONS, shutdown, admit).await
}

/// A client's connection by direct TLS, for benchmarks.
///
/// # Errors
/// The connection or its handshake failed.
pub async fn dial(to: &Address, tls: &ClientTls) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin + use<>> {
    let mut config = (*tls.grpc()).clone();
    config.alpn_protocols.clear();
    dial::dial(to, &std::sync::Arc::new(config).into(), dial::CLIENT_CONNECT_TIMEOUT).await
}

impl XmppSocket {
    /// The client's address; behind a trusted proxy, that of the PROXY header.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Whether each read and each write is one WebSocket message.
    pub fn is_websocket(&self) -> bool {
        matches!(self.io, Io::WebSocket(_))
    }

    /// Whether it has not had its TLS handshake yet. A WebSocket is as secure as its HTTP port.
    pub fn needs_tls(&self) -> bool {
        matches!(self.io, Io::Plain(_))
    }

    /// Runs the TLS handshake.
    ///
    /// # Errors
    /// It failed or timed out, and the connection is closed.
    pub async fn start_tls(&mut self) -> io::Result<()> {
        let Io::Plain(plain) = std::mem::replace(&mut self.io, Io::Closed) else {
            return Err(io::ErrorKind::Unsupported.into());
        };
        let (stream, acceptor) = *plain;
        self.io = Io::Tls(Box::new(timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)).await??));
        Ok(())
    }

    /// The next bytes; `None` at the end.
    ///
    /// # Errors
    /// [`io::ErrorKind::FileTooLarge`] for a WebSocket message above the limit, [`io::ErrorKind::InvalidData`] for one that
    /// is not text. Others mean that the connection is lost.
    pub fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        match &mut self.io {
            Io::Plain(plain) => read(&mut plain.0, context),
            Io::Tls(stream) => read(stream, context).map_err(|error| io::Error::other(error.to_string())),
            Io::WebSocket(socket) => read_message(socket, context),
            Io::Closed => Poll::Ready(Ok(None)),
        }
    }

    /// Writes and removes chunks of UTF-8. It is ready when all are flushed.
    ///
    /// # Errors
    /// The connection is lost, or the client has taken no byte for 120 s.
    pub fn poll_write(&mut self, context: &mut Context<'_>, chunks: &mut VecDeque<Bytes>) -> Poll<io::Result<()>> {
        match &mut self.io {
            Io::Plain(plain) => write(&mut plain.0, context, chunks),
            Io::Tls(stream) => write(stream, context, chunks),
            Io::WebSocket(socket) => write_messages(socket, context, chunks).map_err(io::Error::other),
            Io::Closed => Poll::Ready(Err(io::ErrorKind::NotConnected.into())),
        }
    }

    /// Writes the last chunks and closes. It discards input meanwhile: unread bytes would make the kernel reset the
    /// connection, and the client could lose the stream error.
    pub async fn close(&mut self, mut chunks: VecDeque<Bytes>) {
        let closing = async {
            poll_fn(|context| self.poll_write(context, &mut chunks)).await?;
            match &mut self.io {
                Io::Plain(plain) => plain.0.shutdown().await?,
                Io::Tls(stream) => stream.shutdown().await?,
                Io::WebSocket(socket) => socket.close().await.map_err(io::Error::other)?,
                Io::Closed => {}
            }
            while poll_fn(|context| self.poll_read(context)).await?.is_some() {}
            io::Result::Ok(())
        };
        let _ = timeout(CLOSE_TIMEOUT, closing).await;
    }
}

fn read(stream: &mut (impl AsyncRead + Unpin), context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
    let mut space = [MaybeUninit::uninit(); READ_BYTES];
    let mut buffer = ReadBuf::uninit(&mut space);
    ready!(Pin::new(stream).poll_read(context, &mut buffer))?;
    Poll::Ready(Ok(Some(Bytes::copy_from_slice(buffer.filled())).filter(|bytes| !bytes.is_empty())))
}

fn write(
    stream: &mut (impl AsyncWrite + Unpin),
    context: &mut Context<'_>,
    chunks: &mut VecDeque<Bytes>,
) -> Poll<io::Result<()>> {
    while let Some(chunk) = chunks.front_mut() {
        match ready!(Pin::new(&mut *stream).poll_write(context, chunk))? {
            written if written == chunk.len() => drop(chunks.pop_front()),
            0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
            written => chunk.advance(written),
        }
    }
    Pin::new(stream).poll_flush(context)
}

fn read_message(socket: &mut WebSocket, context: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
    loop {
        return Poll::Ready(match ready!(socket.poll_next_unpin(context)) {
            Some(Ok(Message::Text(text))) => Ok(Some(text.into())),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => continue,
            Some(Ok(Message::Close(_))) | None => Ok(None),
            Some(Ok(Message::Binary(_)) | Err(Error::Utf8(_))) => Err(io::ErrorKind::InvalidData.into()),
            Some(Err(Error::Capacity(_))) => Err(io::ErrorKind::FileTooLarge.into()),
            Some(Err(error)) => Err(io::Error::other(error)),
        });
    }
}

fn write_messages(
    socket: &mut WebSocket,
    context: &mut Context<'_>,
    chunks: &mut VecDeque<Bytes>,
) -> Poll<Result<(), Error>> {
    loop {
        ready!(socket.poll_ready_unpin(context))?;
        let Some(chunk) = chunks.pop_front() else { return socket.poll_flush_unpin(context) };
        socket.start_send_unpin(Message::Text(chunk.try_into()?))?;
    }
}
