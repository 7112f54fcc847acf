//! Tests of tasks, responses and reminders on in-memory rows.

use stentor_proto::{
    ids::{ApplyLevel, Seq, key_crc},
    internal::{Actor, ClientKey, Command, ConversationRow, Create, Send},
    record,
    v1::ConversationKind,
};

use super::*;
use crate::{
    apply::LEVEL,
    command,
    conversation::{deletion::forget, relate, timers::reminder::remind},
    effect::Outcome,
    rows::{MemoryRows, Row},
    samples::{app, tea_id},
    task::{Task, TaskKind},
};

const HOUR: u64 = 3_600_000;

/// A group of ann and bob, whose event 3 is the card.
struct Tea {
    rows: MemoryRows,
    level: ApplyLevel,
    now_ms: u64,
    /// What a proposer would read of the card.
    rules: CardRules,
    edited_seq: u64,
}

fn entity() -> Entity {
    Entity::conversation("app", "tea")
}

fn actor(user: &'static str) -> Option<Actor> {
    Some(Actor { user: user.into(), ..Actor::default() })
}

fn list(tasks: &[&str]) -> CardRules {
    CardRules { tasks: tasks.iter().map(ToString::to_string).collect(), ..CardRules::default() }
}

/// With a reminder an hour before.
fn event(start_ms: u64) -> CardRules {
    CardRules { start_ms, remind_ms: start_ms - HOUR, ..CardRules::default() }
}

fn ticks(task: &str, done: bool) -> CardChange {
    CardChange { task: task.into(), done: Some(done), ..CardChange::default() }
}

impl Tea {
    fn new(rules: CardRules) -> Self {
        let mut tea = Self { rows: MemoryRows::default(), level: LEVEL, now_ms: 5, rules, edited_seq: 0 };
        let (app, id, kind) = (app(), tea_id(), ConversationKind::Group as i32);
        let create = Create { actor: actor("ann"), kind, participants: vec!["bob".into()], ..Create::default() };
        tea.apply(&command::create(&app, &id, create));
        let send = Send { actor: actor("ann"), body: "{}".into(), ..Send::default() };
        assert_eq!(tea.apply(&command::send(&app, &id, send)), "3");
        tea
    }

    /// The seq of the new event, the reason of the refusal, or `done`.
    fn apply(&mut self, command: &Command) -> String {
        match self.rows.outcome(self.now_ms, self.level, command) {
            Outcome::Accepted { seq, .. } => seq.to_string(),
            outcome => outcome.refusal().map_or_else(|| "done".into(), |refusal| refusal.reason),
        }
    }

    fn relate(&mut self, op: Relate) -> String {
        self.apply(&relate::relate(&app(), &tea_id(), op))
    }

    fn about(&self, user: &'static str, relation: Relation) -> Relate {
        let (relation, edited_seq) = (relation as i32, Some(self.edited_seq));
        Relate { actor: actor(user), seq: 3, relation, author: "ann".into(), edited_seq, ..Relate::default() }
    }

    fn op(&self, user: &'static str, change: &CardChange, assignee: &'static str) -> Relate {
        let card = Some(Box::new(CardRules { assignee: assignee.into(), ..self.rules.clone() }));
        Relate { body: change.encode_to_vec().into(), card, ..self.about(user, Relation::Card) }
    }

    fn tick(&mut self, user: &'static str, task: &str, done: bool) -> String {
        self.relate(self.op(user, &ticks(task, done), ""))
    }

    fn assigning(&self, task: &str, assignee: &'static str) -> Relate {
        self.op("ann", &CardChange { task: task.into(), assigned: true, ..CardChange::default() }, assignee)
    }

    fn respond(&mut self, user: &'static str, attendance: Attendance) -> String {
        self.relate(self.op(user, &CardChange { attendance: Some(attendance.into()), ..CardChange::default() }, ""))
    }

    fn edit(&mut self, rules: CardRules) {
        let card = Some(Box::new(rules.clone()));
        self.edited_seq =
            self.relate(Relate { body: "{}".into(), card, ..self.about("ann", Relation::Edit) }).parse().unwrap();
        self.rules = rules;
    }

    fn row(&self) -> RelatedRow {
        if let Some(Row::Related(row)) = self.rows.rows.get(&entity().related(Seq(3))) {
            (**row).clone()
        } else {
            RelatedRow::default()
        }
    }

    fn head(&mut self) -> &mut ConversationRow {
        state::change(&mut self.rows, &entity().head()).unwrap()
    }

    fn timers(&self) -> Vec<u64> {
        let tasks = self.rows.rows.keys().filter_map(|key| Task::of(key.as_bytes()));
        tasks.filter(|(kind, _)| *kind == TaskKind::Reminder).map(|(_, task)| task.due_ms).collect()
    }

