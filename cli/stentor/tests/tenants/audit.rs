//! Tests what the audit log records, and what it does without a quorum. `reports.rs` runs these on its cluster.

use std::fs;

use serde_json::{Value, json};

use super::{
    refused,
    reports::{Caller, Scene, admin_token},
    token_of, until,
};
use crate::api::ways::{Answer, Way};

/// The records of all pages, oldest first, each as the words that it has.
pub(super) async fn lines(admin: &Caller, mut filters: Value) -> Vec<String> {
    let mut lines = Vec::new();
    filters["limit"] = 3.into();
    loop {
        let page = admin.ok("Admin/ListAuditRecords", filters.clone()).await;
        for record in page["records"].as_array().into_iter().flatten() {
            let fields = ["actor", "asUser", "action", "target", "user", "detail", "result"];
            lines.insert(0, fields.iter().filter_map(|field| record[field].as_str()).collect::<Vec<_>>().join(" "));
        }
        filters["after"] = page["next"].clone();
        if page["next"].is_null() {
            return lines;
        }
    }
}

fn at_broker(scene: &Scene, broker: &str, token: &str) -> Caller {
    Caller(Way::Grpc(scene.cluster.channel(broker), token.to_owned()))
}

async fn moderate(scene: &Scene) {
    let Scene { root, ann, bob, .. } = scene;
    let (own, others, first, second) =
        (bob.send("a").await, bob.send("b").await, bob.send("c").await, ann.send("d").await);
    bob.in_tea("Messages/Delete", json!({ "seq": own })).await;
    let denied = json!({ "conversation": "tea", "seq": second });
    assert_eq!(bob.call("Messages/Delete", &denied).await, refused("PERMISSION_DENIED"));
    let mute = json!({ "user": "bob", "restriction": "RESTRICTION_MUTE", "clientId": "mute" });
    for _ in 0..2 {
        ann.in_tea("Messages/Delete", json!({ "seq": others, "clientId": "delete" })).await;
        ann.in_tea("Conversations/Restrict", mute.clone()).await;
        let batch = json!({ "messages": [{ "conversation": "tea", "seq": first }], "clientId": "batch" });
        root.ok("Messages/DeleteBatch", batch).await;
    }
    let as_ann = Caller(super::way(&scene.cluster, format!("{}/demo/ann", admin_token(&scene.cluster, "root"))));
    as_ann
        .in_tea("Conversations/Restrict", json!({ "user": "bob", "restriction": "RESTRICTION_MUTE", "lift": true }))
        .await;
    for (method, mut request) in [
        ("Create", json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob", "eve"] })),
        ("RemoveParticipant", json!({ "user": "eve" })),
        ("Clear", json!({ "forEverybody": true })),
        ("Delete", json!({})),
    ] {
        request["conversation"] = "old".into();
        root.ok(&format!("Conversations/{method}"), request).await;
    }
}

pub(super) async fn acts_are_recorded_once(scene: &Scene) {
    let Scene { cluster, root, operator, .. } = scene;
    let (before, token) = (lines(root, json!({})).await.len(), admin_token(cluster, "root"));
    moderate(scene).await;
    // Two of the brokers forward these calls.
    let operators = token_of(cluster, "operator", "--admin --user root");
    for broker in ["broker-1", "broker-2", "broker-3"] {
        at_broker(scene, broker, &token)
            .ok("Admin/SetAppConfig", json!({ "config": { "policy": { "guests": true } } }))
            .await;
        at_broker(scene, broker, &operators)
            .ok("Admin/TransferLeader", json!({ "shard": 1, "broker": "broker-2" }))
            .await;
    }
    for release in [false, true, false, true] {
        root.in_tea("Admin/Hold", json!({ "release": release })).await;
    }
    for limit in [1, 2] {
        root.in_tea("Messages/History", json!({ "held": true, "limit": limit })).await;
    }
    root.ok("Admin/Retention", json!({})).await;
    root.ok("Admin/Revoke", json!({ "token": cluster.token("eve", "old") })).await;
    for method in ["Feed/CreateGroup", "Feed/DeleteGroup"] {
        root.ok(method, json!({ "group": "archive" })).await;
    }
    let unknown = json!({ "conversation": "nowhere" });
    assert_eq!(root.call("Admin/Hold", &unknown).await, refused("UNKNOWN_CONVERSATION"));
    assert_eq!(
        lines(root, json!({})).await[before..],
        [
            "ann Messages/Delete tea bob OK",
            "ann Conversations/Restrict tea bob restriction=RESTRICTION_MUTE forMs=0 OK",
            "root Messages/Delete tea bob OK",
            "root ann Conversations/Restrict tea bob restriction=RESTRICTION_MUTE lift=true OK",
            "root Conversations/RemoveParticipant old eve OK",
            "root Conversations/Clear old OK",
            "root Conversations/Delete old OK",
            "root Admin/SetAppConfig config.policy.guests=true OK",
            "root Admin/Hold tea OK",
            "root Admin/Hold tea release=true OK",
            "root Admin/Hold tea OK",
            "root Admin/Hold tea release=true OK",
            "root Messages/History tea held=true OK",
            "root Admin/Revoke token OK",
            "root Feed/CreateGroup archive OK",
            "root Feed/DeleteGroup archive OK",
            "root Admin/Hold nowhere UNKNOWN_CONVERSATION",
        ]
    );
    assert_eq!(lines(root, json!({ "actor": "ann", "action": "delete" })).await, ["ann Messages/Delete tea bob OK"]);
    let newest = root.ok("Admin/ListAuditRecords", json!({ "limit": 1 })).await["records"][0]["timeMs"].clone();
    let (since, earlier) =
        (lines(root, json!({ "sinceMs": newest })).await, lines(root, json!({ "untilMs": newest })).await);
    assert!((1..3).contains(&since.len()) && since.len() + earlier.len() == before + 17, "{since:?} {earlier:?}");
    let of_cluster = lines(operator, json!({ "cluster": true })).await;
    let actions: Vec<_> = of_cluster.iter().map(|line| line.split(' ').nth(1).unwrap()).collect();
    assert_eq!(actions, ["Admin/SetSafeguards", "Admin/ReadShard", "Admin/NoteBackup", "Admin/TransferLeader"]);
}

pub(super) async fn records_wait_for_a_quorum_and_expire(scene: &Scene) {
    let (cluster, token) = (&scene.cluster, token_of(&scene.cluster, "operator", "--admin --user root"));
    let (survivor, for_demo) =
        (at_broker(scene, "broker-1", &token), at_broker(scene, "broker-1", &format!("{token}/demo")));
    for broker in ["broker-2", "broker-3"] {
        cluster.run_line(&format!("cluster kill {broker}")).well();
        let config = fs::read_to_string(cluster.config(broker)).unwrap();
        let line = config.lines().find(|line| line.starts_with("expire_every_ms")).unwrap();
        fs::write(cluster.config(broker), config.replace(line, "expire_every_ms = 200")).unwrap();
    }
    survivor.ok("Admin/Scrub", json!({ "force": true, "local": true, "minAgeMs": 86_400_000 })).await;
    let log = || fs::read_to_string(cluster.dir.join("logs/broker-1.log")).unwrap();
    crate::support::eventually("the act is logged", || log().contains("Admin/Scrub").then_some(()));
    cluster.run_line("cluster start broker-2").well();
    let has_one = |answer: &Answer| {
        answer.as_ref().is_ok_and(|page| page["records"].as_array().is_some_and(|all| all.len() == 1))
    };
    until(&survivor, "Admin/ListAuditRecords", json!({ "cluster": true, "action": "Scrub" }), has_one).await.unwrap();

    until(&for_demo, "Admin/SetAuditRetention", json!({ "retentionMs": 5_000 }), Result::is_ok).await.unwrap();
    assert_eq!(for_demo.call("Admin/SetAuditRetention", &json!({})).await, refused("BAD_TIME"));
    cluster.run_line("cluster start broker-3").well();
    for shard in 1..=2 {
        let transfer = json!({ "shard": shard, "broker": "broker-2" });
        until(&survivor, "Admin/TransferLeader", transfer, Result::is_ok).await.unwrap();
    }
    for (method, filters, list) in [
        ("Admin/ListAuditRecords", json!({ "action": "Messages/" }), "records"),
        ("Admin/ListReports", json!({ "resolved": true }), "reports"),
    ] {
        until(&for_demo, method, filters, |answer| answer.as_ref().is_ok_and(|page| page[list].is_null()))
            .await
            .unwrap();
    }
    assert_eq!(for_demo.ok("Admin/CountReports", json!({})).await, json!({ "open": 22 }), "open reports never expire");
    assert!(!lines(&survivor, json!({ "cluster": true, "action": "SetSafeguards" })).await.is_empty());
}
