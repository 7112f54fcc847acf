//! Tests of the inbox's operation: single rules, and random steps against a model.

use std::collections::{BTreeMap, VecDeque};

use proptest::prelude::*;
use stentor_proto::internal::{BotEvents, BotNumberRow, BotRequest};

use super::*;
use crate::{
    apply::LEVEL,
    effect::{Applied, Effect},
    rows::MemoryRows,
    rules::LEVEL_4,
};

const NUMBER: u64 = 7;

#[derive(Default)]
struct Inbox(MemoryRows);

fn entity() -> Entity {
    Entity::user("app", "echo")
}

fn update(conversation: &str, user: &str, seq: u64) -> BotUpdateRow {
    BotUpdateRow { conversation: conversation.into(), user: user.into(), seq, ..BotUpdateRow::default() }
}

fn events(conversation: &str, seqs: impl IntoIterator<Item = u64>) -> Step {
    Step::Events(BotEvents { updates: seqs.into_iter().map(|seq| update(conversation, "ann", seq)).collect() })
}

fn request(user: &str, client_id: &str) -> Step {
    Step::Request(BotRequest { update: Some(update("tea", user, 0)), client_id: client_id.into() })
}

impl Inbox {
    fn applied(&mut self, level: ApplyLevel, step: Step) -> Applied {
        let made = change(&AppId::new("app").unwrap(), (&UserId::new("echo").unwrap(), NUMBER), step);
        self.0.applied(5, level, &made)
    }

    /// The outcome's number, or 0.
    fn step(&mut self, step: Step) -> Result<u64, Reason> {
        match self.applied(LEVEL, step).outcomes.remove(0) {
            Outcome::Accepted { seq, .. } => Ok(seq.0),
            Outcome::Refused { reason, .. } => Err(reason),
            _ => Ok(0),
        }
    }

    fn head(&self) -> BotInboxRow {
        if let Some(Row::BotInbox(head)) = self.0.rows.get(&head_key(&entity())) {
            BotInboxRow::clone(head)
        } else {
            Default::default()
        }
    }

    fn updates(&self) -> Vec<(String, u64)> {
        let of = |row: &Row| if let Row::BotUpdate(it) = row { Some((it.conversation.clone(), it.seq)) } else { None };
        self.0.rows.values().filter_map(of).collect()
    }
}

#[test]
fn only_a_new_update_wakes_the_bot() {
    let mut inbox = Inbox::default();
    assert!(inbox.applied(LEVEL_4, events("tea", [3])).effects.is_empty() && inbox.0.rows.is_empty());
    let queued = Effect::Queued { app: "app".into(), bot: "echo".into(), last: 2 };
    assert_eq!(inbox.applied(LEVEL, events("tea", [3, 4])).effects, [queued]);
    assert!(inbox.applied(LEVEL, events("tea", [3, 4])).effects.is_empty());
}

#[test]
fn a_repeated_request_gets_its_first_number_also_after_the_confirmation() {
    let mut inbox = Inbox::default();
    assert_eq!(
        [request("ann", "a"), request("bob", "a"), request("ann", "a")].map(|it| inbox.step(it)),
        [Ok(1), Ok(2), Ok(1)]
    );
    assert_eq!(
        [Step::Confirm(2), request("ann", "a"), request("ann", "b")].map(|it| inbox.step(it)),
        [Ok(2), Ok(1), Ok(3)]
    );
    assert_eq!(inbox.step(request("ann", "")), Err(Reason::BadId));
}

#[test]
fn a_full_inbox_refuses_requests_and_drops_its_oldest_events() {
    let mut inbox = Inbox::default();
    inbox.step(events("tea", [1, 2])).unwrap();
    inbox.0.rows.insert(head_key(&entity()), BotInboxRow { last: CAPACITY, ..BotInboxRow::default() }.into());
    assert_eq!(inbox.step(request("ann", "a")), Err(Reason::InboxFull));
    inbox.step(events("tea", [3])).unwrap();
    assert_eq!(inbox.updates(), [("tea".to_owned(), 2), ("tea".to_owned(), 3)]);
    assert_eq!(state_of(&inbox.head()), BotInbox { pending: CAPACITY, dropped: 1, ..BotInbox::default() });
    assert_eq!(inbox.step(Step::Expire(CAPACITY)), Ok(1 + REMOVED_AT_ONCE));
    assert_eq!(inbox.head().dropped, 1 + REMOVED_AT_ONCE);
}

fn range(from: u64, to: u64) -> Step {
    Step::ConfirmRange(BotStay { from, to })
}

#[test]
fn updates_that_are_confirmed_behind_a_waiting_one_take_no_room() {
    let mut inbox = Inbox::default();
    inbox.step(events("tea", [1, 2])).unwrap();
    inbox.applied(LEVEL_5, range(2, 2));
    assert_eq!([range(0, 2), range(2, 1)].map(|it| inbox.step(it)), [Err(Reason::Malformed); 2]);
    assert_eq!(inbox.updates().len(), 2);
    inbox.0.rows.insert(head_key(&entity()), BotInboxRow { last: CAPACITY, ..BotInboxRow::default() }.into());
    assert_eq!(inbox.step(range(2, CAPACITY)), Ok(1 + REMOVED_AT_ONCE));
    assert_eq!(inbox.step(request("ann", "a")), Ok(CAPACITY + 1));
    inbox.step(events("tea", [3])).unwrap();
    assert_eq!((inbox.updates()[0].1, inbox.head().dropped), (1, 0));
    for number in (2_000..3_000).step_by(2) {
        inbox.step(range(number, number)).unwrap();
    }
    assert_eq!(inbox.head().confirmed_ranges.len(), MAX_RANGES);
    inbox.step(Step::Expire(1)).unwrap();
    assert_eq!((inbox.head().confirmed, inbox.head().dropped), (1 + REMOVED_AT_ONCE, 1));
}

