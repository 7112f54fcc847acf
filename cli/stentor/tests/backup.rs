//! Tests restoring a real cluster's backup into another: acknowledged events survive, and conversations continue.

mod recovery;

use std::{fs, path::Path};

use serde_json::json;

use crate::support::{Cluster, Ended, run};

/// A conversation of ann and bob with so many messages, the first of which has a reaction.
fn chat(cluster: &Cluster, messages: u64) -> String {
    let group = cluster.group(&["bob"]);
    let lines: String = (1..=messages).map(|n| format!("message {n} 👋\n")).collect();
    cluster.run(&["send", &group, "--stdin", "--user", "ann", "--device", "phone"], lines.as_bytes()).well();
    group
}

fn bodies(cluster: &Cluster, conversation: &str) -> Vec<(u64, String)> {
    let told = cluster.run(&["history", conversation, "--kind", "message", "--user", "bob", "--json"], b"").well();
    let events = told.rows().into_iter().filter(|row| row["seq"].is_u64());
    events.map(|event| (event["seq"].as_u64().unwrap(), event["body"].as_str().unwrap().to_owned())).collect()
}

fn create(cluster: &Cluster, place: &str) -> serde_json::Value {
    cluster.run(&["admin", "backup", "create", place, "--json"], b"").well().rows().remove(0)
}

#[test]
fn a_machine_with_a_wrong_clock_backs_up_in_order_and_prunes_nothing() {
    let (cluster, folder, machine) = (Cluster::start(), tempfile::tempdir().unwrap(), crate::doctor::Machine::new());
    let (place, dir) = (folder.path().to_str().unwrap(), cluster.dir.path().to_str().unwrap());
    chat(&cluster, 1);
    let first = create(&cluster, place);
    let args = ["admin", "backup", "create", place, "--keep", "1", "--json", "--dir", dir];
    // The token is valid for a few minutes from the machine's time, so it must be made beforehand.
    let token = cluster.run(&["token", "--user", "operator", "--admin"], b"").well().stdout;
    let wrong = machine.run(&[&args[..], &["--token", token.trim()]].concat(), ("AHEAD_S", "3456000")).well();
    let wrong = wrong.rows().remove(0);
    assert_eq!((&wrong["pruning_waits"], &wrong["removed"]), (&json!(true), &json!([])), "{wrong}");
    let right = run(&args, b"").well().rows().remove(0);
    assert_eq!(right["removed"], json!([wrong["backup"], first["backup"]]), "{right}");
    assert!(wrong["backup"].as_str() < right["backup"].as_str(), "{wrong} {right}");
}

#[test]
fn a_backup_comes_back_in_another_cluster_and_conversations_go_on() {
    let (before, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let place = folder.path().to_str().unwrap();
    let (long, short) = (chat(&before, 500), chat(&before, 3));
    let first = create(&before, place);
    assert_eq!((&first["conversations"], &first["events"]), (&json!(2), &json!(507)));
    let wanted = bodies(&before, &long);
    // What comes after the backup is lost, and its seqs are not given again.
    before.run(&["send", &short, "lost", "--user", "ann", "--device", "phone"], b"").well();
    drop(before);

    let after = Cluster::start();
    let restored = after.run(&["admin", "restore", place, "--json"], b"").well().rows().remove(0);
    let told = (&restored["ok"], &restored["conversations"], &restored["kept"]);
    assert_eq!(told, (&json!(true), &json!(2), &json!([])), "{restored}");
    assert_eq!(bodies(&after, &long), wanted);
    let listed = after.run(&["conversation", "list", "--user", "bob", "--json"], b"").well().rows();
    assert_eq!(listed.len(), 2, "{listed:?}");
    // The device's next send has a number that the cluster has never heard of.
    let sent = after.run(&["send", &short, "again", "--user", "ann", "--device", "phone", "--json"], b"").well();
    let seq = sent.rows()[0]["seq"].as_u64().unwrap();
    assert!(seq > 1_000_000, "{seq}");
    assert_eq!(bodies(&after, &short).last(), Some(&(seq, "again".into())));
    let tail = ["tail", &short, "--after-seq", "5", "--count", "1", "--timeout", "60", "--user", "bob", "--json"];
    let tail = after.run(&tail, b"").well();
    assert_eq!((&tail.rows()[0]["hidden"]["from"], &tail.rows()[1]["body"]), (&json!(6), &json!("again")));
    after.run(&["admin", "verify", "--json"], b"").well();

    // Whoever restores again changes nothing, and is told what has gone on since.
    let again = after.run(&["admin", "restore", place, "--json"], b"");
    let told = (again.code, &again.rows()[0]["conversations"], &again.rows()[0]["kept"]);
    assert_eq!(told, (1, &json!(1), &json!([short])), "{}", again.stdout);
    assert_eq!(bodies(&after, &short).len(), 4);
    // A backup of a restored cluster is one like any other.
    let second = create(&after, place);
    assert_eq!(second["events"], 508);
    let drill = run(&["admin", "backup", "drill", place, "--json"], b"").well();
    assert_eq!((&drill.rows()[0]["ok"], &drill.rows()[0]["conversations"]), (&json!(true), &json!(2)));
}

#[test]
fn a_conversation_comes_back_beside_the_living_one_as_it_was() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let place = folder.path().to_str().unwrap();
    let group = chat(&cluster, 20);
    create(&cluster, place);
    let args = ["admin", "restore", place, "--conversation", &group, "--copy-to", "copy", "--upto-seq", "12", "--json"];
    let copied = cluster.run(&args, b"").well().rows().remove(0);
    assert_eq!((&copied["events"], &copied["participants"]), (&json!(12), &json!(2)));
    assert_eq!(bodies(&cluster, "copy"), bodies(&cluster, &group)[..10]);
    let sent = cluster.run(&["send", "copy", "on", "--user", "bob", "--json"], b"").well();
    assert_eq!(sent.rows()[0]["seq"], 13);
    let taken = cluster.run(&args, b"");
    assert_eq!(taken.code, 1, "{}", taken.stderr);
    cluster.run(&["admin", "verify", "--json"], b"").well();
}

