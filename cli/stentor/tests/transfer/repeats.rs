//! Tests that a repeated import adds what is new, exactly once, while the conversation is in use.

use std::{fs, path::Path, process::Stdio};

use serde_json::{Value, json};

use super::{export, import, messages, told, until_listed};
use crate::support::{Cluster, stentor, wait_until};

fn run(cluster: &Cluster, line: &str) -> Vec<Value> {
    cluster.run(&line.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"").well().rows()
}

fn write(path: &Path, content: &Value) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, content.to_string()).unwrap();
}

fn message(second: u64, user: &str, text: &str) -> Value {
    json!({ "user": user, "ts": format!("{}.000100", 1_700_000_000 + second), "text": text })
}

/// An export of the channel `tea`, in which the users with these ids and names are members.
fn write_export(folder: &Path, channel: &str, users: &[(&str, &str)], day: &[Value]) {
    let members: Vec<&str> = users.iter().map(|user| user.0).collect();
    let user =
        |(id, name): &(&str, &str)| json!({ "id": id, "name": name, "profile": { "real_name": format!("Dr {name}") } });
    write(&folder.join("users.json"), &users.iter().map(user).collect());
    write(&folder.join("channels.json"), &json!([{ "id": channel, "name": "tea", "members": members }]));
    write(&folder.join("tea/2023-11-14.json"), &json!(day));
}

/// The messages that are not deleted.
fn texts(cluster: &Cluster, conversation: &str) -> Vec<String> {
    let all = messages(&export(cluster, &[])).remove(conversation).unwrap();
    let kept = all.into_iter().filter(|it| !it.body.is_empty());
    kept.map(|it| format!("{}: {}", it.sender, String::from_utf8(it.body).unwrap())).collect()
}

#[test]
fn a_repeated_import_adds_only_what_is_new() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let folder = folder.path();
    let mut day = vec![message(1, "U1", "first"), message(2, "U2", "deleted"), message(3, "U3", "erased")];
    write_export(folder, "C1", &[("U1", "ann"), ("U2", "bob"), ("U3", "cleo")], &day);
    assert_eq!(told(&import(&cluster, folder).well()), [1, 0, 0]);
    let profile = |user: &str| json!(run(&cluster, &format!("profile show {user}"))).to_string();
    assert!(profile("bob").contains("Dr bob") && !profile("bob").contains("U2"), "{}", profile("bob"));
    assert_eq!(cluster.run(&["profile", "set", "--field", "stentor.source_id=slack:U4"], b"").code, 3);
    run(&cluster, "conversation join-public tea --user eve");
    run(&cluster, "send tea live --user eve");
    run(&cluster, "message delete tea 3 --user bob");
    run(&cluster, "conversation remove tea bob");
    run(&cluster, "admin erase-user cleo");

    // Ann has a new name, and somebody else has taken her old one.
    let users = [("U4", "ann"), ("U1", "annie"), ("U2", "bob"), ("U3", "cleo")];
    (day[0]["text"], day[0]["edited"]) = (json!("edited"), json!({}));
    day[0]["reactions"] = json!([{ "name": "tada", "users": ["U2"] }]);
    day.extend([message(4, "U1", "reply"), message(5, "U3", "erased too"), message(6, "U4", "file")]);
    (day[3]["thread_ts"], day[5]["files"]) = (day[0]["ts"].clone(), json!([{ "id": "F1", "name": "users.json" }]));
    write(&folder.join("__uploads/F1/users.json"), &json!("not a list"));
    write_export(folder, "C1", &users, &day);
    for option in [" --dry-run", ""] {
        let totals = run(&cluster, &format!("admin import {}{option}", folder.display())).pop().unwrap();
        assert_eq!(json!([totals["updated"], totals["events"], totals["files"]]), json!([1, 5, 1]), "{totals}");
    }
    assert_eq!(told(&import(&cluster, folder).well()), [0, 1, 0]);
    assert_eq!(texts(&cluster, "tea"), ["ann: first", "eve: live", "ann: reply", "ann (U4): file"]);
    let first = run(&cluster, "history tea --seqs 2").remove(0);
    assert_eq!(json!([first["body"], first["reactions"]["🎉"], first["replies"]]), json!(["edited", 1, 1]));
    assert_eq!(run(&cluster, "history tea").pop().unwrap()["time_ms"], 1_700_000_006_000_u64);
    assert_eq!(run(&cluster, "file list tea").len(), 1);

    an_interrupted_period_continues(&cluster, folder, &users);
    until_listed(&cluster, "ann (U4)", "tea");
    fs::rename(folder.join("tea"), folder.join("renamed")).unwrap();
    write(&folder.join("channels.json"), &json!([{ "id": "C1", "name": "renamed", "members": ["U1", "U4"] }]));
    assert_eq!(told(&import(&cluster, folder).well()), [0, 0, 0]);
    assert_eq!(run(&cluster, "conversation show tea --user eve")[0]["details"]["title"], "renamed");
    assert_eq!(told(&import(&cluster, folder).well()), [0, 1, 0]);
    write_export(folder, "C2", &users, &[message(998, "U3", "erased"), message(999, "U2", "same name")]);
    assert_eq!(told(&import(&cluster, folder).well()), [1, 0, 0]);
    assert_eq!(texts(&cluster, "tea (C2)"), ["bob: same name"]);
    assert!(!export(&cluster, &[]).stdout.contains("cleo") && !profile("cleo").contains("Dr"));
    titles_votes_and_bans_yield_to_users(&cluster, &folder.join("copy.jsonl"));
    run(&cluster, "admin verify");
}

