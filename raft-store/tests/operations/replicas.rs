//! Four replicas that get the same entries: one writes checkpoints, one never does, one restarts, and one installs
//! snapshots. They share nothing but snapshots.

use std::{collections::BTreeMap, ops::Range, path::Path, sync::Arc};

use openraft::{
    EntryPayload, RaftSnapshotBuilder,
    storage::{RaftLogStorage, RaftStateMachine},
};
use parking_lot::Mutex;
use stentor_engine::{
    access::View,
    apply,
    effect::{Applied, Outcome},
    key::{Entity, RowKey},
    rows::Row,
    task::{Task, TaskKind},
};
use stentor_proto::{
    Bytes,
    bundle::Builder,
    ids::{Seq, ShardId, StampMs},
    internal::{Command, command::Op},
    record,
};
use stentor_raft_store::{
    ApplyHook, ReplicaReport, ShardReader, Store, StoreConfig,
    log::wire::log_id,
    machine::Checkpoint,
    open_in_memory,
    types::{BundleBytes, RaftLogEntry, RaftLogId},
};

use super::{
    draw::{CONVERSATIONS, DEVICES, Then, USERS},
    naive::Conversation,
    seen::APP,
};
use crate::support::{Place, Replica, SLOTS, config, open, payload_at, pending_tasks, received};

/// So little that rows leave the memory and come back.
const CACHE_BYTES: usize = 16 * 1024;

/// What came of each entry where it was applied first. Everywhere else, and again after a restart, it must be the same.
#[derive(Default)]
struct Told(Mutex<BTreeMap<u64, Applied>>, Mutex<Option<u64>>);

impl ApplyHook for Told {
    fn applied(&self, _: ShardId, log_id: RaftLogId, applied: &mut Applied) {
        let mut told = self.0.lock();
        if told.entry(log_id.index).or_insert_with(|| applied.clone()) != applied {
            self.1.lock().get_or_insert(log_id.index);
        }
    }
}

/// Everything that a replica answers.
#[derive(PartialEq)]
struct State {
    report: ReplicaReport,
    rows: BTreeMap<RowKey, Row>,
    events: Vec<Vec<Bytes>>,
}

struct One {
    place: Place,
    slots: Range<u16>,
    /// `None` between two lives.
    life: Option<(Arc<Store>, Replica)>,
    /// So many entries have come to it.
    entries: usize,
    cut: Option<Checkpoint>,
}

pub(super) struct Replicas {
    told: Arc<Told>,
    log: Vec<RaftLogEntry>,
    checkpoints: One,
    plain: One,
    restarts: One,
    snapshots: One,
}

impl One {
    async fn new(place: Place, slots: Range<u16>, told: &Arc<Told>) -> Self {
        let mut one = Self { place, slots, life: None, entries: 0, cut: None };
        one.begin(told).await;
        one
    }

    async fn begin(&mut self, told: &Arc<Told>) {
        let small = |dir: &Path| StoreConfig { cache_bytes: CACHE_BYTES, ..config(dir) };
        let store = match &self.place {
            Place::Real(dir) => open(small(dir.path()), told.clone()),
            Place::Twin(disk) => open_in_memory(small(Path::new("/data")), disk, told.clone()),
        };
        let store = store.unwrap();
        let replica = Replica::open(&store, 1, self.slots.clone()).await;
        self.life = Some((store, replica));
        if let Some(last) = self.entries.checked_sub(1) {
            self.replica().reapply(last as u64).await;
        }
    }

    fn replica(&mut self) -> &mut Replica {
        &mut self.life.as_mut().unwrap().1
    }

    fn reader(&self) -> &ShardReader {
        &self.life.as_ref().unwrap().1.shard.reader
    }

    async fn follow(&mut self, log: &[RaftLogEntry]) {
        let new = log[self.entries..].to_vec();
        self.entries = log.len();
        self.replica().append(new.clone()).await;
        self.replica().apply(new).await;
    }

    async fn checkpoint(&mut self) {
        if let Some(mut cut) = self.cut.take() {
            cut.build_snapshot().await.unwrap();
        }
        self.replica().checkpoint().await;
        let (store, replica) = self.life.as_mut().unwrap();
        let durable = store.position(replica.id).unwrap().durable.unwrap();
        replica.shard.log.purge(durable).await.unwrap();
    }

    /// A real directory has no power to lose.
    async fn restart(&mut self, how: u8, told: &Arc<Told>) {
        match (&self.place, how) {
            (Place::Twin(disk), 0) => disk.kill_process(),
            (Place::Twin(disk), 1) => disk.cut_power(),
            _ => self.life.as_ref().unwrap().0.close().await,
        }
        self.life = None;
        self.begin(told).await;
    }

