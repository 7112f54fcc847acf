//! A cluster that is known by its address. Each run has a temporary app there, so that it touches no other data.

use stentor_client::{AppId, ClientTls};
use stentor_transport::{Address, token::Envelope};

use super::{Node, Source, Target};
use crate::BenchError;

/// The key id under which a temporary app accepts the tokens of the load.
pub const LOAD_KID: &str = "load";

/// What a load needs to know about a remote cluster.
#[derive(Debug, Clone)]
pub struct Remote {
    /// The cluster's id.
    pub cluster_id: String,
    /// Where devices connect.
    pub gateways: Vec<Address>,
    /// The brokers' APIs.
    pub apis: Vec<Address>,
    /// Trusts the gateways and brokers.
    pub tls: ClientTls,
    /// The nodes whose metrics are read.
    pub nodes: Vec<Node>,
    /// The names under which they were found.
    pub metrics: Vec<Address>,
}

impl Remote {
    /// The target of a run in `app`, which accepts this key as [`LOAD_KID`].
    pub fn target(self, app: &str, private_key_pem: String, envelope: Envelope) -> Result<Target, BenchError> {
        Ok(Target {
            cluster_id: self.cluster_id,
            nodes: self.nodes,
            source: Source::Metrics(self.metrics),
            gateways: self.gateways,
            apis: self.apis,
            app: AppId::new(app).map_err(BenchError::cluster)?,
            ca: None,
            tls: self.tls,
            kid: LOAD_KID.into(),
            private_key_pem,
            envelope,
            run: format!("{:08x}", rand::random::<u32>()),
            websocket: false,
            place: 0,
        })
    }
}
