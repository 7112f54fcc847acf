//! A client for a node's probes, used by tools that start nodes and wait for them. Time and response size are bounded.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
};

use crate::{Address, probes::PROCESS};

/// No page is longer: a node's metrics are some ten KiB.
const MAX_PAGE_BYTES: u64 = 1024 * 1024;

/// What a node says at `/readyz`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Readiness {
    /// Whether callers should be sent there.
    pub ready: bool,
    /// The process that answers, if it is a node.
    pub process: Option<u32>,
}

/// Asks a node whether it is ready, and who it is.
pub async fn readiness(addr: SocketAddr, within: Duration) -> io::Result<Readiness> {
    let (status, head, _) = ask(addr, "/readyz", within).await?;
    let process = head.lines().find_map(|line| {
        let (name, value) = line.split_once(':')?;
        name.eq_ignore_ascii_case(PROCESS).then(|| value.trim().parse().ok())?
    });
    Ok(Readiness { ready: status == 200, process })
}

/// The text of `GET path` (`/metrics`); an error unless the node answers 200.
pub async fn get(addr: SocketAddr, path: &str, within: Duration) -> io::Result<String> {
    match ask(addr, path, within).await? {
        (200, _, body) => Ok(body),
        _ => Err(io::Error::from(io::ErrorKind::InvalidData)),
    }
}

/// Status, head and body of an answer.
async fn ask(addr: SocketAddr, path: &str, within: Duration) -> io::Result<(u16, String, String)> {
    let ask = async {
        let mut stream = TcpStream::connect(addr).await?;
        let request = format!("GET {path} HTTP/1.0\r\nhost: {addr}\r\nconnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await?;
        let mut answer = String::new();
        stream.take(MAX_PAGE_BYTES).read_to_string(&mut answer).await?;
        let (head, body) = answer.split_once("\r\n\r\n").unwrap_or_default();
        let status = head.split_ascii_whitespace().nth(1).and_then(|status| status.parse().ok());
        let status = status.ok_or_else(|| io::Error::from(io::ErrorKind::InvalidData))?;
        Ok((status, head.to_owned(), body.to_owned()))
    };
    tokio::time::timeout(within, ask).await.map_err(|_| io::Error::from(io::ErrorKind::TimedOut))?
}

/// Whether nobody listens for devices at an address: its machine says so. False also when nothing comes back in time, which
/// is what a gateway does with a packet that means nothing.
pub async fn is_refused(address: &Address, within: Duration) -> bool {
    let knock = async |addr: SocketAddr| {
        let any: IpAddr = if addr.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let socket = UdpSocket::bind((any, 0)).await?;
        socket.connect(addr).await?;
        socket.send(&[0]).await?;
        socket.recv(&mut [0]).await
    };
    let knocked = tokio::time::timeout(within, address.connect(knock)).await;
    matches!(knocked, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_port_without_a_listener_is_refused() {
        let listener = std::net::UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap().into();
        assert!(!is_refused(&address, Duration::from_millis(50)).await);
        drop(listener);
        assert!(is_refused(&address, Duration::from_secs(20)).await);
    }
}
