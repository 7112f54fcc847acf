//! What the features do after a promotion, and what an old primary region can still do. Each region has one broker and one gateway.

use std::{
    fs,
    sync::{Arc, Mutex},
};

use axum::{Router, routing::post};
use serde_json::{Value, json};

use super::{
    abandon, is_found,
    regions::{lag_ms, region, up},
    start,
};
use crate::{
    api::ways::Way,
    support::{eventually, files, list, next, processes::Processes, run, wait_until},
};

const REGION_A: [&str; 2] = ["gateway-1", "broker-1"];
const REGION_B: [&str; 2] = ["gateway-2", "broker-2"];

/// Both gateways sweep the file store every second.
fn pair() -> Processes {
    let cluster = up("a", "1");
    eventually("the broker's region is known", || region(&cluster, "set --standby b"));
    for role in ["broker", "gateway"] {
        cluster.run_line(&format!("cluster add --role {role} --region b")).well();
    }
    for gateway in ["gateway-1", "gateway-2"] {
        let config = fs::read_to_string(cluster.config(gateway)).unwrap();
        fs::write(cluster.config(gateway), config.replace("keep_deleted = \"7d\"", "keep_deleted = \"1s\"")).unwrap();
        cluster.node("kill", gateway);
        cluster.node("start", gateway);
    }
    cluster
}

fn promote(cluster: &Processes) {
    wait_until("the standby has everything", || lag_ms(cluster) == Some(0));
    REGION_A.iter().for_each(|node| cluster.node("kill", node));
    eventually("the promotion", || region(cluster, "promote b --confirm-lost broker-1"));
}

/// The JSON lines of a command, as soon as it succeeds.
fn says(cluster: &Processes, command: &str) -> Vec<Value> {
    eventually(command, || Some(cluster.run_line(&format!("{command} --json"))).filter(|it| it.code == 0)).rows()
}

/// Sends a file whose name and content are `word`, and returns the seq.
fn send_file(cluster: &Processes, word: &str) -> u64 {
    let path = cluster.dir.join(word);
    fs::write(&path, word).unwrap();
    says(cluster, &format!("send tea --file {} --client-id {word}", path.display()))[0]["seq"].as_u64().unwrap()
}

fn download(cluster: &Processes, seq: u64) -> String {
    let path = cluster.dir.join(format!("download-{seq}"));
    says(cluster, &format!("file get tea {seq} --user bob --output {}", path.display()));
    fs::read_to_string(path).unwrap()
}

