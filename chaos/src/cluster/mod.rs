//! Fault tests on real processes, disks and sockets, with the same oracle as the simulation. Runs are not reproducible
//! bit for bit. They stop every process that they start, and touch no other.

mod binary;
mod devices;
mod error;
mod json;
mod lines;
mod nemesis;
mod operator;
mod processes;
mod report;
mod scenario;
mod splits;
pub mod table;

pub use binary::find;
pub use devices::Gateways;
pub use error::ClusterError;
pub use report::{Fault, Report, Splits};
pub use scenario::{Kind, Scenario};
