//! The commands and the terminal chat in encrypted conversations.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use serde_json::json;

use super::{SECRET, Setup};
use crate::support::{Ended, cluster_file, stentor, terminal::Terminal, wait_until};

#[test]
fn people_talk_on_the_command_line_and_the_server_has_no_plain_text() {
    let setup = Setup::start();
    setup.says("conversation create --id open --participant bob");
    setup.says("send open zq7plain");
    setup.says("history open --user bob");
    assert!(
        !super::files(setup.dir()).iter().any(|path| path.ends_with("bob/cli-1/demo.keys.db")),
        "no keys without need"
    );
    assert_eq!(setup.says("encryption status --user bob")[0]["approved"], true);
    setup.says("conversation create --id tea --participant bob --participant carol --encrypted");
    assert_eq!(setup.says("conversation show tea")[0]["encrypted"], true);
    messages(&setup);
    attachments(&setup);
    nothing_is_on_the_server(&setup);
    switch(&setup);
}

fn messages(setup: &Setup) {
    let first = setup.seq(&format!("send tea {SECRET}-first --client-id k"));
    assert_eq!(setup.seq(&format!("send tea {SECRET}-first --client-id k")), first, "a repeat");
    setup.says(&format!("message reply tea {first} {SECRET}-reply --user bob"));
    setup.says(&format!("message edit tea {first} {SECRET}-edited"));
    setup.says(&format!("message react tea {first} {SECRET} --user bob"));
    let poll = setup.seq(&format!("message poll tea {SECRET}? yes no"));
    setup.says(&format!("message vote tea {poll} 2 --user bob"));
    let place = setup.seq(&format!("message location tea 52.5 13.4 --name {SECRET} --live-for 1h"));
    setup.says(&format!("message location tea 48.1 11.6 --update {place}"));
    setup.says(&format!("conversation draft tea {SECRET}-draft"));
    assert_eq!(setup.says("conversation show tea")[0]["view"]["draft"], format!("{SECRET}-draft"));
    assert_eq!(setup.refusal(&format!("message schedule tea {SECRET} --in 1h")), "ENCRYPTION_REQUIRED");
    assert_eq!(setup.run(&format!("message send tea {SECRET} --as-user bob")).code, 2);
    for user in ["ann", "bob"] {
        let read = setup.says(&format!("history tea --messages-only --user {user}"));
        let expected = json!([format!("{SECRET}-edited"), true, { SECRET: 1 }, first, [0, 1]]);
        let found = json!([
            read[0]["body"],
            read[0]["edited"],
            read[0]["reactions"],
            read[1]["reply_to"],
            read[2]["poll"]["votes"]
        ]);
        assert_eq!(found, expected, "{user}");
        assert!(
            read[3]["body"].as_str().is_some_and(|body| body.contains("48.1") && body.contains(SECRET)),
            "{}",
            read[3]
        );
    }
    assert_eq!(setup.refusal(&format!("send tea {}", "x".repeat(70_000))), "BODY_TOO_LARGE");
    setup.says(&format!("send tea {SECRET}-last"));
    let shown = setup.prints("history tea --user bob").stdout;
    assert!(shown.contains(&format!("{SECRET}-last")) && !shown.contains("renewed"), "{shown}");
    wait_until("the inbox has it", || setup.prints("inbox --user bob").stdout.contains(&format!("ann: {SECRET}-last")));
    assert!(setup.prints("inbox --user carol").stdout.contains("ann: ‹encrypted›"));
    assert_eq!(setup.says("search reply --conversation tea")[0]["body"], format!("{SECRET}-reply"));
    assert_eq!(setup.says("encryption members tea")[0]["left_out"], json!(["carol"]));
    assert_eq!(setup.texts("tea --user carol"), ["NOT_A_MEMBER"; 5], "she had no keys");
    assert!(setup.prints("history tea --user carol").stdout.contains("‹waiting for its sender to send it again›"));
}

