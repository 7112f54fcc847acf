//! Backs up a running cluster. It reads the conversations of all shards before the users, so a user's list lacks no
//! conversation of the backup that the user had been notified of. The manifest is written only after all its chunks are
//! stored.

use std::{
    collections::{BTreeMap, BTreeSet, HashSet},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use stentor_engine::{key::Kind, kinds::Backup, rows::Row};
use stentor_proto::{
    record,
    v1::{ReadShardRequest, ReadShardResponse},
};
use stentor_raft_store::snapshot::{events_of, rows_of};

use crate::{
    files::{self, FilesCopied},
    incremental,
    lineage::Lineage,
    listing,
    manifest::{App, Cursor, Hex, Manifest, Piece, Shard, Totals, What},
    place::{BackupError, Place},
    run::{Store, Writer, entity_of, is_staged, parts_of},
    settings::{self, AccessSource},
};

/// Shards that are read at a time.
const SHARDS_AT_ONCE: usize = 4;
/// How often a shard is tried: its leader may change.
pub(crate) const ATTEMPTS: u32 = 5;
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
pub(crate) const DAY_MS: u64 = 24 * 60 * 60 * 1_000;
/// A full read puts the events of each finished period into a run of their own, so that the next one finds it unchanged.
const PERIOD_MS: u64 = 32 * DAY_MS;
/// The most unfinished conversations that a cursor lists, which is the most that a broker accepts.
const MAX_UNFINISHED: usize = 1_024;

/// The responses to one read of a shard; at least one.
pub type Pages<'a> = BoxStream<'a, Result<ReadShardResponse, BackupError>>;

/// The shard leaders of a cluster that is backed up.
pub trait Leaders: Sync {
    /// Reads a shard, with everything that was acknowledged before the call. If it was split below `end_slot`, the result has
    /// all rows of the shards that now have its slots, in key order and without a position.
    fn read(&self, request: ReadShardRequest) -> impl Future<Output = Result<Pages<'static>, BackupError>> + Send;

    /// Reads a page of revocations and suspensions from a broker, each as an app of its own, and the next page's `after`.
    fn access(&self, broker: &str, after: Bytes)
    -> impl Future<Output = Result<(Vec<App>, Bytes), BackupError>> + Send;
}

/// What a manifest says about the cluster.
#[derive(Debug, Clone, Default)]
pub struct About {
    /// Its configured id.
    pub cluster_id: String,
    /// Its lineage, if it has recorded one.
    pub lineage: Option<Lineage>,
    /// When its last complete backup began; 0: it has none.
    pub backup_ms: u64,
    /// Its apps.
    pub apps: Vec<App>,
    /// The app to which `apps` and the [`Leaders`] are limited.
    pub app: Option<String>,
    /// The apps whose restore is unfinished.
    pub unfinished_apps: Vec<String>,
    /// Where the revocations and suspensions are that `apps` lacks.
    pub access: AccessSource,
    /// The names of its safeguards that are on.
    pub safeguards: Vec<String>,
    /// Its data shards.
    pub shards: Vec<Shard>,
    /// The shards without a leader, which may include the meta shard.
    pub leaderless: Vec<u32>,
    /// Its file store. Without it, the backup has the rows of files but not their bytes.
    pub file_store: Option<stentor_files::Store>,
}

/// How to back up.
#[derive(Debug, Clone, Copy, Default)]
pub struct Options {
    /// Read everything, not only the changes.
    pub full: bool,
    /// Leave out the shards that cannot be read.
    pub partial: bool,
}

/// A new backup.
#[derive(Debug)]
pub struct Created {
    /// What it consists of.
    pub manifest: Manifest,
    /// Bytes that were stored for it; the rest was there.
    pub stored_bytes: u64,
    /// Bytes of rows that were read from the brokers.
    pub read_bytes: u64,
    /// The outcome of copying its files. `None` without files or without a store. The rest is complete in any case.
    pub files: Option<Result<FilesCopied, BackupError>>,
}

/// A cluster's lineage. One that has recorded none continues the last backup that it has noted, or else is new.
///
/// # Errors
/// See [`BackupError`].
pub async fn lineage(place: &Place, about: &About) -> Result<Lineage, BackupError> {
    if let Some(lineage) = about.lineage {
        return Ok(lineage);
    }
    let id = Manifest::new(String::new(), about.backup_ms).id;
    let last = match place.manifests().await?.into_iter().rfind(|(known, _)| *known == id) {
        Some((_, at)) if about.backup_ms > 0 => readable(place.manifest_at(&at).await)?,
        _ => None,
    };
    let last = last.filter(|last| last.cluster_id == about.cluster_id);
    last.as_ref().and_then(|last| last.lineage).map_or_else(|| Lineage::new(last.as_ref()), Ok)
}

/// Damage to an old backup must not prevent a new one. A missing or wrong key must.
fn readable(manifest: Result<Manifest, BackupError>) -> Result<Option<Manifest>, BackupError> {
    if matches!(manifest, Err(BackupError::Damaged { .. })) { Ok(None) } else { manifest.map(Some) }
}

/// Refuses to mix backups of different scope in a place, since each would prune the other.
///
/// # Errors
/// [`BackupError::Place`].
pub async fn check_scope(place: &Place, app: Option<&str>) -> Result<(), BackupError> {
    let scope = |app: Option<&str>| app.map_or("a whole cluster".to_owned(), |app| format!("the app `{app}`"));
    for (_, at) in place.manifests().await?.iter().rev() {
        let Some(newest) = readable(place.manifest_at(at).await)? else { continue };
        if newest.app.as_deref() == app {
            break;
        }
        let (found, wanted) = (scope(newest.app.as_deref()), scope(app));
        return Err(BackupError::Place(format!("this place has backups of {found}: back up {wanted} to another one")));
    }
    Ok(())
}

/// The backup to build on, and a backup with conversations that is another cluster's if there is none.
async fn previous(place: &Place, lineage: Lineage) -> Result<(Option<Manifest>, Option<String>), BackupError> {
    let (mut partial, mut foreign) = (None, None);
    for (_, at) in place.manifests().await?.iter().rev() {
        let Some(manifest) = readable(place.manifest_at(at).await)? else { continue };
        if !lineage.owns(&manifest) {
            foreign = foreign.or((manifest.totals.conversations > 0).then_some(manifest.id));
        } else if manifest.is_partial() {
            partial.get_or_insert(manifest);
        } else {
            return Ok((Some(manifest), None));
        }
    }
    Ok((partial, foreign))
}

/// Backs up a cluster.
///
/// # Errors
/// See [`BackupError`]. Chunks may be left over, which [`crate::prune`] removes.
pub async fn create<S: Leaders>(
    place: &Place,
    source: &S,
    about: About,
    (options, now_ms): (Options, u64),
) -> Result<Created, BackupError> {
    let began = Instant::now();
    let lineage = lineage(place, &about).await?;
    let manifests = place.manifests().await?;
    let (base, foreign) = previous(place, lineage).await?;
    let mut base = base.filter(|base| base.encrypted == place.key.is_some()).unwrap_or_default();
    if options.full || !lineage.made(&base) {
        base.cursors.clear();
        base.access_version = Hex::default();
    }
    // A shard that was split since is read whole.
    let unchanged: HashSet<u32> =
        base.shards.iter().filter(|shard| about.shards.contains(shard)).map(|shard| shard.shard).collect();
    base.cursors.retain(|it| unchanged.contains(&it.shard) && (it.has_push_tokens || !it.users));
    let known = listing::reusable(place, &base, (options.full, now_ms)).await?;
    let (stored_bytes, read_bytes) = (AtomicU64::new(0), AtomicU64::new(0));
    let store = Store { place, known: &known, stored_bytes: &stored_bytes };
    let reading = Reading { source, store, base: &base, read_bytes: &read_bytes, now_ms };

    let mut manifest = Manifest::new(about.cluster_id, now_ms);
    manifest.safeguards = about.safeguards;
    (manifest.apps, manifest.shards, manifest.lineage) = (about.apps, about.shards, Some(lineage));
    (manifest.app, manifest.unfinished_apps) = (about.app, about.unfinished_apps);
    manifest.encrypted = place.key.is_some();
    Box::pin(settings::back_up_access(store, (source, &about.access), &base, &mut manifest)).await?;
    settings::store(store, &mut manifest).await?;
    reading.shards(&mut manifest, options.partial.then_some(about.leaderless)).await?;
    manifest.totals = Totals::of(&manifest.pieces);
    if let Some(foreign) = foreign.filter(|_| manifest.totals.conversations == 0 && !manifest.is_partial()) {
        return Err(BackupError::Cluster(format!(
            "this cluster has no conversations, and backup {foreign} is another cluster's: if this one replaces a lost \
             one, run `stentor admin restore`; otherwise back it up to another place"
        )));
    }
    let files = match about.file_store.filter(|_| manifest.totals.files > 0) {
        Some(store) => Some(Box::pin(files::back_up(place, &manifest, (!options.full).then_some(&base), &store)).await),
        None => None,
    };
    if let Some(Ok(copied)) = &files {
        (manifest.has_files, manifest.missing_files) =
            (true, copied.missing.iter().map(|(id, _)| id.clone()).collect());
    }
    // Not this machine's clock: `now_ms` may be the brokers' time.
    manifest.done_ms = now_ms.saturating_add(began.elapsed().as_millis() as u64);
    // Content may have been erased from the backups meanwhile.
    if let Some(gone) = listing::find_removed(place, &manifest, &known, &manifests).await? {
        let what = "it was removed while the backup was made: make another one".into();
        return Err(BackupError::Damaged { object: place.chunk(&gone).to_string(), what });
    }
    settings::put_manifest(place, &mut manifest).await?;
    Ok(Created { manifest, stored_bytes: stored_bytes.into_inner(), read_bytes: read_bytes.into_inner(), files })
}

/// The chunks of a shard's conversations or users, and the conversations that were left out.
pub(crate) type Read = (Vec<Piece>, Vec<Hex>);

/// The error for rows from a broker that are not as expected.
pub(crate) fn bad_rows(what: String) -> BackupError {
    BackupError::Cluster(format!("a broker sent invalid rows: {what}"))
}

struct Reading<'a, S> {
    source: &'a S,
    store: Store<'a>,
    base: &'a Manifest,
    read_bytes: &'a AtomicU64,
    now_ms: u64,
}

