//! Files on the four replicas: they follow their messages, and exactly those who may read a message may download its files.
//! The model is a plain list of files.

use std::collections::{BTreeMap, BTreeSet};

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{
    access::View,
    command,
    conversation::files::{UNSENT_MS, read::Downloader},
    effect::Outcome,
    key::{Kind, RowKey},
    rows::Row,
    task::TaskKind,
};
use stentor_proto::{
    ids::Seq,
    internal::{change_participant::Change, command::Op, forget::Step, *},
    reason::Reason,
    v1::{ConversationKind, File, Relation},
};

use super::{
    draw::Then,
    general::{ID, actor, entity, head_of},
    naive::bytes,
    replicas::Replicas,
    seen::APP,
};
use crate::support::{Place, simulate};

const USERS: [&str; 3] = ["annabelle", "bobby", "cemil"];
const VANISH_MS: u64 = 5_000;

#[derive(Debug, Clone, Default)]
struct Modelled {
    sender: &'static str,
    is_complete: bool,
    created_ms: u64,
    /// 0: unsent.
    seq: u64,
    vanishes: bool,
    /// Only a legal hold keeps it.
    is_deleted: bool,
    /// Who was there when it was sent, and has not deleted it for themselves.
    readers: BTreeSet<&'static str>,
}

struct Play {
    replicas: Replicas,
    random: StdRng,
    now_ms: u64,
    files: BTreeMap<String, Modelled>,
    present: BTreeSet<&'static str>,
    is_held: bool,
    reached: BTreeSet<&'static str>,
}

fn number(key: &RowKey) -> u64 {
    u64::from_be_bytes(*key.as_bytes().last_chunk().unwrap())
}

impl Play {
    async fn apply(&mut self, op: Op) -> Result<u64, Reason> {
        let then = Then::random(&mut self.random);
        self.now_ms += 1;
        let command = command::wrap(bytes(APP), bytes(ID), op);
        match self.replicas.apply(&[command], self.now_ms, then).await.remove(0) {
            Outcome::Accepted { seq, .. } => Ok(seq.0),
            Outcome::Refused { reason, .. } => Err(reason),
            _ => Ok(0),
        }
    }

    async fn rows(&self) -> BTreeMap<RowKey, Row> {
        self.replicas.reader().scan(entity().as_bytes(), None, 100_000).await.unwrap().into_iter().collect()
    }

    async fn names(&self) -> Vec<RowName> {
        self.rows().await.keys().map(RowKey::name).collect()
    }

    fn pick(&mut self, wanted: impl Fn(&Modelled) -> bool) -> Option<(String, Modelled)> {
        let found: Vec<_> = self.files.iter().filter(|(_, file)| wanted(file)).collect();
        let (id, file) = found.get(self.random.random_range(0..found.len().max(1)))?;
        Some(((*id).clone(), (*file).clone()))
    }

    /// These files go; a legal hold keeps those that were sent.
    fn lose(&mut self, why: &'static str, is_lost: impl Fn(&Modelled) -> bool) {
        for file in self.files.values_mut().filter(|file| is_lost(file)) {
            file.is_deleted = true;
            self.reached.insert(if self.is_held && file.seq > 0 { "held" } else { why });
        }
        self.files.retain(|_, file| !file.is_deleted || self.is_held && file.seq > 0);
    }

    async fn change(&mut self, user: &'static str, change: Change) {
        let op =
            ChangeParticipant { actor: actor("admin"), user: bytes(user), change: change.into(), ..<_>::default() };
        self.apply(Op::ChangeParticipant(op)).await.unwrap();
        let _ = if change == Change::Add { self.present.insert(user) } else { self.present.remove(user) };
    }

    async fn upload(&mut self, sender: &'static str) {
        let (id, is_complete) = (format!("{:032x}", self.random.random::<u128>()), self.random.random_bool(0.9));
        let file = Some(Box::new(File { id: id.clone(), name: format!("of {sender}"), size: 3, ..File::default() }));
        let create = CreateFile { actor: actor(sender), file: file.clone(), key: vec![7; 32].into(), client_key: None };
        self.apply(Op::CreateFile(create)).await.unwrap();
        self.files.insert(id, Modelled { sender, is_complete, created_ms: self.now_ms, ..Modelled::default() });
        if is_complete {
            self.apply(Op::CompleteFile(CompleteFile { actor: actor(sender), file })).await.unwrap();
        }
    }

    async fn send(&mut self, by: &'static str) {
        self.upload(by).await;
        let is_any = self.random.random_bool(0.2);
        let picked = (0..2).filter_map(|_| self.pick(|file| is_any || file.sender == by && file.seq == 0));
        let picked: BTreeMap<_, _> = picked.collect();
        let refusal = picked.values().find_map(|file| match file.sender == by && file.seq == 0 {
            true => (!file.is_complete).then_some(Reason::FileIncomplete),
            false => Some(Reason::UnknownFile),
        });
        let (vanishes, seq) = (self.random.random_bool(0.25), head_of(&self.replicas).await.next_seq);
        let (files, vanish_after_ms) = (picked.keys().cloned().collect(), if vanishes { VANISH_MS } else { 0 });
        let items = vec![RunItem { files, vanish_after_ms, ..RunItem::default() }];
        let outcome = self.apply(Op::SendRun(SendRun { actor: actor(by), items, ..SendRun::default() })).await;
        assert_eq!(outcome, refusal.map_or(Ok(seq), Err));
        self.reached.extend(refusal.map(Reason::code));
        for (id, file) in picked.into_iter().filter(|_| refusal.is_none()) {
            self.files.insert(id, Modelled { seq, vanishes, readers: self.present.clone(), ..file });
        }
    }

