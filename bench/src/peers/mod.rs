//! The servers that Stentor is compared with. Each is started here with the settings in docs/operations/bench.md,
//! driven by its ecosystem's own client, and stopped. Running servers are never reused, and a server that is skipped is
//! reported.

pub mod baselines;
pub mod ejabberd;
mod gauge;
mod idle;
mod lane;
pub mod mosquitto;
pub mod nats;
pub mod ours;
mod parked;
pub mod rabbit;
pub mod redis;
pub mod run;
mod server;
mod settled;
mod spread;
pub mod table;
pub mod works;
mod xmpp;

use futures_util::future::LocalBoxFuture;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{BenchError, Outcome, Timing};

pub(crate) use gauge::Gauge;

/// Why a peer gave no outcome.
#[derive(Debug, Error)]
pub enum PeerError {
    /// It is not installed.
    #[error("{0}")]
    Missing(String),
    /// It cannot do this work.
    #[error("{0}")]
    Unable(String),
    /// Something went wrong on its side.
    #[error("cannot {what}: {why}")]
    Failed {
        /// What was tried.
        what: String,
        /// Why not.
        why: String,
    },
    /// On our side.
    #[error(transparent)]
    Bench(#[from] BenchError),
}

impl PeerError {
    pub(crate) fn failed(what: impl Into<String>, why: impl std::fmt::Display) -> Self {
        Self::Failed { what: what.into(), why: why.to_string() }
    }

    pub(crate) fn unable(peer: &str, load: &Load) -> Self {
        Self::Unable(format!("{peer} has nothing like {load:?}"))
    }
}

/// What servers are put under; ours and the peers alike.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Load {
    /// Durable messages until they are acknowledged.
    Append {
        /// Conversations: streams, queues, shards' worth of order.
        conversations: usize,
        /// Unacknowledged at most, all together.
        window: usize,
    },
    /// The same into conversations that many devices share among them, since one device has thousands at most.
    Spread {
        /// Conversations.
        conversations: usize,
        /// Devices at least, each with its part of the conversations.
        devices: usize,
        /// Unacknowledged at most, all together.
        window: usize,
    },
    /// Every device gets every message, and its place is kept durably for it.
    Cursors {
        /// Devices.
        devices: usize,
        /// Messages that not all devices have yet, at most.
        window: usize,
    },
    /// Every device gets every message while it is online.
    Fanout {
        /// Devices.
        devices: usize,
        /// Messages per second; `None`: as many as go with [`FLOOD_WINDOW`] under way.
        rate_per_s: Option<f64>,
    },
    /// The same from what keeps no log.
    Broadcast {
        /// Devices.
        devices: usize,
        /// Messages per second; `None`: as many as go with [`FLOOD_WINDOW`] under way.
        rate_per_s: Option<f64>,
    },
    /// A trickle over many conversations, each with one connected reader whose position is durable.
    Steady {
        /// Conversations, which get messages in turn.
        conversations: usize,
        /// The devices that share them.
        readers: usize,
        /// Messages per second.
        rate_per_s: f64,
    },
    /// Two people each, one message under way per pair until the other one has it.
    Chat {
        /// How many twos.
        pairs: usize,
    },
    /// Connections that are held and say nothing.
    Idle {
        /// How many.
        connections: usize,
    },
    /// Connections made and closed, so many at a time.
    Handshakes {
        /// At a time.
        window: usize,
        /// By devices that go on with their sessions.
        back: bool,
    },
    /// A word that is not kept, from one device to another, one after the other.
    Signals,
    /// A message there and an answer back, one after the other.
    Echo,
    /// Messages in batches of 4,096, each synced, on one node.
    Raw,
    /// Nothing at all, once all shards are parked.
    Parked,
}

/// Bytes of each message.
pub const MESSAGE_BYTES: usize = 256;
/// Messages that not all devices have yet, at most, where they come as fast as they can.
pub const FLOOD_WINDOW: usize = 16;

/// A peer that runs.
pub trait Peer {
    /// Puts it under a load: prepared, warmed up, measured, and counted afterwards.
    fn run<'a>(&'a mut self, load: &'a Load, timing: Timing) -> LocalBoxFuture<'a, Result<Outcome, PeerError>>;
}
