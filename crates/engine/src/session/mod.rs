//! The two halves of a session: what a device and a gateway say next and what they may not say. Pure: time is an
//! argument, sending is somebody else's.

pub mod activity;
pub mod client;
pub mod frames;
pub mod lifetime;
pub mod listing;
pub mod server;
