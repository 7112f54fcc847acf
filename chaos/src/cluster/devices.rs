//! SDK sessions with a cluster's gateways. Tokens are signed with a key of the app.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use stentor_client::{AppId, Client, ClientError, ClientTls, DeviceId, MemoryCursors, UserId, feed::Consumer};
use stentor_transport::token::{self, Claims};

use super::{ClusterError, processes::Processes};
use crate::{oracle::Device, workload::Connect};

/// Longer than any run.
const TOKEN_LIFETIME: Duration = Duration::from_secs(24 * 3_600);
/// With two gateways, of which one may be dead.
const CONNECT_WITHIN: Duration = Duration::from_secs(10);

/// The gateways of a cluster.
#[derive(Clone)]
pub struct Gateways {
    pub(super) addresses: Vec<String>,
    pub(super) tls: ClientTls,
    app: AppId,
    kid: String,
    private_key: String,
}

impl Gateways {
    pub(super) fn of(processes: &Processes) -> Result<Self, ClusterError> {
        let file = processes.file()?;
        let addresses = file.nodes.iter().filter_map(|node| Some(node.quic?.to_string())).collect();
        Self::new(addresses, Some(&file.ca), &file.app, &file.signing_key.private_key)
    }

    /// The name of the key's file, without its extension, is the key id.
    ///
    /// # Errors
    /// The certificate authority, the app's name or the key cannot be used.
    pub fn new(addresses: Vec<String>, ca: Option<&Path>, app: &str, key: &Path) -> Result<Self, ClusterError> {
        let config = |error: String| ClusterError::Client(ClientError::Config(error));
        Ok(Self {
            addresses,
            tls: ca.map_or_else(ClientTls::system, ClientTls::public).map_err(|error| config(error.to_string()))?,
            app: AppId::new(app).map_err(|error| config(error.to_string()))?,
            kid: key.file_stem().unwrap_or_default().to_string_lossy().into(),
            private_key: std::fs::read_to_string(key).map_err(ClusterError::io(key.display().to_string()))?,
        })
    }

    /// A consumer of a consumer group.
    pub(super) fn consumer(&self, group: &str, token: &str) -> Result<Consumer, ClientError> {
        let builder = Client::builder().tls(self.tls.clone()).token(token.to_owned());
        let builder = self.addresses.iter().fold(builder, |builder, address| builder.gateway(address));
        Ok(builder.feed(group)?.max_entries(1_000))
    }

    pub(super) fn token(&self, device: &Device) -> Result<String, ClientError> {
        let bad = |error: stentor_proto::ids::BadId| ClientError::Config(error.to_string());
        let expires = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default() + TOKEN_LIFETIME;
        let claims = Claims {
            app: self.app.clone(),
            user: UserId::new(&*device.user).map_err(bad)?,
            device: Some(DeviceId::new(&*device.name).map_err(bad)?),
            admin: false,
            expires_s: expires.as_secs(),
        };
        token::mint(&self.private_key, &self.kid, &claims).map_err(|error| ClientError::Config(error.to_string()))
    }
}

impl Connect for Gateways {
    async fn connect(
        &self,
        device: &Device,
        cursors: Arc<MemoryCursors>,
        // The SDK chooses among all of them: one may be dead for the moment.
        _: usize,
    ) -> Result<Client, ClientError> {
        let mut builder = Client::builder().tls(self.tls.clone()).token(self.token(device)?).cursors(cursors);
        for address in &self.addresses {
            builder = builder.gateway(address);
        }
        builder.connect_timeout(CONNECT_WITHIN).connect().await
    }
}
