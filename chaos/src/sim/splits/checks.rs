//! What must hold after the faults of a run with splits: no split is unfinished, the replicas have the slots of the placement and
//! equal contents, and no broker has rows of other slots.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use stentor_proto::{
    ids::{META_SHARD, SLOTS},
    internal::ShardPlacement,
    v1::{ReplicaReport, ShardStatus, ShardsRequest, VerifyLocalRequest},
};
use tokio::time::{Instant, sleep, timeout};

use crate::sim::Cluster;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Waits until all of it holds. Returns what still does not after `within`.
pub(in crate::sim) async fn settle(cluster: &Cluster, within: Duration) -> Option<String> {
    let deadline = Instant::now() + within;
    loop {
        let what = Box::pin(check(cluster)).await.err()?;
        if Instant::now() >= deadline {
            return Some(format!("split: {what}"));
        }
        sleep(RETRY_DELAY).await;
    }
}

async fn check(cluster: &Cluster) -> Result<(), String> {
    let mut placement = cluster.placement();
    placement.retain(|placed| placed.shard != META_SHARD.0);
    check_placement(&placement)?;
    for broker in 0..cluster.brokers() {
        let replicas = replicas(cluster, broker).await?;
        let rows = cluster.disk(broker).map(|disk| disk.slots_with_rows()).unwrap_or_default();
        check_broker(&placement, broker, &replicas, rows).map_err(|what| format!("broker {broker} {what}"))?;
    }
    verify(cluster).await
}

fn slots(placed: &ShardPlacement) -> Range<u32> {
    placed.first_slot..placed.end_slot
}

fn check_placement(placement: &[ShardPlacement]) -> Result<(), String> {
    if let Some(placed) = placement.iter().find(|placed| placed.split.is_some()) {
        return Err(format!("the split of shard {} is unfinished", placed.shard));
    }
    if placement.iter().all(|placed| placed.parent == 0) {
        return Err("no shard was split".into());
    }
    let mut ranges: Vec<_> = placement.iter().map(slots).collect();
    ranges.sort_by_key(|range| range.start);
    match ranges.iter().try_fold(0, |end, range| (range.start == end).then_some(range.end)) {
        Some(end) if end == u32::from(SLOTS) => Ok(()),
        _ => Err(format!("the placement has the slots {ranges:?}")),
    }
}

fn check_broker(
    placement: &[ShardPlacement],
    broker: usize,
    replicas: &[ShardStatus],
    slots_with_rows: impl IntoIterator<Item = u16>,
) -> Result<(), String> {
    let is_here = |placed: &&ShardPlacement| {
        placed.replicas.iter().chain(&placed.standbys).any(|id| id >> 32 == broker as u64 + 1)
    };
    let placed: BTreeMap<_, _> = placement.iter().filter(is_here).map(|it| (it.shard, slots(it))).collect();
    let data = replicas.iter().filter(|it| it.shard != META_SHARD.0);
    let hosted: BTreeMap<_, _> = data.map(|it| (it.shard, it.first_slot..it.end_slot)).collect();
    if hosted != placed {
        return Err(format!("hosts {hosted:?}, and the placement says {placed:?}"));
    }
    if let Some(it) = replicas.iter().find(|it| !it.settled || it.leader.is_empty()) {
        let (shard, leader, voters, learners) = (it.shard, &it.leader, &it.voter_ids, &it.learner_ids);
        return Err(format!(
            "has shard {shard} unsettled: leader {leader:?}, voters {voters:?}, learners {learners:?}"
        ));
    }
    match slots_with_rows.into_iter().find(|&slot| !hosted.values().any(|range| range.contains(&u32::from(slot)))) {
        Some(slot) => Err(format!("has rows of slot {slot}, and hosts {hosted:?}")),
        None => Ok(()),
    }
}

