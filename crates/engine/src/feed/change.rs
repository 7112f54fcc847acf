//! Opens and closes a feed's consumers, and saves their positions and notes. The feed is on while it has a consumer.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{
        ChangeFeed, Command, FeedConsumerRow, FeedConsumersRow, FeedNoteRow, FeedProgress, FeedRow, command::Op,
    },
    reason::Reason,
    text::quoted,
    v1::Refusal,
};

use super::{
    AT_ONCE, Changed, Keys, MAX_CONSUMERS, MAX_NAME_BYTES, MAX_NOTE_KEY_BYTES, MAX_NOTE_VALUE_BYTES, MAX_NOTES, SINCE,
    consumer, turn_page,
};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    key::RowKey,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// Closed consumers whose notes the leader has not removed yet. Frozen.
const MAX_CLOSED: usize = 1_024;

/// Changes an app's consumers in the shard to which it is proposed.
pub fn change_feed(app: &AppId, change: ChangeFeed) -> Command {
    command::of(app, "", Op::ChangeFeed(change))
}

fn check_name(name: &str) -> Result<(), Refusal> {
    if (1..=MAX_NAME_BYTES).contains(&name.len()) && !name.chars().any(char::is_control) {
        return Ok(());
    }
    let expected = format!("1 to {MAX_NAME_BYTES} bytes without control characters");
    Err(Reason::BadId.invalid("consumer", quoted(name), expected))
}

impl Operation for ChangeFeed {
    const SCOPE: Scope = Scope::Feed;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        if self.progress.is_empty() && self.close.is_empty() {
            check_name(&self.open)?;
        }
        [&self.open, &self.close].into_iter().filter(|name| !name.is_empty()).try_for_each(|name| check_name(name))?;
        Reason::Malformed.at_most("progress", self.progress.len(), MAX_CONSUMERS, "entries")?;
        self.progress.iter().try_for_each(|progress| check_name(&progress.consumer))?;
        let notes = self.progress.iter().flat_map(|progress| &progress.notes);
        Reason::Malformed.at_most("notes", notes.clone().count(), AT_ONCE, "entries")?;
        for note in notes {
            Reason::Malformed.at_most("key", note.key.len(), MAX_NOTE_KEY_BYTES, "bytes")?;
            Reason::Malformed.at_most("value", note.value.len(), MAX_NOTE_VALUE_BYTES, "bytes")?;
        }
        Ok(())
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let keys = Keys::new(txn.rows.first_slot(), txn.app());
        txn.rows.expect(&keys.consumers());
        let mut feed = state::read::<FeedRow>(txn.rows, &keys.head())?.cloned().unwrap_or_default();
        let before = state::read::<FeedConsumersRow>(txn.rows, &keys.consumers())?.cloned().unwrap_or_default();
        let (head, mut row) = (super::head(&feed, txn.seq_floor()), before.clone());
        let is_closed = close(&mut row, &self.close);
        open(&mut row, &self.open, head, txn.ctx.level)?;
        let is_switched = feed.on == row.consumers.is_empty();
        if is_switched {
            // Earlier pages are of no consumer any more. The leader removes them.
            turn_page(&mut feed, head);
            (feed.on, feed.first) = (!feed.on, head);
            feed.ancestors.clear();
        }
        let mut notes = BTreeMap::new();
        for progress in &self.progress {
            let found = row.consumers.iter_mut().find(|it| it.name == progress.consumer);
            let found = found.ok_or(Reason::UnknownConsumer)?;
            if txn.rows.split_slot().is_some_and(|end| u32::from(end) < progress.end_slot) {
                return Err(Reason::FeedTaken.into());
            }
            if !check_writer(found, progress, txn.ctx.level)? {
                continue;
            }
            move_position(found, progress, (feed.first, head))?;
            count_notes(txn, &keys, found, progress, &mut notes)?;
        }
        if row == before && notes.is_empty() {
            return Ok(Outcome::Done);
        }
        // From here on nothing is read.
        if is_switched {
            txn.rows.put(keys.head(), feed.into());
        }
        txn.rows.put(keys.consumers(), row.into());
        for (key, value) in notes {
            match value.is_empty() {
                true => txn.rows.remove(&key),
                false => txn.rows.put(key, FeedNoteRow { value: state::own(value) }.into()),
            }
        }
        txn.feed_changed(if is_closed { Changed::Closed } else { Changed::Other });
        Ok(Outcome::Done)
    }
}

