//! How many bytes each app has, and which commands are refused because of an app's storage quota.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed},
};

use parking_lot::RwLock;
use stentor_engine::space::adds_data;
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{Command, command::Op},
};
use tokio::{sync::Mutex, time::Instant};

use super::{Node, meta_view::MetaView};

/// The rounds of measurements in which an app takes part after a command.
const ACTIVE_ROUNDS: u8 = 30;

/// One app's bytes in the cluster. A shard without a leader keeps its last report.
#[derive(Default)]
pub(crate) struct Reported {
    pub(crate) shards: BTreeMap<u32, u64>,
    pub(crate) total: u64,
    active_rounds: AtomicU8,
}

impl Reported {
    pub(crate) fn mark_active(&self) {
        self.active_rounds.store(ACTIVE_ROUNDS, Relaxed);
    }

    /// Counts one round, and returns whether the app is active in it.
    pub(crate) fn take_round(&self) -> bool {
        self.active_rounds.fetch_update(Relaxed, Relaxed, |rounds| rounds.checked_sub(1)).is_ok()
    }
}

/// An app's bytes in one replica of this broker.
pub(crate) struct Measured {
    pub(crate) bytes: u64,
    pub(crate) valid_until: Instant,
    /// The end of the shard's slots at the time. A split ends the validity.
    pub(crate) end_slot: u16,
}

/// The storage use of apps, by their names.
#[derive(Default)]
pub(crate) struct AppBytes {
    pub(crate) reported: RwLock<BTreeMap<String, Reported>>,
    /// The number of apps in the last round.
    pub(crate) round_apps: AtomicUsize,
    /// Held during a measurement, so that only one runs at a time.
    pub(crate) measured: Mutex<BTreeMap<String, BTreeMap<ShardId, Measured>>>,
}

/// An app's storage quota; 0: unlimited.
pub(crate) fn quota_bytes(view: &MetaView, app: &AppId) -> u64 {
    view.keys.config(app).limits.as_ref().map_or(0, |limits| limits.storage_bytes)
}

/// Whether a command is refused with `STORAGE_QUOTA`. The restore of a cluster or an app is exempt.
pub(crate) fn refuses(node: &Node, command: &Command) -> bool {
    let name = str::from_utf8(&command.app).unwrap_or_default();
    let used = node.app_bytes.reported.read().get(name).inspect(|app| app.mark_active()).map_or(0, |app| app.total);
    let upload = if let Some(Op::CreateFile(create)) = &command.op { create.file.as_deref() } else { None };
    let used = used.saturating_add(upload.map_or(0, |file| file.size));
    if used == 0 || !adds_data(command) {
        return false;
    }
    let (Some(view), Ok(app)) = (node.meta.view(), AppId::new(&command.app)) else { return false };
    let quota = quota_bytes(&view, &app);
    // An upload must fit as a whole and leave the last tenth free, so that files cannot stop everybody's messages.
    let limit = if upload.is_some() { quota - quota / 10 } else { quota };
    !view.is_restoring(&command.app) && (1..=used).contains(&limit)
}
