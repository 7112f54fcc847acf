//! Tests files through the command line and the Rust SDK, in exports and backups, and their removal from the store.

mod backup;
pub(crate) mod pictures;
mod store;
mod transfer;

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use stentor_client::{Client, ConversationId, Message, files::Upload};

use crate::support::{Cluster, Ended, cluster_file, stentor, terminal::Terminal};

/// Bytes without a period that divides the size of a frame.
fn bytes(length: usize, seed: u8) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8 ^ seed).collect()
}

fn picture() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/images/chat-phone.png")
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// A folder for local files.
struct Desk(tempfile::TempDir);

impl Desk {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> String {
        text(&self.0.path().join(name)).to_owned()
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        let path = self.path(name);
        fs::create_dir_all(Path::new(&path).parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    /// The names in a subfolder, in order.
    fn names(&self, folder: &str) -> Vec<String> {
        let entries = fs::read_dir(self.path(folder)).unwrap();
        let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.sort();
        names
    }
}

/// All files below a folder.
fn files_in(folder: &Path) -> Vec<PathBuf> {
    let paths = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_in(&path) } else { vec![path] }).collect()
}

/// The first piece of a file in a store or a backup place.
fn piece_of(store: &Path, id: &Value) -> Option<PathBuf> {
    let end = format!("{}/0000000000000000", id.as_str().unwrap());
    files_in(store).into_iter().find(|path| path.ends_with(&end))
}

fn run(cluster: &Cluster, args: &[&str]) -> Ended {
    cluster.run(&[args, &["--json"]].concat(), b"")
}

/// Sends a file without text, and returns the seq.
fn send(cluster: &Cluster, conversation: &str, user: &str, path: &str) -> String {
    run(cluster, &["send", conversation, "--file", path, "--user", user]).well().rows()[0]["seq"].to_string()
}

/// The `files` of a message, as bob reads them.
fn files_of(cluster: &Cluster, conversation: &str, seq: &str) -> Value {
    run(cluster, &["history", conversation, "--seqs", seq, "--user", "bob"]).well().rows()[0]["files"].clone()
}

/// The first file of a message as bob gets it, or the reason of the refusal.
fn download(dir: &Path, conversation: &str, seq: &str) -> Result<Vec<u8>, Value> {
    let args =
        ["file", "get", conversation, seq, "--index", "1", "-o", "-", "--user", "bob", "--json", "--dir", text(dir)];
    let mut output = stentor(&args).output().unwrap();
    let content = std::mem::take(&mut output.stdout);
    if output.status.success() { Ok(content) } else { Err(Ended::new(output).error()["reason"].clone()) }
}

#[test]
fn files_are_sent_shown_and_fetched_on_the_command_line() {
    let (cluster, desk) = (Cluster::start(), Desk::new());
    let (tea, content, picture) = (cluster.group(&["bob"]), bytes(5_000_000, 1), picture());
    let (report, empty) = (desk.write("报告.pdf", &content), desk.write("empty", ""));
    let three =
        ["send", &tea, "look", "--file", &report, "--file", text(&picture), "--file", &empty, "--client-id", "k"];
    let first = run(&cluster, &three).well();
    assert_eq!(first.stderr, "", "no progress bar without a terminal");
    let (again, seq) = (run(&cluster, &three).well().rows().remove(0), first.rows()[0]["seq"].to_string());
    assert_eq!((again["seq"].to_string(), &again["repeat"]), (seq.clone(), &json!(true)));
    desk.write("empty", "changed");
    assert_eq!(run(&cluster, &three).rows()[0]["error"]["reason"], "CLIENT_ID_REUSED");

    let files = files_of(&cluster, &tea, &seq);
    let told = |at: usize| json!([files[at]["name"], files[at]["kind"], files[at]["content_type"]]);
    assert_eq!(
        [told(0), told(1)],
        [json!(["报告.pdf", "file", "application/pdf"]), json!(["chat-phone.png", "picture", "image/png"])]
    );
    let shown =
        cluster.run(&["tail", &tea, "--after-seq", "0", "--kind", "message", "--count", "1"], b"").well().stdout;
    assert!(shown.contains("look [file: 报告.pdf, 5.0 MB] [picture: chat-phone.png, "), "{shown}");
    assert_eq!(run(&cluster, &["file", "list", &tea]).well().rows().len(), 3);
    assert_eq!(run(&cluster, &["file", "list", &tea, "--kind", "picture"]).well().rows().len(), 1);

    let get = |more: &[&str]| run(&cluster, &[&["file", "get", &tea, &seq, "--user", "bob"], more].concat());
    assert_eq!(get(&["--output", &desk.path("one")]).code, 2, "three files do not fit into one");
    assert_eq!(get(&["--index", "4"]).error()["reason"], "UNKNOWN_FILE");
    desk.write("to/empty", "mine");
    get(&["--output", &desk.path("to")]).well();
    assert_eq!(desk.names("to"), ["chat-phone.png", "empty", "empty (1)", "报告.pdf"]);
    assert!(
        fs::read(desk.path("to/报告.pdf")).unwrap() == content && fs::read(desk.path("to/empty")).unwrap() == b"mine"
    );
    assert!(download(cluster.dir.path(), &tea, &seq).unwrap() == content);

    let milk = cluster.group(&["bob"]);
    let forwarded = run(&cluster, &["file", "forward", &tea, &seq, &milk]).well().rows()[0]["seq"].to_string();
    run(&cluster, &["message", "delete", &tea, &seq]).well();
    assert_eq!(download(cluster.dir.path(), &tea, &seq), Err(json!("UNKNOWN_FILE")));
    desk.write("empty", "");
    let again = run(&cluster, &three).well().rows().remove(0);
    assert_eq!((again["seq"].to_string(), &again["repeat"]), (seq.clone(), &json!(true)), "after the deletion");
    assert!(download(cluster.dir.path(), &milk, &forwarded).unwrap() == content);

    damage_leaves_no_partial_file(&cluster, &desk, &report);
    a_name_chooses_no_path(&cluster, &desk, &tea);
    bad_input_is_refused(&cluster, &desk, &tea);
    pictures::on_the_command_line(&cluster, &desk);
    terminals_show_files(&cluster, &report);
}

