//! Tests that plans for clusters that grow, shrink and lose brokers terminate with the expected placement.

use proptest::prelude::*;
use stentor_engine::placement::{self, SlotMap};
use stentor_proto::ids::Incarnation;

use super::*;

fn id(broker: u32) -> ReplicaId {
    ReplicaId { broker: BrokerId(broker), incarnation: Incarnation(1) }
}

fn brokers(zones: &[&str]) -> Vec<Broker> {
    let of = |(n, zone): (usize, &&str)| Broker::new(id(n as u32 + 1), zone, Duty::Serves);
    zones.iter().enumerate().map(of).collect()
}

fn founded(count: u32, shards: u32) -> Vec<ShardPlacement> {
    let ids: Vec<_> = (1..=count).map(id).collect();
    let mut plan = placement::plan(&ids, shards, 3.min(count as usize)).unwrap();
    plan.iter_mut().for_each(|placed| placed.initialized = true);
    plan
}

/// Without sizes, replicas are counted.
fn plan(shards: &[ShardPlacement], brokers: &[Broker], replicas: usize) -> Vec<Move> {
    super::plan(shards, brokers, &Usage::default(), replicas)
}

fn carried(shards: &[ShardPlacement], moves: &[Move]) -> Vec<ShardPlacement> {
    let mut shards = shards.to_vec();
    moves.iter().for_each(|step| carry_out(&mut shards, step));
    SlotMap::new(stentor_proto::ids::PlacementVersion(1), &shards).unwrap();
    shards
}

fn held(shards: &[ShardPlacement], broker: u32) -> usize {
    let data = shards.iter().filter(|placed| placed.shard != 0);
    data.flat_map(|placed| &placed.replicas).filter(|id| **id >> 32 == u64::from(broker)).count()
}

fn spread(shards: &[ShardPlacement], brokers: impl Iterator<Item = u32> + Clone) -> usize {
    let held = |broker| held(shards, broker);
    brokers.clone().map(held).max().unwrap() - brokers.map(held).min().unwrap()
}

/// How many zones have two replicas of one shard.
fn clashes(shards: &[ShardPlacement], brokers: &[Broker]) -> usize {
    let zone = |id: &u64| brokers.iter().find(|broker| broker.id.to_u64() == *id).map(|broker| &broker.zone);
    let of = |placed: &ShardPlacement| {
        let zones: std::collections::BTreeSet<_> = placed.replicas.iter().map(zone).collect();
        placed.replicas.len() - zones.len()
    };
    shards.iter().filter(|placed| placed.shard != 0).map(of).sum()
}

#[test]
fn three_brokers_grow_to_six_and_shrink_to_three() {
    let small = founded(3, 64);
    let mut six = brokers(&["a", "b", "c", "a", "b", "c"]);
    assert_eq!(plan(&small, &six[..3], 3), [], "nothing to do");
    let grown = carried(&small, &plan(&small, &six, 3));
    assert!(spread(&grown, 1..=6) <= 1, "{grown:?}");
    assert_eq!(clashes(&grown, &six), 0);
    assert_eq!(grown[0].replicas.len(), META_REPLICAS);
    // No replica moves for nothing: half of them have a new place, and the meta shard gets two more.
    let moves = plan(&small, &six, 3);
    assert!(moves.len() <= 64 * 3 / 2 + 3, "{}", moves.len());
    six[3..].iter_mut().for_each(|broker| broker.duty = Duty::Leaves);
    let shrunk = carried(&grown, &plan(&grown, &six, 3));
    let of_the_first = |placed: &ShardPlacement| placed.replicas.iter().all(|id| *id >> 32 <= 3);
    assert!(shrunk.iter().all(of_the_first));
    assert!(shrunk.iter().all(|placed| placed.replicas.len() == 3));
    assert_eq!((spread(&shrunk, 1..=3), clashes(&shrunk, &six)), (0, 0));
}

#[test]
fn one_broker_grows_to_three() {
    let alone = founded(1, 8);
    let three = carried(&alone, &plan(&alone, &brokers(&["", "", ""]), 3));
    assert!(three.iter().all(|placed| placed.replicas.len() == 3));
}

#[test]
fn what_is_lost_comes_first_and_waits_where_nobody_can_take_it() {
    let shards = founded(4, 12);
    let mut four = brokers(&["", "", "", ""]);
    four[1].duty = Duty::Lost;
    four[2].duty = Duty::Leaves;
    let moves = plan(&shards, &four, 3);
    assert!(moves.first().is_some_and(|step| step.why == Why::Lost), "{moves:?}");
    let three = founded(3, 12);
    let mut lost = brokers(&["", "", ""]);
    lost[0].duty = Duty::Lost;
    assert_eq!(plan(&three, &lost, 3), [], "three replicas need three brokers");
}

