//! Devices that read late: after their user's removal, or after a sender has replaced the user key.

use stentor_proto::v1::{self, HiddenReason, item::Item};

use super::{CHAT, Peer, chat, texts};
use crate::{
    pb::{WarningKind, notice::Notice},
    testing::{Server, block_on},
};

fn set_participant(server: &Server, user: &str, is_participant: bool) {
    let mut state = server.state();
    let conversation = state.conversation(CHAT);
    if is_participant { conversation.add(user) } else { conversation.remove(user) }
}

fn replace_key(peer: &Peer) {
    block_on(peer.device.identity.replace_user_key(&peer.device.context, <_>::default())).unwrap();
}

#[test]
fn a_removed_user_reads_what_its_stream_still_brings() {
    for has_read in [false, true] {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        ann.send("one");
        if has_read {
            bob.read();
        }
        set_participant(&server, "bob", false);
        ann.send("away");
        set_participant(&server, "bob", true);
        ann.send("two");
        set_participant(&server, "bob", false);
        ann.send("later");
        assert_eq!((bob.read(), bob.warnings()), (vec!["one".to_owned(), "two".into()], vec![]), "{has_read}");
    }
}

#[test]
fn a_deleted_message_does_not_stop_a_removed_user_with_an_open_send() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    bob.send("one");
    let request = v1::DeleteRequest { conversation: CHAT.into(), seq: ann.send("deleted"), ..<_>::default() };
    server.state().delete(&ann.host.caller, request).unwrap();
    server.state().faults.push(("/Send", crate::testing::Fault::LoseRequest));
    bob.try_send("lost").unwrap_err();
    ann.send("two");
    set_participant(&server, "bob", false);
    assert_eq!(bob.read(), ["one", "two"]);
}

#[test]
fn a_message_behind_a_gap_that_a_removed_user_cannot_fill_is_hidden_until_the_return() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    bob.read();
    ann.send("skipped");
    let seq = ann.send("two");
    let last = Vec::from_iter(bob.stream().pop());
    set_participant(&server, "bob", false);
    let hidden = Item::Hidden(v1::Hidden { from: seq, to: seq, reason: HiddenReason::NotParticipant.into() });
    assert_eq!(block_on(bob.device.receive(CHAT, last.clone())).unwrap(), [v1::Item { item: Some(hidden) }]);
    set_participant(&server, "bob", true);
    assert_eq!(texts(&block_on(bob.device.receive(CHAT, last)).unwrap()), ["two"]);
    assert!(bob.host.notices.lock().contains(&Notice::Reload(CHAT.into())));
}

#[test]
fn messages_under_keys_that_the_reader_has_never_seen_are_read_with_a_warning() {
    for knows_the_first_key in [false, true] {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        bob.send("one");
        if knows_the_first_key {
            ann.read();
        }
        for text in ["two", "three"] {
            replace_key(&bob);
            bob.send(text);
        }
        server.state().now_ms += 3_600_000;
        assert_eq!(ann.read(), ["one", "two", "three"]);
        let warnings = ann.warnings();
        assert!(!warnings.is_empty() && warnings.iter().all(|it| *it == (WarningKind::KeyChanged, "bob".into())));
    }
}
