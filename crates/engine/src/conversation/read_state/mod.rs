//! What participants have received and read: receipts, their counts, threads and mentions.

pub(super) mod mentions;
pub(crate) mod read_thread;
pub mod receive;
pub mod tally;