#[test]
fn shards_that_change_are_left_alone_and_those_that_never_began_too() {
    let shards = founded(3, 4);
    let six = brokers(&["", "", "", "", "", ""]);
    assert_eq!(next_move(&shards, &six, &Usage::default(), 3, |_| true), None);
    let new: Vec<_> = shards.iter().map(|placed| ShardPlacement { initialized: false, ..placed.clone() }).collect();
    assert!(plan(&new, &six, 3).iter().all(|step| step.shard == META_SHARD));
}

#[test]
fn leaders_are_spread_evenly() {
    let (shards, three) = (founded(3, 9), brokers(&["", "", ""]));
    let mut led: BTreeMap<_, _> = (1..=9).map(|shard| (ShardId(shard), BrokerId(1))).collect();
    let mut steps = 0;
    while let Some((shard, to)) = next_leader(&led, &shards, &three) {
        led.insert(shard, to.broker);
        steps += 1;
        assert!(steps <= 6);
    }
    let count = |broker| led.values().filter(|leader| **leader == BrokerId(broker)).count();
    assert_eq!([count(1), count(2), count(3)], [3, 3, 3]);
}

proptest! {
    /// Regions and cordons leave any subset of a shard's replicas as candidates, also one without its leader.
    #[test]
    fn leaders_move_only_to_less_busy_candidates(
        duties in prop::collection::vec(duty(), 1..6),
        shards in prop::collection::vec((1..7u32, prop::collection::btree_set(1..7u32, 0..4)), 0..12),
    ) {
        let brokers: Vec<_> = (1..).zip(duties).map(|(n, duty)| Broker::new(id(n), "", duty)).collect();
        let mut led: BTreeMap<_, _> = (1..).zip(&shards).map(|(n, it)| (ShardId(n), BrokerId(it.0))).collect();
        let placed = |(shard, (_, candidates)): (u32, &(u32, BTreeSet<u32>))| {
            let replicas = candidates.iter().map(|&n| id(n).to_u64()).collect();
            ShardPlacement { shard, replicas, ..ShardPlacement::default() }
        };
        let shards: Vec<_> = (1..).zip(&shards).map(placed).collect();
        while let Some((shard, to)) = next_leader(&led, &shards, &brokers) {
            let count = |broker| led.values().filter(|leader| **leader == broker).count();
            prop_assert!(count(to.broker) + 2 <= count(led[&shard]));
            prop_assert!(shards[shard.0 as usize - 1].replicas.contains(&to.to_u64()));
            led.insert(shard, to.broker);
        }
    }
}

const GIB: u64 = 1 << 30;

/// Of shards 1, 2, … and brokers 1, 2, …, in GiB.
fn usage(sizes: &[u64], capacities: &[u64]) -> Usage {
    Usage {
        sizes: (1..).map(ShardId).zip(sizes.iter().map(|size| size * GIB)).collect(),
        capacities: (1..).map(BrokerId).zip(capacities.iter().map(|capacity| capacity * GIB)).collect(),
    }
}

fn gib(shards: &[ShardPlacement], usage: &Usage, broker: u32) -> u64 {
    loads(shards, usage).get(&BrokerId(broker)).map_or(0, |load| load.bytes / GIB)
}

#[test]
fn brokers_with_equally_many_replicas_are_balanced_by_bytes() {
    let (mut shards, two) = (founded(1, 8), brokers(&["", ""]));
    shards[5..].iter_mut().for_each(|placed| placed.replicas = vec![id(2).to_u64()]);
    assert_eq!(plan(&shards, &two, 1), []);
    let usage = usage(&[20, 20, 20, 20, 1, 1, 1, 1], &[]);
    let after = carried(&shards, &super::plan(&shards, &two, &usage, 1));
    assert_eq!([1, 2].map(|broker| gib(&after, &usage, broker)), [40, 44]);
}

#[test]
fn a_full_broker_sheds_replicas_and_a_small_one_takes_only_what_fits() {
    let (shards, four) = (founded(3, 10), brokers(&["", "", "", ""]));
    let usage = usage(&[10; 10], &[500, 95, 500, 40]);
    let moves = super::plan(&shards, &four, &usage, 3);
    assert_eq!((moves[0].from, moves[0].why), (Some(id(2)), Why::Space));
    let after = carried(&shards, &moves);
    assert_eq!([2, 4].map(|broker| gib(&after, &usage, broker)), [80, 30]);
    assert_eq!((overfull(&shards, &usage), overfull(&after, &usage)), ([BrokerId(2)].into(), [].into()));
}

#[test]
fn a_lost_replica_waits_for_a_broker_with_room() {
    let (shards, mut four) = (founded(3, 1), brokers(&["", "", "", ""]));
    four[0].duty = Duty::Lost;
    let moves = |capacity| {
        let moves = super::plan(&shards, &four, &usage(&[10], &[99, 99, 99, capacity]), 3);
        moves.iter().filter(|step| step.shard != META_SHARD).count()
    };
    assert_eq!([moves(9), moves(10)], [0, 1]);
}

