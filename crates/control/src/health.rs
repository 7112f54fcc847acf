//! Turns a node's view of the cluster into reports for operators: unreachable brokers, shards without a quorum, shards
//! led. Each change is reported once, and only if it lasts longer than an election or a restart.

pub mod cut_off;
pub mod faults;
pub mod round_trip;
pub mod step_down;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    mem,
};

use stentor_proto::ids::{BrokerId, ShardId};

/// Where the lines of a log go that a node writes unless it is told otherwise: started, ready, lost, found.
pub const NEWS: &str = "stentor::node";

/// What is missing for less is an election or a restart, in ms.
const LOST_AFTER_MS: u64 = 3_000;
/// A disk is nearly full when less than this part of it is free…
const DISK_LOW_PART: u64 = 20;
/// …and less than so many bytes: minutes of the heaviest load.
const DISK_LOW_BYTES: u64 = 20 << 30;
/// Stretches of shards that a line names.
const NAMED: usize = 10;

/// Something to be told, once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum News {
    /// A broker does not answer.
    BrokerLost(BrokerId),
    /// It answers again.
    BrokerFound(BrokerId),
    /// Shards have no quorum, or no leader: all that lack one now.
    QuorumLost(BTreeSet<ShardId>),
    /// All shards have one again, after so many ms.
    QuorumFound(u64),
    /// This many shards are led here, instead of so many before.
    Leads(usize, usize),
    /// The disk is nearly full: the bytes that are free.
    DiskLow(u64),
    /// It is not any more.
    DiskFine(u64),
}

/// See the module. Times are in ms of the caller's clock.
#[derive(Debug, Default)]
pub struct Health {
    /// Since when each is silent, and those that were told as lost.
    silent: BTreeMap<BrokerId, u64>,
    lost_brokers: BTreeSet<BrokerId>,
    /// The same of shards without a quorum.
    without: BTreeMap<ShardId, u64>,
    lost_shards: BTreeSet<ShardId>,
    /// Those that were named since the loss began.
    told_shards: BTreeSet<ShardId>,
    lost_since: u64,
    /// Shards that are led here, as they were told, and as they were at the last look.
    leads: (usize, usize),
    disk_is_low: bool,
}

impl Health {
    /// Takes what is missing now.
    pub fn look(
        &mut self,
        now: u64,
        silent: impl IntoIterator<Item = BrokerId>,
        without: impl IntoIterator<Item = ShardId>,
    ) -> Vec<News> {
        let lost_brokers = lost(&mut self.silent, now, silent);
        let before = mem::replace(&mut self.lost_brokers, lost_brokers);
        let mut news: Vec<News> = self.lost_brokers.difference(&before).copied().map(News::BrokerLost).collect();
        news.extend(before.difference(&self.lost_brokers).copied().map(News::BrokerFound));
        let lost_shards = lost(&mut self.without, now, without);
        let before = mem::replace(&mut self.lost_shards, lost_shards);
        if before.is_empty() {
            self.lost_since = self.without.values().min().copied().unwrap_or(now);
        }
        if !self.lost_shards.is_subset(&self.told_shards) {
            self.told_shards = self.without.keys().copied().collect();
            news.push(News::QuorumLost(self.told_shards.clone()));
        } else if self.lost_shards.is_empty() && !before.is_empty() {
            self.told_shards.clear();
            news.push(News::QuorumFound(now.saturating_sub(self.lost_since)));
        }
        news
    }

    /// Takes how many shards are led here. Told when it stays for two looks: leaders change in crowds.
    pub fn leads(&mut self, count: usize) -> Option<News> {
        let (told, last) = self.leads;
        let settled = count == last && count != told;
        self.leads = (if settled { count } else { told }, count);
        settled.then_some(News::Leads(count, told))
    }

    /// Takes how many bytes are free on the disk, and how many it has.
    pub fn disk(&mut self, free: u64, all: u64) -> Option<News> {
        // Twice as much must be free until it is told as fine: it may go up and down with every merge.
        let bound = (all / DISK_LOW_PART).min(DISK_LOW_BYTES) * if self.disk_is_low { 2 } else { 1 };
        let is_low = free < bound;
        let changed = mem::replace(&mut self.disk_is_low, is_low) != is_low;
        changed.then_some(if is_low { News::DiskLow(free) } else { News::DiskFine(free) })
    }

    /// The shards that have had no quorum for longer than an election takes.
    pub fn lost_shards(&self) -> &BTreeSet<ShardId> {
        &self.lost_shards
    }

    /// How many brokers have not answered for longer than a restart takes.
    pub fn lost_brokers(&self) -> usize {
        self.lost_brokers.len()
    }

    /// The brokers that do not answer now, by their names.
    pub fn silent(&self, name: impl Fn(BrokerId) -> String) -> String {
        self.silent.keys().map(|broker| name(*broker)).collect::<Vec<_>>().join(", ")
    }

    /// Why nobody answers for a shard, if it is lost.
    pub fn explain(&self, shard: ShardId, name: impl Fn(BrokerId) -> String) -> Option<String> {
        self.lost_shards.contains(&shard).then(|| match self.silent(name) {
            nobody if nobody.is_empty() => format!("shard {shard} has no quorum"),
            silent => format!("shard {shard} has no quorum; no answer from {silent}"),
        })
    }
}

