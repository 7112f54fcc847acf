//! Asks a node whether it is up and ready, for tools that start nodes and wait for them.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use tokio::net::UdpSocket;

use crate::{
    Address,
    client::{Client, Method, Options},
    outbound::Response,
    probes::PROCESS,
};

/// No page is longer: a node's metrics are some ten KiB.
const MAX_PAGE_BYTES: usize = 1024 * 1024;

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
    let response = ask(addr, "/readyz", within).await?;
    let process = response.header(PROCESS).and_then(|id| id.parse().ok());
    Ok(Readiness { ready: response.status == 200, process })
}

/// The text of `GET path` (`/metrics`); an error unless the node answers 200 with a whole page.
pub async fn get(addr: SocketAddr, path: &str, within: Duration) -> io::Result<String> {
    let Response { status, body, is_truncated, .. } = ask(addr, path, within).await?;
    let page = String::from_utf8(body).ok().filter(|_| status == 200 && !is_truncated);
    page.ok_or_else(|| io::ErrorKind::InvalidData.into())
}

async fn ask(addr: SocketAddr, path: &str, timeout: Duration) -> io::Result<Response> {
    let options = Options { ca: None, timeout, max_response_bytes: MAX_PAGE_BYTES, uses_proxy: false };
    let client = Client::new(&format!("http://{addr}"), options).map_err(io::Error::other)?;
    client.send(Method::GET, path, &[], "").await.map_err(io::Error::other)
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
