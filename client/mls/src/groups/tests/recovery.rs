//! The ways back into a group: after an invalid commit, a long absence, a lost Welcome or a restore.

use futures_util::FutureExt;
use stentor_proto::{reason::Reason, v1};

use super::{CHAT, Peer, chat, epoch, group_epoch, message};
use crate::{
    pb::WarningKind,
    testing::{Fault, Server, block_on},
};

/// A commit of garbage, with a GroupInfo of garbage.
fn spoil(server: &Server, by: &Peer) {
    let request = v1::CommitRequest {
        conversation: CHAT.into(),
        expect_epoch: epoch(server),
        commit: Some(v1::CommitEvent { message: "garbage".into(), ..<_>::default() }),
        group_info: "garbage".into(),
        ..<_>::default()
    };
    server.state().commit(&by.host.caller, request).unwrap();
}

#[test]
fn after_an_invalid_commit_the_next_sender_resets_and_nobody_misses_a_message() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    ann.send("one");
    spoil(&server, &cat);
    bob.send("two");
    ann.send("three");
    assert_eq!((epoch(&server), group_epoch(&server)), (3, 3));
    assert_eq!([ann.read(), bob.read(), cat.read()], [["one", "two", "three"]; 3]);
}

#[test]
fn a_reader_that_has_missed_commits_joins_again_by_itself() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    assert_eq!(bob.read(), ["one"]);
    server.state().conversation(CHAT).add("cat");
    let seq = ann.send("two");
    server.state().conversation(CHAT).events.retain(|&kept, _| kept >= seq);
    assert_eq!(bob.read(), ["!MISSED_COMMIT"]);
    ann.send("three");
    assert_eq!(bob.read(), ["!MISSED_COMMIT", "three"]);
    assert_eq!((group_epoch(&server), ann.members().members.len()), (1, 2));
    assert_eq!([ann.warnings(), bob.warnings()].concat(), []);
}

#[test]
fn a_user_who_was_away_only_for_an_external_commit_misses_nothing() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    assert_eq!(bob.read(), ["one"]);
    let laptop = ann.sibling("laptop");
    server.state().conversation(CHAT).remove("bob");
    server.state().faults.push(("/Commit", Fault::LoseResponse));
    laptop.try_send("never").unwrap_err();
    server.state().conversation(CHAT).add("bob");
    ann.send("two");
    assert_eq!(bob.read(), ["one", "two"]);
}

#[test]
fn a_user_who_returns_while_a_commit_is_prepared_misses_nothing() {
    for has_seen_removal in [true, false] {
        for polls in 0.. {
            let (server, [ann, bob]) = chat(["ann", "bob"]);
            ann.send("one");
            assert_eq!(bob.read(), ["one"]);
            let laptop = ann.sibling("laptop");
            server.state().conversation(CHAT).remove("bob");
            if has_seen_removal {
                server.state().faults.push(("/Commit", Fault::LoseResponse));
                laptop.try_send("never").unwrap_err();
            }
            let sender = if has_seen_removal { &ann } else { &laptop };
            let mut sending = Box::pin(sender.device.send(message("two")));
            if (0..polls).any(|_| sending.as_mut().now_or_never().is_some()) {
                break;
            }
            server.state().conversation(CHAT).add("bob");
            let seq = block_on(sending).unwrap().seq;
            sender.send("three");
            let was_back = server.state().conversation(CHAT).was_participant_at("bob", seq);
            let expected: &[&str] = if was_back { &["one", "two", "three"] } else { &["one", "three"] };
            assert_eq!(bob.read(), expected, "{has_seen_removal}, after {polls} polls");
        }
    }
}

#[test]
fn a_welcome_serves_after_its_commit_has_expired() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let seq = ann.send("one");
    server.state().conversation(CHAT).events.retain(|&kept, _| kept >= seq);
    assert_eq!(bob.read(), ["one"]);
    assert_eq!(epoch(&server), 1);
}

#[test]
fn a_device_with_an_unusable_welcome_joins_externally_or_resets() {
    for spoil_group_info in [false, true] {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        ann.send("one");
        let mut state = server.state();
        let conversation = state.conversation(CHAT);
        conversation.welcomes.get_mut(&1).unwrap().1.truncate(100);
        if spoil_group_info {
            conversation.group_info.truncate(100);
        }
        drop(state);
        assert_eq!(bob.read(), ["!MISSED_COMMIT"]);
        ann.send("two");
        assert_eq!(bob.read(), ["!MISSED_COMMIT", "two"]);
        assert_eq!(group_epoch(&server), if spoil_group_info { 2 } else { 1 });
    }
}

