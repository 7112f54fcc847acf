//! Parks idle shards: their replicas stop ticking, and one message per pair of brokers replaces their heartbeats
//! (docs/internals/architecture.md, "Parking"). A parked follower does not vote while its leader's lease relies on it.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::{FutureExt, StreamExt, stream};
use hashbrown::HashMap;
use openraft::{Instant as _, ServerState, async_runtime::WatchReceiver, metrics::RaftMetrics};
use stentor_engine::parking::{Confirmed, Park, Told};
use stentor_proto::{
    ids::{BrokerId, Incarnation, META_SHARD, ReplicaId, ShardId},
    internal::{self, peer_frame::Message},
};
use stentor_raft_store::types::{TypeConfig, Vote};

use super::membership;
use crate::{
    base::raft::{HEARTBEAT, LEASE},
    network::{
        Links,
        link::{Lane, LinkError, Route},
    },
    node::{Node, meta_view::MetaView},
    replica::{
        parked::{Parking, Quiet, Tables},
        replicas::Replicas,
        shard::HostedShard,
    },
};

/// A shard in which nothing was done since its leader leads parks after so long at the latest: thousands that begin or
/// change their leader at once would keep each other from it by their ticks.
const UNTOUCHED: Duration = Duration::from_secs(1);
/// A shard that could not be parked is tried again so much later: a peer may be of an older version.
const RETRY_DELAY: Duration = Duration::from_secs(10);
/// All parked replicas are looked at every so many pulses, about ten seconds.
const AUDIT_ROUNDS: u32 = 66;
/// Replicas that are looked at at a time.
const CHECKS_AT_ONCE: usize = 64;

fn wake(replicas: &Replicas, shards: impl IntoIterator<Item = ShardId>) {
    for hosted in shards.into_iter().filter_map(|shard| replicas.get(shard)) {
        hosted.idle.wake();
    }
}

/// With each heartbeat: wakes what must wake, parks what may park. Before the heartbeats of those that are awake.
pub(crate) fn round(node: &Node) {
    let parking = &node.links.parking;
    let now = parking.now();
    let must = {
        let mut tables = parking.tables.lock();
        bring_up_to_date(parking, &mut tables);
        let mut must = tables.leads.lapsed(now);
        for &shard in &must {
            tables.quiet.insert(shard, Quiet { term: 0, last_index: 0, since: now + RETRY_DELAY, touched: true });
        }
        must.extend(tables.follows.silent(now));
        must.append(&mut parking.must_wake.lock());
        must
    };
    wake(&node.replicas, must);
    if parking.rounds.fetch_add(1, Ordering::Relaxed).is_multiple_of(AUDIT_ROUNDS) {
        audit(parking, &node.replicas);
    }
    let Some(after) = parking.after else { return };
    for hosted in parking.ticking(&node.replicas).iter().filter(|hosted| hosted.shard != META_SHARD) {
        // Read for each: a placement that changes after this is seen by whoever looks for shards that are not settled.
        let Some(view) = node.meta.view() else { return };
        park_if_quiet(&node.links, &view, hosted, (now, after));
    }
}

/// A replica that does not tick although nobody keeps it parked would never stand for election again. None should be found.
fn audit(parking: &Parking, replicas: &Replicas) {
    let all = replicas.all();
    let lost: Vec<_> = {
        let tables = parking.tables.lock();
        let kept = |shard| tables.leads.keeps(shard) || tables.follows.keeps(shard);
        all.iter().filter(|hosted| hosted.idle.is_parked() && !kept(hosted.shard)).collect()
    };
    lost.into_iter().for_each(|hosted| hosted.idle.wake());
}

/// What woke by itself is awake in the tables too.
fn bring_up_to_date(parking: &Parking, tables: &mut Tables) {
    for shard in std::mem::take(&mut *parking.woken.lock()) {
        tables.leads.wake(shard);
        tables.follows.woken(shard);
    }
}

