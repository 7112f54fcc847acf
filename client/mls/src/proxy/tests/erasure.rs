//! Whatever removes a message on the server also removes its decrypted copies.

use super::*;
use crate::{testing::Fault, vault};

/// A message with an edit and a reaction, which both devices have read.
fn discussed(ann: &Person, bob: &Person, send: v1::Send) -> u64 {
    let seq = ann.send(send);
    ann.edit(seq, "hush edit").unwrap();
    bob.react(seq, "hush-reaction", false);
    for person in [ann, bob] {
        assert_eq!(person.related(seq).reactions.len(), 1);
        assert!(person.host.holds("hush edit"));
    }
    seq
}

fn archive(person: &Person) -> Vec<Bytes> {
    let context = &person.device.context;
    let sections = block_on(vault::changed(context)).unwrap();
    sections.iter().flat_map(|section| block_on(vault::export(context, section)).unwrap()).collect()
}

#[test]
fn a_deletion_erases_edits_and_reactions_and_no_archive_brings_them_back() {
    let (server, ann, bob) = pair();
    let seq = discussed(&ann, &bob, text("hush"));
    let before = archive(&bob);
    let tablet = server.host("bob", "tablet");
    block_on(vault::import(&tablet.context(), before.clone())).unwrap();
    assert!(tablet.holds("hush edit"));

    ann.call::<messages::Delete>(v1::DeleteRequest { conversation: ROOM.into(), seq, ..<_>::default() }).unwrap();
    for person in [&ann, &bob] {
        person.page(1);
        assert!(!person.host.holds("hush"));
    }
    block_on(vault::import(&bob.device.context, before)).unwrap();
    block_on(vault::import(&tablet.context(), archive(&bob))).unwrap();
    assert!(!bob.host.holds("hush") && !tablet.holds("hush"));
}

#[test]
fn a_message_vanishes_without_a_network_and_is_never_archived() {
    let (server, ann, bob) = pair();
    let seq = discussed(&ann, &bob, v1::Send { vanish_after_ms: 5_000, ..text("hush") });
    assert!(archive(&bob).is_empty());
    let (due_ms, requests) = (bob.maintain(false), server.count(""));
    assert_eq!(due_ms, server.state().now_ms + 5_000);
    server.state().now_ms = due_ms;
    for person in [&ann, &bob] {
        person.maintain(false);
        assert!(!person.host.holds("hush"));
    }
    assert_eq!(server.count(""), requests);
    assert!(bob.event(seq).unwrap().header.erased);
}

#[test]
fn an_own_message_vanishes_without_a_network_before_the_log_has_returned_it() {
    let (server, ann, bob) = pair();
    let vanishes = |seq: u64| {
        let (due_ms, requests) = (ann.maintain(false), server.count(""));
        assert!(ann.host.holds("hush") && due_ms == server.state().now_ms + 5_000);
        server.state().now_ms = due_ms;
        ann.maintain(false);
        assert!(!ann.host.holds("hush") && server.count("") == requests, "{seq}");
    };
    let seq = ann.send(v1::Send { vanish_after_ms: 5_000, ..text("hush") });
    vanishes(seq);
    assert!(ann.event(seq).unwrap().header.erased);
    let seq = ann.send(v1::Send { vanish_after_ms: 5_000, ..text("first") });
    vanishes(ann.edit(seq, "hush").unwrap().seq);

    // A message that the server accepts only with a later attempt stays for its whole time.
    let send = v1::Send { client_id: "late".into(), vanish_after_ms: 5_000, ..text("hush") };
    server.state().faults.push(("/Send", Fault::LoseRequest));
    ann.call::<messages::Send>(send.clone()).unwrap_err();
    vanishes(0);
    let seq = ann.send(send);
    assert_eq!([ann.event(seq).unwrap().body, bob.event(seq).unwrap().body], ["hush"; 2]);
    server.state().now_ms += 5_000;

    let header = v1::EventHeader { relation: Relation::Details.into(), ..<_>::default() };
    let details = v1::Details { vanish_after_ms: Some(5_000), ..<_>::default() };
    let seq = server.state().conversation(ROOM).append(header, details.encode_to_vec().into());
    ann.page(seq);
    vanishes(ann.send(text("hush")));
}

#[test]
fn an_own_deletion_erases_the_copy_at_once() {
    let (_server, ann, bob) = pair();
    let seq = discussed(&ann, &bob, text("hush"));
    ann.call::<messages::Delete>(v1::DeleteRequest { conversation: ROOM.into(), seq, ..<_>::default() }).unwrap();
    assert!(!ann.host.holds("hush"));
}

#[test]
fn retention_and_clearing_erase_only_what_they_cover() {
    let (server, ann, bob) = pair();
    let seq = discussed(&ann, &bob, text("hush"));
    server.state().now_ms += 60_000;
    let kept = ann.send(text("recent"));
    for person in [&ann, &bob] {
        assert_eq!(person.event(kept).unwrap().body, "recent");
    }
    let request = pb::MaintainRequest { retention_ms: Some(50_000), ..<_>::default() };
    let due_ms = bob.driver::<pb::MaintainResponse>("Maintain", &request).due_ms;
    assert_eq!(due_ms, server.state().now_ms + 50_000);
    let view = Some(v1::ConversationView { cleared_seq: seq, ..<_>::default() });
    block_on(ann.device.view(v1::ViewChanged { conversation: ROOM.into(), view })).unwrap();
    for person in [&ann, &bob] {
        assert!(!person.host.holds("hush") && person.host.holds("recent"));
    }
}

#[test]
fn the_erasure_of_a_user_removes_their_reaction() {
    let (server, ann, bob) = pair();
    let seq = ann.send(text("hello"));
    let reaction = bob.react(seq, "hush-reaction", false);
    assert_eq!(ann.related(seq).reactions.len(), 1);
    let header = v1::EventHeader { relation: Relation::Erased.into(), about_seq: reaction, ..<_>::default() };
    let erasure = v1::Erasure { contents: vec![reaction], ..<_>::default() };
    server.state().conversation(ROOM).append(header, erasure.encode_to_vec().into());
    assert!(ann.related(seq).reactions.is_empty() && !ann.host.holds("hush"));
}

#[test]
fn a_conversation_that_was_deleted_unseen_leaves_the_search_and_the_store() {
    let (server, ann, bob) = pair();
    discussed(&ann, &bob, text("hush"));
    server.state().conversations.clear();
    server.state().deleted.push(ROOM.into());
    assert!(ann.search("hush", "", 0).hits.is_empty() && !ann.host.holds("hush"));
    server.state().now_ms += 24 * 60 * 60 * 1_000;
    bob.maintain(true);
    assert!(!bob.host.holds("hush"));
}

#[test]
fn the_edit_of_a_message_from_before_the_switch_vanishes_with_it() {
    let (server, ann, bob) = pair();
    server.state().conversation(ROOM).encrypted_seq = 0;
    let seq = ann.send(v1::Send { vanish_after_ms: 5_000, ..text("plain") });
    ann.call::<encryption::Enable>(v1::EnableEncryptionRequest { conversation: ROOM.into(), ..<_>::default() })
        .unwrap();
    let edit = ann.edit(seq, "hush").unwrap().seq;
    assert_eq!(bob.event(edit).unwrap().body, "hush");
    server.state().now_ms += 5_000;
    bob.maintain(false);
    assert!(!bob.host.holds("hush"));
}
