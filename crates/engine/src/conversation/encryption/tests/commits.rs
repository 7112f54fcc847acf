//! The order of commits, when messages must wait for one, annotations, and the life of Welcomes.

use stentor_proto::{
    Message,
    internal::{Admission, Blocked, ConfirmWelcome, NoteKeyChange, Restrict},
    v1::{Restriction, Role},
};

use super::*;

fn restrict(restriction: Restriction) -> Op {
    let restriction = restriction as i32;
    Op::Restrict(Restrict { actor: actor("ann"), user: "bob".into(), restriction, ..Restrict::default() })
}

/// What a send, an edit and an annotation of ann get in this epoch, which is the same for all three.
fn post(chat: &Chat, epoch: u64) -> String {
    let [send, edit, annotation] = [
        Chat::run("ann", RunItem { expect_epoch: Some(epoch), ..chat.ciphertext() }),
        Op::Relate(Relate { expect_epoch: Some(epoch), ..chat.editing() }),
        Op::Annotate(Annotate { expect_epoch: epoch, ..chat.annotating("ann", 5) }),
    ]
    .map(|op| chat.clone().op(op));
    assert_eq!([&edit, &annotation], [&send; 2]);
    send
}

fn epochs_of(chat: &Chat, no: u16) -> Vec<u64> {
    welcomes::pending(&chat.group(), &member(no)).map(|welcome| welcome.epoch).collect()
}

#[test]
fn of_two_commits_for_one_epoch_the_first_counts_and_its_repeat_is_recognized() {
    let mut chat = Chat::ready();
    let [first, second] = ["ann", "bob"].map(|user| CommitGroup { client_key: key("k"), ..chat.committing(user, &[]) });
    let message = Chat::run("bob", RunItem { client_key: key("m"), ..chat.ciphertext() });
    let ops = [message.clone(), Op::CommitGroup(first.clone()), Op::CommitGroup(second)];
    assert_eq!(ops.map(|op| chat.op(op)), ["ok", "ok", "WRONG_EPOCH"]);
    let retry = CommitGroup { client_key: key("k"), ..chat.committing("bob", &[]) };
    assert_eq!(chat.op(Op::CommitGroup(retry)), "ok", "a refusal does not use up a client id");
    assert!(matches!(chat.apply(message), Outcome::Accepted { seq: Seq(6), repeat: true, .. }));
    assert!(matches!(chat.apply(Op::CommitGroup(first.clone())), Outcome::Accepted { seq: Seq(7), repeat: true, .. }));
    assert_eq!(chat.op(Op::CommitGroup(CommitGroup { group_info: "x".into(), ..first.clone() })), "CLIENT_ID_REUSED");
    let record::Event { header, body } = chat.event(7);
    assert_eq!((header.relation(), header.epoch, CommitEvent::decode(body).ok()), (Relation::Commit, 2, first.commit));
    assert_eq!([2, 3, 4].map(|epoch| post(&chat, epoch)), ["WRONG_EPOCH", "ok", "WRONG_EPOCH"]);
    assert_eq!(chat.send("ann", RunItem { expect_epoch: None, ..chat.ciphertext() }), "WRONG_EPOCH");
    let head = chat.head();
    assert_eq!((head.messages, head.last_seq), (2, 6), "commits are no messages");
}

#[test]
fn after_each_change_nothing_is_sent_until_a_commit_reflects_it() {
    let changes: [fn(&mut Chat) -> String; 4] = [
        |chat| chat.change("carol", Change::Add),
        |chat| chat.change("bob", Change::Remove),
        |chat| chat.op(restrict(Restriction::Ban)),
        |chat| chat.op(Op::NoteKeyChange(NoteKeyChange {})),
    ];
    for change in changes {
        let mut chat = Chat::ready();
        let outdated = chat.committing("ann", &[]);
        assert_eq!([change(&mut chat), post(&chat, 1)], ["ok", "COMMIT_NEEDED"]);
        assert_eq!(chat.op(Op::CommitGroup(outdated.clone())), "COMMIT_NEEDED");
        let external = CommitGroup { expect_changes: None, ..outdated };
        assert_eq!([chat.op(Op::CommitGroup(external)), post(&chat, 2)], ["ok", "COMMIT_NEEDED"]);
        assert_eq!([chat.commit("ann", &[]), post(&chat, 3)], ["ok"; 2]);
    }
    let mut plain = Chat::of(creation(ConversationKind::Group));
    let before = plain.rows.clone();
    assert_eq!([plain.op(Op::NoteKeyChange(NoteKeyChange {})), plain.commit("ann", &[])], ["ok", "NOT_ENCRYPTED"]);
    assert!(plain.rows == before);
}

