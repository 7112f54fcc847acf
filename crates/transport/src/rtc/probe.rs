//! Checks a STUN or TURN server as a device would use it. Only the URL's host is contacted: a redirect is an error.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    path::Path,
    time::Duration,
};

use rustls_pki_types::ServerName;
use stentor_proto::{text::quoted, v1::IceServer};
use thiserror::Error;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::{TcpStream, UdpSocket, lookup_host},
    time::timeout,
};
use tokio_rustls::TlsConnector;

use super::{
    IceUrl,
    stun::{self, Login, Message},
};
use crate::outbound::{Outbound, OutboundConfig};

/// For the look-up of the name, and for the whole check of one address.
const TIMEOUT: Duration = Duration::from_secs(4);
const RESEND_AFTER: Duration = Duration::from_millis(500);
const MAX_ADDRESSES: usize = 4;
const UNAUTHORIZED: u16 = 401;
/// The value of REQUESTED-TRANSPORT for a relay of UDP.
const UDP: [u8; 4] = [17, 0, 0, 0];

/// What a server that works has responded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Probed {
    /// The address that has responded.
    pub server: IpAddr,
    /// From STUN, this machine's address as the server sees it. From TURN, the relay's address.
    pub address: SocketAddr,
}

/// Why devices cannot use a server, or should not.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProbeError {
    /// The name, the connection or TLS has failed, or there is no response.
    #[error("{0}")]
    Unreachable(String),
    /// The response is not one of the protocol.
    #[error("the response is not valid STUN")]
    Malformed,
    /// The credentials were refused.
    #[error("the server refuses the credentials")]
    Denied,
    /// An allocation without credentials has succeeded.
    #[error("the server relays without credentials")]
    Open,
    /// Another error response, with its code and its quoted reason.
    #[error("the server responds with error {0} {1}")]
    Refused(u16, String),
}

impl From<io::Error> for ProbeError {
    fn from(error: io::Error) -> Self {
        Self::Unreachable(error.to_string())
    }
}

/// Sends a binding request to a STUN server. On a TURN server, allocates a relay with the credentials of `server` and
/// releases it. `ca` is trusted besides the machine's authorities.
pub async fn probe(url: &IceUrl, server: &IceServer, ca: Option<&Path>) -> Result<Probed, ProbeError> {
    let silent = || ProbeError::Unreachable(format!("no response within {} s", TIMEOUT.as_secs()));
    let addresses = timeout(TIMEOUT, lookup_host((url.host.as_str(), url.port))).await.map_err(|_| silent())??;
    let addresses: Vec<SocketAddr> = addresses.take(MAX_ADDRESSES).collect();
    let mut result = Err(silent());
    for to in addresses {
        let check = Box::pin(async {
            let mut link = Link::open(url, to, ca).await?;
            let address = if url.is_turn { link.allocate(server).await? } else { link.bind().await? };
            Ok::<_, ProbeError>(Probed { server: to.ip(), address })
        });
        result = timeout(TIMEOUT, check).await.unwrap_or_else(|_| Err(silent()));
        if !matches!(result, Err(ProbeError::Unreachable(_))) {
            break;
        }
    }
    result
}

trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

enum Link {
    Udp(UdpSocket),
    Tcp(Box<dyn Stream>),
}

impl Link {
    async fn open(url: &IceUrl, to: SocketAddr, ca: Option<&Path>) -> io::Result<Self> {
        if !url.is_tcp {
            let any = if to.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { IpAddr::V6(Ipv6Addr::UNSPECIFIED) };
            let socket = UdpSocket::bind((any, 0)).await?;
            socket.connect(to).await?;
            return Ok(Self::Udp(socket));
        }
        let stream = TcpStream::connect(to).await?;
        if !url.is_tls {
            return Ok(Self::Tcp(Box::new(stream)));
        }
        let tls = Outbound::unrestricted(&OutboundConfig::default(), ca.map(Path::to_path_buf))
            .tls()
            .map_err(io::Error::other)?;
        let name = ServerName::try_from(url.host.clone()).map_err(io::Error::other)?;
        Ok(Self::Tcp(Box::new(TlsConnector::from(tls).connect(name, stream).await?)))
    }

