//! An HTTPS client for an orchestrator's API. It follows no redirects and bounds the size of responses.

use std::{error::Error, io, path::Path, time::Duration};

use reqwest::{Client, Method, StatusCode, redirect::Policy};
use rustls::{ClientConfig, RootCertStore};
use thiserror::Error;

use crate::tls::{self, TlsError};

/// From dialling to the last byte.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Why there is no answer.
#[derive(Debug, Error)]
pub enum FetchError {
    /// Nobody can be trusted.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The server cannot be reached, or does not speak HTTPS.
    #[error("{}", in_full(.0))]
    Http(#[from] reqwest::Error),
    /// The answer is longer than allowed.
    #[error("the answer has more than {0} bytes")]
    TooLong(usize),
}

impl FetchError {
    /// Whether another attempt cannot help: the server is not the one that it should be.
    pub fn is_stranger(&self) -> bool {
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
    causes(error).fold(error.to_string(), |told, cause| format!("{told}: {cause}"))
}

/// A client of such servers; cheap to clone.
#[derive(Debug, Clone)]
pub struct Https {
    client: Client,
    max_bytes: usize,
}

impl Https {
    /// Takes answers of at most so many bytes, within 10 s. `ca` has the authorities to trust; without it, those of this machine
    /// count.
    pub fn new(ca: Option<&Path>, max_bytes: usize) -> Result<Self, FetchError> {
        let client = Client::builder().tls_backend_preconfigured(trusting(ca)?);
        let client = client.https_only(true).redirect(Policy::none()).timeout(TIMEOUT).build()?;
        Ok(Self { client, max_bytes })
    }

    /// The status and the body that the server answers with.
    ///
    /// # Errors
    /// See [`FetchError`]. The call may have been carried out.
    pub async fn call(
        &self,
        (method, url): (Method, &str),
        headers: &[(&str, &str)],
        body: String,
    ) -> Result<(StatusCode, Vec<u8>), FetchError> {
        let request = self.client.request(method, url).body(body);
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let mut answer = request.send().await?;
        let mut said = Vec::new();
        while let Some(part) = answer.chunk().await? {
            if said.len() + part.len() > self.max_bytes {
                return Err(FetchError::TooLong(self.max_bytes));
            }
            said.extend_from_slice(&part);
        }
        Ok((answer.status(), said))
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

    use axum::{Router, http::header::LOCATION, routing::get};

    use super::*;
    use crate::{
        bind,
        grpc::{self, Routes},
        pki::Pki,
        tls::ServerTls,
    };

    #[tokio::test]
    async fn only_a_short_document_of_a_trusted_server_is_taken() {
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
        let get = async |scheme: &str, path: &str, ca: &Path, max_bytes| {
            let url = format!("{scheme}://localhost:{port}/{path}");
            Https::new(Some(ca), max_bytes).unwrap().call((Method::GET, &url), &[], String::new()).await
        };
        assert_eq!(get("https", "keys", &files.ca, 10).await.unwrap().1, b"a document");
        assert!(matches!(get("https", "keys", &files.ca, 9).await, Err(FetchError::TooLong(9))));
        assert!(matches!(get("https", "moved", &files.ca, 10).await, Ok((StatusCode::FOUND, _))));
        assert!(matches!(get("https", "gone", &files.ca, 10).await, Ok((StatusCode::NOT_FOUND, _))));
        assert!(matches!(get("http", "keys", &files.ca, 10).await, Err(FetchError::Http(_))));
        let stranger = Pki::create(elsewhere.path()).unwrap();
        let refused = get("https", "keys", stranger.ca_path(), 10).await.unwrap_err().to_string();
        assert!(refused.contains("certificate"), "{refused}");
        let url = format!("https://localhost:{port}/keys");
        let put = async |ca: &Path| {
            Https::new(Some(ca), 99).unwrap().call((Method::PUT, &url), &[("x", "y")], "z".into()).await
        };
        assert_eq!(put(&files.ca).await.unwrap(), (StatusCode::CONFLICT, b"PUT Some(\"y\") z".to_vec()));
        assert!(put(stranger.ca_path()).await.unwrap_err().is_stranger());
        server.abort();
        drop(server.await);
        assert!(!put(&files.ca).await.unwrap_err().is_stranger());
    }
}
