//! A node's network, wall clock and randomness. A [`Host`] is either the real machine or a host of the simulated network,
//! never a mix of both, and its users behave the same on either.

mod cluster_time;
#[cfg(feature = "server")]
pub(crate) mod server;

use std::{
    convert::Infallible,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use rand::{Rng, RngExt, TryRng, distr::StandardUniform, prelude::Distribution};

use self::cluster_time::ClusterTime;
use crate::{
    Address,
    quic::{self, QuicConnection, QuicError},
    sim,
    tls::ClientTls,
};

/// A machine; clones are the same one.
#[derive(Debug, Clone, Default)]
pub struct Host(pub(crate) Option<Arc<sim::Host>>, Option<Arc<ClusterTime>>);

impl Host {
    /// The machine that this process runs on: its sockets, its clock, its source of randomness.
    pub fn real() -> Self {
        Self(None, None)
    }

    pub(crate) fn simulated(host: sim::Host) -> Self {
        Self(Some(Arc::new(host)), None)
    }

    /// Whether it is one of a simulated network.
    pub fn is_simulated(&self) -> bool {
        self.0.is_some()
    }

    /// The same machine for a node, whose [`Self::wall_ms`] is the cluster's time if its own differs by more than this.
    #[must_use]
    pub fn with_cluster_time(self, tolerance_ms: u64) -> Self {
        Self(self.0, Some(Arc::new(ClusterTime::new(tolerance_ms))))
    }

    /// Records the time on which the brokers agree now.
    pub fn set_cluster_time(&self, agreed_ms: u64) {
        self.1.iter().for_each(|time| time.set(agreed_ms));
    }

    /// The best estimate of the time, in ms since the Unix epoch.
    pub fn wall_ms(&self) -> u64 {
        let machine_ms = self.machine_ms();
        self.1.as_ref().and_then(|time| time.instead_of(machine_ms)).unwrap_or(machine_ms)
    }

    /// The machine's own wall clock, in ms since the Unix epoch; 0 before it.
    pub fn machine_ms(&self) -> u64 {
        match &self.0 {
            None => SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64),
            Some(host) => host.wall_ms(),
        }
    }

    /// A random value of the whole range of its type.
    pub fn random<T>(&self) -> T
    where
        StandardUniform: Distribution<T>,
    {
        self.rng().random()
    }

    /// Randomness, for everything else that `rand::RngExt` can draw.
    pub fn rng(&self) -> impl Rng + use<'_> {
        HostRng(self)
    }

    /// Connects to a gateway, as [`quic::connect`] does.
    pub async fn connect_quic(&self, to: impl Into<Address>, tls: &ClientTls) -> Result<QuicConnection, QuicError> {
        match &self.0 {
            None => quic::connect(to, tls).await,
            Some(host) => to.into().connect(|addr| quic::simulated_connect(host, addr)).await,
        }
    }
}

struct HostRng<'a>(&'a Host);

impl TryRng for HostRng<'_> {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        self.try_next_u64().map(|drawn| drawn as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(match &self.0.0 {
            None => rand::rng().next_u64(),
            Some(host) => host.draw(),
        })
    }

    fn try_fill_bytes(&mut self, out: &mut [u8]) -> Result<(), Infallible> {
        match &self.0.0 {
            None => rand::rng().fill_bytes(out),
            Some(host) => out.chunks_mut(8).for_each(|part| {
                let drawn = host.draw().to_le_bytes();
                part.copy_from_slice(&drawn[..part.len()]);
            }),
        }
        Ok(())
    }
}