impl<S: Leaders> Reading<'_, S> {
    /// Fills a manifest. With `skipped`, those shards and all others that cannot be read are left out.
    async fn shards(&self, manifest: &mut Manifest, skipped: Option<Vec<u32>>) -> Result<(), BackupError> {
        let is_partial = skipped.is_some();
        let mut missing: BTreeSet<u32> = skipped.into_iter().flatten().collect();
        for users in [false, true] {
            let shards: Vec<Shard> =
                manifest.shards.iter().copied().filter(|it| !missing.contains(&it.shard)).collect();
            let read = stream::iter(shards).map(|shard| async move { (shard.shard, self.shard(shard, users).await) });
            let mut read = read.buffered(SHARDS_AT_ONCE);
            while let Some((shard, result)) = read.next().await {
                match result {
                    Ok((pieces, cursor)) => {
                        manifest.pieces.extend(pieces);
                        manifest.cursors.extend(cursor);
                    }
                    Err(BackupError::Cluster(_)) if is_partial => missing.extend([shard]),
                    Err(BackupError::Cluster(why)) => {
                        return Err(BackupError::Cluster(format!("{why}; --partial backs up the other shards")));
                    }
                    Err(error) => return Err(error),
                }
            }
        }
        if manifest.shards.iter().all(|shard| missing.contains(&shard.shard)) {
            return Err(BackupError::Cluster("no shard has a leader: see `stentor doctor`".into()));
        }
        manifest.pieces.retain(|piece| !missing.contains(&piece.shard));
        manifest.cursors.retain(|cursor| !missing.contains(&cursor.shard));
        manifest.missing = missing.into_iter().collect();
        Ok(())
    }

    async fn shard(&self, placed: Shard, users: bool) -> Result<(Vec<Piece>, Option<Cursor>), BackupError> {
        let shard = placed.shard;
        let is_its = |piece: &&Piece| piece.shard == shard && (piece.what == What::Users) == users;
        let old: Vec<Piece> = self.base.pieces.iter().filter(is_its).cloned().collect();
        let cursor = self.base.cursors.iter().find(|cursor| cursor.shard == shard && cursor.users == users);
        let mut cursor = cursor.filter(|_| old.iter().all(|piece| self.store.known.contains(&piece.chunk)));
        let (none, mut attempt) = (HashSet::new(), 1);
        let mut store = self.store;
        loop {
            match self.try_shard(store, (placed, users), cursor, &old).await {
                Err(BackupError::Cluster(_)) if attempt < ATTEMPTS => {
                    attempt += 1;
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                // The changes do not apply to the previous backup, so nothing of it is trusted.
                Err(BackupError::Damaged { .. }) if cursor.is_some() => (cursor, store.known) = (None, &none),
                done => return done,
            }
        }
    }

    async fn try_shard(
        &self,
        store: Store<'_>,
        (Shard { shard, end_slot, .. }, users): (Shard, bool),
        cursor: Option<&Cursor>,
        old: &[Piece],
    ) -> Result<(Vec<Piece>, Option<Cursor>), BackupError> {
        let since = cursor.map(|cursor| cursor.position.0.clone().into()).unwrap_or_default();
        let whole = cursor.iter().flat_map(|cursor| &cursor.unfinished).map(|prefix| prefix.0.clone().into()).collect();
        let request =
            ReadShardRequest { shard, users, since, whole, with_ledgers: true, end_slot, ..Default::default() };
        let mut pages = self.source.read(request).await?;
        let first = pages.try_next().await?.ok_or_else(|| bad_rows("the stream is empty".into()))?;
        let (position, is_incremental) = (Hex(first.position.to_vec()), first.incremental);
        let count = |page: &ReadShardResponse| {
            self.read_bytes.fetch_add(page.rows.len() as u64, Relaxed);
        };
        let pages = stream::iter([Ok(first)]).chain(pages).inspect_ok(count).boxed();
        let what = if users { What::Users } else { What::Conversations };
        let (pieces, unfinished) = match is_incremental {
            true => incremental::apply(store, (what, shard), old, pages).await?,
            false => full(store, (what, shard), pages, self.now_ms).await?,
        };
        let can_continue = !position.0.is_empty() && unfinished.len() <= MAX_UNFINISHED;
        Ok((pieces, can_continue.then_some(Cursor { shard, users, position, has_push_tokens: users, unfinished })))
    }
}

