//! Collects a consumer's position and notes, and saves them. A position is never saved before the notes that were put
//! before it.
//!
//! A shard refuses saves after it was split. What is unsaved at that point therefore fits the notes of both halves.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use stentor_proto::{
    ids::ShardId,
    internal::{FeedNote, FeedProgress},
    v1::Refusal,
};
use tokio::time::sleep;

use super::{Lease, was_split};

/// Notes per command. With the largest keys and values they take 192 KiB.
const NOTES_PER_COMMAND: usize = 128;
/// How often the last save looks whether the placement lists the child of a split.
const PLACEMENT_POLL: Duration = Duration::from_millis(20);

/// What a consumer has done in one shard. The runtime saves it every 5 s if it has changed, and when the consumer stops.
#[derive(Clone)]
pub struct Progress(Arc<Shared>);

struct Shared {
    lease: Arc<Lease>,
    pending: Mutex<Pending>,
    /// Held while a save is under way, so that an older value of a note cannot overtake a newer one.
    saving: tokio::sync::Mutex<()>,
    /// The serial of the next save. It fences off earlier saves whose outcome is unknown.
    serial: AtomicU64,
    /// Names this run if it has no lease; otherwise 0.
    writer: u64,
}

#[derive(Clone)]
struct Pending {
    done: u64,
    saved: u64,
    /// The latest entries that needed no work. They are done when those before them are.
    skipped: Range<u64>,
    /// An empty value removes the note.
    notes: BTreeMap<Bytes, Bytes>,
}

impl Pending {
    fn advance(&mut self, position: u64) {
        self.done = self.done.max(position);
        if self.done >= self.skipped.start {
            self.done = self.done.max(self.skipped.end);
        }
    }

    fn skip(&mut self, from: u64, to: u64) {
        let is_adjacent = (self.skipped.start..=self.skipped.end).contains(&from);
        self.skipped = if is_adjacent { self.skipped.start..to.max(self.skipped.end) } else { from..to };
        self.advance(0);
    }

    /// The position and the notes of each command. The highest keys come first, and the position last.
    fn commands(&self) -> Vec<(Option<u64>, Vec<FeedNote>)> {
        let note = |(key, value): (&Bytes, &Bytes)| FeedNote { key: key.clone(), value: value.clone() };
        let (mut notes, mut commands): (Vec<FeedNote>, _) = (self.notes.iter().map(note).collect(), Vec::new());
        while notes.len() > NOTES_PER_COMMAND {
            commands.push((None, notes.split_off(notes.len() - NOTES_PER_COMMAND)));
        }
        if self.done > self.saved || !notes.is_empty() {
            commands.push((Some(self.done), notes));
        }
        commands
    }
}

impl Progress {
    pub(super) fn new(lease: Arc<Lease>, saved: u64) -> Self {
        let pending = Mutex::new(Pending { done: saved, saved, skipped: 0..0, notes: BTreeMap::new() });
        let writer = if lease.holder == 0 { lease.cluster.host().random::<u64>().max(1) } else { 0 };
        Self(Arc::new(Shared {
            lease,
            pending,
            saving: tokio::sync::Mutex::new(()),
            serial: AtomicU64::new(1),
            writer,
        }))
    }

    /// All entries up to `position` are handled, or covered by a note. A lower position changes nothing.
    pub fn done(&self, position: u64) {
        self.0.pending.lock().advance(position);
    }

    /// Sets a note. The key has at most 512 bytes, and the value 1 byte to 1 KiB.
    pub fn put_note(&self, key: impl Into<Bytes>, value: impl Into<Bytes>) {
        self.0.pending.lock().notes.insert(key.into(), value.into());
    }

    /// Removes a note.
    pub fn remove_note(&self, key: impl Into<Bytes>) {
        self.put_note(key, Bytes::new());
    }

