//! When a bot's updates are delivered and retried, and which position is saved. There is no I/O, and time is an argument.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod delivery;
pub mod trail;
