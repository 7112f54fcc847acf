//! Tests of the credentials' validation. Service accounts need an RSA key, so the end-to-end tests cover valid ones.

use base64::{Engine, engine::general_purpose::URL_SAFE_NO_PAD};
use p256::pkcs8::{EncodePrivateKey, LineEnding};

use super::*;

fn key() -> (SecretKey, String) {
    let key = SecretKey::from_slice(&generate_vapid_key().unwrap().private_key).unwrap();
    let pem = key.to_pkcs8_pem(LineEnding::LF).unwrap().to_string();
    (key, pem)
}

fn set_apns(private_key: &str) -> SetApns {
    let (team_id, key_id, topic) = ("DEF123GHIJ".into(), " abc123defg\n".into(), "com.example.chat".into());
    SetApns { team_id, key_id, topic, private_key: private_key.into(), ..SetApns::default() }
}

#[test]
fn a_p8_file_is_read_as_people_save_and_paste_it() {
    let (key, pem) = key();
    let bare: String = pem.lines().filter(|line| !line.starts_with("-----")).collect();
    let sec1 = key.to_sec1_pem(LineEnding::LF).unwrap().to_string();
    for text in [
        pem.clone(),
        format!("\u{feff}{}\r\n\r\n", pem.replace('\n', "\r\n")),
        pem.replace('\n', " "),
        format!("\"{}\"", pem.replace('\n', "\\n")),
        format!("Key for the chat\n  {}", pem.replace('\n', "\n  ")),
        format!("-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n{sec1}"),
        bare,
    ] {
        let stored = apns(&set_apns(&text)).unwrap();
        assert_eq!((&stored.private_key[..], stored.key_id.as_str()), (&key.to_bytes()[..], "ABC123DEFG"), "{text}");
    }
}

#[test]
fn wrong_apns_credentials_are_refused_by_field_without_quoting_the_key() {
    let (_, pem) = key();
    let good = set_apns(&pem);
    for (set, expected) in [
        (set_apns(""), "`apns.private_key` is empty"),
        (set_apns(&pem[..100]), "`apns.private_key` is incomplete"),
        (set_apns(&pem.replace("PRIVATE KEY", "CERTIFICATE")), "is a certificate"),
        (set_apns(&"A".repeat(40_000)), "the limit is 32768"),
        (SetApns { team_id: pem.clone(), ..good.clone() }, "`apns.team_id`"),
        (SetApns { topic: "com.example\r\nx: y".into(), ..good.clone() }, "`apns.topic`"),
        (SetApns { url: "http://relay.example".into(), ..good.clone() }, "`apns.url` is not https"),
        (SetApns { url: "https://me:secret@relay.example".into(), ..good.clone() }, "`apns.url`"),
    ] {
        let message = apns(&set).unwrap_err().message;
        assert!(message.contains(expected) && !message.contains(&pem[28..60]), "{message}");
    }
}

#[test]
fn other_files_are_not_taken_for_a_service_account() {
    let (_, pem) = key();
    let with_ec_key = serde_json::json!({ "type": "service_account", "private_key": pem }).to_string();
    for (text, expected) in [
        (pem.as_str(), "is not JSON"),
        ("\u{feff}{\"project_info\": {}}", "google-services.json"),
        ("[]", "its `type`"),
        (with_ec_key.as_str(), "an RSA key"),
    ] {
        let message = fcm(&SetFcm { service_account: text.into(), ..SetFcm::default() }).unwrap_err().message;
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn a_vapid_key_is_imported_in_the_usual_forms_and_replaced_only_on_request() {
    let (key, pem) = key();
    let raw = URL_SAFE_NO_PAD.encode(key.to_bytes());
    let import = |text: &str| SetVapid { private_key: text.into(), ..SetVapid::default() };
    for text in [pem, format!("{raw}=\n"), format!("{{\"privateKey\":\"{raw}\"}}"), format!("{{\"d\":\"{raw}\"}}")] {
        assert_eq!(vapid(None, &import(&text)).unwrap(), vapid_of(&key));
    }
    assert!(vapid(None, &import(&vapid_public_key(&vapid_of(&key)))).is_err());
    let old = VapidCredentials { subject: "mailto:a@example.com".into(), ..generate_vapid_key().unwrap() };
    assert_eq!(vapid(Some(&old), &SetVapid::default()).unwrap(), old);
    assert_eq!(vapid(Some(&old), &import(&raw)).unwrap_err().reason, "ALREADY_EXISTS");
    let new = vapid(Some(&old), &SetVapid { replace_key: true, ..import(&raw) }).unwrap();
    assert_eq!(new, VapidCredentials { subject: old.subject, ..vapid_of(&key) });
}

#[test]
fn a_subject_gets_the_form_that_every_push_service_accepts() {
    for text in ["ops@example.com", "mailto:ops@example.com", "mailto: ops@example.com"] {
        assert_eq!(subject(text).unwrap(), "mailto:ops@example.com");
    }
    assert_eq!(subject("https://example.com/@ops").unwrap(), "https://example.com/@ops");
    for text in ["ops", "ops@localhost", "https://localhost:8080", "http://example.com", "Ops <ops@example.com>"] {
        assert!(subject(text).is_err(), "{text}");
    }
}
