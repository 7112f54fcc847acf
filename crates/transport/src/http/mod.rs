//! Everything over TCP and HTTP: gRPC, Connect, WebSocket, web assets, probes and outgoing HTTPS.

pub(crate) mod dial;
pub mod exchange;
pub mod websocket;

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        pub(crate) mod accept;
        pub mod assets;
        pub mod client;
        pub mod connect;
        pub(crate) mod connection;
        pub mod file_route;
        pub mod prefix_route;
        pub mod grpc;
        mod low_priority;
        pub mod origins;
        pub mod outbound;
        pub mod plain;
        pub mod probe;
        pub mod probes;
        mod proxy_header;
        mod request_body;
        pub mod request_context;
        pub mod status;
        pub mod unary;
    }
}