#[test]
fn random_ranges_remove_exactly_their_updates() {
    for seed in 0..100 {
        let (mut inbox, mut left) = (Inbox::default(), (1..=40).collect::<Vec<u64>>());
        inbox.step(events("tea", 1..=40)).unwrap();
        for step in 0..30 {
            let random = XxHash3_64::oneshot_with_seed(seed, &[step]);
            let from = 1 + random % 37;
            let to = from + random / 37 % 4;
            inbox.step(range(from, to)).unwrap();
            left.retain(|number| !(from..=to).contains(number));
            let head = inbox.head();
            assert_eq!(inbox.updates().iter().map(|it| it.1).collect::<Vec<_>>(), left, "seed {seed}");
            assert_eq!(pending_after(&head, 0).collect::<Vec<_>>(), left, "seed {seed}");
            let expected = (left.len() as u64, left.first().map_or(40, |first| first - 1));
            assert_eq!((pending_count(&head), head.confirmed), expected, "seed {seed}");
        }
    }
}

#[test]
fn a_number_from_before_a_restore_confirms_nothing() {
    let mut inbox = Inbox::default();
    inbox.step(events("tea", [1, 2, 3])).unwrap();
    inbox.0.seq_floor = 1 << 40;
    assert_eq!(inbox.step(Step::Confirm(2)), Ok(1 << 40));
    assert_eq!(inbox.step(Step::Confirm((1 << 40) + 2)), Ok((1 << 40) + 2));
    assert_eq!(inbox.updates().len(), 1);
}

#[test]
fn a_user_cannot_take_the_number_of_another() {
    let mut inbox = Inbox::default();
    let key = number_key(&entity(), numbers::of_user("app", NUMBER, "ann"));
    inbox.0.rows.insert(key, BotNumberRow { user: "first".into(), ..BotNumberRow::default() }.into());
    assert_eq!([events("tea", [1]), request("ann", "a")].map(|it| inbox.step(it)), [Ok(0), Err(Reason::AlreadyExists)]);
    assert_eq!((inbox.updates().len(), inbox.head().dropped), (0, 1));
}

#[test]
fn erasure_finds_every_row_that_names_a_user() {
    let mut inbox = Inbox::default();
    let added = BotUpdateRow { subject: "zelda".into(), ..update("tea", "ann", 3) };
    let updates =
        vec![update("tea", "zelda", 1), update("tea", "ann", 2), added, update("direct/echo/zelda", "admin", 1)];
    inbox.step(Step::Events(BotEvents { updates })).unwrap();
    let [bot, user] = ["echo", "zelda"].map(|id| UserId::new(id).unwrap());
    let keys = number_keys(&AppId::new("app").unwrap(), (&bot, NUMBER), &user);
    for (key, row) in &inbox.0.rows {
        let is_found = names(row, "zelda") || keys.contains(key);
        assert_eq!(is_found, row.message().windows(5).any(|it| it == b"zelda"), "{row:?}");
    }
}

#[test]
fn commands_need_distinct_plain_names() {
    let set = |names: &[&str]| {
        let commands = names.iter().map(|name| BotCommand { name: (*name).into(), ..BotCommand::default() }).collect();
        Inbox::default().step(Step::Commands(BotCommandsRow { commands }))
    };
    assert_eq!([set(&[]), set(&["go", "go_2"])], [Ok(0); 2]);
    for names in [&[""][..], &["/go"], &["Go"], &["go", "go"], &[&"x".repeat(33)]] {
        assert_eq!(set(names), Err(Reason::Malformed), "{names:?}");
    }
}

proptest! {
    /// The feed is replayed from any earlier point, as after a crash, and the bot confirms any number.
    #[test]
    fn each_event_is_queued_once_and_in_order(steps in prop::collection::vec((0..3usize, 0..4u64, 0..12u64), 0..40)) {
        let mut inbox = Inbox::default();
        let (mut pending, mut heads, mut confirmed) = (VecDeque::new(), BTreeMap::<&str, u64>::new(), 0);
        for (choice, count, number) in steps {
            if let Some(&conversation) = ["tea", "direct/ann/echo"].get(choice) {
                let head = heads.entry(conversation).or_default();
                pending.extend((*head + 1..=*head + count).map(|seq| (conversation.to_owned(), seq)));
                inbox.step(events(conversation, head.saturating_sub(number) + 1..=*head + count)).unwrap();
                *head += count;
            } else {
                if (confirmed..=confirmed + pending.len() as u64).contains(&number) {
                    pending.drain(..(number - confirmed) as usize);
                    confirmed = number;
                }
                prop_assert_eq!(inbox.step(Step::Confirm(number)), Ok(confirmed));
            }
            prop_assert_eq!(inbox.updates(), Vec::from(pending.clone()));
            prop_assert_eq!(state_of(&inbox.head()).pending, pending.len() as u64);
        }
    }
}
