//! Erased data leaves the files in batches, within a deadline and an I/O budget.

#![allow(unreachable_pub)]

use std::time::Duration;

use openraft::storage::RaftLogStorage;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_control::scrub::{Policy, SMALL_STORE_BYTES};
use stentor_engine::command;
use stentor_proto::{
    ids::{ShardId, UserId},
    internal::{Send, SetStatus},
    v1::Relation,
};
use stentor_raft_store::{DiskError, Store, StoreError};

use crate::{
    erased::{about, actor, create, files_with, tea},
    support::{Place, Replica, app},
};

const HOUR_MS: u64 = 3_600_000;
const NOW_MS: u64 = 1_800_000_000_000;
const TEXT: &str = "7361 a text that nobody else has 9174";
pub const POLICY: Policy = Policy {
    after_ms: 30_000,
    within_ms: 24 * HOUR_MS,
    checkpoint_ms: 30_000,
    bytes_per_s: u64::MAX,
    is_replica_behind: false,
};

/// Takes steps until the store asks for a pause, and returns it.
async fn run_until_idle(store: &Store, policy: Policy, now_ms: u64) -> Duration {
    loop {
        let pause = store.scrub(policy, now_ms).await.unwrap();
        if !pause.is_zero() {
            return pause;
        }
    }
}

/// Takes steps until the backlog is gone.
pub async fn finish(store: &Store, policy: Policy, now_ms: u64) {
    let finished = async {
        while store.scrub_stats().backlog_age_ms.is_some() {
            tokio::time::sleep(store.scrub(policy, now_ms).await.unwrap()).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), finished).await.expect("the backlog stays");
}

/// Does what a broker does at this time: starts a batch if one is due, purges the log for it, and compacts.
async fn run(store: &Store, replica: &mut Replica, policy: Policy, now_ms: u64) {
    run_until_idle(store, policy, now_ms).await;
    if let Some(upto) = store.position(ShardId(1)).unwrap().must_purge {
        replica.shard.log.purge(upto).await.unwrap();
        // A vote is synced behind the purge.
        replica.vote(1).await;
    }
    run_until_idle(store, policy, now_ms).await;
}

/// Writes `TEXT` as event 2, and so many bytes of other messages. Returns the next log index.
async fn fill(store: &Store, replica: &mut Replica, bytes: u64) -> u64 {
    const BODY_BYTES: u64 = 60_000;
    store.scrub(POLICY, NOW_MS).await.unwrap();
    let send = |body: Vec<u8>| {
        command::send(&app(), &tea(), Send { actor: actor(false), body: body.into(), ..Send::default() })
    };
    replica.write(0..1).await;
    replica.command(1, &create()).await;
    replica.command(2, &send(TEXT.into())).await;
    let (mut body, end) = (vec![0; BODY_BYTES as usize], 3 + bytes / BODY_BYTES);
    StdRng::seed_from_u64(1).fill(body.as_mut_slice());
    for index in 3..end {
        replica.command(index, &send(body.clone())).await;
    }
    replica.checkpoint().await;
    end
}

