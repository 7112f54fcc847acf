//! Carries out the placement: opens, moves, splits and removes replicas.

pub(crate) mod membership;
pub(crate) mod moves;
pub(crate) mod open_replicas;
pub(crate) mod operator_moves;
pub(crate) mod regions;
pub(crate) mod remove_replicas;
pub(crate) mod replication;
pub(crate) mod split;
pub(crate) mod split_planner;
pub(crate) mod standby_lag;
pub(crate) mod usage;
