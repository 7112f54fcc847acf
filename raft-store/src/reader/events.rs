//! Reads event records forward or backward, from memory and from event blocks, and verifies each checksum.

use stentor_engine::{
    key::{Entity, Kind, Parts as KeyParts, prefix_end},
    rows::Row,
};
use stentor_proto::{
    Bytes,
    ids::{Seq, key_crc},
    internal::ConversationRow,
    record,
};

use super::{ReadError, decode_row, io_error};
use crate::{
    cache::Cache,
    db::{Db, KeyRange, Snapshot},
    events::event_blocks::{EventBlock, EventRun},
    shard::ShardCore,
};

/// What `events` is asked for; `to` is included.
#[derive(Debug, Clone, Copy)]
pub(super) struct Want {
    pub(super) from: u64,
    pub(super) to: u64,
    pub(super) max_bytes: usize,
}

/// What the records of a conversation mix into their checksums.
fn crc_of(conversation: &Entity) -> Result<u32, ReadError> {
    // An entity's key is a row's key without its kind and what follows.
    let mut key = conversation.as_bytes().to_vec();
    key.push(Kind::Conversation as u8);
    let parts = KeyParts::of(&key).ok_or_else(|| ReadError::Contradiction("no entity has such a key".into()))?;
    Ok(key_crc(parts.app, parts.id))
}

fn checked(event: &[u8], seq: u64, crc: u32) -> Result<(), ReadError> {
    record::verify(event, crc).map(drop).map_err(|e| ReadError::Damaged(format!("event {seq}: {e}")))
}

/// The blocks of a conversation.
fn block_range(conversation: &Entity) -> KeyRange {
    let end = prefix_end(&[conversation.as_bytes(), &[Kind::EventBlock as u8]].concat());
    KeyRange::new(conversation.event_block(Seq(0)).as_bytes(), end)
}

/// A conversation's head as memory has it; `None` if only the disk can tell. All its events are then on disk too.
fn cached_head(cache: &Cache, conversation: &Entity) -> Option<Option<ConversationRow>> {
    cache.peek(&conversation.head()).map(head_of)
}

fn stored_head(snapshot: &Snapshot<'_>, conversation: &Entity) -> Result<Option<ConversationRow>, ReadError> {
    let key = conversation.head();
    let value = snapshot.get(key.as_bytes()).map_err(io_error)?;
    Ok(head_of(value.map(|value| decode_row(key.as_bytes(), &value)).transpose()?.as_ref()))
}

fn head_of(row: Option<&Row>) -> Option<ConversationRow> {
    if let Some(Row::Conversation(head)) = row { Some(**head) } else { None }
}

/// Collects records while they are dense and fit.
struct Collect {
    want: Want,
    crc: u32,
    next: u64,
    bytes: usize,
    events: Vec<Bytes>,
}

impl Collect {
    fn new(conversation: &Entity, want: Want) -> Result<Self, ReadError> {
        let crc = crc_of(conversation)?;
        Ok(Self { want, crc, next: want.from, bytes: 0, events: Vec::new() })
    }

    fn full(&self) -> bool {
        self.next > self.want.to || (!self.events.is_empty() && self.bytes >= self.want.max_bytes)
    }

    /// Takes the record of `next`; false when it does not fit any more.
    fn take(&mut self, event: Bytes) -> Result<bool, ReadError> {
        if !self.events.is_empty() && self.bytes + event.len() > self.want.max_bytes {
            self.bytes = self.want.max_bytes;
            return Ok(false);
        }
        checked(&event, self.next, self.crc)?;
        self.bytes += event.len();
        self.next += 1;
        self.events.push(event);
        Ok(true)
    }
}

