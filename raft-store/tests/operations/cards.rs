//! A calendar event on the four replicas, with responses, moves and timers between restarts and snapshots. The store's index
//! of tasks must have exactly the reminder of a model, and each reminder is appended once.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{command, effect::Outcome, task::TaskKind};
use stentor_proto::{
    Message,
    internal::{command::Op, *},
    v1::{CardChange, ConversationKind, Relation},
};

use super::{
    draw::{Then, USERS},
    general::{ID, actor},
    naive::bytes,
    replicas::Replicas,
    seen::APP,
};
use crate::support::{Place, simulate};

const STEPS: usize = 200;
const ACCEPTED: i32 = 1;

#[derive(Default)]
struct Model {
    now: u64,
    head: u64,
    card: u64,
    edited_seq: u64,
    /// The reminder's time as the card states it.
    remind_ms: u64,
    timer: Option<u64>,
    responses: BTreeMap<&'static str, i32>,
    reached: BTreeSet<&'static str>,
}

/// Each step returns a command, and the seq of the event with which it is answered.
impl Model {
    fn relate(&self, user: &str, relation: Relation, body: Vec<u8>) -> Op {
        let rules = CardRules { start_ms: self.remind_ms + 1, remind_ms: self.remind_ms, ..CardRules::default() };
        Op::Relate(Relate {
            actor: actor(user),
            seq: self.card,
            relation: relation.into(),
            author: bytes(USERS[0]),
            body: body.into(),
            edited_seq: Some(self.edited_seq),
            card: Some(Box::new(rules)),
            ..Relate::default()
        })
    }

    fn changed(&mut self) -> u64 {
        let is_accepted = self.responses.values().any(|&response| response == ACCEPTED);
        let is_open = self.remind_ms > self.now || self.timer == Some(self.remind_ms);
        self.timer = (is_accepted && is_open).then_some(self.remind_ms);
        self.head += 1;
        self.head
    }

    fn respond(&mut self, user: &'static str, response: i32) -> (Op, Option<u64>) {
        let is_new = self.responses.insert(user, response).unwrap_or_default() != response;
        let body = CardChange { attendance: Some(response), ..CardChange::default() }.encode_to_vec();
        (self.relate(user, Relation::Card, body), is_new.then(|| self.changed()))
    }

    fn edit(&mut self, remind_ms: u64) -> (Op, Option<u64>) {
        self.reached.extend(self.timer.map(|_| "moved"));
        self.remind_ms = remind_ms;
        let op = self.relate(USERS[0], Relation::Edit, b"{}".to_vec());
        self.edited_seq = self.changed();
        (op, Some(self.edited_seq))
    }

    /// A leader can propose it early, or twice.
    fn fire(&mut self) -> (Op, Option<u64>) {
        let is_due = self.timer.take_if(|at_ms| *at_ms <= self.now).is_some();
        self.reached.insert(if is_due { "reminded" } else { "not due" });
        self.head += u64::from(is_due);
        (Op::Remind(Remind { at_ms: self.remind_ms, seq: self.card }), None)
    }
}

async fn play(seed: u64) -> BTreeSet<&'static str> {
    let (mut replicas, mut random) = (Replicas::new(Place::twin).await, StdRng::seed_from_u64(seed));
    let wrap = |op| [command::wrap(bytes(APP), bytes(ID), op)];
    let seq_of = |outcome| if let Outcome::Accepted { seq, .. } = outcome { Some(seq.0) } else { None };
    let participants = USERS[1..].iter().map(|user| bytes(user)).collect();
    let create =
        Create { actor: actor(USERS[0]), kind: ConversationKind::Group.into(), participants, ..Create::default() };
    replicas.apply(&wrap(Op::Create(create)), 1_000, Then::Nothing).await;
    let send = Send { actor: actor(USERS[0]), body: bytes("{}"), ..Send::default() };
    let card = seq_of(replicas.apply(&wrap(Op::Send(send)), 1_000, Then::Nothing).await.remove(0)).unwrap();
    let mut model = Model { now: 1_000, head: card, card, remind_ms: 3_000, ..Model::default() };
    for step in 0..STEPS {
        model.now += random.random_range(1..500);
        let (op, seq) = match random.random_range(0..10) {
            0..5 => model.respond(USERS[random.random_range(0..USERS.len())], random.random_range(0..4)),
            5 | 6 => model.edit(model.now - 500 + random.random_range(0..2_500)),
            _ => model.fire(),
        };
        let then = Then::one_of(&mut random, 30);
        let outcome = replicas.apply(&wrap(op), model.now, then).await.remove(0);
        assert_eq!((outcome.refusal(), seq_of(outcome)), (None, seq), "seed {seed}, step {step}");
        let timers = replicas.reader().due_tasks(TaskKind::Reminder, None, 1 << 50, 10).await.unwrap();
        let timers: Vec<u64> = timers.into_iter().map(|task| task.due_ms).collect();
        assert_eq!(timers, Vec::from_iter(model.timer), "seed {seed}, step {step}");
    }
    replicas.end(&BTreeMap::new()).await.unwrap();
    model.reached
}

#[test]
fn reminders_follow_the_manual_on_every_replica() {
    let reached: BTreeSet<_> = (0..3).flat_map(|seed| simulate(seed, Box::pin(play(seed)))).collect();
    assert_eq!(reached, ["moved", "not due", "reminded"].into());
}
