//! Why a broker failed to start, and the addresses of one that did.

use std::net::SocketAddr;

use stentor_proto::ids::BrokerId;
use stentor_raft_store::OpenError;
use stentor_telemetry::BadEndpoint;
use stentor_transport::{bind::BindError, tls::TlsError};
use thiserror::Error;

use super::config::ConfigError;

/// Why a broker did not start. Nothing runs, and nothing on disk has changed.
#[derive(Debug, Error)]
pub enum StartError {
    /// The configuration is at fault.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A port is taken, or not this machine's.
    #[error("`{key}`: {source}")]
    Listen {
        /// Of the configuration.
        key: &'static str,
        /// Why.
        source: BindError,
    },
    /// Certificates or keys cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory cannot be opened.
    #[error(transparent)]
    Store(#[from] OpenError),
    /// The data directory belongs to somebody else.
    #[error("the data directory belongs to broker {found} of cluster {cluster}, not to {asked}")]
    OtherDirectory {
        /// Its cluster.
        cluster: String,
        /// Its broker.
        found: BrokerId,
        /// What the configuration says: broker and cluster.
        asked: String,
    },
    /// Traces cannot be sent where they should go.
    #[error(transparent)]
    Traces(#[from] BadEndpoint),
    /// A server could not begin, in the operating system's words.
    #[error("cannot serve: {0}")]
    Serve(String),
}

/// Why a broker did not become ready.
#[derive(Debug, Error)]
pub enum ReadyError {
    /// It takes too long; it goes on trying.
    #[error("not ready in time: {0}")]
    Deadline(String),
    /// It has stopped and says why.
    #[error("{0}")]
    Failed(String),
}

/// Where a broker listens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Addresses {
    /// The public gRPC API.
    pub api: SocketAddr,
    /// Other brokers and gateways.
    pub peer: SocketAddr,
    /// Probes and metrics.
    pub http: SocketAddr,
}
