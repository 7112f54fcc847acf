//! Reads private keys as people save and paste them, and signs JSON Web Tokens.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use p256::{
    SecretKey,
    pkcs8::{DecodePrivateKey, EncodePrivateKey},
};
use ring::{
    rand::SystemRandom,
    signature::{RSA_PKCS1_SHA256, RsaKeyPair},
};
use serde_json::{Value, json};

use crate::Outcome;

/// Without a byte order mark and surrounding white space.
pub(super) fn trimmed(text: &str) -> &str {
    text.trim_matches(|it: char| it.is_whitespace() || it == '\u{feff}')
}

/// The bytes of a PEM private key, or of bare base64 in either alphabet. Line breaks may be missing, CRLF, or written as
/// `\n`, as they are after a detour through an environment variable.
fn decode(text: &str) -> Option<Vec<u8>> {
    let text = trimmed(text).trim_matches(['"', '\'']).replace("\\n", "").replace("\\r", "");
    let body = match text.split_once("PRIVATE KEY-----") {
        Some((_, rest)) => rest.split_once("-----END")?.0,
        None => text.as_str(),
    };
    let body: String = body.chars().filter(|it| !it.is_whitespace() && *it != '=').collect();
    URL_SAFE_NO_PAD.decode(body.replace('+', "-").replace('/', "_")).ok()
}

/// A P-256 key in PKCS #8 or SEC 1.
pub(super) fn p256_key(text: &str) -> Option<SecretKey> {
    let der = decode(text)?;
    SecretKey::from_pkcs8_der(&der).ok().or_else(|| SecretKey::from_sec1_der(&der).ok())
}

/// A VAPID key as Web Push libraries write it: 32 bytes in base64url, JSON with `privateKey`, a JWK, or PEM.
pub(super) fn vapid(text: &str) -> Option<SecretKey> {
    let file: Value = serde_json::from_str(trimmed(text)).unwrap_or_default();
    let text = file["privateKey"].as_str().or(file["d"].as_str()).unwrap_or(text);
    match decode(text)? {
        scalar if scalar.len() == 32 => SecretKey::from_slice(&scalar).ok(),
        _ => p256_key(text),
    }
}

/// The DER of an RSA key that can sign.
pub(super) fn rsa_key(text: &str) -> Option<Vec<u8>> {
    decode(text).filter(|der| rsa_pair(der).is_some())
}

fn rsa_pair(der: &[u8]) -> Option<RsaKeyPair> {
    RsaKeyPair::from_pkcs8(der).or_else(|_| RsaKeyPair::from_der(der)).ok()
}

fn damaged() -> Outcome {
    Outcome::BadCredentials("the stored private key cannot sign".into())
}

/// Signs with a P-256 key of 32 bytes.
pub(crate) fn sign_es256(key: &[u8], kid: Option<&str>, claims: &Value) -> Result<String, Outcome> {
    let der = SecretKey::from_slice(key).ok().and_then(|key| key.to_pkcs8_der().ok()).ok_or_else(damaged)?;
    let mut header = Header::new(Algorithm::ES256);
    header.kid = kid.map(str::to_owned);
    jsonwebtoken::encode(&header, claims, &EncodingKey::from_ec_der(der.as_bytes())).map_err(|_| damaged())
}

/// Signs with ring, because the RSA of jsonwebtoken leaks timing (RUSTSEC-2023-0071).
pub(crate) fn sign_rs256(der: &[u8], kid: &str, claims: &Value) -> Result<String, Outcome> {
    let key = rsa_pair(der).ok_or_else(damaged)?;
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let message = format!("{}.{}", part(&json!({ "alg": "RS256", "typ": "JWT", "kid": kid })), part(claims));
    let mut signature = vec![0; key.public().modulus_len()];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message.as_bytes(), &mut signature).map_err(|_| damaged())?;
    Ok(format!("{message}.{}", URL_SAFE_NO_PAD.encode(signature)))
}
