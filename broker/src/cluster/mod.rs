//! Cluster management: joining, membership, placement, leadership, upgrades and health.

pub(crate) mod app_keys;
pub(crate) mod ask;
pub(crate) mod enrol;
pub(crate) mod gossip_key;
pub(crate) mod hand_over;
pub(crate) mod health;
pub(crate) mod heartbeat;
pub(crate) mod join;
pub(crate) mod leadership;
pub(crate) mod log_retention;
pub(crate) mod membership;
pub(crate) mod meta_follower;
pub(crate) mod moves;
pub(crate) mod open_replicas;
pub(crate) mod parking;
pub(crate) mod peers;
pub(crate) mod readiness;
pub(crate) mod remove_replicas;
pub(crate) mod replication;
pub(crate) mod rescue;
pub(crate) mod retire;
pub(crate) mod scrub;
pub(crate) mod succession;
pub(crate) mod upgrade;
pub(crate) mod upkeep;