    async fn bind(&mut self) -> Result<SocketAddr, ProbeError> {
        address_in(&self.exchange(&request(stun::BINDING)).await?, stun::XOR_MAPPED_ADDRESS)
    }

    async fn allocate(&mut self, server: &IceServer) -> Result<SocketAddr, ProbeError> {
        let allocate = || request(stun::ALLOCATE).with(stun::REQUESTED_TRANSPORT, &UDP);
        let release = request(stun::REFRESH).with(stun::LIFETIME, &[0; 4]);
        let challenge = self.exchange(&allocate()).await?;
        match challenge.error() {
            Some((UNAUTHORIZED, _)) => {}
            Some((code, reason)) => return Err(ProbeError::Refused(code, quoted(reason))),
            None => {
                let _ = timeout(RESEND_AFTER, self.exchange(&release)).await;
                return Err(ProbeError::Open);
            }
        }
        let (realm, nonce) = challenge.get(stun::REALM).zip(challenge.get(stun::NONCE)).ok_or(ProbeError::Malformed)?;
        let login = Login { username: &server.username, password: &server.credential, realm, nonce };
        let relay = address_in(&self.exchange(&allocate().signed(&login)).await?, stun::XOR_RELAYED_ADDRESS)?;
        // If this is lost, the allocation expires.
        let _ = timeout(RESEND_AFTER, self.exchange(&release.signed(&login))).await;
        Ok(relay)
    }

    /// It has no timeout of its own.
    async fn exchange(&mut self, request: &Message) -> Result<Message, ProbeError> {
        match self {
            Self::Udp(socket) => loop {
                socket.send(&request.0).await?;
                if let Ok(response) = timeout(RESEND_AFTER, receive(socket, request)).await {
                    return Ok(response?);
                }
            },
            Self::Tcp(stream) => {
                stream.write_all(&request.0).await?;
                stream.flush().await?;
                let mut bytes = vec![0; stun::HEADER_BYTES];
                stream.read_exact(&mut bytes).await?;
                let length = request.response_length(&bytes).ok_or(ProbeError::Malformed)?;
                bytes.resize(stun::HEADER_BYTES + length, 0);
                stream.read_exact(&mut bytes[stun::HEADER_BYTES..]).await?;
                Ok(Message(bytes))
            }
        }
    }
}

/// Skips other datagrams, such as a second response to an earlier request.
async fn receive(socket: &UdpSocket, request: &Message) -> io::Result<Message> {
    let mut bytes = vec![0; 2048];
    loop {
        let length = socket.recv(&mut bytes).await?;
        if request.response_length(&bytes[..length]).is_some() {
            bytes.truncate(length);
            return Ok(Message(bytes));
        }
    }
}

fn request(method: u16) -> Message {
    Message::request(method, rand::random())
}

fn address_in(response: &Message, attribute: u16) -> Result<SocketAddr, ProbeError> {
    match response.error() {
        None => response.address(attribute).ok_or(ProbeError::Malformed),
        Some((UNAUTHORIZED, _)) => Err(ProbeError::Denied),
        Some((code, reason)) => Err(ProbeError::Refused(code, quoted(reason))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lost_request_is_repeated_and_a_redirect_is_not_followed() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let url = IceUrl::parse(&format!("turn:{}", socket.local_addr().unwrap())).unwrap();
        let serve = async {
            let mut bytes = [0; 128];
            socket.recv_from(&mut bytes).await.unwrap();
            let (_, from) = socket.recv_from(&mut bytes).await.unwrap();
            let failure = |id: [u8; 12]| Message::request(stun::ALLOCATE | 0x0110, id);
            socket.send_to(&failure([0; 12]).with(9, b"\0\0\x05\0another's").0, from).await.unwrap();
            let ours = failure(bytes[8..20].try_into().unwrap());
            socket.send_to(&ours.with(9, b"\0\0\x03\0Try\nAlternate").0, from).await.unwrap();
        };
        let server = IceServer::default();
        let (result, ()) = tokio::join!(probe(&url, &server, None), serve);
        assert_eq!(result, Err(ProbeError::Refused(300, r#""Try\nAlternate""#.into())));
    }
}
