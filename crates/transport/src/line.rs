//! Lines: bidirectional streams of length-prefixed protobuf messages between nodes, each on its own TLS connection, without
//! the overhead of HTTP/2. Message size is bounded, and keep-alives detect a dead peer.

use std::{
    future::Future,
    io,
    marker::PhantomData,
    pin::{Pin, pin},
    sync::Arc,
    time::Duration,
};

use bytes::{Buf, BufMut, BytesMut};
use futures_util::{Stream, StreamExt};
use rustls::ClientConfig;
use rustls_pki_types::CertificateDer;
use stentor_proto::{
    DecodeError, Message,
    ids::BrokerId,
    line::{self, Protocol},
};
use thiserror::Error;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf},
    net::TcpStream,
    time::{Instant, sleep_until, timeout},
};
use tokio_rustls::{TlsConnector, TlsStream};
use tokio_util::either::Either;

use crate::{Address, http::dial, role::Allowed, sim, tls::ClientTls};

/// Whoever has said nothing for so long gives a sign of life…
const SIGN_EVERY: Duration = Duration::from_secs(2);
/// …and whoever has heard nothing for so long gives the line up. Longer than a bad fsync.
const SILENCE: Duration = Duration::from_secs(5);
/// A peer that takes nothing for so long is given up, though its kernel may still give signs of life.
const STUCK: Duration = Duration::from_secs(30);
/// Of the TCP handshake. It allows a round trip of 2 s, and a lost SYN on a shorter one.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(2_500);
/// From the end of TLS to the first sign of life: a refused certificate shows here.
const WELCOME_TIMEOUT: Duration = Duration::from_secs(3);
/// Room that a reader makes at once: a batch of small frames.
const READ_BYTES: usize = 64 * 1024;
/// A writer's buffer is given back when a message has made it larger.
const KEPT_BYTES: usize = 256 * 1024;
/// Before each message, little-endian. Zero is a sign of life.
const LENGTH_BYTES: usize = size_of::<u32>();

