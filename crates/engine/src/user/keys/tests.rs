//! Tests keys, claims and the archive. Each command also runs on rows that are loaded one by one.

use std::collections::BTreeSet;

use bytes::BytesMut;
use stentor_proto::{
    ids::{Seq, StampMs},
    internal::{ArchiveSweep, KeyClaim, KeyPublication, SignIn},
    v1::{PublishKeysRequest, PutArchivePartRequest},
};

use super::*;
use crate::{
    apply::{Context, LEVEL, apply_command},
    effect::Applied,
    rows::{MemoryRows, NotLoaded, Row},
    samples::{ann_id, app},
};

/// Rows of which only those that were asked for before are in memory.
struct Cold<'a>(&'a mut MemoryRows, &'a BTreeSet<RowKey>);

impl Rows for Cold<'_> {
    fn get(&mut self, key: &RowKey) -> Result<Option<&Row>, NotLoaded> {
        if self.1.contains(key) { self.0.get(key) } else { Err(NotLoaded(key.clone())) }
    }
    fn get_mut(&mut self, key: &RowKey) -> Option<&mut Row> {
        self.0.get_mut(key)
    }
    fn put(&mut self, key: RowKey, row: Row) {
        self.0.put(key, row);
    }
    fn remove(&mut self, key: &RowKey) {
        self.0.remove(key);
    }
    fn append_event(&mut self, _: &Entity, _: Seq, _: &[u8]) {}
    fn expire_events(&mut self, _: &Entity, _: Seq, _: u64) {}
    fn remove_events(&mut self, _: &Entity, _: u64) {}
}

#[derive(Default)]
struct Ann {
    rows: MemoryRows,
    now_ms: u64,
}

fn entity() -> Entity {
    Entity::user("app", "ann")
}

fn filled(byte: u8, length: usize) -> Bytes {
    vec![byte; length].into()
}

/// A signed device of the user key 1.
fn signed(key: u8) -> PublishKeysRequest {
    let device = Some(DeviceKey { key: filled(key, 32), signature: filled(key, 64), ..Default::default() });
    PublishKeysRequest { user_key: filled(1, 32), device, last_resort: "last".into(), ..Default::default() }
}

fn waiting(key: u8, proof: &'static str) -> PublishKeysRequest {
    let device = Some(DeviceKey { key: filled(key, 32), approval_proof: proof.into(), ..Default::default() });
    PublishKeysRequest { expect_user_key: filled(1, 32), device, ..Default::default() }
}

fn with_packages(request: PublishKeysRequest, count: u8, key_packages_no: u64) -> PublishKeysRequest {
    PublishKeysRequest { key_packages: (0..count).map(|n| filled(n, 1)).collect(), key_packages_no, ..request }
}

impl Ann {
    fn with(devices: &[&str]) -> Self {
        let mut ann = Self::default();
        for (device, key) in devices.iter().zip(10..) {
            ann.open(device, None);
            ann.publish(device, with_packages(signed(key), 2, 1)).unwrap();
        }
        ann.take_task();
        ann
    }

    /// A command that is restarted or refused must have changed nothing.
    fn apply(&mut self, made: &Command) -> Result<(), Reason> {
        let (ctx, before) = (Context { stamp: StampMs(self.now_ms), level: LEVEL, time_ms: 0 }, self.rows.clone());
        let (mut loaded, mut out, made) = (BTreeSet::new(), Applied::default(), command::encode(made));
        loop {
            match apply_command(&mut Cold(&mut self.rows, &loaded), &ctx, &made, &mut BytesMut::new(), &mut out) {
                Err(ApplyError::NotLoaded(NotLoaded(key))) => assert!(loaded.insert(key) && self.rows == before),
                applied => break applied.unwrap(),
            }
        }
        let Outcome::Refused { reason, .. } = out.outcomes.remove(0) else { return Ok(()) };
        assert!(self.rows == before);
        Err(reason)
    }

    fn change(&mut self, what: Change) -> Result<(), Reason> {
        self.apply(&change(&app(), &ann_id(), what))
    }

    fn open(&mut self, device: &str, sign_in: Option<SignIn>) {
        self.apply(&command::sign_in(&app(), &ann_id(), &DeviceId::new(device).unwrap(), &[1; 16], sign_in)).unwrap();
    }

