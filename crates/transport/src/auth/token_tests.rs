//! Tests of token verification and expiry.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use jsonwebtoken::{EncodingKey, Header};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use serde_json::json;
use stentor_proto::{internal::Revoke, reason::Reason};

use super::*;
use crate::view::AppInfo;

const NOW_S: u64 = 1_800_000_000;

impl Keys {
    fn who(&self, token: &str, now_s: u64) -> Result<Claims, BadToken> {
        self.verify(token, now_s).map(|caller| caller.claims)
    }
}

fn claims(app: &str) -> Claims {
    Claims {
        app: AppId::new(app).unwrap(),
        user: UserId::new("[Mad]Max").unwrap(),
        device: Some(DeviceId::new("phone").unwrap()),
        admin: false,
        expires_s: NOW_S + 60,
    }
}

fn app(name: &str, kid: &str, algorithm: &str, public_pem: &str) -> AppInfo {
    let key = SigningKey {
        kid: kid.to_owned().into(),
        algorithm: algorithm.to_owned().into(),
        public_key_pem: public_pem.to_owned().into(),
        dev: true,
    };
    AppInfo { app: name.into(), keys: vec![key], ..AppInfo::default() }
}

#[test]
fn tokens_of_both_algorithms_say_who_calls() {
    let (private, public) = generate_key().unwrap();
    let ec = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
    let keys = Keys::new(vec![app("a", "ed", "EdDSA", &public), app("b", "ec", "ES256", &ec.public_key_pem())], true);
    assert_eq!(keys.who(&mint(&private, "ed", &claims("a")).unwrap(), NOW_S), Ok(claims("a")));
    assert_eq!(keys.who(&mint(&ec.serialize_pem(), "ec", &claims("b")).unwrap(), NOW_S), Ok(claims("b")));
    let backend = Claims { device: None, admin: true, ..claims("a") };
    assert_eq!(keys.who(&mint(&private, "ed", &backend).unwrap(), NOW_S), Ok(backend));
}

#[test]
fn a_token_that_was_checked_before_is_still_judged() {
    let ((private, public), (forger, _)) = (generate_key().unwrap(), generate_key().unwrap());
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let token = mint(&private, "k", &claims("a")).unwrap();
    for _ in 0..2 {
        assert_eq!(keys.who(&token, NOW_S), Ok(claims("a")));
        assert_eq!(keys.who(&token, NOW_S + 60), Err(BadToken::Expired));
        assert_eq!(keys.who(&mint(&forger, "k", &claims("a")).unwrap(), NOW_S), Err(BadToken::Unverified));
    }
    assert!(keys.updated(&Settings::from_apps(vec![app("a", "k", "EdDSA", &public)])).is_none());
    // With other keys everything is checked anew.
    let others = keys.updated(&Settings::default()).unwrap();
    assert_eq!(others.who(&token, NOW_S), Err(BadToken::Unverified));
}

#[test]
fn an_expired_token_is_told_from_a_forged_one() {
    let ((private, public), (forger, _)) = (generate_key().unwrap(), generate_key().unwrap());
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let token = mint(&private, "k", &claims("a")).unwrap();
    assert_eq!(keys.who(&token, NOW_S + 59).map(|c| c.expires_s), Ok(NOW_S + 60));
    assert_eq!(keys.who(&token, NOW_S + 60), Err(BadToken::Expired));
    let forged = mint(&forger, "k", &claims("a")).unwrap();
    assert_eq!(keys.who(&forged, NOW_S), Err(BadToken::Unverified));
    assert_eq!(keys.who(&forged, NOW_S + 60), Err(BadToken::Unverified));
}

/// A token as some other library writes it.
fn foreign_made(private: &str, alg: &str, payload: &serde_json::Value) -> String {
    let encode = |part: &serde_json::Value| BASE64_URL_SAFE_NO_PAD.encode(part.to_string());
    let message = format!("{}.{}", encode(&json!({ "typ": "JWT", "alg": alg, "kid": "k" })), encode(payload));
    let key = EncodingKey::from_ed_pem(private.as_bytes()).unwrap();
    let signature = jsonwebtoken::crypto::sign(message.as_bytes(), &key, Algorithm::EdDSA).unwrap();
    format!("{message}.{signature}")
}