fn park_if_quiet(links: &Links, view: &MetaView, hosted: &HostedShard, (now, after): (Duration, Duration)) {
    let parking = &links.parking;
    let leadership = hosted.leadership();
    if !leadership.ready {
        return;
    }
    let used = hosted.idle.used.swap(false, Ordering::Relaxed);
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let here =
        Quiet { term: leadership.term, last_index: metrics.last_log_index.unwrap_or(0), since: now, touched: used };
    let mut tables = parking.tables.lock();
    let known = tables.quiet.entry(hosted.shard).or_insert(here);
    let same = known.term == here.term && known.last_index == here.last_index;
    if used || !same {
        let touched = used || known.touched && known.term == here.term;
        *known = Quiet { since: known.since.max(now), touched, ..here };
        return;
    }
    let after = if known.touched { after } else { after.min(UNTOUCHED) };
    if now.saturating_sub(known.since) < after || known.since > now {
        return;
    }
    let Some((park, others, away)) = fit(links, hosted, &metrics, here) else { return };
    drop(metrics);
    if membership::is_settled(view, hosted) {
        known.since = now;
        hosted.idle.park();
        tables.leads.park(now, park, others, away);
    }
}

/// Whether every replica has everything that was ever written, and has been heard of lately: the brokers of the others. Last
/// those that cannot be reached, which are fewer than half: they would keep everything that they share awake for as long as
/// they are away. To be called with the tables locked, so that whoever comes back meanwhile wakes the shard.
fn fit(
    links: &Links,
    hosted: &HostedShard,
    metrics: &RaftMetrics<TypeConfig>,
    here: Quiet,
) -> Option<(Park, Vec<BrokerId>, Vec<BrokerId>)> {
    let last = metrics.last_log_index?;
    let leads = metrics.state.is_leader() && metrics.vote.leader_id.term == here.term;
    let applied = metrics.last_applied.is_some_and(|id| id.index == last);
    let committed = metrics.local_committed.is_some_and(|id| id.index == last);
    let membership = metrics.membership_config.membership();
    let one_config = membership.get_joint_config().len() == 1 && membership.learner_ids().next().is_none();
    if !(leads && applied && committed && one_config) {
        return None;
    }
    let voters: Vec<ReplicaId> = membership.voter_ids().collect();
    let (matched, heard) = (metrics.replication.as_ref()?, metrics.heartbeat.as_ref()?);
    let has_all = |id: &ReplicaId| {
        matched.get(id).copied().flatten().is_some_and(|id| id.index == last)
            && heard.get(id).cloned().flatten().is_some_and(|at| at.elapsed() < LEASE)
    };
    let others: Vec<ReplicaId> = voters.iter().filter(|id| **id != hosted.own).copied().collect();
    let (there, away): (Vec<_>, Vec<_>) = others.iter().partition(|id| links.reaches(id.broker));
    let quorum = there.len() + 1 > voters.len() / 2;
    if others.len() + 1 != voters.len() || !quorum || !there.iter().all(has_all) {
        return None;
    }
    let park = Park { shard: hosted.shard, term: here.term, last_index: last };
    let brokers = |ids: Vec<ReplicaId>| ids.into_iter().map(|id| id.broker).collect();
    Some((park, brokers(there), brokers(away)))
}

/// Tells every peer which shards it is to keep parked, if there are any. After [`round`].
pub(crate) fn tell(node: &Arc<Node>) {
    let parking = &node.links.parking;
    for peer in node.links.peers() {
        let told = parking.tables.lock().leads.tell(parking.now(), peer);
        let Some(told) = told else { continue };
        let asked = node.clone();
        let mut asking = Box::pin(async move { ask(&asked, peer, told).await });
        // Polled here once, so that messages are queued in the order of their rounds.
        if (&mut asking).now_or_never().is_none() {
            node.spawn(asking);
        }
    }
}

async fn ask(node: &Node, peer: BrokerId, told: Told) {
    let Some(link) = node.links.link(peer, Lane::Control) else { return };
    let replica = |broker| ReplicaId { broker, incarnation: Incarnation(0) };
    let route = Route { shard: META_SHARD, from: replica(node.broker), to: replica(peer) };
    let number = |shard: ShardId| shard.0;
    let lead = |park: Park| {
        let leader = node.replicas.get(park.shard).map_or(0, |hosted| hosted.own.to_u64());
        internal::Park { shard: park.shard.0, term: park.term, last_index: park.last_index, leader }
    };
    let message = Message::Parked(internal::Parked {
        list: told.list,
        round: told.round,
        parks: told.parks.into_iter().map(lead).collect(),
        wakes: told.wakes.into_iter().map(number).collect(),
        digest: told.digest,
    });
    let answer = tokio::time::timeout(LEASE, link.ask(route, message)).await;
    match answer {
        Ok(Ok(Message::ParkedAnswer(answer))) => {
            let internal::ParkedAnswer { list, round, agreed, withdrawn } = answer;
            let withdrawn = withdrawn.into_iter().map(ShardId).collect();
            let answer = Confirmed { list, round, agreed, withdrawn };
            node.links.parking.tables.lock().leads.answered(peer, &answer);
        }
        // The stream is gone, and the next one begins with a new list; or the peer knows nothing of parking.
        Ok(Err(LinkError::NotConnected(_) | LinkError::Broken(_) | LinkError::Refused(..)) | Ok(_)) | Err(_) => {}
    }
}