    /// Proposes the timer of `at_ms` at `now_ms`, and returns whether that appends an event.
    fn fire(&mut self, at_ms: u64, now_ms: u64) -> bool {
        let (app, id, before) = (app(), tea_id(), self.rows.events.len());
        self.now_ms = now_ms;
        assert_eq!(self.apply(&remind(&app, &id, at_ms, 3)), "done");
        self.rows.events.len() > before
    }

    fn events(&self) -> impl Iterator<Item = record::Event> {
        self.rows
            .events
            .values()
            .map(|bytes| record::decode(&Bytes::from(bytes.clone()), key_crc(b"app", b"tea")).unwrap())
    }
}

fn tasks(row: &RelatedRow, reader: &str, conceals: bool) -> Vec<String> {
    let state = view(3, &row.card.clone().unwrap_or_default(), reader, "", conceals);
    let mut lines: Vec<_> =
        state.tasks.iter().map(|it| format!("{} {} {}/{}", it.task, it.done, it.done_by, it.assignee)).collect();
    lines.sort();
    lines
}

#[test]
fn changes_of_different_tasks_and_fields_do_not_overwrite_each_other() {
    let mut tea = Tea::new(list(&["a", "b"]));
    let late = tea.assigning("a", "bob");
    assert_eq!(
        [tea.tick("bob", "a", true), tea.tick("ann", "a", true), tea.tick("ann", "b", true)],
        ["4", "done", "5"]
    );
    assert_eq!(tea.relate(late), "6");
    assert_eq!(tasks(&tea.row(), "ann", false), ["a true bob/bob", "b true ann/"]);
    assert_eq!(tasks(&tea.row(), "ann", true), ["a true /", "b true ann/"], "in a channel that conceals bob");
    assert_eq!([tea.tick("bob", "b", false), tea.relate(tea.assigning("a", ""))], ["7", "8"]);
    assert_eq!(tasks(&tea.row(), "ann", false), ["a true bob/"]);
}

#[test]
fn bad_changes_are_refused() {
    let mut tea = Tea::new(list(&["a"]));
    let paid = CardChange { payment: "p".into(), status: 4, ..ticks("a", true) };
    for (op, reason) in [
        (tea.op("bob", &ticks("b", true), ""), "BAD_CARD"),
        (tea.op("eve", &ticks("a", true), ""), "NOT_A_PARTICIPANT"),
        (tea.assigning("a", "eve"), "NOT_A_PARTICIPANT"),
        (tea.assigning("a", "a/b"), "BAD_ID"),
        (tea.op("bob", &CardChange { done: None, ..ticks("a", true) }, ""), "MALFORMED"),
        (tea.op("bob", &paid, ""), "MALFORMED"),
        (tea.op("bob", &CardChange { reminder: true, ..ticks("a", true) }, ""), "MALFORMED"),
        (tea.op("bob", &CardChange { attendance: Some(9), ..CardChange::default() }, ""), "MALFORMED"),
        (tea.op("bob", &CardChange { attendance: Some(1), ..CardChange::default() }, ""), "BAD_KIND"),
    ] {
        assert_eq!(tea.relate(op.clone()), reason, "{op:?}");
    }
    tea.head().encrypted_seq = 2;
    assert_eq!(tea.tick("bob", "a", true), "ENCRYPTION_REQUIRED");
    (tea.head().encrypted_seq, tea.level) = (0, ApplyLevel(4));
    assert_eq!(tea.tick("bob", "a", true), "MALFORMED", "as a replica of that level answers");
    assert_eq!(tea.row(), RelatedRow::default());
}

#[test]
fn an_edit_keeps_tasks_by_id_and_a_repeat_its_first_answer() {
    let mut tea = Tea::new(list(&["a", "b"]));
    let keyed = |op| Relate { client_key: Some(ClientKey { client_id: "k".into(), first_try_ms: 0 }), ..op };
    assert_eq!([tea.relate(keyed(tea.assigning("a", "bob"))), tea.tick("bob", "b", true)], ["4", "5"]);
    let outdated = tea.op("bob", &ticks("a", true), "");
    tea.edit(list(&["c", "b"]));
    assert_eq!(tea.relate(outdated), "WRONG_VERSION");
    assert_eq!(tea.relate(keyed(tea.assigning("a", "bob"))), "4");
    assert_eq!(tea.relate(keyed(tea.assigning("a", "ann"))), "CLIENT_ID_REUSED");
    tea.edit(list(&["a", "b"]));
    assert_eq!(tasks(&tea.row(), "ann", false), ["b true bob/"]);
}

