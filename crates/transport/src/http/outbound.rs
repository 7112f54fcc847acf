//! The HTTP client for hooks, webhooks, push services, identity providers, OpenSearch and LiveKit. For URLs from tenants and
//! users it refuses private addresses, literal or resolved. It follows no redirects and bounds the size of responses.

mod allow;
mod connect;
mod lookup;
#[cfg(test)]
mod peer_tests;
mod pinned;
mod pool;
mod proxy;
#[cfg(test)]
mod tests;

use std::{error::Error, net::IpAddr, path::PathBuf, sync::Arc, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures_util::FutureExt;
use http::{HeaderMap, HeaderValue, Uri, header};
use http_body_util::{BodyExt, Full};
use hyper::body::Body;
use percent_encoding::percent_decode_str;
pub use reqwest::{Method, Url};
use rustls::{ClientConfig, RootCertStore};
use serde::{Deserialize, Serialize};
use stentor_proto::{reason::Reason, v1::Refusal};
use thiserror::Error;
use tokio::time::{Instant, timeout_at};

pub use self::{allow::Allowed, pinned::certificate_sha256, proxy::ProxyUrl};
use self::{
    allow::Rules,
    connect::{CONNECT_TIMEOUT, Dialer, Trust},
    pool::Pools,
    proxy::Proxy,
};
use super::client::add_authorities;
use crate::tls::TlsError;

const USER_AGENT: &str = concat!("Stentor/", env!("CARGO_PKG_VERSION"));
const MAX_URL_BYTES: usize = 2048;

/// The section `[outbound]` of a node's configuration.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OutboundConfig {
    /// Private networks and host names that an app's admin may name, also with plain http.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow: Vec<Allowed>,
    /// The same for the push endpoints that users register.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub allow_for_users: Vec<Allowed>,
    /// Authorities that are trusted besides those of this machine.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// The egress proxy for HTTPS requests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<ProxyUrl>,
    /// Domains, and networks of literal addresses, that are reached without the proxy.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub no_proxy: Vec<String>,
    /// The proxy gets names instead of checked addresses, and must refuse private addresses itself.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub proxy_resolves: bool,
}

impl OutboundConfig {
    /// Whether the section can be left out.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    /// Reads the file `ca`, so that a node with an unusable one does not start.
    pub fn check(&self) -> Result<(), TlsError> {
        add_authorities(&mut RootCertStore::empty(), self.ca.as_deref())
    }
}

/// One request.
#[derive(Debug, Clone)]
pub struct Request {
    /// `POST` by default.
    pub method: Method,
    /// A user and a password in it become basic authentication.
    pub url: String,
    /// Names in lower case.
    pub headers: Vec<(&'static str, String)>,
    /// The whole body.
    pub body: Bytes,
    /// From the DNS lookup to the last byte of the response; 10 s by default.
    pub timeout: Duration,
    /// The rest of a longer response is not read; 4 KiB by default.
    pub max_response_bytes: usize,
    /// Whether it is sent once more if its connection closes or seems dead, so that the peer can get it twice. True by default.
    pub may_repeat: bool,
}

impl Request {
    /// A `POST` with the default limits.
    pub fn post(url: impl Into<String>, headers: Vec<(&'static str, String)>, body: impl Into<Bytes>) -> Self {
        let (url, body, timeout) = (url.into(), body.into(), Duration::from_secs(10));
        Self { method: Method::POST, url, headers, body, timeout, max_response_bytes: 4096, may_repeat: true }
    }

    fn into_http(self, mut url: Url) -> Result<http::Request<Full<Bytes>>, OutboundError> {
        let mut builder = http::Request::builder().method(self.method);
        if !url.username().is_empty() || url.password().is_some() {
            let pair = format!("{}:{}", url.username(), url.password().unwrap_or_default());
            let credentials = BASE64_STANDARD.encode(percent_decode_str(&pair).collect::<Vec<u8>>());
            builder = builder.header(header::AUTHORIZATION, format!("Basic {credentials}"));
            url.set_password(None).and_then(|()| url.set_username("")).map_err(|()| OutboundError::BadUrl)?;
        }
        let builder = builder.uri(url.as_str().parse::<Uri>().map_err(|_| OutboundError::BadUrl)?);
        let builder =
            self.headers.into_iter().fold(builder, |builder, (name, value)| builder.header(name, value.as_bytes()));
        let mut request = builder.body(Full::new(self.body)).map_err(|error| OutboundError::caused_by(&error))?;
        request.headers_mut().entry(header::USER_AGENT).or_insert(HeaderValue::from_static(USER_AGENT));
        request.headers_mut().entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));
        Ok(request)
    }
}

