//! Pins, safety numbers and warnings.

use stentor_proto::v1;

use super::{Phone, call, reason, stored};
use crate::{
    identity::{DAY_MS, Verdict},
    ids,
    pb::{WarningKind, notice::Notice},
    testing::{APP, Server},
};

#[test]
fn a_changed_key_warns_and_a_verified_one_stops_sends() {
    let server = Server::new();
    let [mut ann, bob, cat] = ["ann", "bob", "cat"].map(|user| Phone::connected(&server, user, "a"));
    let sendable = |phone: &Phone| reason(phone.device.identity.check_sendable([ids::user_id(APP, "bob")]));
    let number = ann.number("bob").unwrap().number;
    assert_eq!(Vec::from_iter(number.split(' ').map(str::len)), [5; 12]);
    assert_eq!(bob.add(&server, "b").number("ann").unwrap().number, number);
    assert_ne!(cat.number("bob").unwrap().number, number);
    assert_eq!([reason(ann.number("nobody")), reason(ann.number("ann"))], ["NO_KEYS", "MALFORMED"]);
    assert_eq!(reason(ann.trust("bob", "", true)), "KEY_CHANGED");
    assert!(ann.trust("bob", &number.replace(' ', ""), true).unwrap().verified);

    bob.replace_key();
    assert_eq!(reason(ann.trust("bob", &number, true)), "KEY_CHANGED");
    ann.restart();
    for phone in [&ann, &cat] {
        let now = phone.number("bob").unwrap();
        assert!(now.changed && !now.verified);
        assert_eq!(phone.warnings(), [(WarningKind::KeyChanged, "bob".into())]);
    }
    assert_eq!([sendable(&ann), sendable(&cat)], ["KEY_CHANGED", "OK"]);
    let warning = call!(ann, list_warnings, <_>::default()).unwrap().warnings.remove(0);
    call!(ann, dismiss_warning, warning).unwrap();
    assert_eq!((ann.warnings().len(), &sendable(&ann)[..]), (0, "KEY_CHANGED"));

    bob.replace_key();
    let number = ann.number("bob").unwrap().number;
    assert_eq!((ann.warnings().len(), &sendable(&ann)[..]), (1, "KEY_CHANGED"));
    ann.trust("bob", &number, false).unwrap();
    assert_eq!((ann.warnings().len(), &sendable(&ann)[..]), (0, "OK"));
}

#[test]
fn only_leaves_under_the_pinned_key_are_valid() {
    let server = Server::new();
    let [ann, bob] = ["ann", "bob"].map(|user| Phone::connected(&server, user, "a"));
    let (leaf, key) = bob.leaf();
    assert_eq!(ann.device.identity.judge(&ann.device.context, &leaf, &key, None), Verdict::Unpinned);
    assert!(call!(ann, check, "bob", &leaf, &key, None).unwrap());
    assert!(!call!(ann, check, "cat", &leaf, &key, None).unwrap());
    assert!(!call!(ann, check, "bob", &leaf, &ann.leaf().1, None).unwrap());

    let asked = server.count("/GetKeys");
    let (planted, planted_key) = Phone::new(&Server::new(), "bob", "a").leaf();
    for _ in 0..3 {
        assert!(!call!(ann, check, "bob", &planted, &planted_key, None).unwrap());
    }
    assert_eq!(server.count("/GetKeys"), asked + 1);
    let (planted, planted_key) = Phone::new(&Server::new(), "ann", "b").leaf();
    assert!(!call!(ann, check, "ann", &planted, &planted_key, None).unwrap());

    bob.replace_key();
    let changed_ms = server.state().now_ms;
    assert!(call!(ann, check, "bob", &bob.leaf().0, &key, None).unwrap());
    assert_eq!(ann.warnings(), [(WarningKind::KeyChanged, "bob".into())]);
    for (sent_ms, valid) in [(Some(changed_ms - 1), true), (Some(changed_ms + DAY_MS), false), (None, false)] {
        for phone in [&ann, &bob] {
            assert_eq!(call!(phone, check, "bob", &leaf, &key, sent_ms).unwrap(), valid, "{sent_ms:?}");
        }
    }
}

#[test]
fn unsigned_devices_warn_once_and_within_a_limit() {
    let server = Server::new();
    let [ann, _bob] = ["ann", "bob"].map(|user| Phone::connected(&server, user, "a"));
    let bob = stored(&server, "bob");
    let real = bob.devices[0].key.clone();
    let list = |devices| [v1::UserKeys { user: "bob".into(), user_key: bob.user_key.clone(), devices }];
    let copied = list(vec![real.clone(), v1::DeviceKey { device: "copy".into(), ..real }]);
    call!(ann, observe, &copied).unwrap();
    let warnings = call!(ann, list_warnings, <_>::default()).unwrap().warnings;
    assert_eq!(
        Vec::from_iter(warnings.iter().map(|it| (it.kind(), &it.device[..]))),
        [(WarningKind::UnapprovedDevice, "copy")]
    );
    call!(ann, dismiss_warning, warnings[0].clone()).unwrap();
    call!(ann, observe, &copied).unwrap();
    assert_eq!(ann.warnings(), []);
    assert_eq!(ann.host.notices.lock().iter().filter(|notice| matches!(notice, Notice::Warning(_))).count(), 1);

    let invented = (0..250).map(|at| v1::DeviceKey { device: at.to_string(), ..<_>::default() });
    call!(ann, observe, &list(invented.collect())).unwrap();
    assert_eq!(ann.warnings().len(), 200);
}
