//! The device's and the gateway's side of the session protocol, as state machines without I/O or clocks.

pub mod activity;
pub mod client;
pub mod frames;
pub mod lifetime;
pub mod listing;
pub mod server;