/// Why a line ended. What was under way on it may have arrived.
#[derive(Debug, Error)]
pub enum LineError {
    /// The connection broke.
    #[error(transparent)]
    Broken(#[from] io::Error),
    /// It ended within a message.
    #[error("the line ended within a message")]
    CutShort,
    /// The peer has not even given a sign of life.
    #[error("silent for {} s", SILENCE.as_secs())]
    Silent,
    /// The peer's fault: a message above the bound, which was not read.
    #[error("a message of {0} bytes is too long")]
    TooLong(usize),
    /// The peer's fault: bytes that are no such message.
    #[error("a malformed message: {0}")]
    Malformed(#[from] DecodeError),
}

/// A connection of whichever network.
pub(crate) type Io = Either<Box<TlsStream<TcpStream>>, sim::Stream>;

/// One end of a line.
pub struct Line {
    io: Io,
    version: u32,
}

impl Line {
    /// The caller's first step, after TLS: waits until the other end serves it.
    async fn welcomed(mut self, addr: &Address) -> io::Result<Self> {
        let mut sign = [0; LENGTH_BYTES];
        match timeout(WELCOME_TIMEOUT, self.io.read_exact(&mut sign)).await {
            Ok(read) if sign == [0; LENGTH_BYTES] => read.map(|_| self),
            Ok(_) => Err(io::Error::new(io::ErrorKind::InvalidData, format!("{addr} does not speak this protocol"))),
            Err(_) => Err(io::Error::new(io::ErrorKind::TimedOut, format!("{addr} does not answer"))),
        }
    }

    /// Serves [`line::RELAY`]: connects the caller with the broker that it names, until either side ends the line.
    ///
    /// # Errors
    /// `find` does not know that broker, or one of the two connections has failed.
    pub async fn relay(mut self, find: impl FnOnce(BrokerId) -> Option<Dialler>) -> io::Result<()> {
        let broker = BrokerId(timeout(WELCOME_TIMEOUT, self.io.read_u32_le()).await??);
        let target = find(broker).ok_or(io::ErrorKind::HostUnreachable)?.dial(line::ATTACH).await?;
        self.io.write_all(&[0; LENGTH_BYTES]).await?;
        self.io.flush().await?;
        let ((from_caller, to_caller), (from_target, to_target)) =
            (tokio::io::split(self.io), tokio::io::split(target.io));
        tokio::select! {
            biased;
            ended = copy(from_caller, to_target) => ended,
            ended = copy(from_target, to_caller) => ended,
        }
    }

    /// The version of its protocol that both ends speak.
    pub fn version(&self) -> u32 {
        self.version
    }

    /// Both directions. They belong into one task, which then needs one waking for an answer and the next question.
    /// `max_bytes` bounds the messages that come.
    pub fn split<M>(self, max_bytes: usize) -> (LineWriter, LineReader<M>) {
        let (read, write) = tokio::io::split(self.io);
        let reader = LineReader {
            io: read,
            buffer: BytesMut::new(),
            max_bytes,
            silent: Box::pin(sleep_until(Instant::now() + SILENCE)),
            heard: Instant::now(),
            message: PhantomData,
        };
        (LineWriter { io: write, buffer: BytesMut::new() }, reader)
    }

    /// Says what there is and hears what comes, in one task, until either side has finished or the line breaks.
    pub async fn talk<M: Message + Default>(
        self,
        max_bytes: usize,
        outgoing: impl Stream<Item = impl Message>,
        mut hear: impl FnMut(M),
    ) -> Result<(), LineError> {
        let (writer, mut reader) = self.split(max_bytes);
        let read = async {
            while let Some(message) = reader.next().await? {
                hear(message);
            }
            Ok(())
        };
        tokio::select! {
            biased;
            written = writer.carry(outgoing) => Ok(written?),
            read = read => read,
        }
    }
}

/// Copies one direction of a relayed line, with a line's timeouts.
async fn copy(mut from: ReadHalf<Io>, to: WriteHalf<Io>) -> io::Result<()> {
    let mut writer = LineWriter { io: to, buffer: BytesMut::with_capacity(READ_BYTES) };
    while timeout(SILENCE, from.read_buf(&mut writer.buffer)).await?? > 0 {
        writer.write().await?;
    }
    Ok(())
}

/// The receiving direction. It takes messages apart by itself, since each part of a long one is a sign of life too.
pub struct LineReader<M> {
    io: ReadHalf<Io>,
    buffer: BytesMut,
    max_bytes: usize,
    silent: Pin<Box<tokio::time::Sleep>>,
    heard: Instant,
    message: PhantomData<fn() -> M>,
}

impl<M: Message + Default> LineReader<M> {
    /// The next message; `None` when the other end has finished. Cancel-safe.
    ///
    /// # Errors
    /// See [`LineError`]; the line is of no use afterwards.
    pub async fn next(&mut self) -> Result<Option<M>, LineError> {
        loop {
            if let Some(message) = self.message()? {
                return Ok(Some(message));
            }
            if self.buffer.capacity() - self.buffer.len() < READ_BYTES / 4 {
                self.buffer.reserve(READ_BYTES);
            }
            tokio::select! {
                biased;
                read = self.io.read_buf(&mut self.buffer) => match read? {
                    0 if self.buffer.is_empty() => return Ok(None),
                    0 => return Err(LineError::CutShort),
                    _ => self.heard = Instant::now(),
                },
                () = &mut self.silent => {
                    let until = self.heard + SILENCE;
                    if until <= Instant::now() {
                        return Err(LineError::Silent);
                    }
                    self.silent.as_mut().reset(until);
                }
            }
        }
    }

    /// A whole message of the buffer.
    fn message(&mut self) -> Result<Option<M>, LineError> {
        while let Some(length) = self.buffer.first_chunk().map(|length| u32::from_le_bytes(*length) as usize) {
            if length > self.max_bytes {
                return Err(LineError::TooLong(length));
            }
            if self.buffer.len() < LENGTH_BYTES + length {
                // And for more behind it, or the next read would double what is there.
                self.buffer.reserve(LENGTH_BYTES + length - self.buffer.len() + READ_BYTES / 4);
                return Ok(None);
            }
            self.buffer.advance(LENGTH_BYTES);
            if length > 0 {
                return Ok(Some(M::decode(self.buffer.split_to(length).freeze())?));
            }
        }
        Ok(None)
    }
}

/// The sending direction.
pub struct LineWriter {
    io: WriteHalf<Io>,
    buffer: BytesMut,
}

impl LineWriter {
    /// Writes what there is until there is no more, and finishes the line. Returns before that only when it breaks. A message
    /// without bytes is a sign of life and nothing else.
    ///
    /// # Errors
    /// The connection is gone.
    pub async fn carry<M: Message>(mut self, messages: impl Stream<Item = M>) -> io::Result<()> {
        let (mut messages, mut said) = (pin!(messages), Instant::now());
        let mut idle = pin!(sleep_until(said + SIGN_EVERY));
        loop {
            tokio::select! {
                biased;
                message = messages.next() => match message {
                    Some(message) => {
                        self.put(&message)?;
                        self.write().await?;
                        said = Instant::now();
                    }
                    None => return timeout(STUCK, self.io.shutdown()).await?,
                },
                () = &mut idle => {
                    if said + SIGN_EVERY <= Instant::now() {
                        self.buffer.put_bytes(0, LENGTH_BYTES);
                        self.write().await?;
                        said = Instant::now();
                    }
                    idle.as_mut().reset(said + SIGN_EVERY);
                }
            }
        }
    }

    fn put(&mut self, message: &impl Message) -> io::Result<()> {
        self.buffer.put_bytes(0, LENGTH_BYTES);
        message.encode(&mut self.buffer).map_err(io::Error::other)?;
        let length = u32::try_from(self.buffer.len() - LENGTH_BYTES).map_err(io::Error::other)?;
        self.buffer[..LENGTH_BYTES].copy_from_slice(&length.to_le_bytes());
        Ok(())
    }

    async fn write(&mut self) -> io::Result<()> {
        let mut rest = &self.buffer[..];
        while !rest.is_empty() {
            match timeout(STUCK, self.io.write(rest)).await?? {
                0 => return Err(io::ErrorKind::WriteZero.into()),
                written => rest = &rest[written..],
            }
        }
        timeout(STUCK, self.io.flush()).await??;
        self.buffer.clear();
        if self.buffer.capacity() > KEPT_BYTES {
            self.buffer = BytesMut::new();
        }
        Ok(())
    }
}

type Serving = Pin<Box<dyn Future<Output = ()> + Send>>;
type Handler = Arc<dyn Fn(Line) -> Serving + Send + Sync>;

/// The protocols that a server takes on lines, by their names in the TLS handshake (ALPN, RFC 7301).
#[derive(Clone, Default)]
pub struct Lines(Vec<LineServer>);

impl Lines {
    /// One more. `serve` runs until the line is done with; two seconds after the server's end it is cut.
    #[must_use]
    pub fn with<F>(self, protocol: Protocol, serve: impl Fn(Line) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.add(protocol, None, Arc::new(move |line| Box::pin(serve(line))))
    }

    /// The same for these callers only.
    #[must_use]
    pub fn with_for<F>(
        self,
        protocol: Protocol,
        allowed: Allowed,
        serve: impl Fn(Line) -> F + Send + Sync + 'static,
    ) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.add(protocol, Some(allowed), Arc::new(move |line| Box::pin(serve(line))))
    }

    fn add(mut self, protocol: Protocol, allowed: Option<Allowed>, handler: Handler) -> Self {
        let offer = |(version, name)| LineServer { name, version, allowed, handler: handler.clone() };
        // The newest first: TLS takes the first name that the caller knows as well.
        self.0.extend(protocol.versions().map(offer));
        self
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = Vec<u8>> {
        self.0.iter().map(|offer| offer.name.as_bytes().to_vec())
    }

    /// Who serves what was agreed on, if it is one of these.
    pub(crate) fn server(&self, name: Option<&[u8]>) -> Option<&LineServer> {
        self.0.iter().find(|offer| Some(offer.name.as_bytes()) == name)
    }
}

/// What serves lines of one protocol and version.
#[derive(Clone)]
pub(crate) struct LineServer {
    name: String,
    version: u32,
    allowed: Option<Allowed>,
    handler: Handler,
}

impl LineServer {
    /// Whether the caller with these certificates is served.
    pub(crate) fn admits(&self, certificates: Option<&[CertificateDer<'_>]>) -> bool {
        self.allowed.is_none_or(|allowed| allowed.admits(certificates.unwrap_or_default()))
    }

    /// Serves one line: its caller waits for the first sign of life.
    pub(crate) async fn serve(&self, io: Io) {
        let mut line = Line { io, version: self.version };
        let welcome = async {
            line.io.write_all(&[0; LENGTH_BYTES]).await?;
            line.io.flush().await
        };
        match welcome.await {
            Ok(()) => (self.handler)(line).await,
            Err(error) => tracing::debug!(%error, "a line broke at once"),
        }
    }
}

/// The way to a node that serves lines; dials for each anew.
#[derive(Clone)]
pub struct Dialler {
    pub(crate) to: Address,
    pub(crate) way: Way,
}

#[derive(Clone)]
pub(crate) enum Way {
    Tls(ClientTls),
    Memory(Arc<sim::Host>),
}

impl Dialler {
    /// Opens a line of [`line::ATTACH`] to another broker through this one.
    ///
    /// # Errors
    /// As for [`Self::dial`], on either part of the path.
    pub async fn dial_relayed(&self, target: BrokerId) -> io::Result<Line> {
        let mut line = self.dial(line::RELAY).await?;
        line.io.write_u32_le(target.0).await?;
        line.io.flush().await?;
        line.welcomed(&self.to).await
    }

    /// Opens a line of this protocol and waits until the node serves it.
    ///
    /// # Errors
    /// Nobody is there, or he does not take us or the protocol; [`io::ErrorKind::Unsupported`] when he speaks no version of it
    /// that this build speaks. Nothing was sent.
    pub async fn dial(&self, protocol: Protocol) -> io::Result<Line> {
        let (io, version) = match &self.way {
            Way::Tls(tls) => {
                let mut config = ClientConfig::clone(&tls.grpc());
                config.alpn_protocols = protocol.versions().map(|(_, name)| name.into_bytes()).collect();
                let stream = dial::dial(&self.to, &TlsConnector::from(Arc::new(config)), CONNECT_TIMEOUT).await;
                let stream = stream.map_err(|error| explain(error, &self.to, protocol))?;
                let agreed = stream.get_ref().1.alpn_protocol();
                let version = protocol.versions().find(|(_, name)| Some(name.as_bytes()) == agreed);
                let (version, _) = version.ok_or_else(|| unsupported(&self.to, protocol))?;
                (Io::Left(Box::new(TlsStream::Client(stream))), version)
            }
            // Simulated nodes are of one build.
            Way::Memory(host) => {
                let name = format!("{}/{}", protocol.name, protocol.newest);
                let stream = self.to.connect(|addr| dial::memory_dial(host, addr, &name)).await?;
                (Io::Right(stream), protocol.newest)
            }
        };
        Line { io, version }.welcomed(&self.to).await
    }
}

/// Says in words that two builds have nothing in common.
fn explain(error: io::Error, addr: &Address, protocol: Protocol) -> io::Error {
    let inner = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    match inner {
        Some(rustls::Error::AlertReceived(rustls::AlertDescription::NoApplicationProtocol)) => {
            unsupported(addr, protocol)
        }
        _ => error,
    }
}

fn unsupported(addr: &Address, Protocol { name, oldest, newest }: Protocol) -> io::Error {
    let text = format!(
        "UNSUPPORTED_VERSION: {addr} speaks no version of {name} that this build speaks ({oldest} to {newest}); \
         upgrade the older of the two first"
    );
    io::Error::new(io::ErrorKind::Unsupported, text)
}

#[cfg(test)]
#[path = "line_tests.rs"]
mod tests;