    /// Saves now. After a refusal, what is unsaved stays pending.
    pub async fn flush(&self) -> Result<(), Refusal> {
        let _saving = self.0.saving.lock().await;
        let (lease, commands) = (&self.0.lease, self.0.pending.lock().commands());
        for (position, notes) in commands {
            self.save((lease.shard, lease.slots.end), position, notes.clone()).await?;
            let mut pending = self.0.pending.lock();
            pending.saved = pending.saved.max(position.unwrap_or(0));
            for FeedNote { key, value } in notes {
                if pending.notes.get(&key) == Some(&value) {
                    pending.notes.remove(&key);
                }
            }
        }
        Ok(())
    }

    /// The last save of a run. After a split it goes to every shard that has some of the run's slots, so that they repeat
    /// nothing. A shard refuses it if another holder has saved there. It needs a time limit.
    pub(crate) async fn finish(&self) -> Result<(), Refusal> {
        let lease = &*self.0.lease;
        let Err(refusal) = self.flush().await else { return Ok(()) };
        let end_slot = lease.end_slot().await?;
        if end_slot == lease.slots.end {
            return Err(refusal);
        }
        let mut placed = lease.handlers.feed_slots();
        while placed.get(&lease.shard).is_none_or(|slots| slots.end > end_slot) {
            sleep(PLACEMENT_POLL).await;
            placed = lease.handlers.feed_slots();
        }
        let mut saves = Vec::new();
        for (shard, slots) in placed.into_iter().filter(|(_, slots)| lease.slots.contains(&slots.start)) {
            saves.push(self.copy_to((shard, slots.end)));
        }
        join_all(saves).await.into_iter().collect()
    }

    /// Fails if the shard was split since the run began. Call it after a read of the whole shard, which may then have missed
    /// the upper slots.
    pub async fn check_slots(&self) -> Result<(), Refusal> {
        if self.0.lease.end_slot().await? == self.0.lease.slots.end { Ok(()) } else { Err(was_split()) }
    }

    /// The highest position that this holder has found saved, or can have saved.
    pub(crate) fn position(&self) -> u64 {
        self.0.pending.lock().done
    }

    /// The entries from `from` to `to` needed no work.
    pub(super) fn skip(&self, from: u64, to: u64) {
        self.0.pending.lock().skip(from, to);
    }

    async fn copy_to(&self, target: (ShardId, u16)) -> Result<(), Refusal> {
        let commands = self.0.pending.lock().commands();
        for (position, notes) in commands {
            self.save(target, position, notes).await?;
        }
        Ok(())
    }

    /// Saves in a shard whose slots end at `end_slot`.
    async fn save(
        &self,
        (shard, end_slot): (ShardId, u16),
        position: Option<u64>,
        notes: Vec<FeedNote>,
    ) -> Result<(), Refusal> {
        let Lease { handlers, app, name, holder, version, .. } = &*self.0.lease;
        let (consumer, end_slot) = (name.clone(), end_slot.into());
        let (serial, writer) = (self.0.serial.fetch_add(1, Ordering::Relaxed), self.0.writer);
        let mut progress = FeedProgress { consumer, position, notes, end_slot, serial, writer, ..Default::default() };
        // Workers without a lease run side by side, and all move the position.
        let is_fenced = *holder != 0 || (progress.writer != 0 && !progress.notes.is_empty());
        progress.version = is_fenced.then_some(*version);
        Box::pin(handlers.save_progress(app, shard, *holder, vec![progress])).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_entries_are_done_when_those_before_them_are() {
        let mut pending = Pending { done: 3, saved: 3, skipped: 0..0, notes: BTreeMap::new() };
        pending.skip(3, 5);
        assert_eq!(pending.done, 5);
        pending.skip(8, 20);
        pending.skip(20, 30);
        pending.advance(7);
        assert_eq!(pending.done, 7, "the entry before position 8 is still being handled");
        pending.advance(8);
        assert_eq!(pending.commands(), [(Some(30), Vec::new())]);
    }
}
