//! The JWTs with which an integrator's backend identifies a user and a device. A token is verified against the keys of its
//! own app, and only with the algorithm of the key.

use std::{
    collections::BTreeMap,
    ops::{Deref, RangeInclusive},
    sync::Arc,
};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ed25519_dalek::pkcs8::KeypairBytes;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header};
use rsa::pkcs8::{self, EncodePrivateKey, EncodePublicKey, LineEnding::LF};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::DeserializeOwned};
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    internal::{AppInfo, Revoke, SigningKey},
    reason::Reason,
    v1::{AppConfig, Refusal},
};
use thiserror::Error;

use crate::{Host, auth::revoked::Revoked, auth::signed::Signed};

/// No honest token is longer; a longer one is refused before anything is decoded.
pub const MAX_TOKEN_BYTES: usize = 4 * 1024;

/// How much earlier than its `nbf` a token is taken, in seconds: who issues tokens has a clock of his own, and often writes
/// the present moment there.
const NOT_BEFORE_LEEWAY_S: u64 = 60;
/// An `iat` that lies further ahead, in ms, does not say when the token was issued.
const ISSUED_AHEAD_MS: u64 = 60_000;
const ED25519_KEY_BYTES: RangeInclusive<usize> = 32..=32;
/// An uncompressed point on P-256.
const P256_KEY_BYTES: RangeInclusive<usize> = 65..=65;
/// Modulus and exponent in PKCS#1, of 2,048 to 4,096 bits.
const RSA_KEY_BYTES: RangeInclusive<usize> = 268..=526;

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

/// Why a token is not taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum BadToken {
    /// It is no token, or none that a known key has signed.
    #[error("{}", Reason::Unauthenticated.text())]
    Unverified,
    /// Its `exp` has come.
    #[error("{}", Reason::TokenExpired.text())]
    Expired,
    /// Its `nbf` has not come.
    #[error("the token is not valid yet: its `nbf` lies in the future")]
    NotYet,
    /// Another app's key has signed it.
    #[error("{}", Reason::WrongApp.text())]
    WrongApp,
    /// Its `aud` does not name this cluster.
    #[error("the token's `aud` does not name the audience of this cluster")]
    WrongAudience,
    /// It was good, and somebody has revoked it.
    #[error("{}", Reason::TokenRevoked.text())]
    Revoked,
    /// It was good, and its app does not have the key any more that signed it.
    #[error("the key that signed the token was removed")]
    KeyRemoved,
    /// It is a guest's, and its app accepts no guests.
    #[error("the token has the guest claim, and the app's policy does not accept guests")]
    NoGuests,
}

impl From<BadToken> for Refusal {
    fn from(bad: BadToken) -> Self {
        let reason = match bad {
            BadToken::Unverified | BadToken::NotYet | BadToken::WrongAudience => Reason::Unauthenticated,
            BadToken::NoGuests => Reason::Unauthenticated,
            BadToken::Expired => Reason::TokenExpired,
            BadToken::Revoked | BadToken::KeyRemoved => Reason::TokenRevoked,
            BadToken::WrongApp => Reason::WrongApp,
        };
        reason.with(bad.to_string())
    }
}

/// Who calls, as a verified token says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claims {
    /// The tenant.
    pub app: AppId,
    /// The user.
    pub user: UserId,
    /// The device; `None` for a backend that calls in the user's name.
    pub device: Option<DeviceId>,
    /// Whether admin calls are allowed.
    pub admin: bool,
    /// When the token ends, in seconds since the Unix epoch.
    pub expires_s: u64,
}

/// Who calls, with what of his token may count against him later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Caller {
    /// Who he is.
    pub claims: Claims,
    /// A guest only reads public conversations.
    pub guest: bool,
    /// The kind of device that the token names, such as `mobile`.
    pub device_kind: Option<String>,
    /// The admin who acts as this user, or on this app.
    pub backend: Option<Box<Caller>>,
    pub(crate) mark: Mark,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Mark {
    /// 0: the token does not say.
    pub(crate) issued_ms: u64,
    /// The token's SHA-256.
    pub(crate) token: [u8; 32],
    /// The name and the bytes of the app's key that has signed it.
    kid: String,
    key: Arc<[u8]>,
}

impl Deref for Caller {
    type Target = Claims;

    fn deref(&self) -> &Claims {
        &self.claims
    }
}

impl Caller {
    /// The token's SHA-256.
    pub fn token_digest(&self) -> &[u8; 32] {
        &self.mark.token
    }

