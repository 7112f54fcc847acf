//! The replicated state machine: what a command does to a conversation, a user or the cluster's rows, and who can see the
//! result. Start at [`apply`].
//!
//! Every replica must derive the same rows from the same log, whatever its release. So a change here of what `apply` does
//! needs a new apply level (CONTRIBUTING.md). The crate depends on no code of sessions, control or delivery, and it
//! cannot see a node's tuning values. There is no I/O, and time is an argument.

#![forbid(unsafe_code)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![allow(refining_impl_trait_internal, reason = "each `Operation` chooses its result types")]

pub mod access;
pub mod apply;
pub mod avatar;
pub mod bot;
pub mod command;
pub mod conversation;
pub mod dedup;
pub mod effect;
pub mod feed;
pub mod integrations;
pub mod key;
pub mod kinds;
pub mod ledger;
pub mod meta;
mod operation;
pub mod placement;
#[cfg(feature = "planted")]
pub mod planted;
pub mod related;
pub mod rescue;
pub mod rights;
pub mod rows;
pub mod rules;
#[cfg(test)]
mod samples;
pub mod seq_floor;
pub mod slots;
pub mod split;
mod state;
pub mod task;
pub mod user;
