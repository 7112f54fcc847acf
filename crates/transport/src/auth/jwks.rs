//! Reads public keys from JSON Web Key Sets (RFC 7517) and PEM. Keys for other purposes than signatures are ignored.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use ed25519_dalek::pkcs8::PublicKeyBytes;
use rsa::{
    BoxedUint,
    pkcs8::{EncodePublicKey, LineEnding::LF},
};
use serde::Deserialize;
use stentor_proto::internal::SigningKey;

use crate::token;

/// Algorithms of tokens.
const ALGORITHMS: [&str; 3] = ["EdDSA", "ES256", "RS256"];

#[derive(Deserialize)]
struct Set {
    keys: Vec<serde_json::Value>,
}

#[derive(Deserialize)]
struct Key {
    kty: String,
    kid: String,
    #[serde(default, rename = "use")]
    purpose: Option<String>,
    #[serde(default)]
    alg: Option<String>,
    #[serde(default)]
    crv: String,
    #[serde(default)]
    x: String,
    #[serde(default)]
    y: String,
    #[serde(default)]
    n: String,
    #[serde(default)]
    e: String,
}

/// The keys of a set with which tokens can be verified, by their `kid`; others are left out. `None`: it is no key set.
pub fn of_set(json: &[u8]) -> Option<Vec<SigningKey>> {
    let set: Set = serde_json::from_slice(json).ok()?;
    let mut keys: Vec<SigningKey> = Vec::new();
    for key in set.keys.into_iter().filter_map(|key| serde_json::from_value(key).ok()).filter_map(of_key) {
        if keys.iter().all(|known| known.kid != key.kid) {
            keys.push(key);
        }
    }
    keys.sort_by(|one, other| one.kid.cmp(&other.kid));
    Some(keys)
}

/// The part of a provider's OpenID configuration that leads to its keys.
#[derive(Debug, Deserialize)]
pub struct Discovered {
    /// The `iss` of its tokens.
    pub issuer: String,
    /// The URL of its key set.
    pub jwks_uri: String,
}

impl Discovered {
    /// The URL of an issuer's configuration (OpenID Connect Discovery, section 4).
    pub fn url(issuer: &str) -> String {
        format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
    }

    /// Parses the document at that URL.
    pub fn parse(json: &[u8]) -> Option<Self> {
        serde_json::from_slice(json).ok()
    }
}

/// The public key of a PEM file. `None`: it has none with which tokens can be verified.
pub fn of_pem(kid: &str, pem: &str) -> Option<SigningKey> {
    let key = |algorithm: &'static str| SigningKey {
        kid: kid.to_owned().into(),
        algorithm: algorithm.into(),
        public_key_pem: pem.to_owned().into(),
        dev: false,
    };
    ALGORITHMS.into_iter().map(key).find(token::is_usable)
}

fn of_key(key: Key) -> Option<SigningKey> {
    if key.kid.is_empty() || key.purpose.is_some_and(|purpose| purpose != "sig") {
        return None;
    }
    let bytes = |text: &str| BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok();
    let number = |text: &str| bytes(text).map(|bytes| BoxedUint::from_be_slice_vartime(&bytes));
    let (algorithm, pem) = match (key.kty.as_str(), key.crv.as_str()) {
        ("OKP", "Ed25519") => ("EdDSA", PublicKeyBytes(bytes(&key.x)?.try_into().ok()?).to_public_key_pem(LF)),
        ("EC", "P-256") => {
            // SEC 1: an uncompressed point begins with 4.
            let point = [vec![4], bytes(&key.x)?, bytes(&key.y)?].concat();
            ("ES256", p256::PublicKey::from_sec1_bytes(&point).ok()?.to_public_key_pem(LF))
        }
        ("RSA", _) => ("RS256", rsa::PublicKey::new(number(&key.n)?, number(&key.e)?).ok()?.to_public_key_pem(LF)),
        _ => return None,
    };
    // RFC 9864 gives the one curve that we know a name of its own.
    if key.alg.is_some_and(|alg| alg != algorithm && (algorithm, alg.as_str()) != ("EdDSA", "Ed25519")) {
        return None;
    }
    of_pem(&key.kid, &pem.ok()?).filter(|key| key.algorithm == algorithm)
}

