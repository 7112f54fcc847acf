//! Runs the planner against a model of a cluster, whose slots have sizes and rates.

use proptest::{collection::vec, prelude::*};
use stentor_engine::{
    apply::LEVEL,
    command,
    effect::Outcome,
    meta::cluster_key,
    placement::{self, SlotMap},
    rows::{MemoryRows, Row},
};
use stentor_proto::{
    ids::{ApplyLevel, Incarnation, PlacementVersion, ReplicaId},
    internal::{AutoSplitState, Command},
    v1::SetAutoSplitRequest,
};

use super::*;
use crate::{
    planner::{self, Broker, Duty},
    usage::Usage,
};

const SETTINGS: Settings = Settings {
    enabled: true,
    max_bytes: 1_000,
    max_writes_per_s: 100,
    shards_per_broker: 2,
    delay_ms: 3_000,
    founders: 3,
};

struct Model {
    planner: Planner,
    settings: Settings,
    shards: Vec<ShardPlacement>,
    brokers: usize,
    now_ms: u64,
    /// Each is a slot with an amount.
    bytes: Vec<(u16, u64)>,
    rates: Vec<(u16, u64)>,
    writes: BTreeMap<u16, u64>,
}

fn replica(broker: u32) -> ReplicaId {
    ReplicaId { broker: BrokerId(broker), incarnation: Incarnation(1) }
}

/// The total in 64 slots that are far apart.
fn spread(total: u64) -> Vec<(u16, u64)> {
    (0..64).map(|n| (n * 256 + 7, total / 64)).collect()
}

fn within(amounts: &[(u16, u64)], slots: Range<u32>) -> u64 {
    amounts.iter().filter(|(slot, _)| slots.contains(&u32::from(*slot))).map(|(_, amount)| amount).sum()
}

impl Model {
    fn new(shards: u32) -> Self {
        let mut shards = placement::plan(&[1, 2, 3].map(replica), shards, 3).unwrap();
        shards.iter_mut().for_each(|placed| placed.initialized = true);
        let (planner, bytes, rates, writes) = Default::default();
        Self { planner, settings: SETTINGS, shards, brokers: 3, now_ms: 0, bytes, rates, writes }
    }

    /// Lets a second pass, and takes a sample.
    fn sample(&mut self) {
        self.now_ms += 1_000;
        self.rates.iter().for_each(|(slot, rate)| *self.writes.entry(*slot).or_default() += rate);
        self.planner.count_brokers(self.now_ms, self.brokers);
        for placed in &self.shards[1..] {
            let slots = placed.first_slot..placed.end_slot;
            let report = SlotUsage {
                bytes: within(&self.bytes, slots.clone()),
                part_bytes: parts(&slots).map(|it| within(&self.bytes, it.start.into()..it.end.into())).collect(),
                part_writes: parts(&slots).map(|it| self.writes.range(it).map(|(_, count)| count).sum()).collect(),
            };
            self.planner.observe(self.now_ms, &self.settings, placed, [(BrokerId(1), report)].into());
        }
    }

    fn begin(&mut self) -> Vec<Planned> {
        let (planned, shards) = self.planner.plan(self.now_ms, &self.settings, &self.shards, |_| true);
        self.shards = shards;
        planned
    }

    fn finish(&mut self) {
        for place in 0..self.shards.len() {
            let parent = &mut self.shards[place];
            let Some(Split { child, slot }) = parent.split.take() else { continue };
            let child = ShardPlacement { shard: child, first_slot: slot, parent: parent.shard, ..parent.clone() };
            parent.end_slot = slot;
            self.shards.push(child);
        }
        SlotMap::new(PlacementVersion(1), &self.shards).unwrap();
    }

    fn run(&mut self, seconds: usize) -> Vec<Planned> {
        let mut all = Vec::new();
        for _ in 0..seconds {
            self.sample();
            let planned = self.begin();
            assert!(planned.len() <= AT_ONCE);
            all.extend(planned);
            self.finish();
        }
        all
    }

    fn widths(&self) -> Vec<u32> {
        self.shards[1..].iter().map(|placed| placed.end_slot - placed.first_slot).collect()
    }
}

#[test]
fn a_large_shard_is_split_after_the_delay_and_its_old_size_causes_no_second_split() {
    let mut model = Model::new(1);
    model.bytes = spread(1_920);
    assert_eq!(model.run(3), []);
    let split = Split { child: 2, slot: 8_192 };
    assert_eq!(model.run(1), [Planned { shard: ShardId(1), split, cause: Cause::Size }]);
    assert_eq!(model.begin(), [], "the last sample is from before the split");
    assert_eq!(model.run(20), []);
}

