//! Writes and edits runs: sequences of chunks whose rows are in key order. An edit reads and stores only the chunks that
//! it touches.

use std::{
    collections::{HashSet, VecDeque},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use bytes::Bytes;
use stentor_engine::{
    conversation::files::staging,
    key::{Class, Kind, Parts},
};
use stentor_raft_store::{events::blocks, snapshot::rows_of};

use crate::{
    chunk,
    cutter::{Cutter, Rows},
    manifest::{Hex, Piece, What},
    place::{BackupError, Place},
    restore::read,
};

/// A row's key and value.
pub(crate) type Stored = (Bytes, Bytes);

/// The bytes that all keys of a key's conversation or user begin with.
pub(crate) fn entity_of<'k>(key: &'k [u8], parts: &Parts<'_>) -> &'k [u8] {
    &key[..key.len() - parts.sub.len() - 1]
}

pub(crate) fn parts_of(key: &[u8]) -> Result<Parts<'_>, String> {
    Parts::of(key).ok_or_else(|| "a row has an invalid key".to_owned())
}

/// Whether a row belongs to staged uploads. Backups leave them out: they have no head, so their restore would never end.
pub(crate) fn is_staged(parts: &Parts<'_>) -> bool {
    parts.kind.class() == Some(Class::Conversation) && parts.id.starts_with(staging::PREFIX.as_bytes())
}

/// The error for rows of a backup that are not as expected.
pub(crate) fn damaged(what: String) -> BackupError {
    BackupError::Damaged { object: "rows".into(), what }
}

/// The key of the first row, and the number of events, conversations or users.
pub(crate) fn summary(rows: &[u8]) -> Result<(Hex, u64), String> {
    let (mut first, mut count) = (None, 0);
    for row in rows_of(rows) {
        let (key, value) = row?;
        first.get_or_insert(key);
        count += match parts_of(key)?.kind {
            Kind::EventBlock => blocks::seqs(key, value).map(|seqs| seqs.end - seqs.start)?,
            kind => u64::from(matches!(kind, Kind::Conversation | Kind::User)),
        };
    }
    Ok((Hex(first.unwrap_or_default().to_vec()), count))
}

/// Stores chunks.
#[derive(Clone, Copy)]
pub(crate) struct Store<'a> {
    pub(crate) place: &'a Place,
    /// Chunks that need not be stored again.
    pub(crate) known: &'a HashSet<String>,
    pub(crate) stored_bytes: &'a AtomicU64,
}

impl Store<'_> {
    async fn put(&self, (what, shard, run): (What, u32, u64), rows: Rows) -> Result<Piece, BackupError> {
        let bytes = rows.bytes.len() as u64;
        let counted = blocking(move || {
            let summary = summary(&rows.bytes).map_err(std::io::Error::other)?;
            let files = crate::files::count(&rows.bytes).map_err(std::io::Error::other)?;
            Ok((summary, files, rows))
        });
        let ((first, count), files, rows) = counted.await?;
        Ok(Piece { what, shard, chunk: self.put_chunk(rows).await?, bytes, run, first, count, files })
    }

    /// Stores rows unless they are known, and returns the chunk's name.
    pub(crate) async fn put_chunk(&self, rows: Rows) -> Result<String, BackupError> {
        let key = self.place.key.clone();
        let (name, rows) = blocking(move || Ok((chunk::name(key.as_deref(), &rows.bytes), rows))).await?;
        if !self.known.contains(&name) {
            let (key, named) = (self.place.key.clone(), name.clone());
            let sealed = blocking(move || chunk::seal(key.as_deref(), &named, &rows)).await?;
            self.stored_bytes.fetch_add(sealed.len() as u64, Relaxed);
            self.place.put(&self.place.chunk(&name), sealed).await?;
        }
        Ok(name)
    }

    /// The rows of a chunk.
    pub(crate) async fn load(&self, piece: &Piece) -> Result<Vec<Stored>, BackupError> {
        let rows = Bytes::from(read(self.place, piece).await?);
        let split = rows_of(&rows).map(|row| row.map(|(key, value)| (rows.slice_ref(key), rows.slice_ref(value))));
        split.collect::<Result<_, _>>().map_err(damaged)
    }

    /// Replaces a chunk by the rows that `edit` puts for each of its rows; `None` if there are none.
    pub(crate) async fn rewrite(
        &self,
        piece: &Piece,
        mut edit: impl FnMut(&[u8], &[u8], &mut Rows) -> Result<(), String>,
    ) -> Result<Option<Piece>, BackupError> {
        let (before, mut after) = (read(self.place, piece).await?, Rows::default());
        rows_of(&before)
            .try_for_each(|row| row.and_then(|(key, value)| edit(key, value, &mut after)))
            .map_err(damaged)?;
        if after.bytes == before {
            return Ok(Some(piece.clone()));
        }
        if after.count == 0 {
            return Ok(None);
        }
        self.put((piece.what, piece.shard, piece.run), after).await.map(Some)
    }
}