fn damage_leaves_no_partial_file(cluster: &Cluster, desk: &Desk, report: &str) {
    let group = cluster.group(&["bob"]);
    let seq = send(cluster, &group, "ann", report);
    let first = piece_of(&cluster.dir.path().join("files"), &files_of(cluster, &group, &seq)[0]["id"]).unwrap();
    let mut stored = fs::read(&first).unwrap();
    *stored.last_mut().unwrap() ^= 1;
    fs::write(&first, stored).unwrap();
    let kept = desk.write("damaged/kept", "mine");
    assert_eq!(run(cluster, &["file", "get", &group, &seq, "--output", &kept]).error()["reason"], "DAMAGED");
    assert_eq!((desk.names("damaged"), fs::read(kept).unwrap()), (vec!["kept".to_owned()], b"mine".to_vec()));
}

fn a_name_chooses_no_path(cluster: &Cluster, desk: &Desk, tea: &str) {
    let file = cluster_file(cluster.dir.path());
    let gateway = file["nodes"].as_array().unwrap().iter().find_map(|node| node["quic"].as_str()).unwrap();
    let builder = Client::builder().gateway(gateway).ca_file(file["ca"].as_str().unwrap());
    let builder = builder.token(file["users"][0]["token"].as_str().unwrap());
    let seq = tokio::runtime::Runtime::new().unwrap().block_on(Box::pin(async {
        let (client, tea) = (builder.connect().await.unwrap(), ConversationId::new(tea).unwrap());
        Box::pin(pictures::in_the_sdk(&client, &tea)).await;
        let (upload, source) = (Upload::new("../../.pro\u{202e}file"), std::io::Cursor::new(b"x"));
        let id = client.transfers().upload(&tea, &upload, source, |_| ()).await.unwrap();
        client.send_files(&tea, Message::text(""), vec![id]).await.unwrap().seq.to_string()
    }));
    run(cluster, &["file", "get", tea, &seq, "--output", &desk.path("a/b/")]).well();
    assert_eq!((desk.names("a"), desk.names("a/b")), (vec!["b".to_owned()], vec!["pro_file".to_owned()]));
    for shows in [&["history", tea][..], &["file", "list", tea]] {
        let shown = cluster.run(shows, b"").well().stdout;
        assert!(shown.contains(".pro\\u{202e}file"), "{shown}");
    }
}

fn bad_input_is_refused(cluster: &Cluster, desk: &Desk, tea: &str) {
    for path in [desk.path("absent"), desk.path("to"), "/dev/null".into()] {
        assert_eq!(run(cluster, &["send", tea, "--file", &path]).code, 2, "{path}");
    }
    let outsider = run(cluster, &["send", tea, "--file", &desk.path("empty"), "--user", "eve"]);
    assert_eq!((outsider.code, &outsider.error()["reason"]), (3, &json!("NOT_A_PARTICIPANT")));
    assert_eq!(run(cluster, &["file", "get", tea, "1"]).error()["reason"], "UNKNOWN_FILE");
    assert_eq!(run(cluster, &["file", "get", tea, "999"]).error()["reason"], "UNKNOWN_EVENT");
}

fn terminals_show_files(cluster: &Cluster, report: &str) {
    let (dir, group) = (text(cluster.dir.path()), cluster.group(&["cleo"]));
    let seq = send(cluster, &group, "ann", text(&picture()));
    let mut chat = Terminal::start(&["chat", "--dir", dir, "--user", "cleo"], 120, 24);
    chat.wait_for("[picture");
    chat.press("\r");
    chat.wait_for("[picture: chat-phone.png, ");
    send(cluster, &group, "ann", report);
    chat.wait_for(".pdf, 5.0 MB]");
    let mut get = Terminal::start(&["file", "get", &group, &seq, "--output", "-", "--dir", dir], 120, 24);
    assert_eq!(get.ended(), 2, "bytes never reach a terminal");
}