#[cfg(test)]
mod tests {
    use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ED25519, PublicKeyData};
    use serde_json::json;

    use super::*;

    fn url(bytes: &[u8]) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    /// RFC 7515, appendix A.2: a key, and what it has signed.
    const RSA_N: &str = "ofgWCuLjybRlzo0tZWJjNiuSfb4p4fAkd_wWJcyQoTbji9k0l8W26mPddxHmfHQp-Vaw-4qPCJrcS2mJPMEzP1Pt0Bm4d4QlL-yRT-SFd2lZS-pCgNMsD1W_YpRPEwOWvG6b32690r2jZ47soMZo9wGzjb_7OMg0LOL-bSf63kpaSHSXndS5z5rexMdbBYUsLA9e-KXBdQOS-UTo7WTBEMa2R2CapHg665xsmtdVMTBQY4uDZlxvb3qCo5ZwKh9kG4LT6_I5IhlJH7aGhyxXFvUK-DWNmoudF8NAco9_h9iaGNj8q2ethFkMLs91kzk2PAcDTW9gb54h4FRWyuXpoQ";

    #[test]
    fn the_keys_of_all_algorithms_are_read() {
        let (ed, ec) = (KeyPair::generate_for(&PKCS_ED25519).unwrap(), KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256));
        let ec = ec.unwrap();
        let (x, y) = ec.der_bytes()[1..].split_at(32);
        let set = json!({ "keys": [
            { "kty": "RSA", "kid": "r", "use": "sig", "alg": "RS256", "n": RSA_N, "e": "AQAB", "x5c": ["left out"] },
            { "kty": "EC", "kid": "e", "crv": "P-256", "x": url(x), "y": url(y) },
            { "kty": "OKP", "kid": "d", "crv": "Ed25519", "alg": "EdDSA", "x": url(ed.der_bytes()) },
            { "kty": "OKP", "kid": "d", "crv": "Ed25519", "x": url(&[7; 32]) },
        ]});
        let keys = of_set(set.to_string().as_bytes()).unwrap();
        let told = |key: &SigningKey| {
            [key.kid.clone(), key.algorithm.clone()].map(|text| String::from_utf8_lossy(&text).into_owned())
        };
        assert_eq!(keys.iter().map(told).collect::<Vec<_>>(), [["d", "EdDSA"], ["e", "ES256"], ["r", "RS256"]]);
        let same = |pem: &[u8], of: &KeyPair| {
            rustls_pki_types::pem::PemObject::from_pem_slice(pem).map(
                |der: rustls_pki_types::SubjectPublicKeyInfoDer<'_>| {
                    assert_eq!(der.as_ref(), of.subject_public_key_info());
                },
            )
        };
        same(&keys[0].public_key_pem, &ed).unwrap();
        same(&keys[1].public_key_pem, &ec).unwrap();
    }

    #[test]
    fn keys_that_are_for_something_else_are_left_out() {
        let good = json!({ "kty": "RSA", "kid": "k", "n": RSA_N, "e": "AQAB" });
        let read = |change: serde_json::Value| {
            let mut key = good.clone();
            key.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
            of_set(json!({ "keys": [key] }).to_string().as_bytes()).unwrap().len()
        };
        assert_eq!(read(json!({})), 1);
        for bad in [
            json!({ "use": "enc" }),
            json!({ "alg": "PS256" }),
            json!({ "alg": "HS256" }),
            json!({ "kty": "oct", "k": "c2VjcmV0" }),
            json!({ "kid": "" }),
            json!({ "kid": null }),
            json!({ "n": "AQAB" }),
            json!({ "n": "not base64!" }),
            json!({ "kty": "EC", "crv": "P-256", "x": "AQAB", "y": "AQAB" }),
            json!({ "kty": "OKP", "crv": "Ed25519", "x": "" }),
        ] {
            assert_eq!(read(bad.clone()), 0, "{bad}");
        }
        for none in ["", "[]", "{}", "{\"keys\": 7}", "<html>"] {
            assert!(of_set(none.as_bytes()).is_none(), "{none}");
        }
    }

    #[test]
    fn a_private_key_is_no_public_one() {
        let (private, public) = token::generate_key().unwrap();
        assert_eq!(of_pem("k", &public).unwrap().algorithm, "EdDSA");
        assert!(of_pem("k", &private).is_none() && of_pem("k", "").is_none());
    }
}