    /// The access token is as old as the command.
    fn publish(&mut self, device: &str, request: PublishKeysRequest) -> Result<(), Reason> {
        let (request, issued_ms) = (Some(Box::new(request)), self.now_ms);
        self.change(Change::Publish(KeyPublication {
            device: device.into(),
            request,
            credential: issued_ms,
            issued_ms,
        }))
    }

    fn share(&mut self, device: &str, secrets: &'static str) -> Result<(), Reason> {
        let (expect_user_key, secrets) = (self.row().user_key, secrets.into());
        self.change(Change::Share(ShareSecretsRequest { expect_user_key, device: device.into(), secrets }))
    }

    fn claim(&mut self, device: &str, number: u128) -> Option<Bytes> {
        let id = Bytes::copy_from_slice(&number.to_be_bytes());
        self.change(Change::Claim(KeyClaim { id: id.clone(), devices: vec![device.into(), device.into()] })).unwrap();
        let Row::KeyPackages(row) = self.rows.rows.get(&packages::packages_key(&entity(), device))? else { panic!() };
        assert!(row.claims.len() <= packages::MAX_CLAIMS);
        packages::claimed(self.row().devices.iter().find(|it| name(it) == device)?, row, &id)
    }

    fn put(&mut self, id: u8, bytes: usize) -> Result<(), Reason> {
        let (expect_user_key, id, data) = (self.row().user_key, filled(id, 16), filled(7, bytes));
        self.change(Change::PutPart(PutArchivePartRequest { expect_user_key, id, data }))
    }

    fn row(&self) -> UserKeysRow {
        if let Some(Row::UserKeys(row)) = self.rows.rows.get(&keys_key(&entity())) {
            (**row).clone()
        } else {
            Default::default()
        }
    }

    fn devices(&self) -> Vec<String> {
        self.row().devices.iter().map(|it| name(it).to_owned()).collect()
    }

    fn subs(&self, kind: Kind) -> Vec<Bytes> {
        self.rows.rows.keys().filter(|key| key.kind() == Some(kind)).map(|key| key.name().sub).collect()
    }

    fn task(&self) -> Option<KeyChangeRow> {
        if let Some(Row::KeyChange(row)) = self.rows.rows.get(&change_key(&entity())) {
            Some(row.clone())
        } else {
            None
        }
    }

    /// Whether a task was pending.
    fn take_task(&mut self) -> bool {
        let Some(task) = self.task() else { return false };
        self.change(Change::Noted(task)).unwrap();
        self.task().is_none()
    }
}

#[test]
fn of_two_first_devices_one_sets_the_user_key() {
    let mut ann = Ann::with(&["phone"]);
    assert_eq!(ann.publish("laptop", signed(11)), Err(Reason::UnknownDevice));
    ann.open("laptop", None);
    let rival = PublishKeysRequest { user_key: filled(2, 32), ..signed(11) };
    assert_eq!(ann.publish("laptop", rival), Err(Reason::WrongUserKey));
    assert_eq!(ann.publish("phone", signed(10)), Ok(()), "a repeat");
    assert!(!ann.take_task());
    assert_eq!(Ann::default().share("", "x"), Err(Reason::WrongUserKey));
}

#[test]
fn only_an_approval_reaches_conversations_and_a_late_repeat_does_not_undo_it() {
    let mut ann = Ann::with(&["phone"]);
    ann.open("laptop", None);
    ann.publish("laptop", with_packages(waiting(11, "code"), 1, 1)).unwrap();
    assert_eq!((ann.claim("laptop", 1), ann.share("phone", "x")), (None, Err(Reason::UnknownDevice)));
    ann.share("laptop", "sealed").unwrap();
    ann.publish("laptop", waiting(11, "code")).unwrap();
    assert_eq!(ann.row().devices[1].approval_secrets, "sealed");
    ann.publish("laptop", waiting(11, "new code")).unwrap();
    assert!(ann.row().devices[1].approval_secrets.is_empty() && !ann.take_task());
    let incomplete = PublishKeysRequest { last_resort: Bytes::new(), ..signed(11) };
    assert_eq!(ann.publish("laptop", incomplete), Err(Reason::Malformed));
    ann.publish("laptop", signed(11)).unwrap();
    assert!(ann.take_task());
    ann.publish("laptop", waiting(11, "code")).unwrap();
    assert!(is_approved(&ann.row().devices[1]) && !ann.take_task());
    // The device has lost its store, and comes back under its id.
    ann.publish("laptop", waiting(12, "code")).unwrap();
    assert!(!is_approved(&ann.row().devices[1]) && ann.take_task());
    assert_eq!(ann.subs(Kind::KeyPackages), ["phone"]);
}

