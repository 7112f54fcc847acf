//! Which connections a public port admits: trusted proxies, and the limit per client address for TCP and QUIC together.
//! Also logs refused connections, at a bounded rate.

use std::{
    collections::HashMap,
    fmt,
    net::{IpAddr, Ipv6Addr, SocketAddr},
    sync::Arc,
    time::{Duration, Instant},
};

use ipnet::IpNet;
use parking_lot::Mutex;
use thiserror::Error;

/// Refusals of one kind that are logged per [`LOG_PERIOD`]. The others are counted in the next line.
const LOGGED_PER_PERIOD: u32 = 10;
const LOG_PERIOD: Duration = Duration::from_secs(60);

/// An entry of `trusted_proxies` that cannot be parsed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("`{0}` is no IP address or network; examples are `10.0.0.7` and `10.0.0.0/16`")]
pub struct BadNetwork(String);

type Counts = Arc<Mutex<HashMap<IpAddr, usize>>>;

/// The admission rules of a gateway; clones share their counts. The default admits everybody and trusts no proxy.
#[derive(Debug, Clone, Default)]
pub struct Admission {
    proxies: Arc<[IpNet]>,
    /// 0: unlimited.
    per_address: usize,
    counts: Counts,
}

/// Counts one connection until it is dropped.
#[derive(Debug, Default)]
pub struct Permit(Option<(Counts, IpAddr)>);

impl Admission {
    /// Rules with these trusted proxies, and at most `per_address` connections per client address; 0 means unlimited.
    pub fn new(trusted_proxies: &[String], per_address: usize) -> Result<Self, BadNetwork> {
        let parse = |text: &String| {
            let single = || text.parse::<IpAddr>().ok().map(IpNet::from);
            text.parse::<IpNet>().ok().or_else(single).ok_or_else(|| BadNetwork(text.clone()))
        };
        let proxies = trusted_proxies.iter().map(parse).collect::<Result<_, _>>()?;
        Ok(Self { proxies, per_address, counts: Counts::default() })
    }

    /// Whether connections from this address may begin with a PROXY header.
    pub(crate) fn is_proxy(&self, address: IpAddr) -> bool {
        self.proxies.iter().any(|network| network.contains(&address.to_canonical()))
    }

    /// What limits per address count a client as. `None` for a trusted proxy that has named no client.
    pub fn client(&self, from: SocketAddr) -> Option<IpAddr> {
        (!self.is_proxy(from.ip())).then(|| subscriber(from.ip()))
    }

    /// Counts a connection, or logs its refusal. The address must be validated: a forged one would use up another's share.
    pub fn admit(&self, from: SocketAddr) -> Option<Permit> {
        // A proxy that names no client carries the connections of many.
        if self.per_address == 0 || self.is_proxy(from.ip()) {
            return Some(Permit::default());
        }
        let (key, mut counts) = (subscriber(from.ip()), self.counts.lock());
        let count = counts.entry(key).or_default();
        if *count >= self.per_address {
            drop(counts);
            let cause = format_args!("the address has {} connections: see `connections_per_address`", self.per_address);
            log_refusal(Refused::AddressLimit, Some(from), cause);
            return None;
        }
        *count += 1;
        Some(Permit(Some((self.counts.clone(), key))))
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let Some((counts, key)) = &self.0 else { return };
        let mut counts = counts.lock();
        match counts.get_mut(key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(key)),
        }
    }
}

/// An IPv4 address, or the /64 network of an IPv6 address, since one subscriber has all of it.
pub fn subscriber(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 64 << 64).into(),
        address => address,
    }
}

/// The stage at which a connection or a request was refused.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Refused {
    AddressLimit,
    ProxyHeader,
    Origin,
    Upgrade,
}

/// How many refusals of one kind were logged and skipped lately.
#[derive(Clone, Copy)]
struct Throttle {
    since: Option<Instant>,
    logged: u32,
    skipped: u64,
}

impl Throttle {
    const NEW: Self = Self { since: None, logged: 0, skipped: 0 };

    /// The number of refusals skipped since the last logged one, if this one is to be logged.
    fn pass(&mut self, now: Instant) -> Option<u64> {
        if self.since.is_none_or(|since| now.duration_since(since) >= LOG_PERIOD) {
            (self.since, self.logged) = (Some(now), 0);
        }
        if self.logged == LOGGED_PER_PERIOD {
            self.skipped += 1;
            return None;
        }
        self.logged += 1;
        Some(std::mem::take(&mut self.skipped))
    }
}

/// Logs why a client was refused. Browsers hide the cause from pages, so the log is where an operator finds it.
pub(crate) fn log_refusal(kind: Refused, from: Option<SocketAddr>, cause: impl fmt::Display) {
    static THROTTLES: Mutex<[Throttle; 4]> = Mutex::new([Throttle::NEW; 4]);
    let passed = THROTTLES.lock().get_mut(kind as usize).and_then(|throttle| throttle.pass(Instant::now()));
    let Some(skipped) = passed else { return };
    let from = from.map(tracing::field::display);
    match kind {
        Refused::AddressLimit => tracing::warn!(event = "address_limit_reached", from, skipped, "{cause}"),
        Refused::ProxyHeader => tracing::warn!(event = "proxy_header_refused", from, skipped, "{cause}"),
        Refused::Origin => tracing::warn!(event = "origin_refused", from, skipped, "{cause}"),
        Refused::Upgrade => tracing::warn!(event = "upgrade_refused", from, skipped, "{cause}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_bounded_number_of_connections_and_a_proxy_has_not() {
        let admission = Admission::new(&["10.0.0.0/8".into(), "::1".into()], 2).unwrap();
        let admit = |from: &str| admission.admit(from.parse().unwrap());
        let held = [admit("192.0.2.1:1").unwrap(), admit("[::ffff:192.0.2.1]:2").unwrap()];
        assert!(admit("192.0.2.1:3").is_none() && admit("192.0.2.2:1").is_some());
        let network = [admit("[2001:db8::1]:1").unwrap(), admit("[2001:db8::2]:1").unwrap()];
        assert!(admit("[2001:db8::3]:1").is_none() && admit("[2001:db8:0:1::1]:1").is_some());
        let proxied: Option<Vec<_>> = (0..5).map(|_| admit("[::ffff:10.1.2.3]:1")).collect();
        assert!(proxied.is_some());
        drop((held, network));
        assert!(admit("192.0.2.1:3").is_some() && admission.counts.lock().is_empty());
    }

    #[test]
    fn a_bad_network_is_named() {
        for bad in ["", "proxy.example", "10.0.0.0/33", "10.0.0.1:80"] {
            assert_eq!(Admission::new(&[bad.into()], 0).unwrap_err(), BadNetwork(bad.into()));
        }
    }

    #[test]
    fn a_flood_of_refusals_is_counted_instead_of_logged() {
        let (mut throttle, began) = (Throttle::NEW, Instant::now());
        assert_eq!((0..100).filter_map(|_| throttle.pass(began)).count(), LOGGED_PER_PERIOD as usize);
        assert_eq!(throttle.pass(began + LOG_PERIOD), Some(90));
    }
}
