//! Which gateway to try next, and after which wait. Must never let a crowd of clients come back in step.

use std::{io, sync::Arc, time::Duration};

use rand::{Rng, RngCore};
use stentor_engine::session::client::{Backoff, Draws};
use stentor_proto::{
    Message,
    method::{Method, gateways::Locate},
    v1::LocateResponse,
};
use stentor_transport::{
    Address, BadAddress, Host,
    quic::{FrameReader, FrameWriter, QuicConnection, QuicError},
    tls::ClientTls,
    websocket,
};
use tokio::time::{Instant, sleep_until};

/// Waits between attempts, with full jitter.
const RECONNECT: Backoff = Backoff { first_ms: 200, max_ms: 10_000 };
/// With another gateway to try, a silent one is given up sooner: this much, and as much again per failure.
const IMPATIENCE: Duration = Duration::from_millis(1_500);
/// A connection that lived so long was a success: the next failure begins with short waits again.
pub(crate) const SUCCESS: Duration = Duration::from_secs(5);

/// What stands before the address of a gateway that is to be reached by WebSocket.
const WEBSOCKET: &str = "wss://";
/// What stands before an address that is asked for gateways instead of being one.
const LOCATOR: &str = "https://";

/// A fresh connection.
pub(crate) struct Link {
    /// A WebSocket ends with its writer.
    connection: Option<QuicConnection>,
    pub(crate) writer: FrameWriter,
    pub(crate) reader: FrameReader,
}

/// Why there is none.
#[derive(Debug)]
pub(crate) struct NoLink {
    pub(crate) why: String,
    /// Gateway and application do not trust each other: it will be the same the next time.
    pub(crate) is_stranger: bool,
}

impl From<String> for NoLink {
    fn from(why: String) -> Self {
        Self { why, is_stranger: false }
    }
}

impl From<io::Error> for NoLink {
    fn from(error: io::Error) -> Self {
        Self { is_stranger: error.kind() == io::ErrorKind::InvalidData, why: error.to_string() }
    }
}

impl From<QuicError> for NoLink {
    fn from(error: QuicError) -> Self {
        Self { is_stranger: matches!(error, QuicError::Tls(_)), why: error.to_string() }
    }
}

impl Link {
    /// Asks the gateway for a sign of life, and tells how many packets have come so far and how long a round trip takes.
    /// `None`: this kind of connection does not know.
    pub(crate) fn probe(&self) -> Option<(u64, Duration)> {
        self.connection.as_ref()?.probe()
    }

    /// Ends it, and tells the gateway why.
    pub(crate) fn close(&self, code: u32, reason: &str) {
        if let Some(connection) = &self.connection {
            connection.close(code, reason);
        }
    }
}

#[derive(Debug)]
pub(crate) struct Dialer {
    /// As the application has named them.
    named: Arc<[String]>,
    /// Those that the last gateway has told of, the best first, and behind them the others that were named.
    gateways: Arc<[String]>,
    /// How the last one was tried.
    way: &'static str,
    tls: ClientTls,
    host: Host,
    next: usize,
    failures: u32,
    /// The next attempt needs no wait.
    at_once: bool,
    draws: Draws,
}

impl Dialer {
    pub(crate) fn new(gateways: Vec<String>, tls: ClientTls, host: Host) -> Self {
        let next = host.rng().random_range(0..gateways.len().max(1));
        let (draws, named) = (Draws::new(host.random()), Arc::<[String]>::from(gateways));
        Self { gateways: named.clone(), named, way: "", tls, host, next, failures: 0, at_once: true, draws }
    }

    /// A session's nonce.
    pub(crate) fn nonce<const N: usize>(&self) -> [u8; N] {
        let mut nonce = [0; N];
        self.host.rng().fill_bytes(&mut nonce);
        nonce
    }

    /// The next attempt, its wait included, as a future that borrows nothing, and when the wait is over.
    pub(crate) fn attempt(&mut self) -> (Instant, impl Future<Output = Result<Link, NoLink>> + Send + use<>) {
        let at_once = std::mem::take(&mut self.at_once);
        let wait_ms = if at_once { 0 } else { RECONNECT.wait_ms(self.failures, &mut self.draws) };
        let patience = (self.gateways.len() > 1).then(|| IMPATIENCE * (self.failures + 1).min(10));
        let gateways = Arc::clone(&self.gateways);
        let (at, tls, host) = (self.next % gateways.len().max(1), self.tls.clone(), self.host.clone());
        self.way = if gateways.get(at).is_some_and(|next| next.starts_with(WEBSOCKET)) { WEBSOCKET } else { "" };
        let begins_at = Instant::now() + Duration::from_millis(wait_ms);
        let attempt = async move {
            sleep_until(begins_at).await;
            let gateway = gateways.get(at).ok_or_else(|| "no gateway".to_owned())?;
            let connecting = connect(&host, gateway, &tls);
            let linked = match patience {
                Some(patience) => {
                    let late = |_| Err(NoLink::from("it does not answer".to_owned()));
                    tokio::time::timeout(patience, connecting).await.unwrap_or_else(late)
                }
                None => connecting.await,
            };
            linked.map_err(|no_link| NoLink { why: format!("{gateway}: {}", no_link.why), ..no_link })
        };
        (begins_at, attempt)
    }

