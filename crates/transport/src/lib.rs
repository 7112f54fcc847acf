//! The only crate that opens sockets: QUIC for devices, WebTransport, WebSocket and pages for browsers,
//! gRPC between nodes, gRPC and HTTP for callers, plain HTTP for probes, and the keys that all of them rest on; and
//! the network's twin for simulation. It moves bytes and knows nothing of conversations; it must never decide anything.

#![forbid(unsafe_code)]

mod accept;
mod address;
mod authority;
pub mod bind;
mod certificate;
pub mod config;
pub mod connect;
pub mod credentials;
pub mod datagram;
pub mod examine;
pub mod fetch;
pub mod grpc;
mod host;
pub mod join_token;
pub mod jwks;
pub mod line;
pub mod memory;
pub mod origins;
pub mod pages;
mod pinned;
pub mod pki;
pub mod plain;
pub mod probe;
pub mod probes;
pub mod quic;
mod revoked;
pub mod role;
mod sealed;
mod signed;
pub mod status;
pub mod tickets;
pub mod tls;
pub mod token;
mod trust;
pub mod websocket;

pub use address::{Address, BadAddress};
pub use host::{Host, Listener};
pub use revoked::erased_name;
