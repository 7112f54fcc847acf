//! Reads a shard's rows as a stream of chunks, for another broker or a backup. Both sides verify every row's checksum.

pub(crate) mod install;

use std::{io, sync::Arc};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use stentor_engine::{
    key::{Class, Kind, Parts, RowKey, toward, toward_app},
    rows::Row,
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{Seq, key_crc},
    internal::AppliedRow,
    record,
};
use tokio::sync::{mpsc, oneshot};

use self::install::staging::Staged;
use crate::{
    db::{KeyRange, Snapshot},
    events::event_blocks::EventBlock,
    log::wire,
    reader::{ReadError, io_error},
    shard::{self, ShardCore},
    store::Parts as StoreParts,
    types::SnapshotMeta,
};

/// Whole rows: `[u32 LE key_len][u32 LE value_len][key][value]…`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RowChunk {
    /// The rows.
    pub rows: Bytes,
    /// CRC32 of `rows`.
    pub crc: u32,
    /// Whether it is the last one.
    pub last: bool,
    /// Rows so far, this chunk's included.
    pub row_count: u64,
}

/// openraft's `SnapshotData`: rows to send, or rows received and staged.
pub struct SnapshotRows {
    applied: AppliedRow,
    bytes: u64,
    pub(crate) source: Source,
}

pub(crate) enum Source {
    /// A thread holds the RocksDB snapshot and reads on demand; it ends when this is dropped.
    Stored { passes: mpsc::UnboundedSender<(ResumePoint, Chunks)>, first: Option<RowStream> },
    /// Verified and synced in files of ours.
    Staged(Box<Staged>),
    /// See [`SnapshotRows::already_applied`].
    Nothing,
}

/// The rows that a receiver has; the default is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResumePoint {
    /// Their number.
    pub row_count: u64,
    /// The key of the last one.
    pub last_key: Vec<u8>,
}

/// The rows that an export reads.
#[derive(Debug, Clone)]
pub struct Selection {
    /// Conversations or users.
    pub class: Class,
    /// Only the rows of this app.
    pub app: Option<String>,
    /// Only the rows after this key.
    pub after: Bytes,
}

impl Selection {
    /// The next key that can be selected; `None` if this one is.
    fn seek_from(&self, key: &[u8]) -> Option<Vec<u8>> {
        if key <= &self.after[..] {
            return Some([&self.after[..], &[0]].concat());
        }
        self.app.as_deref().and_then(|app| toward_app(app, key)).or_else(|| toward(self.class, key))
    }
}

/// The chunks of one pass over a stored snapshot. It ends after the last chunk or an error.
pub type RowStream = mpsc::Receiver<Result<RowChunk, ReadError>>;