/// A response of any status.
#[derive(Debug, Clone)]
pub struct Response {
    /// The HTTP status.
    pub status: u16,
    /// The body, up to `max_response_bytes`.
    pub body: Vec<u8>,
    /// The body was longer, or broke off.
    pub is_truncated: bool,
    headers: HeaderMap,
}

impl Response {
    /// The status is the result, also if the body breaks off.
    pub(super) async fn read<B: Body<Data = Bytes> + Unpin>(
        response: http::Response<B>,
        deadline: Instant,
        max_bytes: usize,
    ) -> Self {
        let ((head, mut incoming), mut body) = (response.into_parts(), Vec::<u8>::new());
        let is_truncated = loop {
            let chunk = match timeout_at(deadline, incoming.frame()).await {
                Ok(None) => break false,
                Ok(Some(Ok(frame))) => frame.into_data().unwrap_or_default(),
                Ok(Some(Err(_))) | Err(_) => break true,
            };
            let room = max_bytes - body.len();
            body.extend_from_slice(&chunk[..chunk.len().min(room)]);
            if chunk.len() > room {
                break true;
            }
        };
        Self { status: head.status.as_u16(), body, is_truncated, headers: head.headers }
    }

    /// Whether the status is 2xx.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The first value of a header, if it is ASCII.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// The wait that `Retry-After` asks for, as seconds or as a date. The caller must bound it.
    pub fn retry_after(&self, now_ms: u64) -> Option<Duration> {
        let value = self.header("retry-after")?.trim();
        value.parse().ok().map(Duration::from_secs).or_else(|| {
            let at = httpdate::parse_http_date(value).ok()?.duration_since(std::time::UNIX_EPOCH).ok()?;
            Some(at.saturating_sub(Duration::from_millis(now_ms)))
        })
    }
}

/// Why there is no response. No text quotes the URL, which can hold a secret.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum OutboundError {
    /// The URL cannot be parsed, is too long, or has another scheme.
    #[error("the address is not an http or https URL of at most {MAX_URL_BYTES} bytes")]
    BadUrl,
    /// Nothing was sent.
    #[error("{}", Reason::AddressDenied.text())]
    Denied,
    /// The request may have been carried out.
    #[error("no response within the timeout")]
    Timeout,
    /// DNS, the connection or TLS has failed. The request may have been carried out.
    #[error("{0}")]
    Failed(String),
}

impl OutboundError {
    /// The connector's own error if a library has wrapped one, or else the texts of all causes.
    fn caused_by(error: &(dyn Error + 'static)) -> Self {
        let causes = std::iter::successors(Some(error), |&cause| cause.source()).collect::<Vec<_>>();
        let own = causes.iter().find_map(|cause| cause.downcast_ref::<Self>()).cloned();
        own.unwrap_or_else(|| Self::Failed(causes.iter().map(ToString::to_string).collect::<Vec<_>>().join(": ")))
    }
}

/// The client; cheap to clone. It opens connections and reads the machine's authorities when they are first needed.
#[derive(Clone)]
pub struct Outbound {
    own: Arc<Pools>,
    users: Arc<Pools>,
}

impl Outbound {
    /// The client for the addresses that an app's admin sets. A development cluster also allows loopback.
    pub fn new(config: &OutboundConfig, development: bool) -> Self {
        let pools = |allowed: &[Allowed]| {
            let trust = Trust::MachineAnd(config.ca.iter().cloned().collect());
            Pools::new(Dialer::new(Rules::new(allowed, development), trust, Proxy::configured(config)))
        };
        Self { own: pools(&config.allow), users: pools(&config.allow_for_users) }
    }

    /// A client without address rules, for a URL from the node's own configuration. It also trusts `ca`.
    pub fn unrestricted(config: &OutboundConfig, ca: Option<PathBuf>) -> Self {
        Self::without_rules(Trust::MachineAnd(config.ca.iter().cloned().chain(ca).collect()), Proxy::configured(config))
    }