    async fn delete(&mut self, user: &'static str, for_everybody: bool) {
        let Some((_, Modelled { seq, sender, .. })) = self.pick(|file| file.readers.contains(user)) else { return };
        if for_everybody {
            let (actor, relation) = (actor("admin"), Relation::Deleted.into());
            let delete = Relate { actor, seq, relation, author: bytes(sender), ..Relate::default() };
            self.apply(Op::Relate(delete)).await.unwrap();
            return self.lose("deleted", |file| file.seq == seq);
        }
        self.apply(Op::DeleteForMe(DeleteForMe { actor: actor(user), seq })).await.unwrap();
        self.files.values_mut().filter(|file| file.seq == seq).for_each(|file| _ = file.readers.remove(user));
    }

    /// Lets time pass, and does what a leader does with the tasks that are due.
    async fn wait(&mut self, ms: u64) {
        self.now_ms += ms;
        let now_ms = self.now_ms;
        for task in self.replicas.reader().due_tasks(TaskKind::Timer, None, now_ms, 1_000).await.unwrap() {
            self.apply(Op::Due(Due { at_ms: task.due_ms, no: number(&task.key), ..Due::default() })).await.unwrap();
        }
        self.lose("vanished", |file| file.vanishes);
        self.run_tasks(now_ms).await;
        self.lose("unsent", |file| file.seq == 0 && file.created_ms + UNSENT_MS <= now_ms);
    }

    async fn run_tasks(&mut self, now_ms: u64) {
        for task in self.replicas.reader().due_tasks(TaskKind::File, None, now_ms, 1_000).await.unwrap() {
            // It names every message, also those that must stay.
            let (no, seqs) = (number(&task.key), (1..head_of(&self.replicas).await.next_seq).collect());
            let op = match task.due_ms {
                0 => Op::ReleaseFiles(ReleaseFiles { no, seqs, last: true }),
                at_ms => Op::ExpireUpload(ExpireUpload { at_ms, no }),
            };
            self.apply(op).await.unwrap();
        }
    }

    async fn toggle_hold(&mut self) {
        self.is_held = !self.is_held;
        self.apply(Op::Hold(Hold { actor: actor("admin"), release: !self.is_held })).await.unwrap();
        if !self.is_held && self.random.random_bool(0.3) {
            // A new hold comes before the task.
            self.is_held = true;
            self.apply(Op::Hold(Hold { actor: actor("admin"), release: false })).await.unwrap();
        }
        self.run_tasks(0).await;
        self.lose("released", |file| file.is_deleted);
    }

    async fn expire(&mut self, by_clearing: bool) {
        let head = head_of(&self.replicas).await;
        let first_seq = if by_clearing { head.next_seq } else { self.random.random_range(1..head.next_seq) };
        let op = match by_clearing {
            true => Op::Clear(Clear { actor: actor("admin"), for_everybody: true, client_key: None }),
            false => Op::Expire(Expire { first_seq, rows: self.names().await, commits: Vec::new() }),
        };
        assert_eq!(self.apply(op).await.err(), self.is_held.then_some(Reason::LegalHold));
        if !self.is_held {
            let rows = self.names().await;
            self.apply(Op::Purge(Purge { seq: head.next_seq, rows, last: true })).await.unwrap();
            self.lose(if by_clearing { "cleared" } else { "expired" }, |file| (1..first_seq).contains(&file.seq));
        }
    }

    async fn erase(&mut self, user: &'static str) {
        let own: BTreeSet<u64> = self.files.values().filter(|file| file.sender == user).map(|file| file.seq).collect();
        let contents: Vec<u64> = own.into_iter().filter(|&seq| seq > 0).collect();
        let forget = |step| Op::Forget(Forget { user: bytes(user), step: Some(step) });
        self.apply(forget(Step::Leave(ForgetParticipant::default()))).await.unwrap();
        self.apply(forget(Step::Events(ForgetEvents { contents, ..ForgetEvents::default() }))).await.unwrap();
        let mut rows = self.names().await;
        rows.retain(|row| [Kind::File, Kind::Uploads, Kind::Participant].iter().any(|&kind| kind as u32 == row.kind));
        self.apply(forget(Step::Rows(ForgetRows { rows }))).await.unwrap();
        self.lose("erased", |file| file.sender == user);
        self.present.remove(user);
        self.files.values_mut().for_each(|file| _ = file.readers.remove(user));
    }

