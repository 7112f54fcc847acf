//! Which conversations can become encrypted, and what they refuse from then on.

use stentor_proto::{
    internal::{
        Blocked, ChangeDetails, CompleteFile, CreateFile, CreateSetup, Due, PollRules, Schedule, SetPermissions,
    },
    v1::{Details, Permissions},
};

use super::*;
use crate::rules::{LEVEL_4, LEVEL_5};

fn space() -> Option<Details> {
    Some(Details { conversations: [("x".into(), "X".into())].into(), ..Details::default() })
}

fn public() -> Option<Permissions> {
    Some(Permissions { public: Some(true), ..Permissions::default() })
}

fn users(count: u32) -> Vec<Bytes> {
    (0..count).map(|no| format!("u{no}").into()).collect()
}

fn mention(kind: EntityKind, value: &str) -> TextEntity {
    TextEntity { kind: kind as i32, value: value.into(), ..TextEntity::default() }
}

#[test]
fn the_same_conversations_are_refused_at_creation_and_later() {
    let with = |details, permissions| {
        let setup = Some(Box::new(CreateSetup { details, permissions, ..CreateSetup::default() }));
        Create { setup, ..encrypted_group() }
    };
    for (create, reason) in [
        (Create { kind: ConversationKind::Channel as i32, ..encrypted_group() }, "BAD_KIND"),
        (Create { history_full: true, ..encrypted_group() }, "ENCRYPTION_FORBIDDEN"),
        (with(space(), None), "ENCRYPTION_FORBIDDEN"),
        (with(None, public()), "ENCRYPTION_FORBIDDEN"),
        (Create { participants: users(MEMBERS), ..encrypted_group() }, "TOO_MANY_PARTICIPANTS"),
        (Create { participants: users(MEMBERS - 1), ..encrypted_group() }, "ok"),
    ] {
        assert_eq!(Chat::empty("tea").op(Op::Create(create.clone())), reason);
        let mut chat = Chat::of(Create { encrypted: false, ..create });
        assert_eq!(chat.op(Op::EnableEncryption(enabling("ann"))), reason);
    }
}

#[test]
fn an_encrypted_group_cannot_open_up_or_outgrow_its_limit() {
    let mut chat = Chat::of(Create { participants: users(MEMBERS - 1), ..encrypted_group() });
    assert_eq!(chat.change("bob", Change::Add), "TOO_MANY_PARTICIPANTS");
    let details = ChangeDetails { actor: actor("ann"), details: space(), ..ChangeDetails::default() };
    let permissions = SetPermissions { actor: actor("admin"), permissions: public(), ..SetPermissions::default() };
    assert_eq!(
        [Op::ChangeDetails(details), Op::SetPermissions(permissions)].map(|op| chat.op(op)),
        ["ENCRYPTION_FORBIDDEN"; 2]
    );
}

#[test]
fn the_policy_decides_only_about_conversations_that_are_new_or_plain() {
    use {ConversationKind::*, EncryptionMode::*};
    for (mode, kind, encrypted, reason) in [
        (EncryptionMode::Unspecified, Group, true, "ENCRYPTION_FORBIDDEN"),
        (Forbid, Group, true, "ENCRYPTION_FORBIDDEN"),
        (Require, Group, true, "ok"),
        (Require, Group, false, "ENCRYPTION_REQUIRED"),
        (Require, Channel, false, "ok"),
    ] {
        let create = Create { actor: actor("admin"), encrypted, encryption_mode: mode as i32, ..creation(kind) };
        assert_eq!(Chat::empty("tea").op(Op::Create(create)), reason, "{mode:?} {kind:?}");
    }
    let open = |encrypted, mode: EncryptionMode| {
        Op::Create(Create { encrypted, encryption_mode: mode as i32, ..creation(Direct) })
    };
    let mut chat = Chat::of(creation(Direct));
    assert_eq!([chat.op(open(false, Require)), chat.op(open(true, Forbid))], ["ok", "ENCRYPTION_FORBIDDEN"]);
    assert_eq!(chat.op(Op::EnableEncryption(EnableEncryption { mode: 0, ..enabling("bob") })), "ENCRYPTION_FORBIDDEN");
    assert!(!is_encrypted(&chat.head()));
    assert_eq!([open(true, Allow), open(true, Forbid), open(false, Forbid)].map(|op| chat.op(op)), ["ok"; 3]);
    assert_eq!(chat.apply(Op::EnableEncryption(EnableEncryption { mode: 0, ..enabling("bob") })), Outcome::Done);
    assert_eq!((chat.head().encrypted_seq, chat.head().next_seq), (3, 4));
    assert_eq!(chat.event(3).header.relation(), Relation::EncryptionEnabled);
}

