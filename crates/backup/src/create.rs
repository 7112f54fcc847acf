//! Backs up a running cluster. It reads the conversations of all shards before the users, so a user's list lacks no
//! conversation of the backup that the user had been notified of. The manifest is written only after all its chunks are
//! stored.

use std::{
    collections::{BTreeMap, HashSet},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use stentor_engine::{
    key::{Kind, Parts},
    kinds::Backup,
    rows::Row,
};
use stentor_proto::record;
use stentor_raft_store::snapshot::{events_of, rows_of};

use crate::{
    chunk,
    cutter::{Cutter, Rows},
    manifest::{App, Manifest, Piece, Shard, Totals, What},
    place::{BackupError, Place},
};

/// Shards that are read at a time.
const SHARDS_AT_ONCE: usize = 4;
/// How often a shard is tried: its leader may change.
const ATTEMPTS: u32 = 5;
const AGAIN: Duration = Duration::from_secs(1);
const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// Events of a period that is over lie in chunks of their own, which never change.
const PERIOD_MS: u64 = 32 * DAY_MS;

/// A cluster that is backed up.
pub trait Source: Sync {
    /// Rows in the order of their keys, as snapshots have them.
    type Rows: Stream<Item = Result<Bytes, BackupError>> + Send + Unpin;

    /// All rows of a shard's conversations, or of its users, with everything that was acknowledged before the call.
    fn rows(&self, shard: u32, users: bool) -> impl Future<Output = Result<Self::Rows, BackupError>> + Send;
}

/// A new backup.
#[derive(Debug)]
pub struct Created {
    /// What it consists of.
    pub manifest: Manifest,
    /// Bytes that were stored for it; the rest was there.
    pub stored_bytes: u64,
}

/// Backs up a cluster, whose id, apps and shards are given, now.
///
/// # Errors
/// See [`BackupError`]. Chunks may be left over, which the next backup uses or [`crate::prune`] removes.
pub async fn create<S: Source>(
    place: &Place,
    source: &S,
    (cluster_id, apps, shards): (String, Vec<App>, Vec<Shard>),
    now_ms: u64,
) -> Result<Created, BackupError> {
    let known = match place.manifests().await?.pop() {
        Some((_, newest)) => place.manifest_at(&newest).await.map(|newest| newest.pieces).unwrap_or_default(),
        None => Vec::new(),
    };
    let there = place.chunks().await?;
    let known = known.into_iter().map(|piece| piece.chunk).filter(|chunk| there.contains_key(chunk)).collect();
    let storing = Storing { place, known, stored: AtomicU64::new(0), now_ms };
    let mut manifest = Manifest::new(cluster_id, now_ms);
    (manifest.apps, manifest.shards) = (apps, shards);
    for users in [false, true] {
        let shards: Vec<u32> = manifest.shards.iter().map(|shard| shard.shard).collect();
        let read = stream::iter(shards).map(|shard| storing.shard(source, shard, users)).buffered(SHARDS_AT_ONCE);
        let read: Vec<(Vec<Piece>, Totals)> = read.try_collect().await?;
        for (pieces, totals) in read {
            manifest.pieces.extend(pieces);
            manifest.totals.add(&totals);
        }
    }
    let taken = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    manifest.done_ms = u64::try_from(taken.as_millis()).unwrap_or_default().max(now_ms);
    // Content may have been erased from the backups meanwhile.
    let there = place.chunks().await?;
    if let Some(gone) = manifest.pieces.iter().find(|piece| !there.contains_key(&piece.chunk)) {
        let what = "it was removed while the backup was made: make another one".into();
        return Err(BackupError::Damaged { object: place.chunk(&gone.chunk).to_string(), what });
    }
    place.put_manifest(&manifest).await?;
    Ok(Created { manifest, stored_bytes: storing.stored.into_inner() })
}

impl Totals {
    fn add(&mut self, more: &Self) {
        self.conversations += more.conversations;
        self.users += more.users;
        self.events += more.events;
        self.bytes += more.bytes;
    }
}

struct Storing<'a> {
    place: &'a Place,
    /// Chunks of the backup before.
    known: HashSet<String>,
    stored: AtomicU64,
    now_ms: u64,
}

