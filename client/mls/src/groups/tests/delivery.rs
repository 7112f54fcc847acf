//! Messages, commits, signals and call keys among honest devices, with lost requests and restarts.

use std::time::Instant;

use stentor_proto::{method::messages, reason::Reason, v1};

use super::{CHAT, Peer, chat, epoch, message, texts};
use crate::{
    Error,
    groups::{MESSAGES_PER_EPOCH, OUT_OF_ORDER, WEEK_MS},
    pb,
    testing::{Fault, block_on},
};

#[test]
fn members_and_the_sender_read_a_message_that_the_server_cannot() {
    let (server, [mut ann, mut bob]) = chat(["ann", "bob"]);
    block_on(ann.device.send(v1::Send { client_id: "1".into(), ..message("a secret") })).unwrap();
    ann.restart();
    bob.send("an answer");
    bob.restart();
    for peer in [&ann, &bob] {
        assert_eq!(peer.read(), ["a secret", "an answer"]);
        assert_eq!(peer.warnings(), []);
    }
    let mut state = server.state();
    assert!(!format!("{:?}", state.requests).contains("a secret"));
    assert_eq!(state.conversation(CHAT).epoch, 1);
    assert!(state.conversation(CHAT).welcomes.values().all(|(.., waiting)| waiting.is_empty()));
}

#[test]
fn a_send_in_a_settled_group_is_one_request() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    ann.send("first");
    let before = server.state().requests.len();
    server.state().now_ms += 60_000;
    ann.send("second");
    assert_eq!(server.state().requests.len(), before + 1);
}

#[test]
fn a_late_joiner_reads_from_its_commit_and_a_removed_user_nothing_after_it() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let cat = Peer::new(&server, "cat");
    ann.send("before");
    server.state().conversation(CHAT).add("cat");
    ann.send("with all");
    assert_eq!(bob.read(), ["before", "with all"]);
    server.state().conversation(CHAT).remove("bob");
    cat.send("without bob");
    assert_eq!(cat.read(), ["with all", "without bob"]);
    assert_eq!(ann.read(), ["before", "with all", "without bob"]);
    // Bob gets the ciphertext from elsewhere.
    let leaked = server.state().conversation(CHAT).items("ann", 0);
    assert_eq!(texts(&block_on(bob.device.receive(CHAT, leaked)).unwrap()), ["before", "with all", "!NOT_A_MEMBER"]);
    assert!(!bob.host.rows.lock().keys().any(|key| key.contains("/m/")), "the MLS state is erased");
    server.state().conversation(CHAT).add("bob");
    ann.send("again");
    assert_eq!(bob.read(), ["before", "with all", "again"]);
    assert_eq!([ann.warnings(), bob.warnings(), cat.warnings()].concat(), []);
}

#[test]
fn devices_of_a_user_come_and_go_and_a_user_without_keys_is_left_out() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    server.state().conversation(CHAT).add("keyless");
    ann.send("one");
    let laptop = bob.sibling("laptop");
    ann.send("two");
    assert_eq!(laptop.read(), ["!NOT_A_MEMBER", "two"]);
    server.state().remove_device("bob", "phone");
    let members = ann.members();
    let devices = Vec::from_iter(members.members.iter().map(|member| format!("{}/{}", member.user, member.device)));
    assert_eq!(devices, ["ann/phone", "bob/laptop"]);
    assert_eq!(members.left_out, ["keyless"]);
}

#[test]
fn a_stream_that_skips_is_filled_from_the_history() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    assert_eq!(bob.read(), ["one"]);
    server.state().conversation(CHAT).add("cat");
    ann.send("two");
    ann.send("three");
    let last = Vec::from_iter(bob.stream().pop());
    assert_eq!(texts(&block_on(bob.device.receive(CHAT, last)).unwrap()), ["three"]);
    assert_eq!(bob.read(), ["one", "two", "three"]);
}

#[test]
fn a_send_arrives_once_whatever_becomes_of_its_first_attempt() {
    for method in ["/Send", "/Commit"] {
        for fault in [Fault::LoseRequest, Fault::LoseResponse, Fault::Delay] {
            for overtaken in [false, true] {
                let (server, [mut ann, bob]) = chat(["ann", "bob"]);
                ann.send("one");
                server.state().conversation(CHAT).add("cat");
                server.state().faults.push((method, fault));
                assert!(matches!(ann.try_send("two"), Err(Error::Lost(_))));
                if overtaken {
                    server.state().conversation(CHAT).add("dan");
                    bob.members();
                }
                ann.read();
                ann.restart();
                let seq = ann.send("two");
                server.deliver_delayed();
                assert_eq!([ann.read(), bob.read()], [["one", "two"]; 2], "{method} {fault:?} {overtaken}");
                ann.restart();
                assert_eq!(ann.try_send("two").map(|sent| (sent.seq, sent.repeat)), Ok((seq, true)));
            }
        }
    }
}