#[test]
fn a_lower_threshold_splits_shards_that_get_no_writes() {
    let mut model = Model::new(2);
    model.bytes = spread(1_920);
    assert_eq!(model.run(10), []);
    model.settings.max_bytes = 250;
    model.run(20);
    assert_eq!(model.widths(), [2_048; 8]);
}

#[test]
fn one_large_and_busy_conversation_causes_no_split() {
    let mut model = Model::new(1);
    (model.bytes, model.rates) = (spread(192), vec![(9, 20)]);
    model.bytes.push((5_000, 1 << 40));
    model.rates.push((5_000, 1_000_000));
    assert_eq!(model.run(20), []);
    for slot in [100, 16_000].repeat(10) {
        model.rates = vec![(slot, 1_000)];
        assert_eq!(model.run(1), [], "they are busy in turn");
    }
}

#[test]
fn two_busy_conversations_in_one_half_are_separated_by_one_split() {
    let mut model = Model::new(1);
    model.rates = vec![(100, 500), (3_000, 500)];
    let split = Split { child: 2, slot: 2_048 };
    assert_eq!(model.run(30), [Planned { shard: ShardId(1), split, cause: Cause::Load }]);
}

#[test]
fn bursts_and_restarted_counters_cause_no_split() {
    let mut model = Model::new(1);
    for _ in 0..5 {
        model.rates = spread(6_400);
        assert_eq!(model.run(3), []);
        model.rates = spread(64);
        model.writes.clear();
        assert_eq!(model.run(5), []);
    }
}

#[test]
fn load_stops_splitting_when_every_broker_has_many_shards() {
    let mut model = Model::new(3);
    model.rates = (0..1_024).map(|n| (n * 16, 1_000)).collect();
    model.run(50);
    assert_eq!(model.widths().len(), 3 * LOAD_SHARDS_PER_BROKER);
}

#[test]
fn few_shards_stay_until_brokers_are_added() {
    let mut model = Model::new(4);
    assert_eq!(model.run(10), []);
    model.brokers = 8;
    assert_eq!(model.run(3), []);
    assert!(model.run(10).iter().all(|planned| planned.cause == Cause::Brokers));
    assert_eq!(model.widths(), [1_024; 16]);
}

#[test]
fn nothing_is_split_that_is_switched_off_or_not_ready() {
    let off = Settings { max_bytes: 0, max_writes_per_s: 0, shards_per_broker: 0, ..SETTINGS };
    for (settings, is_ready) in [(Settings { enabled: false, ..SETTINGS }, true), (off, true), (SETTINGS, false)] {
        let mut model = Model { settings, brokers: 9, bytes: spread(64_000), rates: spread(6_400), ..Model::new(2) };
        (0..10).for_each(|_| model.sample());
        assert_eq!(model.planner.plan(model.now_ms, &settings, &model.shards, |_| is_ready).0, []);
    }
}

#[test]
fn unfinished_splits_count_towards_the_bound_and_do_not_move() {
    let mut model = Model { brokers: 30, ..Model::new(8) };
    (0..5).for_each(|_| model.sample());
    let splitting: Vec<ShardId> = model.begin().iter().map(|planned| planned.shard).collect();
    assert_eq!((splitting.len(), model.begin().len()), (AT_ONCE, 0));
    let duty = |broker| if broker == 1 { Duty::Leaves } else { Duty::Serves };
    let brokers = [1, 2, 3, 4].map(|broker| Broker::new(replica(broker), "", duty(broker)));
    let moves = planner::plan(&model.shards, &brokers, &Usage::default(), 3);
    assert!(moves.len() == 5 && moves.iter().all(|step| !splitting.contains(&step.shard)), "{moves:?}");
}

#[test]
fn a_single_slot_is_never_split() {
    assert_eq!(best_cut(&(7..8), &[u64::MAX; 16], 1), None);
    let mut model = Model::new(1);
    while let Ok(shards) = split::begin(&model.shards, ShardId(1)) {
        model.shards = shards;
        model.finish();
    }
    assert_eq!(model.widths()[0], 1);
}

