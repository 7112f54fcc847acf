//! This broker's latest snapshot of the meta shard: cluster, placement, brokers and apps.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use stentor_control::membership::Goal;
use stentor_engine::{
    meta::{access::journal, find_suspension, numbers},
    placement::SlotMap,
    rescue::{Fences, unknown_fence},
};
use stentor_proto::{
    Bytes,
    ids::{ApplyLevel, BrokerId, Incarnation, META_SHARD, ReplicaId, ShardId},
    internal::{
        AccessJournalRow, AutoSplitState, BrokerInfo, BrokerRow, BrokerState, LeaderHint, Lineage, LostChanges,
        PlacementRow, PlacementView,
    },
    reason::Reason,
    v1::{Refusal, Regions, Safeguards, Suspension},
};
use stentor_transport::{
    token::Keys,
    view::{Settings, SharedMap, Snapshot},
};
use tokio::sync::watch;

use crate::{base::text, replica::replicas::Replicas};

/// What the cluster knows of a broker.
#[derive(Debug, Clone, Default)]
pub(crate) struct Known {
    /// The number of its directory; 0: it has none yet.
    pub(crate) current: Incarnation,
    /// The last one given.
    given: Incarnation,
    zone: String,
    region: String,
    /// Empty until its first directory has joined.
    pub(crate) name: String,
    /// The peer address that it has announced.
    pub(crate) peer: String,
    /// Directories up to this one are fenced.
    pub(crate) fenced: Incarnation,
    pub(crate) state: BrokerState,
}

/// One picture of the meta shard.
#[derive(Clone, Default)]
pub(crate) struct MetaView {
    pub(crate) cluster_id: String,
    pub(crate) placement: Arc<PlacementRow>,
    pub(crate) slots: Arc<SlotMap>,
    pub(crate) brokers: Vec<BrokerInfo>,
    /// What the cluster knows of each broker, of removed ones too.
    pub(crate) known: BTreeMap<BrokerId, Known>,
    /// Brokers without a vote in the meta shard: they get a copy.
    pub(crate) followers: Vec<ReplicaId>,
    /// The names of brokers that were removed.
    pub(crate) removed: BTreeSet<String>,
    pub(crate) settings: Settings,
    /// The decoded `settings`.
    pub(crate) keys: Arc<Keys>,
    /// The rules that the cluster follows.
    pub(crate) level: ApplyLevel,
    /// The level of the release that founded the cluster; 0: one before 0.3.0.
    pub(crate) founded_level: u32,
    /// Tells the cluster from another one with the same id.
    pub(crate) instance: u64,
    /// The stricter rules that are on.
    pub(crate) safeguards: Safeguards,
    /// The roles of the regions.
    pub(crate) regions: Regions,
    /// How often a standby region was promoted.
    pub(crate) promotions: u32,
    /// The settings of automatic splits.
    pub(crate) auto_split: AutoSplitState,
    /// What nodes gossip is sealed with these, the newest first.
    pub(crate) gossip_keys: Vec<Bytes>,
    /// When the newest complete backup was begun; 0: there is none.
    pub(crate) backup_ms: u64,
    /// Which backups are this cluster's.
    pub(crate) lineage: Option<Lineage>,
    /// The source of an unfinished restore; 0: none.
    pub(crate) restoring: u64,
    /// The same for single apps.
    pub(crate) restoring_apps: BTreeMap<String, u64>,
    /// The apps with a write freeze.
    pub(crate) frozen_apps: BTreeSet<String>,
    /// Of this shard's log, that the picture shows at least.
    pub(crate) position: u64,
    /// The number of completed rescues.
    pub(crate) rescues: u32,
    /// What the latest one may have lost.
    pub(crate) lost: Option<LostChanges>,
    /// The age in ms at which events are removed, by app.
    pub(crate) retentions: SharedMap<Bytes, u64>,
    /// The latest changes of revocations and suspensions.
    pub(crate) access: Arc<AccessJournalRow>,
    /// The old lists that are not migrated into rows yet, by app, each ordered by user. Some may have ended.
    pub(crate) suspensions: SharedMap<Arc<str>, Arc<Vec<Suspension>>>,
}

