//! Tests that a file becomes unreadable with its message, that its key and name then leave all brokers' disks, and that a
//! legal hold keeps it.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{BROKERS, SHARDS, files, quick};
use crate::{
    file_http::wire::Http,
    support::{cluster_file, eventually, processes::Processes, wait_until},
};

/// A file with a name that nobody else writes.
struct Known {
    conversation: &'static str,
    path: String,
    name: String,
    key: Vec<u8>,
    seq: Value,
    /// The address of bob, who is in every conversation.
    url: String,
}

struct Scene {
    cluster: Processes,
    admin: Http,
}

fn position(bytes: &[u8], wanted: &[u8]) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window == wanted)
}

/// The key in the command that created the file of this name: the next field of 32 bytes with the number 3.
fn key_in(dir: &Path, name: &str) -> Option<Vec<u8>> {
    files(&dir.join("log")).into_iter().find_map(|file| {
        let bytes = fs::read(file).ok()?;
        let behind = bytes.get(position(&bytes, name.as_bytes())? + name.len()..)?;
        let at = position(behind.get(..16)?, &[0x1a, 32])? + 2;
        behind.get(at..at + 32).map(<[u8]>::to_vec)
    })
}

impl Scene {
    fn user(&self, user: &str) -> Http {
        let token = self.cluster.run(&["token", "--user", user, "--device", "phone"], b"").well().stdout;
        Http { token: token.trim().to_owned(), ..self.admin.clone() }
    }

    /// A call that succeeds, if need be after an election.
    fn call(by: &Http, conversation: &str, method: &str, mut request: Value) -> Value {
        request["conversation"] = conversation.into();
        eventually(method, || Some(by.call(method, &request)).filter(|answer| answer.status < 503)).expect(200).json()
    }

    /// How many brokers have these bytes in some file.
    fn brokers_with(&self, bytes: &[u8]) -> usize {
        let has = |file: &std::path::PathBuf| position(&crate::support::tables::decompressed(file), bytes).is_some();
        BROKERS.iter().filter(|broker| files(&self.cluster.data_dir(broker)).iter().any(has)).count()
    }

    fn upload(&self, by: &Http, conversation: &'static str, why: &str) -> Known {
        let name = format!("7731-{why}-4096");
        let created = by.post(why.len(), &[("conversation", conversation), ("filename", name.as_str())]).expect(201);
        let path = created.header("location").to_owned();
        let key =
            eventually("a log has the key", || BROKERS.iter().find_map(|it| key_in(&self.cluster.data_dir(it), &name)));
        by.patch(&path, 0, why.as_bytes()).expect(204);
        Known { conversation, path, name, key, seq: Value::Null, url: String::new() }
    }

    fn send(&self, by: &Http, file: Known, mut send: Value) -> Known {
        (send["files"], send["clientId"]) = (json!([file.id()]), json!(&file.id()[..8]));
        let seq = Self::call(by, file.conversation, "Messages/Send", send)["seq"].clone();
        let got = Self::call(&self.user("bob"), file.conversation, "Files/Get", json!({ "ids": [file.id()] }));
        Known { seq, url: got["files"][0]["url"].as_str().unwrap().to_owned(), ..file }
    }

    fn status(&self, file: &Known) -> u16 {
        let browser = Http { token: String::new(), ..self.admin.clone() };
        eventually("a leader answers", || Some(browser.get(&file.url, &[]).status).filter(|&status| status < 503))
    }

    fn until_gone(&self, file: &Known) {
        for (what, bytes) in [("key", &file.key[..]), ("name", file.name.as_bytes())] {
            wait_until(&format!("no disk has the {what} of {}", file.name), || self.brokers_with(bytes) == 0);
        }
        assert_eq!(self.admin.get(&file.path, &[]).status, 404, "{}", file.name);
    }
}

impl Known {
    fn id(&self) -> &str {
        self.path.rsplit_once('.').unwrap().1
    }
}

fn scene() -> Scene {
    let cluster = quick();
    let file = cluster_file(cluster.dir());
    let gateway = file["nodes"].as_array().unwrap().iter().find(|node| node["name"] == "gateway-1").unwrap();
    let (at, token) =
        (gateway["quic"].as_str().unwrap().parse().unwrap(), file["admin_token"].as_str().unwrap().into());
    Scene { cluster, admin: Http { at, token } }
}

