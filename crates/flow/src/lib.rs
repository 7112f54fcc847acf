//! Flow control for nodes and devices: their limits and tuning values, token buckets and fair queues. There is no I/O, and
//! time is an argument.

#![forbid(unsafe_code)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod fair;
pub mod limits;
pub mod rate;
