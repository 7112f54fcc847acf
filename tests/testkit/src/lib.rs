//! The harness of the Rust tests and of `chaos`: it runs the real binary, and clusters of it in temporary folders.
//!
//! Each cluster has a port range of its own. Its processes are killed when it is dropped, and a failed test keeps their logs.

#![forbid(unsafe_code)]
#![allow(clippy::unwrap_used, clippy::panic, reason = "a harness fails its test")]

mod command;
mod dev;
mod folder;
mod ports;
pub mod processes;

use std::time::{Duration, Instant};

pub use self::{
    command::{Ended, run, stentor},
    dev::Cluster,
    folder::Folder,
    ports::{free_port, next_ports},
};

/// How long a condition may take. Only a fault reaches it, also on a small and busy machine.
pub const DEADLINE: Duration = Duration::from_secs(120);

/// Waits for a condition. A slow one, such as a command, is polled less often, which leaves CPU time to the cluster.
pub fn eventually<T>(what: &str, mut condition: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + 2 * DEADLINE;
    loop {
        let began = Instant::now();
        if let Some(value) = condition() {
            return value;
        }
        assert!(Instant::now() < deadline, "never: {what}");
        std::thread::sleep((2 * began.elapsed()).clamp(Duration::from_millis(20), Duration::from_millis(250)));
    }
}