#[test]
fn a_file_goes_with_its_message_unless_a_legal_hold_keeps_it() {
    let scene = scene();
    let (ann, eve, admin) = (scene.user("ann"), scene.user("eve"), &scene.admin);
    for id in ["tea", "watched", "short", "cleared", "dropped"] {
        let create = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["bob", "eve"] });
        Scene::call(&ann, id, "Conversations/Create", create);
    }
    Scene::call(admin, "watched", "Admin/Hold", json!({}));
    let sent = |by: &Http, id, why: &str| scene.send(by, scene.upload(by, id, why), json!({}));
    let [stays, deleted, held, expired, cleared, dropped] = [
        ("tea", "stays"),
        ("tea", "deleted"),
        ("watched", "held"),
        ("short", "expired"),
        ("cleared", "cleared"),
        ("dropped", "dropped"),
    ]
    .map(|(id, why)| sent(&ann, id, why));
    let (erased, unsent) = (sent(&eve, "tea", "erased"), scene.upload(&eve, "tea", "unsent"));
    let later = scene.upload(&ann, "tea", "later");
    for file in [&stays, &deleted, &held, &expired, &cleared, &dropped, &erased] {
        assert_eq!(scene.status(file), 200, "{}", file.name);
        wait_until("every broker has the key", || scene.brokers_with(&file.key) == 3);
    }
    let vanished = scene.send(&ann, scene.upload(&ann, "tea", "vanished"), json!({ "vanishAfterMs": 5_000 }));
    Scene::call(&ann, "short", "Conversations/Update", json!({ "details": { "retentionMs": 5_000 } }));
    Scene::call(&ann, "tea", "Messages/Delete", json!({ "seq": deleted.seq }));
    Scene::call(&ann, "watched", "Messages/Delete", json!({ "seq": held.seq }));
    Scene::call(&ann, "cleared", "Conversations/Clear", json!({ "forEverybody": true }));
    Scene::call(&ann, "dropped", "Conversations/Delete", json!({}));
    assert_eq!(scene.cluster.run(&["admin", "erase-user", "eve"], b"").code, 3, "a hold keeps her events");
    for file in [&deleted, &held, &cleared, &dropped, &erased] {
        assert_eq!(scene.status(file), 404, "{}", file.name);
    }
    for file in [&deleted, &cleared, &dropped, &erased, &unsent, &vanished, &expired] {
        scene.until_gone(file);
    }

    // Every shard gets a new leader.
    for broker in BROKERS {
        scene.cluster.node("kill", broker);
        scene.cluster.node("start", broker);
        scene.cluster.has_a_quorum_everywhere();
    }
    let (seq, later) = (stays.seq.clone(), scene.send(&ann, later, json!({})));
    let stays = scene.send(&ann, stays, json!({}));
    assert_eq!((&stays.seq, scene.status(&stays), scene.status(&later)), (&seq, 200, 200), "a retry, and a first try");
    a_hold_keeps_a_file_for_admins_until_it_ends(&scene, &ann, &held);
    assert_eq!((scene.brokers_with(&stays.key), scene.status(&stays)), (3, 200));
    scene.cluster.verified(u64::from(SHARDS) + 1);
}

fn a_hold_keeps_a_file_for_admins_until_it_ends(scene: &Scene, ann: &Http, held: &Known) {
    let admin = &scene.admin;
    let get = |by: &Http, is_held: bool| {
        Scene::call(by, "watched", "Files/Get", json!({ "ids": [held.id()], "held": is_held }))["files"][0].clone()
    };
    assert_eq!((get(ann, false), get(admin, false), scene.status(held)), (Value::Null, Value::Null, 404));
    assert_eq!(Scene::call(ann, "watched", "Files/List", json!({})), json!({}));
    let events = Scene::call(admin, "watched", "Messages/History", json!({ "held": true }))["events"].to_string();
    assert!(events.contains(held.id()), "{events}");
    let events = Scene::call(ann, "watched", "Messages/History", json!({ "withDeleted": true }))["events"].to_string();
    assert!(!events.contains(held.id()), "{events}");
    let url = get(admin, true)["url"].as_str().unwrap().to_owned();
    assert_eq!(
        [&url, &held.path].map(|path| admin.get(path, &[]).expect(200).body),
        [b"held".to_vec(), b"held".to_vec()]
    );
    assert_eq!(scene.brokers_with(&held.key), 3);
    Scene::call(admin, "watched", "Admin/Hold", json!({ "release": true }));
    assert_eq!(admin.get(&url, &[]).status, 404);
    scene.until_gone(held);
}
