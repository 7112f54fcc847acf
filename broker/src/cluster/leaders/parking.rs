//! Parks the shards whose leader and members are stable: one message per pair of brokers replaces their heartbeats
//! (docs/internals/architecture.md, "Parking"). A parked follower does not vote while its leader's lease relies on it.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures_util::{FutureExt, StreamExt, stream};
use hashbrown::HashMap;
use openraft::{Instant as _, ServerState, async_runtime::WatchReceiver, metrics::RaftMetrics};
use stentor_control::{
    membership::caught_up,
    parking::{Confirmed, Park, Told},
};
use stentor_proto::{
    backoff::Backoff,
    ids::{BrokerId, Incarnation, META_SHARD, ReplicaId, ShardId},
    internal::{self, peer_frame::Message},
};
use stentor_raft_store::types::{RaftLogId, TypeConfig, Vote};

use crate::{
    base::raft::{HEARTBEAT, LEASE},
    cluster::placement::membership,
    network::{
        Links,
        link::{Lane, LinkError, Route},
    },
    node::{Node, meta_view::MetaView},
    replica::{
        parked::{Parking, Stable, Tables},
        replicas::Replicas,
        shard::HostedShard,
    },
};

/// A shard without traffic parks after this long at the latest: thousands that begin or change their leader at once would
/// keep each other from it by their heartbeats.
const UNUSED: Duration = Duration::from_secs(1);
/// After a failed attempt to park. A parking that outlasts the longest wait has succeeded.
const RETRY: Backoff = Backoff { first_ms: 500, max_ms: 10_000 };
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
            postpone(tables.stable.entry(shard).or_default(), now);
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
        park_if_stable(&node.links, &view, hosted, (now, after));
    }
}

/// Delays the next attempt to park a shard that had to wake. The delay doubles while attempts fail.
fn postpone(stable: &mut Stable, now: Duration) {
    if now.saturating_sub(stable.since) > Duration::from_millis(RETRY.max_ms) {
        stable.failures = 0;
    }
    stable.since = now + RETRY.ceiling(stable.failures);
    stable.failures = stable.failures.saturating_add(1);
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

fn park_if_stable(links: &Links, view: &MetaView, hosted: &HostedShard, (now, after): (Duration, Duration)) {
    let leadership = hosted.leadership();
    if !leadership.ready {
        return;
    }
    let disturbed = hosted.idle.take_disturbed();
    let metrics = hosted.raft.metrics();
    let metrics = metrics.borrow_watched();
    let mut tables = links.parking.tables.lock();
    let known = tables.stable.entry(hosted.shard).or_default();
    let members = *metrics.membership_config.log_id();
    if disturbed || known.members != members || known.term != leadership.term || known.since > now {
        let committed = metrics.local_committed.map_or(0, |id| id.index);
        *known = Stable { term: leadership.term, members, committed, since: known.since.max(now), ..*known };
        return;
    }
    let after = if hosted.idle.is_used_within(now, after) { after } else { after.min(UNUSED) };
    let stable_for = now.saturating_sub(known.since);
    if stable_for < after {
        return;
    }
    let park = Park { shard: hosted.shard, term: known.term, last_index: known.committed };
    // A leader that is handing over sends no heartbeats, so earlier answers do not count.
    let heard_within = stable_for.saturating_sub(HEARTBEAT).min(LEASE);
    let Some((others, away)) = fit(links, hosted, &metrics, park, heard_within) else { return };
    drop(metrics);
    if membership::is_settled(view, hosted) && !is_splitting(view, hosted.shard) && hosted.idle.park_if_undisturbed() {
        known.since = now;
        tables.leads.park(now, park, others, away);
        tables.leads.add_standbys(hosted.shard, view.slots.standbys(hosted.shard).iter().map(|id| id.broker));
    }
}

/// A shard stays awake during a split, so that its followers learn at once of the commit.
fn is_splitting(view: &MetaView, shard: ShardId) -> bool {
    view.placement.shards.iter().any(|placement| placement.shard == shard.0 && placement.split.is_some())
}

/// Whether every replica keeps up and has been heard of lately: the brokers of the others. Last those that cannot be reached,
/// which are fewer than half: they would keep everything that they share awake for as long as they are away. To be called with
/// the tables locked, so that whoever comes back meanwhile wakes the shard.
fn fit(
    links: &Links,
    hosted: &HostedShard,
    metrics: &RaftMetrics<TypeConfig>,
    park: Park,
    heard_within: Duration,
) -> Option<(Vec<BrokerId>, Vec<BrokerId>)> {
    let last = metrics.last_log_index?;
    let leads = metrics.state.is_leader() && metrics.vote.leader_id.term == park.term;
    let membership = metrics.membership_config.membership();
    let one_config = membership.get_joint_config().len() == 1;
    let is_committed = metrics.committed_membership_config.log_id() == metrics.membership_config.log_id();
    if !(leads && one_config && is_committed) {
        return None;
    }
    let voters: Vec<ReplicaId> = membership.voter_ids().collect();
    let (matched, heard) = (metrics.replication.as_ref()?, metrics.heartbeat.as_ref()?);
    let is_heard = |id: &ReplicaId| heard.get(id).cloned().flatten().is_some_and(|at| at.elapsed() < heard_within);
    let keeps_up = |id: &ReplicaId| {
        let matched = matched.get(id).copied().flatten().map(|id| id.index);
        matched >= Some(park.last_index) && caught_up(matched, last) && is_heard(id)
    };
    // A standby replica may be behind, but it must know its leader.
    if !membership.non_write_voter_ids().all(|id| is_heard(&id) || !links.reaches(id.broker)) {
        return None;
    }
    let others: Vec<ReplicaId> = voters.iter().filter(|id| **id != hosted.own).copied().collect();
    let (there, away): (Vec<_>, Vec<_>) = others.iter().partition(|id| links.reaches(id.broker));
    let quorum = there.len() + 1 > voters.len() / 2;
    if others.len() + 1 != voters.len() || !quorum || !there.iter().all(keeps_up) {
        return None;
    }
    let brokers = |ids: Vec<ReplicaId>| ids.into_iter().map(|id| id.broker).collect();
    Some((brokers(there), brokers(away)))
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
        // The stream is gone, and the next one begins with a new list.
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
        let index = |id: Option<&RaftLogId>| id.is_some_and(|id| id.index >= park.last_index);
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
pub(crate) async fn settle(parking: &Parking, hosted: &[&HostedShard]) {
    hosted.iter().for_each(|hosted| hosted.idle.wake());
    if parking.after.is_some() {
        tokio::time::sleep(2 * HEARTBEAT).await;
    }
    // The wait for the next parking begins with the transfer.
    hosted.iter().for_each(|hosted| hosted.idle.wake());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_wait_to_park_again_doubles_until_a_parking_lasts() {
        let mut stable = Stable::default();
        let mut parked_for = |span: Duration| {
            let now = stable.since + span;
            postpone(&mut stable, now);
            (stable.since - now).as_millis()
        };
        assert_eq!([HEARTBEAT; 7].map(&mut parked_for), [500, 1_000, 2_000, 4_000, 8_000, 10_000, 10_000]);
        assert_eq!(parked_for(Duration::from_millis(RETRY.max_ms) + HEARTBEAT), 500);
    }
}
