//! `/sign-in/token` and `/sign-in/revoke`: passes the pages' requests on to the provider, and adds the client secret.
//!
//! Anybody can call them. So a request is rebuilt from known fields, and only for grants that need a user's code or token:
//! `client_credentials` would yield a token of the client itself.

use std::{
    collections::BTreeMap,
    fs::File,
    hash::{BuildHasher, RandomState},
    io::Read,
    path::Path,
    sync::Arc,
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use http::{Method, Request, StatusCode};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Map, Value, json};
use stentor_flow::rate::{Bucket, Rate};
use stentor_queue::{Owner, QueueLimits, WorkQueue};
use stentor_transport::{
    admission::subscriber,
    grpc::Routes,
    jwks::Discovered,
    outbound::{self, Outbound},
    prefix_route::{self, Prefix, RequestBody},
};
use tokio::time::{Instant, timeout};
use tonic::transport::server::TcpConnectInfo;

use super::Oidc;
use crate::{ConfigError, core::Core};

const MAX_REQUEST_BYTES: usize = 16 * 1024;
const MAX_RESPONSE_BYTES: usize = 256 * 1024;
const MAX_SECRET_BYTES: usize = 4096;
/// A page waits for 12 s.
const TIMEOUT: Duration = Duration::from_secs(10);
const QUEUE_TIMEOUT: Duration = Duration::from_secs(2);
const METADATA_LIFETIME: Duration = Duration::from_secs(600);
const LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Requests to the provider, by client address. Behind an HTTP proxy, all clients have the same one.
const REQUESTS: QueueLimits =
    QueueLimits { capacity: 64, per_app: 64, per_user: 32, waiting: 512, waiting_per_user: 256 };
/// By client address.
const RATE: Rate = Rate { per_s: 50, burst: 500 };
/// Invented tokens spend the client's quota at the provider. A revocation succeeds with them too.
const COST_WITHOUT_GRANT: u64 = 25;
const RATE_BUCKETS: usize = 4_096;
const RESPONSE_FIELDS: [&str; 8] =
    ["access_token", "token_type", "expires_in", "refresh_token", "id_token", "scope", "error", "error_description"];

type Form = BTreeMap<String, String>;

#[derive(Debug, PartialEq, Eq)]
enum Failure {
    /// An OAuth error code and its description.
    Refused(&'static str, String),
    Busy,
    /// The text is for the log. Pages keep their session and retry.
    Provider(String),
}

#[derive(Deserialize)]
struct Metadata {
    issuer: String,
    token_endpoint: String,
    revocation_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// Addresses are hashed to a fixed number of buckets, which bounds the memory.
struct RateLimit {
    buckets: Mutex<Vec<Bucket>>,
    hasher: RandomState,
    began: Instant,
}

impl RateLimit {
    fn new() -> Self {
        Self {
            buckets: Mutex::new(vec![Bucket::FULL; RATE_BUCKETS]),
            hasher: RandomState::new(),
            began: Instant::now(),
        }
    }

    fn take(&self, owner: &Owner) -> bool {
        self.with_bucket(owner, |bucket, now_ms| bucket.take(RATE, 1, now_ms))
    }

    fn penalize(&self, owner: &Owner) {
        self.with_bucket(owner, |bucket, now_ms| bucket.spend(RATE, COST_WITHOUT_GRANT - 1, now_ms));
    }

