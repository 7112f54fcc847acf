//! Gives each cluster its own ports, so that no other test takes the port of a node while that is stopped.

use std::{
    net::{SocketAddr, TcpListener},
    ops::Range,
    sync::atomic::{AtomicU32, Ordering},
};

/// Below the ports of outgoing connections.
const ALL: Range<u32> = 19_000..32_000;
const PER_SLOT: u32 = 1_000;
const PER_CLUSTER: u32 = 100;

/// The next `count` ports of this process. Nextest runs each test in its own process, and numbers those that run together.
fn take(count: u32) -> u32 {
    static TAKEN: AtomicU32 = AtomicU32::new(0);
    let slot = std::env::var("NEXTEST_TEST_GLOBAL_SLOT").ok().and_then(|slot| slot.parse::<u32>().ok());
    let all = ALL.end - ALL.start;
    let (first, own) = slot.map_or((0, all), |slot| (slot * PER_SLOT % all, PER_SLOT));
    ALL.start + first + (TAKEN.fetch_add(count, Ordering::Relaxed) % own).min(own - count)
}

/// A value of `STENTOR_PORTS` for one cluster.
pub fn next_ports() -> String {
    let first = take(PER_CLUSTER);
    format!("{first}-{}", first + PER_CLUSTER - 1)
}

/// A free port on loopback, for a node in this process.
pub fn free_port() -> SocketAddr {
    let mut ports = ALL.map(|_| SocketAddr::from(([127, 0, 0, 1], take(1) as u16)));
    ports.find(|port| TcpListener::bind(port).is_ok()).unwrap()
}
