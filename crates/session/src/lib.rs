//! The device's and the gateway's side of a session: the protocol, the delivery of events, the routes to shards, and
//! receipts. They are state machines without I/O; time and random seeds are arguments.

#![forbid(unsafe_code)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

pub mod client;
pub mod folding;
pub mod signals;

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        pub mod activity;
        pub mod cursor_clock;
        pub mod delivery;
        pub mod frames;
        pub mod lifetime;
        pub mod listing;
        pub mod live;
        pub mod receipts;
        pub mod route;
        pub mod selection;
        pub mod server;
    }
}
