//! Tests on real processes that clients, listings and passes over all shards do not notice splits. `make split-test` runs the
//! slow ones.

mod passes;

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
};

use futures_util::future::{join, join_all};
use serde_json::{Value, json};
use stentor_proto::{
    frame::ServerFrame,
    v1::{self, ReadShardRequest, admin_client::AdminClient},
};
use stentor_transport::grpc::Channel;

use crate::{
    api::ways::{Answer, Way},
    support::{
        device::{Device, resume},
        eventually, number,
        processes::Processes,
        wait_until, with_token,
    },
};

const ROOMS: usize = 12;

fn rooms() -> Vec<String> {
    (0..ROOMS).map(|n| format!("room-{n:02}")).collect()
}

fn users() -> Vec<String> {
    (0..ROOMS).map(|n| format!("user-{n:02}")).collect()
}

/// A token at one node.
struct Caller(Way);

impl Caller {
    async fn call(&self, call: &str, request: Value) -> Answer {
        Box::pin(self.0.call(call, &request)).await
    }

    async fn ok(&self, call: &str, request: Value) -> Value {
        self.call(call, request).await.unwrap_or_else(|reason| panic!("{call}: {reason}"))
    }

    async fn texts(&self, room: &str) -> Vec<String> {
        let page = self.ok("Messages/History", json!({ "conversation": room })).await;
        list(&page["events"]).iter().filter_map(|event| event["text"].as_str().map(Into::into)).collect()
    }
}

/// JSON leaves an empty list out.
fn list(value: &Value) -> Vec<Value> {
    value.as_array().cloned().unwrap_or_default()
}

struct World {
    cluster: Processes,
    gateway: Channel,
    broker: Channel,
}

impl World {
    /// The cluster must have one shard. It gets public rooms of ann and bob, and users with profiles.
    async fn new(cluster: Processes) -> Self {
        let world = Self { gateway: cluster.channel("gateway-1"), broker: cluster.channel("broker-1"), cluster };
        wait_until("shards can be split", || world.run("admin split 1 --dry-run").code == 0);
        let ann = world.user("ann");
        for (room, user) in rooms().into_iter().zip(users()) {
            let (kind, permissions) = ("CONVERSATION_KIND_GROUP", json!({ "public": true }));
            let create =
                json!({ "conversation": room, "kind": kind, "participants": ["bob"], "permissions": permissions });
            ann.ok("Conversations/Create", create).await;
            world.user(&user).ok("Users/UpdateProfile", json!({ "profile": { "name": "Kim" } })).await;
        }
        for user in [ann, world.user("bob")] {
            while list(&user.ok("Conversations/List", json!({})).await["conversations"]).len() < ROOMS {}
        }
        world
    }

    /// Runs a command whose words have no blanks.
    fn run(&self, command: &str) -> crate::support::Ended {
        self.cluster.run(&command.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"")
    }

    fn user(&self, user: &str) -> Caller {
        Caller(Way::Http(self.gateway.clone(), self.cluster.token(user, "phone")))
    }

    fn at_broker(&self, token: String) -> Caller {
        Caller(Way::Http(self.broker.clone(), token))
    }

    /// Splits these shards one after the other.
    fn split(&self, shards: impl IntoIterator<Item = u32>) {
        for shard in shards {
            // The previous split may not have ended at every broker.
            wait_until("it can be split", || self.run(&format!("admin split {shard} --dry-run")).code == 0);
            self.run(&format!("admin split {shard}")).well();
        }
    }