impl Storing<'_> {
    async fn shard<S: Source>(&self, source: &S, shard: u32, users: bool) -> Result<(Vec<Piece>, Totals), BackupError> {
        let mut attempt = 1;
        loop {
            match self.try_shard(source, shard, users).await {
                Err(BackupError::Cluster(_)) if attempt < ATTEMPTS => {
                    attempt += 1;
                    tokio::time::sleep(AGAIN).await;
                }
                done => return done,
            }
        }
    }

    async fn try_shard<S: Source>(
        &self,
        source: &S,
        shard: u32,
        users: bool,
    ) -> Result<(Vec<Piece>, Totals), BackupError> {
        let what = if users { What::Users } else { What::Conversations };
        let (mut rows, mut events) = (Cutter::default(), BTreeMap::<u64, (Cutter, Vec<Piece>)>::new());
        let (mut pieces, mut totals) = (Vec::new(), Totals::default());
        let (mut read, mut reading) = (source.rows(shard, users).await?, Reading::default());
        while let Some(chunk) = read.next().await {
            let chunk = chunk?;
            for row in rows_of(&chunk) {
                let damaged = |what| BackupError::Cluster(format!("shard {shard}: {what}"));
                let (key, value) = row.map_err(damaged)?;
                let kind = Parts::of(key).ok_or_else(|| damaged("a row is under no key".into()))?.kind;
                reading.look(kind, key, value).map_err(damaged)?;
                if reading.is_unfinished || !matches!(kind.policy().backup, Backup::Rows | Backup::Events) {
                    continue;
                }
                match count(kind, key, value, &mut totals).map_err(damaged)? {
                    None => {
                        if let Some(rows) = rows.push(key, value) {
                            pieces.push(self.store(what, shard, rows).await?);
                        }
                    }
                    Some(stamp_ms) => {
                        let (cutter, pieces) = events.entry(reading.period(stamp_ms, self.now_ms)).or_default();
                        if let Some(rows) = cutter.push(key, value) {
                            pieces.push(self.store(What::Events, shard, rows).await?);
                        }
                    }
                }
            }
        }
        // Events come back first, the oldest before the others.
        let mut all = Vec::new();
        for (cutter, pieces) in events.into_values() {
            all.extend(pieces);
            if let Some(rows) = cutter.finish() {
                all.push(self.store(What::Events, shard, rows).await?);
            }
        }
        all.append(&mut pieces);
        if let Some(rows) = rows.finish() {
            all.push(self.store(what, shard, rows).await?);
        }
        totals.bytes = all.iter().map(|piece| piece.bytes).sum();
        Ok((all, totals))
    }

    async fn store(&self, what: What, shard: u32, rows: Rows) -> Result<Piece, BackupError> {
        let bytes = rows.bytes.len() as u64;
        let (name, rows) = blocking(move || Ok((chunk::name(&rows), rows))).await?;
        if !self.known.contains(&name) {
            let sealed = blocking(move || chunk::seal(&rows)).await?;
            self.stored.fetch_add(sealed.len() as u64, Relaxed);
            self.place.put(&self.place.chunk(&name), sealed).await?;
        }
        Ok(Piece { what, shard, chunk: name, bytes })
    }
}

async fn blocking<R: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<R> + Send + 'static,
) -> Result<R, BackupError> {
    let failed = |error: &dyn std::fmt::Display| BackupError::Cluster(format!("cannot compress: {error}"));
    tokio::task::spawn_blocking(work).await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
}

/// The conversation whose rows are being read; its head comes first.
#[derive(Default)]
struct Reading {
    /// It is just being restored there: it has no kind yet.
    is_unfinished: bool,
    /// Of its last block.
    period: u64,
}

impl Reading {
    fn look(&mut self, kind: Kind, key: &[u8], value: &[u8]) -> Result<(), String> {
        if kind == Kind::Conversation {
            let head = Row::decode(key, value).map_err(|error| error.to_string())?;
            *self = Self { is_unfinished: matches!(head, Row::Conversation(head) if head.kind == 0), period: 0 };
        }
        Ok(())
    }

    /// The period of its next block. Blocks are restored in the order of their periods, so none has an earlier one than the
    /// block before it, though stamps can fall where a conversation was restored.
    fn period(&mut self, stamp_ms: u64, now_ms: u64) -> u64 {
        self.period = self.period.max(period(stamp_ms, now_ms));
        self.period
    }
}

/// Counts a row. The stamp of the first event of a block; `None` for any other row.
fn count(kind: Kind, key: &[u8], value: &[u8], totals: &mut Totals) -> Result<Option<u64>, String> {
    match kind {
        _ if kind.policy().backup == Backup::Events => {
            let (_, events) = events_of(key, value)?;
            totals.events += events.len() as u64;
            let first = events.first().ok_or("a block is empty")?;
            return Ok(Some(record::header(first).map_err(|error| error.to_string())?.stamp_ms));
        }
        Kind::Conversation => totals.conversations += 1,
        Kind::User => totals.users += 1,
        _ => {}
    }
    Row::decode(key, value).map(|_| None).map_err(|error| error.to_string())
}