#[test]
fn a_package_is_given_once_and_a_repeat_gets_the_same() {
    let mut ann = Ann::with(&["phone"]);
    let given = [1, 2, 3, 1].map(|number| ann.claim("phone", number).unwrap());
    assert_eq!(given, [filled(1, 1), filled(0, 1), "last".into(), filled(1, 1)]);
    ann.publish("phone", with_packages(signed(10), 2, 1)).unwrap();
    assert_eq!(ann.claim("phone", 4).unwrap(), "last", "a late repeat brings no package back");
    ann.publish("phone", with_packages(signed(10), 100, 2)).unwrap();
    assert_eq!(ann.claim("phone", 3).unwrap(), "last");
    let single_use: BTreeSet<_> =
        (10..400).filter_map(|number| ann.claim("phone", number)).filter(|it| it != "last").collect();
    assert_eq!(single_use.len(), packages::SINGLE_USE_CLAIMS - 2);
    assert_eq!(ann.claim("phone", 1), Some(filled(1, 1)));
    ann.now_ms = packages::KEPT_MS;
    assert!(ann.claim("phone", 999).is_some_and(|it| it != "last" && !single_use.contains(&it)));
    assert!(!ann.take_task());
}

#[test]
fn a_removed_displaced_or_revoked_device_loses_its_keys() {
    let mut ann = Ann::with(&["removed", "displaced", "old", "new", "other"]);
    ann.apply(&command::remove_device(&app(), &ann_id(), &DeviceId::new("removed").unwrap(), &[])).unwrap();
    assert!(ann.take_task());
    for (device, token) in [("displaced", 1), ("new", 2)] {
        ann.open(device, Some(SignIn { kind: "mobile".into(), limit: 1, token, issued_ms: 0 }));
    }
    assert!(ann.take_task());
    assert_eq!(ann.publish("displaced", signed(11)), Err(Reason::DeviceSignedOut));
    assert_eq!(ann.devices(), ["old", "new", "other"]);
    ann.now_ms = 9;
    ann.publish("new", signed(13)).unwrap();
    for (revocation, left) in [
        (KeyRevocation { device: "new".into(), issued_upto_ms: 8, ..Default::default() }, &["old", "new", "other"][..]),
        (KeyRevocation { device: "old".into(), ..Default::default() }, &["new", "other"][..]),
        (KeyRevocation { all_devices: true, issued_upto_ms: 8, ..Default::default() }, &["new"][..]),
        (KeyRevocation { credential: 9, ..Default::default() }, &[][..]),
    ] {
        ann.change(Change::Revoke(revocation)).unwrap();
        assert_eq!(ann.devices(), left);
        assert_eq!((ann.take_task(), ann.subs(Kind::KeyPackages).len()), (left.len() < 3, left.len()));
    }
    let only_packages = PublishKeysRequest { device: None, ..with_packages(waiting(0, ""), 1, 5) };
    assert_eq!(ann.publish("old", only_packages), Err(Reason::UnknownDevice));
    assert_eq!(ann.row().user_key, filled(1, 32), "the recovery key still works");
}

#[test]
fn a_change_during_the_task_keeps_it_pending_for_all_conversations() {
    let mut ann = Ann::with(&["phone"]);
    ann.publish("phone", signed(11)).unwrap();
    let partly = KeyChangeRow { slots: vec![7], ..ann.task().unwrap() };
    ann.change(Change::Noted(partly.clone())).unwrap();
    assert_eq!(ann.task().as_ref(), Some(&partly));
    ann.publish("phone", signed(12)).unwrap();
    ann.change(Change::Noted(KeyChangeRow { slots: Vec::new(), ..partly })).unwrap();
    assert_eq!(ann.task().map(|task| task.slots), Some(Vec::new()));
}

