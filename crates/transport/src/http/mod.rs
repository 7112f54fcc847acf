//! Everything over TCP and HTTP: gRPC, Connect, WebSocket, web assets, probes and outgoing HTTPS.

mod accept;
pub mod assets;
pub mod connect;
pub mod fetch;
pub mod grpc;
pub mod origins;
pub mod plain;
pub mod probe;
pub mod probes;
pub mod status;
pub mod websocket;
