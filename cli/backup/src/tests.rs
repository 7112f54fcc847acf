//! Tests backups against shards in memory: incremental reads, pruning, partial backups, encryption and the comparison.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Mutex,
    time::Duration,
};

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use proptest::prelude::*;
use stentor_engine::{
    key::{Class, Entity, Kind, Parts, RowKey},
    kinds::Backup,
    ledger::Ledger,
    rows::{Row, row_crc},
};
use stentor_proto::{
    ids::{Seq, key_crc},
    internal::{ConversationRow, GapsRow, ParticipantRow, Stay, UserRow},
    record,
    v1::{EventHeader, KeyRange, ReadShardRequest, ReadShardResponse},
};
use stentor_raft_store::snapshot::put_row;

use super::*;

mod apps;

/// Shard 1 has the conversations, and shard 2 is empty.
#[derive(Default)]
struct Model {
    rows: BTreeMap<Vec<u8>, Vec<u8>>,
    /// By conversation: its head, and its bodies by seq.
    conversations: BTreeMap<String, (ConversationRow, BTreeMap<u64, Vec<u8>>)>,
    /// The conversations that changed since the last read.
    changed: Mutex<BTreeSet<String>>,
    /// Events of a block, which differs between replicas.
    block: usize,
    /// Revocations and suspensions.
    access: Vec<App>,
}

impl Model {
    fn of(ids: &[&str]) -> Self {
        let mut model = Self { block: 4, ..Self::default() };
        ids.iter().for_each(|id| model.send(id, 10));
        model
    }

    fn put(&mut self, key: &RowKey, row: Row) {
        self.rows.insert(key.as_bytes().to_vec(), row.encode(key));
    }

    fn change(&mut self, id: &str) -> &mut (ConversationRow, BTreeMap<u64, Vec<u8>>) {
        self.changed.get_mut().unwrap().insert(id.into());
        let head = ConversationRow { kind: 2, first_seq: 1, next_seq: 1, ..ConversationRow::default() };
        self.conversations.entry(id.into()).or_insert((head, BTreeMap::new()))
    }

    fn send(&mut self, id: &str, bytes: usize) {
        let (head, bodies) = self.change(id);
        bodies.insert(head.next_seq, vec![head.next_seq as u8; bytes]);
        head.next_seq += 1;
    }

    fn all(&self) -> BTreeMap<Vec<u8>, Vec<u8>> {
        let mut all = self.rows.clone();
        for (id, (head, bodies)) in &self.conversations {
            let entity = Entity::conversation("app", id);
            all.insert(entity.head().as_bytes().to_vec(), Row::from(*head).encode(&entity.head()));
            for events in bodies.iter().collect::<Vec<_>>().chunks(self.block) {
                let (key, mut ends, mut records) = (entity.event_block(Seq(*events[0].0)), Vec::new(), Vec::new());
                for &(&seq, body) in events {
                    let header = EventHeader { seq, ..EventHeader::default() };
                    record::encode(&header, body, key_crc(b"app", id.as_bytes()), crc32fast::hash(body), &mut records);
                    ends.extend((records.len() as u32).to_le_bytes());
                }
                let rest =
                    [&events[0].0.to_le_bytes()[..], &(events.len() as u32).to_le_bytes(), &ends, &records].concat();
                all.insert(
                    key.as_bytes().to_vec(),
                    [&[1][..], &row_crc(key.as_bytes(), &rest).to_le_bytes(), &rest].concat(),
                );
            }
        }
        all
    }

    fn page(&self, request: &ReadShardRequest) -> ReadShardResponse {
        let (incremental, mut prefixes) = (!request.since.is_empty(), BTreeSet::new());
        if request.shard == 1 && !request.users {
            let changed = std::mem::take(&mut *self.changed.lock().unwrap());
            prefixes.extend(changed.iter().map(|id| Entity::conversation("app", id).as_bytes().to_vec()));
        }
        let mut rows = Vec::new();
        for (key, value) in self.all().iter().filter(|(key, _)| request.shard == 1 && key[..] > request.after[..]) {
            let is_user = Parts::of(key).unwrap().kind.class() != Some(Class::Conversation);
            if is_user == request.users && (!incremental || prefixes.iter().any(|prefix| key.starts_with(prefix))) {
                put_row(key, value, &mut rows);
            }
        }
        let range = |from: Vec<u8>| KeyRange { end: stentor_engine::key::prefix_end(&from).into(), from: from.into() };
        let changed = prefixes.into_iter().map(range).collect();
        ReadShardResponse { rows: rows.into(), position: "position".into(), incremental, changed }
    }

