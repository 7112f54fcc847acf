//! Telemetry common to all nodes: identity, process and certificate metrics, latency histograms, and OpenTelemetry
//! traces. It must not add a lock or an allocation to the message path.

#![forbid(unsafe_code)]

mod allocations;
mod latency;
mod node;
mod process;
mod resources;
mod scrape;
mod traces;

pub use allocations::count_allocation;
pub use latency::Latency;
pub use node::describe;
pub use resources::{file_limit, memory_limit};
pub use scrape::{AtScrape, Figures};
pub use traces::{BadEndpoint, Conversation, Delivery, Hop, Span, Trace, Traces, TracesConfig};
