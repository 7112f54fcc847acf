//! What Stentor and a payment provider sign for each other with their shared secret
//! (docs/features/payments.md, "Provider").
//!
//! A payer sees the checkout token. Its signed text has one dot and a callback's has two, so neither passes for the other.

use base64::{
    Engine,
    engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD},
};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;
use ring::hmac;
use serde_json::Value;
use stentor_proto::{internal::StoredPaymentProvider, reason::Reason, v1::Refusal};

use crate::prefix_route::Prefix;

/// What is escaped in the name of an app.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
/// How far a callback's timestamp may be from this node's clock.
const TOLERANCE_S: u64 = 5 * 60;
const MAX_URL_BYTES: usize = 1024;
const MAX_SIGNATURES: usize = 8;

/// Where an app's provider posts its callbacks.
pub fn callback_path(app: &str) -> String {
    format!("{}{}", Prefix::Payments.path(), utf8_percent_encode(app, ESCAPED))
}

/// Browsers open the address, so it needs TLS unless it is on their own machine.
///
/// # Errors
/// `MALFORMED`.
pub fn check_checkout_url(text: &str) -> Result<(), Refusal> {
    Reason::Malformed.at_most("checkoutUrl", text.len(), MAX_URL_BYTES, "bytes")?;
    let is_valid = Url::parse(text).is_ok_and(|url| {
        let is_local = matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]"));
        (url.scheme() == "https" || url.scheme() == "http" && is_local)
            && url.username().is_empty()
            && url.password().is_none()
    });
    if is_valid {
        return Ok(());
    }
    Err(Reason::Malformed.with("`checkoutUrl` must be an https URL, or http on localhost, without a user or password"))
}

/// The provider's page, with these claims as a JWT in the parameter `checkout`.
///
/// # Errors
/// `NO_PAYMENT_PROVIDER` for a stored address that is not valid.
pub fn checkout_url(provider: &StoredPaymentProvider, claims: &Value) -> Result<String, Refusal> {
    let head = URL_SAFE_NO_PAD.encode(r#"{"alg":"HS256","typ":"JWT"}"#);
    let signed = format!("{head}.{}", URL_SAFE_NO_PAD.encode(claims.to_string()));
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &provider.secret), signed.as_bytes());
    let mut url = Url::parse(&provider.checkout_url).map_err(|_| Reason::NoPaymentProvider)?;
    url.query_pairs_mut().append_pair("checkout", &format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)));
    Ok(url.into())
}

/// A callback as it has arrived: the three headers of Standard Webhooks, and the body.
#[derive(Debug, Clone, Copy)]
pub struct Callback<'a> {
    /// `webhook-id`.
    pub id: &'a str,
    /// `webhook-timestamp`.
    pub timestamp: &'a str,
    /// `webhook-signature`.
    pub signatures: &'a str,
    /// The body.
    pub body: &'a [u8],
}

impl Callback<'_> {
    /// Whether the provider has signed it within the last minutes.
    pub fn is_signed_by(&self, provider: &StoredPaymentProvider, now_ms: u64) -> bool {
        let is_fresh = self.timestamp.parse::<u64>().is_ok_and(|at| at.abs_diff(now_ms / 1_000) <= TOLERANCE_S);
        let signed = [self.id.as_bytes(), b".", self.timestamp.as_bytes(), b".", self.body].concat();
        let previous = (now_ms < provider.previous_until_ms).then_some(&provider.previous_secret);
        let signs = |secret: &[u8]| {
            let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
            let signatures = self.signatures.split(' ').take(MAX_SIGNATURES);
            let mut signatures = signatures.filter_map(|it| STANDARD.decode(it.strip_prefix("v1,")?).ok());
            !secret.is_empty() && signatures.any(|signature| hmac::verify(&key, &signed, &signature).is_ok())
        };
        is_fresh && !self.id.is_empty() && (signs(&provider.secret) || previous.is_some_and(|secret| signs(secret)))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::webhook;

    const NOW_MS: u64 = 1_800_000_000_000;

    fn provider() -> StoredPaymentProvider {
        StoredPaymentProvider {
            checkout_url: "https://pay.example.com/start?shop=1#top".into(),
            secret: "new".into(),
            previous_secret: "old".into(),
            previous_until_ms: NOW_MS + 1,
            ..StoredPaymentProvider::default()
        }
    }

    fn accepts(secret: &[u8], signed_ms: u64, now_ms: u64, body: &[u8]) -> bool {
        let headers = webhook::headers("id", signed_ms, b"{}", &[secret]);
        let callback = Callback { id: &headers[1].1, timestamp: &headers[2].1, signatures: &headers[3].1, body };
        callback.is_signed_by(&provider(), now_ms)
    }

    #[test]
    fn only_a_fresh_unaltered_callback_under_a_current_secret_counts() {
        assert!(accepts(b"new", NOW_MS - 299_000, NOW_MS, b"{}") && accepts(b"old", NOW_MS, NOW_MS, b"{}"));
        assert!(!accepts(b"old", NOW_MS, NOW_MS + 1, b"{}"));
        assert!(!accepts(b"other", NOW_MS, NOW_MS, b"{}") && !accepts(b"", NOW_MS, NOW_MS, b"{}"));
        assert!(!accepts(b"new", NOW_MS, NOW_MS, b"{ }"));
        assert!(!accepts(b"new", NOW_MS - 301_000, NOW_MS, b"{}") && !accepts(b"new", NOW_MS + 301_000, NOW_MS, b"{}"));
    }

    #[test]
    fn the_checkout_token_joins_the_query_and_is_a_jwt() {
        let url = Url::parse(&checkout_url(&provider(), &json!({ "amount": 5, "exp": u32::MAX })).unwrap()).unwrap();
        let pairs: Vec<_> = url.query_pairs().collect();
        assert_eq!((&*pairs[0].0, &*pairs[1].0, url.fragment()), ("shop", "checkout", Some("top")));
        let (signed, signature) = pairs[1].1.rsplit_once('.').unwrap();
        let key = hmac::Key::new(hmac::HMAC_SHA256, b"new");
        hmac::verify(&key, signed.as_bytes(), &URL_SAFE_NO_PAD.decode(signature).unwrap()).unwrap();
        assert_eq!(signed.matches('.').count(), 1);
    }

    #[test]
    fn a_checkout_address_is_one_that_a_browser_may_open() {
        for good in ["https://pay.example.com", "http://localhost:8080/pay", "http://[::1]/"] {
            assert_eq!(check_checkout_url(good), Ok(()), "{good}");
        }
        for bad in ["javascript:alert(1)", "http://pay.example.com", "https://a:b@pay.example.com", "/pay"] {
            assert!(check_checkout_url(bad).is_err(), "{bad}");
        }
    }
}
