//! Applies a shard's changes to the chunks of the previous backup, which yields a complete backup again. New events form
//! a new run. Deleted and expired content is taken out of the old runs, so it leaves with the old backups.
//!
//! Events are matched by seq, never by block: replicas divide the same events into different blocks.
//!
//! A shard is read whole instead if its leader's journal does not reach back to the previous backup: after a snapshot,
//! a split, a rescue, the removal of an app's conversations, or a change of both members and leader. The same holds if
//! a chunk is missing or damaged, or an erasure has changed the chunks.

use std::{
    collections::{BTreeMap, HashMap},
    ops::Bound::{Excluded, Unbounded},
};

use bytes::Bytes;
use futures_util::TryStreamExt;
use stentor_engine::{
    key::{Kind, Parts},
    kinds::Backup,
    rows::Row,
};
use stentor_proto::{internal::ConversationRow, v1::KeyRange};
use stentor_raft_store::{
    events::blocks::{self, key_at},
    snapshot::{events_of, rows_of},
};

use crate::{
    create::{Pages, Read, bad_rows},
    cutter::Rows,
    manifest::{Hex, Piece, What},
    place::BackupError,
    run::{Patcher, Store, Writer, damaged, entity_of, is_staged, parts_of},
};

/// With more rewritten events than this, the shard is read whole instead: they are held in memory.
const MAX_REWRITTEN_BYTES: usize = 128 << 20;
/// The newest runs are merged up to this size, which keeps their number small.
const MERGED_RUN_BYTES: u64 = 16 << 20;

type Run = Vec<Piece>;

/// Returns the chunks of a shard's conversations or users.
///
/// # Errors
/// [`BackupError::Damaged`] when the changes cannot be applied to `old`.
pub(crate) async fn apply(
    store: Store<'_>,
    (what, shard): (What, u32),
    old: &[Piece],
    mut pages: Pages<'_>,
) -> Result<Read, BackupError> {
    let (events, rows): (Run, Run) = old.iter().cloned().partition(|piece| piece.what == What::Events);
    let mut runs: Vec<Run> = events.chunk_by(|a, b| a.run == b.run).map(<[Piece]>::to_vec).collect();
    let mut changes = Changes {
        rows: Patcher::new(rows, Writer::new(store, what, shard, 0)),
        appended: Writer::new(store, What::Events, shard, events.last().map_or(0, |last| last.run + 1)),
        old_heads: HashMap::new(),
        current: None,
        unfinished: Vec::new(),
        edits: Edits::default(),
    };
    while let Some(page) = pages.try_next().await? {
        let mut ranges = page.changed.iter().peekable();
        for row in rows_of(&page.rows) {
            let (key, value) = row.map_err(bad_rows)?;
            while let Some(range) = ranges.next_if(|range| range.from <= key) {
                changes.range(range).await?;
            }
            changes.row(key, value).await?;
        }
        for range in ranges {
            changes.range(range).await?;
        }
    }
    let Changes { rows, appended, unfinished, mut edits, .. } = changes;
    edits.apply(store, &mut runs).await?;
    let appended = appended.finish().await?;
    if !appended.is_empty() {
        runs.push(appended);
        merge_newest(store, shard, &mut runs).await?;
    }
    Ok((runs.into_iter().flatten().chain(rows.finish().await?).collect(), unfinished))
}

struct Changes<'a> {
    rows: Patcher<'a>,
    appended: Writer<'a>,
    /// Heads of the previous backup whose replacements have not arrived yet.
    old_heads: HashMap<Bytes, ConversationRow>,
    /// The conversation whose head came last, and the seq from which its events are new.
    current: Option<(Vec<u8>, u64)>,
    unfinished: Vec<Hex>,
    edits: Edits,
}

impl Changes<'_> {
    async fn range(&mut self, range: &KeyRange) -> Result<(), BackupError> {
        for (key, value) in self.rows.take(&range.from, &range.end).await? {
            if Parts::of(&key).is_some_and(|parts| parts.kind == Kind::Conversation)
                && let Row::Conversation(head) =
                    Row::decode(&key, &value).map_err(|error| damaged(error.to_string()))?
            {
                self.old_heads.insert(key, *head);
            }
        }
        Ok(())
    }

    async fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        let parts = parts_of(key).map_err(bad_rows)?;
        let entity = entity_of(key, &parts);
        match parts.kind.policy().backup {
            _ if self.unfinished.last().is_some_and(|unfinished| unfinished.0 == entity) => Ok(()),
            _ if is_staged(&parts) => Ok(()),
            Backup::Events => self.block(entity, key, value).await,
            Backup::Rows => {
                if let Row::Conversation(head) = Row::decode(key, value).map_err(|error| bad_rows(error.to_string()))? {
                    if head.kind == 0 && head.deletion == 0 {
                        self.unfinished.push(Hex(entity.to_vec()));
                        return Ok(());
                    }
                    let old = self.old_heads.remove(key);
                    if old.is_some_and(|old| old.first_seq < head.first_seq) {
                        let first = [entity, &[Kind::EventBlock as u8], &head.first_seq.to_be_bytes()].concat();
                        self.edits.expired.insert(first, head.first_seq);
                    }
                    self.current = Some((entity.to_vec(), old.map_or(0, |old| old.next_seq)));
                }
                self.rows.push(key, value).await
            }
            Backup::Manifest | Backup::Local => Ok(()),
        }
    }

    async fn block(&mut self, entity: &[u8], key: &[u8], value: &[u8]) -> Result<(), BackupError> {
        // A conversation whose head is unchanged has no new events.
        let first_new = self.current.as_ref().filter(|(of, _)| of == entity).map_or(u64::MAX, |(_, seq)| *seq);
        let (first, records) = events_of(key, value).map_err(bad_rows)?;
        for (seq, record) in (first.0..first_new).zip(records) {
            self.edits.rewritten_bytes += key.len() + record.len();
            self.edits.rewritten.insert(key_at(key, seq), record.to_vec());
        }
        if self.edits.rewritten_bytes > MAX_REWRITTEN_BYTES {
            return Err(damaged("too many events were rewritten".into()));
        }
        let mut new = Vec::new();
        blocks::trimmed(key, value, first_new, |key, value| new.push((key, value.to_vec()))).map_err(bad_rows)?;
        for (key, value) in new {
            self.appended.push(&key, &value).await?;
        }
        Ok(())
    }
}