#[test]
fn avatars_and_names_come_back() {
    let (before, folder, files) = (Cluster::start(), tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (place, path) = (folder.path().to_str().unwrap(), files.path().join("avatar.png"));
    let (group, file) = (chat(&before, 1), path.to_str().unwrap());
    let png = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01";
    fs::write(&path, png).unwrap();
    before.run(&["avatar", "set", file, "--user", "ann"], b"").well();
    before.run(&["avatar", "set", file, "--conversation", &group, "--user", "ann"], b"").well();
    before.run(&["profile", "set", "--name", "Annika", "--user", "ann"], b"").well();
    create(&before, place);
    drop(before);

    let after = Cluster::start();
    let found = || after.run(&["directory", "annika", "--json"], b"").well().rows().len();
    assert_eq!(found(), 0);
    after.run(&["admin", "restore", place], b"").well();
    assert_eq!(found(), 1);
    after.run(&["admin", "restore", place, "--conversation", &group, "--copy-to", "copy"], b"").well();
    for [option, owner] in [["--of", "ann"], ["--conversation", group.as_str()], ["--conversation", "copy"]] {
        fs::remove_file(&path).unwrap();
        after.run(&["avatar", "get", option, owner, "--output", file, "--user", "bob"], b"").well();
        assert_eq!(fs::read(&path).unwrap(), png, "{owner}");
    }
}

fn chunks(folder: &Path) -> Vec<std::path::PathBuf> {
    let folders = fs::read_dir(folder.join("chunks")).unwrap();
    folders.flat_map(|folder| fs::read_dir(folder.unwrap().path()).unwrap()).map(|file| file.unwrap().path()).collect()
}

#[test]
fn a_backup_is_checked_grows_by_what_is_new_and_forgets_what_it_must() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let place = folder.path().to_str().unwrap();
    let (kept, erased) = (chat(&cluster, 2_000), chat(&cluster, 5));
    let first = create(&cluster, place);
    let second = create(&cluster, place);
    assert!(second["stored_bytes"].as_u64().unwrap() * 2 < first["stored_bytes"].as_u64().unwrap(), "{second}");
    let listed = run(&["admin", "backup", "list", place, "--json"], b"").well().rows();
    assert_eq!(listed.iter().map(|one| &one["backup"]).collect::<Vec<_>>(), [&first["backup"], &second["backup"]]);

    let verify = || run(&["admin", "backup", "verify", place, "--json"], b"");
    assert_eq!(verify().well().rows()[0]["ok"], true);
    let largest = chunks(folder.path()).into_iter().max_by_key(|path| fs::metadata(path).unwrap().len()).unwrap();
    let good = fs::read(&largest).unwrap();
    let mut bad = good.clone();
    bad[good.len() / 2] ^= 1;
    fs::write(&largest, bad).unwrap();
    let told = verify();
    let named = told.rows()[0]["problems"][0]["object"].as_str().unwrap().to_owned();
    assert_eq!((told.code, largest.ends_with(named.rsplit('/').next().unwrap())), (1, true), "{}", told.stdout);
    fs::write(&largest, good).unwrap();

    let app = "demo";
    let erase = ["admin", "backup", "erase", place, "--app", app, "--conversation", &erased, "--json"];
    assert_eq!(run(&erase, b"").well().rows()[0]["backups"], 2);
    verify().well();
    let copy = |id: &str| -> Ended {
        let args = ["admin", "restore", place, "--conversation", id, "--copy-to", &format!("copy-of-{id}"), "--json"];
        cluster.run(&args, b"")
    };
    assert_eq!((copy(&erased).code, copy(&kept).code), (2, 0));
}

#[test]
fn places_that_cannot_be_used_are_named() {
    let folder = tempfile::tempdir().unwrap();
    let place = folder.path().to_str().unwrap();
    for (at, word) in [(place, "no backup"), ("ftp://host/x", "ftp://host/x")] {
        let ended = run(&["admin", "backup", "verify", at, "--json"], b"");
        assert_eq!(ended.code, 2, "{}", ended.stderr);
        assert!(ended.error()["message"].as_str().unwrap().contains(word), "{}", ended.stderr);
    }
}