    /// Whether this key has signed the token.
    pub fn is_signed_by(&self, key: &SigningKey) -> bool {
        public_key(key).is_some_and(|key| key.bytes == self.mark.key)
    }
}

/// What of a token's header counts.
#[derive(Deserialize)]
struct Head {
    alg: String,
    kid: String,
}

/// What stands in the token.
#[derive(Serialize, Deserialize)]
struct Payload {
    app: String,
    sub: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dev: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    adm: bool,
    #[serde(default, skip_serializing)]
    gst: bool,
    #[serde(default, skip_serializing)]
    dvk: Option<String>,
    /// In ms.
    #[serde(default, rename = "iat", deserialize_with = "millis", serialize_with = "to_seconds")]
    issued_ms: u64,
    #[serde(default, deserialize_with = "seconds_if_any", skip_serializing)]
    nbf: u64,
    #[serde(deserialize_with = "seconds")]
    exp: u64,
    /// A text or a list of them; of no concern to a cluster without an audience.
    #[serde(default, skip_serializing)]
    aud: serde_json::Value,
}

/// Whole seconds since the Unix epoch, of a number that may have a fraction (RFC 7519, NumericDate).
fn seconds<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    // What lies before the epoch becomes 0.
    f64::deserialize(from).map(|seconds| seconds as u64)
}

fn millis<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    f64::deserialize(from).map(|seconds| (seconds * 1_000.0) as u64)
}

#[allow(clippy::trivially_copy_pass_by_ref, reason = "serde's signature")]
fn to_seconds<S: Serializer>(ms: &u64, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_u64(ms / 1_000)
}

/// The same; a token without one may say `null`.
fn seconds_if_any<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    Option::<f64>::deserialize(from).map(|seconds| seconds.unwrap_or_default() as u64)
}

impl Payload {
    fn names(&self, audience: &str) -> bool {
        self.aud == audience || self.aud.as_array().is_some_and(|all| all.iter().any(|one| one == audience))
    }
}

/// The public keys of all apps, and the tokens that were revoked.
#[derive(Debug, Default)]
pub struct Keys {
    /// What they were made of.
    apps: Vec<AppInfo>,
    /// By (app, kid): two apps may use the same kid.
    keys: Arc<BTreeMap<(String, String), PublicKey>>,
    /// By app. An app without an entry has the defaults.
    configs: Arc<BTreeMap<String, Arc<AppConfig>>>,
    default_config: Arc<AppConfig>,
    /// Devices come back with the token that they had, and to check it again was a tenth of what that costs a gateway.
    signed: Arc<Signed>,
    revoked: Arc<Revoked>,
    development: bool,
    /// What a token's `aud` must name.
    audience: Option<String>,
}

#[derive(Debug)]
struct PublicKey {
    algorithm: Algorithm,
    key: DecodingKey,
    bytes: Arc<[u8]>,
}

impl Keys {
    /// The keys as the placement has them. One that cannot be used is left out with a warning: it must not lock out
    /// the others. So are keys that are marked as made for development, unless `development` says that this is one.
    pub fn new(apps: Vec<AppInfo>, development: bool) -> Self {
        let mut keys = BTreeMap::new();
        for app in &apps {
            for key in &app.keys {
                let kid = String::from_utf8_lossy(&key.kid).into_owned();
                if key.dev && !development {
                    tracing::warn!(
                        event = "key_ignored",
                        app = app.app,
                        kid,
                        "a development key signs nothing here: development is off"
                    );
                    continue;
                }
                match public_key(key) {
                    Some(public) => drop(keys.insert((app.app.clone(), kid), public)),
                    None => tracing::warn!(event = "key_ignored", app = app.app, kid, "signing key cannot be used"),
                }
            }
        }
        let configs = apps.iter().filter_map(|app| Some((app.app.clone(), Arc::new(app.config.clone()?)))).collect();
        Self { apps, keys: Arc::new(keys), configs: Arc::new(configs), development, ..Self::default() }
    }

    /// The configuration of an app.
    pub fn config(&self, app: &AppId) -> Arc<AppConfig> {
        self.configs.get(app.as_str()).unwrap_or(&self.default_config).clone()
    }

    /// Takes only tokens whose `aud` names this audience; with `None` it does not count.
    #[must_use]
    pub fn for_audience(self, audience: Option<String>) -> Self {
        Self { audience, ..self }
    }

    /// Refuses what was revoked.
    #[must_use]
    pub fn without(self, revoked: Vec<Revoke>) -> Self {
        Self { revoked: Arc::new(Revoked::new(revoked)), ..self }
    }

