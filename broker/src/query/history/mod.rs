//! Reads of a conversation's messages, and of what refers to them.

pub(super) mod cards;
pub(super) mod deleted;
pub(super) mod erased_messages;
pub(crate) mod filtered;
pub(super) mod pins;
pub(super) mod reactions;
pub(super) mod receipts;
pub(super) mod related;
pub(super) mod scheduled;
pub(super) mod threads;
pub(super) mod visible;
