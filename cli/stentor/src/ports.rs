//! Picks ports for a development cluster: the defaults, those of its last run, or free ones. It skips ports that
//! another process or node uses.

use std::{
    collections::HashSet,
    fs::File,
    net::{Ipv4Addr, SocketAddr},
    ops::RangeInclusive,
};

use rand::RngExt;
use stentor_cli_core::failure::Failure;
use stentor_transport::bind::{self, BindError};

/// Where free ports are looked for: below the range from which systems take ports for outgoing connections.
const FREE: std::ops::Range<u16> = 18_000..32_000;
/// `FIRST-LAST`: a range from which new nodes take their ports, instead of the well-known ones and [`FREE`].
const RANGE_VARIABLE: &str = "STENTOR_PORTS";
/// Tries before giving up; a machine with so few free ports has other worries.
const TRIES: u32 = 200;

/// Which kind of socket will be bound.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Wire {
    /// A listening stream socket.
    Tcp,
    /// A datagram socket.
    Udp,
    /// One of each, with the same number.
    Both,
}

impl Wire {
    fn sockets(self) -> &'static [Self] {
        match self {
            Self::Tcp => &[Self::Tcp],
            Self::Udp => &[Self::Udp],
            Self::Both => &[Self::Tcp, Self::Udp],
        }
    }
}

/// Chooses ports, one caller at a time for each range: what was free a moment ago must still be free when the nodes
/// bind it, so this is kept until they have.
#[derive(Debug)]
pub(crate) struct Ports {
    given: HashSet<(Wire, u16)>,
    /// Another process had a preferred port.
    crowded: bool,
    _locks: [Option<File>; 2],
}

impl Ports {
    /// Waits until no other development cluster is choosing from the same range. It is for new nodes only.
    pub(crate) fn lock() -> Self {
        Self::lock_range(configured_range().ok().flatten())
    }

    /// Waits until no other development cluster is choosing at all, since the ports of an existing node can lie in any range.
    pub(crate) fn lock_all() -> Self {
        Self::lock_range(None)
    }

    /// Without a place for the lock files, it goes on unlocked.
    fn lock_range(range: Option<RangeInclusive<u16>>) -> Self {
        let lock = |suffix: &str, acquire: fn(&File) -> std::io::Result<()>| {
            let path = std::env::temp_dir().join(format!("stentor-ports{suffix}.lock"));
            let file = File::options().read(true).write(true).create(true).truncate(false).open(path).ok();
            file.filter(|file| acquire(file).is_ok())
        };
        let locks = match range {
            Some(range) => {
                [lock("", File::lock_shared), lock(&format!("-{}-{}", range.start(), range.end()), File::lock)]
            }
            None => [lock("", File::lock), None],
        };
        Self { given: HashSet::new(), crowded: false, _locks: locks }
    }

    /// From here on no preferred port is given: they are another cluster's, whether it runs or not.
    pub(crate) fn leave_preferred(&mut self) {
        self.crowded = true;
    }

    /// Chooses for all nodes of a cluster: every port is the preferred one, or none is. Who has one of them may be
    /// another cluster, some of whose nodes rest and want theirs back.
    pub(crate) fn choose_all<T>(&mut self, choose: impl Fn(&mut Self) -> Result<T, Failure>) -> Result<T, Failure> {
        let chosen = choose(self)?;
        if self.crowded { choose(self) } else { Ok(chosen) }
    }

    /// The port that a new node prefers.
    pub(crate) fn first_choice(well_known: u16) -> Result<u16, Failure> {
        Ok(configured_range()?.map_or(well_known, |range| rand::rng().random_range(range)))
    }

    /// The preferred port on loopback if no preferred one was taken so far, else any free one.
    pub(crate) fn choose(&mut self, wire: Wire, preferred: u16) -> Result<SocketAddr, Failure> {
        let range = configured_range()?.unwrap_or(FREE.start..=FREE.end - 1);
        let mut port = if self.crowded { rand::rng().random_range(range.clone()) } else { preferred };
        for _ in 0..TRIES {
            let sockets = wire.sockets();
            if sockets.iter().all(|&socket| !self.given.contains(&(socket, port))) {
                if is_free(wire, port)? {
                    self.given.extend(sockets.iter().map(|&socket| (socket, port)));
                    return Ok(on_loopback(port));
                }
                self.crowded = true;
            }
            port = rand::rng().random_range(range.clone());
        }
        Err(Failure::failed(format_args!(
            "no free port was found on loopback from {} to {}",
            range.start(),
            range.end()
        )))
    }
}

fn configured_range() -> Result<Option<RangeInclusive<u16>>, Failure> {
    let Ok(text) = std::env::var(RANGE_VARIABLE) else { return Ok(None) };
    let range = text.split_once('-').and_then(|(first, last)| Some(first.parse().ok()?..=last.parse().ok()?));
    let invalid =
        || Failure::misuse(format_args!("{RANGE_VARIABLE} is {text:?}; expected a range such as 20000-20099"));
    range.filter(|range| !range.is_empty() && *range.start() > 0).map(Some).ok_or_else(invalid)
}

fn on_loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

fn is_free(wire: Wire, port: u16) -> Result<bool, Failure> {
    let tcp = || bind::tcp(on_loopback(port)).map(drop);
    let udp = || bind::udp(on_loopback(port)).map(drop);
    let bound = match wire {
        Wire::Tcp => tcp(),
        Wire::Udp => udp(),
        Wire::Both => tcp().and_then(|()| udp()),
    };
    match bound {
        Ok(()) => Ok(true),
        Err(BindError::PortInUse { .. }) => Ok(false),
        Err(error) => Err(Failure::failed(error)),
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_taken_port_is_replaced_and_none_is_given_twice() {
        let mut ports = Ports::lock();
        let first = ports.choose(Wire::Tcp, FREE.start).unwrap();
        assert_ne!(ports.choose(Wire::Tcp, first.port()).unwrap(), first);
        assert_ne!(ports.choose(Wire::Both, first.port()).unwrap(), first, "it is given on TCP");
        assert_eq!(ports.choose(Wire::Udp, first.port()).unwrap().port(), first.port());
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = listener.local_addr().unwrap();
        assert_ne!(ports.choose(Wire::Tcp, taken.port()).unwrap(), taken);
    }

    #[test]
    fn a_cluster_takes_no_port_beside_one_that_another_has() {
        let mut ports = Ports::lock();
        let [resting, taken] = [1, 2].map(|n| ports.choose(Wire::Tcp, FREE.start + n).unwrap());
        let two = |ports: &mut Ports| Ok([resting, taken].map(|a| ports.choose(Wire::Tcp, a.port()).unwrap()));
        drop(ports);
        let listener = TcpListener::bind(taken).unwrap();
        let [first, second] = Ports::lock().choose_all(two).unwrap();
        assert!(first != resting && second != taken, "{first} {second}");
        drop(listener);
        assert_eq!(Ports::lock().choose_all(two).unwrap(), [resting, taken]);
    }
}