/// Work that a peer's message asks for; what it says has been taken note of already, in the order of messages.
pub(crate) fn told(
    node: &Arc<Node>,
    leader: BrokerId,
    message: internal::Parked,
) -> impl Future<Output = Message> + use<> {
    let node = node.clone();
    let internal::Parked { list, round, parks, wakes, digest } = message;
    let leaders: HashMap<ShardId, u64> = parks.iter().map(|park| (ShardId(park.shard), park.leader)).collect();
    let parks = parks.iter();
    let parks = parks.map(|p| Park { shard: ShardId(p.shard), term: p.term, last_index: p.last_index }).collect();
    let told = Told { list, round, parks, wakes: wakes.into_iter().map(ShardId).collect(), digest };
    let todo = {
        let parking = &node.links.parking;
        let (now, mut tables) = (parking.now(), parking.tables.lock());
        bring_up_to_date(parking, &mut tables);
        tables.follows.told(now, leader, &told)
    };
    node.links.parking.must_wake.lock().extend(todo.wake);
    async move {
        let parking = &node.links.parking;
        let checks = stream::iter(todo.park).map(|park| {
            let leader = leaders.get(&park.shard).map(|&id| ReplicaId::from_u64(id));
            let leader = leader.filter(|leader| !node.links.is_fenced(*leader));
            let node = &node;
            async move { (park.shard, follow(&node.replicas, park, leader).await) }
        });
        let mut checks = checks.buffer_unordered(CHECKS_AT_ONCE);
        while let Some((shard, parked)) = checks.next().await {
            let kept = parking.tables.lock().follows.checked(leader, (list, round), shard, parked);
            if !kept {
                wake(&node.replicas, [shard]);
            }
        }
        let Confirmed { list, round, agreed, withdrawn } = parking.tables.lock().follows.confirm(leader, list, round);
        let withdrawn = withdrawn.into_iter().map(|shard| shard.0).collect();
        Message::ParkedAnswer(internal::ParkedAnswer { list, round, agreed, withdrawn })
    }
}

/// Parks a replica that follows, if it has what its leader says. Votes are refused already: what came before is in the
/// state that is looked at.
async fn follow(replicas: &Replicas, park: Park, leader: Option<ReplicaId>) -> bool {
    let (Some(hosted), Some(leader)) = (replicas.get(park.shard), leader) else { return false };
    hosted.idle.park();
    let follows = hosted.raft.with_raft_state(move |state| {
        let index =
            |id: Option<&stentor_raft_store::types::RaftLogId>| id.is_some_and(|id| id.index == park.last_index);
        let Vote { leader_id, committed } = state.vote_ref();
        let of_leader = *committed && leader_id.term == park.term && leader_id.voted_for == leader;
        let follower = state.server_state == ServerState::Follower;
        // After a restart, the local commit index comes from the disk. Readiness needs the leader's too.
        let is_committed = index(state.local_committed()) && index(state.cluster_committed());
        of_leader && follower && index(state.log_ids.last()) && is_committed
    });
    follows.await.unwrap_or(false)
}

/// For whoever takes the leadership away on purpose: returns when the others have heard that the shards are awake, and none
/// of them parks in the next moments. One that has woken by itself a moment ago is not known to be awake either.
pub(crate) async fn settle(parking: &Parking, hosted: impl IntoIterator<Item = &HostedShard>) {
    for hosted in hosted {
        hosted.idle.wake();
        hosted.idle.used.store(true, Ordering::Relaxed);
    }
    if parking.after.is_some() {
        tokio::time::sleep(2 * HEARTBEAT).await;
    }
}