#[test]
fn the_switch_needs_the_right_to_change_details_and_happens_once() {
    let mut chat = Chat::of(creation(ConversationKind::Group));
    assert_eq!(
        ["bob", "eve"].map(|user| chat.op(Op::EnableEncryption(enabling(user)))),
        ["PERMISSION_DENIED", "NOT_A_PARTICIPANT"]
    );
    for is_repeat in [false, true] {
        let outcome = chat.apply(Op::EnableEncryption(EnableEncryption { client_key: key("k"), ..enabling("ann") }));
        assert!(matches!(outcome, Outcome::Accepted { seq: Seq(3), repeat, .. } if repeat == is_repeat), "{outcome:?}");
    }
    let mut direct = Chat::of(creation(ConversationKind::Direct));
    assert_eq!(direct.op(Op::EnableEncryption(enabling("eve"))), "UNKNOWN_CONVERSATION");
    direct.op(Op::Blocked(Blocked { user: "bob".into(), seq: 1, lifted: false }));
    let open = Op::Create(Create { encrypted: true, ..creation(ConversationKind::Direct) });
    assert_eq!([open, Op::EnableEncryption(enabling("ann"))].map(|op| direct.op(op)), ["PERMISSION_DENIED"; 2]);
}

#[test]
fn nothing_plain_is_accepted_from_anybody() {
    let mut chat = Chat::ready();
    let fields = || [("a".to_owned(), "b".to_owned())].into();
    let in_text = vec![TextEntity { length: 1, ..mention(EntityKind::Mention, "bob") }];
    for item in [
        plain(),
        RunItem { expect_epoch: Some(1), ..plain() },
        RunItem { fields: fields(), ..chat.ciphertext() },
        RunItem { system: true, ..chat.ciphertext() },
        RunItem { body: "x".into(), entities: in_text, ..chat.ciphertext() },
    ] {
        assert_eq!(chat.send("admin", item.clone()), "ENCRYPTION_REQUIRED", "{item:?}");
    }
    let poll = Some(PollRules { options: 2, choices: 1, ..PollRules::default() });
    let about = |relation: Relation| Relate {
        actor: actor("ann"),
        author: "ann".into(),
        seq: 5,
        relation: relation as i32,
        ..Relate::default()
    };
    for relate in [
        Relate { content_type: Bytes::new(), ..chat.editing() },
        Relate { fields: fields(), ..chat.editing() },
        Relate { reaction: "+".into(), ..about(Relation::ReactionAdded) },
        Relate { poll, choices: vec![0], ..about(Relation::Voted) },
        Relate { poll, ..about(Relation::PollEnded) },
    ] {
        assert_eq!(chat.op(Op::Relate(relate.clone())), "ENCRYPTION_REQUIRED", "{relate:?}");
    }
    assert_eq!(
        [chat.editing(), about(Relation::Pinned), about(Relation::Deleted)].map(|it| chat.op(Op::Relate(it))),
        ["ok"; 3]
    );
}