    /// It has the other's state instead of what it had, and goes on from there.
    async fn install(&mut self, other: &mut Self) {
        other.checkpoint().await;
        let (store, replica) = self.life.as_mut().unwrap();
        let (meta, rows) = received(other.replica(), store).await;
        replica.shard.machine.install_snapshot(&meta, rows).await.unwrap();
        replica.shard.log.purge(meta.last_log_id.unwrap()).await.unwrap();
        self.entries = other.entries;
    }

    async fn state(&self) -> State {
        let (reader, mut rows, mut events) = (self.reader(), BTreeMap::new(), Vec::new());
        for (id, _) in CONVERSATIONS {
            let entity = Entity::conversation(APP, id);
            rows.extend(reader.scan(entity.as_bytes(), None, 100_000).await.unwrap());
            // Those that a scan leaves out.
            let sends = USERS.iter().flat_map(|user| DEVICES.iter().map(|device| entity.send_state(user, device)));
            let keys: Vec<_> = sends.chain([entity.head()]).collect();
            let found = reader.rows(keys.clone()).await.unwrap();
            rows.extend(keys.into_iter().zip(found).filter_map(|(key, row)| Some((key, row?))));
            let Some(Row::Conversation(head)) = rows.get(&entity.head()) else {
                events.push(Vec::new());
                continue;
            };
            let gaps = if let Some(Row::Gaps(gaps)) = rows.get(&entity.gaps()) { Some(gaps.clone()) } else { None };
            let (mut forward, mut backward) = (Vec::new(), Vec::new());
            for (from, to) in View::admin(**head).with_gaps(gaps).visible(Seq(0)) {
                // Only a gap needs a bound.
                let is_open = to.next().0 == head.next_seq;
                let (end, before) = if is_open { (Seq(u64::MAX), Seq(u64::MAX)) } else { (to, to.next()) };
                let limit = if from.0 == head.first_seq { usize::MAX } else { (to.0 - from.0 + 1) as usize };
                forward.extend(reader.events(&entity, from, end, usize::MAX).await.unwrap());
                backward.extend(reader.events_before(&entity, before, limit, usize::MAX).await.unwrap());
            }
            assert!(forward == backward, "events of {id} are others when they are read from the end");
            events.push(forward);
        }
        for kind in TaskKind::ALL {
            let tasks = rows.keys().filter_map(|key| Task::of(key.as_bytes())).filter(|(of, _)| *of == kind);
            assert_eq!(pending_tasks(reader, kind).await, tasks.map(|(_, task)| task).collect(), "the task index");
        }
        State { report: reader.verify().await.unwrap(), rows, events }
    }
}

impl State {
    /// Where the other one differs.
    fn parting(&self, other: &Self) -> Option<String> {
        let keys = self.rows.keys().chain(other.rows.keys());
        for key in keys {
            let rows = [self, other].map(|state| state.rows.get(key));
            if rows[0] != rows[1] {
                return Some(format!("row {key:?}: {rows:?}"));
            }
        }
        for (at, (one, two)) in self.events.iter().zip(&other.events).enumerate() {
            if one != two {
                let same = one.iter().zip(two).take_while(|(one, two)| one == two).count();
                return Some(format!("event {} of {}", same + 1, CONVERSATIONS[at].0));
            }
        }
        (self != other).then(|| format!("{:?} and {:?}", self.report, other.report))
    }
}

impl Replicas {
    pub(super) async fn new(place: fn() -> Place) -> Self {
        Self::with_slots(place, SLOTS).await
    }

    pub(super) async fn with_slots(place: fn() -> Place, slots: Range<u16>) -> Self {
        let told = Arc::new(Told::default());
        let one = || One::new(place(), slots.clone(), &told);
        let (checkpoints, plain, restarts, snapshots) = (one().await, one().await, one().await, one().await);
        let mut all = Self { log: Vec::new(), checkpoints, plain, restarts, snapshots, told };
        all.append(payload_at(ShardId(1), 0), Then::Nothing).await;
        all
    }

    /// An entry of these commands, and what happens then. The outcomes.
    pub(super) async fn apply(&mut self, commands: &[Command], stamp_ms: u64, then: Then) -> Vec<Outcome> {
        // A split waits for the delayed checkpoint, which no other task would write here.
        if commands.iter().any(|command| matches!(command.op, Some(Op::Split(_)))) {
            self.checkpoints.checkpoint().await;
        }
        let mut bundle = Builder::new();
        commands.iter().for_each(|command| bundle.push(&stentor_engine::command::encode(command)));
        let bundle = BundleBytes::new(bundle.finish(apply::LEVEL, StampMs(stamp_ms)));
        self.append(EntryPayload::Normal(bundle), then).await;
        self.told.0.lock().last_key_value().map(|(_, applied)| applied.outcomes.clone()).unwrap_or_default()
    }