#[test]
fn tokens_are_taken_as_the_standards_allow_them() {
    let (private, public) = generate_key().unwrap();
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let verify = |alg: &str, more: serde_json::Value| {
        let mut payload = json!({ "app": "a", "sub": "[Mad]Max", "dev": "phone", "exp": NOW_S + 60 });
        payload.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        keys.who(&foreign_made(&private, alg, &payload), NOW_S)
    };
    let good = Ok(claims("a"));
    assert_eq!(verify("EdDSA", json!({})), good);
    assert_eq!(verify("Ed25519", json!({})), good);
    assert_eq!(verify("EdDSA", json!({ "exp": NOW_S as f64 + 60.25, "iat": NOW_S as f64 + 0.25 })), good);
    assert_eq!(verify("EdDSA", json!({ "nbf": NOW_S as f64 + 0.75, "aud": { "any": "thing" } })), good);
    assert_eq!(verify("EdDSA", json!({ "nbf": null })), good);
    assert_eq!(verify("EdDSA", json!({ "nbf": NOW_S + 3_600 })), Err(BadToken::NotYet));
    assert_eq!(verify("EdDSA", json!({ "exp": NOW_S as f64 - 0.5 })), Err(BadToken::Expired));
    assert_eq!(verify("EdDSA", json!({ "exp": -1 })), Err(BadToken::Expired));
    assert_eq!(verify("EdDSA", json!({ "exp": "tomorrow" })), Err(BadToken::Invalid(Claim::Expiry)));
    for alg in ["ES256", "none"] {
        assert_eq!(verify(alg, json!({})), Err(BadToken::Unverified), "{alg}");
    }
}

#[test]
fn who_has_an_audience_takes_only_what_names_it() {
    let (private, public) = generate_key().unwrap();
    let keys = |audience: Option<&str>| {
        Keys::new(vec![app("a", "k", "EdDSA", &public)], true).for_audience(audience.map(Into::into))
    };
    let of = |aud: serde_json::Value| {
        let payload = json!({ "app": "a", "sub": "[Mad]Max", "dev": "phone", "exp": NOW_S + 60, "aud": aud });
        foreign_made(&private, "EdDSA", &payload)
    };
    let cases = [(json!("chat"), true), (json!(["mail", "chat"]), true), (json!("mail"), false), (json!([]), false)];
    for (aud, fits) in cases {
        let expected = if fits { Ok(claims("a")) } else { Err(BadToken::WrongAudience) };
        assert_eq!(keys(Some("chat")).who(&of(aud.clone()), NOW_S), expected, "{aud}");
        assert_eq!(keys(None).who(&of(aud), NOW_S), Ok(claims("a")));
    }
    let without = mint(&private, "k", &claims("a")).unwrap();
    assert_eq!(keys(Some("chat")).who(&without, NOW_S), Err(BadToken::WrongAudience));
}

#[test]
fn callers_are_told_what_is_wrong_with_a_token() {
    let told = |bad: BadToken| Refusal::from(bad);
    assert_eq!(told(BadToken::Expired), Reason::TokenExpired.refusal());
    assert_eq!(told(BadToken::Unverified), Reason::Unauthenticated.refusal());
    let early = told(BadToken::NotYet);
    assert!(early.reason == "UNAUTHENTICATED" && early.message.contains("not valid yet"), "{early:?}");
}

#[test]
fn a_public_key_is_no_secret() {
    let (_, public) = generate_key().unwrap();
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let payload = json!({ "app": "a", "sub": "u", "adm": true, "exp": NOW_S + 60 });
    let der = keys.app("a").keys[0].1.key.try_get_as_bytes().unwrap().to_vec();
    for secret in [public.as_bytes(), &der] {
        let header = Header { kid: Some("k".into()), ..Header::new(Algorithm::HS256) };
        let token = jsonwebtoken::encode(&header, &payload, &EncodingKey::from_secret(secret).unwrap()).unwrap();
        assert_eq!(keys.who(&token, NOW_S), Err(BadToken::Unverified));
    }
}

