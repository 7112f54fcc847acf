//! The directory, live profiles and avatars on one real cluster with two gateways.

use std::time::Instant;

use futures_util::future::join_all;
use serde_json::{Value, json};
use stentor_client::{Client, Incoming, UserId};
use stentor_transport::grpc::Channel;

use super::{presence::nodes_know, ways::Way};
use crate::support::{DEADLINE, processes::Processes, until};

/// The header of a PNG of one pixel.
const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01";

struct App {
    cluster: Processes,
    channel: Channel,
}

fn column(list: &Value, field: &str) -> Vec<String> {
    list.as_array().into_iter().flatten().map(|entry| entry[field].as_str().unwrap().to_owned()).collect()
}

impl App {
    async fn try_call(&self, user: &str, call: &str, request: Value) -> Result<Value, String> {
        let token = if user == "admin" { self.cluster.admin_token() } else { self.cluster.token(user, "http") };
        let (way, deadline) = (Way::Http(self.channel.clone(), token), Instant::now() + DEADLINE);
        loop {
            match way.call(call, &request).await {
                Err(reason) if reason == "UNAVAILABLE" && Instant::now() < deadline => {}
                result => return result,
            }
        }
    }

    async fn call(&self, user: &str, call: &str, request: Value) -> Value {
        self.try_call(user, call, request).await.unwrap_or_else(|reason| panic!("{call} by {user}: {reason}"))
    }

    async fn name(&self, user: &str, name: &str) {
        self.call("admin", "Users/UpdateProfile", json!({ "user": user, "profile": { "name": name } })).await;
    }

    /// All pages, of two users each.
    async fn find(&self, query: &str) -> Vec<String> {
        let (mut found, mut after) = (Vec::new(), json!(""));
        while !after.is_null() {
            let mut page =
                self.call("ann", "Users/Search", json!({ "query": query, "after": after, "limit": 2 })).await;
            found.extend(column(&page["users"], "user"));
            after = page["next"].take();
        }
        found
    }

    async fn set_policy(&self, policy: Value) {
        self.call("admin", "Admin/SetAppConfig", json!({ "config": { "policy": policy } })).await;
    }

    async fn erase(&self, user: &str) {
        let mut after = json!("");
        while !after.is_null() {
            after = self.call("admin", "Admin/EraseUser", json!({ "user": user, "after": after })).await["next"].take();
        }
    }

    fn command(&self, user: &str, args: &[&str]) -> Vec<Value> {
        self.cluster.run(&[args, &["--user", user, "--json"]].concat(), b"").well().rows()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_are_found_watched_and_pictured() {
    let cluster = Processes::up(2, 4);
    let channel = cluster.channel("gateway-1");
    nodes_know(&cluster, &["gateway-1", "gateway-2"]).await;
    let app = App { cluster, channel };
    until("level 5", async || app.try_call("ann", "Users/Search", json!({})).await.is_ok()).await;
    results_are_ranked_paged_and_current(&app).await;
    public_conversations_have_titles_and_avatars(&app).await;
    changes_and_erasures_arrive_at_another_gateway(&app).await;
    new_leaders_load_the_names(&app).await;
    the_policy_limits_the_directory(&app).await;
}

async fn results_are_ranked_paged_and_current(app: &App) {
    let named =
        [("u1", "Jo Robin"), ("u2", "Róbin"), ("u3", "Robin"), ("u4", "Robinson"), ("robin", "Zed"), ("robin2", "Al")];
    for (user, name) in named {
        app.name(user, name).await;
    }
    let direct = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["robin-typo"] });
    app.call("ann", "Conversations/Create", direct).await;
    let typo = async || app.call("robin-typo", "Conversations/List", json!({})).await["conversations"].is_array();
    until("the mistyped user has rows", typo).await;
    app.call("u3", "Users/Block", json!({ "user": "ann" })).await;
    assert_eq!(app.find("robin").await, ["robin", "u2", "u3", "u4", "u1", "robin2"]);
    assert!(app.find("robin-typo").await.is_empty());
    let _signed_in = app.cluster.client("robin-typo", "phone").connect().await.unwrap();
    app.name("u4", "Sam").await;
    app.call("admin", "Admin/SuspendUser", json!({ "user": "u2" })).await;
    until("the suspension", async || app.find("u2").await.is_empty()).await;
    assert_eq!(app.find("ROBIN").await, ["u3", "u1", "robin2", "robin-typo", "robin"]);
    assert_eq!(column(&json!(app.command("ann", &["directory", "rob", "jo"])), "user"), ["u1"]);
    for n in 10..50 {
        app.name(&format!("m{n}"), "Many").await;
    }
    assert_eq!(app.find("many").await, (10..50).map(|n| format!("m{n}")).collect::<Vec<_>>());
}