#[test]
fn a_new_user_key_drops_devices_packages_secrets_and_archive() {
    let mut ann = Ann::with(&["phone", "stolen"]);
    ann.share("", "sealed").unwrap();
    ann.put(1, 5).unwrap();
    let replacement = PublishKeysRequest { expect_user_key: filled(1, 32), user_key: filled(2, 32), ..signed(10) };
    ann.publish("phone", replacement.clone()).unwrap();
    assert!(ann.take_task() && ann.row().recovery_secrets.is_empty() && ann.subs(Kind::KeyPackages).is_empty());
    assert_eq!(ann.publish("stolen", signed(11)), Err(Reason::WrongUserKey));
    ann.put(1, 3).unwrap();
    ann.publish("phone", replacement).unwrap();
    ann.change(Change::Sweep(ArchiveSweep { subs: ann.subs(Kind::ArchiveEntry) })).unwrap();
    let (row, left) = (ann.row(), ann.subs(Kind::ArchiveData));
    assert_eq!((ann.devices(), row.archive_bytes, row.archive_parts), (vec!["phone".to_owned()], 3, 1));
    assert_eq!(left, [archive::data_key(&entity(), row.generation, &[1; 16]).name().sub]);
    assert_eq!(ann.subs(Kind::ArchiveEntry), left);
}

#[test]
fn a_full_archive_can_shrink() {
    let mut ann = Ann::with(&["phone"]);
    assert_eq!(ann.put(1, archive::MAX_PART_BYTES + 1), Err(Reason::BodyTooLarge));
    ann.put(1, 10).unwrap();
    let full = |archive_bytes, archive_parts, ann: &mut Ann| {
        let row = UserKeysRow { archive_bytes, archive_parts, ..ann.row() };
        ann.rows.put(keys_key(&entity()), row.into());
    };
    full(archive::MAX_BYTES, 1, &mut ann);
    let refused = Err(Reason::ArchiveFull);
    assert_eq!([ann.put(1, 11), ann.put(2, 1), ann.put(1, 9), ann.put(2, 1)], [refused, refused, Ok(()), Ok(())]);
    full(10, archive::MAX_PARTS, &mut ann);
    assert_eq!([ann.put(3, 1), ann.put(1, 20), ann.put(9, 0), ann.put(3, 1)], [refused, Ok(()), Ok(()), refused]);
    assert_eq!([ann.put(2, 0), ann.put(3, 1)], [Ok(()); 2]);
    assert!(ann.subs(Kind::ArchiveData).len() == 2 && !ann.take_task());
}

#[test]
fn a_full_disk_or_quota_stops_the_archive_and_refills_but_no_removal() {
    let publish = |request| Change::Publish(KeyPublication { request: Some(Box::new(request)), ..Default::default() });
    let put = |bytes| Change::PutPart(PutArchivePartRequest { data: filled(1, bytes), ..Default::default() });
    let refill = with_packages(signed(1), 1, 1);
    let replacement = PublishKeysRequest { expect_user_key: filled(2, 32), ..refill.clone() };
    let changes = [put(1), publish(refill), put(0), publish(replacement), Change::Revoke(KeyRevocation::default())];
    let adds = changes.map(|it| crate::command::adds_data(&change(&app(), &ann_id(), it)));
    assert_eq!(adds, [true, true, false, false, false]);
}

#[test]
fn a_malformed_publication_is_refused_with_its_field() {
    let device = |key, signature, proof| {
        let (key, signature, approval_proof) = (filled(0, key), filled(0, signature), filled(0, proof));
        PublishKeysRequest {
            device: Some(DeviceKey { key, signature, approval_proof, ..Default::default() }),
            ..signed(1)
        }
    };
    for (field, request) in [
        ("`userKey`", PublishKeysRequest { user_key: filled(1, 31), ..signed(1) }),
        ("device.key", device(0, 64, 0)),
        ("device.signature", device(32, 65, 0)),
        ("device.approvalProof", device(32, 0, 257)),
        ("`keyPackages`", with_packages(signed(1), 101, 1)),
        ("`keyPackages`", PublishKeysRequest { key_packages: vec![filled(1, 1_025)], ..signed(1) }),
        ("`keyPackages`", PublishKeysRequest { key_packages: vec![Bytes::new()], ..signed(1) }),
        ("keyPackagesNo", with_packages(signed(1), 1, 0)),
        ("lastResort", PublishKeysRequest { last_resort: filled(1, 1_025), ..signed(1) }),
    ] {
        let publication = KeyPublication { device: "d".into(), request: Some(Box::new(request)), ..Default::default() };
        let refusal = command::validate(&change(&app(), &ann_id(), Change::Publish(publication))).unwrap_err();
        assert!(refusal.reason == "MALFORMED" && refusal.message.contains(field), "{refusal:?}");
    }
}