#[test]
fn a_client_id_is_not_reused_for_another_text() {
    let (_server, [ann, _bob]) = chat(["ann", "bob"]);
    ann.send("one");
    for _ in 0..2 {
        let other = block_on(ann.device.send(v1::Send { text: "other".into(), ..message("one") }));
        assert!(other.unwrap_err().is(Reason::ClientIdReused));
        ann.read();
    }
}

#[test]
fn nothing_leaves_and_nothing_is_lost_when_a_write_fails() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    assert_eq!(bob.read(), ["one"]);
    let sends = server.count("/Send");
    *ann.host.failing_writes.lock() = 1;
    assert!(matches!(ann.try_send("two"), Err(Error::Storage(_))));
    assert_eq!(server.count("/Send"), sends);
    ann.send("two");
    *bob.host.failing_writes.lock() = 1;
    assert!(matches!(block_on(bob.device.receive(CHAT, bob.stream())), Err(Error::Storage(_))));
    assert_eq!(bob.read(), ["one", "two"]);
}

#[test]
fn a_retry_far_behind_later_sends_is_encrypted_again() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    for later in [OUT_OF_ORDER - 2, OUT_OF_ORDER + 1] {
        let late = format!("late by {later}");
        server.state().faults.push(("/Send", Fault::LoseRequest));
        ann.try_send(&late).unwrap_err();
        for n in 0..later {
            ann.send(&format!("{later} {n}"));
        }
        ann.send(&late);
        assert_eq!(bob.read().last(), Some(&late));
    }
    assert_eq!(epoch(&server), 2);
}

#[test]
fn the_plaintext_of_a_deleted_or_refused_send_leaves_the_store() {
    let (_server, [ann, _bob]) = chat(["ann", "bob"]);
    let send = |client_id: &str, reply_to| {
        block_on(ann.device.send(v1::Send { client_id: client_id.into(), reply_to, ..message("regretted") }))
    };
    let seq = send("1", 0).unwrap().seq;
    assert!(ann.host.holds("regretted"));
    ann.call::<messages::Delete>(v1::DeleteRequest { conversation: CHAT.into(), seq, ..<_>::default() }).unwrap();
    assert!(ann.read().is_empty());
    assert!(send("2", 99).unwrap_err().is(Reason::UnknownEvent));
    assert!(!ann.host.holds("regretted"));
}

#[test]
fn a_device_without_a_stream_erases_its_vanished_message() {
    let (server, [mut ann, _bob]) = chat(["ann", "bob"]);
    block_on(ann.device.send(v1::Send { client_id: "1".into(), vanish_after_ms: 60_000, ..message("fleeting") }))
        .unwrap();
    ann.restart();
    for kept in [true, false] {
        block_on(ann.device.maintain(pb::MaintainRequest { online: true, ..<_>::default() })).unwrap();
        assert_eq!(ann.host.holds("fleeting"), kept);
        server.state().now_ms += 61_000;
    }
    assert!(!ann.host.rows.lock().keys().any(|key| key.starts_with("g/u/")));
}

#[test]
fn a_device_that_only_reads_replaces_its_key_within_two_months() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    for (weeks, expected) in [(0, 1), (4, 1), (5, 2), (0, 2)] {
        server.state().now_ms += weeks * WEEK_MS;
        bob.read();
        assert_eq!(epoch(&server), expected);
    }
    assert_eq!(ann.read(), ["one"]);
}

#[test]
#[ignore = "makes the keys of 502 devices; `make encryption-test` runs it"]
fn a_full_group_leaves_further_devices_out_and_makes_room_for_a_first_one() {
    let (server, [ann]) = chat(["ann"]);
    let mut peers = Vec::new();
    for user in (0..498).map(|number| format!("u{number:03}")) {
        peers.push(Peer::new(&server, &user));
        server.state().conversation(CHAT).add(&user);
    }
    let second = peers[0].sibling("laptop");
    ann.send("one");
    let third = peers[1].sibling("laptop");
    ann.send("two");
    assert_eq!(second.read(), ["one", "two"]);
    assert_eq!(third.read(), ["!NOT_A_MEMBER"; 2]);
    assert!(third.try_send("no room").unwrap_err().is(Reason::TooManyDevices));
    let last = Peer::new(&server, "last");
    server.state().conversation(CHAT).add("last");
    last.send("three");
    assert_eq!(second.read(), ["one", "two", "!NOT_A_MEMBER"]);
    let members = ann.members();
    assert_eq!((members.members.len(), members.left_out.len()), (500, 0));
}