/// Stores all rows of a shard's conversations or users.
async fn full(
    store: Store<'_>,
    (what, shard): (What, u32),
    mut pages: Pages<'_>,
    now_ms: u64,
) -> Result<Read, BackupError> {
    let (mut rows, mut events) = (Writer::new(store, what, shard, 0), BTreeMap::new());
    let (mut unfinished, mut periods) = (Vec::<Hex>::new(), Periods::default());
    while let Some(page) = pages.try_next().await? {
        for row in rows_of(&page.rows) {
            let (key, value) = row.map_err(bad_rows)?;
            let parts = parts_of(key).map_err(bad_rows)?;
            match parts.kind.policy().backup {
                _ if unfinished.last().is_some_and(|entity| key.starts_with(&entity.0)) => {}
                _ if is_staged(&parts) => {}
                Backup::Events => {
                    let run = periods.next(first_stamp(key, value).map_err(bad_rows)?, now_ms);
                    let run = events.entry(run).or_insert_with(|| Writer::new(store, What::Events, shard, run));
                    run.push(key, value).await?;
                }
                Backup::Rows => {
                    let row = Row::decode(key, value).map_err(|error| bad_rows(error.to_string()))?;
                    if parts.kind == Kind::Conversation {
                        periods = Periods::default();
                    }
                    match row {
                        Row::Conversation(head) if head.kind == 0 && head.deletion == 0 => {
                            unfinished.push(Hex(entity_of(key, &parts).into()))
                        }
                        _ => rows.push(key, value).await?,
                    }
                }
                Backup::Manifest | Backup::Local => {}
            }
        }
    }
    // Events come back first, the oldest before the others.
    let mut pieces = Vec::new();
    for run in events.into_values().chain([rows]) {
        pieces.extend(run.finish().await?);
    }
    Ok((pieces, unfinished))
}

