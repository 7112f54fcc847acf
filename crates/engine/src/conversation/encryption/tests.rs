//! Encrypted conversations on rows in memory. Every command is applied with a cold cache.

mod commits;
mod history;
mod resends;
mod switch;

use bytes::Bytes;
use stentor_proto::{
    ids::{Seq, key_crc},
    internal::{
        Actor, Annotate, ChangeParticipant, CommitGroup, Create, EnableEncryption, GroupRow, SendRun,
        change_participant::Change, command::Op,
    },
    record,
    v1::{CommitEvent, ConversationKind, EncryptionMode},
};

use super::*;
use crate::{
    command,
    conversation::{cold, send::crc_of},
    effect::Outcome,
    key::{Entity, Kind},
    rows::{MemoryRows, Row},
    samples::key,
};

const ALLOW: i32 = EncryptionMode::Allow as i32;
/// Not UTF-8.
const CIPHERTEXT: &[u8] = b"\x00\x01\xff";

/// The user `admin` has an admin token.
fn actor(user: &str) -> Option<Actor> {
    Some(Actor { user: user.to_owned().into(), device: "phone".into(), admin: user == "admin" })
}

fn member(no: u16) -> Bytes {
    u128::from(no).to_be_bytes().to_vec().into()
}

/// Ann creates a plain conversation with bob, in an app that allows encryption.
fn creation(kind: ConversationKind) -> Create {
    let participants = vec!["bob".into()];
    Create { actor: actor("ann"), kind: kind as i32, participants, encryption_mode: ALLOW, ..Create::default() }
}

fn encrypted_group() -> Create {
    Create { encrypted: true, ..creation(ConversationKind::Group) }
}

fn plain() -> RunItem {
    RunItem { body: "hi".into(), ..RunItem::default() }
}

fn enabling(user: &str) -> EnableEncryption {
    EnableEncryption { actor: actor(user), client_key: None, mode: ALLOW }
}

/// One conversation. Steps return `ok` or the reason of their refusal.
#[derive(Clone)]
struct Chat {
    rows: MemoryRows,
    id: &'static str,
    now: u64,
}

impl Chat {
    fn empty(id: &'static str) -> Self {
        Self { rows: MemoryRows::default(), id, now: 1_000 }
    }

    fn of(create: Create) -> Self {
        let mut chat = Self::empty(if create.kind() == ConversationKind::Direct { "direct/ann/bob" } else { "tea" });
        assert_eq!(chat.op(Op::Create(create)), "ok");
        chat
    }

    /// An encrypted group of ann and bob in epoch 1. Event 3 is the switch, 4 the commit, and 5 a message of ann.
    fn ready() -> Self {
        let mut chat = Self::of(encrypted_group());
        assert_eq!([chat.commit("ann", &[2]), chat.send("ann", chat.ciphertext())], ["ok"; 2]);
        chat
    }

    fn entity(&self) -> Entity {
        Entity::conversation("app", self.id)
    }

    fn apply(&mut self, op: Op) -> Outcome {
        let outcome = cold::apply(&mut self.rows, self.now, &command::wrap("app".into(), self.id.into(), op));
        let stored = self.rows.rows.keys().filter(|key| key.kind() == Some(Kind::Welcome)).cloned();
        let listed = self.group().welcomes.into_iter().map(|welcome| self.entity().welcome(welcome.epoch));
        assert!(stored.eq(listed), "the group's row lists exactly the stored Welcomes");
        outcome
    }

    fn op(&mut self, op: Op) -> String {
        self.apply(op).refusal().map_or_else(|| "ok".into(), |refusal| refusal.reason)
    }

    fn head(&self) -> ConversationRow {
        let Some(Row::Conversation(head)) = self.rows.rows.get(&self.entity().head()) else { panic!("no head") };
        **head
    }

    fn group(&self) -> GroupRow {
        match self.rows.rows.get(&self.entity().group()) {
            Some(Row::Group(group)) => (**group).clone(),
            _ => GroupRow::default(),
        }
    }

    fn event(&self, seq: u64) -> record::Event {
        let stored = self.rows.events[&(self.entity(), Seq(seq))].clone();
        record::decode(&stored.into(), key_crc(b"app", self.id.as_bytes())).unwrap()
    }

    fn ciphertext(&self) -> RunItem {
        let expect_epoch = Some(self.head().epoch);
        RunItem { content_type: MESSAGE_TYPE.into(), body: CIPHERTEXT.into(), expect_epoch, ..RunItem::default() }
    }

    fn run(user: &str, item: RunItem) -> Op {
        let items = vec![RunItem { body_crc: crc_of(&item.body), ..item }];
        Op::SendRun(SendRun { actor: actor(user), items, ..SendRun::default() })
    }

    fn send(&mut self, user: &str, item: RunItem) -> String {
        self.op(Self::run(user, item))
    }

    /// A commit that follows the present state and adds these devices. It is a reset while there is no group.
    fn committing(&self, user: &str, added: &[u16]) -> CommitGroup {
        let head = self.head();
        let added: Vec<_> = added.iter().copied().map(member).collect();
        CommitGroup {
            actor: actor(user),
            client_key: None,
            expect_epoch: head.epoch,
            expect_changes: Some(head.changes),
            welcome: if added.is_empty() { Bytes::new() } else { "welcome".into() },
            commit: Some(CommitEvent { message: "commit".into(), reset: head.group_epoch == 0, added }),
            group_info: "info".into(),
        }
    }

    fn commit(&mut self, user: &str, added: &[u16]) -> String {
        self.op(Op::CommitGroup(self.committing(user, added)))
    }

    /// Ann edits her message 5.
    fn editing(&self) -> Relate {
        let RunItem { content_type, body, expect_epoch, .. } = self.ciphertext();
        let (actor, author, relation) = (actor("ann"), "ann".into(), Relation::Edit as i32);
        Relate { actor, author, seq: 5, relation, content_type, body, expect_epoch, ..Relate::default() }
    }

    fn annotating(&self, user: &str, seq: u64) -> Annotate {
        let expect_epoch = self.head().epoch;
        Annotate { actor: actor(user), seq, body: CIPHERTEXT.into(), expect_epoch, ..Annotate::default() }
    }

    fn change(&mut self, user: &str, change: Change) -> String {
        let (user, change) = (user.to_owned().into(), change as i32);
        self.op(Op::ChangeParticipant(ChangeParticipant { actor: actor("ann"), user, change, ..Default::default() }))
    }
}
