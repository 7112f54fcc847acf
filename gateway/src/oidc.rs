//! The OpenID Connect provider at which the chat and the console sign people in. The pages read these settings at
//! `/sign-in.json`, except the files of client secrets.

pub(crate) mod relay;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use tonic::codegen::http::Uri;

/// Parameters of the authorization request that the pages set themselves.
const RESERVED: [&str; 8] =
    ["client_id", "redirect_uri", "response_type", "response_mode", "scope", "state", "nonce", "code_challenge"];

/// The section `[pages.oidc]`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Oidc {
    /// The provider's issuer URL, at which its endpoints are discovered.
    pub issuer: String,
    /// The chat's client.
    pub client_id: String,
    /// A file with its secret, if the provider demands one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client_secret_file: Option<PathBuf>,
    /// The scopes that the chat asks for.
    pub scopes: Vec<String>,
    /// The console's client; by default the chat's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console_client_id: Option<String>,
    /// A file with the secret of `console_client_id`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console_client_secret_file: Option<PathBuf>,
    /// The scopes that the console asks for; by default the chat's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub console_scopes: Option<Vec<String>>,
    /// What the sign-in button calls the provider.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The provider's token that the pages present to the cluster.
    pub token: TokenKind,
    /// Other origins of the provider's endpoints than the issuer's.
    pub endpoint_origins: Vec<String>,
    /// Further parameters of the authorization request, each as `name=value`.
    pub parameters: Vec<String>,
}

/// One of the provider's tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TokenKind {
    /// The access token, which must be a JWT.
    Access,
    /// The ID token, for providers whose access tokens are opaque.
    Id,
}

impl Default for Oidc {
    fn default() -> Self {
        Self {
            issuer: String::new(),
            client_id: String::new(),
            scopes: vec!["openid".into(), "profile".into()],
            client_secret_file: None,
            console_client_id: None,
            console_client_secret_file: None,
            console_scopes: None,
            name: None,
            token: TokenKind::Access,
            endpoint_origins: Vec::new(),
            parameters: Vec::new(),
        }
    }
}

/// The section as the pages get it.
#[derive(Serialize)]
pub(crate) struct PublicOidc {
    #[serde(flatten)]
    settings: Oidc,
    /// The clients whose token requests go through the gateway.
    relayed_clients: Vec<String>,
}

impl Oidc {
    pub(crate) fn public(&self) -> PublicOidc {
        let settings = Self { client_secret_file: None, console_client_secret_file: None, ..self.clone() };
        PublicOidc { settings, relayed_clients: self.secret_files().into_keys().map(str::to_owned).collect() }
    }

    /// By client id.
    fn secret_files(&self) -> BTreeMap<&str, &Path> {
        let chat = self.client_secret_file.as_deref().map(|file| (self.client_id.as_str(), file));
        chat.into_iter()
            .chain(self.console_client_id.as_deref().zip(self.console_client_secret_file.as_deref()))
            .collect()
    }

    /// The origins that the pages may call.
    pub(crate) fn origins(&self) -> Vec<String> {
        [&self.issuer].into_iter().chain(&self.endpoint_origins).filter_map(|url| origin(url)).collect()
    }

    /// What is wrong with the section.
    pub(crate) fn problems(&self, development: bool) -> Vec<String> {
        let mut found = Vec::new();
        let mut unless = |is_well: bool, key: &str, expected: &str| {
            found.extend((!is_well).then(|| format!("`pages.oidc.{key}` must be {expected}")));
        };
        let is_secure = |url: &str| origin(url).is_some_and(|origin| development || origin.starts_with("https:"));
        let is_issuer =
            is_secure(&self.issuer) && !self.issuer.contains(['?', '#']) && !self.issuer.contains("/.well-known/");
        unless(is_issuer, "issuer", "the provider's issuer, such as `https://login.example/realms/team`");
        unless(!self.client_id.is_empty(), "client_id", "given");
        unless(self.console_client_id.as_deref() != Some(""), "console_client_id", "left out instead of empty");
        let has_client = self.console_client_id.is_some() || self.console_client_secret_file.is_none();
        unless(has_client, "console_client_id", "given with `console_client_secret_file`");
        for (key, scopes) in [("scopes", Some(&self.scopes)), ("console_scopes", self.console_scopes.as_ref())] {
            let has_openid = scopes.is_none_or(|scopes| scopes.iter().any(|scope| scope == "openid"));
            unless(has_openid, key, "a list that contains `openid`");
        }
        let are_origins = self.endpoint_origins.iter().all(|it| is_secure(it) && origin(it).as_ref() == Some(it));
        unless(are_origins, "endpoint_origins", "a list of origins, such as `https://api.login.example`");
        let is_free = |(name, _): (&str, &str)| !RESERVED.contains(&name) && name != "client_secret";
        let expected = format!("a list of `name=value` without the names client_secret, {}", RESERVED.join(", "));
        unless(self.parameters.iter().all(|it| it.split_once('=').is_some_and(is_free)), "parameters", &expected);
        found
    }
}

/// The origin of a URL, if a content security policy can name it.
fn origin(url: &str) -> Option<String> {
    let uri: Uri = url.parse().ok()?;
    let (scheme, host) = (uri.scheme_str().filter(|it| ["http", "https"].contains(it))?, uri.authority()?.as_str());
    host.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b".-:".contains(&byte))
        .then(|| format!("{scheme}://{host}"))
}

#[cfg(test)]
mod tests {
    use crate::{GatewayConfig, config::tests::GOOD};

    #[test]
    fn a_wrong_setting_is_named() {
        let read = |lines: &str| GatewayConfig::from_toml(&format!("{GOOD}\n[pages.oidc]\n{lines}"));
        let good = "issuer = \"https://login.example:8443/realms/a\"\nclient_id = \"chat\"\n";
        let config = read(&format!("{good}endpoint_origins = [\"https://api.example\"]")).unwrap();
        assert_eq!(config.pages.oidc.unwrap().origins(), ["https://login.example:8443", "https://api.example"]);
        for (lines, key) in [
            (good.replace("https", "http"), "issuer"),
            (good.replace("login.example", "a;script-src"), "issuer"),
            (good.replace("/a", "/.well-known/openid-configuration"), "issuer"),
            (good.replace("chat", ""), "client_id"),
            (format!("{good}scopes = [\"openid profile\"]"), "scopes"),
            (format!("{good}endpoint_origins = [\"https://api.example/token\"]"), "endpoint_origins"),
            (format!("{good}parameters = [\"client_secret=x\"]"), "parameters"),
            (format!("{good}client_secret = \"x\""), "client_secret"),
            (format!("{good}console_client_secret_file = \"x\""), "console_client_id"),
        ] {
            let message = read(&lines).unwrap_err().to_string();
            assert!(message.contains(key), "{message}");
        }
    }
}
