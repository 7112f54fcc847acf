//! Deleted messages lose their content for readers at once, and on disk after a while.

#![allow(clippy::unwrap_used, clippy::panic, unreachable_pub)]

use std::{fs, path::Path};

use openraft::storage::RaftLogStorage;
use stentor_engine::{command, conversation::relate::relate, key::Entity};
use stentor_proto::{
    ids::{ConversationId, DeviceId, Seq, ShardId, UserId},
    internal::{Actor, Command, Create, Hold, Relate, Send},
    record,
    v1::{ConversationKind, Relation},
};
use stentor_raft_store::{ReplicaReport, Store};
use support::{Place, Replica, app};

use crate::{on_both, support};

on_both!(replicas_that_wrote_checkpoints_at_other_times_are_equal);

pub fn actor(admin: bool) -> Option<Actor> {
    let (ann, device) = (UserId::new("ann").unwrap(), DeviceId::new("phone").unwrap());
    Some(command::actor(&ann, Some(&device), admin))
}

pub fn tea() -> ConversationId {
    ConversationId::new("tea").unwrap()
}

pub fn create() -> Command {
    let create = Create { actor: actor(false), kind: ConversationKind::Group as i32, ..Create::default() };
    command::create(&app(), &tea(), create)
}

/// Its text is in no other.
fn message(n: u64) -> Command {
    let body = format!("{} secret", n.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15)).into();
    command::send(&app(), &tea(), Send { actor: actor(false), body, ..Send::default() })
}

pub fn about(seq: u64, relation: Relation, body: &str) -> Command {
    let (author, body) = ("ann".into(), body.to_owned().into());
    let relate_ = Relate { actor: actor(false), seq, relation: relation as i32, author, body, ..Relate::default() };
    relate(&app(), &tea(), relate_)
}

fn hold(release: bool) -> Command {
    command::hold(&app(), &tea(), Hold { actor: actor(true), release })
}

/// Messages 2 to 41 and edits; some are deleted soon, some late, some twice.
fn commands() -> Vec<Command> {
    let mut all = vec![create()];
    for n in 0..40 {
        all.push(message(n));
        match n {
            5 => all.push(about(3, Relation::Edit, "edited secret")),
            6 => all.push(about(3, Relation::Deleted, "")),
            20 => all.extend([4, 5, 6, 12].map(|seq| about(seq, Relation::Deleted, ""))),
            30 => all.extend([4, 20].map(|seq| about(seq, Relation::Deleted, ""))),
            _ => {}
        }
    }
    all
}

async fn bodies(replica: &Replica) -> Vec<(u64, usize)> {
    let entity = Entity::conversation("app", "tea");
    let events = replica.shard.reader.events(&entity, Seq(1), Seq(u64::MAX), usize::MAX).await.unwrap();
    let backward = replica.shard.reader.events_before(&entity, Seq(u64::MAX), 1_000, usize::MAX).await.unwrap();
    assert_eq!(events, backward);
    let sizes = events.iter().map(|event| {
        let header = record::header(event).unwrap();
        let body = u32::from_le_bytes(event[4..8].try_into().unwrap()) as usize;
        assert_eq!(header.erased, record::is_erased(event).unwrap());
        (header.seq, if header.erased { 0 } else { body.max(1) })
    });
    sizes.collect()
}

