//! Decides which worker consumes which shard, and how long a consumer waits after a failure.

use stentor_proto::ids::{ShardId, Slot};

use crate::{gossip::Node, health::cut_off::is_cut_off};

/// The first wait after a failure, in ms.
const FIRST_WAIT_MS: u64 = 250;
/// The longest wait, in ms. A run that lasts this long counts as a success.
const LONGEST_WAIT_MS: u64 = 30_000;

/// The names of the nodes that are up, are not cut off, and run consumers of this kind. Those of the standby region count
/// only while there is no other.
pub fn members<'a>(nodes: &'a [Node], kind: &str) -> Vec<&'a str> {
    let running = nodes.iter().filter(|node| node.is_up && node.card.consumers.iter().any(|it| it == kind));
    let running = running.filter(|node| !is_cut_off(&node.card));
    let is_standby = running.clone().all(|node| node.card.standby);
    running.filter(|node| node.card.standby == is_standby).map(|node| node.card.name.as_str()).collect()
}

/// The member that consumes a shard, by rendezvous hashing: a member that joins or leaves moves only its own shards.
/// Releases must agree on it, or they take leases from each other during an upgrade.
pub fn owner<'a>(members: &[&'a str], shard: ShardId) -> Option<&'a str> {
    let shard = shard.0.to_string();
    members.iter().copied().max_by_key(|member| (Slot::of(&shard, member), *member))
}

/// Exponential back-off between the runs of a consumer.
#[derive(Debug, Default)]
pub struct Backoff {
    failures: u32,
}

impl Backoff {
    /// A run has ended after `ran_ms`. Returns the wait in ms, of which `random` takes up to a half off.
    pub fn wait_ms(&mut self, ran_ms: u64, random: u64) -> u64 {
        if ran_ms >= LONGEST_WAIT_MS {
            self.failures = 0;
        }
        let wait_ms = (FIRST_WAIT_MS << self.failures.min(16)).min(LONGEST_WAIT_MS);
        self.failures = self.failures.saturating_add(1);
        wait_ms - random % (wait_ms / 2)
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::NodeCard;

    use super::*;

    fn owners<'a>(members: &[&'a str]) -> Vec<&'a str> {
        (1..=256).map(|shard| owner(members, ShardId(shard)).unwrap()).collect()
    }

    #[test]
    fn shards_are_spread_and_a_new_member_takes_only_its_own() {
        let (three, four) = (owners(&["w-1", "w-2", "w-3"]), owners(&["w-4", "w-3", "w-2", "w-1"]));
        for member in ["w-1", "w-2", "w-3", "w-4"] {
            let count = four.iter().filter(|it| **it == member).count();
            assert!((36..=92).contains(&count), "{member} has {count} of 256 shards");
        }
        assert!(three.iter().zip(&four).all(|(before, after)| before == after || *after == "w-4"));
        assert_eq!(owner(&[], ShardId(1)), None);
    }

    #[test]
    fn members_are_up_and_run_the_kind() {
        let node = |name: &str, kind: &str, is_up| Node {
            addr: ([127, 0, 0, 1], 1).into(),
            card: NodeCard { name: name.into(), consumers: vec![kind.into()], ..NodeCard::default() },
            is_up,
        };
        let nodes = [node("a", "push", true), node("b", "push", false), node("c", "search", true)];
        assert_eq!(members(&nodes, "push"), ["a"]);
        let mut standby = node("d", "push", true);
        standby.card.standby = true;
        assert_eq!(members(&[nodes[0].clone(), standby.clone()], "push"), ["a"]);
        assert_eq!(members(&[nodes[1].clone(), standby], "push"), ["d"]);
    }

    #[test]
    fn waits_double_up_to_the_limit_and_start_again_after_a_long_run() {
        let mut backoff = Backoff::default();
        let waits: Vec<u64> = (0..100).map(|_| backoff.wait_ms(10, 0)).collect();
        assert_eq!((&waits[..3], waits[99]), (&[250, 500, 1_000][..], LONGEST_WAIT_MS));
        assert!(backoff.wait_ms(10, u64::MAX) > LONGEST_WAIT_MS / 2);
        assert_eq!(backoff.wait_ms(LONGEST_WAIT_MS, 0), FIRST_WAIT_MS);
    }
}
