//! Tests the demo of the real binary, and that its verification can fail.

use std::{
    io::{BufRead, BufReader},
    process::Stdio,
};

use crate::support;

use serde_json::{Value, json};
use support::{Ended, stentor};

fn demo(path: Option<&str>, alter: bool) -> (Ended, Value) {
    let mut args = vec!["dev", "--demo"];
    args.extend(path);
    args.extend(["--exit", "--json"]);
    let mut command = stentor(&args);
    if alter {
        command.env("STENTOR_TEST_ALTER_DELIVERY", "1");
    }
    let ended = Ended::new(command.output().unwrap());
    let report = ended.rows().pop().unwrap_or_default();
    (ended, report)
}

#[test]
fn the_bundled_sample_is_sent_and_delivered_whole() {
    let (ended, report) = demo(None, false);
    assert_eq!(ended.code, 0, "{report} {}", ended.stderr);
    assert_eq!(report["ok"], true);
    assert_eq!(report["files"], 3);
    assert_eq!(report["sent"], 3_668);
    assert_eq!(report["acknowledged"], 3_668);
    assert_eq!(report["skipped"], json!({ "empty": 3, "system": 329 }));
    assert_eq!(report["delivered"], report["expected_deliveries"]);
    assert!(report["delivered"].as_u64().unwrap() > 600_000, "{report}");
    assert!(report["absences"].as_u64().unwrap() > 20, "{report}");
    for fault in ["missing", "duplicate", "out_of_order", "altered"] {
        assert_eq!(report[fault], 0, "{fault}: {report}");
    }
}

#[test]
fn one_changed_byte_of_one_delivery_fails_the_proof() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("talk.txt");
    std::fs::write(&file, "[12:00] <ann> hello\n[12:01] <bob> café\n[12:02]  * ann waves\n").unwrap();
    let path = file.to_str().unwrap();
    let (ended, report) = demo(Some(path), false);
    assert_eq!((ended.code, &report["ok"]), (0, &json!(true)), "{report} {}", ended.stderr);
    let (ended, report) = demo(Some(path), true);
    assert_eq!((ended.code, &report["ok"], &report["altered"]), (1, &json!(false), &json!(1)), "{report}");
}

#[test]
fn the_ready_users_are_in_the_conversations_when_their_addresses_are_printed() {
    let dir = tempfile::tempdir().unwrap();
    let [file, folder] = ["talk.txt", "cluster"].map(|name| dir.path().join(name).display().to_string());
    std::fs::write(&file, b"[12:00] <cat> the first line\n[12:01] <ann> hi\n").unwrap();
    let mut dev = stentor(&["dev", "--brokers", "1", "--shards", "1", "--demo", &file, "--dir", &folder]);
    let mut dev = dev.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(dev.stdout.take().unwrap()).lines().map_while(Result::ok);
    let chat = lines.find(|line| line.starts_with("chat as bob")).unwrap_or_default();
    let asked = [&["history", "talk"][..], &["profile", "show", "bob"]];
    let [history, profile] =
        asked.map(|args| support::run(&[args, &["--user", "bob", "--json", "--dir", &folder]].concat(), b""));
    dev.kill().unwrap();
    dev.wait().unwrap();
    assert!(chat.contains("/chat/#code=") && chat.ends_with("&with=ann&open=talk"), "{chat}");
    assert!(history.well().rows().iter().any(|row| row["body"] == "the first line"));
    assert_eq!(profile.well().rows()[0]["name"], "Bob");
}
