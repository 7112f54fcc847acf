//! The workloads, and the servers that each is compared with (docs/operations/bench.md, "Other servers").

use serde::{Deserialize, Serialize};

use super::{Load, ours::Door};

/// A server beside us, with its settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Against {
    /// NATS JetStream that syncs before it acknowledges.
    NatsAlways,
    /// NATS JetStream as it comes, which syncs later.
    NatsDefault,
    /// NATS without a log: the same servers, plain subjects.
    NatsCore,
    /// RabbitMQ's quorum queues.
    Rabbit,
    /// Redis, one server.
    Redis,
    /// mosquitto.
    Mosquitto,
    /// ejabberd with its archive.
    EjabberdArchive,
    /// ejabberd without.
    Ejabberd,
    /// A QUIC server without anything behind it.
    BareQuic,
    /// RocksDB alone.
    RawRocks,
    /// Our own cluster, another one, with fewer conversations.
    OursSmall,
    /// One core of this machine.
    OneCore,
}

impl Against {
    /// As the table calls it.
    pub fn name(self) -> &'static str {
        match self {
            Self::NatsAlways => "NATS JetStream R3, sync always",
            Self::NatsDefault => "NATS JetStream R3, default sync",
            Self::NatsCore => "NATS core, no log",
            Self::Rabbit => "RabbitMQ quorum queues, 3 nodes",
            Self::Redis => "Redis, one node, appendfsync always",
            Self::Mosquitto => "mosquitto",
            Self::EjabberdArchive => "ejabberd, archive in SQLite",
            Self::Ejabberd => "ejabberd, no archive",
            Self::BareQuic => "bare quinn",
            Self::RawRocks => "raw RocksDB, one node, batches of 4,096",
            Self::OursSmall => "ours at 1,000 conversations",
            Self::OneCore => "one core",
        }
    }
}

/// A figure that is compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Metric {
    /// Messages or deliveries per second.
    Rate,
    /// CPU of servers and clients, µs per message or delivery.
    Cpu,
    /// CPU of the servers alone, µs per message or delivery.
    ServerCpu,
    /// Half took at most this, ms.
    P50,
    /// 99 of 100 took at most this, ms.
    P99,
    /// Calls of fsync per message.
    Flushes,
    /// Server memory of a connection, bytes.
    IdleBytes,
    /// Done by one core of the server in a second.
    PerCore,
    /// The same of our gateway alone, beside a server that is nothing else.
    GatewayPerCore,
    /// CPU of the busiest broker, in percent of one core.
    CorePercent,
    /// Memory of a broker for each replica that is parked, bytes.
    ReplicaBytes,
}

impl Metric {
    /// Its name, with the unit.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rate => "rate/s",
            Self::Cpu => "CPU µs",
            Self::ServerCpu => "server CPU µs",
            Self::P50 => "p50 ms",
            Self::P99 => "p99 ms",
            Self::Flushes => "flushes/message",
            Self::IdleBytes => "bytes/connection",
            Self::PerCore => "per server core and s",
            Self::GatewayPerCore => "per gateway core and s",
            Self::CorePercent => "% of a core, the busiest broker",
            Self::ReplicaBytes => "bytes/parked replica",
        }
    }
}

/// A bound for a ratio of our figure to the peer's.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Limit {
    /// For rates.
    AtLeast(f64),
    /// For costs and latencies.
    AtMost(f64),
}

impl Limit {
    /// Whether a ratio is within it.
    pub fn holds(self, ratio: f64) -> bool {
        match self {
            Self::AtLeast(least) => ratio >= least,
            Self::AtMost(most) => ratio <= most,
        }
    }
}

/// A peer of a work: what it is put under, and the rows that come of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Side {
    /// Who.
    pub against: Against,
    /// What.
    pub load: Load,
    /// The rows.
    pub rows: Vec<Metric>,
    /// The rows that have a limit.
    pub limits: Vec<(Metric, Limit)>,
}

/// One work.
#[derive(Debug, Clone, PartialEq)]
pub struct Work {
    /// For `--only`.
    pub name: &'static str,
    /// What it is.
    pub what: &'static str,
    /// Our data shards.
    pub shards: u32,
    /// How messages come to us.
    pub door: Door,
    /// What we are put under.
    pub load: Load,
    /// Who is beside us.
    pub sides: Vec<Side>,
}

/// Shards of the work that shows what parked ones cost.
const PARKED_SHARDS: u32 = 4_096;
/// The shards of a work without a number of its own, until [`all`] sets them.
const UNSET: u32 = 0;
/// The limits of the works in which we must be no worse than NATS.
const NO_WORSE: [(Metric, Limit); 2] = [(Metric::P50, Limit::AtMost(1.0)), (Metric::Cpu, Limit::AtMost(1.0))];

fn append(conversations: usize, window: usize) -> Load {
    Load::Append { conversations, window }
}

fn work(name: &'static str, what: &'static str, load: Load) -> Work {
    Work { name, what, shards: UNSET, door: Door::Sessions, load, sides: Vec::new() }
}

