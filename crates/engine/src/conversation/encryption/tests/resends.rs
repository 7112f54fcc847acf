//! Waiting messages and their receipts, resend requests with their copies, and expired commits.

use stentor_proto::{
    Message,
    internal::{AskResend, Clear, Expire, ParticipantRow, Position, PutCopies, Receive, ReportMissing},
    seq_ranges,
    v1::{EventCopy, ExpiredCommit, ReceiptCount, SeqRange, WantedEvents},
};

use super::*;
use crate::conversation::{
    encryption::waiting,
    read_state::{receive::position, tally},
};

/// Ann's messages have the seqs 5 to 8.
fn chat() -> Chat {
    let mut chat = Chat::ready();
    (0..3).for_each(|_| assert_eq!(chat.send("ann", chat.ciphertext()), "ok"));
    chat
}

fn device(name: &str) -> Option<Actor> {
    Some(Actor { device: name.to_owned().into(), ..actor("bob")? })
}

fn asking(name: &str, key: u8) -> AskResend {
    let wanted = vec![WantedEvents { sender: "ann".into(), seqs: seq_ranges::of(5, 8) }];
    AskResend {
        actor: device(name),
        key: vec![key; 32].into(),
        signature: vec![0; 64].into(),
        wanted,
        taken: Vec::new(),
    }
}

fn putting(name: &str, key: u8, sealed: Vec<u8>) -> PutCopies {
    let (copies, device) = (vec![EventCopy { seq: 5, sealed: sealed.into() }], name.to_owned().into());
    PutCopies { actor: actor("ann"), user: "bob".into(), device, key: vec![key; 32].into(), copies }
}

impl Chat {
    fn bob(&self) -> ParticipantRow {
        let Some(Row::Participant(row)) = self.rows.rows.get(&self.entity().participant("bob")) else {
            panic!("no bob")
        };
        row.clone()
    }

    /// Bob's receipt after a device has read up to a seq.
    fn read(&mut self, seq: u64) -> (u64, u64) {
        self.op(Op::Receive(Receive { positions: vec![Position { user: "bob".into(), delivered: 0, read: seq }] }));
        position(&self.bob())
    }

    fn report(&mut self, missing: &[u64], after_seq: u64, upto_seq: u64) -> String {
        let missing = missing.iter().map(|&seq| SeqRange { from: seq, to: seq }).collect();
        self.op(Op::ReportMissing(ReportMissing { actor: actor("bob"), missing, after_seq, upto_seq }))
    }

    /// The messages that count as read by bob.
    fn counted(&self) -> Vec<u64> {
        let is_read = |&seq: &u64| {
            let mut count = ReceiptCount { seq, delivered: 0, read: 0 };
            tally::add(&mut count, &self.bob());
            assert_eq!(count.delivered, count.read);
            count.read == 1
        };
        (5..=8).filter(is_read).collect()
    }

    fn count(&self, kind: Kind) -> usize {
        self.rows.rows.keys().filter(|key| key.kind() == Some(kind)).count()
    }

    fn expire(&mut self, first_seq: u64) {
        let events = (self.head().first_seq.max(1)..first_seq).map(|seq| self.event(seq));
        let commits = events.filter_map(expired::of).collect();
        assert_eq!(self.op(Op::Expire(Expire { first_seq, rows: Vec::new(), commits })), "ok");
    }

    fn expired_epochs(&self) -> Vec<u64> {
        let epochs = Vec::from_iter(self.group().expired.iter().map(|commit| commit.epoch));
        assert_eq!(epochs.len(), self.count(Kind::ExpiredCommit));
        epochs
    }
}

#[test]
fn a_receipt_stops_before_a_waiting_message_until_a_device_can_read_it() {
    let mut chat = chat();
    assert_eq!(chat.report(&[6, 8], 0, 8), "ok");
    assert_eq!((chat.read(8), chat.counted()), ((5, 5), vec![5, 7]));
    chat.report(&[8], 8, 7);
    assert_eq!(
        (chat.read(0), chat.counted()),
        ((7, 7), vec![5, 6, 7]),
        "a device that lags says nothing of later ones"
    );
    chat.report(&[], 8, 8);
    assert_eq!((chat.read(0), waiting::of(&chat.bob())), ((8, 8), None));
}

#[test]
fn what_another_device_has_received_does_not_wait() {
    let mut chat = chat();
    chat.read(6);
    chat.report(&[5, 6, 7, 8], 7, 99);
    assert_eq!(waiting::seqs(&chat.bob()), seq_ranges::of(8, 8));
}

#[test]
fn a_waiting_message_does_not_vanish_as_if_it_was_read() {
    let mut chat = chat();
    let item = RunItem { vanish_after_ms: 60_000, vanish_from_read: true, ..chat.ciphertext() };
    assert_eq!(chat.send("ann", item), "ok");
    chat.report(&[9], 0, 9);
    chat.now += waiting::HOLD_MS;
    assert_eq!((chat.read(9), chat.head().unopened), ((8, 8), true));
    chat.report(&[], 9, 9);
    assert_eq!((chat.read(0), chat.head().unopened), ((9, 9), false));
}