    async fn differences(&self, place: &Place, manifest: &Manifest) -> Differences {
        let comparison = Comparison { place, manifest, cluster: self, shards: &manifest.shards };
        comparison.differences(&Existing::default(), Strictness::Paused).await.unwrap()
    }

    async fn survey(&self, place: &Place, manifest: &Manifest) -> Survey {
        let comparison = Comparison { place, manifest, cluster: self, shards: &manifest.shards };
        comparison.survey(true, &|_, _| false).await.unwrap()
    }
}

impl Leaders for Model {
    async fn read(&self, request: ReadShardRequest) -> Result<Pages<'static>, BackupError> {
        Ok(stream::iter([Ok(self.page(&request))]).boxed())
    }

    async fn access(&self, _: &str, after: Bytes) -> Result<(Vec<App>, Bytes), BackupError> {
        let page = self.access.chunks(700).nth(after.len()).unwrap_or_default();
        Ok((page.to_vec(), vec![0; if page.is_empty() { 0 } else { after.len() + 1 }].into()))
    }
}

fn place() -> (tempfile::TempDir, Place) {
    let folder = tempfile::tempdir().unwrap();
    let place = Place::open(folder.path().to_str().unwrap()).unwrap();
    (folder, place)
}

const OWN: Lineage = Lineage { id: 1, series: 1, inherited_ms: 0 };

fn about(lineage: Lineage) -> About {
    let shards = [(1, 0, 16_384), (2, 16_384, 16_384)].map(|(shard, first_slot, end_slot)| Shard {
        shard,
        first_slot,
        end_slot,
    });
    About {
        safeguards: Vec::new(),
        cluster_id: "c".into(),
        lineage: Some(lineage),
        shards: shards.into(),
        leaderless: vec![2],
        access: AccessSource { broker: String::new(), version: manifest::Hex(vec![0]) },
        ..About::default()
    }
}

async fn back_up(place: &Place, model: &Model, now_ms: u64) -> Created {
    create(place, model, about(OWN), (Options::default(), now_ms)).await.unwrap()
}

async fn times(place: &Place) -> Vec<u64> {
    place.all().await.unwrap().into_iter().map(|manifest| manifest.unwrap().begun_ms).collect()
}

#[tokio::test]
async fn old_backups_go_and_what_the_others_need_stays() {
    let ((_folder, place), options) = (place(), Options { full: true, partial: false });
    let mut newest = String::new();
    for (id, now_ms) in [("old", 1_000), ("new", 2_000)] {
        let mut model = Model::of(&[id, "unfinished"]);
        model.change("unfinished").0.kind = 0;
        let made = create(&place, &model, about(OWN), (options, now_ms)).await.unwrap().manifest;
        assert_eq!(made.totals.conversations, 1, "the unfinished one is left out");
        assert!((now_ms..now_ms + 3_600_000).contains(&made.done_ms), "it ends by the clock that it began with");
        newest = made.id;
    }
    let pruned = prune(&place, OWN, (&newest, &[]), 1).await.unwrap();
    assert_eq!((pruned.removed.len(), pruned.chunks), (1, 0), "a backup under way may count on young chunks");
    let days_ago = std::time::SystemTime::now() - Duration::from_secs(3 * 24 * 3_600);
    for (at, _) in place.chunks().await.unwrap().into_values() {
        let file = std::fs::File::options().write(true).open(format!("/{at}")).unwrap();
        file.set_modified(days_ago).unwrap();
    }
    let pruned = prune(&place, OWN, (&newest, &[]), 1).await.unwrap();
    assert_eq!((pruned.removed.len(), pruned.chunks), (0, 2));
    let left = verify(&place, &place.manifest(None).await.unwrap()).await.unwrap();
    assert_eq!((left.chunks, left.findings), (2, vec![]));
}

#[tokio::test]
async fn many_chunks_are_listed_only_daily_or_after_damage_or_an_erasure() {
    let ((_folder, mut place), model) = (place(), Model::of(&["tea"]));
    place.few_chunks = 0;
    let first = back_up(&place, &model, 1_000).await.manifest;
    let lost = place.chunk(&first.pieces[0].chunk);
    place.delete(&lost).await.unwrap();
    assert_eq!(back_up(&place, &model, 2_000).await.stored_bytes, 0);

    let (manifests, reused) = (place.manifests().await.unwrap(), first.chunks().cloned().collect());
    assert!(listing::find_removed(&place, &first, &reused, &manifests).await.unwrap().is_none());
    assert!(listing::find_removed(&place, &first, &reused, &[]).await.unwrap().is_some());
    let none = std::collections::HashSet::new();
    assert!(listing::find_removed(&place, &first, &none, &manifests).await.unwrap().is_some());

    assert_eq!(verify(&place, &first).await.unwrap().findings.len(), 1);
    let healed = back_up(&place, &model, 3_000).await.manifest;
    assert_eq!(verify(&place, &healed).await.unwrap().findings, []);
    place.delete(&lost).await.unwrap();
    place.put(&place.note("damaged"), "1".into()).await.unwrap();
    assert_eq!(back_up(&place, &model, 4_000).await.stored_bytes, 0);
    let healed = back_up(&place, &model, crate::create::DAY_MS).await.manifest;
    assert_eq!(verify(&place, &healed).await.unwrap().findings, []);
}

