//! Receives a snapshot's chunks into table files. A progress file lists the complete tables, so that the transfer can
//! continue after a broken connection or a restart.

use std::{collections::BTreeMap, io, path::Path, time::Duration};

use parking_lot::Mutex;
use stentor_flow::limits;
use stentor_proto::{ids::ShardId, internal::AppliedRow};
use tokio::{sync::OwnedMutexGuard, time::Instant};

use super::manifest::{Manifest, progress_path, remove_staged, staged_for};
use crate::{
    db::{DbError, ingest::TableWriter},
    disk::Disk,
    log::wire,
    shard::{self, ShardCore},
    snapshot::{ResumePoint, RowChunk, SnapshotRows, Source, check_row, rows_of},
    store::{META_SLOTS, Parts, Store, StoreError},
    types::SnapshotMeta,
};

/// How long a sender keeps its database snapshot while a transfer makes no progress. It delays erasure meanwhile.
pub const RESUME_WITHIN: Duration = Duration::from_secs(60);
/// How long a receiver keeps the tables of an interrupted transfer. They can have content that was erased since.
const KEEP_TABLES: Duration = Duration::from_secs(75);

/// One transfer of one database snapshot. The default cannot be resumed.
#[derive(Debug, Clone, Copy, Default)]
pub struct Transfer {
    /// The sender's Raft id.
    pub sender: u64,
    /// Unique for the sender. Two snapshots of the same log position can differ in their blocks.
    pub id: u64,
    /// The estimated size on disk; 0 if unknown.
    pub bytes: u64,
}

/// What the receivers of a store share.
pub(crate) struct StagingArea {
    table_bytes: usize,
    /// Since when nobody has used a shard's staged files. Locked while they are removed.
    unused: Mutex<BTreeMap<ShardId, Instant>>,
}

impl StagingArea {
    pub(crate) fn open(disk: &Disk, dir: &Path, table_bytes: usize) -> io::Result<Self> {
        let files = disk.list(dir)?;
        let unused = files.iter().filter_map(|path| Some((staged_for(path)?, Instant::now())));
        Ok(Self { table_bytes, unused: Mutex::new(unused.collect()) })
    }

    /// Removes the files of transfers that nobody has resumed; all unused ones if their space is needed `now`.
    pub(crate) fn expire(&self, parts: &Parts, now: bool) -> Result<(), StoreError> {
        let mut unused = self.unused.lock();
        // The next start needs the tables of an installation that has failed.
        parts.check()?;
        let expired = unused.iter().filter(|(_, since)| now || since.elapsed() >= KEEP_TABLES);
        for shard in expired.map(|(shard, _)| *shard).collect::<Vec<_>>() {
            unused.remove(&shard);
            remove_staged(&parts.disk, &parts.install_dir, shard, &[]).map_err(|e| failed(parts, &e.into()))?;
        }
        Ok(())
    }
}

/// The exclusive use of a shard's staged files, until the snapshot is installed or abandoned.
pub(crate) struct Claim {
    shard: ShardId,
    parts: Parts,
    _lock: OwnedMutexGuard<()>,
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.parts.space.release(self.shard);
        self.parts.staging.unused.lock().insert(self.shard, Instant::now());
    }
}

/// Verified and synced tables that wait to be installed.
pub(crate) struct Staged {
    pub(crate) manifest: Manifest,
    pub(crate) claim: Claim,
}

fn failed(parts: &Parts, error: &DbError) -> StoreError {
    parts.fail(format!("staging a snapshot failed: {error}"))
}

impl Store {
    /// Begins to receive a snapshot that cannot be resumed. See [`Self::receive_transfer`].
    pub async fn receive_snapshot(&self, shard: ShardId, applied: &AppliedRow) -> Result<SnapshotReceiver, StoreError> {
        self.receive_transfer(shard, applied, Transfer::default()).await
    }

    /// Begins or continues to receive a snapshot. It waits until the shard's previous one is installed or abandoned.
    ///
    /// # Errors
    /// [`StoreError::UnknownShard`] and [`StoreError::NoSpace`] leave the replica as it is; [`StoreError::Failed`] when
    /// the disk refuses.
    pub async fn receive_transfer(
        &self,
        shard: ShardId,
        applied: &AppliedRow,
        transfer: Transfer,
    ) -> Result<SnapshotReceiver, StoreError> {
        let core = self.core(shard).ok_or(StoreError::UnknownShard(shard))?;
        SnapshotReceiver::begin(&core, &self.parts, applied.clone(), transfer).await
    }
}