    /// The same for an identity provider. With `ca`, it trusts no other authority. Without a configured proxy, it follows
    /// `HTTPS_PROXY`, on which deployments of 0.3.0 rely for key sets.
    pub fn for_identity_provider(config: &OutboundConfig, ca: Option<PathBuf>) -> Self {
        let trust = ca.map_or_else(|| Trust::MachineAnd(config.ca.iter().cloned().collect()), Trust::Only);
        Self::without_rules(trust, Some(Proxy::configured(config).unwrap_or_else(Proxy::from_environment)))
    }

    fn without_rules(trust: Trust, proxy: Option<Proxy>) -> Self {
        let own = Pools::new(Dialer::new(Rules::everything(), trust, proxy));
        Self { users: own.clone(), own }
    }

    /// The client for the addresses that users supply.
    #[must_use]
    pub fn for_users(&self) -> Self {
        Self { own: self.users.clone(), users: self.users.clone() }
    }

    /// A client with the same rules that shares no connection with this one.
    #[must_use]
    pub fn with_own_connections(&self) -> Self {
        Self { own: Pools::new(self.own.dialer.clone()), users: self.users.clone() }
    }

    /// The same, for a server that must show the certificate with this SHA-256, whoever has signed it.
    #[must_use]
    pub fn pinned(&self, sha256: Bytes) -> Self {
        Self {
            own: Pools::pinned(self.own.dialer.clone(), Some(Arc::new(pinned::Pinned(sha256)))),
            users: self.users.clone(),
        }
    }

    /// Checks a URL before it is stored. A name that does not resolve now passes, since each request checks again.
    pub async fn check(&self, field: &str, url: &str) -> Result<(), Refusal> {
        let checked = async {
            let url = self.parse(url)?;
            let Some(name) = url.domain() else { return Ok(()) };
            let is_tls = url.scheme() == "https";
            match tokio::time::timeout(CONNECT_TIMEOUT, self.own.dialer.resolve(name, is_tls)).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(OutboundError::Denied)) => Err(OutboundError::Denied),
                _ if is_tls || self.own.dialer.rules.allows_name(name) => Ok(()),
                _ => Err(OutboundError::Denied),
            }
        };
        checked.await.map_err(|error| match error {
            OutboundError::Denied => Reason::AddressDenied.with(format!("`{field}`: {error}")),
            _ => Reason::Malformed.with(format!("`{field}`: {error}")),
        })
    }

    /// Sends a request, by HTTP/2 if the server offers it.
    pub async fn send(&self, request: Request) -> Result<Response, OutboundError> {
        let url = self.parse(&request.url)?;
        self.own.clone().send(url, request).boxed().await
    }

    /// Gets a whole document within 10 s. Any status but 200 is an error.
    pub async fn document(&self, url: &str, max_bytes: usize) -> Result<Vec<u8>, OutboundError> {
        let empty = Request::post(url, Vec::new(), Bytes::new());
        let response = self.send(Request { method: Method::GET, max_response_bytes: max_bytes, ..empty }).await?;
        match (response.status, response.is_truncated) {
            (200, false) => Ok(response.body),
            (200, true) => {
                Err(OutboundError::Failed(format!("the response broke off, or has more than {max_bytes} bytes")))
            }
            (status, _) => Err(OutboundError::Failed(format!("the server answered {status}"))),
        }
    }

    /// The TLS settings of this client, for a library that opens its own connections.
    pub fn tls(&self) -> Result<Arc<ClientConfig>, OutboundError> {
        self.own.dialer.trust.load().map(Arc::new).map_err(|error| OutboundError::Failed(error.to_string()))
    }

    /// Parses a URL and checks a literal address.
    fn parse(&self, text: &str) -> Result<Url, OutboundError> {
        let url = Some(text).filter(|text| text.len() <= MAX_URL_BYTES).and_then(|text| Url::parse(text).ok());
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https")).ok_or(OutboundError::BadUrl)?;
        let literal = url.host_str().and_then(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
        match literal {
            Some(address) if !self.own.dialer.rules.allows(address, url.scheme() == "https") => {
                Err(OutboundError::Denied)
            }
            _ => Ok(url),
        }
    }
}