#[test]
fn every_participant_can_commit_and_nobody_else() {
    let mut chat = Chat::ready();
    assert_eq!([chat.op(restrict(Restriction::Mute)), chat.commit("bob", &[])], ["ok"; 2]);
    assert_eq!(chat.op(Op::Annotate(chat.annotating("bob", 5))), "MUTED");
    assert_eq!(chat.change("bob", Change::Remove), "ok");
    assert_eq!(["bob", "eve", "admin"].map(|user| chat.commit(user, &[])), ["NOT_A_PARTICIPANT"; 3]);
}

#[test]
fn an_unwanted_user_cannot_commit() {
    let admissions = [("bob".to_owned(), Admission::Invite as i32)].into();
    let mut chat = Chat::of(Create { encrypted: true, admissions, ..creation(ConversationKind::Direct) });
    for _ in 0..3 {
        assert_eq!([chat.commit("ann", &[]), chat.send("ann", chat.ciphertext())], ["ok"; 2], "commits do not count");
    }
    assert_eq!([chat.commit("ann", &[]), chat.commit("bob", &[])], ["MESSAGE_REQUEST_PENDING", "ok"]);
    assert_eq!(chat.commit("ann", &[]), "MESSAGE_REQUEST_PENDING", "a commit does not accept the request");
    assert_eq!([chat.send("bob", chat.ciphertext()), chat.commit("ann", &[])], ["ok"; 2]);
    for (seq, lifted, reason) in [(1, false, "PERMISSION_DENIED"), (2, true, "ok")] {
        chat.op(Op::Blocked(Blocked { user: "bob".into(), seq, lifted }));
        assert_eq!(chat.commit("ann", &[]), reason);
    }
}

#[test]
fn a_group_begins_with_a_reset_and_resets_are_limited() {
    let mut chat = Chat::of(encrypted_group());
    let of = |chat: &Chat, reset| {
        let commit = Some(CommitEvent { message: "commit".into(), reset, added: Vec::new() });
        Op::CommitGroup(CommitGroup { commit, ..chat.committing("bob", &[]) })
    };
    assert_eq!([chat.send("ann", chat.ciphertext()), chat.op(of(&chat, false))], ["COMMIT_NEEDED", "WRONG_EPOCH"]);
    assert_eq!(chat.op(of(&chat, true)), "ok");
    chat.now += commit::RESET_MS - 1;
    let refusal = chat.apply(of(&chat, true)).refusal().unwrap();
    assert_eq!((refusal.reason.as_str(), refusal.until_ms), ("RATE_LIMITED", chat.now + 1));
    chat.now += 1;
    assert_eq!([chat.op(of(&chat, false)), chat.op(of(&chat, true))], ["ok"; 2]);
    assert_eq!((chat.head().epoch, chat.head().group_epoch), (3, 3));
}

#[test]
fn an_invalid_commit_is_refused() {
    let mut chat = Chat::ready();
    let valid = chat.committing("ann", &[1]);
    let with = |message: &'static str, added| CommitGroup {
        commit: Some(CommitEvent { message: message.into(), reset: false, added }),
        ..valid.clone()
    };
    for (commit, reason) in [
        (
            CommitGroup { actor: Some(Actor { user: "ann".into(), ..Actor::default() }), ..valid.clone() },
            "UNKNOWN_DEVICE",
        ),
        (CommitGroup { commit: None, ..valid.clone() }, "MALFORMED"),
        (CommitGroup { welcome: Bytes::new(), ..valid.clone() }, "MALFORMED"),
        (CommitGroup { group_info: Bytes::new(), ..valid.clone() }, "MALFORMED"),
        (CommitGroup { group_info: vec![0; commit::BYTES].into(), ..valid.clone() }, "BODY_TOO_LARGE"),
        (with("", vec![member(1)]), "MALFORMED"),
        (with("commit", Vec::new()), "MALFORMED"),
        (with("commit", vec!["short".into()]), "MALFORMED"),
        (with("commit", (0..=500).map(member).collect()), "TOO_MANY_DEVICES"),
    ] {
        assert_eq!(chat.op(Op::CommitGroup(commit)), reason);
    }
}

