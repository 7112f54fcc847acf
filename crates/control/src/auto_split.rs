//! Decides which shards the cluster splits by itself: for their size, for their load, and for added brokers.
//!
//! Shards never merge, so each rule ends. A split for size or load leaves both sides a quarter of the threshold, which
//! one large or busy conversation cannot give. Samples are of slot ranges, not of shards: none outlives a split.

mod settings;
#[cfg(test)]
mod tests;

use std::{cmp::Reverse, collections::BTreeMap, ops::Range};

use stentor_engine::split;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, SLOTS, ShardId},
    internal::{ShardPlacement, SlotUsage, Split},
};

pub use self::settings::{Settings, check_change};

/// A shard is measured in so many parts, and is split between two of them.
const PARTS: u32 = 16;
/// Splits under way at the same time: each writes a checkpoint and rebuilds two indexes.
pub const AT_ONCE: usize = 4;
/// With so many shards per broker, every broker has its share of the load already.
const LOAD_SHARDS_PER_BROKER: usize = 16;

/// The parts in which a range of slots is measured.
pub fn parts(slots: &Range<u32>) -> impl Iterator<Item = Range<u16>> + use<> {
    let end = slots.end.min(SLOTS.into());
    let first = slots.start.min(end);
    let count = PARTS.min(end - first);
    let bound = move |part: u32| (first + (end - first) * part / count) as u16;
    (0..count).map(move |part| bound(part)..bound(part + 1))
}

/// Why a shard is split.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// It is larger than `max_bytes`.
    Size,
    /// It has more writes than `max_writes_per_s`.
    Load,
    /// The brokers have too few shards.
    Brokers,
    /// An operator has asked for it.
    Operator,
}

impl Cause {
    /// Its name in logs and metrics.
    pub fn name(self) -> &'static str {
        match self {
            Self::Size => "size",
            Self::Load => "load",
            Self::Brokers => "brokers",
            Self::Operator => "operator",
        }
    }
}

/// A split to begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Planned {
    /// The parent.
    pub shard: ShardId,
    /// The child and its first slot.
    pub split: Split,
    /// Why.
    pub cause: Cause,
}

/// What each broker has reported about a shard's slots.
pub type Reports = BTreeMap<BrokerId, SlotUsage>;

/// A threshold that was exceeded in every sample since some time.
#[derive(Debug, Clone, Copy)]
struct Excess {
    since_ms: u64,
    /// Where the latest sample would split.
    slot: u32,
    total: u64,
}

#[derive(Debug, Default)]
struct Observed {
    slots: Range<u32>,
    at_ms: u64,
    reports: Reports,
    size: Option<Excess>,
    load: Option<Excess>,
}

/// The memory of the meta shard's leader. A new leader starts empty, and so waits for the whole delay again.
#[derive(Debug, Default)]
pub struct Planner {
    shards: BTreeMap<ShardId, Observed>,
    /// The number of serving brokers, and since when it is that.
    brokers: (usize, u64),
}

impl Planner {
    /// Records the number of brokers that answer and get replicas.
    pub fn count_brokers(&mut self, now_ms: u64, brokers: usize) {
        if self.brokers.0 != brokers {
            self.brokers = (brokers, now_ms);
        }
    }

    /// Records a sample of the slots that a shard had when the brokers were asked.
    pub fn observe(&mut self, now_ms: u64, settings: &Settings, placed: &ShardPlacement, reports: Reports) {
        let (shard, slots) = (ShardId(placed.shard), placed.first_slot..placed.end_slot);
        let before = self.shards.remove(&shard).filter(|before| before.slots == slots).unwrap_or_default();
        let excess = |before: Option<Excess>, amounts: &[u64], limit: u64| {
            let (slot, total) = best_cut(&slots, amounts, limit)?;
            Some(Excess { since_ms: before.map_or(now_ms, |it| it.since_ms), slot, total })
        };
        // Only large replicas report parts. The smallest of them has compacted most.
        let sizes = reports.values().filter(|report| !report.part_bytes.is_empty()).min_by_key(|report| report.bytes);
        let size = sizes.and_then(|report| excess(before.size, &report.part_bytes, settings.max_bytes));
        let rates = rates(&before.reports, &reports, now_ms.saturating_sub(before.at_ms));
        let load = excess(before.load, &rates, settings.max_writes_per_s.into());
        self.shards.insert(shard, Observed { slots, at_ms: now_ms, reports, size, load });
    }

