//! A server that lies: it slips devices in, and forges, moves or repeats events.

use bytes::Bytes;
use openmls::prelude::{
    BasicCredential, CredentialWithKey, KeyPackage, KeyPackageIn, MlsGroup, MlsMessageBodyIn, ProtocolVersion,
    tls_codec::Deserialize as _,
};
use prost::Message;
use stentor_proto::{
    record::Event,
    v1::{self, EventHeader, EventKind, Relation},
};

use super::{CHAT, Peer, chat, epoch};
use crate::{
    MLS_TYPE,
    groups::{commit::stage, config, parse, storage::Storage},
    identity::SUITE,
    pb::{self, WarningKind},
    testing::{Random, Server, block_on},
};

/// A device with keys that the user's real devices know nothing of.
struct Intruder {
    keys: Peer,
    storage: Storage,
    mls: MlsGroup,
}

impl Intruder {
    /// Joins by an external commit, with its own credential or with `credential`.
    fn join(server: &Server, user: &str, credential: Option<Vec<u8>>) -> Self {
        let keys = Peer::open(&Server::new(), user, "bug");
        let (context, storage) = (&keys.device.context, Storage::default());
        let own = block_on(keys.device.identity.own(context)).unwrap();
        let credential = credential.map_or(own.credential.credential.clone(), |it| BasicCredential::new(it).into());
        let credential = CredentialWithKey { credential, ..own.credential.clone() };
        let mut state = server.state();
        let conversation = state.conversation(CHAT);
        let MlsMessageBodyIn::GroupInfo(info) = parse(&conversation.group_info).unwrap().extract() else { panic!() };
        let provider = storage.with(&context.crypto);
        let builder =
            MlsGroup::external_commit_builder().with_config(config()).build_group(&provider, info, credential);
        let builder = builder.unwrap().load_psks(&storage).unwrap();
        let built = builder.build(&context.crypto, &context.crypto, &own.signer, |_| true).unwrap();
        let (mls, bundle) = built.finalize(&provider).unwrap();
        let commit = v1::CommitEvent { message: bundle.commit().to_bytes().unwrap().into(), ..<_>::default() };
        conversation.epoch += 1;
        conversation
            .append(EventHeader { relation: Relation::Commit.into(), ..<_>::default() }, commit.encode_to_vec().into());
        Self { keys, storage, mls }
    }

    fn send(&mut self, server: &Server, user: &str, device: &str) {
        let context = &self.keys.device.context;
        let own = block_on(self.keys.device.identity.own(context)).unwrap();
        let payload = pb::Payload { body: "trust me".into(), ..<_>::default() }.encode_to_vec();
        let message = self.mls.create_message(&self.storage.with(&context.crypto), &own.signer, &payload).unwrap();
        append(server, user, device, MLS_TYPE, message.to_bytes().unwrap().into());
    }
}

fn append(server: &Server, user: &str, device: &str, content_type: &'static str, body: Bytes) {
    let header = EventHeader {
        kind: EventKind::Message.into(),
        sender: user.to_owned().into(),
        device: device.to_owned().into(),
        content_type: content_type.into(),
        ..<_>::default()
    };
    server.state().conversation(CHAT).append(header, body);
}

fn change(server: &Server, seq: u64, change: impl FnOnce(&mut Event)) {
    change(server.state().conversation(CHAT).events.get_mut(&seq).unwrap());
}

