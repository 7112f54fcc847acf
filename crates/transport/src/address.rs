//! A `host:port` address to listen on or connect to. Names are resolved off the runtime's threads for each attempt and never
//! cached, because a node may have moved.

use std::{
    fmt,
    future::Future,
    io,
    net::{IpAddr, SocketAddr},
    str::FromStr,
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use rustls_pki_types::{DnsName, ServerName};
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::time::{Instant, sleep, timeout};

use crate::bind::BindError;

/// A resolver that gets no answer from its first server asks the second after 5 s.
const RESOLVE_WITHIN: Duration = Duration::from_secs(10);
/// After how long without an answer the next address of a name is tried as well (RFC 8305).
const NEXT_AFTER: Duration = Duration::from_millis(250);
/// More addresses of a name than anybody needs to be found.
const MOST_ADDRESSES: usize = 8;
/// More pods than a headless Service of a cluster has.
const MAX_HOSTS: usize = 1_024;
/// How long a port that is in use is waited for, and how often it is tried.
const FREE_WITHIN: Duration = Duration::from_secs(1);
const FREE_EVERY: Duration = Duration::from_millis(20);

/// `host:port`. An IPv6 address stands in brackets.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Address(Place);

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Place {
    Ip(SocketAddr),
    Name(DnsName<'static>, u16),
}

/// A text that names no place to connect to.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BadAddress {
    /// Nothing but a host.
    #[error("{0:?} has no port: it is HOST:PORT")]
    NoPort(String),
    /// What stands behind the colon is no number below 65,536.
    #[error("{0:?} is no port")]
    Port(String),
    /// What stands before it is no host.
    #[error("{0:?} is neither a host name nor an IP address")]
    Host(String),
}

impl FromStr for Address {
    type Err = BadAddress;

    fn from_str(text: &str) -> Result<Self, BadAddress> {
        if let Ok(addr) = text.parse::<SocketAddr>() {
            return Ok(addr.into());
        }
        let (host, port) = text.rsplit_once(':').ok_or_else(|| BadAddress::NoPort(text.to_owned()))?;
        let port = port.parse().map_err(|_| BadAddress::Port(port.to_owned()))?;
        if let Ok(ip) = host.parse::<IpAddr>() {
            return Ok(SocketAddr::new(ip, port).into());
        }
        let name = DnsName::try_from(host.to_owned()).map_err(|_| BadAddress::Host(host.to_owned()))?;
        Ok(Self(Place::Name(name, port)))
    }
}

impl TryFrom<String> for Address {
    type Error = BadAddress;

    fn try_from(text: String) -> Result<Self, BadAddress> {
        text.parse()
    }
}

impl From<SocketAddr> for Address {
    fn from(addr: SocketAddr) -> Self {
        Self(Place::Ip(addr))
    }
}

impl From<Address> for String {
    fn from(address: Address) -> Self {
        address.to_string()
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Place::Ip(addr) => fmt::Display::fmt(addr, f),
            Place::Name(name, port) => write!(f, "{}:{port}", name.as_ref()),
        }
    }
}

impl Address {
    /// Itself, if it is no name.
    pub fn ip(&self) -> Option<SocketAddr> {
        match self.0 {
            Place::Ip(addr) => Some(addr),
            Place::Name(..) => None,
        }
    }

    /// Its port.
    pub fn port(&self) -> u16 {
        match self.0 {
            Place::Ip(addr) => addr.port(),
            Place::Name(_, port) => port,
        }
    }

    /// The same host with another port.
    pub fn with_port(&self, port: u16) -> Self {
        Self(match &self.0 {
            Place::Ip(addr) => Place::Ip(SocketAddr::new(addr.ip(), port)),
            Place::Name(name, _) => Place::Name(name.clone(), port),
        })
    }

