//! Tests that conversations exported from one cluster and imported into another are identical.

mod checks;
mod repeats;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Stdio,
    time::Instant,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use jiff::{civil::DateTime, tz::TimeZone};
use serde_json::{Value, json};

use crate::support::{Cluster, DEADLINE, Ended, processes::metric, stentor, wait_until};

fn import(cluster: &Cluster, path: &Path) -> Ended {
    cluster.run(&["admin", "import", path.to_str().unwrap(), "--json"], b"")
}

/// What an import says of its conversations: new, unchanged, refused.
fn told(ended: &Ended) -> [u64; 3] {
    let row = ended.rows().pop().unwrap_or_default();
    ["conversations", "unchanged", "refused"].map(|key| row[key].as_u64().unwrap_or_else(|| panic!("{}", ended.stderr)))
}

fn export(cluster: &Cluster, options: &[&str]) -> Ended {
    cluster.run(&[&["admin", "export"], options].concat(), b"").well()
}

/// Waits until a user's own shard has heard of a conversation.
fn until_listed(cluster: &Cluster, user: &str, conversation: &str) {
    let deadline = Instant::now() + DEADLINE;
    loop {
        let listed = cluster.run(&["conversation", "list", "--user", user, "--json"], b"").well().rows();
        if listed.iter().any(|row| row["conversation"] == conversation) {
            return;
        }
        assert!(Instant::now() < deadline, "{listed:?}");
    }
}

/// Something that was said.
#[derive(Debug, PartialEq, Eq)]
struct Said {
    kind: &'static str,
    sender: String,
    body: Vec<u8>,
    time_ms: i64,
}

/// The messages of a log of the sample, read as plainly as its lines are written.
fn log(path: &Path) -> Vec<Said> {
    let day = path.file_stem().unwrap().to_str().unwrap()[..10].to_owned();
    let bytes = fs::read(path).unwrap();
    let lines = bytes.split(|&byte| byte == b'\n').filter(|line| line.starts_with(b"["));
    let said = lines.filter_map(|line| {
        let clock = std::str::from_utf8(&line[1..6]).unwrap();
        let at = DateTime::strptime("%Y-%m-%d %H:%M", format!("{day} {clock}")).unwrap();
        let (kind, rest, end) = match &line[8..] {
            [b'<', rest @ ..] => ("message", rest, b'>'),
            rest => ("action", &rest[3..], b' '),
        };
        let end = rest.iter().position(|&byte| byte == end)?;
        // One blank stands before a text.
        let body = rest.get(end + if kind == "message" { 2 } else { 1 }..).filter(|body| !body.is_empty())?.to_vec();
        let sender = String::from_utf8(rest[..end].to_vec()).unwrap();
        Some(Said { kind, sender, body, time_ms: TimeZone::system().to_timestamp(at).unwrap().as_millisecond() })
    });
    said.collect()
}

/// The messages of an export, by conversation.
fn messages(export: &Ended) -> BTreeMap<String, Vec<Said>> {
    let mut all = BTreeMap::<String, Vec<Said>>::new();
    for row in export.rows() {
        let kind = match row["kind"].as_str() {
            Some("message") => "message",
            Some("action") => "action",
            _ => continue,
        };
        let body = match row["body"].as_str() {
            Some(text) => text.as_bytes().to_vec(),
            None => STANDARD.decode(row["body_base64"].as_str().unwrap()).unwrap(),
        };
        let (sender, time_ms) = (row["sender"].as_str().unwrap().to_owned(), row["time_ms"].as_i64().unwrap());
        let conversation = row["conversation"].as_str().unwrap().to_owned();
        all.entry(conversation).or_default().push(Said { kind, sender, body, time_ms });
    }
    all
}

