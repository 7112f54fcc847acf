//! The public API. `calls` has every call once, over what a node knows of its cluster; gRPC (`grpc`), HTTP with JSON (the
//! transport's `connect`) and the frames of devices are ways to reach it. Must never act for somebody whose token was not
//! verified for this very call.

#![forbid(unsafe_code)]

mod cluster;
mod event;
mod grpc;
mod handlers;
mod names;
mod poll;
mod receipts;
mod routes;
mod table;

pub use cluster::{Cluster, Subscription, until_disowned};
pub use event::{named, of_page};
pub use grpc::{Answers, caller, while_good};
pub use handlers::{Handlers, PresenceChanges};
pub use names::{check_new_user, clean_user};
pub use receipts::{Receipts, tell_receipts};
pub use routes::{BadServices, Health, routes};