    /// The same in the background; `is_done` is set at the end.
    fn split_beside(&self, shards: &'static [u32]) -> (impl Future<Output = ()> + use<>, std::sync::Arc<AtomicBool>) {
        let (dir, is_done) =
            (self.cluster.dir.to_str().unwrap().to_owned(), std::sync::Arc::new(AtomicBool::new(false)));
        let done = is_done.clone();
        let splitting = tokio::task::spawn_blocking(move || {
            for shard in shards.iter().map(u32::to_string) {
                let split = || crate::support::run(&["admin", "split", &shard, "--dir", &dir, "--json"], b"");
                eventually("it is split", || Some(split()).filter(|ended| ended.error()["reason"] != "MOVE_UNDER_WAY"))
                    .well();
            }
        });
        let ended = async move {
            splitting.await.unwrap();
            done.store(true, Ordering::Relaxed);
        };
        (ended, is_done)
    }
}

/// A list that is read page by page.
struct Listing {
    caller: Caller,
    call: &'static str,
    /// The field with the entries, and the field with an entry's id.
    fields: (&'static str, &'static str),
    after: Value,
    ids: Vec<String>,
}

impl Listing {
    fn new(caller: Caller, call: &'static str, fields: (&'static str, &'static str)) -> Self {
        Self { caller, call, fields, after: json!(""), ids: Vec::new() }
    }

    async fn page(&mut self) {
        let page = self.caller.ok(self.call, json!({ "after": self.after, "limit": 5 })).await;
        self.ids.extend(list(&page[self.fields.0]).iter().map(|it| it[self.fields.1].as_str().unwrap().to_owned()));
        self.after = page["next"].clone();
    }

    /// All ids that begin with a prefix, sorted, with any repeats.
    async fn finish(mut self, prefix: &str) -> Vec<String> {
        while !self.after.is_null() {
            self.page().await;
        }
        self.ids.retain(|id| id.starts_with(prefix));
        self.ids.sort();
        self.ids
    }
}

/// Sends and reads until `is_done`. No call may fail, and each send must be readable at once. Returns the last seq per room.
async fn talk(ann: Caller, rooms: &[String], is_done: &AtomicBool) -> BTreeMap<String, u64> {
    let mut heads = BTreeMap::new();
    for (n, room) in rooms.iter().cycle().enumerate() {
        if n >= rooms.len() && is_done.load(Ordering::Relaxed) {
            break;
        }
        let seq = number(&ann.ok("Messages/Send", json!({ "conversation": room, "text": "hi" })).await["seq"]);
        assert!(heads.insert(room.clone(), seq).is_none_or(|before| seq == before + 1), "{room} skips to {seq}");
        assert_eq!(number(&ann.ok("Conversations/Show", json!({ "conversation": room })).await["head"]), seq);
    }
    heads
}