#[test]
fn an_annotation_needs_a_message_that_its_sender_sees() {
    let mut chat = Chat::ready();
    chat.change("carol", Change::Add);
    chat.commit("ann", &[]);
    for (annotation, reason) in [
        (chat.annotating("carol", 5), "UNKNOWN_EVENT"),
        (chat.annotating("bob", 99), "UNKNOWN_EVENT"),
        (chat.annotating("eve", 5), "NOT_A_PARTICIPANT"),
        (Annotate { moderate: true, ..chat.annotating("bob", 5) }, "PERMISSION_DENIED"),
        (Annotate { body: Bytes::new(), ..chat.annotating("bob", 5) }, "EMPTY_BODY"),
        (Annotate { body: vec![0; annotate::BYTES + 1].into(), ..chat.annotating("bob", 5) }, "BODY_TOO_LARGE"),
        (chat.annotating("bob", 5), "ok"),
        (Annotate { moderate: true, ..chat.annotating("ann", 5) }, "ok"),
    ] {
        assert_eq!(chat.op(Op::Annotate(annotation)), reason);
    }
    let shown = [8, 9].map(|seq| chat.event(seq).header).map(|it| (it.relation(), it.about_seq, it.role()));
    assert_eq!(shown, [(Relation::Encrypted, 5, Role::Unspecified), (Relation::Encrypted, 5, Role::Admin)]);
    let deletion = Relate { actor: actor("ann"), author: "ann".into(), seq: 5, ..Relate::default() };
    chat.op(Op::Relate(Relate { relation: Relation::Deleted as i32, ..deletion }));
    assert_eq!(chat.op(Op::Annotate(chat.annotating("bob", 5))), "UNKNOWN_EVENT");
    let mut plain = Chat::of(creation(ConversationKind::Group));
    assert_eq!(plain.op(Op::Annotate(plain.annotating("ann", 1))), "NOT_ENCRYPTED");
}

#[test]
fn a_welcome_stays_until_all_its_devices_have_confirmed_it() {
    let mut chat = Chat::ready();
    chat.commit("ann", &[2, 3]);
    let confirm =
        |user, no, epoch| Op::ConfirmWelcome(ConfirmWelcome { actor: actor(user), member: member(no), epoch });
    assert_eq!((epochs_of(&chat, 2), epochs_of(&chat, 3)), (vec![1, 2], vec![2]));
    assert_eq!(
        [confirm("eve", 2, 1), confirm("bob", 2, 1), confirm("bob", 2, 1)].map(|op| chat.op(op)),
        ["NOT_A_PARTICIPANT", "ok", "ok"]
    );
    assert_eq!(epochs_of(&chat, 2), [2]);
    chat.op(confirm("bob", 2, 9));
    assert_eq!((epochs_of(&chat, 2), epochs_of(&chat, 3)), (vec![], vec![2]));
    chat.op(confirm("bob", 3, 2));
    assert_eq!(chat.group().welcomes, []);
}

#[test]
fn the_oldest_welcomes_make_room() {
    let mut chat = Chat::ready();
    let welcome = Bytes::from(vec![0; 1_000_000]);
    for _ in 0..20 {
        let commit = CommitGroup { welcome: welcome.clone(), ..chat.committing("ann", &[2]) };
        assert_eq!(chat.op(Op::CommitGroup(commit)), "ok");
    }
    assert_eq!(epochs_of(&chat, 2), (6..=21).collect::<Vec<_>>());
    assert_eq!(epochs_of(&chat, 2).len() as u64, welcomes::BYTES / 1_000_000);
    let all: Vec<u16> = (0..500).collect();
    (0..5).for_each(|_| assert_eq!(chat.commit("ann", &all), "ok"));
    assert_eq!(epochs_of(&chat, 2), [23, 24, 25, 26]);
    assert_eq!(epochs_of(&chat, 2).len() * all.len(), welcomes::WAITING);
}