    async fn append(
        &mut self,
        payload: EntryPayload<BundleBytes, stentor_raft_store::types::RaftMembership>,
        then: Then,
    ) {
        self.log.push(RaftLogEntry { log_id: log_id(1, self.log.len() as u64), payload });
        for one in [&mut self.checkpoints, &mut self.plain, &mut self.restarts] {
            one.follow(&self.log).await;
        }
        if then == Then::Snapshot {
            self.snapshots.install(&mut self.checkpoints).await;
        } else {
            self.snapshots.follow(&self.log).await;
        }
        match then {
            Then::Cut if self.checkpoints.cut.is_none() => {
                self.checkpoints.cut = self.checkpoints.replica().shard.machine.try_create_snapshot_builder(true).await;
            }
            Then::Checkpoint => self.checkpoints.checkpoint().await,
            Then::Restart(how) => {
                if self.log.len().is_multiple_of(4) {
                    self.restarts.checkpoint().await;
                }
                self.restarts.restart(how, &self.told).await;
            }
            _ => {}
        }
    }

    /// What readers are told by all of them alike.
    pub(super) fn reader(&self) -> &ShardReader {
        self.plain.reader()
    }

    pub(super) fn readers(&self) -> [&ShardReader; 4] {
        [&self.plain, &self.checkpoints, &self.restarts, &self.snapshots].map(One::reader)
    }

    /// The replica that a fault hits.
    pub(super) fn victim(&self, fault: Then) -> Option<&ShardReader> {
        match fault {
            Then::Cut | Then::Checkpoint => Some(self.checkpoints.reader()),
            Then::Restart(_) => Some(self.restarts.reader()),
            Then::Snapshot => Some(self.snapshots.reader()),
            Then::Nothing | Then::Compare => None,
        }
    }

    /// Fails if an entry had other outcomes or effects on some replica, or in a replay.
    pub(super) fn compare_outcomes(&self) -> Result<(), String> {
        self.told.1.lock().map_or(Ok(()), |entry| Err(format!("entry {entry} has not the same outcomes everywhere")))
    }

    /// What is wrong, if they are not equal.
    pub(super) async fn compare(&self) -> Result<(), String> {
        self.compare_outcomes()?;
        let plain = self.plain.state().await;
        for (name, one) in
            [("checkpoints", &self.checkpoints), ("restarts", &self.restarts), ("snapshots", &self.snapshots)]
        {
            if let Some(what) = plain.parting(&one.state().await) {
                return Err(format!("the replica with {name} differs in {what}"));
            }
        }
        Ok(())
    }

    /// What stands on the disk that has just got a checkpoint.
    pub(super) async fn stored(&self, conversations: &BTreeMap<String, Conversation>) -> Result<(), String> {
        self.checkpoints.stored(conversations).await
    }

    /// Writes a checkpoint of every replica, also of the one that never does.
    pub(super) async fn end(&mut self, conversations: &BTreeMap<String, Conversation>) -> Result<(), String> {
        for one in [&mut self.checkpoints, &mut self.plain, &mut self.restarts, &mut self.snapshots] {
            one.checkpoint().await;
            one.stored(conversations).await?;
        }
        self.compare().await
    }
}

impl One {
    /// After a checkpoint no content is there that was deleted, but for what a legal hold keeps.
    async fn stored(&self, conversations: &BTreeMap<String, Conversation>) -> Result<(), String> {
        for (id, there) in conversations {
            let entity = Entity::conversation(APP, id);
            let stored = self.reader().stored_events(&entity, Seq(1), Seq(u64::MAX), usize::MAX).await.unwrap();
            for (seq, event) in (1..).zip(&stored) {
                let body = &event[event.len() - u32::from_le_bytes(event[4..8].try_into().unwrap()) as usize..];
                let kept = there.kept.get(&seq);
                let is_right = match (there.event(seq).is_some_and(|event| event.deleted), kept) {
                    (true, Some(kept)) => kept.as_bytes() == body && !record::is_erased(event).unwrap(),
                    (true, None) => there.shown.held || body.is_empty() && record::is_erased(event).unwrap(),
                    (false, _) => true,
                };
                if !is_right {
                    return Err(format!(
                        "event {seq} of {id} is stored as {:?}; {kept:?} is to be kept",
                        body.escape_ascii().to_string()
                    ));
                }
            }
        }
        Ok(())
    }
}