#[tokio::test]
async fn a_chunk_that_was_lost_or_damaged_is_stored_again() {
    let ((_folder, place), mut model) = (place(), Model::of(&["tea"]));
    let first = back_up(&place, &model, 1_000).await;
    place.delete(&place.chunk(&first.manifest.pieces[0].chunk)).await.unwrap();
    assert_eq!(verify(&place, &first.manifest).await.unwrap().findings.len(), 1);
    assert!(back_up(&place, &model, 2_000).await.stored_bytes > 0);
    let third = back_up(&place, &model, 3_000).await;
    assert_eq!((third.stored_bytes, third.read_bytes), (0, 0));
    assert!(verify(&place, &first.manifest).await.unwrap().findings.is_empty());

    place.put(&place.chunk(&first.manifest.pieces[1].chunk), "damaged".into()).await.unwrap();
    model.send("tea", 10);
    let fourth = back_up(&place, &model, 4_000).await.manifest;
    assert!(model.differences(&place, &fourth).await.different.is_empty());
}

#[tokio::test]
async fn a_partial_backup_stays_while_newer_ones_lack_one_of_its_shards() {
    let ((_folder, place), model) = (place(), Model::of(&["tea"]));
    for (now_ms, leaderless) in [(1, vec![2]), (2, vec![2]), (3, vec![0, 2]), (4, vec![0, 2])] {
        let (about, options) = (About { leaderless, ..about(OWN) }, Options { full: false, partial: true });
        let made = create(&place, &model, about, (options, now_ms)).await.unwrap().manifest;
        prune(&place, OWN, (&made.id, &made.missing), 1).await.unwrap();
    }
    assert_eq!(times(&place).await, [2, 4]);
}

#[tokio::test]
async fn a_backup_is_pruned_only_for_a_complete_one_of_its_own_cluster() {
    let ((_folder, place), model) = (place(), Model::of(&["tea"]));
    let make = async |lineage, partial, now_ms| {
        let made =
            create(&place, &model, about(lineage), (Options { full: false, partial }, now_ms)).await.unwrap().manifest;
        prune(&place, lineage, (&made.id, &made.missing), 1).await.unwrap();
        made
    };
    let complete = make(OWN, false, 1).await;
    make(OWN, true, 2).await;
    assert_eq!(make(OWN, true, 3).await.missing, [2]);
    assert_eq!((times(&place).await, place.manifest(None).await.unwrap().begun_ms), (vec![1, 3], 1));

    let other = Lineage::new(None).unwrap();
    assert!(create(&place, &Model::of(&[]), about(other), (Options::default(), 4)).await.is_err(), "an empty cluster");
    make(other, false, 5).await;
    make(other, false, 6).await;
    assert_eq!(times(&place).await, [1, 3, 6]);
    make(Lineage::new(Some(&complete)).unwrap(), false, 7).await;
    assert_eq!(times(&place).await, [3, 6, 7], "a restored cluster continues only what it has restored");
    make(OWN, false, 8).await;
    assert_eq!(times(&place).await, [6, 7, 8]);

    let unrecorded = |backup_ms| About { lineage: None, backup_ms, ..about(OWN) };
    assert_eq!(lineage(&place, &unrecorded(8)).await.unwrap(), OWN);
    assert_ne!(lineage(&place, &unrecorded(0)).await.unwrap(), OWN);
}

#[tokio::test]
async fn push_tokens_are_backed_up() {
    let ((_folder, place), mut model) = (place(), Model::of(&["tea"]));
    let tokens = stentor_proto::internal::PushTokensRow::default();
    model.put(&Entity::user("app", "ann").key(Kind::PushTokens, &[]), tokens.into());
    let has_users = |made: Created| made.manifest.pieces.iter().any(|piece| piece.what == manifest::What::Users);
    assert!(has_users(back_up(&place, &model, 2).await));
}

#[tokio::test]
async fn a_new_event_is_a_sign_of_use_and_a_missing_conversation_is_not() {
    let (_folder, place) = place();
    let manifest = back_up(&place, &Model::of(&["coffee", "tea"]), 1).await.manifest;
    let mut model = Model::of(&["tea"]);
    assert!(!model.survey(&place, &manifest).await.is_used);
    model.send("tea", 1);
    assert!(model.survey(&place, &manifest).await.is_used);
}

