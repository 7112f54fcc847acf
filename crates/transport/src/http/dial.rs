//! Outgoing TCP connections with TLS, and a single gRPC call over one for the SDK, which is built without tonic and hyper.

use std::{io, net::SocketAddr, time::Duration};

use bytes::{BufMut, Bytes};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, timeout},
};
use tokio_rustls::{TlsConnector, client};

use crate::{
    Address, Host, sim,
    tls::{ClientTls, NOT_SIGNED},
};

/// The timeout of a TCP handshake between nodes: a call to a dead node must fail soon, so that the caller can ask
/// another one.
pub(crate) const NODE_CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The same for a client, whose link can take seconds for a round trip.
pub(crate) const CLIENT_CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The time that [`Host::call_once`] allows after connecting.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The prefix of a gRPC message: a compression flag and a 32-bit length.
const PREFIX_BYTES: usize = 5;

impl Host {
    /// Makes one unary gRPC call on a new connection and returns the encoded response, which must fit into HTTP/2's initial
    /// window of 64 KiB. The error of a failed call is its `grpc-message`.
    pub async fn call_once(&self, to: &Address, tls: &ClientTls, path: &str, request: &[u8]) -> io::Result<Bytes> {
        let uri = format!("https://{to}{path}");
        let result = match &self.0 {
            None => {
                let stream = dial(to, &tls.grpc().into(), CLIENT_CONNECT_TIMEOUT).await?;
                timeout(CALL_TIMEOUT, call(stream, uri, request)).await
            }
            Some(host) => {
                timeout(CALL_TIMEOUT, call(to.connect(|addr| memory_dial(host, addr, "")).await?, uri, request)).await
            }
        };
        result?.map_err(io::Error::other)
    }
}

async fn call(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    uri: String,
    message: &[u8],
) -> Result<Bytes, Box<dyn std::error::Error + Send + Sync>> {
    let (mut client, connection) = h2::client::handshake(stream).await?;
    let exchange = async {
        let head = http::Request::post(uri).header("content-type", "application/grpc").header("te", "trailers");
        let (response, mut request) = client.send_request(head.body(())?, false)?;
        request.send_data([&[0], &(message.len() as u32).to_be_bytes()[..], message].concat().into(), true)?;
        let ((head, mut stream), mut body) = (response.await?.into_parts(), Vec::new());
        // No window is released, so flow control bounds the body.
        while let Some(chunk) = stream.data().await {
            body.put(chunk?);
        }
        let trailers = stream.trailers().await?.unwrap_or(head.headers);
        match (trailers.get("grpc-status"), trailers.get("grpc-message")) {
            (Some(status), _) if status == "0" && body.len() >= PREFIX_BYTES => {
                Ok(Bytes::from(body).slice(PREFIX_BYTES..))
            }
            (_, Some(message)) => Err(percent_encoding::percent_decode(message.as_bytes()).decode_utf8_lossy().into()),
            _ => Err(format!("no gRPC response (HTTP status {})", head.status).into()),
        }
    };
    // Ending the connection fails the exchange, unless the response has arrived.
    let drive = async { (drop(connection.await), std::future::pending().await).1 };
    tokio::select! { biased; result = exchange => result, never = drive => never }
}

/// Dials over a simulated network; without a name for gRPC.
pub(crate) async fn memory_dial(host: &sim::Host, addr: SocketAddr, name: &str) -> io::Result<sim::Stream> {
    let connect = async {
        let mut stream = sim::connect_stream(host, addr).await?;
        stream.write_u8(u8::try_from(name.len()).map_err(io::Error::other)?).await?;
        stream.write_all(name.as_bytes()).await.map(|()| stream)
    };
    timeout(NODE_CONNECT_TIMEOUT, connect).await.unwrap_or_else(|_| Err(silent(addr)))
}

fn silent(addr: SocketAddr) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("{addr} does not answer"))
}

/// A certificate of another authority is [`io::ErrorKind::InvalidData`].
pub(crate) async fn dial(
    to: &Address,
    connector: &TlsConnector,
    within: Duration,
) -> io::Result<client::TlsStream<TcpStream>> {
    to.connect(|addr| async move {
        let named = |error: io::Error| io::Error::new(error.kind(), format!("{addr}: {error}"));
        let began = Instant::now();
        let stream = timeout(within, TcpStream::connect(addr)).await.map_err(|_| silent(addr))?.map_err(named)?;
        stream.set_nodelay(true)?;
        // The TCP handshake has measured the round trip, and TLS needs up to two more.
        let handshake = timeout(within + 2 * began.elapsed(), connector.connect(to.server_name(), stream));
        handshake.await.map_err(|_| silent(addr))?.map_err(|error| explain(addr, error))
    })
    .await
}

fn explain(addr: SocketAddr, error: io::Error) -> io::Error {
    use rustls::{CertificateError as Bad, Error::InvalidCertificate};
    match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        // The latter where only the authority's key is another one.
        Some(InvalidCertificate(Bad::UnknownIssuer | Bad::BadSignature)) => {
            io::Error::new(io::ErrorKind::InvalidData, format!("{addr}: {NOT_SIGNED}"))
        }
        _ => error,
    }
}