    fn with_bucket<T>(&self, owner: &Owner, change: impl FnOnce(&mut Bucket, u64) -> T) -> T {
        let index = self.hasher.hash_one(owner) as usize % RATE_BUCKETS;
        change(&mut self.buckets.lock()[index], self.began.elapsed().as_millis() as u64)
    }
}

struct Relay {
    config: Oidc,
    /// By client id.
    secrets: BTreeMap<String, String>,
    client: Outbound,
    queue: WorkQueue,
    rate: RateLimit,
    metadata: Mutex<Option<(Instant, Arc<Metadata>)>>,
    logged_at: Mutex<Option<Instant>>,
}

/// Adds the routes if a client has a secret.
pub(crate) fn beside(routes: Routes, core: Arc<Core>) -> Result<Routes, ConfigError> {
    let Some(config) = core.config.pages.oidc.clone().filter(|it| !it.secret_files().is_empty()) else {
        return Ok(routes);
    };
    let mut secrets = BTreeMap::new();
    for (client_id, file) in config.secret_files() {
        secrets.insert(client_id.to_owned(), read_secret(file)?);
    }
    let client = Outbound::for_identity_provider(&core.config.outbound, None);
    let queue = WorkQueue::new("sign-ins", REQUESTS);
    let relay = Arc::new(Relay {
        config,
        secrets,
        client,
        queue,
        rate: RateLimit::new(),
        metadata: Mutex::default(),
        logged_at: Mutex::default(),
    });
    Ok(prefix_route::beside(routes, Prefix::SignIn, move |request| {
        let (relay, core) = (relay.clone(), core.clone());
        Box::pin(async move {
            let (status, body) = relay.serve(&core, request).await.unwrap_or_else(|failure| relay.report(failure));
            prefix_route::response(status, "application/json", body.to_string())
        })
    }))
}

fn read_secret(path: &Path) -> Result<String, ConfigError> {
    let mut text = String::new();
    let problem =
        match File::open(path).and_then(|file| file.take(MAX_SECRET_BYTES as u64 + 1).read_to_string(&mut text)) {
            Ok(bytes) if bytes <= MAX_SECRET_BYTES && !text.trim().is_empty() => return Ok(text.trim().to_owned()),
            Ok(_) => format!("it must have 1 to {MAX_SECRET_BYTES} bytes"),
            Err(error) => error.to_string(),
        };
    Err(ConfigError::Contradiction(format!("`pages.oidc`: the client secret {}: {problem}", path.display())))
}

impl Relay {
    async fn serve(&self, core: &Core, request: Request<RequestBody>) -> Result<(StatusCode, Value), Failure> {
        let (head, body) = request.into_parts();
        let is_revocation = match Prefix::SignIn.rest(head.uri.path()) {
            path @ ("token" | "revoke") if head.method == Method::POST => path == "revoke",
            _ => return Err(invalid("a request is a POST to /sign-in/token or /sign-in/revoke")),
        };
        let body = body.whole(MAX_REQUEST_BYTES, core.services().memory.of_anonymous(&head.extensions)).await;
        let body =
            body.map_err(|it| if it.reason == "BODY_TOO_LARGE" { invalid(it.message) } else { Failure::Busy })?;
        let form: Form = form_urlencoded::parse(&body).into_owned().collect();
        let Some((client_id, secret)) = form.get("client_id").and_then(|id| self.secrets.get_key_value(id)) else {
            return Err(Failure::Refused("invalid_client", "the gateway has no secret for this `client_id`".into()));
        };
        let fields = forwarded_fields(&self.config, is_revocation, &form)?;
        let from = head.extensions.get::<TcpConnectInfo>().and_then(TcpConnectInfo::remote_addr);
        let owner = Owner::new("", &from.map(|it| subscriber(it.ip()).to_string()).unwrap_or_default());
        let _permit = self.queue.acquire_within(&owner, 1, QUEUE_TIMEOUT).await.map_err(|_| Failure::Busy)?;
        if !self.rate.take(&owner) {
            return Err(Failure::Busy);
        }
        let exchange = async {
            let request = self.metadata().await?.request(is_revocation, fields, client_id, secret)?;
            self.client.send(request).await.map_err(|error| Failure::Provider(error.to_string()))
        };
        let response = timeout(TIMEOUT, exchange)
            .await
            .map_err(|_| Failure::Provider("no response within the timeout".into()))??;
        if is_revocation || matches!(response.status, 400 | 401 | 403) {
            self.rate.penalize(&owner);
        }
        if is_revocation && response.is_success() {
            return Ok((StatusCode::OK, json!({})));
        }
        for_page(response.status, &response.body, client_id, secret)
    }

    async fn metadata(&self) -> Result<Arc<Metadata>, Failure> {
        let cached = self.metadata.lock().clone();
        match cached {
            Some((at, metadata)) if at.elapsed() < METADATA_LIFETIME => Ok(metadata),
            Some((_, stale)) => {
                // Other requests go on with this copy, also if the refresh fails.
                *self.metadata.lock() = Some((Instant::now(), stale.clone()));
                Ok(self.discover().await.unwrap_or(stale))
            }
            None => self.discover().await,
        }
    }