#[test]
fn a_device_that_is_slipped_in_is_flagged_not_believed_and_removed_before_the_next_message() {
    let (unapproved, unknown) = (WarningKind::UnapprovedDevice, WarningKind::UnknownMember);
    for case in 0..4 {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        ann.send("one");
        bob.read();
        let real = block_on(bob.device.identity.own(&bob.device.context)).unwrap();
        let real = real.credential.credential.serialized_content().to_vec();
        let (user, device, credential, warning) = match case {
            0 => ("bob", "bug", None, (unapproved, "bob")),
            1 => ("bob", "phone", Some(real), (unapproved, "bob")),
            2 => ("eve", "bug", None, (unknown, "")),
            _ => ("eve", "bug", Some(b"short".to_vec()), (unknown, "")),
        };
        Intruder::join(&server, user, credential).send(&server, user, device);
        for peer in [&ann, &bob] {
            assert_eq!(peer.read(), ["one", "!FORGED"], "{case}");
            assert_eq!(peer.warnings(), [(warning.0, warning.1.into())], "{case}");
        }
        assert_eq!(ann.members().members.iter().filter(|member| member.warning() == warning.0).count(), 1);
        ann.send("two");
        assert_eq!((epoch(&server), bob.members().members.len()), (3, 2), "{case}");
        assert_eq!(bob.read(), ["one", "!FORGED", "two"]);
    }
}

#[test]
fn a_device_that_is_slipped_in_is_not_taken_for_one_with_an_earlier_key() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    bob.send("one");
    // Ann has not seen any key of bob, whose own device is in the group.
    Intruder::join(&server, "bob", None).send(&server, "bob", "bug");
    assert_eq!(ann.read(), ["one", "!FORGED"]);
    assert_eq!(ann.warnings(), [(WarningKind::UnapprovedDevice, "bob".into())]);

    // Cat has no device in the group yet, and the message is later than her pin.
    let _cat = Peer::new(&server, "cat");
    let number = pb::GetSafetyNumberRequest { user: "cat".into() };
    block_on(ann.device.identity.get_safety_number(&ann.device.context, number)).unwrap();
    ann.send("two");
    server.state().conversation(CHAT).add("cat");
    let mut intruder = Intruder::join(&server, "cat", None);
    intruder.send(&server, "cat", "bug");
    let (seq, now_ms) = {
        let mut state = server.state();
        state.now_ms += 3_600_000;
        (state.conversation(CHAT).head, state.now_ms)
    };
    change(&server, seq, |event| event.header.stamp_ms = now_ms);
    assert_eq!(ann.read().last().unwrap(), "!FORGED");
    // A server that dates it back gets what a change of the key would get.
    intruder.send(&server, "cat", "bug");
    ann.read();
    assert_eq!(
        ann.warnings()[1..],
        [WarningKind::UnapprovedDevice, WarningKind::KeyChanged].map(|it| (it, "cat".into()))
    );
}

#[test]
fn a_listed_device_that_its_user_has_not_signed_gets_no_welcome() {
    let (server, [ann, _bob]) = chat(["ann", "bob"]);
    let elsewhere = Server::new();
    let bug = Peer::open(&elsewhere, "bob", "bug");
    block_on(bug.device.identity.own(&bug.device.context)).unwrap();
    let listed = elsewhere.state().users["bob"].devices[0].clone();
    server.state().users.get_mut("bob").unwrap().devices.push(listed);
    ann.send("one");
    assert_eq!(server.state().conversation(CHAT).welcomes[&1].2.len(), 1);
    assert_eq!(ann.warnings(), [(WarningKind::UnapprovedDevice, "bob".into())]);
}

#[test]
fn a_removal_is_committed_although_the_server_does_not_ask_for_it() {
    let (server, [mut ann, _bob, _cat]) = chat(["ann", "bob", "cat"]);
    ann.send("one");
    let mut state = server.state();
    let conversation = state.conversation(CHAT);
    conversation.remove("cat");
    conversation.committed_changes = conversation.changes;
    drop(state);
    ann.read();
    ann.restart();
    ann.send("two");
    assert_eq!((epoch(&server), ann.members().members.len()), (2, 2));
}

