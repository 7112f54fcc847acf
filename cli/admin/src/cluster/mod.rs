//! The commands for a cluster's shards and brokers.

pub(crate) mod explain;
pub(crate) mod placement;
pub mod region;
pub(crate) mod rescue;
pub mod safeguards;
pub(crate) mod scrub;
pub(crate) mod split;
pub(crate) mod top;
pub(crate) mod upgrade;
pub(crate) mod verify;
