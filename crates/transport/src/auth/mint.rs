//! Signs tokens and generates signing keys, for the command line, benchmarks and tests.

use ed25519_dalek::pkcs8::KeypairBytes;
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use rsa::pkcs8::{self, EncodePrivateKey, EncodePublicKey, LineEnding::LF};
use serde::Serialize;
use thiserror::Error;

use crate::{Host, token::Claims};

/// A key that tokens cannot be made with: its owner's fault.
#[derive(Debug, Error)]
pub enum KeyError {
    /// No PEM of a private Ed25519 or P-256 key in PKCS#8.
    #[error("not a private Ed25519 or P-256 key in PEM (PKCS#8)")]
    NotAKey,
    /// The system gave no randomness, or a library refused.
    #[error("cannot make a key or a token: {0}")]
    Failed(String),
}

/// The optional claims of a token.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Envelope {
    /// The `iss` claim.
    pub issuer: Option<String>,
    /// The `aud` claim.
    pub audience: Option<String>,
    /// The `gst` claim.
    pub guest: bool,
}

#[derive(Serialize)]
struct Payload<'a> {
    app: &'a str,
    sub: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    dev: Option<&'a str>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    adm: bool,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    gst: bool,
    /// Whole seconds: rounding down keeps a token revocable when this clock is slightly ahead.
    iat: u64,
    exp: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    iss: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    aud: Option<&'a str>,
}

/// Makes a token for `claims`, issued now, with a private key in PEM (PKCS#8; Ed25519 or P-256).
pub fn mint(private_key_pem: &str, kid: &str, claims: &Claims) -> Result<String, KeyError> {
    mint_with(private_key_pem, kid, claims, &Envelope::default())
}

/// As [`mint`], with an issuer or an audience.
pub fn mint_with(private_key_pem: &str, kid: &str, claims: &Claims, envelope: &Envelope) -> Result<String, KeyError> {
    sign(private_key_pem, kid, claims, envelope, Host::real().wall_ms() / 1_000)
}

/// As [`mint`], issued at `now_s` seconds since the Unix epoch.
pub fn mint_at(private_key_pem: &str, kid: &str, claims: &Claims, now_s: u64) -> Result<String, KeyError> {
    sign(private_key_pem, kid, claims, &Envelope::default(), now_s)
}

fn sign(pem: &str, kid: &str, claims: &Claims, envelope: &Envelope, now_s: u64) -> Result<String, KeyError> {
    let pem = pem.as_bytes();
    let (algorithm, key) = match (EncodingKey::from_ed_pem(pem), EncodingKey::from_ec_pem(pem)) {
        (Ok(key), _) => (Algorithm::EdDSA, key),
        (_, Ok(key)) => (Algorithm::ES256, key),
        _ => return Err(KeyError::NotAKey),
    };
    let payload = Payload {
        app: claims.app.as_str(),
        sub: claims.user.as_str(),
        dev: claims.device.as_ref().map(|device| device.as_str()),
        adm: claims.admin,
        gst: envelope.guest,
        iat: now_s.min(claims.expires_s),
        exp: claims.expires_s,
        iss: envelope.issuer.as_deref(),
        aud: envelope.audience.as_deref(),
    };
    let header = Header { kid: Some(kid.into()), ..Header::new(algorithm) };
    jsonwebtoken::encode(&header, &payload, &key).map_err(|e| KeyError::Failed(e.to_string()))
}

/// A new Ed25519 key: (private PEM in PKCS#8, public PEM).
pub fn generate_key() -> Result<(String, String), KeyError> {
    let seed: [u8; 32] = ring::rand::generate(&ring::rand::SystemRandom::new())
        .map_err(|_| KeyError::Failed("no randomness".into()))?
        .expose();
    key_of_seed(seed)
}

/// The Ed25519 key that a private key yields for one purpose: (private PEM, public PEM). It reveals nothing about the
/// original key or the keys of other purposes. White space in the PEM text does not matter.
pub fn derive_key(private_key_pem: &str, purpose: &str) -> Result<(String, String), KeyError> {
    let secret: Vec<u8> = private_key_pem.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    let tag = ring::hmac::sign(&ring::hmac::Key::new(ring::hmac::HMAC_SHA256, &secret), purpose.as_bytes());
    key_of_seed(tag.as_ref().try_into().map_err(|_| KeyError::NotAKey)?)
}

/// The Ed25519 key that a seed stands for: (private PEM in PKCS#8, public PEM). Who knows the seed has the key.
pub fn key_of_seed(seed: [u8; 32]) -> Result<(String, String), KeyError> {
    let failed = |error: pkcs8::Error| KeyError::Failed(error.to_string());
    // Without the public key this is PKCS#8 version 1. Some JWT libraries cannot read version 2.
    let private = KeypairBytes { secret_key: seed, public_key: None }.to_pkcs8_pem(LF).map_err(failed)?;
    let public = ed25519_dalek::SigningKey::from_bytes(&seed).verifying_key().to_public_key_pem(LF);
    Ok((private.to_string(), public.map_err(|error| failed(error.into()))?))
}
