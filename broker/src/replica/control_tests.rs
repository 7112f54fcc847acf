//! The broker's assumptions about openraft: one Raft with the broker's configuration, a simulated disk and two scripted
//! peers, in paused time.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use futures_util::{Stream, StreamExt};
use openraft::{
    EmptyNode, Instant as _, RaftMetrics, RaftNetworkFactory, RaftNetworkV2, ReadPolicy,
    alias::SnapshotOf,
    async_runtime::WatchReceiver,
    base::{BoxFuture, BoxStream},
    entry::RaftEntry,
    errors::{InitializeError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, VoteRequest, VoteResponse,
        linearizable_read::LinearizerOption,
    },
};
use parking_lot::Mutex;
use stentor_engine::effect::Applied;
use stentor_proto::ids::{BrokerId, Incarnation, ReplicaId, ShardId};
use stentor_raft_store::{
    ApplyHook, MemoryDisk, SnapshotRows, Store, StoreConfig,
    log::wire::log_id,
    open_in_memory,
    runtime::seed_thread,
    types::{RaftLogId, TypeConfig, Vote},
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    super::{follower, idle::Idle, parked::Parking},
    Control,
};
use crate::base::raft::{LEASE, READ_LEASE, Raft, config};

type Rpc<T> = Result<T, RPCError<TypeConfig>>;
type Answers<'s> = BoxStream<'s, Rpc<AppendResult<TypeConfig>>>;

/// Long enough for all work that waits for no timeout.
const MOMENT: Duration = Duration::from_millis(20);
const NEVER: Duration = Duration::from_secs(3_600);

fn id(broker: u32) -> ReplicaId {
    ReplicaId { broker: BrokerId(broker), incarnation: Incarnation(1) }
}

fn voters() -> BTreeMap<ReplicaId, EmptyNode> {
    (1..=3).map(|broker| (id(broker), EmptyNode {})).collect()
}

/// How the peers answer, and what they have received. They grant every vote and no pre-vote.
#[derive(Default)]
struct Script {
    /// Broker `n` acknowledges entries after `n` times this delay.
    entry_delay: Duration,
    /// The delay for heartbeats and commit notices.
    empty_delay: Duration,
    empty_appends: usize,
    pre_votes: usize,
}

struct Network(Arc<Mutex<Script>>);

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: ReplicaId, _: &EmptyNode) -> Peer {
        Peer { broker: target.broker.0, script: self.0.clone() }
    }
}

#[derive(Clone)]
struct Peer {
    broker: u32,
    script: Arc<Mutex<Script>>,
}

impl Peer {
    fn receive(&self, rpc: &AppendEntriesRequest<TypeConfig>) -> Duration {
        let mut script = self.script.lock();
        script.empty_appends += usize::from(rpc.entries.is_empty());
        if rpc.entries.is_empty() { script.empty_delay } else { script.entry_delay * self.broker }
    }

    async fn acknowledge(self, rpc: AppendEntriesRequest<TypeConfig>) -> Rpc<AppendResult<TypeConfig>> {
        sleep(self.receive(&rpc)).await;
        Ok(Ok(rpc.entries.last().map(|entry| entry.log_id).or(rpc.prev_log_id)))
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = SnapshotRows;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _: RPCOption,
    ) -> Rpc<AppendResult<TypeConfig>> {
        self.clone().acknowledge(rpc).await
    }

    /// Pipelined, like the broker's client.
    fn stream_append<'s, S>(&'s mut self, input: S, _: RPCOption) -> BoxFuture<'s, Rpc<Answers<'s>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + Unpin + 'static,
    {
        let peer = self.clone();
        let answers: Answers<'s> = Box::pin(input.map(move |rpc| peer.clone().acknowledge(rpc)).buffered(16));
        Box::pin(std::future::ready(Ok(answers)))
    }

    async fn vote(&mut self, rpc: VoteRequest<TypeConfig>, _: RPCOption) -> Rpc<VoteResponse<TypeConfig>> {
        Ok(VoteResponse { vote: rpc.vote, vote_granted: true, last_log_id: None })
    }

    async fn pre_vote(&mut self, _: VoteRequest<TypeConfig>, _: RPCOption) -> Rpc<VoteResponse<TypeConfig>> {
        self.script.lock().pre_votes += 1;
        Err(RPCError::Unreachable(Unreachable::from_string("no answer")))
    }

    async fn full_snapshot(
        &mut self,
        _: Vote,
        _: SnapshotOf<TypeConfig, SnapshotRows>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        pending().await
    }
}

