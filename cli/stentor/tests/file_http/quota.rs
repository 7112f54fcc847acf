//! Concurrent uploads against the quotas of an app and of a user, on several brokers.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::wire::{Http, TUS};
use crate::support::{eventually, kill, processes::Processes, wait_until};

const MB: usize = 1_000_000;
const GROUPS: usize = 12;

/// Begins an upload of 15 MB in each group at once. Returns the group and the path of those that were created.
fn race(user: &Http) -> Vec<(String, String)> {
    let create = |number: usize| {
        let group = format!("group{number}");
        let response = user.post(15 * MB, &[("conversation", &group), ("client_id", "race")]);
        assert!(matches!(response.outcome(), (201, _) | (_, "STORAGE_QUOTA")), "{:?}", response.outcome());
        (response.status == 201).then(|| (group, response.header("location").to_owned()))
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..GROUPS).map(|number| scope.spawn(move || create(number))).collect();
        threads.into_iter().filter_map(|thread| thread.join().unwrap()).collect()
    })
}

/// Races until `count` uploads exist. A measurement can count a new upload twice, and so refuse another for a moment.
fn fill(user: &Http, count: usize) -> Vec<(String, String)> {
    wait_until("the quota is used up", || race(user).len() >= count);
    let created = race(user);
    assert_eq!(created.len(), count, "{created:?}");
    created
}

#[test]
fn concurrent_uploads_keep_to_the_quotas_and_never_stop_text() {
    let cluster = Processes::with(&["--brokers", "3", "--gateways", "1", "--shards", "3"]);
    let at = cluster.quic("gateway-1");
    let [ann, bob, eve] = ["ann", "bob", "eve"].map(|user| Http { at, token: cluster.token(user, "phone") });
    let admin = Http { at, token: cluster.admin_token() };
    let groups: Vec<_> = (0..GROUPS).map(|number| format!("group{number}")).collect();
    for group in &groups {
        cluster.run(&["conversation", "create", "--kind", "group", "--id", group, "--participant", "bob"], b"").well();
    }
    // The broker that was stopped can still believe that it leads.
    let configure = |config: Value| {
        wait_until("the quotas are set", || {
            admin.call("Admin/SetAppConfig", &json!({ "config": config })).status == 200
        });
    };
    let post = |user: &Http, size: usize, group: &str| user.post(size, &[("conversation", group)]);
    let is_refused =
        |user: &Http, size: usize| groups.iter().all(|it| post(user, size, it).outcome().1 == "STORAGE_QUOTA");
    configure(json!({ "limits": { "storageBytes": 110 * MB }, "policy": { "userFileBytes": 60 * MB } }));
    wait_until("all leaders know the quotas", || is_refused(&eve, 61 * MB));

    let created = fill(&ann, 4);
    fill(&bob, 2);
    assert_eq!(race(&ann), created, "a retry needs no more space");
    assert_eq!(post(&eve, 60 * MB, "group0").outcome().1, "NOT_A_PARTICIPANT", "outsiders never reach the quota");

    kill("-STOP", cluster.pid("broker-1"));
    let send = |group: &String| bob.call("Messages/Send", &json!({ "conversation": group, "text": "hello" })).status;
    wait_until("all shards have leaders", || groups.iter().all(|group| send(group) == 200));
    assert!(is_refused(&ann, 1), "new leaders know the uploads");
    let began = Instant::now();
    assert!(is_refused(&bob, 15 * MB));
    assert!(began.elapsed() < Duration::from_secs(GROUPS as u64), "a hung broker must not delay each upload");
    kill("-CONT", cluster.pid("broker-1"));
    ann.send("DELETE", &created[0].1, &[TUS], b"").expect(204);
    wait_until("a removed upload frees its space", || post(&ann, 15 * MB, "group0").status == 201);

    configure(json!({ "limits": { "storageBytes": 10 * MB } }));
    wait_until("the files exceed the lowered quota", || is_refused(&bob, 0));
    let usage =
        eventually("the usage", || Some(admin.call("Admin/GetAppUsage", &json!({}))).filter(|it| it.status == 200));
    assert_ne!(usage.json()["storageFull"], true);
    wait_until("text is still accepted", || groups.iter().all(|group| send(group) == 200));
}
