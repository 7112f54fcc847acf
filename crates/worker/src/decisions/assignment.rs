//! Decides which worker consumes which shard.

use stentor_control::health::cut_off::is_cut_off;
use stentor_gossip::protocol::Node;
use stentor_proto::ids::{ShardId, Slot};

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
    fn a_worker_that_is_cut_off_gets_no_shards() {
        let node = |(name, draining): (&str, bool)| Node {
            addr: ([127, 0, 0, 1], 1).into(),
            is_up: true,
            card: NodeCard {
                name: name.into(),
                draining,
                unreachable_shards: Some(1),
                consumers: vec!["push".into()],
                ..NodeCard::default()
            },
        };
        assert_eq!(members(&[("in", false), ("out", true)].map(node), "push"), ["in"]);
    }
}