    /// The keys and revocations of now, if they are others; `None` for revocations: they are the same. With the same keys it is
    /// remembered whose tokens were checked.
    pub fn changed(&self, apps: Vec<AppInfo>, revoked: Option<Vec<Revoke>>) -> Option<Self> {
        let revoked = revoked.filter(|revoked| !self.revoked.is_of(revoked));
        let has_same_keys = self.apps == apps;
        if has_same_keys && revoked.is_none() {
            return None;
        }
        let keys = match has_same_keys {
            true => Self {
                apps,
                keys: self.keys.clone(),
                configs: self.configs.clone(),
                signed: self.signed.clone(),
                ..Self::default()
            },
            false => Self::new(apps, self.development),
        };
        let revoked = revoked.map_or_else(|| self.revoked.clone(), |revoked| Arc::new(Revoked::new(revoked)));
        Some(Self { revoked, development: self.development, audience: self.audience.clone(), ..keys })
    }

    /// Who the token's bearer is. `now_s` is the wall clock in seconds since the Unix epoch.
    pub fn verify(&self, token: &str, now_s: u64) -> Result<Caller, BadToken> {
        let (caller, payload) = self.read(token, now_s)?;
        if payload.exp <= now_s {
            return Err(BadToken::Expired);
        }
        if payload.nbf > now_s.saturating_add(NOT_BEFORE_LEEWAY_S) {
            return Err(BadToken::NotYet);
        }
        if self.audience.as_ref().is_some_and(|audience| !payload.names(audience)) {
            return Err(BadToken::WrongAudience);
        }
        self.check_guest(&caller)?;
        if self.is_revoked(&caller, now_s) { Err(BadToken::Revoked) } else { Ok(caller) }
    }

    /// Whether a token that was good still is.
    pub fn check(&self, caller: &Caller, now_s: u64) -> Result<(), BadToken> {
        let caller = caller.owner();
        self.check_guest(caller)?;
        if caller.expires_s <= now_s {
            return Err(BadToken::Expired);
        }
        let key = self.keys.get(&(caller.app.to_string(), caller.mark.kid.clone()));
        if key.is_none_or(|key| key.bytes != caller.mark.key) {
            return Err(BadToken::KeyRemoved);
        }
        if self.is_revoked(caller, now_s) { Err(BadToken::Revoked) } else { Ok(()) }
    }

    fn check_guest(&self, caller: &Caller) -> Result<(), BadToken> {
        let is_refused = caller.guest && !self.config(&caller.app).policy.as_ref().is_some_and(|policy| policy.guests);
        if is_refused { Err(BadToken::NoGuests) } else { Ok(()) }
    }

    fn is_revoked(&self, caller: &Caller, now_s: u64) -> bool {
        self.revoked.has(caller, now_s.saturating_mul(1_000))
    }

    /// Who a token was made for, whether it is good now or not.
    ///
    /// # Errors
    /// No key that is known here has signed it.
    pub fn owner(&self, token: &str, now_s: u64) -> Result<Caller, BadToken> {
        self.read(token, now_s).map(|(caller, _)| caller)
    }

    /// What a token says, if a key of the app that it names has signed it.
    fn read(&self, token: &str, now_s: u64) -> Result<(Caller, Payload), BadToken> {
        if token.len() > MAX_TOKEN_BYTES {
            return Err(BadToken::Unverified);
        }
        let (head, payload) = parts(token).ok_or(BadToken::Unverified)?;
        // Not believed before the signature is checked: it only says whose key to check with.
        let (head, claimed): (Head, Payload) = part(head).zip(part(payload)).ok_or(BadToken::Unverified)?;
        let Some(key) = self.keys.get(&(claimed.app.clone(), head.kid.clone())) else {
            return Err(self.foreign(token, &head));
        };
        let digest = Signed::digest(token);
        if !self.signed.has(&digest) {
            if !is_signed(token, &head, key) {
                return Err(BadToken::Unverified);
            }
            self.signed.remember(digest);
        }
        let id = |_| BadToken::Unverified;
        let claims = Claims {
            app: AppId::new(&claimed.app).map_err(id)?,
            user: UserId::new(&claimed.sub).map_err(id)?,
            device: claimed.dev.as_ref().map(DeviceId::new).transpose().map_err(id)?,
            admin: claimed.adm && !claimed.gst,
            expires_s: claimed.exp,
        };
        let is_told = claimed.issued_ms <= now_s.saturating_mul(1_000).saturating_add(ISSUED_AHEAD_MS);
        let issued_ms = if is_told { claimed.issued_ms } else { 0 };
        let mark = Mark { issued_ms, token: digest, kid: head.kid, key: key.bytes.clone() };
        Ok((Caller { claims, guest: claimed.gst, device_kind: claimed.dvk.clone(), backend: None, mark }, claimed))
    }