#[test]
fn a_receipt_passes_after_a_week_or_an_expiry_but_the_count_stays_exact() {
    let mut chat = chat();
    chat.report(&[5], 0, 6);
    assert_eq!(chat.read(6), (4, 4));
    let mut expiring = chat.clone();
    expiring.expire(6);
    assert_eq!((expiring.read(0), waiting::of(&expiring.bob())), ((6, 6), None));
    chat.now += waiting::HOLD_MS;
    assert_eq!((chat.read(6), chat.counted()), ((6, 6), vec![6]));
    chat.report(&[5, 8], 6, 8);
    assert_eq!((chat.read(8), chat.counted()), ((7, 7), vec![6, 7]), "the next one has its own week");
}

#[test]
fn a_waiting_message_does_not_begin_to_vanish() {
    let mut chat = Chat::ready();
    let item = RunItem { vanish_after_ms: 5_000, vanish_from_read: true, ..chat.ciphertext() };
    assert_eq!([chat.send("ann", item), chat.report(&[6], 0, 6)], ["ok"; 2]);
    chat.read(6);
    assert_eq!(chat.head().next_seq, 7);
    chat.report(&[], 6, 6);
    chat.read(0);
    assert_eq!(chat.event(7).header.relation(), Relation::Opened);
}

#[test]
fn copies_wait_until_they_are_taken_or_their_request_ends() {
    let mut chat = chat();
    assert_eq!(chat.op(Op::PutCopies(putting("a", 1, vec![1]))), "UNKNOWN_DEVICE");
    assert_eq!(chat.op(Op::AskResend(asking("a", 1))), "ok");
    for (put, reason) in [
        (putting("a", 2, vec![1]), "UNKNOWN_DEVICE"),
        (PutCopies { actor: actor("eve"), ..putting("a", 1, vec![1]) }, "UNKNOWN_DEVICE"),
        (putting("a", 1, vec![1]), "ok"),
        (putting("a", 1, vec![1]), "ok"),
        (putting("a", 1, vec![2]), "ok"),
    ] {
        assert_eq!(chat.op(Op::PutCopies(put)), reason);
    }
    assert_eq!(chat.count(Kind::Copies), 2, "a repeat is stored once");
    let Some(Row::ResendRequests(row)) = chat.rows.rows.get(&chat.entity().resend_requests("bob")) else { panic!() };
    let taken = vec![row.devices[0].batches[0].id];
    for (ask, copies, requests) in [
        (AskResend { taken, ..asking("a", 1) }, 1, 1),
        (asking("a", 2), 0, 1),
        (AskResend { wanted: Vec::new(), ..asking("a", 1) }, 0, 0),
    ] {
        let mut after = chat.clone();
        after.op(Op::AskResend(ask));
        assert_eq!([Kind::Copies, Kind::ResendRequests].map(|kind| after.count(kind)), [copies, requests]);
    }
    chat.change("bob", Change::Remove);
    let refused = [Op::PutCopies(putting("a", 1, vec![3])), Op::AskResend(asking("a", 1))].map(|op| chat.op(op));
    assert_eq!(refused, ["UNKNOWN_DEVICE", "NOT_A_PARTICIPANT"]);
}

#[test]
fn requests_and_copies_are_bounded() {
    let mut chat = chat();
    chat.op(Op::AskResend(asking("a", 1)));
    let results = Vec::from_iter((0..40).map(|no| chat.op(Op::PutCopies(putting("a", 1, vec![no; 1_000_000])))));
    assert_eq!(results.iter().filter(|it| *it == "ok").count() as u64, resend::SENDER_BYTES / 1_000_000);
    assert_eq!(results[39], "BODY_TOO_LARGE");
    (0..resend::DEVICES).for_each(|no| assert_eq!(chat.op(Op::AskResend(asking(&format!("d{no}"), 1))), "ok"));
    assert_eq!(chat.count(Kind::Copies), 0, "the oldest request has made room");
}

#[test]
fn expired_commits_stay_until_their_group_has_expired() {
    let mut chat = Chat::ready();
    chat.commit("ann", &[]);
    chat.now += commit::RESET_MS;
    let reset = Some(CommitEvent { reset: true, ..CommitEvent::default() });
    chat.op(Op::CommitGroup(CommitGroup { commit: reset, ..chat.committing("ann", &[]) }));
    chat.expire(7);
    assert_eq!(chat.expired_epochs(), [1, 2]);
    chat.expire(8);
    assert_eq!(chat.expired_epochs(), [3]);
    let body = Bytes::from(CommitEvent::default().encode_to_vec());
    let commits = (4..2_000).map(|epoch| ExpiredCommit { epoch, seq: 8, body: body.clone() }).collect();
    chat.commit("ann", &[]);
    chat.op(Op::Expire(Expire { first_seq: 9, rows: Vec::new(), commits }));
    assert_eq!(chat.expired_epochs().len(), expired::COMMITS);
    assert_eq!(chat.op(Op::Clear(Clear { actor: actor("ann"), for_everybody: true, ..Clear::default() })), "ok");
    assert_eq!(chat.expired_epochs(), [0; 0]);
}