fn attachments(setup: &Setup) {
    let desk = tempfile::tempdir().unwrap();
    let (notes, content) = (desk.path().join(format!("{SECRET}.txt")), SECRET.repeat(20_000));
    fs::write(&notes, &content).unwrap();
    let picture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/images/chat-phone.png");
    let send = format!("send tea --file {} --file {} --client-id f", notes.display(), picture.display());
    let seq = setup.seq(&send);
    assert_eq!(setup.seq(&send), seq, "a repeat");
    let files = setup.says(&format!("history tea --seqs {seq} --user bob"))[0]["files"].clone();
    assert_eq!(
        json!([files[0]["name"], files[0]["size"], files[1]["kind"]]),
        json!([format!("{SECRET}.txt"), content.len(), "picture"])
    );
    assert!(files[1]["width"].as_u64() > Some(0), "{files}");
    setup.says("conversation create --id milk --participant bob --encrypted");
    let copy = setup.seq(&format!("file forward tea {seq} milk"));
    for (conversation, seq) in [("tea", seq), ("milk", copy)] {
        let to = desk.path().join(conversation);
        setup.says(&format!("file get {conversation} {seq} --user bob --output {}/", to.display()));
        assert!(fs::read(to.join(format!("{SECRET}.txt"))).unwrap() == content.as_bytes());
        assert!(fs::read(to.join("chat-phone.png")).unwrap() == fs::read(&picture).unwrap());
    }
    assert_eq!(setup.says("file list tea --kind picture --user bob")[0]["name"], "chat-phone.png");
    let ([original, sent], heic) = (crate::file_tools::pictures::located("HEIC"), desk.path().join("cat.heic"));
    fs::write(&heic, &original).unwrap();
    let thumbnail = format!("--thumbnail {}", picture.display());
    for (flag, kind, expected) in [(thumbnail.as_str(), "picture", sent), ("--file-kind file", "file", original)] {
        let (seq, to) = (setup.seq(&format!("send milk --file {} {flag}", heic.display())), desk.path().join(kind));
        assert_eq!(setup.says(&format!("history milk --seqs {seq} --user bob"))[0]["files"][0]["kind"], kind);
        setup.says(&format!("file get milk {seq} --user bob --output {}", to.display()));
        assert_eq!(fs::read(to).unwrap(), expected, "{kind}");
    }
}

/// Each check must find the text of a plain conversation.
fn nothing_is_on_the_server(setup: &Setup) {
    setup.says("send open zq7later");
    let in_index = |word: &str| setup.run(&format!("search {word} --user bob --device keyless")).rows().len();
    wait_until("the index is up to date", || in_index("zq7later") == 1);
    assert_eq!(in_index(SECRET), 0);
    let exported = setup.prints("admin export").stdout;
    assert!(exported.contains("zq7plain") && exported.contains("message/mls") && !exported.contains(SECRET));
    assert!(!setup.on_servers("zq7plain").is_empty());
    assert_eq!(setup.on_servers(SECRET), Vec::<PathBuf>::new());
    assert!(setup.device_has("bob", SECRET));
}

/// A `tail` that began without keys reads on, and files cross the border in both directions.
fn switch(setup: &Setup) {
    setup.says("conversation create --id late --participant dave");
    let dir = setup.dir().to_str().unwrap();
    let args = ["tail", "late", "--after-seq", "0", "--kind", "message", "--count", "2", "--timeout", "100", "--json"];
    let tail = stentor(&args).args(["--user", "dave", "--dir", dir]).stdout(Stdio::piped()).spawn().unwrap();
    let before = setup.seq(&format!("send late before --file {}/ca.pem", pki(setup)));
    setup.says("conversation encrypt late");
    wait_until("dave has keys", || setup.run("encryption safety-number dave").code == 0);
    let copy = setup.seq(&format!("file forward late {before} late"));
    let read = Ended::new(tail.wait_with_output().unwrap()).well().rows();
    assert_eq!(
        json!([read[1]["seq"], read[1]["body"], read[1]["files"][0]["name"]]),
        json!([copy, "before", "ca.pem"])
    );
    assert_eq!(setup.says("encryption members late")[0]["left_out"], json!([]));
    let back = setup.seq(&format!("file forward late {copy} open"));
    for place in [
        format!("late {before} --user dave"),
        format!("late {copy} --user dave"),
        format!("open {back} --device keyless"),
    ] {
        assert!(setup.prints(&format!("file get {place} -o -")).stdout.starts_with("-----BEGIN"), "{place}");
    }
}

