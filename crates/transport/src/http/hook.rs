//! An HTTP client for a service that the operator configures, such as a file scanner. It streams the request body, follows
//! no redirects and bounds the size of responses.

use std::{io, path::Path, time::Duration};

use bytes::Bytes;
use futures_util::Stream;
use reqwest::{Body, Client, Url, header::CONTENT_LENGTH, redirect::Policy};
use rustls::RootCertStore;
use thiserror::Error;

use super::fetch::{FetchError, trusting, with_roots};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The rest of a longer response is not read.
const MAX_RESPONSE_BYTES: usize = 1024;

/// Why a hook cannot be set up.
#[derive(Debug, Error)]
pub enum BadHook {
    /// The address is invalid. It is not quoted, since it can hold a password.
    #[error("the address is not an http or https URL")]
    Url,
    /// TLS cannot be set up.
    #[error(transparent)]
    Client(#[from] FetchError),
}

/// The client of one URL; cheap to clone.
#[derive(Clone)]
pub struct Hook {
    client: Client,
    url: Url,
}

impl Hook {
    /// `ca` has the authorities to trust; without it, those of this machine count. `timeout` covers a whole request.
    pub fn new(url: &str, ca: Option<&Path>, timeout: Duration) -> Result<Self, BadHook> {
        let url = Url::parse(url).map_err(|_| BadHook::Url)?;
        let tls = match url.scheme() {
            "https" => trusting(ca),
            "http" => with_roots(RootCertStore::empty()),
            _ => return Err(BadHook::Url),
        };
        let client = Client::builder().tls_backend_preconfigured(tls.map_err(FetchError::from)?).no_proxy();
        let client = client.redirect(Policy::none()).connect_timeout(CONNECT_TIMEOUT).timeout(timeout);
        Ok(Self { client: client.build().map_err(FetchError::from)?, url })
    }

    /// Posts a body of `length` bytes. Returns the status and the first KiB of the response.
    pub async fn post(
        &self,
        headers: &[(&str, &str)],
        length: u64,
        body: impl Stream<Item = io::Result<Bytes>> + Send + 'static,
    ) -> Result<(u16, Vec<u8>), FetchError> {
        let request = self.client.post(self.url.clone()).header(CONTENT_LENGTH, length).body(Body::wrap_stream(body));
        let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, value.as_bytes()));
        let mut response = request.send().await.map_err(reqwest::Error::without_url)?;
        let mut start = Vec::new();
        // The status is the result, also if the body breaks off.
        while start.len() < MAX_RESPONSE_BYTES
            && let Ok(Some(chunk)) = response.chunk().await
        {
            start.extend(chunk.iter().take(MAX_RESPONSE_BYTES - start.len()));
        }
        Ok((response.status().as_u16(), start))
    }
}