    /// A gateway tells of others. They are reached in the way that led to it.
    pub(crate) fn learn(&mut self, others: Vec<String>) {
        if others.is_empty() {
            return;
        }
        let others = others.into_iter().map(|other| format!("{}{other}", self.way));
        let mut all: Vec<String> = others.filter(|other| address(other).is_ok()).collect();
        let mut rest: Vec<_> = self.named.iter().filter(|named| !all.contains(named)).cloned().collect();
        // Where the network lets one of the two kinds through only, that is found out soon.
        let other_kind = rest.iter().position(|named| named.starts_with(WEBSOCKET) != (self.way == WEBSOCKET));
        let place = all.len().min(1);
        if let Some(other) = other_kind {
            all.insert(place, rest.remove(other));
        }
        all.extend(rest);
        // Whatever ends the present connection, the first one is the next.
        self.next = all.len().saturating_sub(1);
        self.gateways = all.into();
    }

    /// How many gateways there are to try.
    pub(crate) fn gateways(&self) -> usize {
        self.gateways.len()
    }

    /// The attempt, or a connection that lived only shortly, failed.
    pub(crate) fn failed(&mut self) {
        self.failures = self.failures.saturating_add(1);
        self.next = self.next.wrapping_add(1);
    }

    /// A connection that had lived long enough ended.
    pub(crate) fn lost(&mut self) {
        self.failures = 0;
        self.next = self.next.wrapping_add(1);
    }

    /// The gateway asked to leave, and the wait is over.
    pub(crate) fn leave(&mut self) {
        self.lost();
        self.at_once = true;
    }

    pub(crate) fn seed(&mut self) -> u64 {
        self.draws.draw()
    }
}

async fn connect(host: &Host, gateway: &str, tls: &ClientTls) -> Result<Link, NoLink> {
    let Some(locator) = gateway.strip_prefix(LOCATOR) else { return connect_to(host, gateway, tls).await };
    let mut last = NoLink::from("it knows no gateway".to_owned());
    for found in locate(host, locator, tls).await? {
        match tokio::time::timeout(IMPATIENCE, connect_to(host, &found, tls)).await {
            Ok(Ok(link)) => return Ok(link),
            Ok(Err(no_link)) => last = no_link,
            Err(_) => last = format!("{found} does not answer").into(),
        }
    }
    Err(last)
}

/// Asks a node of the cluster, or what stands before all of them, which gateways to try.
async fn locate(host: &Host, locator: &str, tls: &ClientTls) -> Result<Vec<String>, NoLink> {
    let address: Address = locator.parse().map_err(|bad: BadAddress| bad.to_string())?;
    let response = host.call_once(&address, tls, Locate::PATH, &[]).await.map_err(|error| error.to_string())?;
    let found = LocateResponse::decode(response).map_err(|error| error.to_string())?;
    Ok(found.gateways.into_iter().map(|gateway| gateway.address).collect())
}

async fn connect_to(host: &Host, gateway: &str, tls: &ClientTls) -> Result<Link, NoLink> {
    let address = address(gateway).map_err(|bad| bad.to_string())?;
    if gateway.starts_with(WEBSOCKET) {
        let (writer, reader) = websocket::connect(&address, tls).await?;
        return Ok(Link { connection: None, writer, reader });
    }
    let connection = host.connect_quic(address, tls).await?;
    let (writer, reader) = connection.open().await?;
    Ok(Link { connection: Some(connection), writer, reader })
}

/// Where a gateway is, whichever way it is to be reached.
pub(crate) fn address(gateway: &str) -> Result<Address, BadAddress> {
    [WEBSOCKET, LOCATOR].iter().find_map(|way| gateway.strip_prefix(way)).unwrap_or(gateway).parse()
}

#[cfg(test)]
mod tests {
    use stentor_transport::pki::Pki;

    use super::*;

    fn dialer(named: &[&str]) -> Dialer {
        let dir = tempfile::tempdir().unwrap();
        let tls = ClientTls::public(Pki::create(dir.path()).unwrap().ca_path()).unwrap();
        Dialer::new(named.iter().map(|&name| name.to_owned()).collect(), tls, Host::real())
    }

    /// The next that would be tried.
    fn next(dialer: &Dialer) -> &str {
        &dialer.gateways[dialer.next % dialer.gateways.len()]
    }

    #[test]
    fn gateways_that_were_told_of_are_tried_first_and_named_ones_stay() {
        let mut dialer = dialer(&["a:1"]);
        dialer.learn(vec!["a:1".into()]);
        dialer.learn(vec!["b:1".into(), "no address".into(), "c:1".into()]);
        let mut tried = Vec::new();
        dialer.lost();
        for _ in 0..4 {
            tried.push(next(&dialer).to_owned());
            dialer.failed();
        }
        assert_eq!(tried, ["b:1", "c:1", "a:1", "b:1"]);
    }

    #[test]
    fn a_network_without_udp_is_found_out_at_the_second_attempt() {
        let mut dialer = dialer(&["a:1", "wss://a:1", "wss://b:1"]);
        dialer.learn(vec!["c:1".into(), "d:1".into()]);
        assert_eq!(*dialer.gateways, ["c:1", "wss://a:1", "d:1", "a:1", "wss://b:1"]);
    }

    #[tokio::test]
    async fn who_came_by_websocket_goes_on_so() {
        let mut dialer = dialer(&["wss://a:1"]);
        drop(dialer.attempt());
        dialer.learn(vec!["b:1".into()]);
        assert_eq!(*dialer.gateways, ["wss://b:1", "wss://a:1"]);
    }
}