#[test]
fn a_key_of_one_algorithm_takes_no_token_of_the_other() {
    let (_, public) = generate_key().unwrap();
    let ec = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).unwrap();
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let token = mint(&ec.serialize_pem(), "k", &claims("a")).unwrap();
    assert_eq!(keys.who(&token, NOW_S), Err(BadToken::Unverified));
}

#[test]
fn unknown_keys_and_foreign_apps_are_refused() {
    let ((a, a_public), (b, b_public)) = (generate_key().unwrap(), generate_key().unwrap());
    let keys = Keys::new(vec![app("a", "ka", "EdDSA", &a_public), app("b", "kb", "EdDSA", &b_public)], true);
    assert_eq!(keys.who(&mint(&a, "nobody", &claims("a")).unwrap(), NOW_S), Err(BadToken::Unverified));
    assert_eq!(keys.who(&mint(&a, "ka", &claims("b")).unwrap(), NOW_S), Err(BadToken::WrongApp));
    assert_eq!(keys.who(&mint(&a, "ka", &claims("c")).unwrap(), NOW_S), Err(BadToken::WrongApp));
    assert_eq!(keys.who(&mint(&b, "ka", &claims("b")).unwrap(), NOW_S), Err(BadToken::Unverified));
    // The same kid in two apps: each is checked with its own key.
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &a_public), app("b", "k", "EdDSA", &b_public)], true);
    assert_eq!(keys.who(&mint(&b, "k", &claims("b")).unwrap(), NOW_S), Ok(claims("b")));
    assert_eq!(keys.who(&mint(&a, "k", &claims("b")).unwrap(), NOW_S), Err(BadToken::Unverified));
}

#[test]
fn every_changed_byte_is_found() {
    let (private, public) = generate_key().unwrap();
    let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true);
    let token = mint(&private, "k", &claims("a")).unwrap();
    for at in 0..token.len() {
        let mut bytes = token.clone().into_bytes();
        bytes[at] = if bytes[at] == b'A' { b'B' } else { b'A' };
        let changed = String::from_utf8(bytes).unwrap();
        assert!(keys.who(&changed, NOW_S).is_err(), "byte {at}");
        assert!(keys.who(&token[..at], NOW_S).is_err(), "cut at {at}");
    }
    assert_eq!(keys.who(&token.repeat(100), NOW_S), Err(BadToken::TooLong));
}

#[test]
fn a_development_key_signs_nothing_in_production() {
    let ((dev, dev_public), (real, real_public)) = (generate_key().unwrap(), generate_key().unwrap());
    let mut info = app("a", "dev", "EdDSA", &dev_public);
    info.keys.extend(app("a", "real", "EdDSA", &real_public).keys);
    info.keys[1].dev = false;
    for (development, expected) in [(false, Err(BadToken::Unverified)), (true, Ok(claims("a")))] {
        let keys = Keys::new(vec![info.clone()], development);
        assert_eq!(keys.who(&mint(&dev, "dev", &claims("a")).unwrap(), NOW_S), expected);
        assert_eq!(keys.who(&mint(&real, "real", &claims("a")).unwrap(), NOW_S), Ok(claims("a")));
    }
}

#[test]
fn unusable_keys_are_left_out_without_a_panic() {
    // A valid PEM of an Ed25519 key with one byte too few.
    let short = "-----BEGIN PUBLIC KEY-----\nMCkwBQYDK2VwAyAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA==\n-----END PUBLIC KEY-----\n";
    let (private, public) = generate_key().unwrap();
    let apps = [short, "", "-----BEGIN PUBLIC KEY-----\n-----END PUBLIC KEY-----\n", &private]
        .map(|pem| app("bad", "k", "EdDSA", pem))
        .into_iter()
        .chain([
            app("rsa", "k", "RS256", &public),
            app("mixed", "k", "ES256", &public),
            app("a", "k", "EdDSA", &public),
        ]);
    let keys = Keys::new(apps.collect(), true);
    for name in ["bad", "rsa", "mixed"] {
        assert!(keys.who(&mint(&private, "k", &claims(name)).unwrap(), NOW_S).is_err());
    }
    assert!(keys.who(&mint(&private, "k", &claims("a")).unwrap(), NOW_S).is_ok());
}

