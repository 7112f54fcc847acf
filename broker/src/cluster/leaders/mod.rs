//! The leaders of shards: elections, heartbeats, parking and transfers.

pub(crate) mod hand_over;
pub(crate) mod heartbeat;
pub(crate) mod leadership;
pub(crate) mod parking;
pub(crate) mod step_down;
pub(crate) mod succession;
