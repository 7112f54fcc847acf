//! The device's keys on the server: races, lost responses, renewal, restores and the replacement of the user key.

use futures_util::future::join;
use stentor_proto::v1;

use super::{Phone, call, change, reason, stored};
use crate::{
    identity::DAY_MS,
    pb::WarningKind,
    testing::{Fault, Server, block_on},
    vault,
};

#[test]
fn of_two_first_devices_one_sets_the_user_key() {
    let server = Server::new();
    let [a, b] = ["a", "b"].map(|device| Phone::new(&server, "ann", device));
    let (of_a, of_b) = (a.device.identity.own(&a.device.context), b.device.identity.own(&b.device.context));
    let (of_a, of_b) = block_on(join(of_a, of_b));
    assert_eq!([reason(of_a), reason(of_b)], ["OK", "DEVICE_NOT_APPROVED"]);
    assert_eq!(server.count("/PublishKeys"), 3, "both have tried");
    assert_eq!(b.warnings(), []);
    a.approve(&b.status().approval_code).unwrap();
    assert_eq!(b.leaf().0.user_key, a.leaf().0.user_key);
}

#[test]
fn no_fault_loses_a_user_key_that_the_server_has() {
    for seed in 0..12 {
        let server = Server::new();
        let mut phone = Phone::new(&server, "ann", "a");
        server.state().random.0 = seed;
        server.state().fault_percent = 35;
        for round in 0..6 {
            *phone.host.failing_writes.lock() = usize::from((seed + round) % 5 == 0);
            let _ = if round % 2 == 0 {
                call!(phone, refresh)
            } else {
                call!(phone, replace_user_key, <_>::default()).map(drop)
            };
            phone.restart();
            if round % 3 == 2 {
                server.deliver_delayed();
            }
        }
        (server.state().fault_percent, *phone.host.failing_writes.lock()) = (0, 0);
        assert!(phone.status().approved, "seed {seed}");
        let user = stored(&server, "ann");
        assert_eq!(user.user_key, phone.leaf().0.user_key[..], "seed {seed}");
        assert_eq!(user.devices[0].packages.len(), 32, "seed {seed}");
    }
}

#[test]
fn packages_are_renewed_and_old_ones_still_open_a_welcome() {
    let server = Server::new();
    let [ann, bob] = ["ann", "bob"].map(|user| Phone::connected(&server, user, "a"));
    let packages = || stored(&server, "bob").devices[0].packages.clone();
    let rows = || bob.host.rows.lock().keys().filter(|key| key.starts_with("k/package/")).count();
    let published = server.count("/PublishKeys");
    bob.connect();
    assert_eq!(server.count("/PublishKeys"), published);

    server.state().create("c", &["ann", "bob"], true);
    let send = v1::Send { conversation: "c".into(), client_id: "1".into(), text: "hi".into(), ..<_>::default() };
    let seq = block_on(ann.device.send(send)).unwrap().seq;
    change(&server, "bob", |user| user.devices[0].packages.truncate(15));
    bob.connect();
    let refilled = packages();
    assert_eq!(refilled.len(), 32);
    server.state().now_ms += 31 * DAY_MS;
    call!(bob, maintain, false).unwrap();
    assert!(packages().iter().all(|package| !refilled.contains(package)));

    assert_eq!(rows(), 3 * 33);
    let items = server.state().conversation("c").items("bob", 0);
    block_on(bob.device.receive("c", items)).unwrap();
    let entry = block_on(vault::entry(&bob.device.context, "c", seq)).unwrap().unwrap();
    assert_eq!(entry.payload.unwrap().body, "hi");
    assert_eq!(rows(), 3 * 33 - 1, "the used package is erased");
    server.state().now_ms += 181 * DAY_MS;
    bob.connect();
    assert_eq!(rows(), 2 * 33);
}

#[test]
fn a_new_user_key_locks_out_the_other_devices() {
    let server = Server::new();
    let first = Phone::connected(&server, "ann", "a");
    let (stolen, key, (old, device_key)) = (first.add(&server, "stolen"), first.recovery_key(), first.leaf());
    server.state().faults.push(("/PublishKeys", Fault::LoseResponse));
    assert_eq!(reason(call!(first, replace_user_key, <_>::default())), "LOST");
    let new = stored(&server, "ann").user_key;
    first.replace_key();
    assert_eq!(stored(&server, "ann").user_key, new, "the retry makes no third key");
    assert_ne!(new, old.user_key[..]);
    assert_eq!(first.leaf().1, device_key);

    let status = stolen.status();
    assert!(!status.approved && !status.has_recovery_key);
    assert_eq!(stolen.warnings(), [(WarningKind::KeyChanged, "ann".into())]);
    assert_eq!(reason(stolen.recover(&key)), "BAD_RECOVERY_KEY");
    first.approve(&status.approval_code).unwrap();
    assert!(stolen.status().approved);
    assert_eq!(stolen.warnings(), []);
}

#[test]
fn devices_repair_what_a_restore_or_a_removal_has_dropped() {
    let server = Server::new();
    let first = Phone::connected(&server, "ann", "a");
    let backup = stored(&server, "ann");
    first.replace_key();
    let (second, key) = (first.add(&server, "b"), first.recovery_key());
    second.connect();
    let present = stored(&server, "ann").user_key;
    for (round, restored) in [backup, <_>::default()].into_iter().enumerate() {
        change(&server, "ann", |user| *user = restored);
        second.connect();
        assert_eq!(stored(&server, "ann").user_key, present);
        assert!(first.status().approved);
        assert!(Phone::new(&server, "ann", &format!("new {round}")).recover(&key).unwrap().approved);
    }
    server.state().remove_device("ann", "b");
    second.connect();
    let device = stored(&server, "ann").devices.pop().unwrap();
    assert_eq!((&device.key.device[..], device.key.signature.len(), device.packages.len()), ("b", 64, 32));
    assert_eq!([first.warnings(), second.warnings()], [[], []]);
}