/// Where the period of an event begins: of days in the present one, which changes with every backup, and whole otherwise.
fn period(stamp_ms: u64, now_ms: u64) -> u64 {
    let length = if stamp_ms / PERIOD_MS == now_ms / PERIOD_MS { DAY_MS } else { PERIOD_MS };
    stamp_ms / length * length
}

#[cfg(test)]
mod tests {
    use stentor_engine::key::Entity;
    use stentor_proto::internal::{ConversationRow, ParticipantRow};
    use stentor_raft_store::snapshot::put_row;

    use super::*;
    use crate::{prune, verify};

    /// A shard with one conversation that is there, and one that is just being restored.
    struct One(&'static str);

    impl Source for One {
        type Rows = stream::Iter<std::vec::IntoIter<Result<Bytes, BackupError>>>;

        async fn rows(&self, _: u32, users: bool) -> Result<Self::Rows, BackupError> {
            let mut rows = Vec::new();
            for (id, kind) in [(self.0, 2), ("unfinished", 0)] {
                let entity = Entity::conversation("app", id);
                let head = Row::from(ConversationRow { kind, next_seq: 1, ..ConversationRow::default() });
                for (key, row) in [(entity.head(), head), (entity.participant("ann"), ParticipantRow::default().into())]
                {
                    put_row(key.as_bytes(), &row.encode(&key), &mut rows);
                }
            }
            Ok(stream::iter(if users { vec![] } else { vec![Ok(rows.into())] }))
        }
    }

    #[tokio::test]
    async fn old_backups_go_and_what_the_others_need_stays() {
        let folder = tempfile::tempdir().unwrap();
        let place = Place::open(folder.path().to_str().unwrap()).unwrap();
        let about = || ("c".to_owned(), vec![], vec![Shard { shard: 1, first_slot: 0, end_slot: 16_384 }]);
        for (id, now_ms) in [("old", 1_000), ("new", 2_000)] {
            let made = create(&place, &One(id), about(), now_ms).await.unwrap();
            assert_eq!(made.manifest.totals.conversations, 1, "the unfinished one is left out");
        }
        assert_eq!(prune(&place, 1).await.unwrap(), (1, 0), "a backup under way may count on young chunks");
        let days_ago = std::time::SystemTime::now() - Duration::from_secs(3 * 24 * 3_600);
        for (at, _) in place.chunks().await.unwrap().into_values() {
            let file = std::fs::File::options().write(true).open(format!("/{at}")).unwrap();
            file.set_modified(days_ago).unwrap();
        }
        assert_eq!(prune(&place, 1).await.unwrap(), (0, 1));
        let left = verify(&place, &place.manifest(None).await.unwrap()).await.unwrap();
        assert_eq!((left.chunks, left.findings), (1, vec![]));
    }

    #[tokio::test]
    async fn a_chunk_that_was_lost_is_stored_again() {
        let folder = tempfile::tempdir().unwrap();
        let place = Place::open(folder.path().to_str().unwrap()).unwrap();
        let about = || ("c".to_owned(), vec![], vec![Shard { shard: 1, first_slot: 0, end_slot: 16_384 }]);
        let first = create(&place, &One("tea"), about(), 1_000).await.unwrap();
        place.delete(&place.chunk(&first.manifest.pieces[0].chunk)).await.unwrap();
        assert_eq!(verify(&place, &first.manifest).await.unwrap().findings.len(), 1);
        let second = create(&place, &One("tea"), about(), 2_000).await.unwrap();
        assert_eq!(
            (second.stored_bytes > 0, create(&place, &One("tea"), about(), 3_000).await.unwrap().stored_bytes),
            (true, 0)
        );
        assert!(verify(&place, &first.manifest).await.unwrap().findings.is_empty());
    }

    #[test]
    fn blocks_stay_in_order_where_stamps_do_not() {
        let (mut reading, now) = (Reading::default(), 5 * PERIOD_MS);
        let periods = [3 * PERIOD_MS, PERIOD_MS, 4 * PERIOD_MS].map(|stamp| reading.period(stamp, now));
        assert_eq!(periods, [3 * PERIOD_MS, 3 * PERIOD_MS, 4 * PERIOD_MS]);
    }

    #[test]
    fn periods_are_in_the_order_of_time() {
        let now = 5 * PERIOD_MS + 3 * DAY_MS + 7;
        let times = [0, PERIOD_MS - 1, PERIOD_MS, 5 * PERIOD_MS - 1, 5 * PERIOD_MS, now - DAY_MS, now];
        let periods = times.map(|at| period(at, now));
        assert_eq!(
            periods,
            [0, 0, PERIOD_MS, 4 * PERIOD_MS, 5 * PERIOD_MS, now - DAY_MS - 7, now - 7],
            "ascending, and days in the present one"
        );
    }
}
