//! The only crate that opens sockets: QUIC for devices, WebTransport, WebSocket and pages for browsers,
//! gRPC between nodes, gRPC and HTTP for callers, plain HTTP for probes, and the keys that all of them rest on; and
//! the network's twin for simulation. It moves bytes and knows nothing of conversations; it must never decide anything.

#![forbid(unsafe_code)]
#![cfg_attr(not(feature = "server"), allow(dead_code, unused_imports, reason = "shared modules serve both sides"))]

mod address;
pub mod bind;
mod host;
mod http;
pub mod quic;
pub mod sim;
pub mod tls;

pub use self::{
    address::{Address, BadAddress},
    host::Host,
    http::websocket,
    tls::role,
};

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        mod auth;
        pub mod config;
        pub mod datagram;
        pub mod line;
        mod sealed;

        pub use self::auth::{join_token, jwks, revoked::erased_name, token};
        pub use self::host::server::Listener;
        pub use self::http::{assets, connect, fetch, grpc, origins, plain, probe, probes, status};
        pub use self::tls::{credentials, examine, pki, tickets};
    }
}