fn first_stamp(key: &[u8], value: &[u8]) -> Result<u64, String> {
    let (_, events) = events_of(key, value)?;
    let first = events.first().ok_or("a block is empty")?;
    record::header(first).map(|header| header.stamp_ms).map_err(|error| error.to_string())
}

/// The period of a conversation's last block.
#[derive(Default)]
struct Periods(u64);

impl Periods {
    /// The period of its next block. Blocks are restored in the order of their periods, so none has an earlier one than the
    /// block before it, though stamps can fall where a conversation was restored.
    fn next(&mut self, stamp_ms: u64, now_ms: u64) -> u64 {
        self.0 = self.0.max(period(stamp_ms, now_ms));
        self.0
    }
}

/// Where the period of an event begins: of days in the present one, which changes with every backup, and whole otherwise.
fn period(stamp_ms: u64, now_ms: u64) -> u64 {
    let length = if stamp_ms / PERIOD_MS == now_ms / PERIOD_MS { DAY_MS } else { PERIOD_MS };
    stamp_ms / length * length
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn blocks_stay_in_order_where_stamps_do_not() {
        let (mut periods, now) = (Periods::default(), 5 * PERIOD_MS);
        let periods = [3 * PERIOD_MS, PERIOD_MS, 4 * PERIOD_MS].map(|stamp| periods.next(stamp, now));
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
