//! Tests of the commands and events that change earlier messages.

use stentor_proto::{
    record,
    v1::{EntityKind, EventHeader, EventKind, Relation, TextEntity},
};

use super::*;
use crate::command::{Command, parse};

fn tea() -> Chat {
    let mut chat = Chat::new(100, 20);
    chat.listed(&[("tea", 3, 3)]);
    chat.model.open(&id("tea"));
    chat.serve("tea", 3);
    chat
}

impl Chat {
    fn event(&mut self, header: EventHeader, body: &'static str) {
        let header = EventHeader { sender: "bob".into(), stamp_ms: NOON, ..header };
        let event = record::Event { header, body: body.into() }.into();
        self.input(Input::Incoming(Incoming::Event { conversation: id("tea"), event }));
    }

    fn shows(&self, text: &str) -> bool {
        self.screen().iter().any(|line| line.contains(text))
    }
}

fn about(seq: u64, relation: Relation, about_seq: u64) -> EventHeader {
    EventHeader { seq, relation: relation.into(), about_seq, ..EventHeader::default() }
}

#[test]
fn an_edit_is_loaded_and_a_deleted_text_never_comes_back() {
    let mut chat = tea();
    chat.event(about(4, Relation::Edit, 2), "secret");
    chat.online();
    assert!(chat.take_effects().contains(&Effect::Refresh { conversation: id("tea"), seq: 2, uncovered: false }));
    let answer = || Input::Refreshed { conversation: id("tea"), row: Ok(message(2, "bob", "secret")) };
    chat.input(answer());
    assert!(chat.shows("secret") && !chat.shows("m2"));
    chat.event(about(5, Relation::Deleted, 2), "");
    assert!(!chat.shows("secret"));
    chat.input(answer());
    assert!(!chat.shows("secret") && chat.shows("m3"));
}

#[test]
fn spoilers_are_covered_and_messages_vanish_in_their_time() {
    let mut chat = tea();
    let entities = vec![TextEntity { kind: EntityKind::Spoiler.into(), start: 7, length: 4, value: String::new() }];
    let kind = EventKind::Message.into();
    chat.event(
        EventHeader { seq: 4, kind, entities, vanishes_ms: NOON + 9 * MINUTE, ..EventHeader::default() },
        "it was Zoë!",
    );
    chat.event(EventHeader { from_seq: 4, vanishes_ms: NOON + MINUTE, ..about(5, Relation::Opened, 4) }, "");
    chat.online();
    assert!(chat.shows("it was ▒▒▒!"), "{:#?}", chat.screen());
    chat.now_ms += MINUTE;
    chat.online();
    assert!(!chat.shows("it was"));
}

#[test]
fn a_message_of_a_page_vanishes_as_a_later_row_says() {
    let mut chat = Chat::new(100, 20);
    chat.listed(&[("tea", 2, 2)]);
    chat.model.open(&id("tea"));
    chat.page("tea", vec![message(1, "bob", "psst"), Row { ends: Some((1, 1, NOON)), ..message(2, "ann", "read") }], 2);
    assert!(chat.shows("psst"));
    chat.online();
    assert!(!chat.shows("psst"));
}

#[test]
fn a_command_is_never_sent_as_a_message_nor_lost() {
    let mut chat = tea();
    assert!(matches!(parse("/delte 7"), Some(Err(_))) && parse("/etc/hosts has 7").is_none());
    chat.write("/vote");
    chat.press(KeyCode::Enter);
    assert!(chat.shows("write /vote NUMBER"));
    chat.write(" 3 1 2");
    chat.press(KeyCode::Enter);
    let (effects, line) = (chat.take_effects(), "/vote 3 1 2".to_owned());
    let vote = Effect::Do { conversation: id("tea"), seq: 3, command: Command::Vote(vec![0, 1]), line: line.clone() };
    assert!(effects.contains(&vote) && !effects.iter().any(|effect| matches!(effect, Effect::Send { .. })));
    chat.input(Input::NotDone { conversation: id("tea"), line, why: "no poll".into() });
    assert!(chat.shows("/vote 3 1 2") && chat.shows("not done: no poll"));
}

#[test]
fn the_buttons_of_a_bot_are_shown_as_harmless_text() {
    let mut chat = tea();
    let rows = r#"{"rows":[[{"text":"Green\u001b","data":"g"}]]}"#;
    let fields = [("stentor.buttons".to_owned(), rows.to_owned())].into();
    chat.event(EventHeader { seq: 4, kind: EventKind::Message.into(), fields, ..EventHeader::default() }, "Which?");
    assert!(chat.shows("Which?  [Green␛: g]"), "{:#?}", chat.screen());
}
