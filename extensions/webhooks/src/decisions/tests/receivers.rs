//! Runs [`Lanes`] on a virtual clock against receivers that refuse entries, limit batches or fail for a while.

use stentor_proto::v1::{FeedEntry, FeedEntryKind};
use stentor_worker::decisions::{Cause, Failure};
use twox_hash::XxHash3_64;

use super::{RULES, message};
use crate::decisions::{Action, Lanes, RetryRules, batch};

const HOUR_MS: u64 = 3_600_000;

struct World {
    lanes: Lanes,
    rules: RetryRules,
    now_ms: u64,
    position: u64,
    requests: usize,
    /// The seqs, in the order of their arrival.
    accepted: Vec<u64>,
}

impl World {
    fn new(max_batch: u32) -> Self {
        let (mut lanes, rules) = (Lanes::new("app", 1), RetryRules { retry_for_ms: 72 * HOUR_MS, ..RULES });
        lanes.set_max_batch(max_batch);
        Self { lanes, rules, now_ms: 1, position: 0, requests: 0, accepted: Vec::new() }
    }

    fn push(&mut self, entry: FeedEntry) {
        self.position += 1;
        self.lanes.push(self.now_ms, self.position, entry);
    }

    fn append(&mut self, conversation: &str, seqs: impl IntoIterator<Item = u64>) {
        seqs.into_iter().for_each(|seq| self.push(message(conversation, seq, 1)));
    }

    fn run(&mut self, ms: u64, mut status_for: impl FnMut(&[FeedEntry]) -> u16) {
        for _ in 0..ms / 1_000 {
            let (now_ms, mut next) = (self.now_ms, None);
            self.lanes.recheck(now_ms);
            while let Some(action) = next.take().or_else(|| self.lanes.take(now_ms)) {
                match action {
                    Action::Load(id, from, to) => {
                        let entries = (from..=to).map(|seq| message(&id.conversation, seq, 1)).collect();
                        next = self.lanes.loaded(now_ms, id, entries, to);
                    }
                    Action::Send(id, entries) => {
                        self.requests += 1;
                        assert!(self.requests < 100_000, "requests repeat without a wait");
                        let status = status_for(&entries);
                        if status == 200 {
                            self.accepted.extend(entries.iter().map(|entry| entry.from_seq));
                            self.lanes.delivered(now_ms, &id, &entries);
                        } else {
                            let failure = Failure { cause: Cause::of_status(status), ..Failure::default() };
                            self.lanes.failed(now_ms, &id, &entries, &failure, self.rules);
                        }
                    }
                }
            }
            self.now_ms += 1_000;
        }
    }
}

fn refusing(status: u16, is_poison: fn(u64) -> bool) -> impl Fn(&[FeedEntry]) -> u16 {
    move |entries| if entries.iter().any(|entry| is_poison(entry.from_seq)) { status } else { 200 }
}

#[test]
fn refused_entries_are_overtaken_and_arrive_after_a_repair() {
    for (status, max_batch) in [(413, 1), (400, 50)] {
        let mut world = World::new(max_batch);
        world.append("c", 1..=7);
        world.run(30_000, refusing(status, |seq| seq == 3 || seq == 4));
        assert_eq!(world.accepted, [1, 2, 5, 6, 7], "{status}");
        world.run(HOUR_MS, refusing(status, |seq| seq == 3));
        assert!(world.requests < 60, "{status}: {}", world.requests);
        assert_eq!((world.lanes.counts().deferred, world.lanes.counts().failing), (1, 0));
        world.run(HOUR_MS, |_| 200);
        assert_eq!(world.accepted[5..], [4, 3], "{status}");
        assert_eq!(world.lanes.counts(), Default::default());
    }
}

#[test]
fn an_entry_with_an_unclear_error_is_overtaken_only_while_others_are_accepted() {
    for (status, max_batch) in [(403, 1), (500, 1), (500, 50), (504, 1)] {
        let mut world = World::new(max_batch);
        world.append("c", 1..=3);
        world.run(HOUR_MS, refusing(status, |seq| seq <= 2));
        assert!(world.accepted.is_empty(), "{status}");
        for seq in 10..250 {
            world.append("other", [seq]);
            world.run(1_000, refusing(status, |seq| seq <= 2));
        }
        assert!(world.accepted.contains(&3), "{status}");
    }
}

/// Outages begin and end between any two requests. Half of the runs also have poison entries, so that probes meet errors.
#[test]
fn outages_and_random_errors_reorder_nothing() {
    for seed in 0..120_u64 {
        let (mut world, mut draws, mut outage) = (World::new([1, 1, 20][seed as usize % 3]), 0_u64, (0, 0));
        let mut below = |limit: u64| {
            draws += 1;
            XxHash3_64::oneshot_with_seed(seed, &draws.to_le_bytes()) % limit
        };
        let is_poison: fn(u64) -> bool = if seed < 60 { |_| false } else { |seq| seq % 29 == 7 };
        let (healthy, percent) = (refusing(413, is_poison), [5, 25, 50, 75, 95][seed as usize % 5]);
        let (mut heads, mut expected) = ([0; 10], Vec::new());
        for _ in 0..300 {
            let conversation = below(1 + seed % 4 * 3);
            heads[conversation as usize] += 1;
            let seq = conversation * 1_000 + heads[conversation as usize];
            world.append(&format!("c{conversation}"), [seq]);
            expected.extend((!is_poison(seq)).then_some(seq));
            world.run(3_000, |entries| {
                if outage.0 > 0 {
                    outage.0 -= 1;
                    return outage.1;
                }
                if below(100) == 0 {
                    outage = (below(200), [404, 500, 502, 503][below(4) as usize]);
                }
                if below(100) < percent { 500 } else { healthy(entries) }
            });
        }
        world.run(300_000, healthy);
        world.accepted.sort_by_key(|seq| seq / 1_000);
        expected.sort_unstable();
        assert_eq!(world.accepted, expected, "seed {seed}");
    }
}

