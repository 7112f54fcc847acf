//! The archive between the devices of one user.

use futures_util::future::join;
use stentor_proto::{reason::Reason, v1};

use crate::{
    identity::{
        DAY_MS,
        tests::{Phone, call, change, reason, stored},
    },
    ids,
    pb::{self, WarningKind},
    testing::{APP, Server, block_on},
    vault,
};

/// Ann's first device, and Bob, who writes to her.
fn start() -> (Server, Phone, Phone) {
    let server = Server::new();
    let [ann, bob] = ["ann", "bob"].map(|user| Phone::connected(&server, user, "a"));
    server.state().create("c", &["ann", "bob"], true);
    (server, ann, bob)
}

impl Phone {
    fn say(&self, text: &str) -> u64 {
        self.post(v1::Send { text: text.into(), ..<_>::default() })
    }

    fn post(&self, send: v1::Send) -> u64 {
        let client_id = self.device.context.client_id().unwrap();
        block_on(self.device.send(v1::Send { conversation: "c".into(), client_id, ..send })).unwrap().seq
    }

    fn follow(&self, server: &Server) {
        let items = server.state().conversation("c").items(&self.host.caller.user, 0);
        block_on(self.device.receive("c", items)).unwrap();
    }

    fn text(&self, seq: u64) -> Option<String> {
        let payload = block_on(vault::entry(&self.device.context, "c", seq)).unwrap()?.payload?;
        Some(String::from_utf8(payload.body.to_vec()).unwrap())
    }

    fn sync(&self) {
        call!(self, sync_archive, <_>::default()).unwrap();
    }

    fn recovered(server: &Server, device: &str, key: &str) -> Self {
        let phone = Self::new(server, "ann", device);
        phone.recover(key).unwrap();
        phone
    }
}

#[test]
fn an_approval_passes_history_and_trust_and_then_leaves_nothing() {
    let (server, ann, bob) = start();
    let old = bob.say("before the tablet");
    let vanishing = bob.post(v1::Send { text: "vanishing".into(), vanish_after_ms: DAY_MS, ..<_>::default() });
    ann.follow(&server);
    ann.trust("bob", &ann.number("bob").unwrap().number, true).unwrap();
    ann.connect();
    assert_eq!(server.count("/PutArchivePart"), 0);

    let tablet = Phone::new(&server, "ann", "tablet");
    ann.approve(&tablet.status().approval_code).unwrap();
    let meanwhile = bob.say("during the approval");
    ann.follow(&server);
    tablet.connect();
    assert_eq!([old, vanishing, meanwhile].map(|seq| tablet.text(seq).is_some()), [true, false, false]);
    assert!(tablet.device.identity.is_verified(&ids::user_id(APP, "bob")));
    for (_, data) in stored(&server, "ann").archive.values() {
        assert!(!String::from_utf8_lossy(data).contains("tablet"));
    }
    server.state().now_ms += 5000;
    for phone in [&ann, &tablet] {
        call!(phone, maintain, false).unwrap();
    }
    assert_eq!(tablet.text(meanwhile).unwrap(), "during the approval");

    server.state().now_ms += 8 * DAY_MS;
    ann.connect();
    tablet.connect();
    assert!(stored(&server, "ann").archive.is_empty());
    assert_eq!(ann.add(&server, "later").text(old).unwrap(), "before the tablet");
}

#[test]
fn the_archive_follows_messages_and_deletions() {
    let (server, ann, bob) = start();
    let key = ann.recovery_key();
    let long = "x".repeat(50_000);
    let seqs = Vec::from_iter((0..6).map(|_| bob.say(&long)));
    ann.follow(&server);
    let due_ms = ann.connect();
    assert_eq!(stored(&server, "ann").archive.len(), 3, "the pins, and two parts of history");
    let tablet = Phone::recovered(&server, "tablet", &key);
    assert!(seqs.iter().all(|&seq| tablet.text(seq).as_ref() == Some(&long)));

    for &seq in &seqs[..3] {
        let request = v1::DeleteRequest { conversation: "c".into(), seq, ..<_>::default() };
        server.state().delete(&bob.host.caller, request).unwrap();
    }
    ann.follow(&server);
    server.state().now_ms = due_ms;
    call!(ann, maintain, false).unwrap();
    assert!(stored(&server, "ann").archive.values().map(|(_, data)| data.len()).sum::<usize>() < 160_000);
    tablet.sync();
    assert_eq!(
        Vec::from_iter(seqs.iter().map(|&seq| tablet.text(seq).is_some())),
        [false, false, false, true, true, true]
    );

    let written = server.count("/PutArchivePart");
    for phone in [&ann, &tablet, &ann, &tablet] {
        phone.sync();
    }
    assert_eq!(server.count("/PutArchivePart"), written, "the devices have come to rest");
}