    async fn discover(&self) -> Result<Arc<Metadata>, Failure> {
        let document = self.client.document(&Discovered::url(&self.config.issuer), MAX_RESPONSE_BYTES).await;
        let document = document.map_err(|error| Failure::Provider(format!("discovery: {error}")))?;
        let is_ours = |it: &Metadata| it.issuer.trim_end_matches('/') == self.config.issuer.trim_end_matches('/');
        let Some(metadata) = serde_json::from_slice::<Metadata>(&document).ok().filter(is_ours).map(Arc::new) else {
            return Err(Failure::Provider("discovery: no OpenID configuration of this issuer".into()));
        };
        *self.metadata.lock() = Some((Instant::now(), metadata.clone()));
        Ok(metadata)
    }

    fn report(&self, failure: Failure) -> (StatusCode, Value) {
        let status = match failure {
            Failure::Refused(code, text) => {
                return (StatusCode::BAD_REQUEST, json!({ "error": code, "error_description": text }));
            }
            Failure::Busy => StatusCode::TOO_MANY_REQUESTS,
            Failure::Provider(problem) => {
                let mut logged_at = self.logged_at.lock();
                if logged_at.is_none_or(|at| at.elapsed() >= LOG_INTERVAL) {
                    *logged_at = Some(Instant::now());
                    tracing::warn!(event = "identity_provider_failed", problem, "people cannot sign in");
                }
                StatusCode::BAD_GATEWAY
            }
        };
        (status, json!({ "error": "temporarily_unavailable" }))
    }
}

impl Metadata {
    fn request(
        &self,
        is_revocation: bool,
        mut body: String,
        id: &str,
        secret: &str,
    ) -> Result<outbound::Request, Failure> {
        let url = if is_revocation { self.revocation_endpoint.as_ref() } else { Some(&self.token_endpoint) };
        let url = url.ok_or_else(|| invalid("the provider has no revocation endpoint"))?;
        // Only a gateway in development accepts an issuer without TLS.
        if !url.starts_with("https://") && !self.issuer.starts_with("http://") {
            return Err(Failure::Provider("its endpoint is not https".into()));
        }
        let mut headers = vec![
            ("content-type", "application/x-www-form-urlencoded".to_owned()),
            ("accept", "application/json".to_owned()),
        ];
        let methods = self.token_endpoint_auth_methods_supported.as_ref();
        if methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic")) {
            headers.push(("authorization", format!("Basic {}", basic_credentials(id, secret))));
        } else {
            body = format!("{body}&client_id={}&client_secret={}", encoded(id), encoded(secret));
        }
        // A provider revokes the grant when it gets a code or a rotated refresh token twice.
        Ok(outbound::Request {
            may_repeat: is_revocation,
            max_response_bytes: MAX_RESPONSE_BYTES,
            ..outbound::Request::post(url, headers, body)
        })
    }
}

fn invalid(text: impl Into<String>) -> Failure {
    Failure::Refused("invalid_request", text.into())
}

fn encoded(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// RFC 6749, section 2.3.1.
fn basic_credentials(id: &str, secret: &str) -> String {
    BASE64_STANDARD.encode(format!("{}:{}", encoded(id), encoded(secret)))
}

/// The form that the provider gets, without the client's credentials.
fn forwarded_fields(config: &Oidc, is_revocation: bool, form: &Form) -> Result<String, Failure> {
    let has_hint = form.get("token_type_hint").is_some_and(|hint| !hint.is_empty());
    let names: &[&str] = match form.get("grant_type").map(String::as_str) {
        _ if is_revocation && has_hint => &["token", "token_type_hint"],
        _ if is_revocation => &["token"],
        Some("authorization_code") => &["grant_type", "code", "code_verifier", "redirect_uri"],
        Some("refresh_token") => &["grant_type", "refresh_token"],
        _ => {
            return Err(Failure::Refused(
                "unsupported_grant_type",
                "`grant_type` must be authorization_code or refresh_token".into(),
            ));
        }
    };
    let mut fields = form_urlencoded::Serializer::new(String::new());
    for &name in names {
        let value = form.get(name).filter(|value| !value.is_empty());
        fields.append_pair(name, value.ok_or_else(|| invalid(format!("`{name}` is missing")))?);
    }
    for resource in config.parameters.iter().filter_map(|it| it.strip_prefix("resource=")).filter(|_| !is_revocation) {
        fields.append_pair("resource", resource);
    }
    Ok(fields.finish())
}

/// The part of the provider's response that a page may see.
fn for_page(status: u16, body: &[u8], id: &str, secret: &str) -> Result<(StatusCode, Value), Failure> {
    let mut fields: Map<String, Value> = serde_json::from_slice(body).unwrap_or_default();
    // An error can quote the request.
    let spellings = [secret.to_owned(), encoded(secret), basic_credentials(id, secret)];
    let is_safe =
        |value: &Value| value.as_str().is_some_and(|text| !spellings.iter().any(|it| text.contains(it.as_str())));
    fields.retain(|name, value| {
        RESPONSE_FIELDS.contains(&name.as_str()) && (!name.starts_with("error") || is_safe(value))
    });
    let status = match (status, fields.get("error").and_then(Value::as_str)) {
        (429, _) => return Err(Failure::Busy),
        (400..500, Some("invalid_grant")) => StatusCode::BAD_REQUEST,
        (401, _) | (_, Some("invalid_client")) => {
            return Err(Failure::Provider(format!("it refuses the secret of the client {id}")));
        }
        (200, None) if !fields.is_empty() => StatusCode::OK,
        (400..500, Some(_)) => StatusCode::BAD_REQUEST,
        _ => return Err(Failure::Provider(format!("an unusable response with status {status}"))),
    };
    Ok((status, Value::Object(fields)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_grants_and_fields_of_the_pages_are_forwarded() {
        let config = Oidc { parameters: vec!["resource=urn:a".into(), "prompt=consent".into()], ..Oidc::default() };
        let forward = |is_revocation: bool, text: &str| {
            forwarded_fields(&config, is_revocation, &form_urlencoded::parse(text.as_bytes()).into_owned().collect())
        };
        let wider = "grant_type=password&grant_type=refresh_token&refresh_token=a%26b&scope=admin&resource=other";
        assert_eq!(forward(false, wider).unwrap(), "grant_type=refresh_token&refresh_token=a%26b&resource=urn%3Aa");
        assert_eq!(forward(true, "token=a&token_type_hint=b&grant_type=c").unwrap(), "token=a&token_type_hint=b");
        assert_eq!(forward(true, "token=a").unwrap(), "token=a");
        let without_pkce = "grant_type=authorization_code&code=a&redirect_uri=b&code_verifier=";
        assert_eq!(forward(false, without_pkce), Err(invalid("`code_verifier` is missing")));
        for text in ["", "%ff=%", "grant_type=client_credentials", "grant_type=password&username=a&password=b"] {
            assert!(matches!(forward(false, text), Err(Failure::Refused("unsupported_grant_type", _))), "{text}");
        }
    }

    #[test]
    fn the_secret_travels_by_a_supported_method_and_only_by_tls() {
        let request = |endpoint: &str, methods: Value| {
            let document = json!({ "issuer": "https://id.test", "token_endpoint": endpoint, "token_endpoint_auth_methods_supported": methods });
            serde_json::from_value::<Metadata>(document).unwrap().request(false, "a=b".into(), "chat", "s+:")
        };
        let basic = request("https://id.test/token", Value::Null).unwrap();
        assert_eq!(basic.headers[2].1, format!("Basic {}", BASE64_STANDARD.encode("chat:s%2B%3A")));
        assert!(!basic.may_repeat);
        let post = request("https://id.test/token", json!(["client_secret_post"])).unwrap();
        assert_eq!((post.headers.len(), &post.body[..]), (2, &b"a=b&client_id=chat&client_secret=s%2B%3A"[..]));
        assert!(request("http://id.test/token", Value::Null).is_err());
    }

    #[test]
    fn a_page_never_sees_the_secret_and_keeps_its_session_if_the_secret_is_wrong() {
        let page = |status: u16, body: Value| for_page(status, body.to_string().as_bytes(), "chat", "s+:");
        for quoted in ["s+:".to_owned(), encoded("s+:"), basic_credentials("chat", "s+:")] {
            let echo =
                json!({ "error": "invalid_grant", "error_description": format!("got {quoted}"), "debug": quoted });
            assert_eq!(page(400, echo), Ok((StatusCode::BAD_REQUEST, json!({ "error": "invalid_grant" }))));
        }
        for (status, body) in [(400, json!({ "error": "invalid_client" })), (401, json!({})), (200, json!("<html>"))] {
            assert!(matches!(page(status, body), Err(Failure::Provider(_))), "{status}");
        }
    }
}
