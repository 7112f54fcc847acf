//! The directory's index returns the same pages as a scan of all users.

use std::collections::{BTreeMap, BTreeSet};

use openraft::storage::RaftStateMachine;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use stentor_engine::{command, key::Entity, split, user};
use stentor_proto::{
    ids::{AppId, DeviceId, ShardId, Slot, UserId},
    internal::{Command, NameMatch, NamesRequest, Split},
    v1::Profile,
};
use stentor_raft_store::{
    ShardReader,
    indexes::directory::{Search, fold},
};

use crate::support::{Place, Replica, SLOTS, received, simulate};

const APPS: [&str; 2] = ["app", "apps"];
const WORDS: [&str; 12] = ["a", "an", "Ann", "Anna", "Änn", "na", "O'B", "ob", "王", "小明", "7", "%"];
const COMMANDS: u64 = 200;

struct Model {
    seed: u64,
    rng: StdRng,
    ids: Vec<String>,
    names: BTreeMap<(&'static str, String), String>,
    signed_in: BTreeSet<(&'static str, String)>,
    matches: usize,
}

fn text(rng: &mut StdRng) -> String {
    let mut text = match rng.random_range(0..20) {
        // More words than the index has terms for, and a word that is longer than a term.
        0 => "x ".repeat(49),
        1 => "明".repeat(12),
        _ => String::new(),
    };
    for _ in 0..rng.random_range(1..4) {
        text.push_str(WORDS[rng.random_range(0..WORDS.len())]);
        text.push_str([" ", "-", ""][rng.random_range(0..3_usize)]);
    }
    text.trim().to_owned()
}

impl Model {
    fn change(&mut self, index: u64) -> Command {
        let rng = &mut self.rng;
        let who = (APPS[usize::from(rng.random_bool(0.2))], self.ids[rng.random_range(0..self.ids.len())].clone());
        let (app, id) = (AppId::new(who.0).unwrap(), UserId::new(&who.1).unwrap());
        let rename =
            |name: String| command::update_profile(&app, &id, Profile { name: Some(name), ..Profile::default() });
        match rng.random_range(0..8) {
            0 => {
                self.names.remove(&who);
                self.signed_in.remove(&who);
                let entity = Entity::user(who.0, &who.1);
                command::forget_user(&app, &id, vec![user::user_key(&entity).name(), user::profile_key(&entity).name()])
            }
            1 => {
                self.names.remove(&who);
                rename(String::new())
            }
            2 | 3 => {
                self.signed_in.insert(who);
                let device = DeviceId::new(format!("device-{index}")).unwrap();
                command::open_session(&app, &id, &device, &u128::from(index).to_be_bytes())
            }
            _ => {
                let name = text(rng);
                self.names.insert(who, name.clone());
                rename(name)
            }
        }
    }

    fn scan(&self, reader: &ShardReader, app: &str, request: &NamesRequest) -> Vec<NameMatch> {
        let (search, mut found) = (Search::new(&request.query), BTreeSet::new());
        for who @ (its_app, user) in self.names.keys().chain(&self.signed_in) {
            if *its_app != app || *user == request.query || !reader.slots().contains(&Slot::of(app, user).0) {
                continue;
            }
            let name = self.names.get(who).filter(|_| !request.without_names).map_or("", String::as_str);
            let (name, id) = (fold(name), fold(user));
            if let Some(rank) = search.rank(&name, &id) {
                found.insert((rank as u32, if name.is_empty() { id } else { name }, user.clone()));
            }
        }
        found.into_iter().map(|(rank, key, user)| NameMatch { rank, key, user }).collect()
    }

    async fn compare(&mut self, reader: &ShardReader, queries: usize) {
        for _ in 0..queries {
            let rng = &mut self.rng;
            let (app, length) = (APPS[usize::from(rng.random_bool(0.2))], rng.random_range(0..6_usize).pow(2));
            let mut request = NamesRequest {
                query: text(rng).chars().take(length).collect(),
                limit: rng.random_range(1..8),
                without_names: rng.random_bool(0.25),
                ..NamesRequest::default()
            };
            let mut expected = self.scan(reader, app, &request);
            if self.rng.random_bool(0.2) {
                // The cursor of another shard, or of another query.
                let rng = &mut self.rng;
                let last = NameMatch { rank: rng.random_range(0..6), key: fold(&text(rng)), user: text(rng) };
                expected.retain(|it| (it.rank, &it.key, &it.user) > (last.rank, &last.key, &last.user));
                request.after = Some(last);
            }
            self.matches += expected.len();
            for page in expected.chunks(request.limit as usize).chain([&expected[..0]]) {
                let found = reader.search_users(app, &request).await.unwrap();
                assert_eq!((&found.matches[..], found.incomplete), (page, false), "seed {}: {request:?}", self.seed);
                request.after = page.last().cloned();
            }
        }
    }
}

async fn run(seed: u64, place: fn() -> Place) {
    let mut rng = StdRng::seed_from_u64(seed);
    let ids = (0..60).map(|_| text(&mut rng)).collect();
    let mut model = Model { seed, rng, ids, names: BTreeMap::new(), signed_in: BTreeSet::new(), matches: 0 };
    let places = [place(), place()];
    let [store, other_store] = places.each_ref().map(Place::open);
    let mut leader = Replica::open(&store, 1, SLOTS).await;
    leader.write(0..1).await;
    for index in 1..COMMANDS {
        leader.command(index, &model.change(index)).await;
        if index.is_multiple_of(45) {
            leader.checkpoint().await;
            leader.shard.reader.verify().await.unwrap();
        }
        model.compare(&leader.shard.reader, 1).await;
    }
    let mut follower = Replica::open(&other_store, 1, SLOTS).await;
    leader.checkpoint().await;
    let (meta, rows) = received(&mut leader, &other_store).await;
    follower.shard.machine.install_snapshot(&meta, rows).await.unwrap();
    model.compare(&follower.shard.reader, 50).await;

    for index in COMMANDS..COMMANDS + 10 {
        leader.command(index, &model.change(index)).await;
    }
    leader.command(COMMANDS + 10, &split::split(Split { child: 9, slot: 8_192 })).await;
    let child = store.child(ShardId(9)).await.unwrap();
    for reader in [&leader.shard.reader, &child.reader] {
        model.compare(reader, 30).await;
        reader.verify().await.unwrap();
    }
    assert!(model.matches > 500, "seed {seed} compared only {} matches", model.matches);
    store.close().await;
    other_store.close().await;
}

#[test]
fn pages_equal_a_scan_across_checkpoints_a_snapshot_and_a_split() {
    let seeds = std::env::var("DIRECTORY_SEEDS").map_or(4, |seeds| seeds.parse::<u64>().unwrap());
    (1..=seeds).for_each(|seed| simulate(seed, run(seed, Place::twin)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pages_equal_a_scan_on_rocksdb() {
    run(0, Place::real).await;
}