#[test]
fn real_conversations_come_in_and_go_out_as_they_are() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let sample = Path::new(env!("CARGO_MANIFEST_DIR")).join("../demo/sample");
    let logs: Vec<PathBuf> = fs::read_dir(&sample)
        .unwrap()
        .map(|file| file.unwrap().path())
        .filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with("20"))
        .collect();
    assert_eq!(told(&import(&cluster, &sample).well()), [3, 0, 0]);
    let exported = export(&cluster, &[]);
    let found = messages(&exported);
    assert_eq!(found.len(), 3);
    for path in &logs {
        let (id, said) = (path.file_stem().unwrap().to_str().unwrap(), log(path));
        assert!(said.len() > 1_000 && found[id] == said, "{id}");
    }
    // Whoever spoke finds the conversation in his list, and reads all of it.
    let speaker = &found["2005-06-27_12"][500].sender;
    until_listed(&cluster, speaker, "2005-06-27_12");
    let history = ["history", "2005-06-27_12", "--user", speaker, "--json"];
    assert_eq!(cluster.run(&history, b"").well().rows().len(), 1_018, "with the event that creates it");
    cluster.run(&["admin", "verify", "--json"], b"").well();

    // Again, it changes nothing, and says so; what is another conversation is named, and the others come in.
    assert_eq!(told(&import(&cluster, &sample).well()), [0, 3, 0]);
    assert_eq!(export(&cluster, &[]).stdout, exported.stdout);
    let file = folder.path().join("chats.jsonl");
    let text = exported.stdout.clone();
    let last = text.rfind("\"body\":\"").unwrap() + "\"body\":\"".len();
    let changed = format!("{}#{}", &text[..last], &text[last + text[last..].chars().next().unwrap().len_utf8()..]);
    fs::write(&file, changed + &new("tea")).unwrap();
    let ended = import(&cluster, &file);
    assert_eq!((ended.code, told(&ended)), (1, [1, 2, 1]), "{}", ended.stderr);
    let refused = ended.rows().into_iter().find(|row| row["error"].is_object()).unwrap();
    assert_eq!(refused["error"]["reason"], "ALREADY_EXISTS");
    assert!(found.contains_key(refused["conversation"].as_str().unwrap()), "{refused}");

    // In a cluster of its own everything is as it was.
    drop(cluster);
    let other = Cluster::start();
    fs::write(&file, &text).unwrap();
    assert_eq!(told(&import(&other, &file).well()), [3, 0, 0]);
    let to = folder.path().join("again.jsonl");
    let counted = export(&other, &[to.to_str().unwrap(), "--json"]).rows().remove(0);
    assert_eq!((&counted["conversations"], &counted["events"]), (&json!(3), &json!(3_671)));
    assert_eq!(fs::read_to_string(to).unwrap(), text);
    let sent = other.run(&["send", "2005-06-27_12", "on", "--user", speaker, "--json"], b"").well();
    assert_eq!(sent.rows()[0]["seq"], 1_019);
}

/// A conversation as somebody writes it by hand.
fn new(id: &str) -> String {
    let about =
        json!({ "id": id, "kind": "group", "participants": [{ "user": "ann", "role": "owner" }, { "user": "bob" }] });
    let event = json!({ "sender": "ann", "time_ms": 1_700_000_000_000_u64, "body": "hi" });
    format!("{about}\n{event}\n")
}

/// Conversations with everything that is rare.
fn odd(cluster: &Cluster) -> [String; 2] {
    let odd = "tea/#1 {\u{e9}} \\\"\u{2028}👍";
    let run = |args: &[&str], user: &str| cluster.run(&[args, &["--user", user, "--json"]].concat(), b"").well().rows();
    let ann = "|ann|`^[]' 三";
    run(&["conversation", "create", "--id", odd, "--participant", "bob", "--participant", "cleo"], ann);
    let send = |user: &str, options: &[&str], bytes: &[u8]| {
        let args = [&["send", odd, "--stdin", "--user", user, "--json"], options].concat();
        cluster.run(&args, bytes).well().rows()[0]["seq"].to_string()
    };
    let first = send(ann, &[], "a\u{1b}[2J\t\u{0}\u{2028}\u{85}é👍\r".as_bytes());
    send("bob", &["--content-type", "image/png"], b"\x89PNG\xff\x00");
    send("cleo", &["--action"], b"waves");
    run(&["message", "reply", odd, &first, "so?"], "bob");
    run(&["message", "react", odd, &first, "👍"], "bob");
    run(&["message", "react", odd, &first, "👍"], "cleo");
    run(&["message", "react", odd, &first, "👍", "--remove"], "cleo");
    run(&["message", "edit", odd, &first, "other words"], ann);
    run(&["conversation", "remove", odd, "bob"], ann);
    send(ann, &[], b"he is gone");
    run(&["conversation", "add", odd, "bob", "--role", "admin"], ann);
    send("bob", &[], b"back");
    // One without a word, one without anybody, and one of two.
    run(&["conversation", "create", "--id", "silent", "--history", "full"], "dora");
    run(&["conversation", "create", "--id", "empty"], "dora");
    run(&["conversation", "remove", "empty", "dora"], "dora");
    let direct = run(&["conversation", "create", "--kind", "direct", "--participant", "bob"], ann).remove(0);
    [odd, direct["conversation"].as_str().unwrap()].map(str::to_owned)
}