#[test]
fn a_repeated_request_finds_its_split_after_later_ones() {
    let mut model = Model::new(2);
    for shard in [1, 3, 1] {
        model.finish();
        model.shards = split::begin(&model.shards, ShardId(shard)).unwrap();
    }
    let of = |shard, end_slot| split::of_end(&model.shards, ShardId(shard), end_slot).map(|it| (it.child, it.slot));
    assert_eq!([of(1, 8_192), of(3, 8_192), of(1, 4_096)], [Some((3, 4_096)), Some((4, 6_144)), Some((5, 2_048))]);
    assert_eq!([of(1, 6_144), of(1, 16_384), of(2, 16_384), of(2, 8_192), of(1, 0), of(0, 8_192)], [None; 6]);
}

fn settings_after(commands: &[Command]) -> Settings {
    let mut rows = MemoryRows::default();
    for command in [command::put_cluster("c", 4)].iter().chain(commands) {
        assert_eq!(rows.outcome(1, LEVEL, command), Outcome::Done);
    }
    let Some(Row::Cluster(row)) = rows.rows.get(&cluster_key()) else { unreachable!() };
    row.auto_split.unwrap_or_default().into()
}

#[test]
fn only_a_new_cluster_splits_without_being_told() {
    let (new, off) = (command::raise_level(LEVEL, 3), Settings::from(AutoSplitState::default()));
    assert!(!off.enabled);
    assert_eq!(settings_after(&[command::raise_level(ApplyLevel(4), 3), command::raise_level(LEVEL, 0)]), off);
    assert_eq!(settings_after(std::slice::from_ref(&new)), Settings { enabled: true, founders: 3, ..off });
    let changes = [
        SetAutoSplitRequest { shards_per_broker: Some(4), max_bytes: Some(0), ..Default::default() },
        SetAutoSplitRequest { enabled: Some(false), ..Default::default() },
    ];
    let [first, second] = changes.map(command::put_auto_split);
    assert_eq!(settings_after(&[new, first, second]), Settings { shards_per_broker: 4, max_bytes: 0, ..off });
}

#[test]
fn a_setting_out_of_range_is_refused_by_its_name() {
    let none = SetAutoSplitRequest::default();
    for (change, field) in [
        (SetAutoSplitRequest { max_bytes: Some(8), ..none }, "maxBytes"),
        (SetAutoSplitRequest { max_writes_per_s: Some(1), ..none }, "maxWritesPerS"),
        (SetAutoSplitRequest { shards_per_broker: Some(65), ..none }, "shardsPerBroker"),
        (SetAutoSplitRequest { delay_ms: Some(0), ..none }, "delayMs"),
    ] {
        assert!(check_change(&change).unwrap_err().message.contains(field));
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn parts_cover_any_range_without_gaps(first in 0..20_000_u32, end in 0..20_000_u32) {
        let covered: Vec<u32> = parts(&(first..end)).flatten().map(u32::from).collect();
        prop_assert!(covered.into_iter().eq(first..end.min(SLOTS.into())));
        prop_assert!(parts(&(first..end)).all(|part| !part.is_empty()));
    }

    #[test]
    fn splitting_ends_and_leaves_no_side_nearly_empty(
        shards in 1..8_u32,
        brokers in 1..8_usize,
        bytes in vec((0..SLOTS, 0..2_000_u64), 0..12),
        rates in vec((0..SLOTS, 0..200_u64), 0..12),
    ) {
        let most = shards as usize + 2 * brokers + bytes.len() + rates.len();
        let mut model = Model { brokers, bytes, rates, ..Model::new(shards) };
        let mut quiet_seconds = 0;
        while quiet_seconds < 6 {
            model.sample();
            quiet_seconds += 1;
            for Planned { shard, split, cause } in model.begin() {
                let placed = model.shards.iter().find(|placed| placed.shard == shard.0).unwrap();
                let sides = [placed.first_slot..split.slot, split.slot..placed.end_slot];
                let (amounts, least) = if cause == Cause::Size { (&model.bytes, 250) } else { (&model.rates, 25) };
                let is_useful = sides.into_iter().all(|side| within(amounts, side) >= least);
                let is_due = if cause == Cause::Brokers { brokers > 3 } else { is_useful };
                prop_assert!(is_due);
                quiet_seconds = 0;
            }
            model.finish();
            prop_assert!(model.widths().len() <= most);
        }
        prop_assert!(brokers <= 3 || model.widths().len() >= 2 * brokers);
    }
}
