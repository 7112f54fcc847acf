//! Runs the contact protocol of a few users over a network that repeats, loses and reorders deliveries.

use stentor_proto::{backoff::Draws, internal::SocialRow};

use super::*;
use crate::{
    apply::LEVEL,
    key::Parts,
    rows::{MemoryRows, Row},
    samples::{app, user},
};

use ContactState::{Contact, Incoming, Outgoing, Unspecified};

const STEPS: [Step; 5] = [Step::Request, Step::Accept, Step::Decline, Step::Remove, Step::Impose];

/// A delivery and the command that acknowledges it.
type Delivery = [Command; 2];

#[derive(Default)]
struct World {
    rows: MemoryRows,
    now_ms: u64,
    /// Every delivery that was ever started. Any of them can still arrive.
    sent: Vec<Delivery>,
}

impl World {
    fn apply(&mut self, command: &Command) -> Outcome {
        self.rows.outcome(self.now_ms, LEVEL, command)
    }

    fn step(&mut self, by: &str, step: Step, other: &str) -> Outcome {
        self.apply(&change_contact(&app(), &user(by), &[user(other)], step))
    }

    fn block(&mut self, by: &str, other: &str, lift: bool) {
        self.apply(&command::block(&app(), &user(by), &user(other), lift));
    }

    fn contact_rows(&self) -> impl Iterator<Item = (UserId, UserId, ContactRow)> {
        self.rows.rows.iter().filter_map(|(key, row)| {
            let (Row::Contact(row), parts) = (row, Parts::of(key.as_bytes())?) else { return None };
            Some((UserId::new(parts.id).unwrap(), UserId::new(parts.sub).unwrap(), *row))
        })
    }

    /// Starts a delivery for each pending row.
    fn start(&mut self) -> Vec<Delivery> {
        let delivery = |(from, to, row): (UserId, UserId, ContactRow)| {
            [sync_contact(&app(), &from, &to, &row), contact_synced(&app(), &from, &to, row.version)]
        };
        let started: Vec<_> = self.contact_rows().filter(|(.., row)| row.pending).map(delivery).collect();
        self.sent.extend(started.clone());
        started
    }

    fn settle(&mut self) {
        for _ in 0..10 {
            let started = self.start();
            if started.is_empty() {
                return;
            }
            started.iter().flatten().for_each(|command| assert_eq!(self.apply(command), Outcome::Done));
        }
        panic!("the shards answer each other for ever: {:?}", self.contact_rows().collect::<Vec<_>>());
    }

    /// Lets some delivery of the past arrive. Its acknowledgement may get lost.
    fn replay(&mut self, draws: &mut Draws, recent: usize) {
        let at = self.sent.len().checked_sub(1 + draws.below(recent.min(self.sent.len()) as u64) as usize);
        let Some(delivery) = at.map(|at| self.sent[at].clone()) else { return };
        for command in &delivery[..1 + draws.below(2) as usize] {
            self.apply(command);
        }
    }

    fn state(&self, of: &str, other: &str) -> ContactState {
        match self.rows.rows.get(&contact_key(&Entity::user("app", of), other)) {
            Some(Row::Contact(row)) => state_of(row),
            _ => Unspecified,
        }
    }

    fn states(&self) -> [ContactState; 2] {
        [self.state("ann", "bob"), self.state("bob", "ann")]
    }

    fn counters(&self, of: &str) -> SocialRow {
        match self.rows.rows.get(&social_key(&Entity::user("app", of))) {
            Some(Row::Social(row)) => *row,
            _ => SocialRow::default(),
        }
    }

    fn set_counters(&mut self, of: &str, consents: u32, incoming: u32) {
        let row = SocialRow { consents, incoming, ..self.counters(of) };
        self.rows.put(social_key(&Entity::user("app", of)), row.into());
    }
}

/// What the manual promises for steps that are taken one after the other: the states of the actor and of the other user.
fn expected(step: Step, before: [ContactState; 2], blocks: [bool; 2]) -> [ContactState; 2] {
    match (step, before[0]) {
        _ if blocks.contains(&true) => [Unspecified; 2],
        (Step::Impose, _) | (Step::Request | Step::Accept, Incoming) => [Contact; 2],
        (Step::Request, Unspecified) => [Outgoing, Incoming],
        (Step::Remove, _) | (Step::Decline, Incoming) => [Unspecified; 2],
        _ => before,
    }
}