    /// Binds the first of its addresses that this machine has. A port that is in use gets a moment to become free: its
    /// last owner may still be ending, or somebody looks whether it is free by taking it.
    pub async fn bind<S>(&self, bind: impl Fn(SocketAddr) -> Result<S, BindError>) -> Result<S, BindError> {
        let unknown = |source| BindError::Unknown { name: self.clone(), source };
        let (deadline, mut last) = (Instant::now() + FREE_WITHIN, None);
        for addr in self.resolve().await.map_err(unknown)? {
            let mut bound = bind(addr);
            while matches!(bound, Err(BindError::PortInUse { .. })) && Instant::now() < deadline {
                sleep(FREE_EVERY).await;
                bound = bind(addr);
            }
            match bound {
                // An IPv6 address on a machine without IPv6, for example.
                Err(error @ (BindError::NotAvailable { .. } | BindError::Io { .. })) => last = Some(error),
                bound => return bound,
            }
        }
        Err(last.unwrap_or_else(|| unknown(self.nobody())))
    }

    /// What the certificate of whoever is dialled here must name.
    pub(crate) fn server_name(&self) -> ServerName<'static> {
        match &self.0 {
            Place::Ip(addr) => addr.ip().into(),
            Place::Name(name, _) => name.clone().into(),
        }
    }

    /// Connects to the first of its addresses that answers. Each is tried a moment after the one before it, at the latest.
    pub(crate) async fn connect<T, E, F>(&self, connect: impl Fn(SocketAddr) -> F) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
        E: From<io::Error> + NoAnswer,
    {
        match self.0 {
            Place::Ip(addr) => connect(addr).await,
            Place::Name(..) => race(self.resolve().await?, connect).await.unwrap_or_else(|| Err(self.nobody().into())),
        }
    }

    /// What it means now: several addresses, if a name has them.
    ///
    /// # Errors
    /// The resolver's.
    pub async fn resolve(&self) -> io::Result<Vec<SocketAddr>> {
        self.lookup(MOST_ADDRESSES).await
    }

    /// One address for each host behind a name, such as the pods of a headless Service: IPv4 if there is any.
    ///
    /// # Errors
    /// The resolver's, or the name has no address.
    pub async fn hosts(&self) -> io::Result<Vec<SocketAddr>> {
        let mut found = self.lookup(MAX_HOSTS).await?;
        let is_ipv4 = found.first().ok_or_else(|| self.nobody())?.is_ipv4();
        found.retain(|addr| addr.is_ipv4() == is_ipv4);
        found.sort_unstable();
        found.dedup();
        Ok(found)
    }

    async fn lookup(&self, limit: usize) -> io::Result<Vec<SocketAddr>> {
        let (name, port) = match &self.0 {
            Place::Ip(addr) => return Ok(vec![*addr]),
            Place::Name(name, port) => (name.as_ref(), *port),
        };
        let found = timeout(RESOLVE_WITHIN, tokio::net::lookup_host((name, port))).await;
        let told = |error: io::Error| io::Error::new(error.kind(), format!("{name} cannot be resolved: {error}"));
        let found = found.unwrap_or_else(|late| Err(late.into())).map_err(told)?;
        let mut found: Vec<_> = found.take(limit).collect();
        // Many machines resolve `localhost` to an IPv6 address as well, which they may not even have.
        found.sort_by_key(SocketAddr::is_ipv6);
        Ok(found)
    }

    fn nobody(&self) -> io::Error {
        io::Error::new(io::ErrorKind::NotFound, format!("{self} has no address"))
    }
}

/// Why an address did not do.
pub(crate) trait NoAnswer {
    /// Whether somebody answered who is not trusted. That is told rather than that others were not there.
    fn is_stranger(&self) -> bool;
}

impl NoAnswer for io::Error {
    fn is_stranger(&self) -> bool {
        self.kind() == io::ErrorKind::InvalidData
    }
}

