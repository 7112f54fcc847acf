//! Completes a rescue in the meta shard. Fenced directories leave the placement, and a broker whose present directory is
//! fenced leaves the cluster until it joins with an empty one.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::{ApplyLevel, ReplicaId},
    internal::{BrokerRow, BrokerState, ClusterRow, Command, FenceBrokers, Holder, Lineage, PlacementRow, command::Op},
    reason::Reason,
};

use super::{broker_key, cluster_key, numbers, placement_key};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    meta::regions,
    operation::{Operation, Scope, Stop},
    rescue::{self, Fences},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// Gateways may have seen placement versions that were lost, and ignore lower ones.
const SKIPPED_VERSIONS: u64 = 1_000_000;

/// Completes a rescue.
pub fn fence_brokers(op: FenceBrokers) -> Command {
    command::of_meta(Op::FenceBrokers(op))
}

impl Operation for FenceBrokers {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = rescue::SINCE;

    fn since(&self) -> ApplyLevel {
        if self.standby.is_some() || self.lost.is_some() { regions::SINCE } else { Self::SINCE }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let is_valid = self.fences.iter().all(|fence| fence.broker > 0 && (1..u32::MAX).contains(&fence.incarnation));
        if is_valid { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let mut cluster = state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?.clone();
        let mut placement =
            state::read::<PlacementRow>(txn.rows, &placement_key())?.ok_or(Reason::Unavailable)?.clone();
        let (fences, mut changed) = (Fences::default().with(&self.fences), Vec::new());
        for ReplicaId { broker, incarnation } in fences.iter() {
            let key = broker_key(broker.0);
            let mut row = state::read::<BrokerRow>(txn.rows, &key)?.cloned().unwrap_or_default();
            if row.fenced >= incarnation.0 {
                continue;
            }
            // The directory after the fenced ones may have its number from a lost entry.
            (row.fenced, row.given) = (incarnation.0, row.given.max(incarnation.0 + 1));
            if numbers(&row).0 <= incarnation.0 {
                row.state = BrokerState::Removed as i32;
            }
            changed.push((key, row));
        }
        if changed.is_empty() {
            return Ok(Outcome::Done);
        }
        // From here on nothing is read.
        changed.into_iter().for_each(|(key, row)| txn.rows.put(key, row.into()));
        remove_fenced(&mut placement, &fences, &self.holders, txn.ctx.level);
        placement.version += SKIPPED_VERSIONS;
        txn.rows.put(placement_key(), placement.into());
        // The rescued shards have entries of this level, which an older release cannot apply.
        (cluster.level, cluster.rescues) = (cluster.level.max(rescue::SINCE.0), cluster.rescues.saturating_add(1));
        if self.ends_lineage {
            // The successor of a random id is as unique. A cluster without one is known by the time of its last backup.
            let id = cluster.lineage.map_or(cluster.backup_ms, |lineage| lineage.id).wrapping_add(1);
            let has_backups = cluster.lineage.is_some() || cluster.backup_ms > 0;
            cluster.lineage = has_backups.then_some(Lineage { id, series: id, inherited_ms: 0 });
        }
        cluster.lost = self.lost;
        if let Some(standby) = &self.standby {
            promote(&mut cluster, standby, self.ends_lineage);
        }
        txn.rows.put(cluster_key(), cluster.into());
        Ok(Outcome::Done)
    }
}

/// The old primary region may still run. It must own neither the file store nor the next backups.
fn promote(cluster: &mut ClusterRow, standby: &str, has_new_lineage: bool) {
    standby.clone_into(&mut cluster.regions.get_or_insert_default().standby);
    cluster.promotions = cluster.promotions.saturating_add(1);
    if let Some(lineage) = cluster.lineage.as_mut().filter(|_| !has_new_lineage) {
        (lineage.id, lineage.inherited_ms) = (lineage.id.wrapping_add(1), cluster.backup_ms);
    }
}

fn remove_fenced(placement: &mut PlacementRow, fences: &Fences, holders: &[Holder], level: ApplyLevel) {
    let mut holders: BTreeMap<u32, u64> = holders.iter().map(|holder| (holder.shard, holder.replica)).collect();
    for placed in &mut placement.shards {
        // A shard that is already taken over can split before the rescue ends. Parents come before their children.
        if let Some(&inherited) = holders.get(&placed.parent).filter(|_| placed.parent > 0 && level >= LEVEL_6) {
            holders.entry(placed.shard).or_insert(inherited);
        }
        let holder = holders.get(&placed.shard).copied();
        let mut left = placed.replicas.clone();
        left.retain(|&id| !fences.covers(ReplicaId::from_u64(id)));
        if left.is_empty() {
            left.extend(holder);
        }
        // A placement in which a shard has no replica cannot be loaded.
        if !left.is_empty() && left != placed.replicas {
            placed.replicas = left;
            placed.initialized |= holder.is_some();
        }
        let votes = |id: &ReplicaId| placed.replicas.iter().any(|&it| ReplicaId::from_u64(it).broker == id.broker);
        placed.standbys.retain(|&id| Some(ReplicaId::from_u64(id)).is_some_and(|id| !fences.covers(id) && !votes(&id)));
    }
}