#[test]
fn a_refusal_that_does_not_last_reorders_nothing() {
    let (mut world, mut statuses) = (World::new(1), [400, 400, 400, 200].into_iter().cycle());
    world.append("c", 1..=3);
    world.run(30_000, |_| statuses.next().unwrap());
    assert_eq!(world.accepted, [1, 2, 3]);
}

#[test]
fn a_new_holder_retries_deferred_entries_without_waiting_for_them() {
    let mut world = World::new(1);
    world.append("c", 1..=2);
    world.run(30_000, refusing(413, |seq| seq == 1));
    for note in std::mem::take(&mut world.lanes).take_notes() {
        world.lanes.restore(world.now_ms, 0, note);
    }
    world.append("c", [3]);
    world.run(1_000, refusing(413, |seq| seq == 1));
    world.run(HOUR_MS, |_| 200);
    assert_eq!(world.accepted, [2, 3, 1]);
    assert_eq!(world.lanes.take_notes().iter().map(|note| note.value.len()).collect::<Vec<_>>(), [0]);
}

#[test]
fn an_entry_that_failed_in_an_outage_does_not_stay_behind_a_refused_one() {
    let mut world = World::new(1);
    world.append("c", 1..=3);
    world.run(HOUR_MS, |_| 400);
    world.run(30_000, refusing(400, |seq| seq != 2));
    world.accepted.dedup();
    assert_eq!(world.accepted, [2]);
}

#[test]
fn strict_order_waits_for_a_refused_entry() {
    let mut world = World::new(10);
    world.rules.may_defer = false;
    world.append("c", 1..=3);
    world.run(HOUR_MS, refusing(413, |seq| seq == 2));
    assert_eq!(world.accepted, [1]);
}

#[test]
fn after_a_long_outage_everything_arrives_in_order_within_30_s() {
    for (status, max_batch) in [(400, 1), (400, 10), (401, 1), (500, 10), (502, 1), (503, 10)] {
        let mut world = World::new(max_batch);
        for round in 1..=3 {
            (0..20).for_each(|n| world.append(&format!("c{n}"), [n * 10 + round]));
            world.run(HOUR_MS / 3, |_| status);
        }
        assert!(world.requests < 2_500, "{status}: {}", world.requests);
        assert_eq!(world.lanes.counts().failing, 20);
        world.run(30_000, |_| 200);
        world.accepted.sort_by_key(|seq| seq / 10);
        assert!(world.accepted.len() == 60 && world.accepted.is_sorted(), "{status}: {:?}", world.accepted);
    }
}

#[test]
fn a_flood_of_refused_entries_blocks_nothing_and_takes_few_notes() {
    let mut world = World::new(1);
    world.append("c", 1..=151);
    world.run(30_000, refusing(413, |seq| seq <= 150));
    assert_eq!(world.accepted, [151]);
    assert!(world.lanes.take_notes().len() <= 34);
    (0..1_100).for_each(|n| world.append(&format!("c{n}"), [1]));
    world.run(10_000, |_| 413);
    assert!(world.lanes.has_room() && world.lanes.counts().blocked == 0);
}

#[test]
fn a_batch_shrinks_to_what_the_receiver_takes() {
    for status in [413, 500] {
        let mut world = World::new(500);
        world.append("c", 1..=100);
        world.run(30_000, |entries| if entries.len() > 20 { status } else { 200 });
        assert_eq!(world.accepted, (1..=100).collect::<Vec<u64>>());
        assert!(world.requests < 30, "{status}: {}", world.requests);
    }
}

#[test]
fn a_batch_ends_before_an_entry_without_an_event() {
    let mut world = World::new(500);
    world.append("c", 1..=2);
    world.push(FeedEntry { kind: FeedEntryKind::Erased.into(), event: None, ..message("c", 1, 1) });
    world.append("c", 3..=4);
    world.run(1_000, |_| 200);
    assert_eq!((world.accepted, world.requests), (vec![1, 2, 1, 3, 4], 3));
}

#[test]
fn a_batch_is_cut_by_the_size_of_its_json_and_named_after_its_entries() {
    let entries = [1, 2, 3].map(|seq| message("c", seq, 1));
    let encode = |bytes: usize| batch::encode(&entries, |_| Ok::<_, ()>("1".repeat(bytes))).unwrap();
    assert_eq!([1, 49_000, 200_000].map(|bytes| encode(bytes).count), [3, 2, 1]);
    assert!(encode(1).body.ends_with(r#""events":[1,1,1]}}"#));
    assert!(encode(1).id == encode(2).id && encode(1).id != encode(49_000).id);
}
