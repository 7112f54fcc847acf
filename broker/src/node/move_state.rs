//! State that the replica mover (`cluster/placement/moves.rs`) shares with the admin API.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
};

use stentor_proto::ids::{BrokerId, ShardId};
use tokio::{sync::Notify, time::Instant};

/// What an operator asks of the planner.
#[derive(Default)]
pub(crate) struct Moves {
    pub(crate) look: Notify,
    /// Leaders are to be spread evenly.
    pub(crate) leaders: AtomicBool,
    pub(crate) silence: parking_lot::Mutex<Silence>,
    pub(crate) usage: parking_lot::Mutex<UsageReports>,
    /// The standby region's lag in each shard that is led here, if it is known.
    pub(crate) standby_lags_ms: parking_lot::Mutex<BTreeMap<ShardId, u64>>,
    /// It was looked whether the configuration lacks brokers.
    pub(crate) warned: AtomicBool,
    /// Held by an operator's change until it shows, so that the next one counts on it.
    pub(crate) changing: tokio::sync::Mutex<()>,
}

impl Moves {
    /// The leaders are spread anew, and it is not waited for the next look.
    pub(crate) fn hurry(&self) {
        self.leaders.store(true, Ordering::Relaxed);
        self.look.notify_one();
    }
}

/// What the brokers have reported about their disks (`cluster/placement/usage.rs`).
#[derive(Default)]
pub(crate) struct UsageReports {
    pub(crate) collected: Option<Instant>,
    pub(crate) brokers: BTreeMap<BrokerId, BrokerUsage>,
    /// The number of slots that each shard had when the sizes were last used.
    pub(crate) widths: BTreeMap<ShardId, u32>,
}

#[derive(Default)]
pub(crate) struct BrokerUsage {
    /// Bytes of each replica that has data.
    pub(crate) sizes: BTreeMap<ShardId, u64>,
    /// Recent values of the bytes of replicas that it can hold.
    pub(crate) capacities: Vec<(Instant, u64)>,
}

/// Which brokers do not answer, and since when.
#[derive(Default)]
pub(crate) struct Silence {
    pub(crate) since: BTreeMap<BrokerId, Instant>,
    /// How many brokers would step down.
    pub(crate) unfit: usize,
    /// When one of either kind was back.
    pub(crate) back: Option<Instant>,
}
