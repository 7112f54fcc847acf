//! How many bytes each app has, and which commands are refused because of an app's storage quota.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU8, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::future::join_all;
use parking_lot::{Mutex, RwLock};
use stentor_engine::{
    command::adds_data,
    conversation::files::quota::{FileBytes, Quotas},
};
use stentor_proto::{
    ids::{AppId, BrokerId, META_SHARD, ShardId},
    internal::{
        Command, DiskUsageRequest, DiskUsageResponse, ShardFiles, ShardPlacement, UploadUsage, command::Op,
        peer_client::PeerClient,
    },
};
use stentor_queue::{QueueLimits, WorkQueue};
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};

use super::{Node, meta_view::MetaView};
use crate::replica::shard::HostedShard;

/// The rounds of measurements in which an app takes part after a command.
const ACTIVE_ROUNDS: u8 = 30;
/// Users whose file sizes a broker reports in each round, divided among its shards. Others use them while it is silent.
const TOP_USERS: usize = 1_024;
/// How long uploads wait for the first measurement of a shard.
pub(crate) const MEASUREMENT_WAIT: Duration = Duration::from_secs(2);
/// Uploads whose quota is being checked.
const ADMISSIONS: QueueLimits =
    QueueLimits { capacity: 512, per_app: 256, per_user: 8, waiting: 4_096, waiting_per_user: 256 };

/// One app's bytes in the cluster. A shard that nobody reports keeps its last known figures.
#[derive(Default)]
pub(crate) struct Reported {
    pub(crate) shards: BTreeMap<u32, Totals>,
    pub(crate) totals: Totals,
    /// The sizes of users' files in each shard: the top users of its last round, and the uploaders since.
    users: BTreeMap<u32, BTreeMap<String, u64>>,
    active_rounds: AtomicU8,
}

impl Reported {
    /// Takes the brokers' reports for a round, or for one uploader.
    pub(crate) fn update(
        &mut self,
        placement: &[ShardPlacement],
        reports: Vec<DiskUsageResponse>,
        uploader: Option<&str>,
    ) {
        let mut reported = BTreeMap::<u32, Totals>::new();
        for mut report in reports {
            for (shard, bytes) in report.replica_bytes {
                // A deposed leader can still report the shard, without the latest uploads.
                if reported.get(&shard).is_some_and(|other| other.bytes > bytes) {
                    continue;
                }
                let files = report.files.remove(&shard).unwrap_or_default();
                reported.insert(shard, Totals { bytes, file_bytes: files.bytes });
                let users = self.users.entry(shard).or_default();
                if let Some(user) = uploader {
                    users.remove(user);
                } else {
                    users.clear();
                }
                users.extend(files.users);
            }
        }
        add_reports(&mut self.shards, placement, reported);
        self.totals = self.shards.values().fold(Totals::default(), |sum, it| Totals {
            bytes: sum.bytes.saturating_add(it.bytes),
            file_bytes: sum.file_bytes.saturating_add(it.file_bytes),
        });
    }

    pub(crate) fn user_bytes(&self, user: &str) -> u64 {
        self.shards.keys().filter_map(|shard| self.users.get(shard)?.get(user).copied()).fold(0, u64::saturating_add)
    }

    pub(crate) fn mark_active(&self) {
        self.active_rounds.store(ACTIVE_ROUNDS, Relaxed);
    }

    /// Counts one round, and returns whether the app is active in it.
    pub(crate) fn take_round(&self) -> bool {
        self.active_rounds.try_update(Relaxed, Relaxed, |rounds| rounds.checked_sub(1)).is_ok()
    }
}

/// Measured bytes, and the part of them that is files.
#[derive(Clone, Copy, Default)]
pub(crate) struct Totals {
    pub(crate) bytes: u64,
    pub(crate) file_bytes: u64,
}

/// Takes a round's reports. The child of a split counts only once its parent has been measured without it: the child must be
/// in the placement from before the round, and the parent must have answered in it.
fn add_reports<T: Copy>(known: &mut BTreeMap<u32, T>, placement: &[ShardPlacement], reports: BTreeMap<u32, T>) {
    for ShardPlacement { shard, parent, .. } in placement {
        let is_in_parent = known.contains_key(parent) && !reports.contains_key(parent) && !known.contains_key(shard);
        known.extend(reports.get(shard).filter(|_| !is_in_parent).map(|bytes| (*shard, *bytes)));
    }
}

/// What a measurement depends on. An election, a split or a new quota for users makes it void.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Basis {
    term: u64,
    end_slot: u16,
    pub(crate) by_user: bool,
}

impl Basis {
    pub(crate) fn of(node: &Node, app: &str, hosted: &HostedShard) -> Self {
        let by_user =
            node.meta.view().zip(AppId::new(app).ok()).is_some_and(|(view, app)| quotas(&view, &app).user_bytes > 0);
        Self { term: hosted.leadership().term, end_slot: hosted.slots().end, by_user }
    }
}

