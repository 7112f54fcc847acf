//! The HTTP client for one server that the operator names: a file scanner, the Kubernetes API, or a node's probes. It can
//! stream a request's body, follows no redirects and bounds the size of responses. It has no address rules, so a URL from a
//! tenant or a user must go through [`outbound`](crate::outbound).

use std::{error::Error, io, path::Path, time::Duration};

pub use reqwest::{Body, Method};
use reqwest::{Url, redirect::Policy};
use rustls::{ClientConfig, RootCertStore};
use thiserror::Error;
use tokio::time::Instant;

use crate::{
    outbound::Response,
    tls::{self, TlsError},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Why a client cannot be set up, or has no response. No text quotes the URL, which can hold a password.
#[derive(Debug, Error)]
pub enum ClientError {
    /// The address is invalid.
    #[error("the address is not an http or https URL")]
    Url,
    /// Nobody can be trusted.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The server cannot be reached, or has not responded in time.
    #[error("{}", in_full(.0))]
    Http(reqwest::Error),
}

impl From<reqwest::Error> for ClientError {
    fn from(error: reqwest::Error) -> Self {
        Self::Http(error.without_url())
    }
}

impl ClientError {
    /// Whether another attempt cannot help, as when the server's certificate is not trusted.
    pub fn is_permanent(&self) -> bool {
        let Self::Http(error) = self else { return true };
        causes(error).any(is_distrust)
    }
}

/// Errors of certificates are wrapped in others that do not name them as their source.
fn is_distrust(error: &(dyn Error + 'static)) -> bool {
    matches!(error.downcast_ref(), Some(rustls::Error::InvalidCertificate(_)))
        || error.downcast_ref().and_then(io::Error::get_ref).is_some_and(|inner| is_distrust(inner))
}

fn causes(error: &reqwest::Error) -> impl Iterator<Item = &(dyn Error + 'static)> {
    std::iter::successors(error.source(), |&cause| cause.source())
}

/// The error's own words leave out what is behind it.
fn in_full(error: &reqwest::Error) -> String {
    causes(error).fold(error.to_string(), |text, cause| format!("{text}: {cause}"))
}

/// The settings of a [`Client`].
#[derive(Debug, Clone, Copy)]
pub struct Options<'a> {
    /// The authorities to trust; without it, those of this machine count.
    pub ca: Option<&'a Path>,
    /// From dialling to the last byte of the response.
    pub timeout: Duration,
    /// The rest of a longer response is not read.
    pub max_response_bytes: usize,
    /// Whether it follows `HTTPS_PROXY` and the related variables.
    pub uses_proxy: bool,
}

/// The client of one server; cheap to clone.
#[derive(Clone)]
pub struct Client {
    client: reqwest::Client,
    url: Url,
    timeout: Duration,
    max_response_bytes: usize,
}

impl Client {
    /// It connects with the first request.
    pub fn new(url: &str, options: Options<'_>) -> Result<Self, ClientError> {
        let Options { ca, timeout, max_response_bytes, uses_proxy } = options;
        let url = Url::parse(url).map_err(|_| ClientError::Url)?;
        let tls = match url.scheme() {
            "https" => trusting(ca)?,
            "http" => with_roots(RootCertStore::empty())?,
            _ => return Err(ClientError::Url),
        };
        let builder = reqwest::Client::builder().tls_backend_preconfigured(tls).redirect(Policy::none());
        let builder = if uses_proxy { builder } else { builder.no_proxy() };
        let client = builder.connect_timeout(CONNECT_TIMEOUT).timeout(timeout).build()?;
        Ok(Self { client, url, timeout, max_response_bytes })
    }

    /// Sends a request to a path of the server, or with an empty one to the client's URL.
    ///
    /// # Errors
    /// The request may have been carried out.
    pub async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: impl Into<Body>,
    ) -> Result<Response, ClientError> {
        let (url, deadline) = (self.url.join(path).map_err(|_| ClientError::Url)?, Instant::now() + self.timeout);
        let request = self.client.request(method, url).body(body);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let response: http::Response<Body> = request.send().await?.into();
        Ok(Response::read(response, deadline, self.max_response_bytes).await)
    }
}

