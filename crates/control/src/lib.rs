//! The decisions that run a cluster: placement, membership, parking, health, batching and admission. They choose which
//! commands to propose and when, never what a command does, so no change here needs an apply level. There is no I/O, and
//! time is an argument.

#![forbid(unsafe_code)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod auto_split;
pub mod batch;
pub mod cluster_time;
pub mod defer;
pub mod feed;
pub mod health;
pub mod join;
pub mod membership;
pub mod overload;
pub mod parking;
pub mod planner;
pub mod rate_limit;
pub mod regions;
pub mod rescue;
pub mod scrub;
pub mod space;
pub mod stamp;
pub mod task_window;
pub mod upgrade;
pub mod usage;
mod within_rules;