/// Changes to events that the previous backup has. Both maps are by the key of a block that would begin at the seq.
#[derive(Default)]
struct Edits {
    /// The present record of an event.
    rewritten: BTreeMap<Vec<u8>, Vec<u8>>,
    rewritten_bytes: usize,
    /// The first seq that a conversation keeps.
    expired: BTreeMap<Vec<u8>, u64>,
}

impl Edits {
    /// An edit is dropped once it is complete. Deletions mostly concern new events and expiry old ones, so each begins
    /// at its end and rarely reads every run.
    async fn apply(&mut self, store: Store<'_>, runs: &mut Vec<Run>) -> Result<(), BackupError> {
        for run in runs.iter_mut() {
            self.edit_run(store, run, Self::has_expired, Self::expire).await?;
        }
        runs.retain(|run| !run.is_empty());
        for run in runs.iter_mut().rev() {
            self.edit_run(store, run, Self::has_rewritten, Self::rewrite).await?;
        }
        if self.rewritten.is_empty() { Ok(()) } else { Err(damaged("the previous backup lacks events".into())) }
    }

    /// Rewrites the chunks for whose key range, from the first key up to the next chunk's, `is_touched` holds.
    async fn edit_run(
        &mut self,
        store: Store<'_>,
        run: &mut Run,
        is_touched: impl Fn(&Self, &[u8], Option<&[u8]>) -> bool,
        edit: impl Fn(&mut Self, &[u8], &[u8], &mut Rows) -> Result<(), String>,
    ) -> Result<(), BackupError> {
        let mut old = std::mem::take(run).into_iter().peekable();
        while let Some(piece) = old.next() {
            if is_touched(self, &piece.first.0, old.peek().map(|next| &next.first.0[..])) {
                run.extend(store.rewrite(&piece, |key, value, rows| edit(self, key, value, rows)).await?);
            } else {
                run.push(piece);
            }
        }
        Ok(())
    }

    fn has_expired(&self, from: &[u8], end: Option<&[u8]>) -> bool {
        let next = self.expired.range::<[u8], _>((Excluded(from), Unbounded)).next();
        next.is_some_and(|(first, _)| end.is_none_or(|end| key_at(first, 0)[..] < *end))
    }

    fn expire(&mut self, key: &[u8], value: &[u8], rows: &mut Rows) -> Result<(), String> {
        let of_conversation = self.expired.range(key_at(key, 0)..=key_at(key, u64::MAX)).next();
        let first = of_conversation.map_or(0, |(_, first)| *first);
        if blocks::seqs(key, value)?.end > first {
            self.expired.remove(&key_at(key, first));
        }
        blocks::trimmed(key, value, first, |key, value| rows.push(&key, value))
    }

    fn has_rewritten(&self, from: &[u8], end: Option<&[u8]>) -> bool {
        self.rewritten.range(from.to_vec()..).next().is_some_and(|(key, _)| end.is_none_or(|end| key[..] < *end))
    }

    fn rewrite(&mut self, key: &[u8], value: &[u8], rows: &mut Rows) -> Result<(), String> {
        let replaced = match self.has_rewritten(key, Some(&key_at(key, u64::MAX))) {
            true => blocks::replaced(key, value, |seq| self.rewritten.remove(&key_at(key, seq)))?,
            false => None,
        };
        rows.push(key, replaced.as_deref().unwrap_or(value));
        Ok(())
    }
}

/// Merges the newest run with those before it that are not much larger, so an event is rewritten a logarithmic number
/// of times.
async fn merge_newest(store: Store<'_>, shard: u32, runs: &mut Vec<Run>) -> Result<(), BackupError> {
    let (mut count, mut total) = (0, 0);
    for run in runs.iter().rev() {
        let bytes: u64 = run.iter().map(|piece| piece.bytes).sum();
        if count > 0 && (bytes > 2 * total || total + bytes > MERGED_RUN_BYTES) {
            break;
        }
        (count, total) = (count + 1, total + bytes);
    }
    if count < 2 {
        return Ok(());
    }
    let (pieces, mut rows) = (runs.split_off(runs.len() - count).concat(), Vec::new());
    for piece in &pieces {
        rows.extend(store.load(piece).await?);
    }
    rows.sort_unstable();
    let mut merged = Writer::new(store, What::Events, shard, pieces.first().map_or(0, |first| first.run));
    for (key, value) in &rows {
        merged.push(key, value).await?;
    }
    runs.push(merged.finish().await?);
    Ok(())
}
