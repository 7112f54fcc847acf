//! The settings of the egress proxy, and which destinations use it.

use std::fmt;

use http::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use serde::{Deserialize, Serialize};

use super::{OutboundConfig, Url};

/// The URL of an HTTP proxy. It can hold a password, so neither `Debug` nor an error shows it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct ProxyUrl(String);

impl TryFrom<String> for ProxyUrl {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let is_valid = |url: &Url| {
            let is_origin = url.path() == "/" && url.query().is_none() && url.fragment().is_none();
            // The matcher ignores a proxy that is no `Uri`, and requests would bypass it.
            matches!(url.scheme(), "http" | "https") && is_origin && url.as_str().parse::<Uri>().is_ok()
        };
        let url = Url::parse(&text).ok().filter(is_valid);
        url.map(|url| Self(url.into()))
            .ok_or("a proxy is an http or https URL without a path, such as http://proxy:3128")
    }
}

impl fmt::Debug for ProxyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProxyUrl(..)")
    }
}

pub(super) struct Proxy {
    matcher: Matcher,
    /// The proxy gets names instead of checked addresses.
    pub(super) resolves: bool,
}

impl Proxy {
    pub(super) fn configured(config: &OutboundConfig) -> Option<Self> {
        let matcher = Matcher::builder().https(config.proxy.clone()?.0).no(config.no_proxy.join(",")).build_lossy();
        Some(Self { matcher, resolves: config.proxy_resolves })
    }

    /// From `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    pub(super) fn from_environment() -> Self {
        Self { matcher: Matcher::from_env(), resolves: true }
    }

    /// Plain HTTP stays in the operator's network, and never uses the proxy.
    pub(super) fn intercept(&self, destination: &Uri) -> Option<Intercept> {
        self.matcher.intercept(destination).filter(|_| destination.scheme_str() == Some("https"))
    }
}
