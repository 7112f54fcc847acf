//! Messages reach those who may read them, and count as delivered only then.

use prost::Message;
use stentor_proto::{method::messages, v1};

use super::{is_delivered, served, with_newcomer};
use crate::{
    context::prefix,
    groups::tests::{CHAT, Peer, chat, message},
    identity::DAY_MS,
    pb::{WaitingCause, WarningKind},
    resend::budget::BYTES_PER_MINUTE,
    rows::GroupState,
    testing::{Server, block_on},
    vault,
};

const WAITS: &str = "!NOT_A_MEMBER";

#[test]
fn a_newcomer_reads_the_first_message_without_meeting_its_sender() {
    let (server, ann) = with_newcomer();
    let seq = ann.send("code");
    assert_eq!(ann.waiting(seq), [("bob".into(), WaitingCause::NoDevice)]);
    let bob = Peer::new(&server, "bob");
    assert_eq!(bob.visit(), [WAITS]);
    assert_eq!(ann.waiting(seq), [("bob".into(), WaitingCause::Resend)]);
    let later = ann.send("later");
    assert_eq!(bob.visit(), [WAITS, "later"]);
    assert_eq!([seq, later].map(|seq| is_delivered(&server, "bob", seq)), [false, true]);
    ann.visit();
    assert_eq!(bob.visit(), ["code", "later"]);
    assert!(is_delivered(&server, "bob", seq) && ann.waiting(seq).is_empty());
    assert!(server.state().conversation(CHAT).resend_requests.is_empty());
    assert_eq!((served(&server, "bob"), ann.warnings()), (vec![seq], Vec::new()));
    assert!(bob.host.rows.lock().keys().all(|key| !key.starts_with(['n', 'y', 'z'])), "nothing is left to do");
}

#[test]
fn a_request_is_served_once_and_a_quiet_device_asks_for_nothing() {
    let (server, ann) = with_newcomer();
    let seq = ann.send("code");
    let bob = Peer::new(&server, "bob");
    bob.visit();
    for _ in 0..3 {
        server.state().notify("ann", CHAT);
        ann.visit();
    }
    assert_eq!(served(&server, "bob"), [seq]);
    bob.visit();
    let writes = || ["/AskResend", "/ReportMissing", "/PutCopies"].map(|method| server.count(method));
    let before = writes();
    server.state().now_ms += 2 * DAY_MS;
    ann.send("more");
    assert_eq!([bob.visit(), ann.visit()], [["code", "more"]; 2]);
    assert_eq!(writes(), before);
}

#[test]
fn a_store_without_an_index_of_missing_messages_asks_for_them() {
    let (server, ann) = with_newcomer();
    ann.send("code");
    let mut bob = Peer::new(&server, "bob");
    assert_eq!(bob.visit(), [WAITS]);
    // As 0.3.0 has left it.
    server.state().conversation(CHAT).resend_requests.clear();
    let mut rows = bob.host.rows.lock();
    rows.retain(|key, _| !key.starts_with(['n', 'y', 'z']) && key != vault::CHECKED);
    let stored = rows.get_mut(&(prefix("g", CHAT) + "s")).unwrap();
    let state = GroupState { unscanned_seq: None, ..GroupState::decode(&stored[..]).unwrap() };
    *stored = state.encode_to_vec().into();
    drop(rows);
    bob.restart();
    bob.visit();
    ann.visit();
    assert_eq!(bob.visit(), ["code"]);
}

#[test]
fn a_user_who_asks_again_and_again_gets_a_share_of_the_senders_rate() {
    let server = Server::new();
    let ann = Peer::new(&server, "ann");
    server.state().create(CHAT, &["ann", "bob", "cat"], true);
    let send = v1::Send { text: "x".repeat(BYTES_PER_MINUTE / 20), ..message("long") };
    let seq = block_on(ann.device.send(send)).unwrap().seq;
    let [bob, cat] = ["bob", "cat"].map(|user| Peer::new(&server, user));
    for _ in 0..25 {
        bob.ask_for_everything(&["ann"]).unwrap();
        ann.visit();
    }
    cat.visit();
    ann.visit();
    assert_eq!((served(&server, "bob").len(), served(&server, "cat")), (20, vec![seq]));
    server.state().now_ms += 60_000;
    ann.visit();
    assert_eq!(served(&server, "bob"), [seq]);
}

#[test]
fn members_with_a_welcome_cause_no_request_and_no_report() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    assert_eq!([bob.visit(), ann.visit()], [["one"]; 2]);
    assert_eq!(["/AskResend", "/ReportMissing", "/GetCopies"].map(|method| server.count(method)), [0; 3]);
}