#[test]
#[ignore = "a measurement; `make encryption-test` runs it"]
fn a_send_computes_for_less_than_2_ms() {
    let (server, [ann]) = chat(["ann"]);
    let mut devices = 1;
    for size in [2, 100, 500] {
        for user in (devices..size).map(|number| format!("u{number}")) {
            Peer::new(&server, &user);
            server.state().conversation(CHAT).add(&user);
        }
        devices = size;
        let timed = |number| {
            let (send, began) =
                (v1::Send { text: "x".repeat(100), ..message(&format!("{size} {number}")) }, Instant::now());
            block_on(ann.device.send(send)).unwrap();
            began.elapsed()
        };
        let mut times = Vec::from_iter((0..300).map(timed));
        times.sort();
        println!("{size} devices: a send computes for {:.2?}", times[150]);
        assert!(times[150].as_millis() < 2);
    }
}

#[test]
fn a_sender_commits_after_500_messages_and_after_a_week() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    for n in 0..MESSAGES_PER_EPOCH {
        ann.send(&n.to_string());
    }
    assert_eq!(epoch(&server), 1);
    // Bob skips all but the last.
    let mut state = server.state();
    let last = state.conversation(CHAT).head;
    state.conversation(CHAT).events.retain(|&seq, _| seq <= 2 || seq == last);
    drop(state);
    assert_eq!(bob.read(), ["499"]);
    ann.send("500");
    assert_eq!(epoch(&server), 2);
    server.state().now_ms += WEEK_MS;
    bob.send("a week later");
    assert_eq!(epoch(&server), 3);
    assert!(ann.host.rows.lock().keys().filter(|key| key.starts_with("g/")).count() < 220);
}

#[test]
fn a_signal_is_read_in_its_epoch_and_the_next_and_only_as_its_senders() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    let plain = pb::DeviceSignal { content_type: "text/sdp".into(), body: "an offer".into(), ..<_>::default() };
    let sealed =
        ann.with_group(async |group, it| group.encrypt_signal(&it.context, &it.identity, plain).await).unwrap();
    assert!(!format!("{sealed:?}").contains("offer") && !format!("{sealed:?}").contains("sdp"));
    let open = |user: &str, body: &[u8]| {
        let signal = pb::DeviceSignal {
            user: user.into(),
            device: "phone".into(),
            body: body.to_vec().into(),
            ..<_>::default()
        };
        let result = bob.with_group(async |group, it| group.decrypt_signal(&it.context, &it.identity, signal).await);
        result.map(|signal| signal.body).map_err(|error| error.to_string())
    };
    assert_eq!(open("ann", &sealed.body).unwrap(), "an offer");
    assert!(open("cat", &sealed.body).unwrap_err().ends_with("FORGED"));
    for length in 0..sealed.body.len() {
        assert!(open("ann", &sealed.body[..length]).unwrap_err().ends_with("INVALID"));
    }
    for (user, readable) in [("dan", true), ("eve", false)] {
        server.state().conversation(CHAT).add(user);
        cat.send(user);
        bob.read();
        assert_eq!(open("ann", &sealed.body).is_ok(), readable);
    }
}

#[test]
fn members_share_a_call_key_that_changes_when_somebody_leaves() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    let key =
        |peer: &Peer, call| peer.with_group(async |group, it| group.call_key(&it.context, &it.identity, call).await);
    let first = key(&ann, 7).unwrap();
    assert_eq!(key(&cat, 7).unwrap(), first);
    assert_ne!(key(&cat, 8).unwrap().key, first.key);
    server.state().conversation(CHAT).remove("cat");
    let second = key(&bob, 7).unwrap();
    assert!(second.epoch == first.epoch + 1 && second.key != first.key);
    assert_eq!(key(&ann, 7).unwrap(), second);
    assert!(key(&cat, 7).unwrap_err().is(Reason::NotAParticipant));
    assert!(ann.host.notices.lock().contains(&pb::notice::Notice::NewEpoch(CHAT.into())));
}