    /// The rows are those of the model's files, and everybody may download exactly what the model says.
    async fn check(&self) {
        let (rows, head, entity) = (self.rows().await, head_of(&self.replicas).await, entity());
        let of = |kind| rows.iter().filter(move |(key, _)| key.kind() == Some(kind));
        assert!(of(Kind::File).map(|(key, _)| key.name().sub).eq(self.files.keys().map(|id| bytes(id))), "the files");
        let seqs: BTreeSet<u64> = self.files.values().map(|file| file.seq).filter(|&seq| seq > 0).collect();
        assert_eq!(of(Kind::Attached).map(|(key, _)| number(key)).collect::<BTreeSet<_>>(), seqs);
        for user in USERS.into_iter().chain(["admin"]) {
            let unsent = self.files.values().filter(|file| file.sender == user && file.seq == 0).count() as u32;
            let counted: Option<Row> = (unsent > 0).then(|| UploadsRow { count: unsent }.into());
            assert_eq!(rows.get(&entity.uploads(user)), counted.as_ref(), "{user}");
            let participant = rows.get(&entity.participant(user));
            let participant = if let Some(Row::Participant(row)) = participant { Some(row.clone()) } else { None };
            let view = if user == "admin" { View::admin(head) } else { View::new(head, participant) };
            let reader = Downloader { view: &view, user, held: user == "admin" && self.is_held };
            for (id, file) in &self.files {
                let Row::File(row) = &rows[&entity.file(id)] else { panic!("{id} is no file") };
                let message = rows.get(&entity.attached(Seq(file.seq)));
                let message = if let Some(Row::Attached(message)) = message { Some(message) } else { None };
                let may = match file.seq {
                    _ if user == "admin" => file.seq > 0,
                    0 => self.present.contains(user) && file.sender == user && file.is_complete,
                    _ => self.present.contains(user) && file.readers.contains(user) && !file.is_deleted,
                };
                assert_eq!(reader.may_open(row, message), may, "{user}: {file:?}");
            }
        }
        for reader in self.replicas.readers() {
            let newest = reader.scan_back(entity.attached(Seq(0)), entity.attached(Seq(u64::MAX)), 3).await.unwrap();
            assert!(newest.iter().map(|(key, _)| number(key)).eq(seqs.iter().rev().take(3).copied()), "the newest");
            assert_eq!(reader.app_file_bytes(APP, true).await.unwrap().total(), 3 * self.files.len() as u64);
            assert_eq!(reader.app_file_bytes("other", false).await.unwrap().total(), 0);
        }
    }
}

async fn play(seed: u64, place: fn() -> Place) -> BTreeSet<&'static str> {
    println!("seed {seed}");
    let (replicas, random) = (Replicas::new(place).await, StdRng::seed_from_u64(seed));
    let (files, present, reached) = Default::default();
    let mut play = Play { replicas, random, now_ms: 1_000, files, present, is_held: false, reached };
    let create = Create { actor: actor("owner"), kind: ConversationKind::Group.into(), ..Create::default() };
    play.apply(Op::Create(create)).await.unwrap();
    for _ in 0..70 {
        let user = USERS[play.random.random_range(0..USERS.len())];
        match play.random.random_range(0..32) {
            _ if !play.present.contains(user) => play.change(user, Change::Add).await,
            0 => play.change(user, Change::Remove).await,
            1 => play.erase(user).await,
            how @ 2..4 => play.expire(how == 2).await,
            how @ 4..9 => play.delete(user, how > 5).await,
            how @ 9..12 => play.wait(if how == 9 { UNSENT_MS } else { 2 * VANISH_MS }).await,
            12..15 => play.toggle_hold().await,
            15 => play.replicas.compare().await.unwrap(),
            16..19 => play.upload(user).await,
            _ => play.send(user).await,
        }
        play.check().await;
    }
    if play.is_held {
        play.apply(Op::Hold(Hold { actor: actor("admin"), release: true })).await.unwrap();
    }
    let client_key = Some(ClientKey { client_id: bytes("k"), first_try_ms: 0 });
    let seq =
        play.apply(Op::DeleteConversation(DeleteConversation { actor: actor("owner"), client_key })).await.unwrap();
    let rows = play.names().await;
    play.apply(Op::Purge(Purge { seq, rows, last: true })).await.unwrap();
    assert!(play.rows().await.keys().all(|key| key.kind() == Some(Kind::Outbox)), "a deletion leaves no file");
    play.replicas.end(&BTreeMap::new()).await.unwrap();
    play.reached
}

#[test]
fn files_follow_their_messages_and_reach_only_their_readers() {
    let reached: BTreeSet<_> = (0..12).flat_map(|seed| simulate(seed, Box::pin(play(seed, Place::twin)))).collect();
    let losses = ["cleared", "deleted", "erased", "expired", "held", "released", "unsent", "vanished"];
    assert_eq!(reached, losses.into_iter().chain(["FILE_INCOMPLETE", "UNKNOWN_FILE"]).collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_follow_their_messages_on_real_disks() {
    Box::pin(play(12, Place::real)).await;
}
