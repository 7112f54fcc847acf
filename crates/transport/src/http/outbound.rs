//! The HTTP client for addresses that tenants or users supply: webhooks, hooks and push services. It refuses private
//! addresses, literal or resolved, and connects only to an address that it has checked. It follows no redirects, uses no
//! proxy and bounds the size of responses.

mod allow;
mod lookup;
#[cfg(test)]
mod tests;

use std::{
    error::Error,
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use reqwest::{
    Client,
    dns::{Addrs, Name, Resolve, Resolving},
    header::HeaderMap,
    redirect::Policy,
};
pub use reqwest::{Method, Url};
use rustls::{ClientConfig, RootCertStore};
use serde::{Deserialize, Serialize};
use stentor_proto::{reason::Reason, v1::Refusal};
use thiserror::Error;

pub use self::allow::Allowed;
use self::allow::Rules;
use super::fetch::{FetchError, add_authorities, with_roots};
use crate::tls::TlsError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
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
}

impl Request {
    /// A `POST` with the default limits.
    pub fn post(url: impl Into<String>, headers: Vec<(&'static str, String)>, body: impl Into<Bytes>) -> Self {
        let (url, body, timeout) = (url.into(), body.into(), Duration::from_secs(10));
        Self { method: Method::POST, url, headers, body, timeout, max_response_bytes: 4096 }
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

impl From<reqwest::Error> for OutboundError {
    fn from(error: reqwest::Error) -> Self {
        let mut causes = std::iter::successors(error.source(), |&cause| cause.source());
        if let Some(own) = causes.find_map(|cause| cause.downcast_ref::<Self>()) {
            return own.clone();
        }
        if error.is_timeout() { Self::Timeout } else { Self::Failed(FetchError::from(error.without_url()).to_string()) }
    }
}

/// The client; cheap to clone. It opens connections and reads the machine's authorities when they are first needed.
#[derive(Clone)]
pub struct Outbound {
    own: Arc<Clients>,
    users: Arc<Clients>,
}

struct Clients {
    rules: Arc<Rules>,
    ca: Option<PathBuf>,
    https: OnceLock<Client>,
    http: OnceLock<Client>,
}

impl Clients {
    fn new(rules: Rules, ca: Option<PathBuf>) -> Arc<Self> {
        Arc::new(Self { rules: Arc::new(rules), ca, https: OnceLock::new(), http: OnceLock::new() })
    }
}

impl Outbound {
    /// The client for the addresses that an app's admin sets. A development cluster also allows loopback.
    pub fn new(config: &OutboundConfig, development: bool) -> Self {
        let clients = |allowed: &[Allowed]| Clients::new(Rules::new(allowed, development), config.ca.clone());
        Self { own: clients(&config.allow), users: clients(&config.allow_for_users) }
    }

    /// A client without restrictions, for an address from the node's own configuration.
    pub fn unrestricted(ca: Option<PathBuf>) -> Self {
        let own = Clients::new(Rules::everything(), ca);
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
        let (rules, ca) = (self.own.rules.clone(), self.own.ca.clone());
        let own = Arc::new(Clients { rules, ca, https: OnceLock::new(), http: OnceLock::new() });
        Self { own, users: self.users.clone() }
    }

    /// Checks a URL before it is stored. A name that does not resolve now passes, since each request checks again.
    pub async fn check(&self, field: &str, url: &str) -> Result<(), Refusal> {
        let checked = async {
            let url = self.parse(url)?;
            let Some(name) = url.domain() else { return Ok(()) };
            let is_tls = url.scheme() == "https";
            match tokio::time::timeout(CONNECT_TIMEOUT, resolve(&self.own.rules, name, is_tls)).await {
                Ok(Ok(_)) => Ok(()),
                Ok(Err(OutboundError::Denied)) => Err(OutboundError::Denied),
                _ if is_tls || self.own.rules.allows_name(name) => Ok(()),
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
        let Request { method, url, headers, body, timeout, max_response_bytes } = request;
        let url = self.parse(&url)?;
        let builder = self.client(url.scheme() == "https")?.request(method, url).timeout(timeout).body(body);
        let builder = headers.into_iter().fold(builder, |builder, (name, value)| builder.header(name, value));
        let mut response = builder.send().await?;
        let mut body = Vec::new();
        // The status is the result, also if the body breaks off.
        let is_truncated = loop {
            match response.chunk().await {
                Ok(None) => break false,
                Ok(Some(chunk)) if body.len() + chunk.len() <= max_response_bytes => body.extend_from_slice(&chunk),
                Ok(Some(chunk)) => {
                    body.extend_from_slice(&chunk[..max_response_bytes - body.len()]);
                    break true;
                }
                Err(_) => break true,
            }
        };
        let headers = std::mem::take(response.headers_mut());
        Ok(Response { status: response.status().as_u16(), body, is_truncated, headers })
    }

    /// The TLS settings of this client, for a library that opens its own connections.
    pub fn tls(&self) -> Result<Arc<ClientConfig>, OutboundError> {
        trusted(self.own.ca.as_ref()).map(Arc::new).map_err(|error| OutboundError::Failed(error.to_string()))
    }

    /// Parses a URL and checks a literal address, which no resolver sees.
    fn parse(&self, text: &str) -> Result<Url, OutboundError> {
        let url = Some(text).filter(|text| text.len() <= MAX_URL_BYTES).and_then(|text| Url::parse(text).ok());
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https")).ok_or(OutboundError::BadUrl)?;
        let literal = url.host_str().and_then(|host| host.trim_matches(['[', ']']).parse::<IpAddr>().ok());
        match literal {
            Some(address) if !self.own.rules.allows(address, url.scheme() == "https") => Err(OutboundError::Denied),
            _ => Ok(url),
        }
    }

    fn client(&self, is_tls: bool) -> Result<&Client, OutboundError> {
        let cell = if is_tls { &self.own.https } else { &self.own.http };
        if let Some(client) = cell.get() {
            return Ok(client);
        }
        let tls = if is_tls { trusted(self.own.ca.as_ref()) } else { with_roots(RootCertStore::empty()) };
        let mut tls = tls.map_err(|error| OutboundError::Failed(error.to_string()))?;
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let resolver = Arc::new(Resolver { rules: self.own.rules.clone(), is_tls });
        let builder = Client::builder().tls_backend_preconfigured(tls).no_proxy().dns_resolver(resolver);
        let builder = builder.user_agent(concat!("Stentor/", env!("CARGO_PKG_VERSION")));
        let client = builder.redirect(Policy::none()).connect_timeout(CONNECT_TIMEOUT).build()?;
        Ok(cell.get_or_init(|| client))
    }
}

fn trusted(ca: Option<&PathBuf>) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    add_authorities(&mut roots, ca.map(PathBuf::as_path))?;
    with_roots(roots)
}

/// Returns only the allowed addresses of a name, so a connection cannot go to another one.
struct Resolver {
    rules: Arc<Rules>,
    is_tls: bool,
}

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let (rules, is_tls) = (self.rules.clone(), self.is_tls);
        Box::pin(async move { Ok(Box::new(resolve(&rules, name.as_str(), is_tls).await?.into_iter()) as Addrs) })
    }
}

async fn resolve(rules: &Rules, name: &str, is_tls: bool) -> Result<Vec<SocketAddr>, OutboundError> {
    let found = lookup::addresses(name, &rules.lookups).await.map_err(OutboundError::Failed)?.into_iter();
    let is_named = rules.allows_name(name);
    let allowed: Vec<_> = found.filter(|address| is_named || rules.allows(address.ip(), is_tls)).collect();
    if allowed.is_empty() { Err(OutboundError::Denied) } else { Ok(allowed) }
}
