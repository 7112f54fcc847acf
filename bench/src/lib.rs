//! Benchmarks a cluster from outside: load scenarios, process costs from the kernel, reports and their comparison. It
//! uses only the public SDK and the gRPC API, and reports only figures that it measured.

#![forbid(unsafe_code)]

pub mod body;
mod caller;
mod error;
pub mod feature;
pub mod fsyncs;
pub mod histogram;
pub mod hold;
pub mod max_rate;
pub mod measure;
pub mod meter;
mod observer;
pub mod outcome;
pub mod pace;
pub mod parse;
#[cfg(feature = "peers")]
pub mod peers;
pub mod processes;
pub mod report;
pub mod scenario;
pub mod scrape;
pub mod target;
pub mod workers;

pub use error::BenchError;
pub use histogram::{Histogram, Latency};
pub use measure::Timing;
pub use observer::Observer;
pub use outcome::{Interval, Outcome};
pub use pace::Pace;
pub use processes::{Spent, Usage};
pub use report::Report;
pub use target::{Local, Size, Target};