/// Returns whether the consumer existed.
fn close(row: &mut FeedConsumersRow, name: &str) -> bool {
    let Some(at) = row.consumers.iter().position(|it| it.name == name) else { return false };
    let closed = row.consumers.remove(at);
    row.closed.extend((closed.notes > 0).then_some(closed.number));
    true
}

fn open(row: &mut FeedConsumersRow, name: &str, head: u64, level: ApplyLevel) -> Result<(), Reason> {
    if name.is_empty() || consumer(row, name).is_some() {
        return Ok(());
    }
    if row.consumers.len() >= MAX_CONSUMERS || row.closed.len() >= MAX_CLOSED {
        return Err(Reason::TooManyConsumers);
    }
    // A holder of an earlier consumer with this name must not meet the version of its claim again.
    let version = if level >= LEVEL_6 { row.last_number << 32 } else { 0 };
    row.last_number += 1;
    let at = row.consumers.partition_point(|it| it.name.as_str() < name);
    let new = FeedConsumerRow {
        name: name.into(),
        number: row.last_number,
        saved: head,
        version,
        ..FeedConsumerRow::default()
    };
    row.consumers.insert(at, new);
    Ok(())
}

/// A compare-and-set: a holder may save only if it has seen all saves of other holders. Leases alone do not ensure that,
/// since a new leader does not know them. A save that has timed out can still arrive, so one holder's saves are ordered too.
/// Returns false for a repeat of the last save, which would undo what an admin has changed since.
fn check_writer(row: &mut FeedConsumerRow, progress: &FeedProgress, level: ApplyLevel) -> Result<bool, Reason> {
    let Some(seen) = progress.version else { return Ok(true) };
    let (writer, serial) = if level >= LEVEL_6 { (progress.writer, progress.serial) } else { (0, 0) };
    let writer = if writer == 0 { progress.holder } else { writer };
    let is_stale = if row.writer == writer { serial < row.serial } else { row.version != seen };
    if is_stale {
        return Err(Reason::FeedTaken);
    }
    if serial > 0 && (row.writer, row.serial) == (writer, serial) {
        return Ok(false);
    }
    (row.writer, row.serial, row.version) = (writer, serial, row.version + 1);
    Ok(true)
}

fn move_position(row: &mut FeedConsumerRow, progress: &FeedProgress, (first, head): (u64, u64)) -> Result<(), Reason> {
    match progress.position {
        Some(position) if position > head => return Err(Reason::CursorBeyondHead),
        Some(position) if progress.rewind => row.saved = position.max(first),
        Some(position) => row.saved = row.saved.max(position),
        None => {}
    }
    Ok(())
}

/// Adds a consumer's changed notes to `notes`, and updates its count. An empty value removes a note.
fn count_notes<'a, R: Rows>(
    txn: &mut Txn<'_, R>,
    keys: &Keys,
    row: &mut FeedConsumerRow,
    progress: &'a FeedProgress,
    notes: &mut BTreeMap<RowKey, &'a Bytes>,
) -> Result<(), Stop> {
    progress.notes.iter().for_each(|note| txn.rows.expect(&keys.note(row.number, &note.key)));
    for note in &progress.notes {
        let key = keys.note(row.number, &note.key);
        let is_stored = txn.rows.get(&key)?.is_some();
        let existed = notes.insert(key, &note.value).map_or(is_stored, |earlier| !earlier.is_empty());
        row.notes = (row.notes + u32::from(!note.value.is_empty())).saturating_sub(u32::from(existed));
    }
    if row.notes > MAX_NOTES { Err(Reason::TooManyNotes.into()) } else { Ok(()) }
}