#[test]
fn steps_in_a_row_follow_the_model_whatever_arrives_late() {
    for seed in 0..200 {
        let (mut world, mut draws, mut blocks) = (World::default(), Draws::new(seed), [false; 2]);
        let mut model = [Unspecified; 2];
        for _ in 0..30 {
            world.now_ms += draws.below(3);
            let (at, step) = (draws.below(2) as usize, STEPS[draws.below(5) as usize]);
            let (by, other) = (["ann", "bob"][at], ["bob", "ann"][at]);
            if blocks[at] || draws.below(12) == 0 {
                world.block(by, other, blocks[at]);
                (blocks[at], model) = (!blocks[at], [Unspecified; 2]);
            } else {
                world.step(by, step, other);
                [model[at], model[1 - at]] = expected(step, [model[at], model[1 - at]], blocks);
            }
            world.settle();
            assert_eq!(world.states(), model, "seed {seed}: {step:?} by {by}");
            (0..3).for_each(|_| world.replay(&mut draws, usize::MAX));
            world.settle();
            assert_eq!(world.states(), model, "seed {seed}: after stale deliveries");
        }
    }
}

#[test]
fn both_sides_converge_after_concurrent_steps() {
    let mut reached = BTreeSet::new();
    for seed in 0..1_000 {
        let (mut world, mut draws) = (World::default(), Draws::new(seed));
        // Whether each user's own last word allows a contact.
        let (mut consents, mut blocks) = ([false; 2], [false; 2]);
        for _ in 0..40 {
            world.now_ms += draws.below(2);
            let (at, step) = (draws.below(2) as usize, STEPS[draws.below(4) as usize]);
            let (by, other) = (["ann", "bob"][at], ["bob", "ann"][at]);
            match draws.below(30) {
                0 => {
                    world.block(by, other, blocks[at]);
                    (blocks[at], consents[at]) = (!blocks[at], false);
                }
                1..8 if world.step(by, step, other) == Outcome::Done && step != Step::Decline => {
                    consents[at] = step != Step::Remove;
                }
                1..8 => {}
                8..15 => drop(world.start()),
                15..27 => world.replay(&mut draws, 3),
                _ => world.replay(&mut draws, usize::MAX),
            }
            for (at, state) in world.states().into_iter().enumerate() {
                assert!(consents[at] || !matches!(state, Contact | Outgoing), "seed {seed}: no consent");
                assert!(!blocks[at] || state == Unspecified, "seed {seed}: a blocked user is listed");
            }
        }
        world.settle();
        let states = world.states();
        let agree = [[Unspecified; 2], [Contact; 2], [Incoming, Outgoing], [Outgoing, Incoming]];
        assert!(agree.contains(&states), "seed {seed}: {states:?}");
        assert_eq!(world.contact_rows().count(), if states[0] == Unspecified { 0 } else { 2 }, "seed {seed}");
        for (name, state) in ["ann", "bob"].into_iter().zip(states) {
            let SocialRow { consents, incoming, .. } = world.counters(name);
            let recount = (u32::from(matches!(state, Contact | Outgoing)), u32::from(state == Incoming));
            assert_eq!((consents, incoming), recount, "seed {seed}");
        }
        reached.insert(states);
    }
    assert_eq!(reached.len(), 4);
}

#[test]
fn crossing_requests_make_a_contact() {
    let mut world = World::default();
    world.step("ann", Step::Request, "bob");
    world.step("bob", Step::Request, "ann");
    world.settle();
    assert_eq!(world.states(), [Contact; 2]);
}

#[test]
fn an_acceptance_that_crosses_a_withdrawal_becomes_no_request() {
    let mut world = World::default();
    world.step("ann", Step::Request, "bob");
    world.settle();
    world.step("ann", Step::Remove, "bob");
    world.step("bob", Step::Accept, "ann");
    world.settle();
    assert_eq!(world.contact_rows().count(), 0);
}

#[test]
fn requests_of_strangers_leave_room_for_contacts_and_own_requests() {
    let mut world = World::default();
    world.set_counters("ann", CONSENTS - 2, INCOMING);
    world.step("eve", Step::Request, "ann");
    world.step("ann", Step::Request, "bob");
    world.step("cid", Step::Impose, "ann");
    world.settle();
    world.step("bob", Step::Accept, "ann");
    world.settle();
    assert_eq!(["eve", "bob", "cid"].map(|other| world.state(other, "ann")), [Unspecified, Contact, Contact]);
    assert_eq!(world.step("ann", Step::Request, "dan"), Outcome::refused(Reason::TooManyContacts));
    assert_eq!(world.step("ann", Step::Request, "ann"), Outcome::refused(Reason::Malformed));
}

#[test]
fn a_restored_row_is_checked_against_the_other_side() {
    let mut world = World::default();
    world.step("ann", Step::Impose, "bob");
    world.settle();
    let key = contact_key(&Entity::user("app", "ann"), "bob");
    let value = world.rows.rows[&key].message().into();
    let row = stentor_proto::internal::RestoredRow { kind: Kind::Contact as u32, sub: "bob".into(), value };
    let mut restored = World { now_ms: 9, ..World::default() };
    assert_eq!(restored.apply(&command::restore_user(&app(), &user("ann"), vec![row])), Outcome::Done);
    assert_eq!(restored.states(), [Contact, Unspecified]);
    restored.settle();
    assert_eq!(restored.contact_rows().count(), 0);
}