/// The first of several attempts that succeeds, or why they failed; `None` without an address.
async fn race<T, E, F>(addresses: Vec<SocketAddr>, connect: impl Fn(SocketAddr) -> F) -> Option<Result<T, E>>
where
    F: Future<Output = Result<T, E>>,
    E: NoAnswer,
{
    let (mut left, mut tried) = (addresses.into_iter(), FuturesUnordered::new());
    let mut why: Option<E> = None;
    loop {
        match left.next() {
            Some(addr) => tried.push(connect(addr)),
            None if tried.is_empty() => return why.map(Err),
            None => {}
        }
        match timeout(NEXT_AFTER, tried.next()).await {
            Ok(Some(Ok(connected))) => return Some(Ok(connected)),
            Ok(Some(Err(error))) => {
                if why.as_ref().is_none_or(|known| error.is_stranger() && !known.is_stranger()) {
                    why = Some(error);
                }
            }
            Ok(None) | Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bind;

    #[test]
    fn addresses_are_read_as_they_are_written() {
        for text in ["127.0.0.1:7443", "[::1]:7443", "localhost:7443", "broker_1.example:1"] {
            assert_eq!(text.parse::<Address>().unwrap().to_string(), text);
        }
        assert_eq!("::1:7443".parse::<Address>().unwrap().to_string(), "[::1]:7443", "as released clients take it");
        let wrong = |text: &str| text.parse::<Address>().unwrap_err();
        assert_eq!(wrong("localhost"), BadAddress::NoPort("localhost".into()));
        assert_eq!(wrong("localhost:many"), BadAddress::Port("many".into()));
        assert_eq!(wrong("localhost:65536"), BadAddress::Port("65536".into()));
        for host in ["", "a b", "300.1.1.1", "https://chat.example"] {
            assert_eq!(wrong(&format!("{host}:1")), BadAddress::Host(host.into()));
        }
    }

    #[tokio::test]
    async fn a_name_is_listened_on_and_found() {
        let name: Address = "localhost:0".parse().unwrap();
        let listener = name.bind(bind::tcp).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let found: Address = format!("localhost:{port}").parse().unwrap();
        found.connect(tokio::net::TcpStream::connect).await.unwrap();
        assert!(matches!(found.bind(bind::tcp).await, Err(BindError::PortInUse { .. })));
    }

    #[tokio::test]
    async fn a_port_that_somebody_has_for_a_moment_is_waited_for() {
        let listener = bind::tcp((std::net::Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let address = Address::from(listener.local_addr().unwrap());
        let taken = std::cell::Cell::new(Some(listener));
        let bound = address.bind(|addr| {
            let bound = bind::tcp(addr);
            taken.take();
            bound
        });
        assert_eq!(Address::from(bound.await.unwrap().local_addr().unwrap()), address);
    }

    /// What each of two addresses of a name says; `None` is silence.
    async fn raced(said: [Option<Result<(), io::ErrorKind>>; 2]) -> Result<(), io::ErrorKind> {
        let addresses: Vec<SocketAddr> = (1..=2).map(|port| ([127, 0, 0, 1], port).into()).collect();
        let connect = |addr: SocketAddr| {
            let said = said[usize::from(addr.port()) - 1];
            async move {
                match said {
                    Some(said) => said.map_err(io::Error::from),
                    None => std::future::pending().await,
                }
            }
        };
        race(addresses, connect).await.unwrap().map_err(|error| error.kind())
    }

    #[tokio::test(start_paused = true)]
    async fn the_address_that_answers_is_found_and_the_first_failure_is_told() {
        use io::ErrorKind::{AddrNotAvailable, ConnectionRefused, InvalidData};
        assert_eq!(raced([None, Some(Ok(()))]).await, Ok(()));
        assert_eq!(raced([Some(Err(ConnectionRefused)), Some(Ok(()))]).await, Ok(()));
        let both = [Some(Err(ConnectionRefused)), Some(Err(AddrNotAvailable))];
        assert_eq!(raced(both).await, Err(ConnectionRefused));
        assert_eq!(raced([Some(Err(InvalidData)), Some(Ok(()))]).await, Ok(()), "one of several gateways is wrong");
        assert_eq!(raced([Some(Err(ConnectionRefused)), Some(Err(InvalidData))]).await, Err(InvalidData));
        assert!(race::<(), io::Error, _>(Vec::new(), |_| std::future::pending()).await.is_none());
    }
}