impl MetaView {
    /// The retention of an app; 0: it has none.
    pub(crate) fn retention_ms(&self, app: &[u8]) -> u64 {
        self.retentions.get(app).copied().unwrap_or_default()
    }

    /// Rises with each change of a revocation or suspension. It jumps after a rescue, which can lose changes.
    pub(crate) fn access_head(&self) -> u64 {
        self.access.head + (u64::from(self.rescues) << 40)
    }

    /// The changes after an earlier [`Self::access_head`], as far as they are kept.
    pub(crate) fn access_after(&self, head: u64) -> AccessJournalRow {
        let stored_head = head.saturating_sub(self.access_head() - self.access.head);
        AccessJournalRow { head: self.access_head(), ..journal::after(&self.access, stored_head) }
    }

    /// A user's suspension in an old list, if it is in force.
    pub(crate) fn suspension(&self, app: &str, user: &str, now_ms: u64) -> Option<&Suspension> {
        find_suspension(self.suspensions.get(app)?.as_slice(), user, now_ms)
    }

    /// Whether a restore of the cluster or of this app is unfinished.
    pub(crate) fn is_restoring(&self, app: &[u8]) -> bool {
        self.restoring != 0 || str::from_utf8(app).is_ok_and(|app| self.restoring_apps.contains_key(app))
    }

    /// Whether an app's background work waits, because of a restore or a freeze.
    pub(crate) fn is_paused(&self, app: &[u8]) -> bool {
        self.is_restoring(app) || str::from_utf8(app).is_ok_and(|app| self.frozen_apps.contains(app))
    }

    /// The placement's version, that fences callers.
    pub(crate) fn version(&self) -> u64 {
        self.placement.version
    }

    /// A broker's name; its number where it has none.
    pub(crate) fn broker_name(&self, broker: BrokerId) -> String {
        let known = self.brokers.iter().find(|b| b.broker == broker.0);
        known.map_or_else(|| format!("broker {broker}"), |b| b.name.clone())
    }

    /// The number of a broker's directory; 0 for an unknown broker.
    pub(crate) fn incarnation(&self, broker: BrokerId) -> Incarnation {
        self.known.get(&broker).map_or(Incarnation(0), |known| known.current)
    }

    /// The last number given to a directory of a broker; 0 for an unknown broker.
    pub(crate) fn given(&self, broker: BrokerId) -> Incarnation {
        self.known.get(&broker).map_or(Incarnation(0), |known| known.given)
    }

    /// In which zone a broker stands; empty: nobody has said.
    pub(crate) fn zone(&self, broker: BrokerId) -> &str {
        self.known.get(&broker).map_or("", |known| &known.zone)
    }

    /// A broker's region; empty: unknown.
    pub(crate) fn region(&self, broker: BrokerId) -> &str {
        self.known.get(&broker).map_or("", |known| &known.region)
    }

    /// Whether a broker is in the standby region.
    pub(crate) fn is_standby(&self, broker: BrokerId) -> bool {
        !self.regions.standby.is_empty() && self.region(broker) == self.regions.standby
    }

    /// Whether a broker gets replicas.
    pub(crate) fn state(&self, broker: BrokerId) -> BrokerState {
        self.known.get(&broker).map_or(BrokerState::Unspecified, |known| known.state)
    }

    /// The broker of a name.
    pub(crate) fn find(&self, name: &str) -> Result<BrokerId, Refusal> {
        let known = self.brokers.iter().find(|broker| broker.name == name).map(|broker| BrokerId(broker.broker));
        known.ok_or_else(|| Reason::UnknownBroker.with(format!("the cluster has no broker `{name}`")))
    }

