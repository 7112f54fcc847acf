//! Approval by code and by the recovery key, also against a server that lies.

use prost::Message;

use super::{Phone, call, change, reason, stored};
use crate::{
    identity::secret,
    rows::SealedSecrets,
    testing::{Fault, Server},
};

#[test]
fn secrets_are_forgiving_to_type_and_strict_otherwise() {
    let bytes: [u8; 16] = std::array::from_fn(|at| at as u8);
    let text = secret::format(&bytes);
    assert_eq!(text, "000G-40R4-0M30-E209-185G-R38E-1W");
    assert_eq!(secret::parse(" ooog 4Or4\u{2013}0m30e209\nl85g-r38e-Iw "), Some(bytes));
    for bad in ["", &text[1..], &format!("{text}0"), &text.replace('W', "X"), &text.replace('G', "U"), "密钥"] {
        assert_eq!(secret::parse::<16>(bad), None, "{bad}");
    }
    assert_eq!(secret::parse(&secret::format(&[0xff; 32])), Some([0xff; 32]));
}

#[test]
fn a_code_approves_only_the_device_that_shows_it() {
    let server = Server::new();
    let [first, mut second, third] = ["a", "b", "c"].map(|device| Phone::connected(&server, "ann", device));
    let code = second.status().approval_code;
    second.restart();
    assert_eq!(second.status().approval_code, code);
    assert_eq!(reason(call!(second, own)), "DEVICE_NOT_APPROVED");
    assert_eq!(reason(third.approve(&code)), "DEVICE_NOT_APPROVED");
    assert_eq!(reason(Phone::connected(&server, "bob", "a").approve(&code)), "BAD_APPROVAL_CODE");
    assert_eq!(reason(first.approve("nonsense")), "BAD_APPROVAL_CODE");
    assert_eq!(reason(first.approve(&secret::format(&[1; 16]))), "BAD_APPROVAL_CODE");

    server.state().faults.push(("/ShareSecrets", Fault::LoseResponse));
    assert_eq!(reason(first.approve(&code)), "LOST");
    let due_ms = call!(second, maintain, false).unwrap();
    assert_eq!(due_ms, server.state().now_ms + 2000);
    server.state().now_ms = due_ms;
    call!(second, maintain, false).unwrap();
    assert!(second.device.identity.is_approved());
    assert_eq!(first.approve(&code).unwrap(), "b", "a retry succeeds");

    assert_eq!(second.leaf().0.user_key, first.leaf().0.user_key);
    assert_eq!(second.status().approval_code, "");
    assert_eq!(Vec::from_iter(first.status().devices.iter().map(|device| device.approved)), [true, true, false]);
}

#[test]
fn the_server_cannot_redirect_an_approval() {
    let server = Server::new();
    let [first, second, planted] = ["a", "b", "planted"].map(|device| Phone::connected(&server, "ann", device));
    let (code, honest) = (second.status().approval_code, stored(&server, "ann"));
    change(&server, "ann", |user| user.devices[1].key.key = honest.devices[2].key.key.clone());
    assert_eq!(reason(first.approve(&code)), "BAD_APPROVAL_CODE", "another key under the proof");
    change(&server, "ann", |user| {
        user.devices[1].key = honest.devices[1].key.clone();
        user.devices[1].key.device = "other".into();
    });
    assert_eq!(reason(first.approve(&code)), "BAD_APPROVAL_CODE", "another name");

    change(&server, "ann", |user| *user = honest);
    first.approve(&code).unwrap();
    change(&server, "ann", |user| user.devices[2].approval_secrets = user.devices[1].approval_secrets.clone());
    assert!(!planted.status().approved);
    assert!(second.status().approved);
}

#[test]
fn recovery_secrets_that_the_user_key_has_not_signed_are_ignored_and_replaced() {
    let server = Server::new();
    let first = Phone::connected(&server, "ann", "a");
    let plant = |secrets: SealedSecrets| {
        change(&server, "ann", |user| {
            user.recovery_secrets = SealedSecrets { no: u64::MAX, ..secrets }.encode_to_vec().into()
        });
    };
    plant(SealedSecrets { sealed: "x".into(), ..<_>::default() });
    assert!(!first.status().has_recovery_key);
    let old = first.recovery_key();
    let of_old = SealedSecrets::decode(stored(&server, "ann").recovery_secrets).unwrap();
    let key = first.recovery_key();
    plant(of_old);
    let second = Phone::new(&server, "ann", "b");
    assert_eq!(reason(second.recover(&old)), "BAD_RECOVERY_KEY");
    first.connect();
    assert!(second.recover(&key).unwrap().approved);
}

#[test]
fn only_the_latest_recovery_key_approves() {
    let server = Server::new();
    let [first, second] = ["a", "b"].map(|device| Phone::connected(&server, "ann", device));
    assert_eq!(reason(second.recover(&secret::format(&[1; 32]))), "BAD_RECOVERY_KEY");
    assert_eq!(reason(call!(second, create_recovery_key, <_>::default())), "DEVICE_NOT_APPROVED");
    let old = first.recovery_key();
    server.state().faults.push(("/ShareSecrets", Fault::Delay));
    assert_eq!(reason(call!(first, create_recovery_key, <_>::default())), "LOST");
    let key = first.recovery_key();
    // The attempt whose key nobody has seen arrives last.
    server.deliver_delayed();
    first.connect();

    assert!(second.status().has_recovery_key);
    for bad in [&old, "", &key[1..]] {
        assert_eq!(reason(second.recover(bad)), "BAD_RECOVERY_KEY");
    }
    server.state().faults.push(("/PublishKeys", Fault::LoseRequest));
    assert_eq!(reason(second.recover(&key)), "LOST");
    assert!(second.recover(&key.to_lowercase()).unwrap().approved);
    assert_eq!(second.leaf().0.user_key, first.leaf().0.user_key);
}