async fn blocking<R: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<R> + Send + 'static,
) -> Result<R, BackupError> {
    let failed = |error: &dyn std::fmt::Display| BackupError::Cluster(format!("cannot encode a chunk: {error}"));
    tokio::task::spawn_blocking(work).await.map_err(|error| failed(&error))?.map_err(|error| failed(&error))
}

/// Writes a run.
pub(crate) struct Writer<'a> {
    store: Store<'a>,
    of: (What, u32, u64),
    cutter: Cutter,
    pieces: Vec<Piece>,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(store: Store<'a>, what: What, shard: u32, run: u64) -> Self {
        Self { store, of: (what, shard, run), cutter: Cutter::new(what != What::Events), pieces: Vec::new() }
    }

    pub(crate) async fn push(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        let rows = self.cutter.push(key, value);
        self.put(rows).await
    }

    async fn flush(&mut self) -> Result<(), BackupError> {
        let rows = self.cutter.finish();
        self.put(rows).await
    }

    async fn put(&mut self, rows: Option<Rows>) -> Result<(), BackupError> {
        if let Some(rows) = rows {
            self.pieces.push(self.store.put(self.of, rows).await?);
        }
        Ok(())
    }

    pub(crate) async fn finish(mut self) -> Result<Vec<Piece>, BackupError> {
        self.flush().await?;
        Ok(self.pieces)
    }
}

/// Replaces key ranges of a run, in ascending order.
pub(crate) struct Patcher<'a> {
    old: VecDeque<Piece>,
    /// What is left of the old chunk that was loaded last.
    rows: VecDeque<Stored>,
    out: Writer<'a>,
}

impl<'a> Patcher<'a> {
    pub(crate) fn new(old: Vec<Piece>, out: Writer<'a>) -> Self {
        Self { old: old.into(), rows: VecDeque::new(), out }
    }

    /// Removes and returns the rows in `[from, end)`. Their replacements are pushed next.
    pub(crate) async fn take(&mut self, from: &[u8], end: &[u8]) -> Result<Vec<Stored>, BackupError> {
        let mut taken = Vec::new();
        loop {
            while let Some((key, value)) = self.rows.pop_front() {
                if key >= end {
                    self.rows.push_front((key, value));
                    return Ok(taken);
                }
                if key < from { self.out.push(&key, &value).await? } else { taken.push((key, value)) }
            }
            if self.old.front().is_none_or(|piece| piece.first.0[..] >= *end) {
                return Ok(taken);
            }
            let Some(piece) = self.old.pop_front() else { return Ok(taken) };
            if self.old.front().is_some_and(|next| next.first.0[..] <= *from) {
                self.out.flush().await?;
                self.out.pieces.push(piece);
            } else {
                self.rows = self.out.store.load(&piece).await?.into();
            }
        }
    }

    pub(crate) async fn push(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        self.out.push(key, value).await
    }

    pub(crate) async fn finish(mut self) -> Result<Vec<Piece>, BackupError> {
        for (key, value) in &self.rows {
            self.out.push(key, value).await?;
        }
        let mut pieces = self.out.finish().await?;
        pieces.extend(self.old);
        Ok(pieces)
    }
}
