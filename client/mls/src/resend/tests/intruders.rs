//! Those who may not read a message get nothing by asking, also with the server's help.

use stentor_proto::v1;

use super::{Recipient, served, with_newcomer};
use crate::{
    groups::tests::{CHAT, Peer, chat},
    pb::{self, WaitingCause},
    testing::{Server, block_on},
};

const NOTHING: [u64; 0] = [];

/// What ann's device sends when this one asks for everything.
fn gets(asking: &Peer, ann: &Peer) -> Vec<u64> {
    ann.server.state().is_dishonest = true;
    asking.ask_for_everything(&["ann"]).unwrap();
    ann.visit();
    served(&ann.server, &asking.host.caller.user)
}

/// The server puts a key of its own in place of a user's, and has a device for it.
fn impostor(server: &Server, user: &str) -> Peer {
    server.state().users.remove(user);
    Peer::new(server, user)
}

#[test]
fn a_late_joiner_gets_only_what_was_sent_during_its_stays() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    let (cat, before) = (Peer::new(&server, "cat"), ann.send("before"));
    server.state().conversation(CHAT).add("cat");
    let first = ann.send("first stay");
    let edit = v1::EditRequest { conversation: CHAT.into(), seq: before, text: "before!".into(), ..<_>::default() };
    ann.call::<stentor_proto::method::messages::Edit>(edit).unwrap();
    server.state().conversation(CHAT).remove("cat");
    ann.send("away");
    assert_eq!(gets(&cat, &ann), NOTHING, "a removed user gets nothing at all");
    server.state().conversation(CHAT).add("cat");
    let second = ann.send("second stay");
    assert_eq!(gets(&cat, &ann), [first, second]);
    ann.trust("cat", true).unwrap();
    assert_eq!(gets(&cat, &ann), [first, second], "consent is about keys, not about participants");
}

#[test]
fn a_sibling_that_reads_late_does_not_take_the_servers_present_list() {
    let (server, [phone, _bob]) = chat(["ann", "bob"]);
    let laptop = phone.sibling("laptop");
    phone.send("secret");
    server.state().conversation(CHAT).stays.insert("eve".into(), Vec::from_iter(Some(1..=u64::MAX)));
    assert_eq!(gets(&Peer::new(&server, "eve"), &laptop), NOTHING);
    assert!(laptop.host.holds("secret"));
}

#[test]
fn a_device_that_its_user_has_not_signed_gets_nothing() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    ann.send("secret");
    let real = server.state().users["bob"].clone();
    let slipped = impostor(&server, "bob");
    slipped.ask_for_everything(&["ann"]).unwrap();
    let devices = server.state().users["bob"].devices.clone();
    // Under bob's key with a false signature, and under the name and key of bob's own device.
    for devices in [devices, real.devices.clone()] {
        server.state().users.insert("bob".into(), crate::testing::User { devices, ..real.clone() });
        server.state().notify("ann", CHAT);
        ann.visit();
        assert_eq!((served(&server, "bob"), ann.questions()), (Vec::new(), Vec::new()));
    }
}

#[test]
fn a_key_that_the_server_gives_the_senders_own_user_gets_nothing() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    ann.send("secret");
    server.state().users.remove("ann");
    let slipped = Peer::open(&server, "ann", "slipped");
    block_on(slipped.device.identity.own(&slipped.device.context)).unwrap();
    assert_eq!(gets(&slipped, &ann), NOTHING);
}

#[test]
fn a_changed_key_needs_consent_each_time() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    let seq = ann.send("secret");
    let new = impostor(&server, "bob");
    new.visit();
    ann.visit();
    assert_eq!((served(&server, "bob"), ann.questions()), (Vec::new(), vec!["bob".into()]));
    assert_eq!(ann.waiting(seq), [("bob".into(), WaitingCause::KeyChanged)]);
    ann.trust("bob", false).unwrap();
    ann.visit();
    assert_eq!(served(&server, "bob"), NOTHING, "accepting a key does not send the history");
    ann.trust("bob", true).unwrap();
    ann.visit();
    assert_eq!((new.visit(), ann.questions()), (vec!["secret".to_owned()], Vec::new()));
    served(&server, "bob");
    assert_eq!(gets(&impostor(&server, "bob"), &ann), NOTHING);
    assert_eq!(ann.questions(), ["bob"]);
}