    /// Returns the splits that are due, and the placement that begins them. Only shards that are `ready` are split.
    pub fn plan(
        &self,
        now_ms: u64,
        settings: &Settings,
        shards: &[ShardPlacement],
        ready: impl Fn(ShardId) -> bool,
    ) -> (Vec<Planned>, Vec<ShardPlacement>) {
        let (mut planned, mut shards) = (Vec::new(), shards.to_vec());
        while settings.enabled
            && shards.iter().filter(|placed| placed.split.is_some()).count() < AT_ONCE
            && let Some((shard, slot, cause)) = self.next(now_ms, settings, &shards, &ready)
            && let Ok(begun) = split::begin(&shards, shard)
        {
            shards = begun;
            let parent = shards.iter_mut().find(|placed| placed.shard == shard.0);
            let Some(split) = parent.and_then(|parent| parent.split.as_mut()) else { break };
            split.slot = slot.unwrap_or(split.slot);
            planned.push(Planned { shard, split: *split, cause });
        }
        (planned, shards)
    }

    /// The most urgent split; without a slot, it is in the middle.
    fn next(
        &self,
        now_ms: u64,
        settings: &Settings,
        shards: &[ShardPlacement],
        ready: impl Fn(ShardId) -> bool,
    ) -> Option<(ShardId, Option<u32>, Cause)> {
        let data = || shards.iter().filter(|placed| ShardId(placed.shard) != META_SHARD);
        let count: usize = data().map(|placed| 1 + usize::from(placed.split.is_some())).sum();
        let is_free =
            |placed: &&ShardPlacement| placed.split.is_none() && placed.initialized && ready(ShardId(placed.shard));
        let has_lasted = |since_ms: u64| now_ms.saturating_sub(since_ms) >= u64::from(settings.delay_ms);
        let worst = |excess: fn(&Observed) -> Option<Excess>, cause: Cause| {
            let due = data().filter(is_free).filter_map(|placed| {
                let observed = self.shards.get(&ShardId(placed.shard))?;
                let is_current = observed.slots == (placed.first_slot..placed.end_slot);
                Some((placed.shard, excess(observed).filter(|it| is_current && has_lasted(it.since_ms))?))
            });
            due.max_by_key(|(_, excess)| excess.total).map(|(shard, it)| (ShardId(shard), Some(it.slot), cause))
        };
        let (brokers, since_ms) = self.brokers;
        let spreads_load = count < brokers * LOAD_SHARDS_PER_BROKER;
        let has_grown = brokers > settings.founders as usize && has_lasted(since_ms);
        let needs_more = has_grown && count < brokers * settings.shards_per_broker as usize;
        let width = |placed: &ShardPlacement| placed.end_slot.saturating_sub(placed.first_slot);
        let widest = || {
            // While the widest shards are busy, a split of a much narrower one would make the shards uneven for good.
            let most = data().map(width).max()?;
            let wide = data().filter(is_free).filter(|placed| width(placed) > 1 && width(placed) * 3 > most * 2);
            let placed = wide.min_by_key(|placed| Reverse(width(placed)))?;
            Some((ShardId(placed.shard), None, Cause::Brokers))
        };
        worst(|it| it.size, Cause::Size)
            .or_else(|| spreads_load.then(|| worst(|it| it.load, Cause::Load)).flatten())
            .or_else(|| needs_more.then(widest).flatten())
    }
}

/// Writes per second in each part. A broker that has restarted or was not asked before adds nothing.
fn rates(before: &Reports, now: &Reports, elapsed_ms: u64) -> Vec<u64> {
    let mut writes = vec![0_u64; PARTS as usize];
    for (broker, now) in now {
        let Some(before) = before.get(broker) else { continue };
        for ((sum, before), now) in writes.iter_mut().zip(&before.part_writes).zip(&now.part_writes) {
            *sum = sum.saturating_add(now.saturating_sub(*before));
        }
    }
    writes.into_iter().map(|sum| sum.saturating_mul(1_000).checked_div(elapsed_ms).unwrap_or(0)).collect()
}

/// The slot that divides the amounts of the parts most evenly, and their total. `None` unless they exceed the limit and
/// each side gets a quarter of it.
fn best_cut(slots: &Range<u32>, amounts: &[u64], limit: u64) -> Option<(u32, u64)> {
    let parts: Vec<(Range<u16>, u64)> = parts(slots).zip(amounts.iter().copied()).collect();
    let total = parts.iter().fold(0_u64, |sum, (_, amount)| sum.saturating_add(*amount));
    let cuts = parts.iter().scan(0_u64, |below, (part, amount)| {
        *below = below.saturating_add(*amount);
        Some((u32::from(part.end), (*below).min(total - *below)))
    });
    let middle = slots.start.midpoint(slots.end);
    let (slot, smaller) = cuts.max_by_key(|(slot, smaller)| (*smaller, Reverse(slot.abs_diff(middle))))?;
    (limit > 0 && total > limit && smaller >= limit.div_ceil(4)).then_some((slot, total))
}