/// An app's bytes in one replica of this broker.
pub(crate) struct Measured {
    pub(crate) row_bytes: u64,
    pub(crate) files: FileBytes,
    pub(crate) top_users: Vec<String>,
    pub(crate) valid_until: Instant,
    /// From then on, the removal of an upload makes it void. `None` if it takes too long to repeat while uploads wait.
    pub(crate) repeatable_at: Option<Instant>,
    pub(crate) basis: Basis,
}

/// An app's bytes in the shards that this broker leads. An upload moves from `reserved` through `added` to `measured`.
#[derive(Default)]
pub(crate) struct Account {
    pub(crate) reserved: FileBytes,
    pub(crate) added: BTreeMap<ShardId, FileBytes>,
    pub(crate) measured: BTreeMap<ShardId, Measured>,
    /// Since when uploads wait for a missing measurement.
    awaited: BTreeMap<ShardId, (Basis, Instant)>,
}

impl Account {
    pub(crate) fn current(&self, shard: ShardId, basis: Basis) -> Option<&Measured> {
        self.measured.get(&shard).filter(|measured| measured.basis == basis)
    }

    /// What is known without a new measurement. For an uploader, it starts the missing ones.
    pub(crate) fn report(&mut self, node: &Node, app: &str, uploader: Option<&str>) -> DiskUsageResponse {
        let (user, led, nothing) = (uploader.unwrap_or_default(), led_shards(node), FileBytes::default());
        let (reserved_bytes, user_reserved_bytes) = (self.reserved.total(), self.reserved.of(user));
        let mut usage = UploadUsage { reserved_bytes, user_reserved_bytes, ..UploadUsage::default() };
        let mut report = DiskUsageResponse::default();
        for hosted in &led {
            let (shard, basis) = (hosted.shard, Basis::of(node, app, hosted));
            let added = self.added.get(&shard).unwrap_or(&nothing);
            let Some(Measured { row_bytes, files, top_users, .. }) = self.current(shard, basis) else {
                usage.added_bytes = usage.added_bytes.saturating_add(added.total());
                usage.user_bytes = usage.user_bytes.saturating_add(added.of(user));
                usage.is_measuring |= uploader.is_some() && self.awaits(shard, basis);
                continue;
            };
            let users = match uploader {
                _ if !basis.by_user => Vec::new(),
                Some(user) => vec![user.to_owned()],
                None => [top_users.clone(), added.top_users(top_users_per_shard(led.len()))].concat(),
            };
            let users = users.into_iter().filter_map(|user| {
                let bytes = files.of(&user).saturating_add(added.of(&user));
                (bytes > 0).then_some((user, bytes))
            });
            let bytes = files.total().saturating_add(added.total());
            report.replica_bytes.insert(shard.0, row_bytes.saturating_add(bytes));
            report.files.insert(shard.0, ShardFiles { bytes, users: users.collect() });
        }
        if usage.is_measuring {
            node.app_bytes.urgent.lock().insert(app.to_owned());
            node.app_bytes.has_urgent.notify_one();
        }
        DiskUsageResponse { uploads: Some(usage), ..report }
    }

    /// Whether a missing measurement is still worth waiting for. A slow or failing one must not delay every upload.
    fn awaits(&mut self, shard: ShardId, basis: Basis) -> bool {
        let since = self.awaited.get(&shard).filter(|it| it.0 == basis).map_or_else(Instant::now, |it| it.1);
        self.awaited.insert(shard, (basis, since));
        since.elapsed() < MEASUREMENT_WAIT
    }
}

pub(crate) fn top_users_per_shard(led_shards: usize) -> usize {
    TOP_USERS.div_ceil(led_shards.max(1))
}

/// Lets the next upload measure the shard again, so that it can use the space of a cancelled one.
pub(crate) fn note_removed_upload(node: &Node, app: &[u8], shard: ShardId) {
    let account = node.app_bytes.accounts.lock().get(str::from_utf8(app).unwrap_or_default()).cloned();
    let Some(account) = account else { return };
    let mut account = account.lock();
    if account.measured.get(&shard).and_then(|it| it.repeatable_at).is_some_and(|at| at <= Instant::now()) {
        account.measured.remove(&shard);
        account.awaited.remove(&shard);
    }
}

/// Answers another broker that admits an upload.
pub(crate) fn report_for_upload(node: &Node, app: &str, user: &str) -> DiskUsageResponse {
    // The rounds then keep the figures fresh, in case that broker falls silent.
    if let Some(reported) = node.app_bytes.reported.read().get(app) {
        reported.mark_active();
    }
    node.app_bytes.account(app).lock().report(node, app, Some(user))
}

/// The storage use of apps, by their names.
pub(crate) struct AppBytes {
    pub(crate) reported: RwLock<BTreeMap<String, Reported>>,
    pub(crate) accounts: Mutex<BTreeMap<String, Arc<Mutex<Account>>>>,
    /// The number of apps in the last round.
    pub(crate) round_apps: AtomicUsize,
    /// Held during a measurement, so that only one runs at a time.
    pub(crate) measuring: tokio::sync::Mutex<()>,
    /// Apps whose uploads wait for a measurement.
    pub(crate) urgent: Mutex<BTreeSet<String>>,
    pub(crate) has_urgent: Notify,
    pub(crate) admissions: WorkQueue,
    /// Brokers that let an upload's request time out. Uploads skip them until they answer in a round.
    silent: Mutex<BTreeSet<BrokerId>>,
}

