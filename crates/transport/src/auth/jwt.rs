//! Parses a JWT and looks up its claims. Nothing here checks the signature.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Map, Value};

use crate::token::{BadToken, Claim, MAX_TOKEN_BYTES};

/// The header. `typ` is ignored: providers write `JWT`, `at+jwt` or nothing.
#[derive(Deserialize)]
pub(crate) struct Head {
    pub(crate) alg: String,
    pub(crate) kid: Option<String>,
}

/// A parsed token.
pub(crate) struct Jwt<'a> {
    pub(crate) text: &'a str,
    pub(crate) head: Head,
    payload: Map<String, Value>,
}

impl<'a> Jwt<'a> {
    /// Accepts canonical base64url only, so that a signature has no second encoding that a revocation would miss.
    pub(crate) fn parse(text: &'a str) -> Result<Self, BadToken> {
        if text.len() > MAX_TOKEN_BYTES {
            return Err(BadToken::TooLong);
        }
        let parse = || {
            let (head, rest) = text.split_once('.')?;
            let (payload, signature) = rest.split_once('.')?;
            BASE64_URL_SAFE_NO_PAD.decode(signature).ok()?;
            Some(Self { text, head: part(head)?, payload: part(payload)? })
        };
        parse().ok_or(BadToken::Unverified)
    }

    /// A top-level claim that is a string.
    pub(crate) fn string(&self, name: &str) -> Option<&str> {
        self.payload.get(name)?.as_str()
    }

    /// Whether `aud` is this audience, or a list that contains it.
    pub(crate) fn has_audience(&self, audience: &str) -> bool {
        self.payload.get("aud").is_some_and(|aud| contains(aud, audience))
    }

    /// A time in seconds, which may have a fraction (RFC 7519, NumericDate).
    pub(crate) fn seconds(&self, name: &str, claim: Claim) -> Result<Option<f64>, BadToken> {
        find(&self.payload, name).map(|time| time.as_f64().ok_or(BadToken::Invalid(claim))).transpose()
    }

    /// A string, or an integer in decimal: some providers number their users.
    pub(crate) fn id(&self, name: &str, claim: Claim) -> Result<Option<String>, BadToken> {
        match find(&self.payload, name) {
            None => Ok(None),
            Some(Value::String(id)) => Ok(Some(id.clone())),
            Some(Value::Number(id)) if !id.is_f64() => Ok(Some(id.to_string())),
            Some(_) => Err(BadToken::Invalid(claim)),
        }
    }

    /// Evaluates `NAME` or `NAME=VALUE`.
    pub(crate) fn flag(&self, rule: &str, claim: Claim) -> Result<bool, BadToken> {
        let Some((name, wanted)) = rule.split_once('=') else {
            return find(&self.payload, rule).map_or(Ok(false), |flag| flag.as_bool().ok_or(BadToken::Invalid(claim)));
        };
        Ok(match find(&self.payload, name) {
            // Only scopes are lists in a string (RFC 9068). A group called `no admin` must not match `admin`.
            Some(Value::String(scopes)) if matches!(name, "scope" | "scp") => scopes.split(' ').any(|it| it == wanted),
            Some(value) => contains(value, wanted),
            None => false,
        })
    }
}

fn part<T: DeserializeOwned>(encoded: &str) -> Option<T> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
}

fn contains(value: &Value, wanted: &str) -> bool {
    let is_wanted = |value: &Value| value.as_str() == Some(wanted);
    is_wanted(value) || value.as_array().is_some_and(|list| list.iter().any(is_wanted))
}

/// A claim that is not null. A dot is part of a name, as in `https://example.com/roles`, or leads into an object.
fn find<'a>(object: &'a Map<String, Value>, name: &str) -> Option<&'a Value> {
    let nested = |(at, _): (usize, &str)| find(object.get(&name[..at])?.as_object()?, &name[at + 1..]);
    object.get(name).filter(|value| !value.is_null()).or_else(|| name.match_indices('.').find_map(nested))
}