fn sized_cluster() -> impl Strategy<Value = (Vec<ShardPlacement>, Vec<Broker>, Usage)> {
    let sizes = prop::collection::vec(prop_oneof![Just(0u64), 0..5u64, 0..100u64], 1..30);
    let cluster = prop::collection::vec((0..4usize, duty(), prop_oneof![0..300u64, 300..3_000u64]), 1..9);
    (1..=5u32, sizes, cluster).prop_map(|(count, sizes, cluster)| {
        let of =
            |(n, &(zone, duty, _)): (u32, &(usize, Duty, u64))| Broker::new(id(n), ["", "a", "b", "c"][zone], duty);
        let capacities: Vec<_> = cluster.iter().map(|broker| broker.2).collect();
        (founded(count, sizes.len() as u32), (1..).zip(&cluster).map(of).collect(), usage(&sizes, &capacities))
    })
}

proptest! {
    #[test]
    fn plans_with_sizes_end_and_overfill_no_broker((mut shards, brokers, usage) in sized_cluster()) {
        for step in super::plan(&shards, &brokers, &usage, 3) {
            carry_out(&mut shards, &step);
            if let Some(to) = step.to.filter(|_| step.shard != META_SHARD) {
                prop_assert!(!overfull(&shards, &usage).contains(&to.broker), "{step:?}");
            }
        }
        prop_assert_eq!(next_move(&shards, &brokers, &usage, 3, |_| false), None);
    }

    #[test]
    fn sizes_that_fluctuate_do_not_keep_replicas_moving(
        (mut shards, brokers, usage) in sized_cluster(),
        noise in prop::collection::vec(0..=4u64, 30),
    ) {
        let mut larger = usage.clone();
        larger.sizes.values_mut().zip(noise).for_each(|(size, percent)| *size += *size * percent / 100);
        let mut round = || {
            [&usage, &larger].map(|usage| {
                let moves = super::plan(&shards, &brokers, usage, 3);
                shards = carried(&shards, &moves);
                moves.len()
            })
        };
        prop_assert!((0..8).any(|_| round() == [0, 0]));
    }
}

fn duty() -> impl Strategy<Value = Duty> {
    prop_oneof![6 => Just(Duty::Serves), 1 => Just(Duty::Leaves), 1 => Just(Duty::Away), 1 => Just(Duty::Lost)]
}

proptest! {
    #[test]
    fn every_plan_ends_with_nothing_left_to_do(
        count in 1..=5u32,
        shards in 1..=40u32,
        cluster in prop::collection::vec((0..4usize, duty()), 1..10),
    ) {
        let of = |(n, &(zone, duty)): (usize, &(usize, Duty))| {
            Broker::new(id(n as u32 + 1), ["", "a", "b", "c"][zone], duty)
        };
        let brokers: Vec<_> = cluster.iter().enumerate().map(of).collect();
        let before = founded(count, shards);
        let moves = plan(&before, &brokers, 3);
        prop_assert!(moves.len() < before.len() * 16, "it goes round");
        let after = carried(&before, &moves);
        prop_assert_eq!(next_move(&after, &brokers, &Usage::default(), 3, |_| false), None);
        for (old, new) in before.iter().zip(&after) {
            // Never fewer than before, but for the meta shard.
            prop_assert!(new.replicas.len() >= old.replicas.len().min(3));
        }
        let serving = brokers.iter().filter(|broker| broker.duty == Duty::Serves).count();
        if serving >= 5 {
            let may_stay = [Duty::Serves, Duty::Away];
            let stays = |id: &u64| brokers.iter().any(|b| b.id.to_u64() == *id && may_stay.contains(&b.duty));
            prop_assert!(after.iter().all(|placed| placed.replicas.iter().all(stays)));
        }
    }
}

#[test]
fn no_zone_keeps_an_avoidable_majority_of_the_meta_shard() {
    for (zones, expected) in [("aaabcbc", "aabbc"), ("aaabc", "abc"), ("aaaaabc", "abc"), ("aaaabb", "aaabb")] {
        let broker = |(n, zone): (u32, char)| Broker::new(id(n), &zone.to_string(), Duty::Serves);
        let brokers: Vec<Broker> = (1..).zip(zones.chars()).map(broker).collect();
        let replicas = brokers[..5].iter().map(|broker| broker.id.to_u64()).collect();
        let mut shards = [ShardPlacement { replicas, ..ShardPlacement::default() }];
        super::plan(&shards, &brokers, &Usage::default(), 3).iter().for_each(|step| carry_out(&mut shards, step));
        let voters = brokers.iter().filter(|broker| shards[0].replicas.contains(&broker.id.to_u64()));
        let mut found: Vec<&str> = voters.map(|broker| broker.zone.as_str()).collect();
        found.sort_unstable();
        assert_eq!(found.concat(), expected, "{zones}");
        assert_eq!(super::next_move(&shards, &brokers, &Usage::default(), 3, |_| false), None, "{zones}");
    }
}