struct NoEffects;

impl ApplyHook for NoEffects {
    fn applied(&self, _: ShardId, _: RaftLogId, _: &mut Applied) {}
}

/// The replica of broker 1. It starts with ticks and elections off.
struct Replica {
    raft: Raft,
    peers: Arc<Mutex<Script>>,
    disk: MemoryDisk,
    store: Arc<Store>,
}

impl Replica {
    async fn open(disk: MemoryDisk) -> Self {
        seed_thread(1);
        let store = open_in_memory(StoreConfig::new("/data"), &disk, Arc::new(NoEffects)).unwrap();
        let shard = store.shard(ShardId(1), 0..16_384).await.unwrap();
        let peers = Arc::new(Mutex::new(Script::default()));
        let config = config(ShardId(1), false).unwrap();
        let raft = Raft::new(id(1), config, Network(peers.clone()), shard.log, shard.machine).await.unwrap();
        Control(&raft).set_timers(false, false);
        Self { raft, peers, disk, store }
    }

    /// Leads term 1, and has applied its first entry at index 1.
    async fn leader() -> Self {
        let replica = Self::open(MemoryDisk::new(1)).await;
        replica.raft.initialize(voters()).await.unwrap();
        assert_eq!(replica.settle().await.last_applied, Some(log_id(1, 1)));
        replica
    }

    /// Has just accepted a heartbeat of broker 2 in term 2.
    async fn follower() -> Self {
        let replica = Self::leader().await;
        let (vote, last) = (Vote::new_committed(2, id(2)), Some(log_id(1, 1)));
        let heartbeat = AppendEntriesRequest { vote, prev_log_id: last, entries: Vec::new(), leader_commit: last };
        assert!(matches!(replica.raft.append_entries(heartbeat).await, Ok(Ok(_))));
        replica
    }

    async fn restart(self) -> Self {
        self.raft.shutdown().await.unwrap();
        self.store.close().await;
        self.disk.kill_process();
        Self::open(self.disk).await
    }

    fn control(&self) -> Control<'_> {
        Control(&self.raft)
    }

    /// The metrics after a [`MOMENT`].
    async fn settle(&self) -> RaftMetrics<TypeConfig> {
        sleep(MOMENT).await;
        self.raft.metrics().borrow_watched().clone()
    }

    /// Whether it grants broker 3 a pre-vote and a vote in term 3.
    async fn grants(&self) -> (bool, bool) {
        let request = VoteRequest::<TypeConfig>::new(Vote::new(3, id(3)), Some(log_id(1, 1)));
        let pre_vote = self.raft.pre_vote(request.clone()).await.unwrap();
        (pre_vote.vote_granted, self.raft.vote(request).await.unwrap().vote_granted)
    }

    async fn has_read_lease(&self) -> bool {
        let lease = LinearizerOption::new(Some(READ_LEASE), false).with_wait_timeout(Duration::ZERO);
        self.raft.get_read_linearizer(lease).await.is_ok()
    }

    async fn has_sent_pre_vote_after(&self, wait: Duration) -> bool {
        sleep(wait).await;
        self.peers.lock().pre_votes > 0
    }
}

#[tokio::test(start_paused = true)]
async fn a_restarted_leader_does_not_resume_its_term() {
    let replica = Replica::leader().await.restart().await;
    let metrics = replica.settle().await;
    assert_eq!((metrics.current_term, metrics.state.is_leader()), (1, false));
}