/// Makes the reads that concern several shards until `is_done`. Each must be complete.
async fn browse(bob: Caller, is_done: &AtomicBool) {
    let mut is_last = false;
    while !std::mem::replace(&mut is_last, is_done.load(Ordering::Relaxed)) {
        let profiles = list(&bob.ok("Users/GetProfiles", json!({ "users": users() })).await["profiles"]);
        assert_eq!(profiles.iter().filter(|it| it["profile"]["name"] == "Kim").count(), ROOMS);
        assert_eq!(list(&bob.ok("Users/Search", json!({ "query": "kim" })).await["users"]).len(), ROOMS);
        assert_eq!(list(&bob.ok("Conversations/Inbox", json!({})).await["entries"]).len(), ROOMS);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_and_listings_continue_across_splits() {
    let world = World::new(Processes::up(1, 1)).await;
    let (cluster, rooms, ann) = (&world.cluster, rooms(), world.user("ann"));
    let keyed = |room: &String| json!({ "conversation": room, "text": "once", "clientId": "key" });
    let first = join_all(rooms.iter().map(|room| ann.ok("Messages/Send", keyed(room)))).await;
    let mut bob = Device::connect(cluster.quic("gateway-1"), &cluster.tls, "bob").await;
    bob.greet(cluster.token("bob", "desk"), 1).await.unwrap();
    bob.send(resume(&[], false)).await;
    assert_eq!(bob.resumed().await.states.len(), ROOMS);
    let (admin, of_rooms) = (|| world.at_broker(cluster.admin_token()), ("conversations", "conversation"));
    let mut listings = [
        Listing::new(admin(), "Admin/FindConversations", of_rooms),
        Listing::new(world.user("eve"), "Conversations/ListPublic", of_rooms),
        Listing::new(admin(), "Admin/ListUsers", ("users", "user")),
    ];
    join_all(listings.iter_mut().map(Listing::page)).await;

    let (splitting, is_done) = world.split_beside(&[1, 2, 1]);
    let at_broker = |user| world.at_broker(cluster.token(user, "phone"));
    let (lower, upper) = rooms.split_at(ROOMS / 2);
    let talking = join(talk(world.user("ann"), lower, &is_done), talk(at_broker("ann"), upper, &is_done));
    let browsing = join(browse(world.user("bob"), &is_done), browse(at_broker("bob"), &is_done));
    let (((mut heads, more), _), ()) = Box::pin(join(join(talking, browsing), splitting)).await;
    heads.extend(more);

    // The device checks that its events are dense.
    while bob.last != heads {
        assert!(matches!(bob.next().await, ServerFrame::Events(_) | ServerFrame::Received(_)));
    }
    for (room, first) in rooms.iter().zip(first) {
        assert_eq!(ann.ok("Messages/Send", keyed(room)).await["seq"], first["seq"], "a repeat in {room}");
    }
    let [found, public, listed] = listings;
    assert_eq!((found.finish("").await, public.finish("").await), (rooms.clone(), rooms.clone()));
    assert_eq!(listed.finish("user-").await, users());
    Box::pin(a_device_keeps_its_cursors_and_its_list(&world, bob, &heads)).await;
    Box::pin(a_reader_of_whole_shards_must_know_their_slots(&world)).await;
}

async fn a_device_keeps_its_cursors_and_its_list(world: &World, mut bob: Device, heads: &BTreeMap<String, u64>) {
    let cursors: Vec<(&str, u64)> = heads.iter().map(|(room, seq)| (room.as_str(), *seq)).collect();
    assert_eq!(bob.move_cursors(&cursors, &[]).await, Ok(Vec::new()));
    let create = json!({ "conversation": "later", "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob"] });
    world.user("ann").ok("Conversations/Create", create).await;
    while !bob.last.contains_key("later") {
        bob.next().await;
    }
    for room in heads.keys() {
        bob.send(v1::Send { conversation: room.clone(), send_no: 1, body: "bye".into(), ..Default::default() }).await;
    }
    while heads.iter().any(|(room, seq)| bob.last[room] <= *seq) {
        assert!(!matches!(bob.next().await, ServerFrame::SendRefused(_)));
    }
    let mut again = Device::connect(world.cluster.quic("gateway-1"), &world.cluster.tls, "bob").await;
    again.greet(world.cluster.token("bob", "desk"), 2).await.unwrap();
    again.send(resume(&[], false)).await;
    let came = again.resumed().await.came;
    assert!(heads.iter().all(|(room, seq)| came[room] == (seq + 1, seq + 1)), "{came:?}");
}

async fn a_reader_of_whole_shards_must_know_their_slots(world: &World) {
    let status = world.run("admin status").well().rows().remove(0);
    let leader = list(&status["shards"]).into_iter().find(|it| it["shard"] == 1).unwrap()["leader"].clone();
    let channel = world.cluster.channel(leader.as_str().unwrap());
    for (end_slot, expected) in [(0, Some("UNSUPPORTED_VERSION")), (16_384, Some("WRONG_SHARD")), (4_096, None)] {
        let asked = ReadShardRequest { shard: 1, end_slot, ..ReadShardRequest::default() };
        let request = with_token(asked, &world.cluster.admin_token());
        let refused = Box::pin(AdminClient::new(channel.clone()).read_shard(request)).await.err();
        let reason = refused.map(|status| stentor_cli_core::api::refusal(&status).reason);
        assert_eq!(reason.as_deref(), expected);
    }
}