impl Work {
    /// Adds a peer that gets the same load.
    fn beside(self, against: Against, rows: &[Metric]) -> Self {
        let load = self.load;
        self.beside_under(against, load, rows)
    }

    /// Adds a peer that gets another load.
    fn beside_under(mut self, against: Against, load: Load, rows: &[Metric]) -> Self {
        self.sides.push(Side { against, load, rows: rows.to_vec(), limits: Vec::new() });
        self
    }

    /// Sets the limits beside the peer that was added last.
    fn within(mut self, limits: &[(Metric, Limit)]) -> Self {
        if let Some(side) = self.sides.last_mut() {
            side.limits = limits.to_vec();
        }
        self
    }

    /// Whether `--only` selects it with this name.
    pub(super) fn is_named(&self, name: &str) -> bool {
        self.name == name || name == "steady" && matches!(self.load, Load::Steady { .. })
    }
}

/// All works, in the order of the table. `shards` is for those without a number of their own.
pub fn all(shards: u32) -> Vec<Work> {
    let mut works =
        [one_conversation(), many_conversations(), steady(), deliveries(), xmpp(), baselines(), ourselves()].concat();
    works.iter_mut().filter(|work| work.shards == UNSET).for_each(|work| work.shards = shards);
    works
}

fn one_conversation() -> Vec<Work> {
    use Against::{NatsAlways, NatsDefault, Rabbit, Redis};
    use Metric::{Cpu, Flushes, P50, P99, Rate, ServerCpu};
    vec![
        work("one-1024", "one conversation, window 1,024", append(1, 1_024))
            .beside(NatsAlways, &[Rate, Cpu, P99, Flushes])
            .beside(Rabbit, &[Rate, Cpu, P99]),
        work("one-64", "one conversation, window 64", append(1, 64))
            .beside(NatsAlways, &[Rate, P99, Cpu])
            .within(&[(Rate, Limit::AtLeast(2.0))])
            .beside(NatsDefault, &[Rate])
            .beside(Redis, &[Rate, Cpu, P99]),
        work("one-1", "one conversation, window 1", append(1, 1))
            .beside(NatsAlways, &[P50, P99, Cpu, ServerCpu])
            .within(&NO_WORSE),
    ]
}

fn many_conversations() -> Vec<Work> {
    use Against::{NatsAlways, Rabbit};
    use Metric::{Cpu, Flushes, P99, Rate};
    let many = [Rate, Cpu, Flushes, P99];
    vec![
        work("many-64", "64 conversations, window 1,024", append(64, 1_024))
            .beside(NatsAlways, &many)
            .beside(Rabbit, &[Rate, Cpu]),
        work("many-1000", "1,000 conversations, window 1,024 (64 streams)", append(1_000, 1_024))
            .beside(NatsAlways, &many)
            .within(&[(Rate, Limit::AtLeast(2.5))]),
        work("many-10000", "10,000 conversations, window 1,024 (64 streams)", append(10_000, 1_024))
            .beside(NatsAlways, &many),
        work("many-1", "64 conversations, 1 outstanding each", append(64, 64))
            .beside(NatsAlways, &[Rate, Flushes, Cpu, P99]),
    ]
}

fn steady() -> Vec<Work> {
    use Metric::{Cpu, P50, P99, Rate, ServerCpu};
    let at = |rate_per_s: f64, limit, name, what| {
        work(name, what, Load::Steady { conversations: 10_000, readers: 100, rate_per_s })
            .beside(Against::NatsAlways, &[ServerCpu, Cpu, P50, P99, Rate])
            .within(&[(ServerCpu, Limit::AtMost(limit))])
    };
    vec![
        at(100.0, 0.333, "steady-100", "10,000 conversations, 100 readers with durable cursors, 100 messages/s"),
        at(1_000.0, 0.7, "steady-1000", "10,000 conversations, 100 readers with durable cursors, 1,000 messages/s"),
    ]
}

fn deliveries() -> Vec<Work> {
    use Against::{Ejabberd, EjabberdArchive, NatsAlways, NatsCore, Redis};
    use Metric::{Cpu, P50, P99, Rate, ServerCpu};
    let cursors = Load::Cursors { devices: 100, window: 256 };
    let online = |devices: usize, rate_per_s: f64, name, what| {
        let rate_per_s = Some(rate_per_s);
        let (log, no_log) = (Load::Fanout { devices, rate_per_s }, Load::Broadcast { devices, rate_per_s });
        work(name, what, log)
            .beside(NatsAlways, &[Cpu, ServerCpu, P50, P99])
            .within(&NO_WORSE)
            .beside_under(NatsCore, no_log, &[Cpu, P50, P99])
            .beside_under(Redis, no_log, &[Cpu])
    };
    let flood = |devices: usize, name, what| {
        let rate_per_s = None;
        let (log, no_log) = (Load::Fanout { devices, rate_per_s }, Load::Broadcast { devices, rate_per_s });
        let rows = [Rate, Cpu, P50, P99];
        work(name, what, log).beside(NatsAlways, &rows).beside_under(NatsCore, no_log, &rows)
    };
    vec![
        work("cursors", "deliveries that move durable cursors, 100 devices", cursors).beside(NatsAlways, &[Rate, Cpu]),
        online(100, 200.0, "fanout-100", "online fan-out, 100 devices, 200 messages/s"),
        online(1_000, 20.0, "fanout-1000", "online fan-out, 1,000 devices, 20 messages/s"),
        flood(100, "flood-100", "online fan-out, 100 devices, as fast as it goes, window 16"),
        flood(1_000, "flood-1000", "online fan-out, 1,000 devices, as fast as it goes, window 16"),
        work("chat", "archived 1:1 chat, 100 pairs", Load::Chat { pairs: 100 })
            .beside(EjabberdArchive, &[Rate, Cpu, P99])
            .beside(Ejabberd, &[Rate, Cpu, P99]),
    ]
}

