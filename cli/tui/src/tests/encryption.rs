//! Tests what the chat shows of encrypted conversations.

use stentor_client::encryption::{Warning, WarningKind};
use stentor_proto::{Message, record, v1};

use super::*;
use crate::encryption::{Command, Keys, with_remedy};

fn event(seq: u64, header: v1::EventHeader, body: Vec<u8>) -> Input {
    let header = v1::EventHeader { seq, sender: "bob".into(), stamp_ms: NOON, epoch: seq, ..header };
    let event = record::Event { header, body: body.into() }.into();
    Input::Incoming(Incoming::Event { conversation: id("tea"), event })
}

fn commit(seq: u64, reset: bool) -> Input {
    let header = v1::EventHeader { relation: v1::Relation::Commit.into(), ..Default::default() };
    event(seq, header, v1::CommitEvent { reset, ..Default::default() }.encode_to_vec())
}

fn opened() -> Chat {
    let mut chat = Chat::new(110, 12);
    chat.listed(&[("tea", 0, 0)]);
    chat.press(KeyCode::Enter);
    chat
}

#[test]
fn commits_take_no_line_and_an_undecryptable_message_says_why() {
    let mut chat = opened();
    assert!(!chat.screen().join("\n").contains('🔒'));
    chat.input(commit(1, true));
    let (kind, content_type) = (v1::EventKind::Message.into(), stentor_client::encryption::UNDECRYPTABLE_TYPE.into());
    chat.input(event(2, v1::EventHeader { kind, content_type, ..Default::default() }, "NOT_A_MEMBER".into()));
    chat.input(commit(3, true));
    chat.input(commit(4, false));
    let screen = chat.screen();
    assert!(screen[0].starts_with("🔒tea") && screen[1].contains("bob reset the encryption"), "{screen:#?}");
    assert!(screen[8].contains("waiting for its sender to send it again"), "{screen:#?}");
    assert!(screen[9].contains("bob reset the encryption"), "{screen:#?}");
    chat.press(KeyCode::PageUp);
    chat.press(KeyCode::PageDown);
    assert_eq!(chat.screen(), screen);
}

#[test]
fn a_warning_stays_until_it_is_dismissed_and_a_code_is_never_sent() {
    let mut chat = opened();
    chat.input(Input::Encrypted(vec![id("tea")]));
    assert!(chat.take_effects().contains(&Effect::ReadKeys));
    chat.input(Input::Keys(Keys {
        approval_code: Some("ABCD".into()),
        warnings: vec!["the key of ann has changed".into()],
    }));
    chat.now_ms += MINUTE;
    chat.online();
    assert!(chat.screen()[0].contains("the key of ann has changed"), "{:#?}", chat.screen());
    chat.write("/approve ABCD EFGH");
    chat.press(KeyCode::Enter);
    let effects = chat.take_effects();
    let approve = Command::Approve("ABCD EFGH".into());
    assert!(effects.iter().any(|it| matches!(it, Effect::Encryption { command, .. } if *command == approve)));
    assert!(!effects.iter().any(|it| matches!(it, Effect::Send { .. })), "{effects:?}");
}

#[test]
fn only_the_changed_key_of_a_peer_is_accepted() {
    let line = |kind: WarningKind, user: &str| {
        let mut warning = Warning::default();
        (warning.kind, warning.user) = (kind.into(), user.into());
        with_remedy(&warning, "ann")
    };
    assert_eq!(line(WarningKind::KeyChanged, "bob"), "the key of bob has changed · /accept bob");
    assert_eq!(line(WarningKind::KeyChanged, "ann"), "the key of ann has changed · /dismiss");
    assert!(line(WarningKind::ResendAsked, "bob").ends_with("your earlier messages · /resend bob or /dismiss"));
    assert_eq!(line(WarningKind::UnapprovedDevice, "bob"), "bob has a device that is not approved · /dismiss");
}

#[test]
fn the_title_says_for_whom_messages_wait() {
    let mut chat = opened();
    chat.input(Input::Encrypted(vec![id("tea")]));
    let mut asks = || {
        chat.online();
        chat.take_effects().contains(&Effect::ReadWaiting(id("tea")))
    };
    assert_eq!([asks(), asks()], [true, false]);
    chat.input(Input::Waiting(id("tea"), vec!["messages wait for bob".into()]));
    assert!(chat.screen()[0].contains("messages wait for bob"), "{:#?}", chat.screen());
    chat.input(Input::Waiting(id("tea"), Vec::new()));
    assert!(!chat.screen()[0].contains("wait"), "{:#?}", chat.screen());
}
