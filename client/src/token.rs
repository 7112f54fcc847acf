//! The source of a client's tokens: a fixed one, or a callback before each connection. Tokens are secrets and are never
//! logged.

use std::{pin::Pin, sync::Arc, time::Duration};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use tokio::time::timeout;

/// The timeout of the token callback. It is below the 10 s that a gateway waits for `Hello` on a new connection.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(8);

type Asked = Pin<Box<dyn Future<Output = Result<String, String>> + Send>>;

/// A fixed token or a callback.
#[derive(Clone)]
pub(crate) enum TokenSource {
    Fixed(Arc<str>),
    Asked(Arc<dyn Fn() -> Asked + Send + Sync>),
}

impl TokenSource {
    pub(crate) fn asked<F, T>(source: F) -> Self
    where
        F: Fn() -> T + Send + Sync + 'static,
        T: Future<Output = Result<String, String>> + Send + 'static,
    {
        Self::Asked(Arc::new(move || Box::pin(source())))
    }

    /// Whether an expired token can be replaced.
    pub(crate) fn gives_fresh_ones(&self) -> bool {
        matches!(self, Self::Asked(_))
    }

    /// The token for the next connection.
    pub(crate) async fn token(&self) -> Result<Arc<str>, String> {
        match self {
            Self::Fixed(token) => Ok(Arc::clone(token)),
            Self::Asked(source) => match timeout(TOKEN_TIMEOUT, source()).await {
                Ok(token) => Ok(token.map_err(|why| format!("no token: {why}"))?.into()),
                Err(_) => Err("no token came in time".into()),
            },
        }
    }
}

/// The claim `exp` of a JWT, in ms. The token is not verified.
pub(crate) fn expires_ms(token: &str) -> Option<u64> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let seconds = serde_json::from_slice::<serde_json::Value>(&claims).ok()?.get("exp")?.as_f64()?;
    Some((seconds as u64).saturating_mul(1_000))
}