#[test]
fn both_sides_can_sign_out_with_a_recovery_key() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let keys = [ann.recovery_key().unwrap(), bob.recovery_key().unwrap()];
    bob.sign_out().unwrap();
    ann.send("by night");
    ann.sign_out().unwrap();
    let [ann, bob] = ["ann", "bob"].map(|user| Peer::open(&server, user, "laptop"));
    bob.recover(&keys[1]).unwrap();
    assert_eq!(bob.visit(), [WAITS]);
    ann.recover(&keys[0]).unwrap();
    ann.visit();
    assert_eq!((bob.visit(), ann.questions()), (vec!["by night".to_owned()], Vec::new()));
}

#[test]
fn another_device_of_the_sender_serves_the_newcomer() {
    let (server, phone) = with_newcomer();
    let laptop = phone.sibling("laptop");
    phone.send("code");
    server.state().remove_device("ann", "phone");
    let bob = Peer::new(&server, "bob");
    bob.visit();
    laptop.visit();
    assert_eq!(bob.visit(), ["code"]);
}

#[test]
fn a_sender_who_has_left_still_serves() {
    let (server, ann) = with_newcomer();
    ann.send("code");
    ann.visit();
    server.state().conversation(CHAT).remove("ann");
    let bob = Peer::new(&server, "bob");
    bob.visit();
    ann.visit();
    assert_eq!(bob.visit(), ["code"]);
}

#[test]
fn a_device_that_awaits_approval_confirms_only_what_another_one_reads() {
    let (server, [ann, phone]) = chat(["ann", "bob"]);
    let browser = Peer::open(&server, "bob", "browser");
    let seq = ann.send("one");
    assert_eq!(browser.visit(), ["!NOT_APPROVED"]);
    assert!(!is_delivered(&server, "bob", seq) && server.count("/AskResend") == 0);
    assert_eq!(phone.visit(), ["one"]);
    assert!(is_delivered(&server, "bob", seq));
    browser.visit();
    assert!(is_delivered(&server, "bob", seq));
}

#[test]
fn edits_and_reactions_come_with_their_message() {
    let (server, ann) = with_newcomer();
    let (conversation, seq) = (String::from(CHAT), ann.send("tpyo"));
    let edit = v1::EditRequest { conversation: conversation.clone(), seq, text: "typo".into(), ..<_>::default() };
    let edited_seq = ann.call::<messages::Edit>(edit).unwrap().seq;
    let react = v1::ReactRequest { conversation: conversation.clone(), seq, reaction: "+".into(), ..<_>::default() };
    ann.call::<messages::React>(react).unwrap();
    let bob = Peer::new(&server, "bob");
    bob.visit();
    ann.visit();
    bob.visit();
    let page = bob.call::<messages::History>(v1::HistoryRequest { conversation, ..<_>::default() }).unwrap();
    assert_eq!((page.related[0].edited_seq, page.related[0].reactions[0].count), (edited_seq, 1));
    let entry = block_on(vault::entry(&bob.device.context, CHAT, seq)).unwrap().unwrap();
    assert_eq!(entry.edited_seq, edited_seq, "search finds the edit");
}

#[test]
fn a_long_backlog_arrives_in_one_round() {
    let (server, ann) = with_newcomer();
    let texts = Vec::from_iter((0..1_100).map(|no| format!("m{no}")));
    let seqs = Vec::from_iter(texts.iter().map(|text| ann.send(text)));
    let bob = Peer::new(&server, "bob");
    bob.visit();
    assert!(seqs.iter().all(|&seq| !is_delivered(&server, "bob", seq)));
    ann.visit();
    assert_eq!(bob.visit(), texts);
    assert!(seqs.iter().all(|&seq| is_delivered(&server, "bob", seq)));
}

#[test]
fn own_vanishing_messages_and_drafts_count_as_unarchived() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("lasting");
    block_on(ann.device.send(v1::Send { vanish_after_ms: DAY_MS, ..message("brief") })).unwrap();
    block_on(vault::set_draft(&bob.device.context, CHAT, "half a".into())).unwrap();
    let count = |peer: &Peer| {
        peer.visit();
        let counts = block_on(peer.device.count_unarchived()).unwrap();
        (counts.drafts, counts.vanishing)
    };
    assert_eq!([count(&ann), count(&bob)], [(0, 1), (1, 0)]);
    server.state().now_ms += 2 * DAY_MS;
    assert_eq!(count(&ann), (0, 0));
}

#[test]
fn a_removed_sender_keeps_a_message_that_it_has_not_read_back() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ann.send("one");
    bob.send("last words");
    server.state().conversation(CHAT).remove("bob");
    server.state().now_ms += 10 * DAY_MS;
    bob.visit();
    assert_eq!(block_on(bob.device.count_unarchived()).unwrap().drafts, 1, "a sign-out must ask first");
    server.state().conversation(CHAT).add("bob");
    assert_eq!(bob.visit(), ["one", "last words"]);
}