fn revoke(user: &str, device: &str, issued_ms: u64) -> Revoke {
    let [user, device] = [user, device].map(|id| id.to_owned().into());
    Revoke { app: "a".into(), user, device, issued_ms, until_ms: issued_ms + 1_000_000, ..Default::default() }
}

#[test]
fn tokens_of_a_revoked_user_or_device_are_refused_unless_they_are_newer() {
    let (private, public) = generate_key().unwrap();
    let at_ms = NOW_S * 1_000;
    let judge = |revoke: Revoke, issued: serde_json::Value, now_s: u64| {
        let keys = Keys::new(vec![app("a", "k", "EdDSA", &public)], true).without(vec![revoke]);
        let mut payload = json!({ "app": "a", "sub": "ann", "dev": "phone", "exp": NOW_S + 9_999 });
        payload.as_object_mut().unwrap().extend(issued.as_object().unwrap().clone());
        keys.who(&foreign_made(&private, "EdDSA", &payload), now_s).map(drop)
    };
    let refused = Err(BadToken::Revoked);
    for (issued, expected) in [
        (json!({ "iat": NOW_S - 5 }), refused),
        (json!({ "iat": NOW_S }), refused),
        (json!({ "iat": NOW_S as f64 + 0.25 }), Ok(())),
        (json!({ "iat": NOW_S + 1 }), Ok(())),
        (json!({}), refused),
        // A clock that is so wrong says nothing.
        (json!({ "iat": NOW_S + 3_600 }), refused),
    ] {
        assert_eq!(judge(revoke("ann", "", at_ms), issued.clone(), NOW_S + 2), expected, "{issued}");
        assert_eq!(judge(revoke("ann", "phone", at_ms), issued.clone(), NOW_S + 2), expected, "{issued}");
        assert_eq!(judge(revoke("ann", "laptop", at_ms), issued.clone(), NOW_S + 2), Ok(()));
        assert_eq!(judge(revoke("bob", "", at_ms), issued, NOW_S + 2), Ok(()));
    }
    let old = json!({ "iat": NOW_S - 5 });
    assert_eq!(judge(revoke("ann", "", at_ms), old.clone(), NOW_S + 999), refused);
    assert_eq!(judge(revoke("ann", "", at_ms), old, NOW_S + 1_000), Ok(()), "it has ended");
}

#[test]
fn who_was_let_in_is_judged_again() {
    let ((old, old_public), (_, new_public)) = (generate_key().unwrap(), generate_key().unwrap());
    let apps = |public: &str| vec![app("a", "k", "EdDSA", public)];
    let keys = Keys::new(apps(&old_public), true);
    let token = mint_at(&old, "k", &claims("a"), NOW_S).unwrap();
    let caller = keys.verify(&token, NOW_S).unwrap();
    assert_eq!(keys.check(&caller, NOW_S + 59), Ok(()));
    assert_eq!(keys.check(&caller, NOW_S + 60), Err(BadToken::Expired));
    let rotated = keys.updated(&Settings::from_apps(apps(&new_public))).unwrap();
    assert_eq!(rotated.who(&token, NOW_S), Err(BadToken::Unverified), "the cached check was for the old key");
    assert_eq!(rotated.check(&caller, NOW_S), Err(BadToken::KeyRemoved), "under the same kid");
    let one = Revoke { app: "a".into(), token: caller.token_digest().to_vec().into(), ..Default::default() };
    let without = keys.without(vec![one]);
    assert_eq!(without.check(&caller, NOW_S), Err(BadToken::Revoked));
    assert_eq!(without.who(&token, NOW_S), Err(BadToken::Revoked));
    assert_eq!(without.owner(&token, NOW_S), Ok(caller), "it can be revoked again");
    let other = mint_at(&old, "k", &claims("a"), NOW_S - 1).unwrap();
    assert_eq!(without.who(&other, NOW_S), Ok(claims("a")), "another token of the same device");
}