/// `None` when part of it may be on disk.
pub(super) fn from_memory(
    core: &ShardCore,
    conversation: &Entity,
    want: Want,
) -> Option<Result<Vec<Bytes>, ReadError>> {
    let mut events = Vec::new();
    {
        let state = core.state.lock();
        if state.cache.runs(conversation).next().is_none_or(|run| run.first() > want.from) {
            return None;
        }
        copy_runs(&state.cache, conversation, want, &mut events);
    }
    Some(collect(conversation, want, events))
}

/// Copies records out of the runs in memory, from `want.from` on, a little more than fits at most.
fn copy_runs(cache: &Cache, conversation: &Entity, want: Want, out: &mut Vec<Bytes>) {
    let mut bytes = 0;
    for run in cache.runs(conversation) {
        for seq in run.first().max(want.from)..run.next().min(want.to.saturating_add(1)) {
            // Beyond a gap there is nothing for who wants dense events.
            let Some(event) = run.record(seq) else { break };
            bytes += event.len();
            out.push(Bytes::copy_from_slice(event));
            if bytes >= want.max_bytes {
                return;
            }
        }
    }
}

fn collect(conversation: &Entity, want: Want, events: Vec<Bytes>) -> Result<Vec<Bytes>, ReadError> {
    let mut collect = Collect::new(conversation, want)?;
    for event in events {
        if collect.full() || !collect.take(event)? {
            break;
        }
    }
    Ok(collect.events)
}

pub(super) fn events(core: &ShardCore, db: &Db, conversation: &Entity, want: Want) -> Result<Vec<Bytes>, ReadError> {
    let mut memory = Vec::new();
    let (snapshot, memory_first, head) = {
        let state = core.state.lock();
        let first = state.cache.runs(conversation).next().map(|run| run.first());
        copy_runs(&state.cache, conversation, want, &mut memory);
        (db.snapshot(), first, cached_head(&state.cache, conversation))
    };
    let head = head.map_or_else(|| stored_head(&snapshot, conversation), Ok)?;
    // It may have expired since the reader looked.
    if head.is_some_and(|head| want.from < head.first_seq) {
        return Ok(Vec::new());
    }
    // Blocks of a written cut may be both here and there: memory wins from its first seq on.
    let disk_end = memory_first.unwrap_or(u64::MAX);
    let mut collect = Collect::new(conversation, want)?;
    let mut iter = snapshot.iter(block_range(conversation));
    iter.seek_for_prev(conversation.event_block(Seq(want.from)).as_bytes());
    while let Some((key, value)) = iter.item().filter(|_| !collect.full() && collect.next < disk_end) {
        let block = EventBlock::parse(key, value).map_err(ReadError::Damaged)?;
        if block.first() > collect.next {
            let what = format!("events {}..{} are missing", collect.next, block.first());
            return Err(ReadError::Contradiction(what));
        }
        while !collect.full() && collect.next < disk_end {
            let Some(event) = block.record(collect.next) else { break };
            if !collect.take(event)? {
                break;
            }
        }
        iter.next();
    }
    iter.status().map_err(io_error)?;
    if memory_first.is_some_and(|first| collect.next < first && collect.next <= want.to) && !collect.full() {
        return Err(ReadError::Contradiction(format!("events from {} on are missing", collect.next)));
    }
    for event in memory {
        if collect.full() || !collect.take(event)? {
            break;
        }
    }
    Ok(collect.events)
}

/// What `events_before` is asked for.
#[derive(Debug, Clone, Copy)]
pub(super) struct Last {
    pub(super) before: u64,
    pub(super) limit: usize,
    pub(super) max_bytes: usize,
}

/// Collects records from a seq down, while they fit.
struct Backward {
    last: Last,
    /// The first seq that is kept.
    floor: u64,
    crc: u32,
    /// The seq above the next one to take.
    at: u64,
    bytes: usize,
    full: bool,
    events: Vec<Bytes>,
}

