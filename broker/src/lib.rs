//! The broker: hosts replicas of shards, carries commands into their logs and events out of them. Must never
//! acknowledge what a quorum has not fsynced and this leader has not applied.

#![forbid(unsafe_code)]

mod api;
mod app_keys;
mod batcher;
mod blocks;
mod calls;
mod clocks;
mod config;
mod deleted;
mod details;
mod directory;
mod due;
mod effects;
mod enrol;
mod environment;
mod gateway_service;
mod gossip;
mod guard;
mod hand_over;
mod health;
mod heartbeat;
mod host;
mod interest;
mod join;
mod lists;
mod membership;
mod meta;
mod metrics;
mod moves;
mod network;
mod news;
mod node;
mod outbox;
mod pages;
mod parking;
mod queue;
mod raft;
mod reads;
mod receipts;
mod related;
mod release;
mod replaced;
mod replicas;
mod retention;
mod room;
mod rosters;
mod router;
mod scheduled;
mod scrape;
mod shard;
mod start;
mod succession;
mod threads;
mod traces;
mod upgrade;
mod upkeep;

pub use config::{
    AppConfig, AppKeys, Bootstrap, BrokerConfig, ConfigError, KeyConfig, KeySource, PeerConfig, StoreTuning,
};
pub use environment::{Environment, Observer, Place};
pub use start::{Addresses, Broker, ReadyError, StartError, start, start_in};
pub use stentor_transport::status;