#[test]
fn a_deleted_conversation_leaves_the_archive_and_does_not_return_from_another_device() {
    let (server, ann, bob) = start();
    let (key, seq) = (ann.recovery_key(), bob.say("hush"));
    ann.follow(&server);
    ann.sync();
    let tablet = Phone::recovered(&server, "tablet", &key);
    let backup = server.state().conversations.remove("c").unwrap();
    let forget = |phone: &Phone| {
        let request = pb::ForgetRequest { conversation: "c".into(), before_seq: u64::MAX, seqs: Vec::new() };
        block_on(vault::forget(&phone.device.context, &request)).unwrap();
    };
    forget(&ann);
    // The tablet does not know yet, and replaces the part that is missing.
    for phone in [&ann, &tablet, &ann] {
        phone.sync();
    }
    assert!(!ann.host.holds("hush") && !Phone::recovered(&server, "third", &key).host.holds("hush"));

    server.state().conversations.insert("c".into(), backup);
    ann.follow(&server);
    tablet.sync();
    ann.sync();
    assert_eq!(ann.text(seq).unwrap(), "hush", "after a restore");
}

#[test]
fn devices_that_write_at_once_lose_nothing() {
    let (server, ann, bob) = start();
    let key = ann.recovery_key();
    let early = bob.say("only the first device has this");
    let tablet = Phone::recovered(&server, "tablet", &key);
    ann.follow(&server);
    server.state().remove_device("ann", "a");
    let late = bob.say("only the tablet has this");
    tablet.follow(&server);
    // Both read the archive before either writes.
    let write = async |phone: &Phone| {
        let Phone { device: crate::Device { context, identity, .. }, .. } = phone;
        let mut run = super::Run::new(context, identity, identity.secrets().unwrap()).await.unwrap();
        run.write().await.unwrap();
    };
    block_on(join(write(&ann), write(&tablet)));
    for phone in [&ann, &tablet, &ann] {
        phone.sync();
    }
    let third = Phone::recovered(&server, "third", &key);
    assert!(third.text(early).is_some() && third.text(late).is_some());
}

#[test]
fn lost_and_damaged_parts_are_written_again() {
    let (server, ann, bob) = start();
    let (key, seq) = (ann.recovery_key(), bob.say("kept"));
    ann.follow(&server);
    ann.sync();
    change(&server, "ann", |user| {
        let mut parts = Vec::from_iter(user.archive.values().cloned());
        user.archive.values_mut().for_each(|part| *part = parts.pop().unwrap());
    });
    assert_eq!(Phone::recovered(&server, "during", &key).text(seq), None, "swapped parts are ignored");
    ann.sync();
    assert_eq!(Phone::recovered(&server, "repaired", &key).text(seq).unwrap(), "kept");
    change(&server, "ann", |user| user.archive.clear());
    ann.connect();
    assert_eq!(Phone::recovered(&server, "restored", &key).text(seq).unwrap(), "kept");

    ann.replace_key();
    let key = ann.recovery_key();
    ann.connect();
    assert_eq!(Phone::recovered(&server, "replaced", &key).text(seq).unwrap(), "kept");
}

#[test]
fn a_full_archive_warns_and_stops_no_approval() {
    let (server, mut ann, bob) = start();
    let seq = bob.say("too much");
    ann.follow(&server);
    change(&server, "ann", |user| user.archive_refusal = Some(Reason::StorageQuota));
    let tablet = ann.add(&server, "tablet");
    assert!(tablet.status().approved);
    assert_eq!(ann.warnings(), [(WarningKind::ArchiveFull, "ann".into())]);
    change(&server, "ann", |user| user.archive_refusal = Some(Reason::ArchiveFull));
    assert_eq!(reason(call!(ann, sync_archive, <_>::default())), "ARCHIVE_FULL");

    change(&server, "ann", |user| user.archive_refusal = None);
    ann.restart();
    ann.sync();
    tablet.sync();
    assert_eq!((ann.warnings(), tablet.text(seq).unwrap()), (vec![], "too much".into()));
}

#[test]
fn a_key_change_and_its_acceptance_reach_the_other_devices() {
    let (server, ann, bob) = start();
    ann.trust("bob", &ann.number("bob").unwrap().number, true).unwrap();
    bob.replace_key();
    let number = ann.number("bob").unwrap().number;
    let tablet = ann.add(&server, "tablet");
    let sendable = || reason(tablet.device.identity.check_sendable([ids::user_id(APP, "bob")]));
    assert_eq!((tablet.warnings(), sendable()), (vec![(WarningKind::KeyChanged, "bob".into())], "KEY_CHANGED".into()));
    ann.trust("bob", &number, true).unwrap();
    ann.sync();
    tablet.sync();
    assert_eq!((tablet.warnings(), sendable()), (vec![], "OK".into()));
}
