//! Opens the data and backups of released versions with this build. Users must read what they read then.
//!
//! The fixtures in `released/` were written by those versions and are never regenerated. The tests of the SDKs run
//! the programs beside them.

#[rustfmt::skip]
#[allow(dead_code, unused_variables, clippy::all, clippy::large_futures, reason = "compiling it is the test")]
#[path = "released/465fcf0/snippets.rs"]
mod snippets_of_0_3_0;

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use serde_json::Value;

use crate::{
    api::ways::Way,
    support::{eventually, processes::Processes, run},
};

/// Whether the date is 2027-12-24 or later. Within a week of it, the scheduled message of each recorded conversation of
/// `cac3629` and `465fcf0` adds an event, and the audit records of `465fcf0` expire.
fn a_year_has_passed() -> bool {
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
            if a_year_has_passed() {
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
    let channel = cluster.channel("gateway-1");
    for then in recorded(version, "responses") {
        let (method, request) = (then["method"].as_str().unwrap(), &then["request"]);
        let shows_head = ["/History", "/Show", "/List", "/ListScheduled"].iter().any(|name| method.ends_with(name));
        if shows_head && a_year_has_passed() {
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

/// Runs the recorded commands that `is_wanted` selects by their words.
fn assert_commands(cluster: &Processes, version: &str, is_wanted: impl Fn(&[&str]) -> bool) {
    for then in recorded(version, "commands") {
        let words = |key: &str| then[key].as_array().unwrap().iter().map(|word| word.as_str().unwrap()).collect();
        let (args, prints): (Vec<&str>, Vec<&str>) = (words("args"), words("prints"));
        if is_wanted(&args) {
            // The search index opens, or is rebuilt, in the background.
            eventually(&format!("{args:?} prints {prints:?}"), || {
                let printed = cluster.run(&args, b"").stdout;
                prints.iter().all(|text| printed.contains(text)).then_some(())
            });
        }
    }
}

/// History is indexed again, and the index is emptied only if the feed has expired.
fn assert_search_is_upgraded(cluster: &Processes) {
    eventually("history is indexed again", || {
        cluster.metrics("gateway-1").get("stentor_worker_search_indexed_total").copied().filter(|&count| count >= 100.0)
    });
    let log = cluster.log("gateway-1");
    assert!(!log.contains("search_index_damaged"), "{log}");
    assert!(log.contains("search_upgrading") || log.contains("cannot continue from its position"), "{log}");
}

/// The two frozen device stores exchange new messages in their encrypted conversation.
fn assert_encryption_continues(cluster: &Processes) {
    for (sender, reader) in [("ann", "bob"), ("bob", "ann")] {
        let text = format!("new from {sender}");
        cluster.run(&["send", "vault", &text, "--user", sender, "--device", "laptop"], b"").well();
        let history = ["history", "vault", "--linearizable", "--user", reader, "--device", "laptop"];
        let printed = cluster.run(&history, b"").well().stdout;
        assert!(["read before", "not read yet", text.as_str()].iter().all(|text| printed.contains(text)), "{printed}");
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

#[test]
fn two_folders_with_the_same_ports_start_at_the_same_time() {
    let starts = [(); 2].map(|()| unpack("cac3629", "cluster"));
    let starts = starts.map(|(dir, folder)| std::thread::spawn(|| Processes::existing(dir, folder)));
    let [first, second] = starts.map(std::thread::JoinHandle::join).map(Result::unwrap);
    assert_ne!(first.api("broker-1"), second.api("broker-1"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_data_of_0_2_0_opens_whole() {
    let cluster = start("cac3629");
    assert_histories(&cluster, "cac3629");
    assert_responses(&cluster, "cac3629").await;
    assert_writable(&cluster, "cac3629");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_data_of_0_3_0_opens_whole() {
    let cluster = start("465fcf0");
    assert_histories(&cluster, "465fcf0");
    assert_responses(&cluster, "465fcf0").await;
    assert_commands(&cluster, "465fcf0", |args| !(args == ["admin", "audit"] && a_year_has_passed()));
    assert_search_is_upgraded(&cluster);
    assert_encryption_continues(&cluster);
    assert_writable(&cluster, "465fcf0");
}

fn assert_restored(version: &str) -> Processes {
    let (backup, _folder) = unpack(version, "backup");
    let backup = backup.to_str().unwrap();
    run(&["admin", "backup", "verify", backup], b"").well();
    let cluster = Processes::up(1, 2);
    cluster.run(&["admin", "restore", backup], b"").well();
    assert_histories(&cluster, version);
    assert_writable(&cluster, version);
    cluster
}

#[test]
fn a_backup_of_0_2_0_is_restored_whole() {
    assert_restored("cac3629");
}

#[test]
fn a_backup_of_0_3_0_is_restored_whole() {
    let cluster = assert_restored("465fcf0");
    // A backup has no device stores, and so no keys for the encrypted history.
    assert_commands(&cluster, "465fcf0", |args| {
        args[0] != "history" && !(args == ["admin", "audit"] && a_year_has_passed())
    });
}
