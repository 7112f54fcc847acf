//! When a conversation is looked at, which notifications are owed, and in which order push services are called. There is
//! no I/O, and time is an argument.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod follow_up;
pub mod job;
pub mod pending;
pub mod queue;
pub mod rings;
pub mod rounds;
pub mod schedule;
#[cfg(test)]
mod tests;
