//! The servers that carry the media of calls: their configuration, credentials for TURN, and LiveKit's API and tokens.

mod config;
#[doc(hidden)]
pub mod fuzz;
mod livekit;
mod probe;
mod stun;
#[cfg(test)]
mod tests;

use base64::{Engine, engine::general_purpose::STANDARD};
use ring::hmac;
use stentor_proto::v1::IceServer;

pub use self::{
    config::{CallsConfig, IceUrl},
    livekit::{LiveKit, LiveKitError},
    probe::{ProbeError, Probed, probe},
};

/// How long credentials for TURN are valid. A browser keeps those of its first connection, so they outlast a long call.
const TURN_LIFETIME_S: u64 = 24 * 3600;

/// The configured servers with their secrets. By default there are none.
#[derive(Default)]
pub struct MediaServers {
    stun_urls: Vec<String>,
    turn: Option<Turn>,
    relay_only: bool,
    livekit: Option<LiveKit>,
}

struct Turn {
    urls: Vec<String>,
    key: hmac::Key,
}

impl Turn {
    fn new(urls: Vec<String>, secret: &str) -> Self {
        // coturn's `use-auth-secret` prescribes SHA-1.
        Self { urls, key: hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, secret.as_bytes()) }
    }

    fn server(&self, label: &str, now_ms: u64) -> IceServer {
        let username = format!("{}:{label}", now_ms / 1_000 + TURN_LIFETIME_S);
        let credential = STANDARD.encode(hmac::sign(&self.key, username.as_bytes()));
        IceServer { urls: self.urls.clone(), username, credential }
    }
}

impl MediaServers {
    /// The STUN servers, then the TURN servers with new credentials. coturn logs `label`, and counts its quota by it.
    pub fn ice_servers(&self, label: &str, now_ms: u64) -> Vec<IceServer> {
        let stun = IceServer { urls: self.stun_urls.clone(), ..IceServer::default() };
        let turn = self.turn.as_ref().map(|turn| turn.server(label, now_ms));
        Some(stun).filter(|stun| !stun.urls.is_empty()).into_iter().chain(turn).collect()
    }

    /// Whether a TURN server is configured.
    pub fn has_turn(&self) -> bool {
        self.turn.is_some()
    }

    /// Whether all new calls are relay-only.
    pub fn is_relay_only(&self) -> bool {
        self.relay_only
    }

    /// LiveKit, if it is configured.
    pub fn livekit(&self) -> Option<&LiveKit> {
        self.livekit.as_ref()
    }
}