#[tokio::test(start_paused = true)]
async fn a_replica_with_a_log_refuses_initialization() {
    let replica = Replica::leader().await.restart().await;
    assert!(replica.raft.is_initialized().await.unwrap());
    let again = replica.raft.initialize(voters()).await;
    assert!(matches!(again, Err(RaftError::APIError(InitializeError::NotAllowed(_)))), "{again:?}");
}

#[tokio::test(start_paused = true)]
async fn a_follower_refuses_votes_for_one_lease() {
    let replica = Replica::follower().await;
    sleep(LEASE - MOMENT).await;
    assert_eq!(replica.grants().await, (false, false));
    sleep(MOMENT * 2).await;
    assert_eq!(replica.grants().await, (true, true));
}

#[tokio::test(start_paused = true)]
async fn a_restart_renews_the_granted_lease() {
    let replica = Replica::follower().await.restart().await;
    assert_eq!(replica.settle().await.vote, Vote::new_committed(2, id(2)));
    assert_eq!(replica.grants().await, (false, false));
    sleep(LEASE).await;
    assert_eq!(replica.grants().await, (true, true));
}

#[tokio::test(start_paused = true)]
async fn only_the_election_timer_starts_a_pre_vote() {
    let replica = Replica::follower().await;
    for (heartbeats, elections) in [(false, false), (true, false), (false, true)] {
        replica.control().set_timers(heartbeats, elections);
        assert_eq!(replica.has_sent_pre_vote_after(LEASE * 5).await, elections, "{heartbeats}, {elections}");
    }
    assert_eq!(replica.settle().await.current_term, 2);
}

#[tokio::test(start_paused = true)]
async fn a_replica_stands_only_while_it_ticks_and_elections_are_allowed() {
    let replica = Replica::follower().await;
    let idle = Idle::new(ShardId(1), replica.raft.clone(), Arc::new(Parking::new(None, 1)));
    let stands = || replica.has_sent_pre_vote_after(LEASE * 5);
    idle.tick(false);
    idle.tick(true);
    assert!(!stands().await, "it was opened without elections");
    idle.park();
    idle.allow_elections(true);
    idle.tick(true);
    assert!(!stands().await, "it is parked");
    idle.wake();
    assert!(!stands().await, "it does not tick");
    idle.tick(true);
    assert!(stands().await);
}

#[tokio::test(start_paused = true)]
async fn an_election_timeout_begins_after_the_lease() {
    let replica = Replica::follower().await;
    replica.control().set_timers(true, true);
    assert!(!replica.has_sent_pre_vote_after(LEASE + Duration::from_millis(700) - MOMENT).await);
    // The longest timeout is 300 ms longer.
    assert!(replica.has_sent_pre_vote_after(Duration::from_millis(300) + MOMENT * 2).await);
}

#[tokio::test(start_paused = true)]
async fn a_requested_election_waits_only_for_the_lease() {
    let replica = Replica::follower().await;
    sleep(LEASE - MOMENT).await;
    replica.control().try_start_election();
    assert!(!replica.has_sent_pre_vote_after(MOMENT * 2).await);
    replica.control().try_start_election();
    assert!(replica.has_sent_pre_vote_after(MOMENT).await);
    assert_eq!(replica.settle().await.current_term, 2);
}

#[tokio::test(start_paused = true)]
async fn a_leader_without_ticks_sends_heartbeats_only_on_request() {
    let replica = Replica::leader().await;
    replica.peers.lock().empty_appends = 0;
    sleep(LEASE * 10).await;
    assert_eq!(replica.peers.lock().empty_appends, 0);
    assert!(!replica.has_read_lease().await);
    replica.control().try_send_heartbeat();
    sleep(MOMENT).await;
    assert!(replica.has_read_lease().await);
}

