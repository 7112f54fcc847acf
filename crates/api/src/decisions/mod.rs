//! The decisions that the API shares with brokers and extensions. There is no I/O, and time is an argument.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod bot;
pub mod consumer_groups;
pub mod push;
pub mod webhook;