    /// A token that another app's key really signed is a mix-up worth naming; anything else is nobody's.
    fn foreign(&self, token: &str, head: &Head) -> BadToken {
        let mut candidates = self.keys.iter().filter(|((_, kid), _)| *kid == head.kid).take(MAX_CANDIDATES);
        match candidates.any(|(_, key)| is_signed(token, head, key)) {
            true => BadToken::WrongApp,
            false => BadToken::Unverified,
        }
    }
}

/// Forged tokens must not buy a signature check per app.
const MAX_CANDIDATES: usize = 4;

/// A token's header and payload; `None` if it has not three parts.
fn parts(token: &str) -> Option<(&str, &str)> {
    let mut parts = token.split('.');
    let (head, payload, _signature) = (parts.next()?, parts.next()?, parts.next()?);
    parts.next().is_none().then_some((head, payload))
}

fn part<T: DeserializeOwned>(encoded: &str) -> Option<T> {
    serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
}

/// The key's own algorithm and no other: a public key is no secret, and HS256 would take it for one.
fn is_signed(token: &str, head: &Head, PublicKey { algorithm, key, .. }: &PublicKey) -> bool {
    // RFC 9864 gives the one curve that we know a name of its own.
    let is_named = match algorithm {
        Algorithm::EdDSA => ["EdDSA", "Ed25519"].contains(&head.alg.as_str()),
        Algorithm::RS256 => head.alg == "RS256",
        _ => head.alg == "ES256",
    };
    let Some((message, signature)) = token.rsplit_once('.') else { return false };
    is_named && jsonwebtoken::crypto::verify(signature, message.as_bytes(), key, *algorithm).unwrap_or(false)
}

/// Whether tokens can be verified with a key.
pub fn is_usable(key: &SigningKey) -> bool {
    public_key(key).is_some()
}

fn public_key(key: &SigningKey) -> Option<PublicKey> {
    let pem = &key.public_key_pem;
    let (algorithm, public, bytes) = match &key.algorithm[..] {
        b"EdDSA" => (Algorithm::EdDSA, DecodingKey::from_ed_pem(pem).ok()?, ED25519_KEY_BYTES),
        b"ES256" => (Algorithm::ES256, DecodingKey::from_ec_pem(pem).ok()?, P256_KEY_BYTES),
        b"RS256" => (Algorithm::RS256, DecodingKey::from_rsa_pem(pem).ok()?, RSA_KEY_BYTES),
        _ => return None,
    };
    // The library slices without asking: a shorter key would panic at the first token.
    let bytes_of_key: Arc<[u8]> = public.try_get_as_bytes().ok()?.into();
    bytes.contains(&bytes_of_key.len()).then_some(PublicKey { algorithm, key: public, bytes: bytes_of_key })
}

/// Makes a token for `claims`, issued now, with a private key in PEM (PKCS#8; Ed25519 or P-256).
pub fn mint(private_key_pem: &str, kid: &str, claims: &Claims) -> Result<String, KeyError> {
    mint_at(private_key_pem, kid, claims, Host::real().wall_ms() / 1_000)
}

/// The same, issued at `now_s` seconds since the Unix epoch.
pub fn mint_at(private_key_pem: &str, kid: &str, claims: &Claims, now_s: u64) -> Result<String, KeyError> {
    let pem = private_key_pem.as_bytes();
    let (algorithm, key) = match (EncodingKey::from_ed_pem(pem), EncodingKey::from_ec_pem(pem)) {
        (Ok(key), _) => (Algorithm::EdDSA, key),
        (_, Ok(key)) => (Algorithm::ES256, key),
        _ => return Err(KeyError::NotAKey),
    };
    let payload = Payload {
        app: claims.app.as_str().into(),
        sub: claims.user.as_str().into(),
        dev: claims.device.as_ref().map(|d| d.as_str().into()),
        adm: claims.admin,
        gst: false,
        dvk: None,
        issued_ms: now_s.min(claims.expires_s).saturating_mul(1_000),
        nbf: 0,
        exp: claims.expires_s,
        aud: serde_json::Value::Null,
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

#[cfg(test)]
#[path = "token_tests.rs"]
mod tests;