async fn public_conversations_have_titles_and_avatars(app: &App) {
    let folder = tempfile::tempdir().unwrap();
    let [given, saved] = ["given", "saved"].map(|name| folder.path().join(name).to_str().unwrap().to_owned());
    std::fs::write(&given, PNG).unwrap();
    for (id, title, public) in [("one", "Café talk", true), ("two", "Café staff", false), ("three", "Tea", true)] {
        let (details, permissions) = (json!({ "title": title }), json!({ "public": public }));
        let kind = "CONVERSATION_KIND_GROUP";
        let request = json!({ "conversation": id, "kind": kind, "details": details, "permissions": permissions });
        app.call("ann", "Conversations/Create", request).await;
        app.command("ann", &["avatar", "set", &given, "--conversation", id]);
    }
    let found = app.command("bob", &["conversation", "list-public", "--search", "cafe"]);
    assert_eq!(column(&json!(found), "conversation"), ["one"]);
    let got = app.command("bob", &["avatar", "get", "--conversation", "one", "--output", &saved]);
    let shown = app.call("bob", "Conversations/Show", json!({ "conversation": "one" })).await;
    assert_eq!((&got[0]["picture"], &std::fs::read(&saved).unwrap()[..]), (&shown["details"]["picture"], PNG));
    let avatar =
        async |user: &str, id: &str| app.try_call(user, "Conversations/GetAvatar", json!({ "conversation": id })).await;
    assert_eq!(avatar("bob", "two").await.unwrap_err(), "NOT_A_PARTICIPANT");
    let ban = json!({ "conversation": "one", "user": "bob", "restriction": "RESTRICTION_BAN" });
    app.call("ann", "Conversations/Restrict", ban).await;
    assert_eq!(avatar("bob", "one").await.unwrap_err(), "BANNED");
    app.call("ann", "Conversations/Delete", json!({ "conversation": "two" })).await;
    let again = json!({ "conversation": "two", "kind": "CONVERSATION_KIND_GROUP" });
    until("the id is free", async || app.try_call("bob", "Conversations/Create", again.clone()).await.is_ok()).await;
    assert_eq!(avatar("bob", "two").await.unwrap_err(), "UNKNOWN_AVATAR");
}

async fn next_change(client: &Client) -> Vec<String> {
    loop {
        let item = tokio::time::timeout(DEADLINE, client.next()).await.expect("no change arrived");
        if let Incoming::ProfilesChanged { users } = item.expect("the session ended") {
            return users;
        }
    }
}

async fn changes_and_erasures_arrive_at_another_gateway(app: &App) {
    let (cluster, dan) = (&app.cluster, UserId::new("dan").unwrap());
    let builder = Client::builder().gateway(cluster.quic("gateway-2").to_string()).tls(cluster.tls.clone());
    let ann = builder.token(cluster.token("ann", "watcher")).connect_timeout(DEADLINE).connect().await.unwrap();
    assert!(ann.watch_profiles(std::slice::from_ref(&dan)).await.unwrap().profiles[0].profile.is_none());
    app.name("unwatched", "Nobody").await;
    app.name("dan", "Daniel").await;
    assert_eq!(next_change(&ann).await, ["dan"], "from the backend, while the user is offline");
    let picture = cluster.client("dan", "phone").connect().await.unwrap().set_avatar(PNG.to_vec()).await.unwrap();
    assert_eq!(next_change(&ann).await, ["dan"]);
    assert_eq!(ann.search_users("daniel", "", 0).await.unwrap().users[0].picture, picture);
    assert_eq!(ann.avatar(&dan).await.unwrap().image, PNG);
    app.erase("dan").await;
    assert_eq!(next_change(&ann).await, ["dan"]);
    assert!(app.find("dan").await.is_empty());
    assert_eq!(ann.avatar(&dan).await.unwrap_err().refusal().unwrap().reason, "UNKNOWN_AVATAR");
}

/// A leader reads 500 users at a time.
async fn new_leaders_load_the_names(app: &App) {
    let way = Way::Http(app.channel.clone(), app.cluster.admin_token());
    let users: Vec<String> = (1_000..3_200).map(|n| format!("c{n}")).collect();
    for batch in users.chunks(100) {
        let requests: Vec<_> =
            batch.iter().map(|user| json!({ "user": user, "profile": { "name": "Crowd" } })).collect();
        let results = join_all(requests.iter().map(|request| way.call("Users/UpdateProfile", request))).await;
        for (user, _) in batch.iter().zip(results).filter(|(_, result)| result.is_err()) {
            app.name(user, "Crowd").await;
        }
    }
    for broker in ["broker-1", "broker-2"] {
        for action in ["stop", "start"] {
            app.cluster.run(&["cluster", action, broker], b"").well();
        }
    }
    assert_eq!(column(&json!(app.command("ann", &["directory", "crowd", "--limit", "5000"])), "user"), users);
}

async fn the_policy_limits_the_directory(app: &App) {
    let image = json!({ "user": "u4", "image": "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg==" });
    app.call("u4", "Users/SetAvatar", image.clone()).await;
    app.set_policy(json!({ "backendOnlyFields": ["@name", "@picture"] })).await;
    until("names are hidden", async || app.find("sam").await.is_empty()).await;
    assert_eq!(app.call("ann", "Users/Search", json!({ "query": "u4" })).await, json!({ "users": [{ "user": "u4" }] }));
    assert_eq!(app.try_call("ann", "Users/GetAvatar", json!({ "user": "u4" })).await.unwrap_err(), "UNKNOWN_AVATAR");
    assert_eq!(app.try_call("u4", "Users/SetAvatar", image).await.unwrap_err(), "ADMIN_ONLY");
    app.set_policy(json!({ "directory": "DIRECTORY_EXACT_ID" })).await;
    until("exact ids", async || app.find("robin").await == ["robin"]).await;
    assert_eq!(app.call("ann", "Users/Search", json!({})).await, json!({ "exactIdOnly": true }));
    app.set_policy(json!({ "directory": "DIRECTORY_OFF" })).await;
    let search = async |user: &str| app.try_call(user, "Users/Search", json!({ "query": "sam" })).await;
    until("off", async || search("ann").await.is_err_and(|reason| reason == "DIRECTORY_OFF")).await;
    assert_eq!(search("admin").await.unwrap()["users"][0]["user"], "u4");
}