#[test]
fn only_the_first_key_of_a_newcomer_is_served() {
    let (server, ann) = with_newcomer();
    let seq = ann.send("code");
    assert_eq!(gets(&Peer::new(&server, "bob"), &ann), [seq]);
    assert_eq!(gets(&impostor(&server, "bob"), &ann), NOTHING);
}

#[test]
fn a_signed_out_user_is_not_taken_for_one_without_a_key() {
    let (server, [ann, bob, cat]) = chat(["ann", "bob", "cat"]);
    bob.sign_out().unwrap();
    cat.send("cat commits");
    ann.send("secret");
    assert_eq!(gets(&impostor(&server, "bob"), &ann), NOTHING);
}

#[test]
fn a_replaced_key_that_the_server_brings_back_gets_nothing() {
    let (server, [ann, stolen]) = chat(["ann", "bob"]);
    ann.send("secret");
    let before = server.state().users["bob"].clone();
    impostor(&server, "bob");
    ann.trust("bob", false).unwrap();
    server.state().users.insert("bob".into(), before);
    assert_eq!(gets(&stolen, &ann), NOTHING);
}

#[test]
fn a_copy_counts_only_from_its_sender_and_for_its_seq() {
    let (server, ann) = with_newcomer();
    let cat = Peer::new(&server, "cat");
    let [first, second] = ["one", "two"].map(|text| ann.send(text));
    let bob = Peer::new(&server, "bob");
    bob.visit();
    let ask = server.state().conversation(CHAT).resend_requests[&bob.host.caller].ask.clone();
    let (user, device, key) = (String::from("bob"), String::from("phone"), ask.key);
    let request = v1::ResendRequest { user, device, key, signature: ask.signature, seqs: Vec::new() };
    let device_key = bob.device.identity.row().public_key.clone();
    for (by, sealed_seq, seq) in [(&cat, first, first), (&ann, first, second)] {
        let (context, payload) = (&by.device.context, pb::Payload { body: "forged".into(), ..<_>::default() });
        let own = block_on(by.device.identity.own(context)).unwrap();
        let recipient = Recipient::of(context, CHAT, &request, &device_key).unwrap();
        let copies =
            vec![v1::EventCopy { seq, sealed: recipient.seal(context, &own, sealed_seq, &payload).unwrap().unwrap() }];
        let v1::ResendRequest { user, device, key, .. } = request.clone();
        let put = v1::PutCopiesRequest { conversation: CHAT.into(), user, device, key, copies };
        server.state().put_copies(&by.host.caller, put).unwrap();
    }
    assert_eq!(bob.visit(), ["!NOT_A_MEMBER"; 2]);
    ann.visit();
    assert_eq!(bob.visit(), ["one", "two"]);
}

#[test]
fn a_deleted_message_that_the_archive_brings_later_is_not_served() {
    let (server, phone) = with_newcomer();
    let recovery_key = phone.recovery_key().unwrap();
    let (deleted, kept) = (phone.send("deleted"), phone.send("kept"));
    phone.sign_out().unwrap();
    let bob = Peer::new(&server, "bob");
    bob.visit();
    let request = v1::DeleteRequest { conversation: CHAT.into(), seq: deleted, ..<_>::default() };
    server.state().delete(&phone.host.caller, request).unwrap();
    let laptop = Peer::open(&server, "ann", "laptop");
    laptop.visit();
    laptop.recover(&recovery_key).unwrap();
    assert_eq!(gets(&bob, &laptop), [kept]);
    assert!(!laptop.host.holds("deleted"));
}