#[test]
fn whatever_is_rare_survives_and_a_user_gets_what_he_may_read() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let [odd, direct] = odd(&cluster);
    let read =
        |cluster: &Cluster, user: &str| cluster.run(&["history", &odd, "--user", user, "--json"], b"").well().stdout;
    let all = export(&cluster, &[]).stdout;
    assert_eq!(all.lines().filter(|line| line.contains("\"participants\":")).count(), 4);
    // No program takes one line for two.
    assert!(!all.contains(['\u{85}', '\u{2028}', '\u{2029}']));
    let one = export(&cluster, &["--conversation", "silent"]).rows();
    assert_eq!((one.len(), &one[1]["id"], &one[1]["history_full"]), (4, &json!("silent"), &json!(true)), "{one:?}");
    let missing = cluster.run(&["admin", "export", "--conversation", "milk", "--json"], b"");
    assert_eq!((missing.code, &missing.error()["reason"]), (3, &json!("UNKNOWN_CONVERSATION")), "{}", missing.stderr);

    [&odd, &direct].into_iter().for_each(|id| until_listed(&cluster, "bob", id));
    let of_bob = export(&cluster, &["--user", "bob"]).rows();
    assert_eq!(of_bob[0]["user"], "bob");
    assert_eq!(of_bob.iter().filter(|row| row["id"].is_string()).count(), 2);
    let own: Vec<&Value> = of_bob.iter().filter(|row| row["conversation"] == *odd).collect();
    let (hidden, bodies) =
        (of_bob.iter().filter(|row| row["hidden"].is_object()).count(), |row: &&Value| row["body"].clone());
    let bodies: Vec<Value> = own.iter().map(bodies).collect();
    assert!(hidden == 2 && bodies.contains(&json!("back")) && !bodies.contains(&json!("he is gone")), "{of_bob:?}");

    let seen = ["bob", "cleo"].map(|user| read(&cluster, user));
    drop(cluster);
    let other = Cluster::start();
    let file = folder.path().join("all.jsonl");
    fs::write(&file, &all).unwrap();
    assert_eq!(told(&import(&other, &file).well()), [4, 0, 0]);
    assert_eq!(export(&other, &[]).stdout, all);
    // The one difference: cleo had not read the reply, and imported history is read.
    assert!(seen[1].contains(",\"unread_replies\":1"));
    let seen = seen.map(|history| history.replace(",\"unread_replies\":1", ""));
    assert_eq!(["bob", "cleo"].map(|user| read(&other, user)), seen, "with counts and edits");
    other.run(&["admin", "verify", "--json"], b"").well();
    let again = other.run(&["admin", "import", "-", "--json"], all.as_bytes()).well();
    assert_eq!(told(&again), [0, 4, 0]);
}

#[test]
fn wrong_lines_are_named_and_nothing_of_their_conversation_is_there() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let file = folder.path().join("chats.jsonl");
    let wrong = new("bad") + "{\"sender\":\"ann\",\"body\":\"when?\"}\nwhat\n";
    // As an editor of another system saves it.
    let text = format!("\u{feff}{}{wrong}{}", new("good"), new("last")).replace('\n', "  \r\n");
    fs::write(&file, text.trim_end()).unwrap();
    let ended = import(&cluster, &file);
    assert_eq!((ended.code, told(&ended)), (1, [2, 0, 1]), "{}", ended.stderr);
    let lines: Vec<Value> = ended.rows().into_iter().filter(|row| row["line"].is_u64()).collect();
    assert_eq!(lines.iter().map(|row| row["line"].as_u64().unwrap()).collect::<Vec<_>>(), [5, 6]);
    assert!(lines[0]["error"]["message"].as_str().unwrap().contains("`time_ms` is missing"), "{lines:?}");
    let history = |id: &str| cluster.run(&["history", id, "--user", "bob", "--json"], b"");
    assert_eq!([history("good").code, history("last").code, history("bad").code], [0, 0, 3]);
    assert_eq!(history("bad").error()["reason"], "UNKNOWN_CONVERSATION");
    // Mended, it comes in.
    fs::write(&file, new("bad")).unwrap();
    assert_eq!(told(&import(&cluster, &file).well()), [1, 0, 0]);
    let shown = cluster.run(&["admin", "import", folder.path().join("no.jsonl").to_str().unwrap()], b"");
    assert!(shown.code == 2 && shown.stderr.contains("no.jsonl"), "{}", shown.stderr);
}

#[test]
fn an_import_that_broke_off_is_repeated_to_its_end() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let file = folder.path().join("long.jsonl");
    let mut text = new("long");
    for n in 0..60_000_u64 {
        text += &format!(
            "{{\"sender\":\"bob\",\"time_ms\":{},\"body\":\"{n} {}\"}}\n",
            1_700_000_000_001 + n,
            "x".repeat(200)
        );
    }
    fs::write(&file, text).unwrap();
    let dir = cluster.dir.path().to_str().unwrap();
    let mut child = stentor(&["admin", "import", file.to_str().unwrap(), "--dir", dir])
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    // The file has 14 MB.
    let logged = || metric(cluster.dir.path(), "broker-1", "stentor_store_log_written_bytes_total");
    wait_until("a part is in the log", || logged() > 1 << 20);
    child.kill().unwrap();
    assert!(!child.wait().unwrap().success(), "the import was interrupted");
    let partial = cluster.run(&["history", "long", "--user", "bob", "--json"], b"");
    assert_eq!(partial.error()["reason"], "UNKNOWN_CONVERSATION");
    assert_eq!(told(&import(&cluster, &file).well()), [1, 0, 0]);
    assert_eq!(told(&import(&cluster, &file).well()), [0, 1, 0]);
    until_listed(&cluster, "ann", "long");
    assert_eq!(cluster.run(&["conversation", "list", "--json"], b"").well().rows()[0]["unread"], 0);
    let bodies = messages(&export(&cluster, &[])).remove("long").unwrap();
    assert_eq!(bodies.len(), 60_001);
    assert!(bodies[1..].iter().enumerate().all(|(n, said)| said.body.starts_with(format!("{n} ").as_bytes())));
    cluster.run(&["admin", "verify", "--json"], b"").well();
}
