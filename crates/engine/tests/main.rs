//! What the engine promises to those who use it, in one program: each would link all of it anew.

// A test may stop at once: `unwrap` and `panic!` are how it says that something is not as it should be.
#![allow(clippy::unwrap_used, clippy::panic)]

mod bounds;
mod gossip;
mod model;
mod runs;
mod users;
