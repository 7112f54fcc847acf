//! Tests of plans for stretched clusters and for those with a standby region.

use proptest::prelude::*;
use stentor_engine::placement::{self, SlotMap};
use stentor_proto::ids::{Incarnation, PlacementVersion};

use super::*;

/// Each broker is a region's letter and a zone's digit.
fn cluster(locations: &[(usize, usize)], standby: &str) -> Vec<Broker> {
    let broker = |(n, &(region, zone)): (u32, &(usize, usize))| {
        let (id, region) =
            (ReplicaId { broker: BrokerId(n), incarnation: Incarnation(1) }, ["a", "b", "c", "d"][region]);
        Broker {
            region: region.into(),
            is_standby: region == standby,
            ..Broker::new(id, &zone.to_string(), Duty::Serves)
        }
    };
    (1..).zip(locations).map(broker).collect()
}

fn founded(brokers: &[Broker], shards: u32) -> Vec<ShardPlacement> {
    let planned = placement::plan(&Vec::from_iter(brokers.iter().map(|broker| broker.id)), shards, 3).unwrap();
    planned.into_iter().map(|placed| ShardPlacement { initialized: true, ..placed }).collect()
}

/// Carries a whole plan out, and returns its moves. Every placement on the way must be valid.
fn settle(shards: &mut [ShardPlacement], brokers: &[Broker]) -> Vec<Move> {
    let moves = plan(shards, brokers, &Usage::default(), 3);
    for step in &moves {
        carry_out(shards, step);
        SlotMap::new(PlacementVersion(1), shards).unwrap();
    }
    assert_eq!(next_move(shards, brokers, &Usage::default(), 3, |_| false), None);
    moves
}

fn held<'b>(brokers: &'b [Broker], ids: &[u64]) -> Vec<&'b Broker> {
    brokers.iter().filter(|broker| ids.contains(&broker.id.to_u64())).collect()
}

fn has_majority<'b, K: PartialEq>(voters: &[&'b Broker], key: impl Fn(&'b Broker) -> K) -> bool {
    voters.iter().any(|one| 2 * voters.iter().filter(|other| key(other) == key(one)).count() >= voters.len())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn no_region_or_zone_holds_an_avoidable_majority(
        locations in prop::collection::vec((0..4usize, 0..3usize), 3..12),
        shards in 1..12u32,
    ) {
        let brokers = cluster(&locations, "");
        let mut placement = founded(&brokers, shards);
        settle(&mut placement, &brokers);
        let regions = BTreeSet::from_iter(locations.iter().map(|(region, _)| region)).len();
        let zones = BTreeSet::from_iter(&locations).len();
        let named = exposed(&placement, &brokers);
        prop_assert!(named.keys().all(|(_, zone)| zone.is_empty()) && named.is_empty() == (regions != 2), "{:?}", named);
        for placed in &placement {
            let voters = held(&brokers, &placed.replicas);
            prop_assert!(regions < 3 || !has_majority(&voters, |it| &it.region), "{:?}", voters);
            prop_assert!(zones < 3 || !has_majority(&voters, |it| (&it.region, &it.zone)), "{:?}", voters);
        }
    }

    #[test]
    fn a_standby_region_has_copies_and_no_vote(
        zones in prop::collection::vec(0..3usize, 12),
        counts in (3..7usize, 1..7usize),
        shards in 1..12u32,
    ) {
        let regions = std::iter::repeat_n(0, counts.0).chain(std::iter::repeat_n(1, counts.1));
        let locations: Vec<_> = regions.zip(zones).collect();
        let brokers = cluster(&locations, "b");
        let mut placement = founded(&brokers, shards);
        settle(&mut placement, &brokers);
        for placed in &placement {
            let (voters, standbys) = (held(&brokers, &placed.replicas), held(&brokers, &placed.standbys));
            prop_assert!(voters.len() >= 3 && voters.iter().all(|it| !it.is_standby));
            prop_assert!(standbys.iter().all(|it| it.is_standby));
            prop_assert_eq!(standbys.len(), if placed.shard == 0 { 0 } else { counts.1.min(3) });
        }
        settle(&mut placement, &cluster(&locations, ""));
        prop_assert!(placement.iter().all(|placed| placed.standbys.is_empty()));
    }

    #[test]
    fn a_switch_copies_no_shard(count in 3..7usize, shards in 1..12u32) {
        let locations: Vec<_> = (0..2 * count).map(|n| (n % 2, n / 2 % 3)).collect();
        let brokers = cluster(&locations, "b");
        let mut placement = founded(&brokers, shards);
        settle(&mut placement, &brokers);
        let before = placement.clone();
        settle(&mut placement, &cluster(&locations, "a"));
        for (old, new) in before.iter().zip(&placement).skip(1) {
            prop_assert_eq!(held(&brokers, &old.replicas), held(&brokers, &new.standbys));
            prop_assert_eq!(held(&brokers, &old.standbys), held(&brokers, &new.replicas));
        }
    }
}

#[test]
fn an_absent_standby_changes_nothing_and_a_lost_broker_of_it_is_replaced_there() {
    let mut brokers = cluster(&[(0, 0), (0, 1), (0, 2), (1, 0), (1, 1), (1, 2), (1, 2)], "b");
    let mut placement = founded(&brokers, 8);
    settle(&mut placement, &brokers);
    brokers[3..].iter_mut().for_each(|broker| broker.duty = Duty::Away);
    assert_eq!(settle(&mut placement, &brokers), []);
    brokers[3..].iter_mut().for_each(|broker| broker.duty = Duty::Serves);
    brokers[3].duty = Duty::Lost;
    let moves = settle(&mut placement, &brokers);
    assert!(moves.len() >= 8 && moves.iter().all(|step| step.is_standby), "{moves:?}");
    assert!(placement[1..].iter().all(|placed| held(&brokers[4..], &placed.standbys).len() == 3));
}