fn pki(setup: &Setup) -> String {
    let file = cluster_file(setup.dir());
    Path::new(file["ca"].as_str().unwrap()).parent().unwrap().display().to_string()
}

#[test]
fn devices_are_approved_and_recovered_and_a_changed_key_is_noticed() {
    let setup = Setup::start();
    setup.says("encryption status --user bob");
    setup.says("conversation create --id tea --participant bob --encrypted");
    setup.says("send tea old");
    setup.says("send tea unread --user bob");
    let code = setup.says("encryption status --device laptop")[0]["approval_code"].as_str().unwrap().to_owned();
    assert_eq!(setup.texts("tea --device laptop"), ["NOT_APPROVED"; 2]);
    assert_eq!(setup.refusal("send tea no --device laptop"), "DEVICE_NOT_APPROVED");
    assert_eq!(setup.refusal("encryption approve wrong"), "BAD_APPROVAL_CODE");
    assert_eq!(setup.says(&format!("encryption approve {code}"))[0]["approved"], "laptop");
    assert_eq!(setup.texts("tea --device laptop"), ["old", "unread"]);

    let key = setup.says("encryption recovery-key")[0]["recovery_key"].as_str().unwrap().to_owned();
    setup.says("send tea new --device laptop");
    let recover = |key: &str| setup.0.run(&["encryption", "recover", "--device", "found", "--json"], key.as_bytes());
    assert_eq!(recover("not the key").error()["reason"], "BAD_RECOVERY_KEY");
    assert_eq!(recover(&key).well().rows()[0]["approved"], true);
    assert_eq!(setup.texts("tea --device found"), ["old", "unread", "new"]);

    let number = setup.says("encryption safety-number ann --user bob")[0]["number"].as_str().unwrap().to_owned();
    assert_eq!(setup.refusal(&format!("encryption verify bob {}", "1".repeat(60))), "KEY_CHANGED");
    assert_eq!(setup.says(&format!("encryption verify bob {number}"))[0]["verified"], true);
    assert_eq!(setup.run("encryption replace-key --user bob").code, 2, "it needs --yes");
    setup.says("encryption replace-key --user bob --yes");
    setup.says("send tea mine --user bob");
    assert!(setup.prints("history tea").stderr.contains("warning: the key of bob has changed"));
    assert_eq!(setup.refusal("send tea held"), "KEY_CHANGED");
    chat(&setup);
}

#[test]
fn no_content_leaves_on_the_servers_word_while_the_key_store_is_in_use() {
    let setup = Setup::start();
    let store = setup.dir().join("held.db");
    let store = store.to_str().unwrap();
    setup.says(&format!("encryption status --key-store {store}"));
    setup.says("conversation create --id open --participant bob");
    let seq = setup.seq("send open first");
    let edit = format!("message edit open {seq} {SECRET} --key-store {store}");
    let mut chat = Terminal::start(&["chat", "--dir", setup.dir().to_str().unwrap(), "--key-store", store], 110, 24);
    chat.wait_for("first");
    let ended = setup.run(&edit);
    assert!(ended.code != 0 && setup.texts("open --user bob") == ["first"], "{}{}", ended.stdout, ended.stderr);
    chat.press("\x03");
    assert_eq!(chat.ended(), 0, "{}", chat.text());
    setup.says(&edit);
}

/// Ann has a warning about bob, and may not send.
fn chat(setup: &Setup) {
    let mut ann = Terminal::start(&["chat", "--dir", setup.dir().to_str().unwrap()], 110, 24);
    ann.wait_for("bob: mine");
    ann.press("\r");
    ann.wait_for("the key of bob has changed · /accept bob");
    ann.press("/accept bob\r");
    ann.wait_for("accepted the key of bob");
    ann.press("/dismiss\r");
    ann.wait("the lock in the title", |screen| screen.lines().next().is_some_and(|title| title.contains("encrypted")));
    ann.press("from the chat\r");
    wait_until("bob reads it", || setup.texts("tea --user bob").last().unwrap() == "from the chat");
    setup.says("send tea answer --user bob");
    ann.wait_for("bob: answer");
    assert_eq!(ann.text().matches("from the chat").count(), 1, "{}", ann.text());
    ann.press("\x03");
    assert_eq!(ann.ended(), 0, "{}", ann.text());
}
