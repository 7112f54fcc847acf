//! Serves the web assets that are embedded in the binary. Their content security policy lets a page load only these files
//! and connect only to gateways, the identity provider and LiveKit.

use std::{
    future::ready,
    io::Write,
    sync::{Arc, OnceLock},
};

use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, Redirect, Response},
    routing::get,
};
use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use tonic::service::Routes;
use twox_hash::XxHash3_64;

use crate::origins::Origins;

/// Up to the places that a page may connect to besides its own.
const POLICY: &str = "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; style-src 'self'; \
    img-src 'self' data: blob:; media-src 'self' blob:; worker-src 'self'; manifest-src 'self'; base-uri 'none'; \
    form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; connect-src 'self'";

/// The chat alone has frames, for mini-apps. It is loaded before its app is known, so `Bots/LaunchMiniApp` checks their origins.
const CHAT_PAGE: &str = "/chat/index.html";
const FRAMES: &str = "; frame-src https: http://127.0.0.1:* http://localhost:*";

/// Only the page itself may capture sound and pictures, and no frame in it.
const PERMISSIONS: &str = "camera=(self), microphone=(self), display-capture=(self)";

/// A file. One that is called `index.html` is also its folder's page.
#[derive(Debug, Clone, Copy)]
pub struct File {
    /// Where it is served; its ending tells what it is.
    pub path: &'static str,
    /// What it holds.
    pub bytes: &'static [u8],
    /// Pages of any origin may import it.
    pub is_for_anybody: bool,
}

/// Adds `files` to `routes`. Who asks for `/` is sent to `home`.
pub fn beside(routes: Routes, files: &[File], home: Option<&'static str>, origins: &Origins) -> Routes {
    // Not for good: browsers would remember it for whatever listens at this port next.
    // Relative, since a proxy may put a prefix before the path. All folders are at the top.
    let lead_to = |path: &'static str| get(move || ready(Redirect::temporary(path.trim_start_matches('/'))));
    let mut router = routes.into_axum_router();
    for &file in files {
        let served = Arc::new(Served { file, origins: origins.clone(), tag: OnceLock::new(), gzip: OnceLock::new() });
        let answer = get(move |asked: HeaderMap| ready(served.answer(&asked)));
        if let Some(folder) = file.path.strip_suffix("index.html") {
            router = router.route(folder, answer.clone()).route(folder.trim_end_matches('/'), lead_to(folder));
        }
        router = router.route(file.path, answer);
    }
    if let Some(home) = home {
        router = router.route("/", lead_to(home));
    }
    Routes::from(router)
}

/// Adds a JSON document that tells the pages of the gateway's configuration.
pub fn with_document(routes: Routes, path: &'static str, document: &impl serde::Serialize) -> Routes {
    let body = serde_json::to_string(document).unwrap_or_default();
    let head = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-store")];
    Routes::from(routes.into_axum_router().route(path, get(move || ready((head.clone(), body.clone())))))
}

/// Adds a path whose response makes the browser empty its HTTP cache of this origin.
pub fn with_cache_clearing(routes: Routes, path: &'static str) -> Routes {
    let clear = || ready(([("clear-site-data", "\"cache\""), ("cache-control", "no-store")], StatusCode::NO_CONTENT));
    Routes::from(routes.into_axum_router().route(path, get(clear)))
}

/// A file, and what is made of it when the first one asks.
struct Served {
    file: File,
    origins: Origins,
    tag: OnceLock<String>,
    gzip: OnceLock<Option<Bytes>>,
}

impl Served {
    fn answer(&self, asked: &HeaderMap) -> Response {
        let File { path, bytes, is_for_anybody } = self.file;
        let tag = self.tag.get_or_init(|| format!("\"{:016x}\"", XxHash3_64::oneshot(bytes)));
        let frames = if path == CHAT_PAGE { FRAMES } else { "" };
        // Also with "not modified": the policy changes with the cluster's gateways.
        let mut answer = Response::builder()
            .header(header::CONTENT_SECURITY_POLICY, format!("{POLICY}{}{frames}", self.origins.destinations()))
            .header("permissions-policy", PERMISSIONS)
            // Weak, since it stands for both encodings.
            .header(header::ETAG, format!("W/{tag}"))
            .header(header::CACHE_CONTROL, "no-cache")
            .header(header::VARY, "accept-encoding")
            .header(header::X_CONTENT_TYPE_OPTIONS, "nosniff")
            .header(header::REFERRER_POLICY, "no-referrer");
        if is_for_anybody {
            answer = answer.header(header::ACCESS_CONTROL_ALLOW_ORIGIN, "*");
        }
        let is_known = listed(asked, header::IF_NONE_MATCH).any(|it| it == "*" || it.trim_start_matches("W/") == tag);
        let answer = if is_known {
            answer.status(StatusCode::NOT_MODIFIED).body(Body::empty())
        } else {
            let answer = answer.header(header::CONTENT_TYPE, media_type(path));
            match takes_gzip(asked).then(|| self.gzip.get_or_init(|| gzip(bytes))) {
                Some(Some(packed)) => answer.header(header::CONTENT_ENCODING, "gzip").body(packed.clone().into()),
                _ => answer.body(bytes.into()),
            }
        };
        answer.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
    }
}

