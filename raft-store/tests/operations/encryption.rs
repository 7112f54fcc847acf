//! An encrypted group on the four replicas, with racing commits of up to 600 KB, changes of participants and confirmations.
//! Every outcome and the stored Welcomes must be those of a model.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{
    command,
    key::{Entity, Kind},
    rows::Row,
};
use stentor_proto::{
    internal::{change_participant::Change, command::Op, *},
    v1::{CommitEvent, ConversationKind, EncryptionMode},
};

use super::{
    draw::{Then, USERS},
    general::{ID, actor},
    naive::bytes,
    replicas::Replicas,
    seen::APP,
};
use crate::support::{Place, simulate};

const STEPS: usize = 250;

#[derive(Default)]
struct Model {
    now: u64,
    participants: BTreeSet<&'static str>,
    epoch: u64,
    /// When the group began.
    reset_ms: Option<u64>,
    changes: u64,
    /// The `changes` that the group reflects.
    committed: Option<u64>,
    /// By epoch: the Welcome, and the users whose device waits for it.
    welcomes: BTreeMap<u64, (Bytes, BTreeSet<&'static str>)>,
}

fn member(user: &str) -> Bytes {
    format!("{user:16}").into()
}

/// Usually the present value.
fn stale(random: &mut StdRng, value: u64) -> u64 {
    value.saturating_sub(random.random_bool(0.2).into())
}

/// Each step returns a command, and the reason of its refusal or `ok`.
impl Model {
    fn commit(&mut self, random: &mut StdRng, user: &str) -> (Op, &'static str) {
        let (expect_epoch, reset) = (stale(random, self.epoch), random.random_bool(0.2));
        let expect_changes = (reset || random.random_bool(0.8)).then(|| stale(random, self.changes));
        let added: BTreeSet<_> = USERS.into_iter().filter(|_| random.random_bool(0.2)).collect();
        let part = Bytes::from(vec![random.random::<u8>(); if random.random_bool(0.03) { 200_000 } else { 50 }]);
        let reason = match self.reset_ms {
            _ if !self.participants.contains(user) => "NOT_A_PARTICIPANT",
            _ if expect_epoch != self.epoch => "WRONG_EPOCH",
            None if !reset => "WRONG_EPOCH",
            _ if expect_changes.is_some_and(|changes| changes != self.changes) => "COMMIT_NEEDED",
            Some(reset_ms) if reset && self.now < reset_ms + 5_000 => "RATE_LIMITED",
            _ => "ok",
        };
        let commit = CommitGroup {
            actor: actor(user),
            client_key: None,
            expect_epoch,
            expect_changes,
            welcome: if added.is_empty() { Bytes::new() } else { part.clone() },
            commit: Some(CommitEvent {
                message: part.clone(),
                reset,
                added: added.iter().copied().map(member).collect(),
            }),
            group_info: part.clone(),
        };
        if reason == "ok" {
            self.epoch += 1;
            self.reset_ms = reset.then_some(self.now).or(self.reset_ms);
            self.committed = expect_changes.or(self.committed);
            self.welcomes.insert(self.epoch, (part, added));
        }
        (Op::CommitGroup(commit), reason)
    }

    fn send(&self, random: &mut StdRng, user: &str) -> (Op, &'static str) {
        let (epoch, is_plain) = (stale(random, self.epoch), random.random_bool(0.1));
        let reason = match is_plain {
            _ if !self.participants.contains(user) => "NOT_A_PARTICIPANT",
            true => "ENCRYPTION_REQUIRED",
            _ if epoch != self.epoch => "WRONG_EPOCH",
            _ if self.committed != Some(self.changes) => "COMMIT_NEEDED",
            _ => "ok",
        };
        let content_type = bytes(if is_plain { "" } else { "message/mls" });
        let item = RunItem { content_type, body: bytes("x"), expect_epoch: Some(epoch), ..RunItem::default() };
        let items = vec![command::checked_item(item, usize::MAX)];
        (Op::SendRun(SendRun { actor: actor(user), items, ..SendRun::default() }), reason)
    }