#[tokio::test(start_paused = true)]
async fn checkpoints_and_purges_happen_only_on_request() {
    let replica = Replica::leader().await;
    replica.control().set_timers(true, false);
    let stored = async || {
        sleep(LEASE * 5).await;
        let metrics = replica.settle().await;
        (metrics.snapshot, metrics.purged)
    };
    let last = Some(log_id(1, 1));
    assert_eq!(stored().await, (None, None));
    replica.control().start_checkpoint().await.unwrap();
    assert_eq!(stored().await, (last, None));
    replica.raft.write_blank().await.unwrap();
    replica.control().purge_log(2).await.unwrap();
    assert_eq!(stored().await, (last, last), "a purge ends at the checkpoint");
}

#[tokio::test(start_paused = true)]
async fn reads_need_a_recent_or_a_new_quorum() {
    let replica = Replica::leader().await;
    assert!(replica.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.is_ok());
    sleep(MOMENT).await;
    replica.peers.lock().empty_delay = NEVER;
    let lease_reads = async {
        sleep(READ_LEASE - MOMENT * 2).await;
        assert!(replica.has_read_lease().await);
        sleep(MOMENT * 2).await;
        assert!(!replica.has_read_lease().await);
    };
    let (linearizable, ()) = tokio::join!(replica.raft.get_read_linearizer(ReadPolicy::ReadIndex), lease_reads);
    assert!(linearizable.is_err(), "a linearizable read must not rely on the lease");
}

#[tokio::test(start_paused = true)]
async fn a_read_waits_for_the_first_entry_of_the_term() {
    let replica = Replica::open(MemoryDisk::new(1)).await;
    replica.peers.lock().entry_delay = Duration::from_millis(100);
    replica.raft.initialize(voters()).await.unwrap();
    assert_eq!(replica.settle().await.last_applied, None);
    let linearizer = replica.raft.get_read_linearizer(ReadPolicy::ReadIndex).await.unwrap();
    linearizer.await_ready(&replica.raft).await.unwrap();
    assert_eq!(replica.settle().await.last_applied, Some(log_id(1, 1)));
}

/// Broker 2 acknowledges an entry after 200 ms, which causes commit notices that nobody answers. Broker 3 acknowledges the
/// entry after 300 ms, and openraft must not take that as an answer to the notice too.
#[tokio::test(start_paused = true)]
async fn a_lease_counts_from_the_request_that_was_answered() {
    let replica = Replica::leader().await;
    let entry_delay = Duration::from_millis(100);
    *replica.peers.lock() = Script { entry_delay, empty_delay: NEVER, ..Script::default() };
    let proposed = Instant::now();
    replica.raft.write_blank().await.unwrap();
    sleep(entry_delay * 2).await;
    let age = replica.settle().await.last_quorum_acked.unwrap().elapsed();
    assert!(age.abs_diff(proposed.elapsed()) < MOMENT, "{age:?}");
}

#[tokio::test(start_paused = true)]
async fn a_slow_fsync_delays_only_the_responses_that_depend_on_it() {
    let replica = Replica::follower().await;
    replica.disk.set_sync_delay(10 * LEASE);
    let (synced, unsynced) = (log_id(1, 1), log_id(2, 2));
    let succeeds = async |term, previous, entries, is_stalled| {
        let vote = Vote::new_committed(term, id(2));
        let request = AppendEntriesRequest { vote, prev_log_id: Some(previous), entries, leader_commit: None };
        let response = follower::append(&replica.raft, request, || is_stalled);
        matches!(timeout(LEASE / 5, response).await, Ok(Ok(Ok(_))))
    };
    assert!(!succeeds(2, synced, vec![RaftEntry::new_blank(unsynced)], false).await, "an entry");
    assert!(succeeds(2, synced, Vec::new(), false).await);
    assert!(!succeeds(2, synced, Vec::new(), true).await, "a stalled disk");
    assert!(!succeeds(2, unsynced, Vec::new(), false).await, "an unsynced position");
    assert!(!succeeds(3, synced, Vec::new(), false).await, "an unsynced vote");
    assert!(!succeeds(2, synced, Vec::new(), false).await, "a deposed leader");
}
