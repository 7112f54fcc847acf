//! The section `[calls]` of brokers and gateways. No error quotes a secret.

use std::{
    fs::File,
    io::Read,
    net::Ipv6Addr,
    path::{Path, PathBuf},
};

use reqwest::Url;
use serde::{Deserialize, Serialize};
use stentor_proto::text::quoted;

use super::{LiveKit, MediaServers, Turn};
use crate::{
    config::{self, ConfigError, NodeConfig, Written},
    outbound::{Outbound, OutboundConfig},
};

/// URLs in one list. Every response to a joining device has them all.
const MAX_URLS: usize = 16;
const MAX_SECRET_BYTES: usize = 1024;
/// LiveKit reports a shorter secret as insecure, and every participant sees a signature that it can be guessed from.
const MIN_LIVEKIT_SECRET_BYTES: usize = 32;

/// The servers for the media of calls. Nothing is set by default, so no device contacts a server of somebody else.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CallsConfig {
    /// As in `stun:turn.example:3478`.
    pub stun_urls: Vec<String>,
    /// As in `turn:turn.example:3478?transport=tcp` or `turns:turn.example:443`.
    pub turn_urls: Vec<String>,
    /// Has coturn's `static-auth-secret`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub turn_secret_file: Option<PathBuf>,
    /// All media goes through TURN.
    pub relay_only: bool,
    /// Where devices reach LiveKit: `wss://` or `ws://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub livekit_url: Option<String>,
    /// Where nodes reach it. The default is `livekit_url` with `https://` or `http://`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub livekit_api_url: Option<String>,
    /// The name of its API key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub livekit_key: Option<String>,
    /// Has the secret of that key.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub livekit_secret_file: Option<PathBuf>,
}

/// A configuration with this section alone.
#[derive(Deserialize)]
struct Alone {
    #[serde(default)]
    calls: CallsConfig,
}

impl NodeConfig for Alone {
    fn contradictions(&self) -> Vec<String> {
        self.calls.contradictions()
    }
}

impl CallsConfig {
    /// The section as the variables `STENTOR__CALLS__…` give it, for nodes that have no file.
    pub fn from_environment() -> Result<Self, ConfigError> {
        let mut variables = config::variables()?;
        variables.retain(|variable| variable.is_in("calls"));
        Ok(Written::new("", variables).read::<Alone>()?.calls)
    }

    /// Whether the section can be left out.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// The same of a file in `folder`, from which its relative paths count.
    #[must_use]
    pub fn in_folder(mut self, folder: &Path) -> Self {
        let files = self.turn_secret_file.iter_mut().chain(&mut self.livekit_secret_file);
        files.for_each(|path| config::beside(folder, path));
        self
    }

    /// All values that are invalid or contradict each other.
    pub fn contradictions(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (key, urls, scheme) in [("stun_urls", &self.stun_urls, "stun"), ("turn_urls", &self.turn_urls, "turn")] {
            let is_valid = |url: &str| IceUrl::parse(url).is_some_and(|url| url.is_turn == (scheme == "turn"));
            let invalid = urls.iter().filter(|url| !is_valid(url));
            found.extend(invalid.map(|url| format!("`{key}`: {} is not like {scheme}:host:3478", quoted(url))));
            if urls.len() > MAX_URLS {
                found.push(format!("`{key}` has {} entries; the limit is {MAX_URLS}", urls.len()));
            }
        }
        let mut unless = |is_well: bool, what: &str| found.extend((!is_well).then(|| what.to_owned()));
        let (has_turn, has_livekit) = (!self.turn_urls.is_empty(), self.livekit_url.is_some());
        unless(has_turn == self.turn_secret_file.is_some(), "`turn_urls` and `turn_secret_file` need each other");
        unless(has_turn || !self.relay_only, "`relay_only` needs `turn_urls`");
        unless(
            has_livekit == self.livekit_key.is_some() && has_livekit == self.livekit_secret_file.is_some(),
            "`livekit_url`, `livekit_key` and `livekit_secret_file` need each other",
        );
        unless(has_livekit || self.livekit_api_url.is_none(), "`livekit_api_url` needs `livekit_url`");
        unless(self.livekit_key.as_deref() != Some(""), "`livekit_key` is empty");
        unless(
            self.livekit_url.as_deref().is_none_or(|url| base_url(url, ["ws", "wss"]).is_some()),
            "`livekit_url` must be a wss or ws URL without user, query and fragment",
        );
        unless(
            self.livekit_api_url.as_deref().is_none_or(|url| base_url(url, ["http", "https"]).is_some()),
            "`livekit_api_url` must be an https or http URL without user, query and fragment",
        );
        found
    }