fn xmpp() -> Vec<Work> {
    use Against::{Ejabberd, EjabberdArchive};
    use Metric::{Cpu, IdleBytes, P99, Rate, ServerCpu};
    let chat = work("xmpp-chat", "archived 1:1 chat by XMPP, 100 pairs", Load::Chat { pairs: 100 })
        .beside(EjabberdArchive, &[Rate, Cpu, ServerCpu, P99])
        .within(&[(Rate, Limit::AtLeast(5.0))])
        .beside(Ejabberd, &[Rate, Cpu, P99]);
    let idle = work("xmpp-idle", "idle XMPP connection, 1,000 of them", Load::Idle { connections: 1_000 })
        .beside(Ejabberd, &[IdleBytes])
        .within(&[(IdleBytes, Limit::AtMost(1.0))]);
    [chat, idle].map(|work| Work { door: Door::Xmpp, ..work }).into()
}

fn baselines() -> Vec<Work> {
    use Against::{BareQuic, Ejabberd, Mosquitto, RawRocks, Redis};
    use Metric::{GatewayPerCore, IdleBytes, P50, PerCore, Rate};
    let idle = Load::Idle { connections: 1_000 };
    let (back, new) = (Load::Handshakes { window: 16, back: true }, Load::Handshakes { window: 16, back: false });
    let raw = append(256, 16_384);
    vec![
        work("idle", "idle connection, 1,000 of them", idle)
            .beside(BareQuic, &[IdleBytes])
            .beside(Ejabberd, &[IdleBytes])
            .beside(Redis, &[IdleBytes])
            .beside(Mosquitto, &[IdleBytes]),
        work("handshake", "handshake with authentication of devices that come back, 16 at a time", back)
            .beside(BareQuic, &[PerCore, Rate]),
        work("new-session", "the same of devices that begin a new session, which is committed, 16 at a time", new)
            .beside(BareQuic, &[PerCore, Rate]),
        work(
            "forward",
            "signal (a message that is not kept) through the gateway to one device, one in flight",
            Load::Signals,
        )
        .beside_under(BareQuic, Load::Echo, &[GatewayPerCore, P50]),
        work(
            "committed",
            "message through the gateway to one device, one in flight, committed on the way",
            Load::Chat { pairs: 1 },
        )
        .beside_under(BareQuic, Load::Echo, &[GatewayPerCore, P50]),
        Work {
            shards: 64,
            door: Door::Api,
            ..work(
                "raw-api",
                "committed messages through the gRPC send stream, 256 conversations, 64 outstanding each",
                raw,
            )
            .beside_under(RawRocks, Load::Raw, &[Rate])
        },
        Work {
            shards: 64,
            ..work(
                "raw-sdk",
                "committed messages through the SDK with TLS, 256 conversations, 64 outstanding each",
                raw,
            )
            .beside_under(RawRocks, Load::Raw, &[Rate])
        },
    ]
}

/// Ourselves beside ourselves.
fn ourselves() -> Vec<Work> {
    use Against::{OneCore, OursSmall};
    use Metric::{CorePercent, Cpu, P99, Rate, ReplicaBytes};
    let spread = |conversations| Load::Spread { conversations, devices: 200, window: 1_024 };
    let (large, small) = (spread(1_000_000), spread(1_000));
    vec![
        work("growth", "1,000,000 conversations of 200 devices, window 1,024", large).beside_under(
            OursSmall,
            small,
            &[P99, Cpu, Rate],
        ),
        Work {
            shards: PARKED_SHARDS,
            ..work("parked", "a cluster in which nothing happens, all its shards parked", Load::Parked)
                .beside(OneCore, &[CorePercent, ReplicaBytes])
        },
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_short_and_each_its_own() {
        let mut names: Vec<_> = all(16).iter().map(|work| work.name).collect();
        assert!(names.iter().all(|name| name.len() <= 12 && !name.contains(' ')));
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count);
    }

    #[test]
    fn each_limit_has_a_row() {
        for side in all(16).iter().flat_map(|work| &work.sides) {
            assert!(side.limits.iter().all(|(metric, _)| side.rows.contains(metric)), "{side:?}");
        }
    }
}
