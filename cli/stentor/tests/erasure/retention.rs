//! Tests that old events are removed by the retention of their conversation or app.

use serde_json::json;

use super::{EDITED, GONE, HELD, Inspect, SHARDS, STAYS, quick};
use crate::support::wait_until;

/// A conversation with messages of 2001.
fn old(id: &str, text: &str) -> String {
    let about = json!({ "id": id, "kind": "group", "participants": [{ "user": "ann", "role": "owner" }] });
    let message = json!({ "sender": "ann", "time_ms": 1_000_000_000_000_u64, "body": text.repeat(50) });
    format!("{about}\n{}", format!("{message}\n").repeat(300))
}

#[test]
fn old_events_leave_history_and_disks_unless_a_legal_hold_keeps_them() {
    let cluster = quick();
    let file = [old("own", GONE), old("of-app", EDITED), old("held", HELD)].concat();
    cluster.run(&["admin", "import", "-"], file.as_bytes()).well();
    cluster.says(&format!("message reply own 300 {STAYS}"));
    cluster.says("message pin own 7");
    cluster.says(&format!("message edit own 8 {GONE}"));
    cluster.says("admin hold held");
    cluster.until_on_disk(GONE, true);
    cluster.says("conversation update own --retention 30d");
    cluster.until_on_disk(GONE, false);
    let expired = json!({ "hidden": { "from": 1, "to": 300, "reason": "retention" } });
    let left = cluster.says("history own");
    assert_eq!((&left[0], &left[1]["body"]), (&expired, &json!(STAYS)));
    assert!(cluster.says("conversation show own")[0]["pinned"].is_null());
    assert_eq!(cluster.says("history of-app").len(), 300);

    assert_eq!(cluster.run(&["admin", "retention", "1s", "--json"], b"").error()["reason"], "BAD_TIME");
    cluster.says("admin retention 2555d");
    cluster.until_on_disk(EDITED, false);
    assert_eq!(cluster.says("history of-app"), [expired]);
    assert_eq!(cluster.says("history held").len(), 300);
    cluster.says("admin hold held --release");
    cluster.until_on_disk(HELD, false);
    assert_eq!(cluster.says("send of-app again")[0]["seq"], 301);
    assert!(cluster.says("conversation list").iter().all(|listed| listed["unread"] == 0));
    cluster.verified(u64::from(SHARDS) + 1);
    cluster.can_be_moved();
}

#[test]
fn a_copy_from_a_backup_has_the_settings_whose_events_expired_and_can_be_erased_in() {
    let (cluster, folder) = (quick(), tempfile::tempdir().unwrap());
    cluster.says("conversation create --id tea --participant bob");
    cluster.says("conversation ban tea mallory");
    cluster.says("conversation update tea --title Tea --retention 5s");
    wait_until("all has expired", || cluster.says("history tea").len() == 1);
    cluster.says("conversation update tea --retention 0s");
    cluster.says("send tea bye --user bob");
    cluster.says("conversation remove tea bob");
    let place = folder.path().to_str().unwrap();
    cluster.run(&["admin", "backup", "create", place], b"").well();
    cluster.run(&["admin", "restore", place, "--conversation", "tea", "--copy-to", "copy"], b"").well();
    assert_eq!(cluster.says("conversation show copy")[0]["details"]["title"], "Tea");
    assert_eq!(cluster.says("conversation bans copy")[0]["user"], "mallory");
    assert_eq!(cluster.says("admin erase-user bob")[0]["messages"], 2, "of both, though he had left");
    cluster.verified(u64::from(SHARDS) + 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn followers_learn_what_has_expired() {
    use stentor_client::{Client, Incoming, Seq};
    let cluster = quick();
    cluster.run(&["admin", "import", "-"], old("tea", GONE).as_bytes()).well();
    wait_until("it is listed", || cluster.says("conversation list").len() == 1);
    let until = async |client: &Client, is_it: fn(&Incoming) -> bool| {
        while !is_it(&tokio::time::timeout(crate::support::DEADLINE, client.next()).await.unwrap().unwrap()) {}
    };
    let has_expired = |next: &Incoming| matches!(next, Incoming::Expired { first: Seq(301), .. });
    let nodes = crate::support::processes::Processes::existing(cluster.dir().into(), tempfile::tempdir().unwrap());
    let live = nodes.client("ann", "desk").follow_all().connect().await.unwrap();
    until(&live, |next| matches!(next, Incoming::UpToDate)).await;
    cluster.says("conversation update tea --retention 30d");
    until(&live, has_expired).await;
    until(&nodes.client("ann", "laptop").follow_all().connect().await.unwrap(), has_expired).await;
}