pub(super) fn add_authorities(roots: &mut RootCertStore, ca: Option<&Path>) -> Result<(), TlsError> {
    let Some(ca) = ca else { return Ok(()) };
    let add = |authority| roots.add(authority).map_err(|source| TlsError::Unusable { path: ca.to_owned(), source });
    tls::certificates(ca)?.into_iter().try_for_each(add)
}

pub(crate) fn trusting(ca: Option<&Path>) -> Result<ClientConfig, TlsError> {
    let mut roots = RootCertStore::empty();
    match ca {
        None => drop(roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs)),
        Some(_) => add_authorities(&mut roots, ca)?,
    }
    if roots.is_empty() {
        return Err(TlsError::NoAuthority);
    }
    with_roots(roots)
}

pub(crate) fn with_roots(roots: RootCertStore) -> Result<ClientConfig, TlsError> {
    let builder = ClientConfig::builder_with_provider(tls::provider()).with_safe_default_protocol_versions();
    Ok(builder.map_err(TlsError::Provider)?.with_root_certificates(roots).with_no_client_auth())
}

#[cfg(test)]
mod tests {
    use std::{future::pending, net::Ipv4Addr};

    use axum::{
        Router,
        http::{StatusCode, header::LOCATION},
        routing::get,
    };

    use super::*;
    use crate::{
        bind,
        grpc::{self, Routes},
        pki::Pki,
        tls::ServerTls,
    };

    #[tokio::test]
    async fn only_a_trusted_server_is_asked_and_its_response_is_bounded() {
        let (dir, elsewhere) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let files = Pki::create(dir.path()).unwrap().issue("keys", dir.path()).unwrap();
        let listener = bind::tcp((Ipv4Addr::LOCALHOST, 0).into()).unwrap();
        let port = listener.local_addr().unwrap().port();
        let moved = || async { (StatusCode::FOUND, [(LOCATION, "/keys")]) };
        let echo = |method: axum::http::Method, headers: axum::http::HeaderMap, body: String| async move {
            (StatusCode::CONFLICT, format!("{method} {:?} {body}", headers.get("x")))
        };
        let router = Router::new().route("/keys", get(|| async { "a document" }).put(echo)).route("/moved", get(moved));
        let routes = Routes::from(router);
        let server = tokio::spawn(grpc::serve(listener, &ServerTls::api(&files).unwrap(), routes, pending()));
        let client = |ca: &Path, max_response_bytes| {
            let options =
                Options { ca: Some(ca), timeout: Duration::from_secs(20), max_response_bytes, uses_proxy: false };
            Client::new(&format!("https://ann:secret@localhost:{port}/keys"), options).unwrap()
        };
        let get = async |path: &str, max_bytes| {
            let response = client(&files.ca, max_bytes).send(Method::GET, path, &[], "").await.unwrap();
            (response.status, response.body, response.is_truncated)
        };
        assert_eq!(get("", 10).await, (200, b"a document".to_vec(), false));
        assert_eq!(get("/keys", 9).await, (200, b"a documen".to_vec(), true));
        assert_eq!([get("/moved", 10).await.0, get("/gone", 10).await.0], [302, 404]);
        let put = async |ca: &Path| client(ca, 99).send(Method::PUT, "", &[("x", "y")], "z").await;
        let echoed = put(&files.ca).await.unwrap();
        assert_eq!((echoed.status, echoed.body), (409, b"PUT Some(\"y\") z".to_vec()));
        let stranger = Pki::create(elsewhere.path()).unwrap();
        let refused = put(stranger.ca_path()).await.unwrap_err();
        let text = refused.to_string();
        assert!(refused.is_permanent() && text.contains("certificate") && !text.contains("secret"), "{text}");
        server.abort();
        drop(server.await);
        assert!(!put(&files.ca).await.unwrap_err().is_permanent());
    }
}
