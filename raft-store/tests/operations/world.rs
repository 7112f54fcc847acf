//! Random operations of all kinds on four replicas, for the invariants Visibility and Erasure. Commands are drawn from the
//! real state, and there is no model of their outcomes. The only record is every event as it was first written.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{
    command,
    conversation::{deletion::forget, rtc},
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    rows::Row,
    task::TaskKind,
};
use stentor_proto::{
    Bytes,
    ids::{Seq, key_crc},
    internal::{change_participant::Change, command::Op, forget::Step, *},
    record::{self, Event},
    v1::{ConversationKind, Details, EntityKind, Permissions, Profile, Relation, Restriction, Role, TextEntity},
};

pub(super) use super::sandbox::actor;
use super::{draw::Then, naive::bytes, replicas::Replicas, seen::APP};
use crate::support::Place;

/// No checksum spells one of them by chance.
pub(super) const USERS: [&str; 4] = ["annabelle", "bobby-tables", "cemal-pasha", "deanna-troi"];
pub(super) const DIRECT: &str = "direct/annabelle/bobby-tables";
/// The last one is never created.
pub(super) const IDS: [&str; 5] = ["general", "open", "news", DIRECT, "absent"];

/// The seeds in which users also make calls.
pub(super) const CALL_SEEDS: Range<u64> = 100..104;

pub(super) struct World {
    pub(super) replicas: Replicas,
    random: StdRng,
    pub(super) has_calls: bool,
    pub(super) now_ms: u64,
    /// The records of each conversation as they were first written.
    pub(super) written: BTreeMap<&'static str, Vec<Bytes>>,
    /// The hash of each link that was created, with its conversation and its creator.
    pub(super) links: Vec<(&'static str, &'static str, Bytes)>,
    /// Who was erased when each conversation had so many events.
    pub(super) erasures: Vec<(&'static str, BTreeMap<&'static str, u64>)>,
    pub(super) reached: BTreeSet<&'static str>,
}

pub(super) fn decoded(id: &str, record: &Bytes) -> Event {
    record::decode(record, key_crc(APP.as_bytes(), id.as_bytes())).unwrap()
}

impl World {
    pub(super) async fn new(seed: u64) -> Self {
        let (replicas, random) = (Replicas::new(Place::twin).await, StdRng::seed_from_u64(seed));
        let (links, erasures, reached) = Default::default();
        let written = IDS.map(|id| (id, Vec::new())).into();
        let has_calls = CALL_SEEDS.contains(&seed);
        let mut world = Self { replicas, random, has_calls, now_ms: 1_000, written, links, erasures, reached };
        for id in &IDS[..4] {
            world.apply(id, create(id, USERS[0])).await;
        }
        world
    }

    fn below(&mut self, bound: u64) -> u64 {
        self.random.random_range(0..bound)
    }