async fn delete(replica: &mut Replica, index: u64, seq: u64) {
    replica.command(index, &about(seq, Relation::Deleted, "")).await;
    replica.checkpoint().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_store_batches_deletions_across_a_restart_and_keeps_its_budget() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let bytes = SMALL_STORE_BYTES * 5 / 4;
    {
        let (store, mut replica) = place.open_replica().await;
        let next = fill(&store, &mut replica, bytes).await;
        for n in 0..20 {
            delete(&mut replica, next + n, 2 + 50 * n).await;
        }
        store.close().await;
    }
    let (store, mut replica) = place.open_replica().await;
    run(&store, &mut replica, POLICY, NOW_MS + 11 * HOUR_MS).await;
    let stats = store.scrub_stats();
    assert_eq!((stats.backlog_age_ms.map(|ms| ms.div_ceil(HOUR_MS)), stats.written_bytes), (Some(11), 0));

    run(&store, &mut replica, Policy { bytes_per_s: 1_000, ..POLICY }, NOW_MS + 13 * HOUR_MS).await;
    assert!(store.scrub_stats().backlog_age_ms.is_some(), "the budget asks for a pause");

    finish(&store, Policy { bytes_per_s: 1_000, ..POLICY }, NOW_MS + 23 * HOUR_MS).await;
    let stats = store.scrub_stats();
    assert_eq!((stats.backlog_age_ms, files_with(dir.path(), TEXT)), (None, 0), "the deadline wins");
    assert!(stats.written_bytes < bytes * 5 / 4, "20 deletions share one compaction: {stats:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replaced_texts_start_no_batch_in_a_large_store_with_the_shortest_deadline() {
    let place = Place::real();
    let mut index = {
        let (store, mut replica) = place.open_replica().await;
        let next = fill(&store, &mut replica, SMALL_STORE_BYTES * 5 / 4).await;
        store.close().await;
        next
    };
    let (store, mut replica) = place.open_replica().await;
    for (policy, has_backlog) in [(POLICY.unbatched(), false), (POLICY, true)] {
        store.scrub(policy, NOW_MS).await.unwrap();
        for text in ["at work", "at home"] {
            let status = SetStatus { text: text.into(), ..SetStatus::default() };
            replica.command(index, &command::set_status(&app(), &UserId::new("ann").unwrap(), status)).await;
            index += 1;
        }
        replica.checkpoint().await;
        assert_eq!(store.scrub_stats().backlog_age_ms.is_some(), has_backlog, "{policy:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_small_store_finishes_within_two_minutes() {
    let place = Place::real();
    let Place::Real(dir) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    let next = fill(&store, &mut replica, 0).await;
    delete(&mut replica, next, 2).await;
    run(&store, &mut replica, POLICY, NOW_MS + 20_000).await;
    assert!(files_with(dir.path(), TEXT) > 0 && store.position(ShardId(1)).unwrap().must_purge.is_none());
    run(&store, &mut replica, POLICY, NOW_MS + 60_000).await;
    finish(&store, POLICY, NOW_MS + 60_000).await;
    assert_eq!((store.scrub_stats().backlog_age_ms, files_with(dir.path(), TEXT)), (None, 0));
}

#[tokio::test(start_paused = true)]
async fn a_failed_compaction_is_retried_and_does_not_stop_the_store() {
    let place = Place::twin();
    let Place::Twin(disk) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    let next = fill(&store, &mut replica, 0).await;
    delete(&mut replica, next, 2).await;
    replica.shard.log.purge(store.position(ShardId(1)).unwrap().durable.unwrap()).await.unwrap();
    replica.vote(1).await;
    store.force_scrub(0);
    assert!(store.scrub(POLICY, NOW_MS).await.unwrap().is_zero(), "the batch has begun");

    disk.fail_at(1, DiskError::NoSpace);
    assert!(matches!(store.scrub(POLICY, NOW_MS).await, Err(StoreError::Compaction(_))));
    assert!(store.failed().borrow().is_none() && store.scrub_stats().backlog_age_ms.is_some());
    finish(&store, POLICY, NOW_MS).await;
    let stats = store.scrub_stats();
    assert_eq!((stats.backlog_age_ms, stats.failures), (None, 1));
}

#[tokio::test(start_paused = true)]
async fn a_pass_measures_the_disk_before_it_writes() {
    let place = Place::twin();
    let Place::Twin(disk) = &place else { unreachable!() };
    let (store, mut replica) = place.open_replica().await;
    let next = fill(&store, &mut replica, 0).await;
    delete(&mut replica, next, 2).await;
    replica.shard.log.purge(store.position(ShardId(1)).unwrap().durable.unwrap()).await.unwrap();
    replica.vote(1).await;
    store.force_scrub(0);
    disk.set_space(100 << 20, 200 << 20);
    assert!(store.scrub(POLICY, NOW_MS).await.unwrap().is_zero(), "the batch has begun");
    assert_eq!(store.disk_space().map(|disk| disk.free), Some(100 << 20));

    // Another program takes everything, while an entry waits for its flush.
    replica.command(next + 1, &about(1, Relation::ReactionAdded, "x")).await;
    disk.set_space(0, 200 << 20);
    assert!(!store.scrub(POLICY, NOW_MS).await.unwrap().is_zero(), "the compaction waits");
    assert!(store.scrub_stats().backlog_age_ms.is_some());
    disk.set_space(100 << 20, 200 << 20);
    finish(&store, POLICY, NOW_MS).await;
}