    fn confirm(&mut self, random: &mut StdRng, user: &'static str) -> (Op, &'static str) {
        let (epoch, is_participant) = (stale(random, self.epoch), self.participants.contains(user));
        if is_participant {
            self.welcomes.range_mut(..=epoch).for_each(|(_, (_, waiting))| _ = waiting.remove(user));
        }
        let confirm = ConfirmWelcome { actor: actor(user), member: member(user), epoch };
        (Op::ConfirmWelcome(confirm), if is_participant { "ok" } else { "NOT_A_PARTICIPANT" })
    }

    /// The owner adds or removes another user, or changes her own devices.
    fn change(&mut self, user: &'static str) -> (Op, &'static str) {
        self.changes += 1;
        if user == USERS[0] {
            return (Op::NoteKeyChange(NoteKeyChange {}), "ok");
        }
        let was_in = !self.participants.insert(user);
        if was_in {
            self.participants.remove(user);
        }
        let change = if was_in { Change::Remove } else { Change::Add }.into();
        let change = ChangeParticipant { actor: actor(USERS[0]), user: bytes(user), change, ..Default::default() };
        (Op::ChangeParticipant(change), "ok")
    }

    fn clear(&mut self) -> (Op, &'static str) {
        (self.reset_ms, self.committed) = (None, None);
        self.welcomes.clear();
        (Op::Clear(Clear { actor: actor(USERS[0]), for_everybody: true, client_key: None }), "ok")
    }

    async fn check_welcomes(&self, replicas: &Replicas) {
        let prefix = Entity::conversation(APP, ID).key(Kind::Welcome, &[]);
        let stored = replicas.reader().scan(prefix.as_bytes(), None, 1_000).await.unwrap();
        let stored = stored.into_iter().map(|(key, row)| (key.name().sub.to_vec(), row));
        let wanted = self.welcomes.iter().filter(|(_, (_, waiting))| !waiting.is_empty());
        let wanted = wanted.map(|(epoch, (welcome, _))| {
            (epoch.to_be_bytes().to_vec(), Row::from(WelcomeRow { welcome: welcome.clone() }))
        });
        assert!(stored.eq(wanted), "other Welcomes are stored in epoch {}", self.epoch);
    }
}

async fn play(seed: u64, place: fn() -> Place) -> BTreeSet<&'static str> {
    let (mut replicas, mut random) = (Replicas::new(place).await, StdRng::seed_from_u64(seed));
    let mut model = Model { now: 1_000, participants: USERS.into(), ..Model::default() };
    let create = Create {
        actor: actor(USERS[0]),
        kind: ConversationKind::Group.into(),
        participants: USERS[1..].iter().map(|user| bytes(user)).collect(),
        encrypted: true,
        encryption_mode: EncryptionMode::Allow.into(),
        ..Create::default()
    };
    let (mut next, mut reached) = ((Op::Create(create), "ok"), BTreeSet::new());
    for step in 0..STEPS {
        let then = Then::one_of(&mut random, 40);
        let command = command::wrap(bytes(APP), bytes(ID), next.0);
        let outcome = replicas.apply(&[command], model.now, then).await.remove(0);
        let reason = outcome.refusal().map_or_else(|| "ok".into(), |refusal| refusal.reason);
        assert_eq!(reason, next.1, "seed {seed}, step {step}");
        reached.insert(next.1);
        model.check_welcomes(&replicas).await;
        model.now += random.random_range(1..500);
        let user = USERS[random.random_range(0..USERS.len())];
        next = match random.random_range(0..100) {
            0..45 => model.commit(&mut random, user),
            45..75 => model.send(&mut random, user),
            75..88 => model.confirm(&mut random, user),
            88..99 => model.change(user),
            _ => model.clear(),
        };
    }
    replicas.end(&BTreeMap::new()).await.unwrap();
    reached
}

#[test]
fn commits_follow_the_manual_on_every_replica() {
    let reached: BTreeSet<_> = (0..4).flat_map(|seed| simulate(seed, Box::pin(play(seed, Place::twin)))).collect();
    let wanted = ["COMMIT_NEEDED", "ENCRYPTION_REQUIRED", "NOT_A_PARTICIPANT", "RATE_LIMITED", "WRONG_EPOCH", "ok"];
    assert_eq!(reached, wanted.into());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commits_follow_the_manual_on_real_disks() {
    Box::pin(play(4, Place::real)).await;
}