#[test]
fn a_removed_user_cannot_speak_before_the_next_commit() {
    for was_restored in [false, true] {
        let (server, [ann, bob]) = chat(["ann", "bob"]);
        ann.send("one");
        if was_restored {
            server.state().conversation(CHAT).jump();
        }
        let seq = bob.send("late");
        let mut state = server.state();
        let conversation = state.conversation(CHAT);
        let late = conversation.events.remove(&seq).unwrap();
        conversation.remove("bob");
        conversation.append(late.header, late.body);
        drop(state);
        assert_eq!(ann.read(), ["one", "!FORGED"], "restored before the removal: {was_restored}");
    }
}

#[test]
fn a_message_that_is_moved_repeated_or_plain_is_shown_as_such_and_blocks_nothing() {
    let (server, [ann, bob, _cat]) = chat(["ann", "bob", "cat"]);
    let first = ann.send("one");
    change(&server, ann.send("of another"), |event| event.header.sender = "cat".into());
    change(&server, ann.send("no reply"), |event| {
        (event.header.relation, event.header.about_seq) = (Relation::Reply.into(), first);
    });
    let again = server.state().conversation(CHAT).events[&first].body.clone();
    append(&server, "ann", "phone", MLS_TYPE, again);
    append(&server, "ann", "phone", "text/plain", "plain".into());
    ann.send("two");
    assert_eq!(bob.read(), ["one", "!FORGED", "!FORGED", "!INVALID", "!NOT_ENCRYPTED", "two"]);
}

#[test]
fn damaged_ciphertext_does_not_use_up_the_key_of_the_real_message() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    let seq = ann.send("one");
    let real = server.state().conversation(CHAT).events.remove(&seq).unwrap().body;
    let mut random = Random(1);
    for at in 0..real.len() {
        let mut flipped = real.to_vec();
        flipped[at] ^= 1 << random.below(8);
        append(&server, "ann", "phone", MLS_TYPE, flipped.into());
        append(&server, "ann", "phone", MLS_TYPE, real.slice(..at));
    }
    append(&server, "ann", "phone", MLS_TYPE, real.clone());
    let mut read = bob.read();
    assert_eq!(read.pop().unwrap(), "one");
    assert_eq!(read, vec!["!INVALID"; 2 * real.len()]);
}

#[test]
fn an_old_welcome_does_not_take_a_device_back() {
    let (server, [ann, bob]) = chat(["ann", "bob"]);
    server.state().users.get_mut("bob").unwrap().devices[0].packages.clear();
    let seq = ann.send("one");
    let (welcome, old) = {
        let mut state = server.state();
        let conversation = state.conversation(CHAT);
        (conversation.welcomes[&1].clone(), [seq - 1, seq].map(|seq| conversation.events[&seq].clone()))
    };
    assert_eq!(bob.read(), ["one"]);
    let mut state = server.state();
    let conversation = state.conversation(CHAT);
    conversation.epoch = 2;
    conversation.welcomes.insert(2, welcome);
    for event in old {
        conversation.append(event.header, event.body);
    }
    drop(state);
    assert_eq!(bob.read(), ["one", "!MISSED_COMMIT"]);
}

#[test]
fn a_key_package_that_spoils_a_commit_is_left_out() {
    let (server, [ann, ..]) = chat(["ann", "bob", "cat"]);
    let (context, storage) = (&ann.device.context, Storage::default());
    let own = block_on(ann.device.identity.own(context)).unwrap();
    let package = |user: &str| -> KeyPackage {
        let bytes = server.state().users[user].devices[0].last_resort.clone();
        KeyPackageIn::tls_deserialize_exact(bytes).unwrap().validate(&context.crypto, ProtocolVersion::Mls10).unwrap()
    };
    let provider = storage.with(&context.crypto);
    let mut mls = MlsGroup::builder().ciphersuite(SUITE).build(&provider, &own.signer, own.credential.clone()).unwrap();
    // The second has the signature key of the committer.
    let packages = vec![([1; 16], package("bob")), ([2; 16], package("ann")), ([3; 16], package("cat"))];
    let (_, added) = stage(context, &mut mls, &storage, &own, &[], packages).unwrap();
    assert_eq!(added, [&[1; 16][..], &[3; 16][..]]);
}
