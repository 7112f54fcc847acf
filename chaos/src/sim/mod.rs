//! Deterministic simulation: the shipped brokers, gateways and SDK in one thread, with simulated time, network and
//! disks, and injected faults. A seed repeats bit for bit (docs/internals/simulation.md), so a run must not use the
//! real network, clock, disk or randomness.

mod applied;
mod background;
mod cluster;
mod commits;
mod feed;
mod lasting;
#[cfg(test)]
mod lost_shard_tests;
mod nemesis;
#[cfg(test)]
mod promotion_tests;
mod revocations;
mod rtc;
mod run;
mod splits;
#[cfg(test)]
mod wrong_clock_tests;

pub use cluster::Cluster;
pub use lasting::lasting_faults;
pub use nemesis::{Fault, Schedule, Side, Step};
pub use run::{Plan, Report, run};
pub use splits::{Aim, SplitStep, Victim};