/// Notes since when each of these is missing; those that are lost.
fn lost<T: Copy + Ord>(since: &mut BTreeMap<T, u64>, now: u64, missing: impl IntoIterator<Item = T>) -> BTreeSet<T> {
    let before = mem::take(since);
    since.extend(missing.into_iter().map(|one| (one, before.get(&one).copied().unwrap_or(now))));
    since.iter().filter(|(_, at)| now.saturating_sub(**at) >= LOST_AFTER_MS).map(|(one, _)| *one).collect()
}

/// How many shards, and which: `6 (0-3, 7, 9)`. Long lists are cut.
pub fn in_short(shards: &BTreeSet<ShardId>) -> String {
    let mut stretches: Vec<(u32, u32)> = Vec::new();
    for &ShardId(shard) in shards {
        match stretches.last_mut() {
            Some((_, last)) if last.checked_add(1) == Some(shard) => *last = shard,
            _ => stretches.push((shard, shard)),
        }
    }
    let mut text = shards.len().to_string();
    for (place, (first, last)) in stretches.iter().take(NAMED).enumerate() {
        // Writing to a string does not fail.
        let _ = write!(text, "{}{first}", if place == 0 { " (" } else { ", " });
        if last > first {
            let _ = write!(text, "-{last}");
        }
    }
    match stretches.len() {
        0 => text,
        1..=NAMED => text + ")",
        _ => text + ", …)",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shards(numbers: impl IntoIterator<Item = u32>) -> BTreeSet<ShardId> {
        numbers.into_iter().map(ShardId).collect()
    }

    #[test]
    fn a_lost_majority_is_told_once_when_it_begins_and_once_when_it_ends() {
        let mut health = Health::default();
        let away = [BrokerId(1), BrokerId(2)];
        assert_eq!(health.look(1_000, away, shards([4])), []);
        assert_eq!(health.look(2_000, away, shards([4, 5])), []);
        assert!(health.lost_shards().is_empty(), "this may be an election");
        // One that lacks its quorum for less belongs to the same loss.
        let lost = [News::BrokerLost(away[0]), News::BrokerLost(away[1]), News::QuorumLost(shards([4, 5]))];
        assert_eq!(health.look(4_000, away, shards([4, 5])), lost);
        assert_eq!((health.lost_shards(), health.lost_brokers()), (&shards([4]), 2));
        assert_eq!(health.look(6_000, away, shards([4, 5, 6])), []);
        assert_eq!(health.lost_shards(), &shards([4, 5]));
        assert_eq!(health.look(9_000, away, shards([4, 5, 6])), [News::QuorumLost(shards([4, 5, 6]))], "it has grown");
        assert_eq!(health.look(10_000, [away[0]], shards([7])), [News::BrokerFound(away[1]), News::QuorumFound(9_000)]);
        assert_eq!(health.explain(ShardId(4), |broker| broker.to_string()), None);
    }

    #[test]
    fn a_lost_shard_explains_itself() {
        let mut health = Health::default();
        for now in [0, 3_000] {
            health.look(now, [BrokerId(1), BrokerId(2)], [ShardId(4)]);
        }
        let name = |broker: BrokerId| format!("broker-{broker}");
        let why = "shard 4 has no quorum; no answer from broker-1, broker-2";
        assert_eq!(health.explain(ShardId(4), name).as_deref(), Some(why));
        assert_eq!(health.explain(ShardId(5), name), None);
    }

    #[test]
    fn a_disk_is_low_once() {
        let (mut health, gib) = (Health::default(), 1 << 30);
        let free = [9, 6, 4, 6, 9, 11, 9];
        let told: Vec<_> = free.into_iter().filter_map(|free| health.disk(free * gib, 100 * gib)).collect();
        assert_eq!(told, [News::DiskLow(4 * gib), News::DiskFine(11 * gib)]);
        assert_eq!(health.disk(30 * gib, 10_000 * gib), None, "a large disk need not keep a twentieth");
    }

    #[test]
    fn elections_one_after_the_other_are_no_loss() {
        let mut health = Health::default();
        for now in 0..20 {
            let without = (now % 2 == 0).then_some(ShardId(1));
            assert_eq!(health.look(now * 1_000, [], without), []);
        }
    }

    #[test]
    fn leaders_are_summed_up_when_they_have_settled() {
        let mut health = Health::default();
        let told: Vec<_> = [0, 3, 5, 5, 5, 6, 5, 0, 0].into_iter().filter_map(|count| health.leads(count)).collect();
        assert_eq!(told, [News::Leads(5, 0), News::Leads(0, 5)]);
    }

    #[test]
    fn long_lists_of_shards_are_cut() {
        assert_eq!(in_short(&shards([])), "0");
        assert_eq!(in_short(&shards([7])), "1 (7)");
        assert_eq!(in_short(&shards([0, 1, 2, 3, 7, 9, 10])), "7 (0-3, 7, 9-10)");
        assert_eq!(in_short(&shards(0..4_096)), "4096 (0-4095)");
        let scattered = in_short(&shards((0..4_096).step_by(2)));
        assert_eq!(scattered, "2048 (0, 2, 4, 6, 8, 10, 12, 14, 16, 18, …)");
    }
}