#[tokio::test]
async fn a_difference_in_any_kind_of_row_is_found() {
    let kinds = Kind::ALL.iter().filter(|kind| kind.policy().backup == Backup::Rows && **kind != Kind::Conversation);
    let key = |kind: Kind| match kind.class() {
        Some(Class::User) => Entity::user("app", "ann").key(kind, &[]),
        Some(Class::Ledger) => Ledger::OF_APP[0].entity("app").key(kind, &[]),
        _ => Entity::conversation("app", "tea").key(kind, &[]),
    };
    let ((_folder, place), mut model) = (place(), Model::of(&["tea"]));
    for &kind in kinds.clone() {
        // An empty message is a valid row of every kind.
        model.rows.insert(
            key(kind).as_bytes().to_vec(),
            [&[1][..], &row_crc(key(kind).as_bytes(), &[]).to_le_bytes()].concat(),
        );
    }
    model.put(&key(Kind::User), UserRow { next_session_no: 2, ..UserRow::default() }.into());
    model.put(&key(Kind::Gaps), GapsRow { gaps: vec![Stay { from: 0, to: 0 }] }.into());
    let manifest = back_up(&place, &model, 1).await.manifest;
    let found = async |model: &Model| {
        let Differences { different, different_users, .. } = model.differences(&place, &manifest).await;
        different.into_values().chain(different_users.into_values()).flatten().collect::<Vec<_>>()
    };
    assert_eq!(found(&model).await, []);
    for &kind in kinds {
        let (key, value) = model.rows.remove_entry(key(kind).as_bytes()).unwrap();
        assert_eq!(found(&model).await, [kind]);
        model.rows.insert(key, value);
    }
    model.send("tea", 1);
    assert_eq!(found(&model).await, [Kind::Conversation, Kind::EventBlock]);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(6))]

    #[test]
    fn an_incremental_backup_has_what_the_cluster_has(
        rounds in prop::collection::vec((1usize..6, prop::collection::vec((0u8..8, 0u8..12, any::<u8>()), 0..8)), 4..8),
    ) {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let ((_folder, place), mut model) = (place(), Model::of(&[]));
            // Large enough for several chunks of each kind.
            for id in (0..10).map(|n| n.to_string()) {
                (0..8).for_each(|_| model.send(&id, 40_000));
                let long = Entity::conversation("app", &id).participant(&"x".repeat(100_000));
                model.put(&long, ParticipantRow::default().into());
            }
            back_up(&place, &model, 1).await;
            for ((block, changes), now_ms) in rounds.into_iter().zip(2..) {
                model.block = block;
                for (what, id, n) in changes {
                    let (id, n) = (id.to_string(), u64::from(n));
                    let participant = Entity::conversation("app", &id).participant(&(n % 2).to_string());
                    let (head, bodies) = model.change(&id);
                    match what {
                        0 => bodies.values_mut().skip(n as usize % 8).take(1).for_each(Vec::clear),
                        1 => {
                            head.first_seq = head.next_seq.min(head.first_seq + n % 6);
                            *bodies = bodies.split_off(&head.first_seq);
                        }
                        2 => model.put(&participant, ParticipantRow { read: n, ..ParticipantRow::default() }.into()),
                        3 => drop(model.rows.remove(participant.as_bytes())),
                        _ => model.send(&id, 50),
                    }
                }
                let changed = model.changed.lock().unwrap().len() as u64;
                let created = back_up(&place, &model, now_ms).await;
                assert!(created.read_bytes <= changed * 450_000, "it fell back to a full read");
                assert!(model.differences(&place, &created.manifest).await.different.is_empty());
                let events = model.conversations.values().map(|(_, bodies)| bodies.len() as u64).sum();
                let Totals { conversations, events: counted, .. } = created.manifest.totals;
                assert_eq!((conversations, counted), (model.conversations.len() as u64, events));
            }
        });
    }
}

#[tokio::test]
async fn only_a_shard_that_was_split_is_read_whole_again() {
    let ((_folder, place), model) = (place(), Model::of(&["tea"]));
    let whole = back_up(&place, &model, 1_000).await.read_bytes;
    let mut split = about(OWN);
    split.shards[1].end_slot += 1;
    let other = create(&place, &model, split.clone(), (Options::default(), 2_000)).await.unwrap();
    split.shards[0].end_slot -= 1;
    let own = create(&place, &model, split, (Options::default(), 3_000)).await.unwrap();
    assert!(whole > 0);
    assert_eq!((other.read_bytes, own.read_bytes), (0, whole));
}
