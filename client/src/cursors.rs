//! What a device stores between runs: delivered cursors and send numbers. A stored cursor must never be ahead of what the
//! application confirmed: one that is too low causes a redelivery, but one that is too high would lose events.

mod file;

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_proto::ids::{AppId, ConversationId, DeviceId, SendNo, Seq, UserId};
use thiserror::Error;

pub use self::file::FileCursors;

/// The device that a session or a cursor store belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// The tenant.
    pub app: AppId,
    /// The user.
    pub user: UserId,
    /// The device.
    pub device: DeviceId,
}

/// A change for a [`CursorStore`] to save.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// The application has stored the conversation's events up to this seq.
    Delivered(ConversationId, Seq),
    /// The device's send numbers in a conversation.
    Sends {
        /// The conversation.
        conversation: ConversationId,
        /// The highest send number assigned.
        last: SendNo,
        /// All sends up to this number have a result.
        done: SendNo,
    },
}

/// Why a cursor store cannot be used.
#[derive(Debug, Clone, Error)]
pub enum StoreError {
    /// Another process has locked the directory.
    #[error("{path} is in use by another process")]
    InUse {
        /// The directory.
        path: String,
    },
    /// The directory belongs to another device. Using its cursors would skip events.
    #[error("{path} holds the cursors of {found}, not of {wanted}")]
    OtherDevice {
        /// The directory.
        path: String,
        /// The owner, as app/user/device.
        found: String,
        /// The connecting device, in the same form.
        wanted: String,
    },
    /// A newer version of the SDK wrote the file.
    #[error("{path} has the unknown format {format}")]
    Format {
        /// The file.
        path: String,
        /// The format number in the file.
        format: u8,
    },
    /// The file is not a cursor file. After deleting it, all events are delivered again.
    #[error("{path} is damaged: {what}")]
    Damaged {
        /// The file.
        path: String,
        /// What is wrong with it.
        what: &'static str,
    },
    /// An IO operation failed.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: String,
        /// The operating system's error.
        source: Arc<std::io::Error>,
    },
}

/// Stores a device's cursors. The client's task calls these methods, so they must not wait for the disk. The exception is
/// [`CursorStore::sync`], which runs on a blocking thread.
pub trait CursorStore: Send + Sync + 'static {
    /// Binds the store to a device, once per client. It must fail if the store holds the cursors of another device.
    fn bind(&self, identity: &Identity) -> Result<(), StoreError>;

    /// The delivered cursor of a conversation.
    fn delivered(&self, conversation: &ConversationId) -> Option<Seq>;

    /// The highest send number assigned, and the number up to which all sends have a result. These may be stale, so the
    /// client always asks the server before its first send.
    fn sends(&self, conversation: &ConversationId) -> Option<(SendNo, SendNo)>;

    /// Saves changes. A delivered cursor never moves back.
    fn save(&self, changes: &[Change]) -> Result<(), StoreError>;

    /// How often [`CursorStore::sync`] should be called; `None` for a store that is not durable.
    fn sync_interval(&self) -> Option<Duration> {
        None
    }

    /// Makes the saved changes durable. It may block.
    fn sync(&self) -> Result<(), StoreError> {
        Ok(())
    }
}

impl<T: CursorStore + ?Sized> CursorStore for Arc<T> {
    fn bind(&self, identity: &Identity) -> Result<(), StoreError> {
        (**self).bind(identity)
    }

    fn delivered(&self, conversation: &ConversationId) -> Option<Seq> {
        (**self).delivered(conversation)
    }

    fn sends(&self, conversation: &ConversationId) -> Option<(SendNo, SendNo)> {
        (**self).sends(conversation)
    }

    fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        (**self).save(changes)
    }

    fn sync_interval(&self) -> Option<Duration> {
        (**self).sync_interval()
    }

    fn sync(&self) -> Result<(), StoreError> {
        (**self).sync()
    }
}

/// The stored state of one conversation.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Kept {
    delivered: Option<Seq>,
    sends: Option<(SendNo, SendNo)>,
}

/// The in-memory state of any store.
#[derive(Debug, Default)]
struct Table(HashMap<ConversationId, Kept>);

impl Table {
    fn apply(&mut self, change: &Change) {
        match change {
            Change::Delivered(conversation, seq) => {
                let kept = self.0.entry(conversation.clone()).or_default();
                kept.delivered = kept.delivered.max(Some(*seq));
            }
            // A count may go back: a server that forgot it begins anew.
            Change::Sends { conversation, last, done } => {
                self.0.entry(conversation.clone()).or_default().sends = Some((*last, *done));
            }
        }
    }

    fn get(&self, conversation: &ConversationId) -> Kept {
        self.0.get(conversation.as_str()).copied().unwrap_or_default()
    }
}

/// Cursors in memory, for tests and for programs that start fresh each time. Share it in an [`Arc`] to outlive a client.
#[derive(Debug, Default)]
pub struct MemoryCursors {
    table: Mutex<Table>,
}

impl MemoryCursors {
    /// Creates an empty store.
    pub fn new() -> Self {
        Self::default()
    }
}

impl CursorStore for MemoryCursors {
    fn bind(&self, _: &Identity) -> Result<(), StoreError> {
        Ok(())
    }

    fn delivered(&self, conversation: &ConversationId) -> Option<Seq> {
        self.table.lock().get(conversation).delivered
    }

    fn sends(&self, conversation: &ConversationId) -> Option<(SendNo, SendNo)> {
        self.table.lock().get(conversation).sends
    }

    fn save(&self, changes: &[Change]) -> Result<(), StoreError> {
        let mut table = self.table.lock();
        changes.iter().for_each(|change| table.apply(change));
        Ok(())
    }
}
