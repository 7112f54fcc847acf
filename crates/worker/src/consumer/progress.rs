//! Collects a consumer's position and notes, and saves them. A position is never saved before the notes that were put
//! before it.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use stentor_proto::{
    internal::{FeedNote, FeedProgress},
    v1::Refusal,
};

use super::Lease;

/// Notes per command. With the largest keys and values they take 192 KiB.
const NOTES_PER_COMMAND: usize = 128;

/// What a consumer has done in one shard. The runtime saves it every 5 s if it has changed, and when the consumer stops.
#[derive(Clone)]
pub struct Progress(Arc<Shared>);

struct Shared {
    lease: Arc<Lease>,
    pending: Mutex<Pending>,
    /// Held while a save is under way, so that an older value of a note cannot overtake a newer one.
    saving: tokio::sync::Mutex<()>,
}

#[derive(Clone)]
struct Pending {
    done: u64,
    saved: u64,
    /// An empty value removes the note.
    notes: BTreeMap<Bytes, Bytes>,
}

impl Progress {
    pub(super) fn new(lease: Arc<Lease>, saved: u64) -> Self {
        let pending = Mutex::new(Pending { done: saved, saved, notes: BTreeMap::new() });
        Self(Arc::new(Shared { lease, pending, saving: tokio::sync::Mutex::new(()) }))
    }

    /// All entries up to `position` are handled, or covered by a note. A lower position changes nothing.
    pub fn done(&self, position: u64) {
        let mut pending = self.0.pending.lock();
        pending.done = pending.done.max(position);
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
        let Pending { done, saved, notes } = self.0.pending.lock().clone();
        let mut notes: Vec<FeedNote> = notes.into_iter().map(|(key, value)| FeedNote { key, value }).collect();
        while notes.len() > NOTES_PER_COMMAND {
            self.save(None, notes.split_off(notes.len() - NOTES_PER_COMMAND)).await?;
        }
        if done > saved || !notes.is_empty() {
            self.save(Some(done), notes).await?;
        }
        Ok(())
    }

    /// The highest position that this holder has found saved, or can have saved.
    pub(super) fn position(&self) -> u64 {
        self.0.pending.lock().done
    }

    /// The entries from `from` to `to` needed no work.
    pub(super) fn skip(&self, from: u64, to: u64) {
        let mut pending = self.0.pending.lock();
        if pending.done >= from {
            pending.done = pending.done.max(to);
        }
    }

    async fn save(&self, position: Option<u64>, notes: Vec<FeedNote>) -> Result<(), Refusal> {
        let Lease { handlers, app, shard, name, holder, .. } = &*self.0.lease;
        let progress = FeedProgress { consumer: name.clone(), position, notes: notes.clone(), ..Default::default() };
        Box::pin(handlers.save_progress(app, *shard, *holder, vec![progress])).await?;
        let mut pending = self.0.pending.lock();
        pending.saved = pending.saved.max(position.unwrap_or(0));
        for FeedNote { key, value } in notes {
            if pending.notes.get(&key) == Some(&value) {
                pending.notes.remove(&key);
            }
        }
        Ok(())
    }
}
