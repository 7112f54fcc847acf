//! A batch in a store with as many tables as 4 TB have. The tables are small, so the cost of their number shows.

use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::effect::Applied;

use super::*;
use crate::{ApplyHook, StoreConfig, db::options::Bottom};

const NOW_MS: u64 = 1_800_000_000_000;

struct Quiet;

impl ApplyHook for Quiet {
    fn applied(&self, _: ShardId, _: RaftLogId, _: &mut Applied) {}
}

/// The bytes that this process has written, as the kernel counts them.
fn written_bytes() -> u64 {
    let io = std::fs::read_to_string("/proc/self/io").unwrap();
    io.lines().find_map(|line| line.strip_prefix("wchar: ")).unwrap().parse().unwrap()
}

fn key(n: u32, kind: u8) -> Vec<u8> {
    [&((n / 16) as u16).to_be_bytes()[..], &n.to_be_bytes(), &[kind]].concat()
}

/// Each table gets one large row and the small one that ends its block.
fn fill(db: &Db, tables: u32) {
    db.set_option("target_file_size_base", "4096").unwrap();
    db.pause_compactions(true).unwrap();
    let (mut random, mut value) = (StdRng::seed_from_u64(1), vec![0u8; 18_000]);
    for n in 0..tables {
        random.fill(value.as_mut_slice());
        let mut batch = db.batch();
        batch.put(key(n, 0), &value);
        batch.put(key(n, 1), b"a text");
        db.write(batch).unwrap();
    }
    db.compact((&[0], &[0xff]), Bottom::Rewrite).unwrap();
    db.pause_compactions(false).unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "a measurement of minutes"]
async fn a_batch_over_many_tables_meets_its_deadline() {
    let tables: u32 = std::env::var("STENTOR_FIGURE_TABLES").map_or(60_000, |count| count.parse().unwrap());
    let dir = tempfile::tempdir().unwrap();
    let store = crate::open(StoreConfig::new(dir.path()), Arc::new(Quiet)).unwrap();
    assert!(store.enable_zstd().await);
    let (db, scrubs) = (&store.parts.state_db, &store.parts.scrubs);
    fill(db, tables);
    let (count, last_table, bytes) = (db.tables().unwrap().len(), db.last_table().unwrap(), db.table_bytes().unwrap());
    assert!(count >= tables as usize, "{count} tables");

    // No deletion reaches the first tables, so each of them takes a compaction of its own.
    let mut batch = db.batch();
    (tables / 50..tables).for_each(|n| batch.put(key(n, 1), b""));
    db.write(batch).unwrap();
    db.flush_now().unwrap();
    scrubs.set_clock(NOW_MS);
    scrubs.removed(db, ShardId(1), &(0..16_384)).unwrap();

    let mut policy = Policy {
        after_ms: 30_000,
        within_ms: 0,
        checkpoint_ms: 30_000,
        bytes_per_s: 2 << 20,
        is_replica_behind: false,
    };
    policy.within_ms = policy.affordable_within_ms(bytes);
    let (began, before) = (Instant::now(), written_bytes());
    let age_ms = || policy.start_age_ms() + began.elapsed().as_millis() as u64;
    while store.scrub_stats().backlog_age_ms.is_some() {
        tokio::time::sleep(store.scrub(policy, NOW_MS + age_ms()).await.unwrap()).await;
        assert!(policy.checkpoint_ms + age_ms() <= policy.within_ms, "overdue: {:?}", store.scrub_stats());
    }
    let (written, reported) = (written_bytes() - before, store.scrub_stats().written_bytes);
    let predicted = policy.daily_rewrite_bytes(bytes) * policy.start_age_ms() / 86_400_000;
    println!("{count} tables: done after {} of {} ms", policy.checkpoint_ms + age_ms(), policy.within_ms);
    println!("bytes: {predicted} predicted, {written} written, {reported} in the metric");
    assert!(db.tables().unwrap().iter().all(|table| table.number > last_table), "an old table is left");
    assert!([predicted, reported].iter().all(|bytes| bytes.abs_diff(written) <= written / 4));
    store.close().await;
}
