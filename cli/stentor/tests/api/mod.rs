//! Tests the public API on real processes: every RPC gives the same response over every transport, and live streams
//! survive killed nodes. Comparisons must cover everything that callers see.

mod access;
mod apps;
mod backends;
mod cases;
mod commits;
mod event;
pub(crate) mod frames;
mod inbox;
mod keys;
mod live;
mod meaning;
mod people;
mod presence;
mod privacy;
mod reaction_lists;
mod refusals;
mod retries;
mod rtc;
mod social;
pub(crate) mod ways;
