//! The gossip section of a node's configuration.

use serde::{Deserialize, Serialize};
use stentor_transport::Address;

/// All of it has defaults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct GossipConfig {
    /// Where datagrams of other nodes come in (UDP).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<Address>,
    /// Where others reach that, if there is a translation of addresses in between.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<Address>,
}

impl GossipConfig {
    /// Whether nothing is said.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}