    /// The origins that a page must be allowed to connect to: LiveKit's client uses WebSocket and HTTP.
    pub fn page_origins(&self) -> Vec<String> {
        let url = self.livekit_url.as_deref().and_then(|url| base_url(url, ["ws", "wss"]));
        let origin = url.map(|url| url.origin().ascii_serialization());
        origin.into_iter().flat_map(|origin| [as_http(&origin), origin]).collect()
    }

    /// Checks the section and reads its secrets. LiveKit's API is called with the authorities and the proxy of `outbound`.
    pub fn open(&self, outbound: &OutboundConfig) -> Result<MediaServers, ConfigError> {
        if let Some(first) = self.contradictions().into_iter().next() {
            return Err(ConfigError::Contradiction(first));
        }
        let turn_secret = self.turn_secret_file.as_deref().map(|path| secret("turn_secret_file", path, 1));
        let turn = turn_secret.transpose()?.map(|secret| Turn::new(self.turn_urls.clone(), &secret));
        let url = self.livekit_url.as_deref().and_then(|url| base_url(url, ["ws", "wss"]));
        let livekit = match (url, &self.livekit_key, &self.livekit_secret_file) {
            (Some(url), Some(key), Some(path)) => {
                let secret = secret("livekit_secret_file", path, MIN_LIVEKIT_SECRET_BYTES)?;
                let api_url = self.livekit_api_url.clone().unwrap_or_else(|| as_http(url.as_str()));
                Some(LiveKit::new((url.as_str(), &api_url), (key, &secret), Outbound::unrestricted(outbound, None)))
            }
            _ => None,
        };
        Ok(MediaServers { stun_urls: self.stun_urls.clone(), turn, relay_only: self.relay_only, livekit })
    }
}

/// A URL that paths can be appended to.
fn base_url(text: &str, schemes: [&str; 2]) -> Option<Url> {
    let url = Url::parse(text).ok().filter(|url| schemes.contains(&url.scheme()))?;
    let has_user = !url.username().is_empty() || url.password().is_some();
    (!has_user && url.query().is_none() && url.fragment().is_none()).then_some(url)
}

/// `ws://` becomes `http://`, and `wss://` becomes `https://`.
fn as_http(url: &str) -> String {
    url.replacen("ws", "http", 1)
}

/// The text of a file, without the white space around it.
fn secret(key: &str, path: &Path, min_bytes: usize) -> Result<String, ConfigError> {
    let invalid = |why: String| ConfigError::Contradiction(format!("`{key}`: {}: {why}", path.display()));
    let mut text = String::new();
    let read = File::open(path).and_then(|file| file.take(MAX_SECRET_BYTES as u64 + 1).read_to_string(&mut text));
    let bytes = read.map_err(|error| invalid(error.to_string()))?;
    if text.trim().len() < min_bytes || bytes > MAX_SECRET_BYTES {
        return Err(invalid(format!("the secret must have {min_bytes} to {MAX_SECRET_BYTES} bytes")));
    }
    Ok(text.trim().to_owned())
}

/// The address of a STUN or TURN server (RFC 7064, RFC 7065).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IceUrl {
    /// `turn:` or `turns:`.
    pub is_turn: bool,
    /// `stuns:` or `turns:`.
    pub is_tls: bool,
    /// With TLS, or with `?transport=tcp`.
    pub is_tcp: bool,
    /// A name or an address, without brackets.
    pub host: String,
    /// The default is 3478, and 5349 with TLS.
    pub port: u16,
}

impl IceUrl {
    /// Accepts only what browsers do: one invalid URL makes them refuse the whole connection.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once(':')?;
        let (is_turn, is_tls) = match scheme {
            "stun" => (false, false),
            "stuns" => (false, true),
            "turn" => (true, false),
            "turns" => (true, true),
            _ => return None,
        };
        let (address, is_tcp) = match rest.split_once('?') {
            None => (rest, is_tls),
            Some((address, "transport=tcp")) if is_turn => (address, true),
            Some((address, "transport=udp")) if is_turn && !is_tls => (address, false),
            Some(_) => return None,
        };
        let (host, port) = match address.strip_prefix('[') {
            Some(rest) => rest.split_once(']').filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok())?,
            None => Some(address.split_at(address.find(':').unwrap_or(address.len()))).filter(|it| is_name(it.0))?,
        };
        let port = match port {
            "" if is_tls => 5349,
            "" => 3478,
            _ => {
                let digits = port.strip_prefix(':').filter(|it| it.bytes().all(|byte| byte.is_ascii_digit()))?;
                digits.parse::<u16>().ok().filter(|&port| port > 0)?
            }
        };
        Some(Self { is_turn, is_tls, is_tcp, host: host.to_owned(), port })
    }
}

fn is_name(host: &str) -> bool {
    (1..=253).contains(&host.len()) && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}