    pub(super) fn of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize]
    }

    /// Applies a command to a conversation or a user, and returns its first outcome.
    pub(super) async fn apply(&mut self, target: &str, op: Op) -> Outcome {
        let then = match self.below(60) {
            0 => Then::Checkpoint,
            1 => Then::Restart(0),
            2 => Then::Snapshot,
            _ => Then::Nothing,
        };
        let command = command::wrap(bytes(APP), bytes(target), op);
        let outcome = self.replicas.apply(&[command], self.now_ms, then).await.remove(0);
        if let Some(from) = self.written.get(target).map(|written| written.len() as u64 + 1) {
            let new = self.records(target, from).await;
            self.written.get_mut(target).unwrap().extend(new);
        }
        outcome
    }

    pub(super) async fn row(&self, key: RowKey) -> Option<Row> {
        self.replicas.reader().row(&key).await.unwrap()
    }

    pub(super) async fn head(&self, id: &str) -> Option<ConversationRow> {
        let row = self.row(Entity::conversation(APP, id).head()).await;
        if let Some(Row::Conversation(head)) = row { Some(*head) } else { None }
    }

    /// The records from a seq on, as the store gives them to readers.
    pub(super) async fn records(&self, id: &str, from: u64) -> Vec<Bytes> {
        let Some(head) = self.head(id).await.filter(|head| from.max(head.first_seq) < head.next_seq) else {
            return Vec::new();
        };
        let (entity, from) = (Entity::conversation(APP, id), Seq(from.max(head.first_seq)));
        self.replicas.reader().events(&entity, from, Seq(u64::MAX), usize::MAX).await.unwrap()
    }

    /// All rows of an entity but its head.
    pub(super) async fn rows(&self, entity: &Entity) -> Vec<(RowKey, Row)> {
        let mut rows = self.replicas.reader().scan(entity.as_bytes(), None, 100_000).await.unwrap();
        for key in USERS.map(|user| entity.send_state(user, "desk")) {
            rows.extend(self.row(key.clone()).await.map(|row| (key, row)));
        }
        rows
    }

    /// One random command of a user or of a leader, and the timers that are due after it.
    pub(super) async fn step(&mut self) {
        self.now_ms += 500;
        let (id, user) = (IDS[self.of(&[0, 0, 0, 1, 1, 2, 2, 2, 3, 4])], self.of(&USERS));
        let is_call = self.has_calls && self.below(2) == 0;
        match self.below(40) {
            _ if is_call => self.step_of_call(id, user).await,
            0 => self.expire(id).await,
            1 => {
                let release = self.below(2) == 0;
                self.apply(id, Op::Hold(Hold { actor: actor("backend"), release })).await;
            }
            2 if id != "absent" => drop(self.apply(id, create(id, user)).await),
            3..6 => {
                let op = self.of_user(user);
                self.apply(user, op).await;
            }
            _ => {
                let op = self.of_conversation(id, user).await;
                self.apply(id, op).await;
            }
        }
        for task in self.replicas.reader().due_tasks(TaskKind::Timer, None, self.now_ms, 100).await.unwrap() {
            let is_of = |id: &&str| task.key.as_bytes().starts_with(Entity::conversation(APP, id).as_bytes());
            let sub = task.key.name().sub;
            let [at_ms, no] = [0, 8].map(|at| u64::from_be_bytes(sub[at..at + 8].try_into().unwrap()));
            self.apply(IDS.into_iter().find(is_of).unwrap(), Op::Due(Due { at_ms, no, ..Due::default() })).await;
        }
    }

    /// A step of a user in a call, or a timer of the conversation's call that is due.
    async fn step_of_call(&mut self, id: &str, user: &str) {
        let entity = Entity::conversation(APP, id);
        let tasks = self.replicas.reader().due_tasks(TaskKind::Call, None, self.now_ms, 100).await.unwrap();
        let op = match tasks.iter().find(|task| task.key.as_bytes().starts_with(entity.as_bytes())) {
            Some(task) => super::rtc::due(&task.key),
            None => self.of_call(id, user).await,
        };
        self.apply(id, op).await;
    }

    /// Any step that a user can take in a call.
    pub(super) async fn of_call(&mut self, id: &str, user: &str) -> Op {
        let row = self.row(Entity::conversation(APP, id).call()).await;
        let running = if let Some(Row::Call(row)) = row { Some(rtc::view(&row, user, self.now_ms)) } else { None };
        Op::ChangeCall(super::rtc::draw(&mut self.random, actor(user).unwrap(), running.as_ref(), &USERS))
    }

    /// Makes `general` public, and returns the first seq that outsiders may read.
    pub(super) async fn publish(&mut self) -> u64 {
        let permissions = Some(Permissions { public: Some(true), ..Permissions::default() });
        let op = SetPermissions { actor: actor("backend"), permissions, ..Default::default() };
        let outcome = self.apply("general", Op::SetPermissions(op)).await;
        assert!(matches!(outcome, Outcome::Accepted { .. }), "{outcome:?}");
        self.written["general"].len() as u64
    }

    /// A step, or one of the operations that change what a user sees without an addition by somebody else.
    pub(super) async fn step_or_own_change(&mut self) {
        let (id, user) = (self.of(&IDS), self.of(&USERS));
        let seq = 1 + self.below(self.written[id].len() as u64 + 1);
        let (name, id, op) = match self.below(12) {
            0 => ("clear for oneself", id, Op::Clear(Clear { actor: actor(user), ..Clear::default() })),
            1 => ("delete for oneself", id, Op::DeleteForMe(DeleteForMe { actor: actor(user), seq })),
            2 => ("public join", "general", Op::Join(Join { actor: actor(user), public: true, ..Join::default() })),
            _ => return self.step().await,
        };
        if !matches!(self.apply(id, op).await, Outcome::Refused { .. }) {
            self.reached.insert(name);
        }
    }

    /// Deletes a conversation unless it is held, and leaves its purge pending. No step may follow.
    pub(super) async fn delete(&mut self, id: &str) {
        let client_key = Some(ClientKey { client_id: bytes("delete"), first_try_ms: 0 });
        let op = Op::DeleteConversation(DeleteConversation { actor: actor("backend"), client_key });
        if matches!(self.apply(id, op).await, Outcome::Accepted { .. }) {
            self.reached.insert("deleted conversation");
        }
    }

    /// Every text has its author's name, so that a search for the name finds all copies.
    fn text(&self, user: &str) -> String {
        format!("{user} at {}", self.now_ms)
    }

    fn of_user(&mut self, user: &str) -> Op {
        let (conversation, text) = (bytes("general"), self.text(user));
        match self.below(6) {
            0 => Op::OpenSession(OpenSession {
                device: bytes("desk"),
                nonce: vec![self.now_ms as u8; 16].into(),
                ..OpenSession::default()
            }),
            1 => Op::UserConversation(UserConversation { conversation, seq: self.now_ms, ..Default::default() }),
            2 => Op::SetView(SetView { conversation, draft: Some(text.into()), ..SetView::default() }),
            3 => Op::UpdateProfile(UpdateProfile {
                profile: Some(Profile { name: Some(text), ..Profile::default() }),
                ..Default::default()
            }),
            4 => Op::SetStatus(SetStatus { text: text.into(), ..SetStatus::default() }),
            _ => Op::Block(Block { user: bytes("mallory"), ..Block::default() }),
        }
    }

    /// Any operation that a user can ask of a conversation.
    pub(super) async fn of_conversation(&mut self, id: &'static str, user: &'static str) -> Op {
        let (other, events) = (bytes(self.of(&USERS)), self.written[id].len() as u64);
        let (seq, is_rare) = (1 + self.below(events + 1), self.below(4) == 0);
        let ruler = actor(if self.below(2) == 0 && id != DIRECT { "backend" } else { user });
        let role = self.of(&[Role::Reader, Role::Writer, Role::Writer, Role::Admin, Role::Owner]);
        match self.below(35) {
            32.. => self.invite_or_clear(ruler, user),
            0..6 => {
                let change = self.of(&[Change::Add, Change::Add, Change::Add, Change::Remove, Change::Role]).into();
                let role = role.into();
                Op::ChangeParticipant(ChangeParticipant {
                    actor: ruler,
                    user: other,
                    change,
                    role,
                    ..Default::default()
                })
            }
            6..13 => self.send(id, user, if is_rare { seq } else { 0 }).await,
            13..21 => self.relate(id, user),
            21..23 => {
                let (restriction, lift) = (self.of(&[Restriction::Ban, Restriction::Mute]).into(), self.below(2) == 0);
                Op::Restrict(Restrict {
                    actor: ruler,
                    user: other,
                    restriction,
                    lift,
                    for_ms: 6_000,
                    ..Default::default()
                })
            }
            23..25 => {
                let hash = Bytes::from(self.random.random::<[u8; 32]>().to_vec());
                self.links.push((id, user, hash.clone()));
                Op::ChangeLink(ChangeLink {
                    actor: actor(user),
                    hash,
                    approval: self.below(2) == 0,
                    ..Default::default()
                })
            }
            25..27 => {
                let hash =
                    self.links.iter().rfind(|link| link.0 == id).map_or(vec![7; 32].into(), |link| link.2.clone());
                Op::Join(Join { actor: actor(user), hash, ..Join::default() })
            }
            27 => Op::Join(Join { actor: ruler, user: other, refuse: is_rare, ..Join::default() }),
            28 => {
                let (send, invite) = (Some(Role::Reader.into()), Some(role.into()));
                let permissions = Some(Permissions { send, invite, ..Permissions::default() });
                Op::SetPermissions(SetPermissions { actor: ruler, permissions, ..Default::default() })
            }
            29 if is_rare => Op::ReadThread(ReadThread { actor: actor(user), seq, upto_seq: 0 }),
            29 => {
                let details = Some(Details { title: Some(self.now_ms.to_string()), ..Details::default() });
                Op::ChangeDetails(ChangeDetails { actor: ruler, details, ..Default::default() })
            }
            _ => Op::Receive(Receive {
                positions: vec![Position { user: bytes(user), delivered: events, read: events }],
            }),
        }
    }

    fn invite_or_clear(&mut self, ruler: Option<Actor>, user: &str) -> Op {
        match self.below(12) {
            0 => Op::Clear(Clear { actor: ruler, for_everybody: true, client_key: None }),
            1..6 => Op::ChangeInvitation(ChangeInvitation { actor: actor(user), user: bytes(user), accept: true }),
            _ => Op::ChangeParticipant(ChangeParticipant {
                actor: actor(self.of(&[USERS[0], user])),
                user: bytes(self.of(&USERS)),
                change: Change::Add.into(),
                admission: Admission::Invite.into(),
                role: Role::Writer.into(),
                ..Default::default()
            }),
        }
    }

    async fn send(&mut self, id: &str, user: &str, reply_to: u64) -> Op {
        let (how, body) = (self.below(6), self.text(user).into());
        let all = TextEntity { kind: EntityKind::MentionAll.into(), length: 2, ..TextEntity::default() };
        let (entities, vanish_after_ms) = (if how == 1 { vec![all] } else { vec![] }, 5_000 * u64::from(how == 2));
        let item =
            RunItem { body, reply_to, entities, vanish_after_ms, vanish_from_read: how == 2, ..Default::default() };
        let (mut item, actor) = (command::checked_item(item, usize::MAX), actor(user));
        if how == 0 {
            let (at_ms, no) = (self.now_ms + 8_000, self.now_ms);
            return Op::Schedule(Schedule { actor, item: Some(item), at_ms, no, ..Schedule::default() });
        }
        let state = self.row(Entity::conversation(APP, id).send_state(user, "desk")).await;
        let last = if let Some(Row::SendState(state)) = state { state.last } else { 0 };
        item.client_key = Some(ClientKey { client_id: self.now_ms.to_string().into(), first_try_ms: 0 });
        Op::SendRun(SendRun { actor, send_no: last + 1, items: vec![item], ..SendRun::default() })
    }

    /// As a node proposes it, with the author that it has read.
    fn relate(&mut self, id: &'static str, user: &str) -> Op {
        use Relation::{Deleted, Edit, Pinned, PollEnded, ReactionAdded, ReactionRemoved, Unpinned, Voted};
        let relation = self.of(&[ReactionAdded, ReactionAdded, Edit, Edit, Voted, Pinned, Deleted]);
        let relation = if self.below(8) == 0 { self.of(&[ReactionRemoved, Unpinned, PollEnded]) } else { relation };
        let events = self.written[id].iter().map(|record| decoded(id, record).header);
        let messages: Vec<_> = events.filter(|header| header.message_no > 0).collect();
        let at = self.below(messages.len().max(1) as u64) as usize;
        let earlier = messages.get(at).cloned().unwrap_or_default();
        let author = String::from_utf8_lossy(&earlier.sender).into_owned();
        let is_gone = |(erased, heads): &(&str, BTreeMap<&str, u64>)| *erased == author && earlier.seq <= heads[id];
        let author = if self.erasures.iter().any(is_gone) { "" } else { author.as_str() };
        let user = if relation == Edit && !author.is_empty() { author } else { user };
        Op::Relate(Relate {
            actor: actor(user),
            seq: earlier.seq,
            relation: relation.into(),
            reaction: bytes(if matches!(relation, ReactionAdded | ReactionRemoved) { "ok" } else { "" }),
            body: if relation == Edit { self.text(user).into() } else { Bytes::new() },
            choices: if relation == Voted { vec![0] } else { Vec::new() },
            poll: Some(PollRules { options: 2, choices: 1, ..PollRules::default() }),
            author: bytes(author),
            answers: earlier.about_seq,
            ..Relate::default()
        })
    }

    async fn expire(&mut self, id: &'static str) {
        let first_seq = 1 + self.below(1 + self.written[id].len() as u64 / 3);
        let rows = self.rows(&Entity::conversation(APP, id)).await.iter().map(|(key, _)| key.name()).collect();
        self.apply(id, Op::Expire(Expire { first_seq, rows, commits: Vec::new() })).await;
    }

    /// Erases a user in the steps that a broker proposes.
    pub(super) async fn erase(&mut self, user: &'static str) {
        let op = |step| Op::Forget(Forget { user: bytes(user), step: Some(step) });
        for id in IDS {
            let entity = Entity::conversation(APP, id);
            let is_heir = |(key, row): &(RowKey, Row)| {
                matches!(row, Row::Participant(row) if stentor_engine::access::role(row).is_some())
                    && key.name().sub != user
            };
            let heir = self.rows(&entity).await.into_iter().find(is_heir).map(|(key, _)| key.name().sub);
            self.apply(id, op(Step::Leave(ForgetParticipant { heir: heir.unwrap_or_default() }))).await;
            let mut events = ForgetEvents::default();
            self.records(id, 1).await.iter().for_each(|it| forget::note(&mut events, &decoded(id, it), user));
            self.apply(id, op(Step::Events(events))).await;
            let is_visited = |(key, _): &(RowKey, Row)| {
                let has = |&kind: &Kind| key.as_bytes().starts_with(forget::prefix(&entity, kind, user).as_bytes());
                forget::KINDS.iter().any(has)
            };
            let rows = self.rows(&entity).await.into_iter().filter(is_visited).map(|(key, _)| key.name()).collect();
            self.apply(id, op(Step::Rows(ForgetRows { rows }))).await;
        }
        let rows = self.rows(&Entity::user(APP, user)).await.iter().map(|(key, _)| key.name()).collect();
        self.apply(user, Op::ForgetUser(ForgetUser { rows })).await;
        self.erasures.push((user, self.written.iter().map(|(id, records)| (*id, records.len() as u64)).collect()));
    }
}

pub(super) fn create(id: &str, user: &str) -> Op {
    let kind = match id {
        DIRECT => ConversationKind::Direct,
        "news" => ConversationKind::Channel,
        _ => ConversationKind::Group,
    };
    let participants = vec![bytes(if user == USERS[1] { USERS[0] } else { USERS[1] })];
    Op::Create(Create {
        actor: actor(user),
        kind: kind.into(),
        participants,
        history_full: id == "open",
        ..Default::default()
    })
}
