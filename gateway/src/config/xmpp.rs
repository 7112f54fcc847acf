//! The section `[xmpp]` of the gateway's configuration.

use std::{collections::BTreeMap, ops::RangeInclusive};

use serde::{Deserialize, Serialize};
use stentor_proto::ids::AppId;
use stentor_transport::Address;

/// RFC 6120 demands at least 10,000 bytes.
const STANZA_BYTES: RangeInclusive<usize> = 10_000..=4 * 1024 * 1024;
const MAX_RESUME_TIMEOUT_MS: u32 = 3_600_000;

/// XMPP for clients. It is off without `domains`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct XmppConfig {
    /// Where clients connect with STARTTLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub listen: Option<Address>,
    /// Where clients connect with direct TLS.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_listen: Option<Address>,
    /// The longest stanza of a client.
    pub max_stanza_bytes: usize,
    /// How long a session waits for its client after the connection is lost; 0 turns resumption off.
    pub resume_timeout_ms: u32,
    /// Failed logins of one client address, after which its logins are refused for the rest of the minute.
    pub failed_logins_per_minute: u32,
    /// The URL under which clients reach the gateways by HTTP, for files; by default this gateway's `address`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub files_url: Option<String>,
    /// The app of each domain.
    pub domains: BTreeMap<String, String>,
}

impl Default for XmppConfig {
    fn default() -> Self {
        Self {
            listen: None,
            tls_listen: None,
            max_stanza_bytes: 256 * 1024,
            resume_timeout_ms: 300_000,
            failed_logins_per_minute: 100,
            files_url: None,
            domains: BTreeMap::new(),
        }
    }
}

impl XmppConfig {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub(crate) fn contradictions(&self) -> Vec<String> {
        let mut found = Vec::new();
        for (domain, app) in &self.domains {
            if !is_domain(domain) {
                found.push(format!("`xmpp.domains`: {domain:?} is not a lower-case ASCII domain name"));
            }
            if AppId::new(app).is_err() {
                found.push(format!("`xmpp.domains`: {app:?} is not an app id"));
            }
        }
        let mut unless = |is_well: bool, what: &str| found.extend((!is_well).then(|| what.to_owned()));
        let has_port = self.listen.is_some() || self.tls_listen.is_some();
        unless(!has_port || !self.domains.is_empty(), "`xmpp.domains` is empty, but `xmpp` has a port");
        unless(STANZA_BYTES.contains(&self.max_stanza_bytes), "`xmpp.max_stanza_bytes` is from 10000 to 4194304");
        unless(self.resume_timeout_ms <= MAX_RESUME_TIMEOUT_MS, "`xmpp.resume_timeout_ms` is at most 3600000");
        unless(self.failed_logins_per_minute > 0, "`xmpp.failed_logins_per_minute` is at least 1");
        unless(
            self.files_url.as_deref().is_none_or(is_base_url),
            "`xmpp.files_url` is an HTTP or HTTPS URL without a query",
        );
        found
    }
}

fn is_base_url(text: &str) -> bool {
    let uri = text.parse::<http::Uri>().ok().filter(|_| !text.contains(['?', '#']));
    uri.is_some_and(|uri| matches!(uri.scheme_str(), Some("http" | "https")))
}

fn is_domain(name: &str) -> bool {
    let is_allowed = |byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-');
    name.len() <= 253 && name.split('.').all(|label| (1..=63).contains(&label.len()) && label.bytes().all(is_allowed))
}
