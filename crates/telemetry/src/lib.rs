//! What every node tells its operators beside its own figures: who it is, what its process uses, when its certificates end;
//! how times are counted, and the traces of single messages. Must never cost a lock or an allocation where messages pass.

#![forbid(unsafe_code)]

mod latency;
mod node;
mod process;
mod scrape;
mod traces;

pub use latency::Latency;
pub use node::describe;
pub use scrape::{AtScrape, Figures};
pub use traces::{BadEndpoint, Conversation, Delivery, Hop, Trace, Traces, TracesConfig};
