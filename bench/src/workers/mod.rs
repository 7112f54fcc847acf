//! Distributed load generation. Workers generate the load; one coordinator starts and ends the phases and merges their
//! measurements. A single worker runs in the coordinator's process, while several are separate processes on any
//! machine. A run with a missing or failed worker fails.

mod conduct;
mod dial;
mod keys;
mod link;
mod merge;
mod repeat;
mod serve;
mod share;
mod stage;
#[cfg(test)]
mod tests;
mod wire;

pub use conduct::{Crew, Rhythm, alone, with};
pub use dial::{Run, gather};
pub use keys::Keys;
pub use link::{MAX_WORKERS, Turns};
#[cfg(feature = "peers")]
pub(crate) use merge::{Part, joined};
pub use serve::{Service, serve};
pub use share::Share;
pub use stage::{Load, Stage};
#[cfg(test)]
pub(crate) use tests::cluster_folder;

/// The stable code of a worker that serves another coordinator.
pub const BUSY: &str = wire::reason::BUSY;