#[test]
fn what_was_scheduled_before_the_switch_is_not_sent() {
    let mut chat = Chat::of(creation(ConversationKind::Group));
    let schedule = |no| {
        let item = Some(RunItem { body_crc: crc_of(b"hi"), ..plain() });
        Op::Schedule(Schedule { actor: actor("ann"), item, at_ms: 9_000, no, ..Schedule::default() })
    };
    assert_eq!([schedule(1), Op::EnableEncryption(enabling("ann"))].map(|op| chat.op(op)), ["ok"; 2]);
    assert_eq!([chat.commit("ann", &[]), chat.op(schedule(2))], ["ok", "ENCRYPTION_REQUIRED"]);
    let next_seq = chat.head().next_seq;
    chat.now = 9_000;
    chat.op(Op::Due(Due { at_ms: 9_000, no: 1, ..Due::default() }));
    let Row::Scheduled(queue) = &chat.rows.rows[&chat.entity().scheduled("ann")] else { panic!("another row") };
    assert_eq!((chat.head().next_seq, queue.entries[0].refused), (next_seq, Reason::EncryptionRequired as u32));
}

#[test]
fn ciphertext_can_list_its_mentions_and_nothing_else() {
    let mut chat = Chat::ready();
    let with = |chat: &Chat, entity| RunItem { entities: vec![entity], ..chat.ciphertext() };
    for entity in [
        mention(EntityKind::Link, "https://a.example"),
        mention(EntityKind::Mention, "a/b"),
        mention(EntityKind::MentionAll, "x"),
    ] {
        assert_eq!(chat.send("ann", with(&chat, entity)), "BAD_ENTITY");
    }
    let item = with(&chat, mention(EntityKind::Mention, "bob"));
    assert_eq!(chat.send("ann", item.clone()), "ok");
    let Row::Mentions(row) = &chat.rows.rows[&chat.entity().mentions("bob")] else { panic!("another row") };
    assert_eq!(row.seqs, [6]);
    assert_eq!(Chat::of(creation(ConversationKind::Group)).send("ann", item.clone()), "BAD_ENTITY");
    let since = |item| command::since(&command::wrap("app".into(), "tea".into(), Chat::run("ann", item)));
    assert_eq!([since(item), since(chat.ciphertext())], [LEVEL_5, LEVEL_4], "released levels refuse such entities");
}

#[test]
fn files_are_encrypted_exactly_where_messages_are() {
    let id = |no: u8| format!("{no:032x}");
    let upload = |chat: &mut Chat, no, content_type: &str| {
        let file =
            File { id: id(no), name: "tax.png".into(), content_type: content_type.into(), width: 4, ..File::default() };
        let (actor, file) = (actor("ann"), Some(Box::new(file)));
        let create = CreateFile { actor: actor.clone(), file: file.clone(), key: vec![7; 32].into(), client_key: None };
        let created = chat.op(Op::CreateFile(create));
        chat.op(Op::CompleteFile(CompleteFile { actor, file }));
        created
    };
    let mut chat = Chat::of(creation(ConversationKind::Group));
    assert_eq!([upload(&mut chat, 1, "image/png"), upload(&mut chat, 2, FILE_TYPE)], ["ok", "NOT_ENCRYPTED"]);
    chat.op(Op::EnableEncryption(enabling("ann")));
    chat.commit("ann", &[]);
    assert_eq!([upload(&mut chat, 3, "image/png"), upload(&mut chat, 4, FILE_TYPE)], ["ENCRYPTION_REQUIRED", "ok"]);
    let sent = [1, 4].map(|no| chat.send("ann", RunItem { files: vec![id(no)], ..chat.ciphertext() }));
    assert_eq!(sent, ["ENCRYPTION_REQUIRED", "ok"]);
    let Row::File(row) = &chat.rows.rows[&chat.entity().file(&id(4))] else { panic!("another row") };
    assert_eq!(row.file.as_ref().map(|file| (file.name.as_str(), file.width)), Some(("encrypted", 0)));
}
