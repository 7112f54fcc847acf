//! Opens the data and backups of released versions with this build. Users must read what they read then.
//!
//! The fixtures in `released/` were written by those versions and are never regenerated. `tests/released.sh` runs the
//! SDK programs beside them.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde_json::Value;
use stentor_transport::grpc;

use crate::{
    api::ways::Way,
    support::{processes::Processes, run},
};

/// Each conversation of `cac3629` has a message that is scheduled for 2027-12-24. From then on it has one more event.
fn scheduled_messages_are_due() -> bool {
    SystemTime::now() > UNIX_EPOCH + Duration::from_secs(1_829_650_000)
}

fn fixture(version: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(version).join(name)
}

fn unpack(version: &str, name: &str) -> (PathBuf, tempfile::TempDir) {
    let folder = tempfile::tempdir().unwrap();
    let archive = fixture(version, &format!("{name}.tar.gz"));
    assert!(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(folder.path()).status().unwrap().success());
    (folder.path().join(name), folder)
}

fn recorded(version: &str, name: &str) -> Vec<Value> {
    let output = Command::new("gzip").arg("-dc").arg(fixture(version, &format!("{name}.jsonl.gz"))).output().unwrap();
    let rows: Vec<Value> = String::from_utf8(output.stdout).unwrap().lines().map(|row| row.parse().unwrap()).collect();
    assert!(!rows.is_empty(), "{version} has no {name}");
    rows
}

fn start(version: &str) -> Processes {
    let (dir, folder) = unpack(version, "cluster");
    Processes::existing(dir, folder)
}

/// Whether `now` has everything of `then`. Later versions may add fields.
fn contains(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(_), Value::Object(then)) => then.iter().all(|(key, then)| contains(&now[key], then)),
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| contains(now, then))
        }
        _ => now == then,
    }
}

fn assert_histories(cluster: &Processes, version: &str) {
    let histories = recorded(version, "histories");
    for then in &histories {
        let (conversation, user) = (then["conversation"].as_str().unwrap(), then["user"].as_str().unwrap());
        let now = cluster.run(&["history", conversation, "--user", user, "--json", "--linearizable"], b"");
        assert_eq!(now.code as i64, then["exit"].as_i64().unwrap(), "{conversation} as {user}: {}", now.stderr);
        if now.code == 0 {
            let (mut rows, events) = (now.rows(), then["events"].as_array().unwrap());
            if scheduled_messages_are_due() {
                rows.retain(|row| row["body"] != "next year");
            }
            // A restore skips the seqs that the lost cluster may have given out after the backup.
            if rows.len() == events.len() + 1 && rows[events.len()]["hidden"]["to"].as_u64() >= Some(u32::MAX.into()) {
                rows.pop();
            }
            assert_eq!(rows.len(), events.len(), "{conversation} as {user}");
            for (now, then) in rows.iter().zip(events) {
                assert!(contains(now, then), "{conversation} as {user}: {now} instead of {then}");
            }
        }
    }
}

async fn assert_responses(cluster: &Processes, version: &str) {
    let channel = grpc::channel(cluster.quic("gateway-1"), &cluster.tls).unwrap();
    for then in recorded(version, "responses") {
        let (method, request) = (then["method"].as_str().unwrap(), &then["request"]);
        let shows_head = ["/History", "/Show", "/List", "/ListScheduled"].iter().any(|name| method.ends_with(name));
        if shows_head && scheduled_messages_are_due() {
            continue;
        }
        let token = then["user"].as_str().map_or_else(|| cluster.admin_token(), |user| cluster.token(user, "phone"));
        let now = Way::Http(channel.clone(), token).call(method, request).await;
        let is_same = match &now {
            Ok(now) => then["status"] == 200 && contains(now, &then["answer"]),
            Err(reason) => then["status"] == 403 && reason == "NOT_A_PARTICIPANT",
        };
        assert!(is_same, "{now:?} instead of {then}");
    }
}

fn assert_writable(cluster: &Processes, version: &str) {
    let first = recorded(version, "histories").remove(0);
    let (conversation, user) = (first["conversation"].as_str().unwrap(), first["user"].as_str().unwrap());
    cluster.run(&["send", conversation, "still here", "--user", user], b"").well();
    cluster.run(&["admin", "verify"], b"").well();
}

#[test]
fn the_data_of_0_1_0_opens_whole() {
    let cluster = start("ba6ca41");
    assert_histories(&cluster, "ba6ca41");
    assert_writable(&cluster, "ba6ca41");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_data_of_0_2_0_opens_whole() {
    let cluster = start("cac3629");
    assert_histories(&cluster, "cac3629");
    assert_responses(&cluster, "cac3629").await;
    assert_writable(&cluster, "cac3629");
}

#[test]
fn a_backup_of_0_2_0_is_restored_whole() {
    let (backup, _folder) = unpack("cac3629", "backup");
    let backup = backup.to_str().unwrap();
    run(&["admin", "backup", "verify", backup], b"").well();
    let cluster = Processes::up(1, 2);
    cluster.run(&["admin", "restore", backup], b"").well();
    assert_histories(&cluster, "cac3629");
    assert_writable(&cluster, "cac3629");
}