/// Takes a snapshot's chunks from a peer and stages them on disk.
pub struct SnapshotReceiver {
    /// Moves to a blocking thread and back; `None` after an error.
    staging: Option<Box<Staging>>,
    shard: ShardId,
    applied: AppliedRow,
    resume_point: ResumePoint,
    done: bool,
}

impl SnapshotReceiver {
    pub(crate) async fn begin(
        core: &ShardCore,
        parts: &Parts,
        applied: AppliedRow,
        transfer: Transfer,
    ) -> Result<Self, StoreError> {
        let (shard, lock) = (core.shard, core.staging.clone().lock_owned().await);
        parts.check()?;
        let slots = core.slots();
        if applied.end_slot > slots.end.into() {
            return Err(StoreError::BeforeSplit(shard));
        }
        let manifest = Manifest {
            shard: shard.0,
            incarnation: parts.incarnation().0,
            first_slot: slots.start.into(),
            end_slot: if applied.end_slot > 0 { applied.end_slot } else { slots.end.into() },
            applied: applied.clone(),
            sender: transfer.sender,
            transfer: transfer.id,
            ..Manifest::default()
        };
        let replaces = core.applied.borrow().is_some() || slots == META_SLOTS;
        let claim = Claim { shard, parts: parts.clone(), _lock: lock };
        let mut staging = Box::new(Staging { manifest, table: None, expected_bytes: transfer.bytes, replaces, claim });
        let work = move || staging.begin().map(|()| staging);
        let staging = parts.disk.exec().run(work).await.map_err(|_| StoreError::Closed)??;
        let Manifest { row_count, last_key, .. } = staging.manifest.clone();
        let resume_point = ResumePoint { row_count, last_key };
        Ok(Self { staging: Some(staging), shard, applied, resume_point, done: false })
    }

    /// The rows that an earlier attempt has left. The first chunk must follow them.
    pub fn resume_point(&self) -> &ResumePoint {
        &self.resume_point
    }

    /// Verifies and stages one chunk.
    ///
    /// # Errors
    /// The stream must be abandoned: [`StoreError::Damaged`] when the chunk is not what a healthy peer sends;
    /// [`StoreError::NoSpace`] when the rest does not fit; [`StoreError::Failed`] when the disk refuses.
    pub async fn push(&mut self, chunk: RowChunk) -> Result<(), StoreError> {
        if self.done {
            return Err(self.damaged("a chunk came after the last one"));
        }
        let last = chunk.last;
        self.staging = Some(self.run(move |staging| staging.push(&chunk)).await?);
        self.done = last;
        Ok(())
    }

    /// Keeps all chunks so far for the next attempt of this transfer. Without it, only the complete tables stay.
    ///
    /// # Errors
    /// As for [`Self::push`].
    pub async fn suspend(mut self) -> Result<(), StoreError> {
        self.run(Staging::seal).await.map(drop)
    }

    /// After the last chunk: what to give to `Raft::install_full_snapshot`.
    ///
    /// # Errors
    /// [`StoreError::Damaged`] without a last chunk; [`StoreError::Failed`] when the disk refuses.
    pub async fn finish(mut self) -> Result<SnapshotRows, StoreError> {
        if !self.done {
            return Err(self.damaged("the snapshot ended before its last chunk"));
        }
        let Staging { manifest, claim, .. } = *self.run(Staging::seal).await?;
        Ok(SnapshotRows::new(self.applied, Source::Staged(Box::new(Staged { manifest, claim }))))
    }

    /// What to tell openraft about this snapshot, besides its rows.
    pub fn meta(&self) -> Result<SnapshotMeta, StoreError> {
        wire::snapshot_meta(&self.applied).map_err(|error| self.damaged(&error.to_string()))
    }

    async fn run(
        &mut self,
        work: impl FnOnce(&mut Staging) -> Result<(), StoreError> + Send + 'static,
    ) -> Result<Box<Staging>, StoreError> {
        let mut staging = self.staging.take().ok_or_else(|| self.damaged("an earlier chunk was refused"))?;
        staging.claim.parts.check()?;
        let exec = staging.claim.parts.disk.exec();
        exec.run(move || work(&mut staging).map(|()| staging)).await.map_err(|_| StoreError::Closed)?
    }

    fn damaged(&self, what: &str) -> StoreError {
        StoreError::Damaged { shard: self.shard, what: what.into() }
    }
}

struct Staging {
    /// `row_count` and `last_key` include the open table, so it is written only when there is none.
    manifest: Manifest,
    /// The open table, and the bytes of its rows before compression.
    table: Option<(TableWriter, usize)>,
    expected_bytes: u64,
    /// The snapshot replaces as much data as it brings, or is one of the meta shard.
    replaces: bool,
    claim: Claim,
}

