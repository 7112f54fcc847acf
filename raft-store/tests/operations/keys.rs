//! Users' keys among the random operations of [`World`], on replicas whose rows leave the memory. No single-use package is given
//! twice, no change of the approved devices lacks its task, and the archive's counters equal a recount.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_engine::{
    effect::Outcome,
    key::{Entity, Kind},
    rows::Row,
    user::keys::{self, archive},
};
use stentor_proto::{
    internal::{change_keys::Change, command::Op, *},
    v1::{DeviceKey, PublishKeysRequest, PutArchivePartRequest, UserKeys},
};

use super::{
    naive::bytes,
    seen::APP,
    world::{USERS, World},
};
use crate::support::simulate;

const DEVICES: [&str; 2] = ["desk", "phone"];

struct Play {
    world: World,
    /// The claim that got each single-use package.
    given: BTreeMap<Bytes, Bytes>,
    /// What each user's conversations have last been told of.
    told: BTreeMap<&'static str, UserKeys>,
    reached: BTreeSet<&'static str>,
}

impl Play {
    async fn keys(&self, user: &str) -> UserKeysRow {
        let row = self.world.row(keys::keys_key(&Entity::user(APP, user))).await;
        if let Some(Row::UserKeys(row)) = row { *row } else { UserKeysRow::default() }
    }

    async fn change(&mut self, user: &str, change: Change) -> Outcome {
        self.world.apply(user, Op::ChangeKeys(ChangeKeys { change: Some(change) })).await
    }

    fn publication(&mut self, device: &str, expect_user_key: Bytes, round: u64) -> Change {
        let is_new = expect_user_key.is_empty() || self.world.of(&[0, 0, 0, 0, 0, 1]) == 1;
        let (key, signature) =
            (vec![self.world.of(&[1, 1, 1, 2]); 32].into(), vec![3; self.world.of(&[64, 64, 0])].into());
        let request = PublishKeysRequest {
            expect_user_key,
            user_key: if is_new { format!("{round:32}").into() } else { Bytes::new() },
            device: Some(DeviceKey { key, signature, ..Default::default() }),
            key_packages: (0..2).map(|n| format!("{round}-{n}").into()).collect(),
            key_packages_no: round,
            last_resort: bytes("last"),
        };
        Change::Publish(KeyPublication {
            device: device.into(),
            request: Some(Box::new(request)),
            ..Default::default()
        })
    }

    async fn step(&mut self, user: &'static str, round: u64) {
        let (device, expect_user_key) = (self.world.of(&DEVICES), self.keys(user).await.user_key);
        let change = match self.world.of(&[0, 0, 1, 1, 1, 2, 2, 2, 3, 3, 4, 5]) {
            0 => {
                let open =
                    OpenSession { device: bytes(device), nonce: format!("{round:16}").into(), ..Default::default() };
                return drop(self.world.apply(user, Op::OpenSession(open)).await);
            }
            1 => self.publication(device, expect_user_key, round),
            2 => {
                let id = format!("{:16}", self.world.of(&[round, round, 1])).into();
                Change::Claim(KeyClaim { id, devices: DEVICES.map(String::from).into() })
            }
            3 => {
                let (id, data) =
                    (vec![self.world.of(&[1, 2, 3]); 16].into(), vec![7; self.world.of(&[0, 5, 90])].into());
                Change::PutPart(PutArchivePartRequest { expect_user_key, id, data })
            }
            4 => Change::Revoke(KeyRevocation { device: device.into(), ..Default::default() }),
            _ => {
                let remove = RemoveDevice { device: bytes(device), delivered: Vec::new() };
                return drop(self.world.apply(user, Op::RemoveDevice(remove)).await);
            }
        };
        self.change(user, change).await;
    }

    /// Runs the user's task, as a leader does.
    async fn run_task(&mut self, user: &'static str) {
        let entity = Entity::user(APP, user);
        let Some(Row::KeyChange(task)) = self.world.row(keys::change_key(&entity)).await else { return };
        let public = keys::public("", &self.keys(user).await, keys::is_approved);
        self.told.insert(user, public);
        let rows = self.world.rows(&entity).await;
        let subs = rows.iter().filter(|(key, _)| key.kind() == Some(Kind::ArchiveEntry)).map(|(key, _)| key.name().sub);
        assert_eq!(self.change(user, Change::Sweep(ArchiveSweep { subs: subs.collect() })).await, Outcome::Done);
        assert_eq!(self.change(user, Change::Noted(task)).await, Outcome::Done);
    }

    async fn check(&mut self, user: &'static str) {
        let (row, rows) = (self.keys(user).await, self.world.rows(&Entity::user(APP, user)).await);
        let subs = |kind| -> BTreeSet<Bytes> {
            rows.iter().filter(|(key, _)| key.kind() == Some(kind)).map(|(key, _)| key.name().sub).collect()
        };
        let keyed: BTreeSet<Bytes> = row.devices.iter().map(|it| bytes(keys::name(it))).collect();
        assert!(keyed.is_subset(&subs(Kind::Device)) && subs(Kind::KeyPackages).is_subset(&keyed));
        assert_eq!(subs(Kind::ArchiveEntry), subs(Kind::ArchiveData));
        let (is_pending, mut recount) = (!subs(Kind::KeyChange).is_empty(), (0, 0));
        assert!(
            is_pending || self.told.get(user).cloned().unwrap_or_default() == keys::public("", &row, keys::is_approved)
        );
        for (key, stored) in &rows {
            match stored {
                Row::ArchiveData(_) if archive::is_obsolete(&key.name().sub, row.generation) => {
                    assert!(is_pending);
                    self.reached.insert("obsolete part");
                }
                Row::ArchiveData(part) => recount = (recount.0 + 1, recount.1 + part.data.len() as u64),
                Row::KeyPackages(stored) => {
                    assert!(stored.packages.iter().all(|package| !self.given.contains_key(package)));
                    for PackageClaim { id, package, .. } in &stored.claims {
                        self.reached.insert(if package.is_empty() { "last resort" } else { "single use" });
                        assert!(package.is_empty() || *self.given.entry(package.clone()).or_insert(id.clone()) == *id);
                    }
                }
                _ => {}
            }
        }
        assert_eq!((row.archive_parts, row.archive_bytes), recount);
    }
}

async fn play(seed: u64) -> BTreeSet<&'static str> {
    let world = World::new(seed).await;
    let mut play = Play { world, given: BTreeMap::new(), told: BTreeMap::new(), reached: BTreeSet::new() };
    for round in 1..=200 {
        let user = play.world.of(&USERS[1..3]);
        play.step(user, round).await;
        play.check(user).await;
        if round % 5 == 0 {
            play.world.step().await;
            play.run_task(user).await;
        }
        if round % 100 == 0 {
            play.world.erase(user).await;
            play.told.remove(user);
            assert_eq!(play.keys(user).await, UserKeysRow::default());
        }
    }
    super::erasure::replicas_agree(&play.world).await.unwrap();
    play.reached
}

#[test]
fn keys_claims_and_archives_stay_consistent() {
    let reached: BTreeSet<_> = (0..3).flat_map(|seed| simulate(seed, play(seed))).collect();
    assert_eq!(reached, BTreeSet::from(["last resort", "obsolete part", "single use"]));
}
