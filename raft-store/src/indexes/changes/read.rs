//! Streams the rows that have changed since a position, from one snapshot of the database.

use bytes::Bytes;
use stentor_engine::key::{Class, RowKey, app_of};
use stentor_flow::limits;
use stentor_proto::ids::ShardId;
use tokio::sync::{mpsc, oneshot};

use super::{Position, Record, Span, entry::Entries, records_from};
use crate::{
    db::{DbError, KeyRange, Snapshot},
    reader::{ReadError, ShardReader, io_error},
    shard,
    snapshot::{check_row, put_row},
};

/// With more distinct entries than this, the caller reads everything instead. It bounds the memory of a read.
const MAX_ENTRIES: usize = 1 << 20;

/// Changed rows.
#[derive(Debug, Default)]
pub struct ChangedPage {
    /// The key ranges `[from, end)` that begin in this page. A range has no rows but those of the stream.
    pub ranges: Vec<(Vec<u8>, Vec<u8>)>,
    /// Rows in key order, as in a snapshot.
    pub rows: Vec<u8>,
    /// Whether the stream ends with this page.
    pub last: bool,
}

type Pages = mpsc::Sender<Result<ChangedPage, ReadError>>;

/// The changes of a shard. A thread holds the snapshot until this is dropped.
pub struct Changes {
    position: Position,
    pages: mpsc::Receiver<Result<ChangedPage, ReadError>>,
}

impl Changes {
    /// The checkpoint that the rows belong to.
    pub fn position(&self) -> Position {
        self.position
    }

    /// The next page.
    ///
    /// # Errors
    /// See [`ReadError`]; [`ReadError::Stopped`] also after the last page.
    pub async fn next_page(&mut self) -> Result<ChangedPage, ReadError> {
        self.pages.recv().await.unwrap_or(Err(ReadError::Stopped))
    }
}

impl ShardReader {
    /// The rows of a class that checkpoints have written since a position, and all rows under the prefixes `whole`.
    /// With an app, only its rows.
    /// `None` if the journal does not lead from that position to the last checkpoint.
    pub async fn changes(
        &self,
        (class, app): (Class, Option<String>),
        since: Position,
        whole: Vec<Bytes>,
    ) -> Result<Option<Changes>, ReadError> {
        // While a snapshot is installed, the rows on disk are neither the old nor the new ones.
        let _open = self.core.gate.clone().read_owned().await;
        let ((found, found_rx), (pages, pages_rx)) = (oneshot::channel(), mpsc::channel(2));
        let (db, log, shard) = (self.parts.state_db.clone(), self.core.log.clone(), self.core.shard);
        let (from, end) = shard::key_range(&self.core.slots());
        let read = async move {
            let snapshot = db.snapshot();
            let (position, mut entries) = match entries_since(&snapshot, shard, class, since) {
                Ok(Some(entries)) => entries,
                other => {
                    let none = other.map(|_| None).map_err(io_error).inspect_err(|error| log.report(error));
                    // The caller may be gone.
                    let _ = found.send(none);
                    return;
                }
            };
            if found.send(Ok(Some(position))).is_err() {
                return;
            }
            let is_inside = |prefix: &&Bytes| prefix.len() > from.len() && **prefix >= from && **prefix < end;
            whole.iter().filter(is_inside).for_each(|prefix| entries.add_prefix(prefix.to_vec()));
            let sent = match entries.resolve(&snapshot) {
                Ok(mut ranges) => {
                    ranges.retain(|(from, _)| app.as_ref().is_none_or(|app| app_of(from) == Some(app.as_bytes())));
                    send(&snapshot, ranges, &pages).await
                }
                Err(error) => Err(io_error(error)),
            };
            if let Err(error) = sent {
                log.report(&error);
                let _ = pages.send(Err(error)).await;
            }
        };
        let _worker =
            self.parts.disk.exec().spawn("changes", read).map_err(|error| ReadError::Io(error.to_string()))?;
        let position = found_rx.await.map_err(|_| ReadError::Stopped)??;
        Ok(position.map(|position| Changes { position, pages: pages_rx }))
    }
}

/// The last checkpoint and the entries of all records since a position, if they form an unbroken chain.
pub(super) fn entries_since(
    snapshot: &Snapshot<'_>,
    shard: ShardId,
    class: Class,
    since: Position,
) -> Result<Option<(Position, Entries)>, DbError> {
    let key = RowKey::applied(shard);
    let Some(applied) = snapshot.get(key.as_bytes())? else { return Ok(None) };
    let now = Position::of(&shard::decode_applied(&key, &applied).map_err(DbError::Corrupt)?);
    let (mut entries, mut reached) = (Entries::default(), None);
    let mut records = snapshot.iter(records_from(shard, since.index.saturating_add(1)));
    records.seek_to_first();
    while let Some((key, value)) = records.item() {
        let record = Record::parse(key, value)?;
        let follows = reached.map_or_else(|| since.is_between(&record.before, &record.after), |at| at == record.before);
        if !follows || entries.add(class, record.entries).is_none() || entries.len() > MAX_ENTRIES {
            return Ok(None);
        }
        reached = Some(record.after);
        records.next();
    }
    records.status()?;
    Ok((reached.unwrap_or(since) == now).then_some((now, entries)))
}

async fn send(snapshot: &Snapshot<'_>, ranges: Vec<Span>, pages: &Pages) -> Result<(), ReadError> {
    let (mut page, mut range_bytes) = (ChangedPage::default(), 0);
    for (from, end) in ranges {
        range_bytes += from.len() + end.len();
        page.ranges.push((from.clone(), end.clone()));
        let mut rows = snapshot.iter(KeyRange::new(from, end).once());
        rows.seek_to_first();
        loop {
            if page.rows.len() + range_bytes >= limits::SNAPSHOT_CHUNK_BYTES {
                pages.send(Ok(std::mem::take(&mut page))).await.map_err(|_| ReadError::Stopped)?;
                range_bytes = 0;
            }
            let Some((key, value)) = rows.item() else { break };
            check_row(key, value).map_err(ReadError::Damaged)?;
            put_row(key, value, &mut page.rows);
            rows.next();
        }
        rows.status().map_err(io_error)?;
    }
    pages.send(Ok(ChangedPage { last: true, ..page })).await.map_err(|_| ReadError::Stopped)
}