impl SnapshotRows {
    /// The shard's rows as of its last written checkpoint, or a selection of them; `None` when there is none.
    pub(crate) async fn open(
        core: &Arc<ShardCore>,
        parts: &StoreParts,
        only: Option<Selection>,
    ) -> io::Result<Option<Self>> {
        // While another snapshot is installed, the rows on disk are neither the old nor the new ones.
        let _open = core.gate.clone().read_owned().await;
        let (head, head_rx) = oneshot::channel();
        // One pass for each attempt to send it.
        let (passes, mut passes_rx) = mpsc::unbounded_channel::<(ResumePoint, Chunks)>();
        let (db, log, shard, slots) = (parts.state_db.clone(), core.log.clone(), core.shard, core.opened_slots.clone());
        // Nobody waits for it: it ends with whoever holds the other end.
        let _worker = parts.disk.exec().spawn("snapshot", async move {
            let snapshot = db.snapshot();
            let key = RowKey::applied(shard);
            let row = match snapshot.get(key.as_bytes()) {
                Ok(value) => {
                    let row = value.map(|value| shard::decode_applied(&key, &value)).transpose();
                    row.map_err(ReadError::Damaged)
                }
                Err(error) => Err(io_error(error)),
            };
            let mut row = row.inspect_err(|error| log.report(error));
            let none = !matches!(row, Ok(Some(_)));
            let mut slots = slots;
            match &mut row {
                Ok(Some(row)) if row.end_slot > 0 => slots.end = row.end_slot as u16,
                Ok(Some(row)) => row.end_slot = slots.end.into(),
                _ => {}
            }
            let (from, end) = shard::key_range(&slots);
            // Nobody waits, or nobody wants the rows: done.
            if head.send((row, db.size_of(&from, &end))).is_err() || none {
                return;
            }
            let mut next = passes_rx.recv().await;
            while let Some((point, chunks)) = next {
                let next_key = [point.last_key, vec![0]].concat().clamp(from.clone(), end.clone());
                let pass = async {
                    if let Err(error) =
                        send_rows(&snapshot, (next_key, &end), only.as_ref(), point.row_count, &chunks).await
                    {
                        log.report(&error);
                        // Whoever received may be gone.
                        let _ = chunks.send(Err(error)).await;
                    }
                };
                tokio::select! {
                    biased;
                    Some(newer) = passes_rx.recv() => next = Some(newer),
                    () = pass => next = None,
                }
                drop(chunks);
                if next.is_none() {
                    next = passes_rx.recv().await;
                }
            }
        })?;
        let (row, bytes) = head_rx.await.map_err(io::Error::other)?;
        let row = row.map_err(io::Error::other)?;
        Ok(row.map(|applied| Self { applied, bytes, source: Source::Stored { passes, first: None } }))
    }

    pub(crate) fn new(applied: AppliedRow, source: Source) -> Self {
        Self { applied, bytes: 0, source }
    }

    /// A snapshot without rows, for a replica that has applied its position. openraft only handles the sender's vote then.
    pub fn already_applied(applied: AppliedRow) -> Self {
        Self::new(applied, Source::Nothing)
    }

    /// The rows after a resume point. Every call reads the same database snapshot, and ends the stream of the previous one.
    ///
    /// # Errors
    /// [`ReadError::Stopped`] for a snapshot that was received rather than stored.
    pub fn rows_after(&self, point: ResumePoint) -> Result<RowStream, ReadError> {
        let Source::Stored { passes, .. } = &self.source else { return Err(ReadError::Stopped) };
        let (chunks, stream) = mpsc::channel(2);
        passes.send((point, chunks)).map_err(|_| ReadError::Stopped)?;
        Ok(stream)
    }

    /// What the snapshot says about itself, as it travels in `SnapshotHead`.
    pub fn applied(&self) -> &AppliedRow {
        &self.applied
    }

    /// The estimated size on disk of a stored snapshot.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Its position as openraft wants it.
    pub(crate) fn meta(&self) -> io::Result<SnapshotMeta> {
        wire::snapshot_meta(&self.applied).map_err(io::Error::other)
    }

    /// The next chunk to send; `None` after the last. Cancel-safe.
    ///
    /// # Errors
    /// [`ReadError::Damaged`] when a stored row does not match its checksum; [`ReadError::Stopped`] for a snapshot
    /// that was received rather than stored.
    pub async fn next_chunk(&mut self) -> Result<Option<RowChunk>, ReadError> {
        if let Source::Stored { first: None, .. } = self.source {
            let first = Some(self.rows_after(ResumePoint::default())?);
            // Closing the channel lets the thread release the database snapshot after this pass.
            self.source = Source::Stored { passes: mpsc::unbounded_channel().0, first };
        }
        match &mut self.source {
            Source::Stored { first: Some(chunks), .. } => chunks.recv().await.transpose(),
            _ => Err(ReadError::Stopped),
        }
    }
}

/// An iterator keeps all tables of the database on disk, also those that an erasure has replaced meanwhile.
const CHUNKS_PER_ITERATOR: u64 = 4;

type Chunks = mpsc::Sender<Result<RowChunk, ReadError>>;