    /// Who is to have a shard.
    pub(crate) fn goal(&self, shard: ShardId) -> Goal<'_> {
        let followers = if shard == META_SHARD { &self.followers } else { self.slots.standbys(shard) };
        Goal { placed: self.slots.replicas(shard), followers }
    }

    /// Whether a broker is to have a replica of a shard.
    pub(crate) fn is_placed(&self, shard: ShardId, broker: BrokerId) -> bool {
        let Goal { placed, followers } = self.goal(shard);
        placed.iter().chain(followers).any(|replica| replica.broker == broker)
    }

    /// Whether the cluster has removed this directory's broker since.
    pub(crate) fn is_removed(&self, replica: ReplicaId) -> bool {
        self.state(replica.broker) == BrokerState::Removed && self.incarnation(replica.broker) == replica.incarnation
    }

    /// Whether the cluster wants another directory in this one's place. As long as a shard's members have it, it is needed
    /// there all the same.
    pub(crate) fn is_replaced(&self, replica: ReplicaId) -> bool {
        self.incarnation(replica.broker) > replica.incarnation
    }

    /// Whether a directory has joined in entries that a rescue has lost.
    pub(crate) fn has_lost_join(&self, id: ReplicaId) -> bool {
        let is_early = |upto| (Incarnation(1)..=upto).contains(&id.incarnation);
        !self.known.contains_key(&id.broker) && unknown_fence(self.rescues, self.level).is_some_and(is_early)
    }

    /// The fences of all completed rescues.
    pub(crate) fn fences(&self) -> Fences {
        let mut fences = Fences::default();
        self.known.iter().for_each(|(&broker, known)| fences.add(ReplicaId { broker, incarnation: known.fenced }));
        fences
    }

    /// As gateways get it.
    pub(crate) fn snapshot(&self, leaders: Vec<LeaderHint>) -> Snapshot {
        let (placement, settings) = (self.placement.clone(), self.settings.clone());
        Snapshot { head: self.head(), placement, leaders: Arc::new(leaders), settings }
    }

    fn head(&self) -> PlacementView {
        PlacementView {
            cluster_id: self.cluster_id.clone(),
            brokers: self.brokers.clone(),
            level: self.level.0,
            gossip_keys: self.gossip_keys.clone(),
            // Gateways ignore lower positions, and may have seen some that a rescue has lost.
            position: self.position + (u64::from(self.rescues) << 40),
            safeguards: Some(self.safeguards),
            standby_region: self.regions.standby.clone(),
            promotions: self.promotions,
            instance: if self.restoring == 0 { self.instance } else { 0 },
            ..PlacementView::default()
        }
    }
}

/// The latest picture; `None` until the cluster is made and this broker has heard of it.
#[derive(Default)]
pub(crate) struct Meta(watch::Sender<Option<Arc<MetaView>>>);

impl Meta {
    pub(crate) fn view(&self) -> Option<Arc<MetaView>> {
        self.0.borrow().clone()
    }

    /// Whether a restore is unfinished. Background work waits meanwhile, so that the rows can be compared with the backup.
    pub(crate) fn is_restoring(&self) -> bool {
        self.0.borrow().as_ref().is_some_and(|view| view.restoring != 0)
    }

    /// See [`MetaView::is_paused`].
    pub(crate) fn is_paused(&self, app: &[u8]) -> bool {
        self.0.borrow().as_ref().is_some_and(|view| view.is_paused(app))
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Option<Arc<MetaView>>> {
        self.0.subscribe()
    }

    pub(crate) fn publish(&self, view: MetaView) {
        self.0.send_replace(Some(Arc::new(view)));
    }
}

impl Known {
    pub(crate) fn of(row: &BrokerRow) -> Self {
        let (current, given) = numbers(row);
        let state = BrokerState::try_from(row.state).unwrap_or_default();
        let name = row.broker.as_ref().map(|put| text(&put.name)).unwrap_or_default();
        Self {
            current: Incarnation(current),
            given: Incarnation(given),
            zone: text(&row.zone),
            region: row.region.clone(),
            name,
            peer: row.broker.as_ref().map(|put| text(&put.peer)).unwrap_or_default(),
            fenced: Incarnation(row.fenced),
            state,
        }
    }
}

/// Who leads which shard, as far as this broker's replicas know.
pub(crate) fn leader_hints(replicas: &Replicas) -> Vec<LeaderHint> {
    let all = replicas.all();
    let hints = all.iter().filter_map(|hosted| {
        let known = hosted.leadership();
        let broker = known.leader?.broker.0;
        Some(LeaderHint { shard: hosted.shard.0, broker, term: known.term })
    });
    hints.collect()
}