impl Default for AppBytes {
    fn default() -> Self {
        Self {
            reported: RwLock::default(),
            accounts: Mutex::default(),
            round_apps: AtomicUsize::default(),
            measuring: tokio::sync::Mutex::default(),
            urgent: Mutex::default(),
            has_urgent: Notify::new(),
            admissions: WorkQueue::new("uploads", ADMISSIONS),
            silent: Mutex::default(),
        }
    }
}

impl AppBytes {
    pub(crate) fn account(&self, app: &str) -> Arc<Mutex<Account>> {
        self.accounts.lock().entry(app.to_owned()).or_default().clone()
    }
}

/// The data shards that this broker leads.
pub(crate) fn led_shards(node: &Node) -> Vec<Arc<HostedShard>> {
    let mut led = node.replicas.all().to_vec();
    led.retain(|hosted| hosted.shard != META_SHARD && hosted.leadership().leads);
    led
}

/// The reports of the other brokers that answer in time.
pub(crate) async fn ask_peers(node: &Node, request: DiskUsageRequest, within: Duration) -> Vec<DiskUsageResponse> {
    let (silent, is_upload) = (&node.app_bytes.silent, request.uploader.is_some());
    let mut asked = Vec::new();
    for peer in node.links.peers() {
        let is_skipped = !node.links.reaches(peer) || is_upload && silent.lock().contains(&peer);
        let Some(channel) = node.links.channel(peer).filter(|_| !is_skipped) else { continue };
        let (mut client, request) = (PeerClient::new(channel), request.clone());
        asked.push(async move {
            let answer = timeout(within, client.disk_usage(request)).await;
            if is_upload && answer.is_err() {
                silent.lock().insert(peer);
            }
            let report = answer.ok()?.ok()?.into_inner();
            silent.lock().remove(&peer);
            Some(report)
        });
    }
    join_all(asked).await.into_iter().flatten().collect()
}

pub(crate) fn quotas(view: &MetaView, app: &AppId) -> Quotas {
    Quotas::of(&view.keys.config(app))
}

/// Whether a command is refused with `STORAGE_QUOTA`. The restore of a cluster or an app is exempt, and `uploads.rs` judges
/// uploads.
pub(crate) fn refuses(node: &Node, command: &Command) -> bool {
    let name = str::from_utf8(&command.app).unwrap_or_default();
    let used = node.app_bytes.reported.read().get(name).inspect(|app| app.mark_active()).map(|app| app.totals);
    let Some(used) = used.filter(|_| adds_data(command) && !matches!(command.op, Some(Op::CreateFile(_)))) else {
        return false;
    };
    let (Some(view), Ok(app)) = (node.meta.view(), AppId::new(&command.app)) else { return false };
    !view.is_restoring(&command.app) && quotas(&view, &app).is_full(used.bytes, used.file_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_shard_counts_with_its_last_known_figures() {
        let placement = [1, 2].map(|shard| ShardPlacement { shard, ..Default::default() });
        let report = |shard: u32, bytes: u64, user: &str| DiskUsageResponse {
            replica_bytes: [(shard, bytes + 1)].into(),
            files: [(shard, ShardFiles { bytes, users: [(user.to_owned(), bytes / 2)].into() })].into(),
            ..Default::default()
        };
        let mut known = Reported::default();
        known.update(&placement, vec![report(1, 100, "ann"), report(2, 20, "ann")], None);
        known.update(&placement, vec![report(2, 40, "bob"), report(2, 30, "bob")], Some("bob"));
        assert_eq!([known.totals.bytes, known.user_bytes("ann"), known.user_bytes("bob")], [142, 60, 20]);
        known.update(&placement, vec![report(2, 10, "bob")], None);
        assert_eq!([known.totals.file_bytes, known.user_bytes("ann"), known.user_bytes("bob")], [110, 50, 5]);
    }

    #[test]
    fn uploads_wait_once_in_each_term_for_a_measurement() {
        let (mut account, basis) = (Account::default(), Basis { term: 1, end_slot: 1, by_user: false });
        account.awaited.insert(ShardId(1), (basis, Instant::now() - MEASUREMENT_WAIT));
        assert!(!account.awaits(ShardId(1), basis) && account.awaits(ShardId(1), Basis { term: 2, ..basis }));
    }

    #[test]
    fn the_bytes_of_a_child_are_never_counted_twice() {
        let placement = [(1, 0), (2, 1)].map(|(shard, parent)| ShardPlacement { shard, parent, ..Default::default() });
        let mut known = BTreeMap::new();
        add_reports(&mut known, &placement[..1], [(1, 100), (2, 40)].into());
        add_reports(&mut known, &placement, [(2, 40)].into());
        assert_eq!(known, [(1, 100)].into());
        add_reports(&mut known, &placement, [(1, 60), (2, 40)].into());
        add_reports(&mut known, &placement, [(2, 45)].into());
        assert_eq!(known, [(1, 60), (2, 45)].into());
    }
}