impl Staging {
    fn begin(&mut self) -> Result<(), StoreError> {
        self.claim.parts.staging.unused.lock().remove(&self.claim.shard);
        self.recover().map_err(|error| failed(&self.claim.parts, &error.into()))?;
        self.claim_space(0)
    }

    /// Adopts the complete tables of an earlier attempt of this transfer, and removes all other files.
    fn recover(&mut self) -> io::Result<()> {
        let Parts { disk, install_dir: dir, .. } = &self.claim.parts;
        let (progress, mut kept) = (progress_path(dir, self.claim.shard), Vec::new());
        let identity = |it: &Manifest| (it.incarnation, it.slots(), it.applied.clone(), it.sender, it.transfer);
        if self.manifest.transfer != 0
            && disk.list(dir)?.contains(&progress)
            && let Some(earlier) = Manifest::from_file(&disk.read(&progress)?)
            && identity(&earlier) == identity(&self.manifest)
            && earlier.has_tables(disk, dir)?
        {
            kept.extend(earlier.table_paths(dir).chain([progress]));
            self.manifest = earlier;
        }
        remove_staged(disk, dir, self.claim.shard, &kept)
    }

    fn claim_space(&self, at_least: u64) -> Result<(), StoreError> {
        let written = self.manifest.bytes + self.table.as_ref().map_or(0, |(table, _)| table.bytes());
        let (parts, rest) = (&self.claim.parts, self.expected_bytes.saturating_sub(written).max(at_least));
        parts.space.note_staged(self.claim.shard, written);
        parts.space.claim(&parts.state_db, self.claim.shard, rest, self.replaces)
    }

    fn push(&mut self, chunk: &RowChunk) -> Result<(), StoreError> {
        self.verify(chunk).map_err(|what| StoreError::Damaged { shard: self.claim.shard, what })?;
        if chunk.rows.is_empty() {
            return Ok(());
        }
        self.claim_space(chunk.rows.len() as u64)?;
        let bytes = self.write(chunk).map_err(|error| failed(&self.claim.parts, &error))?;
        if bytes >= self.claim.parts.staging.table_bytes { self.seal() } else { Ok(()) }
    }

    /// Whether a chunk is what a healthy peer sends next.
    fn verify(&mut self, chunk: &RowChunk) -> Result<(), String> {
        if chunk.rows.len() > limits::SNAPSHOT_MAX_CHUNK_BYTES {
            return Err("a chunk is longer than any may be".into());
        }
        if crc32fast::hash(&chunk.rows) != chunk.crc {
            return Err("a chunk does not match its checksum".into());
        }
        let (from, end) = shard::key_range(&self.manifest.slots());
        let Manifest { last_key, row_count, .. } = &mut self.manifest;
        for row in rows_of(&chunk.rows) {
            let (key, value) = row?;
            if key < from.as_slice() || key >= end.as_slice() || key <= last_key.as_slice() {
                return Err("a row lies outside of the shard, or out of order".into());
            }
            check_row(key, value)?;
            key.clone_into(last_key);
            *row_count += 1;
        }
        if *row_count != chunk.row_count {
            return Err(format!("{row_count} rows came, {} were announced", chunk.row_count));
        }
        Ok(())
    }

    /// Returns the bytes of rows in the open table.
    fn write(&mut self, chunk: &RowChunk) -> Result<usize, DbError> {
        let Parts { disk, state_db, install_dir: dir, .. } = &self.claim.parts;
        let (table, bytes) = match &mut self.table {
            Some(open) => open,
            none => none.insert((
                TableWriter::create(state_db, disk, &self.manifest.table_path(dir, self.manifest.tables))?,
                0,
            )),
        };
        for row in rows_of(&chunk.rows) {
            let (key, value) = row.map_err(DbError::Corrupt)?;
            table.put(key, value)?;
        }
        *bytes += chunk.rows.len();
        Ok(*bytes)
    }

    /// Completes the open table and records the progress.
    fn seal(&mut self) -> Result<(), StoreError> {
        let Some((table, _)) = self.table.take() else { return Ok(()) };
        let parts = &self.claim.parts;
        self.manifest.bytes += table.finish().map_err(|error| failed(parts, &error))?;
        self.manifest.tables += 1;
        if self.manifest.transfer == 0 {
            return Ok(());
        }
        let progress = progress_path(&parts.install_dir, self.claim.shard);
        self.manifest.write(&parts.disk, &parts.install_dir, &progress).map_err(|error| failed(parts, &error.into()))
    }
}