async fn replicas(cluster: &Cluster, broker: usize) -> Result<Vec<ShardStatus>, String> {
    let (mut admin, request) = cluster.admin(broker, ShardsRequest::default()).ok_or("no admin client")?;
    match timeout(CALL_TIMEOUT, Box::pin(admin.shards(request))).await {
        Ok(Ok(response)) => Ok(response.into_inner().shards),
        other => Err(format!("broker {broker} does not list its replicas: {other:?}")),
    }
}

/// One line for each placed shard and each replica, for the report of a failed run.
pub(in crate::sim) async fn describe(cluster: &Cluster) -> Vec<String> {
    let placed = |it: &ShardPlacement| {
        format!("shard {}: {:?} on {:x?}, split {:?}", it.shard, slots(it), it.replicas, it.split)
    };
    let mut lines: Vec<_> = cluster.placement().iter().map(placed).collect();
    for broker in 0..cluster.brokers() {
        match replicas(cluster, broker).await {
            Ok(replicas) => lines.extend(replicas.iter().map(|it| {
                let ShardStatus { shard, first_slot, end_slot, leader, term, voter_ids, learner_ids, .. } = it;
                format!(
                    "broker {broker}, shard {shard}: {first_slot}..{end_slot}, leader {leader:?}, term {term}, log {}, applied {}, \
                     voters {voter_ids:?}, learners {learner_ids:?}",
                    it.last_log_index, it.applied_index
                )
            })),
            Err(what) => lines.push(what),
        }
    }
    lines
}

/// Does what `admin verify` does.
pub(super) async fn verify(cluster: &Cluster) -> Result<(), String> {
    let mut first: BTreeMap<u32, ReplicaReport> = BTreeMap::new();
    for broker in 0..cluster.brokers() {
        let (mut admin, request) = cluster.admin(broker, VerifyLocalRequest::default()).ok_or("no admin client")?;
        let response = match timeout(CALL_TIMEOUT, Box::pin(admin.verify_local(request))).await {
            Ok(Ok(response)) => response.into_inner(),
            other => return Err(format!("broker {broker} does not verify: {other:?}")),
        };
        if let Some(problem) = response.problems.first() {
            return Err(format!("verify finds {problem:?}"));
        }
        for report in response.replicas {
            let other = first.entry(report.shard).or_insert(report);
            if *other != report {
                return Err(format!("broker {broker} has {report:?}, and another {other:?}"));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::Split;

    use super::*;

    fn placed(shard: u32, slots: Range<u32>, broker: u64) -> ShardPlacement {
        let (first_slot, end_slot, replicas) = (slots.start, slots.end, vec![broker << 32 | 1]);
        ShardPlacement { shard, first_slot, end_slot, replicas, parent: shard - 1, ..Default::default() }
    }

    #[test]
    fn an_unfinished_split_a_gap_a_wide_replica_and_a_stray_row_are_found() {
        let (parent, child) = (placed(1, 0..8_192, 1), placed(2, 8_192..16_384, 2));
        let both = [parent.clone(), child.clone()];
        assert_eq!(check_placement(&both), Ok(()));
        let unfinished = ShardPlacement { split: Some(Split { child: 3, slot: 4_096 }), ..parent.clone() };
        assert!(check_placement(&[unfinished, child]).is_err());
        assert!(check_placement(&[parent, placed(2, 8_193..16_384, 2)]).is_err());
        assert!(check_placement(&[placed(1, 0..16_384, 1)]).is_err());

        let replica =
            |end_slot| [ShardStatus { shard: 1, end_slot, settled: true, leader: "a".into(), ..Default::default() }];
        assert_eq!(check_broker(&both, 0, &replica(8_192), [8_191]), Ok(()));
        assert!(check_broker(&both, 0, &replica(16_384), []).is_err());
        assert!(check_broker(&both, 0, &replica(8_192), [8_192]).is_err());
        assert!(check_broker(&both, 1, &[], []).is_err());
    }
}
