//! How events are stored: their blocks, their seqs, and the removal of erased and expired ones.

pub mod blocks;
pub(crate) mod erased;
pub(crate) mod event_blocks;
pub(crate) mod expired;
pub(crate) mod seqs;
