//! Checks the `Origin` header, which only browsers send. A page is allowed only if it is listed or served by the cluster,
//! because it acts with the rights of its visitor.

use std::{fmt, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    http::{
        HeaderMap, HeaderName, HeaderValue, Method, Request, Uri,
        header::{AUTHORIZATION, CONTENT_ENCODING, CONTENT_TYPE, HOST, ORIGIN},
    },
};
use stentor_proto::text::quoted;
use thiserror::Error;
use tonic::service::Routes;
use tower::ServiceExt;
use tower_http::cors::{AllowOrigin, CorsLayer};

use crate::{
    admission::{Refused, log_refusal},
    file_route, request_context,
};

/// How long a browser may remember what it was told.
const REMEMBERED: Duration = Duration::from_secs(2 * 3600);
/// Gateways that a page is told it may connect to: the list is a header, and proxies bound those.
const MAX_DESTINATIONS: usize = 100;
/// Schemes that no page has as its origin. Apps in a web view have their own, such as `capacitor` and `tauri`.
const NO_PAGES: [&str; 4] = ["ws", "wss", "ftp", "file"];

/// A text that is no origin: whoever wrote the configuration is at fault.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error(
    "`{0}` is no origin: write it as browsers do, as in `https://chat.example`, `http://localhost:3000` or `capacitor://localhost`"
)]
pub struct BadOrigin(String);

/// The origins of a configuration; cheap to clone.
#[derive(Clone, Default)]
pub struct Origins {
    listed: Arc<[HeaderValue]>,
    loopback: bool,
    /// Origins of the identity provider and of LiveKit, which the gateway's own pages may call.
    provider: Arc<[String]>,
    gateways: Option<Arc<dyn Fn() -> Vec<String> + Send + Sync>>,
}

impl fmt::Debug for Origins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Origins")
            .field("listed", &self.listed)
            .field("loopback", &self.loopback)
            .finish_non_exhaustive()
    }
}

impl Origins {
    /// Checks a list.
    pub fn new(origins: &[String]) -> Result<Self, BadOrigin> {
        let checked = origins.iter().map(|origin| {
            let uri = origin.parse::<Uri>().ok();
            // Only what is written back in the same way can equal what a browser sends.
            let same = uri.as_ref().and_then(|uri| {
                let scheme = uri.scheme_str().filter(|scheme| !NO_PAGES.contains(scheme))?;
                Some(format!("{scheme}://{}", uri.authority()?).to_lowercase())
            });
            let value = HeaderValue::from_str(origin).ok();
            value.filter(|_| same.as_ref() == Some(origin)).ok_or_else(|| BadOrigin(origin.clone()))
        });
        Ok(Self { listed: checked.collect::<Result<_, _>>()?, ..Self::default() })
    }

    /// With or without all pages of the browser's own machine, for development.
    #[must_use]
    pub fn with_loopback(self, loopback: bool) -> Self {
        Self { loopback, ..self }
    }

    /// Lets the gateway's own pages call these origins. It gives pages of these origins no right.
    #[must_use]
    pub fn with_provider(self, origins: Vec<String>) -> Self {
        Self { provider: origins.into(), ..self }
    }

    /// With the pages of the cluster's gateways, whose `host:port` the function tells.
    #[must_use]
    pub fn with_gateways(self, gateways: impl Fn() -> Vec<String> + Send + Sync + 'static) -> Self {
        Self { gateways: Some(Arc::new(gateways)), ..self }
    }

    /// Whether a request for `host` may come from where it does. One that says nothing is no page's. A refusal is logged.
    pub fn allow(&self, host: Option<&str>, headers: &HeaderMap) -> bool {
        let is_refused = |origin: &&HeaderValue| !self.listed.contains(origin) && !self.is_own(origin, host);
        let Some(origin) = headers.get_all(ORIGIN).iter().find(is_refused) else { return true };
        let (origin, host) = (quoted(origin.as_bytes()), quoted(host.unwrap_or_default()));
        let cause = format_args!("the origin {origin} is not in `origins`, and is not the request's host {host}");
        log_refusal(Refused::Origin, None, cause);
        false
    }

    fn is_own(&self, origin: &HeaderValue, host: Option<&str>) -> bool {
        match origin.to_str().ok().and_then(|origin| origin.split_once("://")) {
            Some(("http" | "https", page)) if self.loopback && is_loopback(page) => true,
            // Not by `http`: anybody on the way could have written that page.
            Some(("https", page)) => {
                let serves = |host: &str| host.strip_suffix(":443").unwrap_or(host).eq_ignore_ascii_case(page);
                host.is_some_and(serves) || self.gateways().any(|gateway| serves(&gateway))
            }
            _ => false,
        }
    }

    fn gateways(&self) -> impl Iterator<Item = String> {
        self.gateways.iter().flat_map(|tell| tell()).filter(|gateway| !gateway.is_empty())
    }

    /// Where the gateway's own pages may connect, as sources of a content security policy with a space before each. A
    /// policy has no way to name an IPv6 address.
    pub(crate) fn destinations(&self) -> String {
        let can_be_named = |host: &str| host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-:".contains(&byte));
        let gateways = self.gateways().filter(|host| can_be_named(host) && !(self.loopback && is_loopback(host)));
        let gateways = gateways.take(MAX_DESTINATIONS).map(|host| format!(" https://{host} wss://{host}"));
        let schemes = ["http", "https", "ws", "wss"].into_iter().filter(|_| self.loopback);
        let loopback = schemes.map(|scheme| format!(" {scheme}://127.0.0.1:* {scheme}://localhost:*"));
        loopback.chain(self.provider.iter().map(|origin| format!(" {origin}"))).chain(gateways).collect()
    }