#[test]
fn a_reminder_follows_its_event_and_comes_once() {
    let mut tea = Tea::new(event(3 * HOUR));
    tea.respond("bob", Attendance::Tentative);
    assert!(tea.timers().is_empty(), "nobody has accepted");
    tea.respond("bob", Attendance::Accepted);
    assert_eq!(tea.timers(), [2 * HOUR]);
    tea.edit(event(5 * HOUR));
    assert_eq!(tea.timers(), [4 * HOUR]);
    assert!(!tea.fire(2 * HOUR, 2 * HOUR) && !tea.fire(4 * HOUR, 4 * HOUR - 1));
    // A response between the reminder's time and its command does not drop it.
    tea.now_ms = 4 * HOUR;
    tea.respond("ann", Attendance::Declined);
    assert!(tea.fire(4 * HOUR, 4 * HOUR) && !tea.fire(4 * HOUR, 4 * HOUR));
    let record::Event { header, body } = tea.events().last().unwrap();
    assert!(header.sender.is_empty() && header.about_seq == 3 && CardChange::decode(body).unwrap().reminder);
    // The next leader's clock is behind.
    tea.now_ms = 4 * HOUR - 10;
    tea.respond("ann", Attendance::Accepted);
    assert!(tea.timers().is_empty());
    tea.edit(event(9 * HOUR));
    assert_eq!(tea.timers(), [8 * HOUR], "a moved event reminds again");
    assert_eq!(tea.relate(tea.about("ann", Relation::Deleted)).parse(), Ok(tea.head().next_seq - 1));
    assert!(tea.timers().is_empty() && tea.row() == RelatedRow::default());
}

#[test]
fn no_reminder_comes_for_an_event_that_is_gone_or_over() {
    let is_reminded = |change: fn(&mut Tea), now_ms| {
        let mut tea = Tea::new(event(3 * HOUR));
        tea.respond("bob", Attendance::Accepted);
        change(&mut tea);
        let is_reminded = tea.fire(2 * HOUR, now_ms);
        assert!(tea.timers().is_empty());
        is_reminded
    };
    assert!(is_reminded(|_| {}, 3 * HOUR + HOUR / 4));
    assert!(!is_reminded(|_| {}, 3 * HOUR + HOUR / 4 + 1));
    assert!(!is_reminded(|tea| drop(tea.respond("bob", Attendance::Unspecified)), 2 * HOUR));
    assert!(!is_reminded(|tea| tea.head().first_seq = 4, 2 * HOUR));
    assert!(!is_reminded(|tea| tea.head().kind = 0, 2 * HOUR));
    assert!(!is_reminded(|tea| tea.head().encrypted_seq = 4, 2 * HOUR));
    assert!(!is_reminded(|tea| drop(tea.rows.rows.remove(&entity().related(Seq(3)))), 2 * HOUR));
}

#[test]
fn a_copy_and_an_erasure_agree_on_what_is_left_of_a_user() {
    for is_list in [true, false] {
        let mut tea =
            Tea::new(if is_list { list(&["a", "b", "c"]) } else { CardRules { remind_ms: 0, ..event(HOUR) } });
        let seqs = match is_list {
            true => [tea.tick("bob", "a", true), tea.relate(tea.assigning("b", "bob")), tea.tick("ann", "c", true)],
            false => [("bob", Attendance::Accepted), ("bob", Attendance::Declined), ("ann", Attendance::Tentative)]
                .map(|(user, attendance)| tea.respond(user, attendance)),
        };
        assert_eq!(seqs, ["4", "5", "6"]);
        let copy = |erased: &str| {
            let mut row = RelatedRow::default();
            for record::Event { mut header, body } in tea.events().skip(3) {
                [&mut header.sender, &mut header.subject]
                    .into_iter()
                    .filter(|it| **it == erased)
                    .for_each(Bytes::clear);
                relate::recount(&mut row, &header, &body);
            }
            Row::from(row)
        };
        assert_eq!(copy("nobody"), Row::from(tea.row()));
        let left = forget::without(&entity().related(Seq(3)), tea.row().into(), "bob").unwrap();
        assert!(!left.message().windows(3).any(|bytes| bytes == b"bob"));
        assert_eq!(copy("bob"), left);
    }
}

#[test]
fn attendees_are_bounded_and_listed_in_pages() {
    let mut card = CardRow::default();
    let mut accept = |n: usize| respond(&mut card, format!("{n:05}").as_bytes(), Attendance::Accepted);
    assert!((0..ATTENDEES).all(|n| accept(n) == Ok(true)));
    assert_eq!([accept(ATTENDEES), accept(7)], [Err(Reason::TooManyReactions), Ok(false)]);
    let page = view(3, &card, "09999", "00099", false);
    assert_eq!((page.attendees.len(), page.attendees[0].user.as_str(), page.accepted), (100, "00100", 10_000));
    let concealed = view(3, &card, "09999", "", true);
    assert_eq!((concealed.attendees.len(), concealed.own(), concealed.accepted), (1, Attendance::Accepted, 10_000));
}