#[test]
fn deleted_and_vanished_messages_are_not_served_and_no_longer_wait() {
    let (server, ann) = with_newcomer();
    let [early, late, kept] = ["early", "late", "kept"].map(|text| ann.send(text));
    let vanishing = block_on(ann.device.send(v1::Send { vanish_after_ms: 5_000, ..message("brief") })).unwrap().seq;
    let bob = Peer::new(&server, "bob");
    bob.visit();
    let delete = |seq| {
        let request = v1::DeleteRequest { conversation: CHAT.into(), seq, ..<_>::default() };
        server.state().delete(&bob.host.caller, request).unwrap();
    };
    delete(early);
    server.state().now_ms += 5_000;
    ann.visit();
    assert_eq!(served(&server, "bob"), [late, kept]);
    delete(late);
    assert_eq!(bob.visit(), ["kept", ""]);
    assert!(!bob.host.holds("late") && [early, late, vanishing].iter().all(|&seq| is_delivered(&server, "bob", seq)));
}

#[test]
fn expired_commits_lead_to_the_messages_that_remain() {
    let (server, [ann, bob, _cat]) = chat(["ann", "bob", "cat"]);
    ann.send("one");
    bob.visit();
    for round in 0..3 {
        server.state().conversation(CHAT).remove("cat");
        ann.send(&format!("without {round}"));
        server.state().conversation(CHAT).add("cat");
        ann.send(&format!("with {round}"));
    }
    let seq = ann.send("fresh");
    server.state().conversation(CHAT).expire(seq);
    assert_eq!((bob.visit(), server.count("/AskResend")), (vec!["fresh".to_owned()], 0));
}

#[test]
fn a_request_that_a_restore_has_lost_is_made_again() {
    let (server, ann) = with_newcomer();
    ann.send("code");
    let bob = Peer::new(&server, "bob");
    bob.visit();
    ann.visit();
    server.state().conversation(CHAT).jump();
    assert_eq!(bob.visit(), [WAITS]);
    ann.visit();
    assert_eq!(bob.visit(), ["code"]);
}

#[test]
fn a_sender_who_was_back_only_between_a_restore_and_a_removal_is_read_with_a_warning() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    ann.send("one");
    let mut backup = server.state().conversation(CHAT).clone();
    server.state().conversation(CHAT).remove("cat");
    bob.visit();
    backup.jump();
    server.state().conversations.insert(CHAT.into(), backup);
    cat.send("back");
    server.state().conversation(CHAT).remove("cat");
    assert_eq!(bob.visit(), ["one", "back"]);
    assert_eq!(bob.warnings(), [(WarningKind::MemberReturned, "cat".into())]);
}

#[test]
fn history_survives_an_empty_cluster_and_another_log_under_its_id() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    ["one", "two", "three"].iter().for_each(|text| _ = ann.send(text));
    bob.visit();
    let mut backup = server.state().conversations.remove(CHAT).unwrap();
    server.state().now_ms += 2 * DAY_MS;
    bob.call::<messages::History>(v1::HistoryRequest { conversation: CHAT.into(), ..<_>::default() }).unwrap_err();
    bob.visit();
    server.state().create(CHAT, &["ann", "bob"], true);
    bob.send("meanwhile");
    assert_eq!(bob.visit(), ["meanwhile"]);
    backup.jump();
    server.state().conversations.insert(CHAT.into(), backup);
    assert_eq!(bob.visit(), ["one", "two", "three"]);
    assert_eq!(served(&server, "bob"), [0; 0]);
}

#[test]
fn messages_after_a_backup_survive_the_restore_of_an_older_one() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let backups = ["one", "two"].map(|text| {
        ann.send(text);
        server.state().conversation(CHAT).clone()
    });
    bob.visit();
    for (mut backup, expected) in backups.into_iter().zip([&["one"][..], &["one", "two"]]) {
        (0..expected.len()).for_each(|_| backup.jump());
        server.state().conversations.insert(CHAT.into(), backup);
        assert_eq!(bob.visit(), expected);
    }
}

#[test]
fn a_user_who_was_added_again_knows_of_the_participants_without_a_device() {
    let (server, phone) = with_newcomer();
    let laptop = phone.sibling("laptop");
    phone.send("before");
    server.state().conversation(CHAT).remove("ann");
    server.state().conversation(CHAT).add("cat");
    server.state().conversation(CHAT).add("ann");
    laptop.send("from the laptop");
    phone.send("from the phone");
    let bob = Peer::new(&server, "bob");
    bob.visit();
    phone.visit();
    assert_eq!(bob.visit(), ["before", "from the laptop", "from the phone"]);
}
