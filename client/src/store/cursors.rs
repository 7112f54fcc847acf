//! The store's owner and its cursors. They are read once and then kept in memory, because the client's task must not wait for
//! the disk. The application gets an event only after it is stored, so a stored cursor is never ahead of the cache.

use std::sync::{Arc, OnceLock, atomic::Ordering::Relaxed};

use rusqlite::params;

use super::{
    Store,
    db::{Db, unreadable},
    events::MAX,
};
use crate::{
    AppId, Change, ConversationId, CursorStore, DeviceId, Identity, MemoryCursors, SendNo, Seq, StoreError, UserId,
    shared::Shared,
};

#[derive(Debug)]
pub(super) struct Cursors {
    db: Db,
    owner: OnceLock<Identity>,
    memory: MemoryCursors,
}

impl Cursors {
    /// Reads the owner and the cursors, and repeats the moves of read cursors that the server has not confirmed.
    pub(super) async fn load(db: &Db, shared: &Arc<Shared>, is_full: bool) -> Result<Self, StoreError> {
        let read = db.run(move |tx| {
            let owner = tx.one("SELECT app, user, device FROM owner", [], |row| {
                let text = |column| row.get::<_, String>(column);
                Ok(Identity {
                    app: AppId::new(text(0)?).map_err(unreadable)?,
                    user: UserId::new(text(1)?).map_err(unreadable)?,
                    device: DeviceId::new(text(2)?).map_err(unreadable)?,
                })
            })?;
            let sql = "SELECT conversation, delivered, iif(read > confirmed, read, 0) FROM cursors WHERE ?";
            let cursors = tx.all(sql, [is_full], |row| {
                let id = ConversationId::new(row.get::<_, String>(0)?).map_err(unreadable)?;
                Ok((id, Seq(row.get(1)?), Seq(row.get(2)?)))
            })?;
            Ok((owner, cursors))
        });
        let ((owner, cursors), memory) = (read.await?, MemoryCursors::new());
        for (conversation, delivered, read) in cursors {
            if read > Seq(0) {
                shared.note_move(&conversation, Seq(0), read);
            }
            if delivered > Seq(0) {
                memory.save(&[Change::Delivered(conversation, delivered)])?;
            }
        }
        if let Some(owner) = &owner {
            let _ = shared.identity.set(owner.clone());
        }
        Ok(Self { db: db.clone(), owner: owner.map(OnceLock::from).unwrap_or_default(), memory })
    }
}

impl CursorStore for Cursors {
    fn bind(&self, identity: &Identity) -> Result<(), StoreError> {
        let name = |it: &Identity| format!("{}/{}/{}", it.app, it.user, it.device);
        let owner = self.owner.get_or_init(|| identity.clone());
        if owner != identity {
            let path = self.db.path.display().to_string();
            return Err(StoreError::OtherDevice { path, found: name(owner), wanted: name(identity) });
        }
        let names = [identity.app.to_string(), identity.user.to_string(), identity.device.to_string()];
        let sql = "INSERT INTO owner (app, user, device) SELECT ?, ?, ? WHERE NOT EXISTS (SELECT 1 FROM owner)";
        self.db.submit(move |tx| tx.change(sql, names).map(drop));
        Ok(())
    }

    fn delivered(&self, conversation: &ConversationId) -> Option<Seq> {
        self.memory.delivered(conversation)
    }

    fn sends(&self, conversation: &ConversationId) -> Option<(SendNo, SendNo)> {
        self.memory.sends(conversation)
    }

    fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let moves = changes.to_vec();
        self.db.submit(move |tx| {
            let sql = "INSERT INTO cursors (conversation, delivered) VALUES (?1, ?2)
                ON CONFLICT DO UPDATE SET delivered = max(delivered, ?2)";
            for change in moves {
                if let Change::Delivered(id, seq) = change {
                    tx.change(sql, params![id.as_str(), seq.0.min(MAX)])?;
                }
            }
            Ok(())
        });
        self.memory.save(changes)
    }
}

impl Store {
    /// Whether a client with `skip_history` sends it. Once the store has caught up, a conversation without a cursor is new.
    pub(crate) async fn begin_skipping(&self) -> bool {
        let read = self.wire.db.run(|tx| tx.one("SELECT caught_up FROM owner", [], |row| row.get::<_, bool>(0)));
        let skips = !self.is_full || !matches!(read.await, Ok(Some(true)));
        self.is_skipping.store(skips && self.is_full, Relaxed);
        skips
    }

    /// Stores that the history has been skipped.
    pub(super) fn end_skipping(&self) {
        if self.is_skipping.swap(false, Relaxed) {
            self.wire.db.submit(|tx| tx.change("UPDATE owner SET caught_up = 1", []).map(drop));
        }
    }

    /// Stores a read cursor that the application has set.
    pub(crate) fn note_read(&self, id: &ConversationId, seq: Seq) {
        let sql = "INSERT INTO cursors (conversation, read) VALUES (?1, ?2) ON CONFLICT DO UPDATE SET read = ?2 WHERE read < ?2";
        self.change_cursor(sql, id, seq);
    }

    /// Stores a read cursor that the server has reported.
    pub(super) fn note_confirmed(&self, id: &ConversationId, seq: Seq) {
        let sql = "INSERT INTO cursors (conversation, confirmed) VALUES (?1, ?2)
            ON CONFLICT DO UPDATE SET confirmed = ?2 WHERE confirmed < ?2";
        self.change_cursor(sql, id, seq);
    }

    /// Takes back a read cursor that the server has refused.
    pub(super) fn note_refused(&self, id: &ConversationId) {
        self.change_cursor("UPDATE cursors SET read = ?2 WHERE conversation = ?1", id, Seq(0));
    }

    fn change_cursor(&self, sql: &'static str, id: &ConversationId, seq: Seq) {
        if self.is_full {
            let id = id.clone();
            self.wire.db.submit(move |tx| tx.change(sql, params![id.as_str(), seq.0.min(MAX)]).map(drop));
        }
    }
}