    /// Lets pages of these origins read the answers of all routes. Routes that are added later are not concerned.
    pub fn govern(&self, routes: Routes) -> Routes {
        let origins = self.clone();
        let allowed = AllowOrigin::predicate(move |_, it| origins.allow(host(&it.uri, &it.headers), &it.headers));
        let connect =
            ["connect-protocol-version", "connect-timeout-ms", "connect-content-encoding", crate::token::DEVICE_HEADER]
                .map(HeaderName::from_static);
        let headers = [AUTHORIZATION, CONTENT_TYPE, CONTENT_ENCODING].into_iter().chain(connect);
        let headers = headers.chain(request_context::REQUEST_HEADERS.map(HeaderName::from_static));
        let cors = CorsLayer::new()
            .allow_origin(allowed)
            .allow_methods([Method::GET, Method::HEAD, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
            .allow_headers(headers.chain(file_route::REQUEST_HEADERS.map(HeaderName::from_static)).collect::<Vec<_>>())
            .expose_headers(file_route::RESPONSE_HEADERS.map(HeaderName::from_static))
            .max_age(REMEMBERED);
        let others = routes.prepare().into_axum_router();
        let pages = others.clone().layer(cors);
        // Nearly all calls are no page's, and need none of these headers.
        let choose = tower::service_fn(move |request: Request<Body>| {
            if request.headers().contains_key(ORIGIN) { &pages } else { &others }.clone().oneshot(request)
        });
        Routes::from(Router::new().fallback_service(choose))
    }
}

/// The `host:port` that a request is for, in any version of HTTP.
pub(crate) fn host<'a>(uri: &'a Uri, headers: &'a HeaderMap) -> Option<&'a str> {
    uri.authority().map(|authority| authority.as_str()).or_else(|| headers.get(HOST)?.to_str().ok())
}

/// Whether a host, with or without a port, means the caller's own machine whatever DNS says.
pub(crate) fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    ["127.0.0.1", "[::1]", "localhost"].iter().any(|own| own.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_browsers_send_is_an_origin() {
        let new = |origin: &str| Origins::new(&[origin.to_owned()]);
        for good in ["https://chat.example", "http://localhost:3000", "https://[::1]:8443", "capacitor://localhost"] {
            assert!(new(good).is_ok(), "{good}");
        }
        for bad in ["", "*", "chat.example", "https://chat.example/", "https://Chat.example", "ftp://x", "https://a/b"]
        {
            assert_eq!(new(bad).unwrap_err(), BadOrigin(bad.into()));
        }
        assert!(new("wss://chat.example").is_err() && new("Tauri://localhost").is_err());
        let app = new("tauri://localhost").unwrap();
        assert!(may(&app, "tauri://localhost", "g1") && !may(&app, "capacitor://localhost", "g1"));
    }

    fn may(origins: &Origins, origin: &str, host: &str) -> bool {
        origins.allow(Some(host), &[(ORIGIN, origin.parse().unwrap())].into_iter().collect())
    }

    #[test]
    fn the_pages_of_the_clusters_gateways_may() {
        let known = ["", "g2.example:443", "[2001:db8::1]:7443", "x; script-src *"];
        let origins = Origins::default().with_gateways(move || known.map(str::to_owned).to_vec());
        for good in ["https://g1.example:7443", "https://g2.example", "https://[2001:db8::1]:7443"] {
            assert!(may(&origins, good, "G1.example:7443"), "{good}");
        }
        for bad in ["http://g1.example:7443", "https://g1.example", "https://g2.example:1", "https://", "null"] {
            assert!(!may(&origins, bad, "g1.example:7443"), "{bad}");
        }
        assert_eq!(origins.destinations(), " https://g2.example:443 wss://g2.example:443");
    }

    #[test]
    fn pages_on_loopback_may_in_development_only() {
        let (development, production) = (Origins::default().with_loopback(true), Origins::default());
        for local in ["http://localhost:3000", "http://127.0.0.1:7444", "https://[::1]:1", "http://[::1]"] {
            assert!(may(&development, local, "g1") && !may(&production, local, "g1"), "{local}");
        }
        for bad in ["http://localhost.evil.example", "http://localhost:1@evil.example", "ftp://localhost", "null"] {
            assert!(!may(&development, bad, "g1"), "{bad}");
        }
        assert!(development.destinations().contains(" ws://127.0.0.1:*") && production.destinations().is_empty());
    }

    #[test]
    fn a_page_that_is_not_listed_may_not_and_what_is_no_page_may() {
        let origins = Origins::new(&["https://chat.example".to_owned()]).unwrap();
        let from = |origins: &[&'static str]| {
            origins.iter().map(|origin| (ORIGIN, HeaderValue::from_static(origin))).collect::<HeaderMap>()
        };
        assert!(origins.allow(None, &from(&[])) && origins.allow(None, &from(&["https://chat.example"])));
        assert!(!origins.allow(None, &from(&["https://evil.example"])) && !origins.allow(None, &from(&["null"])));
        assert!(!Origins::default().allow(None, &from(&["https://chat.example"])));
    }
}