/// The items of a header that is a list.
fn listed(headers: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let lines = headers.get_all(name).into_iter().filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

fn takes_gzip(asked: &HeaderMap) -> bool {
    listed(asked, header::ACCEPT_ENCODING).any(|item| {
        let (name, weight) = item.split_once(';').unwrap_or((item, "q=1"));
        let weight = weight.split_once('=').and_then(|(_, weight)| weight.trim().parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_some_and(|weight| weight > 0.0)
    })
}

fn gzip(bytes: &[u8]) -> Option<Bytes> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(bytes).and_then(|()| encoder.finish()).ok().map(Bytes::from)
}

fn media_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("wasm") => "application/wasm",
        Some("png") => "image/png",
        Some("webmanifest") => "application/manifest+json",
        Some("svg") => "image/svg+xml",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use axum::http::{Request, response::Parts};
    use http_body_util::BodyExt;
    use tower::ServiceExt;

    use super::*;

    const PAGE: File = File { path: "/chat/index.html", bytes: b"<p>hello</p>", is_for_anybody: false };
    const SCRIPT: File = File { path: "/sdk.js", bytes: b"export {}", is_for_anybody: true };

    async fn ask(method: &str, path: &str, headers: &[(&str, &str)]) -> (Parts, Bytes) {
        let origins = Origins::default().with_gateways(|| vec!["g2.example:7443".into()]);
        let routes = beside(Routes::default(), &[PAGE, SCRIPT], Some("/chat/"), &origins);
        let request = Request::builder().method(method).uri(path);
        let request = headers.iter().fold(request, |request, &(name, value)| request.header(name, value));
        let (head, body) = routes.oneshot(request.body(Body::empty()).unwrap()).await.unwrap().into_parts();
        (head, body.collect().await.unwrap().to_bytes())
    }

    #[tokio::test]
    async fn a_page_may_load_its_own_files_and_reach_gateways_only() {
        let (head, body) = ask("GET", "/chat/", &[]).await;
        assert_eq!((head.status, &body[..]), (StatusCode::OK, PAGE.bytes));
        for (name, value) in [
            ("content-security-policy", &*format!("{POLICY} https://g2.example:7443 wss://g2.example:7443{FRAMES}")),
            ("content-type", "text/html; charset=utf-8"),
            ("permissions-policy", PERMISSIONS),
            ("cache-control", "no-cache"),
            ("x-content-type-options", "nosniff"),
            ("referrer-policy", "no-referrer"),
        ] {
            assert_eq!(head.headers[name], value);
        }
        assert!(!head.headers.contains_key("access-control-allow-origin"));
        let script = ask("GET", "/sdk.js", &[]).await.0;
        assert_eq!(script.headers["access-control-allow-origin"], "*");
        assert!(!script.headers["content-security-policy"].to_str().unwrap().contains("frame-src"));
        for path in ["/", "/chat"] {
            assert_eq!(ask("GET", path, &[]).await.0.headers["location"], "chat/");
        }
        assert_eq!(ask("POST", "/chat/", &[]).await.0.status, StatusCode::METHOD_NOT_ALLOWED);
    }

    #[tokio::test]
    async fn what_a_browser_has_is_not_sent_again() {
        let (head, body) = ask("HEAD", "/chat/", &[]).await;
        assert!(body.is_empty() && head.headers["content-length"] == "12");
        let known = format!("\"other\", {}", head.headers["etag"].to_str().unwrap());
        let (again, body) = ask("GET", "/chat/", &[("if-none-match", &known)]).await;
        assert!(again.status == StatusCode::NOT_MODIFIED && body.is_empty());
        assert!(again.headers.contains_key("content-security-policy"));
        assert_eq!(ask("GET", "/sdk.js", &[("if-none-match", &known)]).await.1, SCRIPT.bytes);
    }

    #[tokio::test]
    async fn who_takes_gzip_gets_it() {
        for taken in ["gzip", "br, GZIP ; q=0.5"] {
            let (head, body) = ask("GET", "/chat/", &[("accept-encoding", taken)]).await;
            let mut unpacked = Vec::new();
            flate2::read::GzDecoder::new(&body[..]).read_to_end(&mut unpacked).unwrap();
            assert!(head.headers["content-encoding"] == "gzip" && unpacked == PAGE.bytes, "{taken}");
        }
        for taken in ["", "br", "gzip;q=0", "gzip;"] {
            assert_eq!(ask("GET", "/chat/", &[("accept-encoding", taken)]).await.1, PAGE.bytes, "{taken}");
        }
    }
}