/// A server that collects the bodies of all requests, each after its path.
async fn receiver() -> (String, Arc<Mutex<Vec<String>>>) {
    let (received, listener) =
        (Arc::<Mutex<Vec<_>>>::default(), tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
    let (url, bodies) = (format!("http://{}", listener.local_addr().unwrap()), received.clone());
    let collect =
        move |uri: axum::http::Uri, body: String| async move { bodies.lock().unwrap().push(format!("{uri} {body}")) };
    let routes = Router::new().fallback(post(collect));
    tokio::spawn(async move { axum::serve(listener, routes).await });
    (url, received)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_feature_continues_in_the_promoted_region() {
    let (cluster, (url, received)) = (pair(), receiver().await);
    let has =
        |path: &str, word: &str| received.lock().unwrap().iter().any(|it| it.starts_with(path) && it.contains(word));
    let way = |token: String| Way::Http(cluster.channel("broker-2"), token);
    let bot = way(cluster.run_line("admin bot create helper").well().stdout.trim().into());
    for command in [
        "admin config set encryption.mode=allow",
        "admin feed create audit",
        &format!("admin webhook add {url}/events"),
        &format!("admin push delivery --delay 0s --webhook {url}/push"),
        "conversation create --id tea --participant bob --participant cat --participant dan",
        "conversation create --kind direct --participant helper",
        "encryption status --user bob",
        "conversation create --id secret --participant bob --encrypted",
        "send secret sealed",
        "send tea forgettable --user dan",
    ] {
        says(&cluster, command);
    }
    let token = json!({ "token": { "provider": "PUSH_PROVIDER_CUSTOM", "token": "of-cat" } });
    way(cluster.token("cat", "phone")).ok("Push/Register", token).await;
    let (file, read) = (send_file(&cluster, "early"), says(&cluster, "send tea before")[0]["seq"].clone());
    let cursor = json!([{ "conversation": "tea", "seq": read }]);
    way(cluster.token("bob", "phone")).ok("Users/MoveCursors", json!({ "delivered": cursor, "read": cursor })).await;
    says(&cluster, "admin feed tail audit --drain");
    says(&cluster, "send tea unconsumed");
    let desk = cluster.client("ann", "desk").connect().await.unwrap();
    wait_until("the consumers work", || has("/events", "unconsumed") && has("/push", "of-cat"));

    promote(&cluster);
    says(&cluster, "send tea afterwards");
    let phone = cluster.client("bob", "phone").gateway(cluster.quic("gateway-2")).follow_all().connect().await.unwrap();
    let text = |incoming| match incoming {
        stentor_client::Incoming::Event { conversation, event } if conversation.as_str() == "tea" => Some(event.body),
        _ => None,
    };
    assert_eq!([next(&phone, text).await, next(&phone, text).await], ["unconsumed", "afterwards"], "from the cursor");
    // This session knew only the lost gateway by its configuration.
    desk.show(&stentor_client::ConversationId::new("tea").unwrap()).await.unwrap();
    let is_online = |row: &Value| row["user"] == "ann" && row["state"] == "online";
    wait_until("presence", || says(&cluster, "presence --conversation tea --user bob").iter().any(is_online));
    let late = send_file(&cluster, "late");
    assert_eq!([file, late].map(|seq| download(&cluster, seq)), ["early", "late"]);
    let feed = json!(says(&cluster, "admin feed tail audit --drain")).to_string();
    assert!(feed.contains("unconsumed") && feed.contains("afterwards") && !feed.contains("forgettable"), "{feed}");
    wait_until("webhooks and push", || has("/events", "afterwards") && has("/push", &late.to_string()));
    wait_until("search", || is_found(&cluster, "before") && is_found(&cluster, "afterwards"));
    says(&cluster, "send direct/ann/helper ping");
    let updates = bot.ok("Bots/GetUpdates", json!({ "waitMs": 20_000 })).await;
    assert!(!list(&updates["updates"]).is_empty(), "{updates}");
    says(&cluster, "send secret resealed");
    let bodies = || {
        Vec::from_iter(says(&cluster, "history secret --messages-only --user bob").iter().map(|it| it["body"].clone()))
    };
    wait_until("the encrypted group", || bodies() == ["sealed", "resealed"]);
    says(&cluster, "admin erase-user dan");
    assert!(!json!(says(&cluster, "history tea --user bob")).to_string().contains("forgettable"));
    says(&cluster, "admin split 1");
}

#[test]
fn an_old_primary_that_still_runs_removes_no_new_file_or_backup_and_stops_on_contact() {
    let (cluster, backups) = (pair(), tempfile::tempdir().unwrap());
    let back_up =
        || says(&cluster, &format!("admin backup create {} --keep 1", backups.path().display()))[0]["backup"].clone();
    let owner = || fs::read_to_string(cluster.dir.join("files/cluster")).unwrap_or_default();
    says(&cluster, "conversation create --id tea --participant bob");
    send_file(&cluster, "early");
    back_up();
    wait_until("the primary owns the file store", || !owner().is_empty());
    promote(&cluster);
    let (file, backup) = (send_file(&cluster, "late"), back_up());
    assert!(!backup.is_null());
    wait_until("the file store has a new owner", || owner().ends_with("/promotion-1"));

    // Each region runs while the other is down, as in a partition.
    REGION_B.iter().for_each(|node| cluster.node("kill", node));
    let stored = files(&cluster.dir.join("files")).len();
    REGION_A.iter().rev().for_each(|node| cluster.node("start", node));
    says(&cluster, "send tea lost");
    back_up();
    back_up();
    wait_until("the old sweep gives up", || cluster.log("gateway-1").contains("file_store_foreign"));
    assert_eq!(files(&cluster.dir.join("files")).len(), stored);
    let listed = run(&["admin", "backup", "list", backups.path().to_str().unwrap(), "--json"], b"").well().rows();
    assert!(listed.iter().any(|it| it["backup"] == backup), "{backup} in {listed:?}");

    let starting = REGION_B.map(|node| start(&cluster, node));
    wait_until("the old primary stops", || {
        cluster.log("broker-1").contains("FENCED") && cluster.state("broker-1") != "up"
    });
    cluster.node("kill", "gateway-1");
    assert_eq!(download(&cluster, file), "late");
    starting.into_iter().for_each(abandon);
    assert!(cluster.messages("tea").iter().all(|(_, body)| body != "lost"));
}
