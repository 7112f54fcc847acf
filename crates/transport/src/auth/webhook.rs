//! Secrets and signatures of the Standard Webhooks specification (standardwebhooks.com), for all requests to a tenant's server.

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;
use ring::hmac;

use crate::Host;

/// A new secret of 32 random bytes.
pub fn new_secret(host: &Host) -> Bytes {
    Bytes::copy_from_slice(&host.random::<[u8; 32]>())
}

/// A secret as receivers' libraries take it.
pub fn secret_text(secret: &[u8]) -> String {
    format!("whsec_{}", STANDARD.encode(secret))
}

/// The headers of one attempt to post a JSON body, with one signature per secret. `id` must be ASCII without a dot.
pub fn headers(id: &str, now_ms: u64, body: &[u8], secrets: &[&[u8]]) -> Vec<(&'static str, String)> {
    let timestamp = (now_ms / 1_000).to_string();
    let sign = |secret: &&[u8]| {
        let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, secret));
        [id.as_bytes(), b".", timestamp.as_bytes(), b".", body].iter().for_each(|part| context.update(part));
        format!("v1,{}", STANDARD.encode(context.sign()))
    };
    let signatures = secrets.iter().map(sign).collect::<Vec<_>>().join(" ");
    vec![
        ("content-type", "application/json".to_owned()),
        ("webhook-id", id.to_owned()),
        ("webhook-timestamp", timestamp),
        ("webhook-signature", signatures),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_is_that_of_the_reference_libraries() {
        let text = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";
        let secret = STANDARD.decode(&text[6..]).unwrap();
        assert_eq!(secret_text(&secret), text);
        let body = br#"{"test": 2432232314}"#;
        let signed = headers("msg_p5jXN8AQM9LWM0D4loKWxJek", 1_614_265_330_999, body, &[b"other", &secret]);
        let (first, second) = signed[3].1.split_once(' ').unwrap();
        assert_eq!(second, "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=");
        assert_ne!(first, second);
    }
}
