//! The broker: hosts replicas of shards, carries commands into their logs and events out of them. Must never
//! acknowledge what a quorum has not fsynced and this leader has not applied.

#![forbid(unsafe_code)]

mod base;
mod cluster;
mod network;
mod node;
mod query;
mod replica;
mod service;
mod start;
mod tasks;

pub use base::config::{
    AppConfig, AppKeys, Bootstrap, BrokerConfig, ConfigError, KeyConfig, KeySource, PeerConfig, StoreTuning,
};
pub use base::environment::{Environment, Observer, Place};
pub use base::error::{Addresses, ReadyError, StartError};
pub use start::{Broker, start, start_in};
pub use stentor_transport::status;
