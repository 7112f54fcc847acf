//! Reads that a shard's leader answers from its replica.

mod deleted;
mod details;
mod directory;
pub(crate) mod dispatch;
mod lists;
mod paging;
mod participants;
mod permissions;
pub(crate) mod reader;
mod receipts;
mod related;
mod scheduled;
mod threads;
mod unread;
mod user_data;
