//! What a replica derives from its rows to find them: conversations, users, tasks, and the changes since a backup.

pub mod changes;
pub(crate) mod conversation_index;
pub mod directory;
pub(crate) mod task_index;