/// `original` stands for the conversation in another cluster.
fn titles_votes_and_bans_yield_to_users(cluster: &Cluster, path: &Path) {
    let ann = |line: &str| run(cluster, &format!("{line} --user ann"));
    let copy = || {
        let exported = export(cluster, &["--conversation", "original"]).stdout;
        fs::write(path, exported.replace("\"original\"", "\"copy\"")).unwrap();
        import(cluster, path).well()
    };
    ann("conversation create --id original");
    ann("conversation add original bob");
    ann("conversation add original dan");
    let poll = ann("message poll original Tea? yes no")[0]["seq"].clone();
    copy();
    ann("conversation update copy --description ours");
    ann(&format!("message vote copy {poll} 1"));
    ann("conversation ban copy fay");
    ann("conversation unban copy fay");

    ann("conversation update original --title Theirs --description theirs");
    ann(&format!("message vote original {poll} 2"));
    run(cluster, &format!("message vote original {poll} 2 --user bob"));
    ann("conversation ban original fay");
    ann("conversation ban original dan");
    assert_eq!(copy().rows().pop().unwrap()["events"], 3);
    assert_eq!(told(&copy()), [0, 1, 0]);
    let shown = ann("conversation show copy").remove(0);
    assert_eq!(json!([shown["details"]["title"], shown["details"]["description"]]), json!(["Theirs", "ours"]));
    assert_eq!(ann(&format!("history copy --seqs {poll}"))[0]["poll"]["votes"], json!([1, 1]));
    let banned: Vec<Value> = ann("conversation bans copy").iter().map(|ban| ban["user"].clone()).collect();
    assert_eq!(banned, ["dan"]);
}

fn an_interrupted_period_continues(cluster: &Cluster, folder: &Path, users: &[(&str, &str)]) {
    let mut day: Vec<Value> = (10..310).map(|second| message(second, "U1", &second.to_string())).collect();
    day[299]["thread_ts"] = json!("1700000001.000100");
    write_export(folder, "C1", users, &day);
    let count = || run(cluster, "history tea").len();
    let (before, dir) = (count(), cluster.dir.path().to_str().unwrap());
    let mut child = stentor(&["admin", "import", folder.to_str().unwrap(), "--dir", dir])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("a message is added", || count() > before);
    child.kill().unwrap();
    child.wait().unwrap();
    import(cluster, folder).well();
    assert_eq!(texts(cluster, "tea")[4..], (10..310).map(|second| format!("ann: {second}")).collect::<Vec<_>>());
    assert_eq!(run(cluster, "history tea --seqs 2")[0]["replies"], 2);
}