async fn replay(place: &Place, checkpoint_every: usize) -> (ReplicaReport, Vec<(u64, usize)>) {
    let (_store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    for (n, command) in commands().iter().enumerate() {
        replica.command(n as u64 + 1, command).await;
        if n % checkpoint_every == checkpoint_every - 1 {
            replica.checkpoint().await;
        }
    }
    let (report, seen) = (replica.shard.reader.verify().await.unwrap(), bodies(&replica).await);
    replica.checkpoint().await;
    assert_eq!(replica.shard.reader.verify().await.unwrap(), report, "a checkpoint changes nothing that readers see");
    assert_eq!(bodies(&replica).await, seen);
    (report, seen)
}

async fn replicas_that_wrote_checkpoints_at_other_times_are_equal(place: fn() -> Place) {
    let (report, seen) = replay(&place(), 1_000).await;
    let erased: Vec<u64> = seen.iter().filter(|(_, body)| *body == 0).map(|(seq, _)| *seq).collect();
    assert_eq!(erased, [3, 4, 5, 6, 8, 12, 20]);
    for checkpoint_every in [1, 2, 7, 25] {
        assert!(replay(&place(), checkpoint_every).await == (report.clone(), seen.clone()), "every {checkpoint_every}");
    }
}

/// How many files of a directory have this text.
pub fn files_with(dir: &Path, text: &str) -> usize {
    let entries: Vec<_> = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    let has = |path: &Path| {
        let bytes = support::tables::decompressed(path);
        bytes.windows(text.len()).any(|window| window == text.as_bytes())
    };
    entries.iter().map(|path| if path.is_dir() { files_with(path, text) } else { usize::from(has(path)) }).sum()
}

/// As a broker does it.
pub async fn leave_the_files(store: &Store, replica: &mut Replica) {
    replica.checkpoint().await;
    let durable = store.position(ShardId(1)).unwrap().durable.unwrap();
    replica.shard.log.purge(durable).await.unwrap();
    // A vote is synced behind the purge.
    replica.vote(1).await;
    store.force_scrub(0);
    crate::scrub::finish(store, crate::scrub::POLICY, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_file_has_a_deleted_text_unless_a_legal_hold_keeps_it() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    replica.write(0..1).await;
    let (text, other) = ("7361 a text that nobody else has 9174", "8123 what stays 5512");
    let send = |body: &str| {
        command::send(&app(), &tea(), Send { actor: actor(false), body: body.to_owned().into(), ..Send::default() })
    };
    let all = [create(), send(text), send(other), about(2, Relation::Edit, text), hold(false)];
    for (n, command) in all.iter().enumerate() {
        replica.command(n as u64 + 1, command).await;
        replica.checkpoint().await;
    }
    assert!(files_with(dir.path(), text) >= 2, "the log and the state have it");
    replica.command(6, &about(2, Relation::Deleted, "")).await;
    leave_the_files(&store, &mut replica).await;
    assert_eq!(bodies(&replica).await.iter().filter(|(_, body)| *body == 0).count(), 2, "readers do not see it");
    let entity = Entity::conversation("app", "tea");
    let kept = replica.shard.reader.stored_events(&entity, Seq(2), Seq(2), 1).await.unwrap();
    assert!(kept[0].ends_with(text.as_bytes()) && files_with(dir.path(), text) > 0, "it is held");
    replica.command(7, &hold(true)).await;
    leave_the_files(&store, &mut replica).await;
    assert_eq!((files_with(dir.path(), text), files_with(dir.path(), other)), (0, 1));
    assert!(!store.position(ShardId(1)).unwrap().is_stale);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restart_does_not_forget_what_files_still_have() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let text = "5512 a text that is deleted just before the end 7361";
    {
        let (store, mut replica) = place.open_replica().await;
        replica.write(0..1).await;
        let body = text.to_owned().into();
        let send = command::send(&app(), &tea(), Send { actor: actor(false), body, ..Send::default() });
        for (n, command) in [create(), send, about(2, Relation::Deleted, "")].iter().enumerate() {
            replica.command(n as u64 + 1, command).await;
            replica.checkpoint().await;
        }
        store.close().await;
    }
    assert!(files_with(dir.path(), text) > 0);
    let (store, mut replica) = place.open_replica().await;
    assert!(store.position(ShardId(1)).unwrap().is_stale);
    replica.write(4..5).await;
    leave_the_files(&store, &mut replica).await;
    assert_eq!(files_with(dir.path(), text), 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tables_use_zstd_from_level_6_and_lose_deleted_texts() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    let text = "a text that compresses well ".repeat(40);
    let send =
        command::send(&app(), &tea(), Send { actor: actor(false), body: text.clone().into(), ..Send::default() });
    replica.write(0..1).await;
    for (index, command) in (1..).zip([create(), message(0), message(1), send]) {
        replica.command(index, &command).await;
    }
    replica.checkpoint().await;
    let is_literal = || {
        let files = fs::read_dir(dir.path().join("state")).unwrap().map(|file| fs::read(file.unwrap().path()));
        files.flatten().any(|bytes| String::from_utf8_lossy(&bytes).contains(&text))
    };
    for (seq, has_zstd, expected) in [(2, false, (true, 1)), (3, true, (false, 1)), (4, true, (false, 0))] {
        assert!(!has_zstd || store.enable_zstd().await);
        replica.command(seq + 3, &about(seq, Relation::Deleted, "")).await;
        leave_the_files(&store, &mut replica).await;
        assert_eq!((is_literal(), files_with(dir.path(), &text)), expected, "after the deletion of {seq}");
    }
}