#[test]
fn a_device_without_a_valid_key_package_holds_nobody_up_and_joins_later() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    let foreign = server.state().users["cat"].devices[0].last_resort.clone();
    server.state().users.get_mut("bob").unwrap().devices[0].packages = vec![foreign];
    ann.send("one");
    assert_eq!(cat.read(), ["one"]);
    assert_eq!(bob.read(), ["!NOT_A_MEMBER"]);
    ann.send("two");
    assert_eq!(bob.read(), ["!NOT_A_MEMBER", "two"]);
}

#[test]
fn the_package_of_last_resort_serves_more_than_once() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    server.state().users.get_mut("bob").unwrap().devices[0].packages.clear();
    ann.send("one");
    ann.with_group(async |group, it| group.reset(&it.context, &it.identity).await).unwrap();
    ann.send("two");
    assert_eq!((bob.read(), group_epoch(&server)), (vec!["one".to_owned(), "two".into()], 2));
}

#[test]
fn a_new_device_can_send_before_anybody_has_added_it() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    let laptop = bob.sibling("laptop");
    laptop.send("two");
    assert_eq!([ann.read(), bob.read()], [["one", "two"]; 2]);
    assert_eq!(group_epoch(&server), 1);
    let waiting = Peer::open(&server, "bob", "tablet");
    assert!(waiting.try_send("three").unwrap_err().to_string().starts_with("DEVICE_NOT_APPROVED"));
    assert_eq!(waiting.read(), ["!NOT_APPROVED"; 2]);
}

#[test]
fn after_a_restore_the_group_begins_again_and_a_returned_user_is_reported() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    ann.send("one");
    cat.read();
    let backup = server.state().conversation(CHAT).clone();
    server.state().conversation(CHAT).remove("cat");
    ann.send("lost");
    assert_eq!([ann.read(), bob.read()], [["one", "lost"]; 2]);
    *server.state().conversation(CHAT) = backup;
    server.state().conversation(CHAT).jump();
    ann.send("two");
    assert_eq!([ann.read(), bob.read(), cat.read()], [["one", "two"]; 3]);
    for peer in [ann, bob] {
        assert_eq!(peer.warnings(), [(WarningKind::MemberReturned, "cat".into())]);
    }
}

#[test]
fn a_restore_that_loses_the_switch_gets_no_plain_text() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("lost");
    bob.read();
    let mut state = server.state();
    state.conversations.clear();
    let conversation = state.create(CHAT, &["ann", "bob"], false);
    conversation.jump();
    conversation.epoch = 0;
    drop(state);
    assert!(ann.try_send("two").unwrap_err().is(Reason::Unavailable));
    ann.send("two");
    assert_eq!(bob.read(), ["two"]);
    assert!(server.state().conversation(CHAT).events.values().all(|event| event.body != "two"));
}

#[test]
fn another_cluster_at_the_same_address_shows_none_of_the_old_messages() {
    for count in [1, 4] {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        ann.send("old");
        ann.send("older");
        assert_eq!([ann.read(), bob.read()], [["old", "older"]; 2]);
        let mut state = server.state();
        state.now_ms += 1000;
        state.users.clear();
        state.conversations.clear();
        state.create(CHAT, &["ann", "bob"], true);
        drop(state);
        for peer in [&ann, &bob] {
            block_on(peer.device.identity.refresh(&peer.device.context)).unwrap();
        }
        let sent = Vec::from_iter((0..count).map(|n| format!("new {n}")));
        for text in &sent {
            ann.send(text);
        }
        assert_eq!([ann.read(), bob.read()], [sent.clone(), sent]);
    }
}

#[test]
fn a_replaced_user_key_takes_the_other_devices_out_and_keeps_old_messages_readable() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let stolen = bob.sibling("stolen");
    ann.send("one");
    stolen.send("two");
    block_on(bob.device.identity.replace_user_key(&bob.device.context, <_>::default())).unwrap();
    bob.send("three");
    ann.send("four");
    assert_eq!([ann.read(), bob.read()], [["one", "two", "three", "four"]; 2]);
    assert!(stolen.read()[2..].iter().all(|text| text.starts_with("!NOT_A")));
    assert_eq!(ann.warnings(), [(WarningKind::KeyChanged, "bob".into())]);
    assert_eq!((ann.members().members.len(), group_epoch(&server)), (2, 1));
}
