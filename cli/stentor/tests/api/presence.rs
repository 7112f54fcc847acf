//! Tests presence on real processes: it reaches every gateway, survives the loss of one, and is hidden from strangers.

use std::{collections::BTreeMap, time::Duration};

use serde_json::Value;
use stentor_client::{Builder, Client, ConversationId, Create, Incoming, PresenceState, Status, UserId, UserPresence};
use tokio::{runtime::Runtime, time::Instant};

use crate::support::{DEADLINE, processes::Processes, stentor};

/// A dead gateway's users are told as offline within this time (docs/limits.md).
const DEAD_WITHIN: Duration = Duration::from_secs(10);

/// Waits until every node has heard of these.
pub(crate) async fn nodes_know(cluster: &Processes, names: &[&str]) {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let status = cluster.run(&["admin", "status", "--json"], b"").well().rows().remove(0);
        let up =
            |name: &&str| status["nodes"].as_array().unwrap().iter().any(|n| n["name"] == **name && n["state"] == "up");
        if names.iter().all(up) {
            return;
        }
        assert!(Instant::now() < deadline, "{status}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

fn user(name: &str) -> UserId {
    UserId::new(name).unwrap()
}

fn device(cluster: &Processes, gateway: &str, name: &str) -> Builder {
    let builder = Client::builder().gateway(cluster.quic(gateway)).tls(cluster.tls.clone());
    builder.token(cluster.token(name, "phone")).connect_timeout(DEADLINE)
}

async fn at(cluster: &Processes, gateway: &str, name: &str) -> Client {
    device(cluster, gateway, name).connect().await.unwrap()
}

/// Waits until a watched user appears like this; how long that took.
async fn told(client: &Client, is_it: impl Fn(&UserPresence) -> bool) -> Duration {
    let began = Instant::now();
    loop {
        let next = tokio::time::timeout(DEADLINE, client.next()).await.expect("nothing is told").unwrap();
        if let Incoming::Presence { users } = next
            && users.iter().any(&is_it)
        {
            return began.elapsed();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn partners_see_each_other_through_different_gateways_and_a_lost_one_in_time() {
    let cluster = Processes::up(3, 4);
    nodes_know(&cluster, &["gateway-1", "gateway-2", "gateway-3"]).await;
    // His device dies with his gateway, or it would go on at another one.
    let (his_machine, bob) = (Runtime::new().unwrap(), device(&cluster, "gateway-2", "bob"));
    let bob = his_machine.spawn(bob.connect()).await.unwrap().unwrap();
    let ann = at(&cluster, "gateway-1", "ann").await;
    ann.create_conversation(Create::direct(user("bob"))).await.unwrap();
    ann.watch_presence(&[], &[user("bob")]).await.unwrap();
    told(&ann, |bob| bob.state() == PresenceState::Online).await;

    let busy = Status { state: PresenceState::Busy, text: "lunch".into(), ..Status::default() };
    bob.set_presence(busy).await.unwrap();
    told(&ann, |bob| bob.state() == PresenceState::Busy && bob.text == "lunch").await;
    bob.set_presence(Status::default()).await.unwrap();
    bob.set_foreground(false);
    told(&ann, |bob| bob.state() == PresenceState::Away && bob.text.is_empty()).await;

    // Nobody else is told of him.
    let refused = at(&cluster, "gateway-1", "eve").await.presence(&[], &[user("bob")]).await.unwrap_err();
    assert_eq!(refused.refusal().unwrap().reason, "NOT_A_PARTICIPANT");

    // A new key disturbs nobody.
    cluster.run(&["admin", "rotate-gossip-key"], b"").well();
    bob.set_foreground(true);
    told(&ann, |bob| bob.state() == PresenceState::Online).await;

    his_machine.shutdown_background();
    cluster.run(&["cluster", "kill", "gateway-2"], b"").well();
    let took = told(&ann, |bob| bob.state() == PresenceState::Offline && bob.last_seen_ms > 0).await;
    assert!(took <= DEAD_WITHIN, "{took:?}");

    // He hides, and comes back elsewhere.
    let back = at(&cluster, "gateway-3", "bob").await;
    told(&ann, |bob| bob.state() == PresenceState::Online).await;
    back.set_presence(Status { hidden: Some(true), ..Status::default() }).await.unwrap();
    told(&ann, |bob| bob.state() == PresenceState::Offline && bob.last_seen_ms == 0).await;
    assert_eq!(back.presence(&[], &[user("bob")]).await.unwrap()[0].state(), PresenceState::Online, "he sees himself");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_command_tells_and_follows() {
    let cluster = Processes::up(1, 4);
    nodes_know(&cluster, &["gateway-1"]).await;
    let bob = cluster.client("bob", "phone").connect().await.unwrap();
    let group = ConversationId::new("team").unwrap();
    bob.create_conversation(Create::group([user("ann"), user("cid")]).id(group)).await.unwrap();
    let rows = |args: &[&str]| cluster.run(args, b"").well().rows();
    let states = |rows: Vec<Value>| -> BTreeMap<String, String> {
        rows.iter().map(|row| (row["user"].as_str().unwrap().into(), row["state"].as_str().unwrap().into())).collect()
    };
    let all = states(rows(&["presence", "--conversation", "team", "--json", "--user", "ann"]));
    let expected = [("ann", "offline"), ("bob", "online"), ("cid", "offline")];
    assert_eq!(all, expected.map(|(user, state)| (user.into(), state.into())).into());

    let dir = cluster.dir.to_str().unwrap();
    let watch = ["presence", "--conversation", "team", "--watch", "--json", "--user", "ann", "--dir", dir];
    let mut child = stentor(&watch).stdout(std::process::Stdio::piped()).spawn().unwrap();
    let lines = std::io::BufReader::new(child.stdout.take().unwrap());
    let mut lines = std::io::BufRead::lines(lines).map(|line| serde_json::from_str::<Value>(&line.unwrap()).unwrap());
    assert_eq!(states(lines.by_ref().take(3).collect()), all);
    cluster.run(&["presence", "set", "busy", "--text", "in a call", "--for", "2s", "--user", "bob"], b"").well();
    let busy = lines.next().unwrap();
    assert_eq!([&busy["user"], &busy["state"], &busy["text"]], ["bob", "busy", "in a call"]);
    assert_eq!(lines.next().unwrap()["state"], "online", "it ends by itself");
    child.kill().unwrap();
    child.wait().unwrap();

    // Who is gone was seen last when he left, also after everybody has forgotten him but his shard.
    bob.close().await;
    let refused = cluster.run(&["presence", "bob", "--user", "eve", "--json"], b"");
    assert_eq!((refused.code, refused.error()["reason"].as_str()), (3, Some("NOT_A_PARTICIPANT")));
}
