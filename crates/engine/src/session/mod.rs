//! The device's and the gateway's side of the session protocol, as state machines without I/O or clocks.

pub mod client;
pub mod signals;

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        pub mod activity;
        pub mod cursor_clock;
        pub mod frames;
        pub mod lifetime;
        pub mod listing;
        pub mod selection;
        pub mod server;
    }
}