impl Backward {
    /// `None` for a conversation that is not there.
    fn new(head: Option<ConversationRow>, conversation: &Entity, last: Last) -> Result<Option<Self>, ReadError> {
        let Some(head) = head else { return Ok(None) };
        let (floor, at) = (head.first_seq.max(1), last.before.min(head.next_seq));
        let crc = crc_of(conversation)?;
        Ok(Some(Self { last, floor, crc, at, bytes: 0, full: false, events: Vec::new() }))
    }

    fn done(&self) -> bool {
        self.full || self.at <= self.floor || self.events.len() >= self.last.limit
    }

    /// Takes the record below `at`, if it fits.
    fn take(&mut self, event: Bytes) {
        self.bytes += event.len();
        self.full = self.bytes > self.last.max_bytes && !self.events.is_empty();
        if !self.full {
            self.at -= 1;
            self.events.push(event);
        }
    }

    /// Takes what memory has, the newest first. To be called under the shard's lock: nothing is checked yet.
    fn take_runs(&mut self, cache: &Cache, conversation: &Entity) {
        let runs: Vec<&EventRun> = cache.runs(conversation).collect();
        for run in runs.into_iter().rev() {
            while let Some(event) = run.record(self.at.wrapping_sub(1)).filter(|_| !self.done()) {
                self.take(Bytes::copy_from_slice(event));
            }
        }
    }

    /// Ascending, and each checked.
    fn finish(mut self) -> Result<Vec<Bytes>, ReadError> {
        self.events.reverse();
        for (event, seq) in self.events.iter().zip(self.at..) {
            checked(event, seq, self.crc)?;
        }
        Ok(self.events)
    }
}

/// `None` when part of it may be on disk.
pub(super) fn last_from_memory(
    core: &ShardCore,
    conversation: &Entity,
    last: Last,
) -> Option<Result<Vec<Bytes>, ReadError>> {
    let backward = {
        let state = core.state.lock();
        let mut backward = match Backward::new(cached_head(&state.cache, conversation)?, conversation, last) {
            Ok(Some(backward)) => backward,
            Ok(None) => return Some(Ok(Vec::new())),
            Err(error) => return Some(Err(error)),
        };
        backward.take_runs(&state.cache, conversation);
        backward
    };
    backward.done().then(|| backward.finish())
}

/// One cursor, from the newest block down: what a page needs lies side by side, and nothing beyond it is read.
pub(super) fn last_events(
    core: &ShardCore,
    db: &Db,
    conversation: &Entity,
    last: Last,
) -> Result<Vec<Bytes>, ReadError> {
    let state = core.state.lock();
    let snapshot = db.snapshot();
    let backward = if let Some(head) = cached_head(&state.cache, conversation) {
        let mut backward = Backward::new(head, conversation, last)?;
        // Blocks of a written cut may be both here and there: memory goes first.
        backward.iter_mut().for_each(|backward| backward.take_runs(&state.cache, conversation));
        drop(state);
        backward
    } else {
        drop(state);
        Backward::new(stored_head(&snapshot, conversation)?, conversation, last)?
    };
    let Some(mut backward) = backward else { return Ok(Vec::new()) };
    let mut iter = snapshot.iter(block_range(conversation));
    if !backward.done() {
        iter.seek_for_prev(conversation.event_block(Seq(backward.at - 1)).as_bytes());
    }
    while !backward.done() {
        let Some((key, value)) = iter.item() else { break };
        let block = EventBlock::parse(key, value).map_err(ReadError::Damaged)?;
        if block.next() < backward.at {
            let what = format!("events {}..{} are missing", block.next(), backward.at);
            return Err(ReadError::Contradiction(what));
        }
        while let Some(event) = block.record(backward.at - 1).filter(|_| !backward.done()) {
            backward.take(event);
        }
        iter.prev();
    }
    iter.status().map_err(io_error)?;
    if !backward.done() {
        let what = format!("events {}..{} are missing", backward.floor, backward.at);
        return Err(ReadError::Contradiction(what));
    }
    backward.finish()
}