async fn send_chunk(chunks: &Chunks, rows: &mut BytesMut, row_count: u64, last: bool) -> Result<(), ReadError> {
    let rows = rows.split().freeze();
    let crc = crc32fast::hash(&rows);
    chunks.send(Ok(RowChunk { rows, crc, last, row_count })).await.map_err(|_| ReadError::Stopped)
}

async fn send_rows(
    snapshot: &Snapshot<'_>,
    (from, end): (Vec<u8>, &[u8]),
    only: Option<&Selection>,
    mut row_count: u64,
    chunks: &Chunks,
) -> Result<(), ReadError> {
    let iter_from = |from: Vec<u8>| {
        let mut iter = snapshot.iter(KeyRange::new(from, end.to_vec()).once());
        iter.seek_to_first();
        iter
    };
    let (mut iter, mut rows, mut sent) = (iter_from(from), BytesMut::new(), 0u64);
    while let Some((key, value)) = iter.item() {
        if let Some(further) = only.and_then(|only| only.seek_from(key)) {
            iter.seek(further);
            continue;
        }
        check_row(key, value).map_err(ReadError::Damaged)?;
        put_row(key, value, &mut rows);
        row_count += 1;
        if rows.len() >= limits::SNAPSHOT_CHUNK_BYTES {
            send_chunk(chunks, &mut rows, row_count, false).await?;
            sent += 1;
            if sent.is_multiple_of(CHUNKS_PER_ITERATOR) {
                iter = iter_from(key.to_vec());
            }
        }
        iter.next();
    }
    iter.status().map_err(io_error)?;
    send_chunk(chunks, &mut rows, row_count, true).await
}

/// Adds a row as chunks have it.
pub fn put_row(key: &[u8], value: &[u8], rows: &mut impl BufMut) {
    rows.put_u32_le(key.len() as u32);
    rows.put_u32_le(value.len() as u32);
    rows.put_slice(key);
    rows.put_slice(value);
}

/// The events of a block, whose format, checksums and density are checked: the first seq, and their records.
///
/// # Errors
/// What is wrong with it.
pub fn events_of(key: &[u8], value: &[u8]) -> Result<(Seq, Vec<Bytes>), String> {
    check_row(key, value)?;
    let block = EventBlock::parse(key, value)?;
    Ok((Seq(block.first()), block.records().collect()))
}

/// Whether a stored row, or a block with all its records, is what was written.
///
/// # Errors
/// What is wrong with it.
pub fn check_row(key: &[u8], value: &[u8]) -> Result<(), String> {
    let parts = Parts::of(key).ok_or_else(|| format!("row {} is under no key of ours", key.escape_ascii()))?;
    if parts.kind != Kind::EventBlock {
        return Row::decode(key, value).map(drop).map_err(|e| format!("row {}: {e}", key.escape_ascii()));
    }
    let block = EventBlock::parse(key, value)?;
    let crc = key_crc(parts.app, parts.id);
    for seq in block.first()..block.next() {
        let event = block.record(seq).ok_or("block lacks a record")?;
        record::verify(&event, crc).map_err(|e| format!("event {seq} of {}: {e}", key.escape_ascii()))?;
    }
    Ok(())
}

/// The rows of a chunk. Bytes from a peer or a staged file: every length is checked.
pub fn rows_of(mut chunk: &[u8]) -> impl Iterator<Item = Result<(&[u8], &[u8]), String>> {
    std::iter::from_fn(move || {
        if chunk.is_empty() {
            return None;
        }
        if chunk.len() < 8 {
            chunk = &[];
            return Some(Err("rows are cut short".into()));
        }
        let (key_len, value_len) = (chunk.get_u32_le() as usize, chunk.get_u32_le() as usize);
        let row = chunk
            .split_at_checked(key_len)
            .and_then(|(key, rest)| rest.split_at_checked(value_len).map(|(value, rest)| (key, value, rest)));
        match row {
            Some((key, value, rest)) => {
                chunk = rest;
                Some(Ok((key, value)))
            }
            None => {
                chunk = &[];
                Some(Err("a row is longer than its chunk".into()))
            }
        }
    })
}
