//! The only crate that opens sockets: QUIC for devices, WebTransport, WebSocket and pages for browsers,
//! gRPC between nodes, gRPC and HTTP for callers, plain HTTP for probes, and the keys that all of them rest on; and
//! the network's twin for simulation. It moves bytes and knows nothing of conversations; it must never decide anything.

#![forbid(unsafe_code)]

mod address;
mod auth;
pub mod bind;
pub mod config;
pub mod datagram;
mod host;
mod http;
pub mod line;
pub mod quic;
mod sealed;
pub mod sim;
pub mod tls;

pub use address::{Address, BadAddress};
pub use auth::{join_token, jwks, revoked::erased_name, token};
pub use host::{Host, Listener};
pub use http::{assets, connect, fetch, grpc, origins, plain, probe, probes, status, websocket};
pub use tls::{credentials, examine, pki, role, tickets};
