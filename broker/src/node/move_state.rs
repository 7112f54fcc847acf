//! State that the replica mover (`cluster/moves.rs`) shares with the admin API.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
};

use stentor_proto::ids::BrokerId;
use tokio::{sync::Notify, time::Instant};

/// What an operator asks of the planner.
#[derive(Default)]
pub(crate) struct Moves {
    pub(crate) look: Notify,
    /// Leaders are to be spread evenly.
    pub(crate) leaders: AtomicBool,
    pub(crate) silence: parking_lot::Mutex<Silence>,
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

/// Which brokers do not answer, and since when.
#[derive(Default)]
pub(crate) struct Silence {
    pub(crate) since: BTreeMap<BrokerId, Instant>,
    /// When one of them was back.
    pub(crate) back: Option<Instant>,
}
