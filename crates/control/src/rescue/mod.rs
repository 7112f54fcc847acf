//! Plans the recovery of shards that have lost their majority (docs/internals/architecture.md, "Rescue").

pub mod lists;
mod plan;
#[cfg(test)]
mod tests;

pub use self::plan::{Broker, Plan, Rescued, Survey, Unconfirmed};
