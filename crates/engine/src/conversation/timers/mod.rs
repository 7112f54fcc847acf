//! What happens in a conversation at a later time: scheduled messages, vanishing ones and reminders.

pub(crate) mod due;
pub(super) mod opened;
pub mod reminder;
pub(crate) mod schedule;
pub(super) mod vanish;
