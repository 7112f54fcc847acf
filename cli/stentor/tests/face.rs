//! Tests the command line's contract against a running cluster: output lines, fields, retries, refusals and exit codes.

use crate::support;

use serde_json::{Value, json};
use support::{Cluster, cluster_file, run};

#[test]
fn messages_go_in_and_come_out_as_they_were() {
    let cluster = Cluster::start();
    let group = cluster.group(&["bob"]);
    every_line_is_acknowledged_in_order(&cluster, &group);
    a_repeat_gets_the_first_result(&cluster, &group);
    bodies_arrive_as_sent(&cluster);
    bad_bodies_are_refused_and_disturb_nothing(&cluster);
    strangers_are_refused(&cluster, &group);
    history_can_be_read_from_either_end(&cluster);
    who_takes_part_is_shown(&cluster);
    the_list_begins_with_the_newest(&cluster);
    the_reader_who_left_sees_no_more(&cluster);
    people_are_shown_local_times_and_texts_that_steer_nothing(&cluster);
    a_server_is_found_by_its_name(&cluster, &group);
    an_operator_finds_a_message_and_its_replicas(&cluster, &group);
}

fn an_operator_finds_a_message_and_its_replicas(cluster: &Cluster, group: &str) {
    let sent =
        cluster.run(&["send", group, "where am I", "--client-id", "lost-1", "--json"], b"").well().rows().remove(0);
    let explain = |subject: &str| cluster.run(&["admin", "explain", subject, "--json"], b"").well().rows().remove(0);
    let (message, conversation) = (explain("lost-1"), explain(group));
    assert_eq!((&message["message"]["conversation"], &message["message"]["seq"]), (&json!(group), &sent["seq"]));
    for told in [&message, &conversation, &explain(&conversation["shard"].to_string())] {
        assert_eq!((&told["shard"], &told["leader"]), (&conversation["shard"], &conversation["leader"]));
        let replicas = told["replicas"].as_array().unwrap();
        assert!(!replicas.is_empty() && replicas.iter().all(|replica| replica["applied_index"].is_u64()), "{told}");
    }
    assert_eq!(explain("nobody")["message"], Value::Null);
    let top = cluster.run(&["admin", "top", "--count", "1", "--json"], b"").well().rows().remove(0);
    let roles = top["nodes"].as_array().unwrap().iter().map(|node| node["role"].as_str().unwrap());
    assert!(roles.clone().any(|role| role == "gateway") && roles.clone().any(|role| role == "broker"), "{top}");
}

fn people_are_shown_local_times_and_texts_that_steer_nothing(cluster: &Cluster) {
    let eve = "eve";
    let group = cluster.group(&[eve]);
    cluster.run(&["send", &group, "pay \u{202e}001 ot", "--user", eve], b"").well();
    let dir = cluster.dir.path().to_str().unwrap();
    let history = |json: &[&str]| {
        let mut command = support::stentor(&["history", &group, "--dir", dir]);
        support::Ended::new(command.args(json).env("TZ", "JST-9").output().unwrap()).well()
    };
    let shown = history(&[]).stdout;
    assert!(!shown.contains('\u{202e}') && shown.contains("pay \\u{202e}001 ot"), "{shown}");
    assert!(shown.lines().all(|line| line.contains("+09:00")), "{shown}");
    assert_eq!(history(&["--json"]).rows().last().unwrap()["body"], "pay \u{202e}001 ot", "JSON is exact");
}

fn a_server_is_found_by_its_name(cluster: &Cluster, group: &str) {
    let file = cluster_file(cluster.dir.path());
    let named = |kind: &str| {
        let nodes = file["nodes"].as_array().unwrap();
        let address = nodes.iter().find_map(|node| node[kind].as_str()).unwrap();
        format!("localhost:{}", address.rsplit_once(':').unwrap().1)
    };
    cluster.run(&["send", group, "by name", "--server", &named("quic")], b"").well();
    cluster.run(&["conversation", "list", "--server", &named("api")], b"").well();
    let wrong = cluster.run(&["history", group, "--server", "localhost"], b"");
    assert!(wrong.code == 2 && wrong.stderr.contains("has no port"), "{}", wrong.stderr);
}

fn seqs(rows: &[Value]) -> Vec<u64> {
    rows.iter().map(|row| row["seq"].as_u64().unwrap()).collect()
}

fn every_line_is_acknowledged_in_order(cluster: &Cluster, group: &str) {
    let acks = cluster.run(&["send", group, "--stdin", "--json"], "one\ntwo\n三\n".as_bytes()).well().rows();
    assert_eq!(acks.iter().map(|a| a["line"].as_u64().unwrap()).collect::<Vec<_>>(), [1, 2, 3]);
    // Created, bob added, then these.
    assert_eq!(seqs(&acks), [3, 4, 5]);
    assert!(acks.iter().all(|a| a["client_id"].is_string() && a["stamp_ms"].as_u64().unwrap() > 0), "{acks:?}");

    let tail = ["tail", group, "--after-seq", "0", "--count", "4", "--json", "--user", "bob", "--timeout", "60"];
    let events = cluster.run(&tail, b"").well().rows();
    assert_eq!(events[0], json!({ "hidden": { "from": 1, "to": 1, "reason": "before_join" } }));
    let events = &events[1..];
    assert_eq!(seqs(events), [2, 3, 4, 5]);
    assert_eq!((&events[0]["kind"], &events[0]["subject"]), (&json!("participant_added"), &json!("bob")));
    let said = |n: usize| (events[n]["kind"].clone(), events[n]["sender"].clone(), events[n]["body"].clone());
    assert_eq!(said(3), (json!("message"), json!("ann"), json!("三")));
    assert_eq!(events[1]["client_id"], acks[0]["client_id"]);
    assert_eq!(events[1]["content_type"], "text/plain; charset=utf-8");
    assert_eq!(events[1]["conversation"], group);
    let off_ms = events[1]["time_ms"].as_u64().unwrap().abs_diff(events[1]["sent_at_ms"].as_u64().unwrap());
    assert!(off_ms < 60_000, "one machine's clock: {:?}", events[1]);
}

fn a_repeat_gets_the_first_result(cluster: &Cluster, group: &str) {
    let send = ["send", group, "again", "--client-id", "k1", "--json"];
    let first = cluster.run(&send, b"").well().rows().remove(0);
    assert_eq!(first.get("repeat"), None);
    let repeat = cluster.run(&send, b"").well().rows().remove(0);
    assert_eq!((&repeat["seq"], &repeat["repeat"]), (&first["seq"], &json!(true)));
    let other = cluster.run(&["send", group, "otherwise", "--client-id", "k1", "--json"], b"");
    assert_eq!((other.code, &other.rows()[0]["error"]["reason"]), (3, &json!("CLIENT_ID_REUSED")));
}

/// 256 bodies of random bytes and lines in an older encoding.
fn bodies_arrive_as_sent(cluster: &Cluster) {
    let group = cluster.group(&["bob"]);
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut random = || {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        state as u8
    };
    let mut body = |n: usize| (0..=n).map(|_| random()).map(|b| if b == b'\n' { b'\r' } else { b }).collect();
    let mut bodies: Vec<Vec<u8>> = (0..256).map(&mut body).collect();
    bodies.push(b"caf\xe9 au lait \x15\x1e\r".to_vec());
    let input = bodies.join(&b'\n');
    cluster.run(&["send", &group, "--stdin", "--json"], &input).well();
    let events = cluster.run(&["history", &group, "--json", "--kind", "message", "--user", "bob"], b"").well().rows();
    assert_eq!(events.len(), bodies.len());
    for (event, body) in events.iter().zip(&bodies) {
        let seen = match event["body"].as_str() {
            Some(text) => text.as_bytes().to_vec(),
            None => from_base64(event["body_base64"].as_str().unwrap()),
        };
        assert_eq!(&seen, body);
    }
}

fn from_base64(text: &str) -> Vec<u8> {
    use base64::Engine;
    base64::engine::general_purpose::STANDARD.decode(text).unwrap()
}

fn bad_bodies_are_refused_and_disturb_nothing(cluster: &Cluster) {
    let group = cluster.group(&[]);
    let input = [b"before".to_vec(), Vec::new(), vec![b'x'; 2_000_000], b"after".to_vec()].join(&b'\n');
    let ended = cluster.run(&["send", &group, "--stdin", "--json"], &input);
    assert_eq!(ended.code, 3, "{}", ended.stderr);
    let rows = ended.rows();
    let reason = |n: usize| rows[n]["error"]["reason"].as_str().unwrap_or("none");
    assert_eq!([reason(0), reason(1), reason(2), reason(3)], ["none", "EMPTY_BODY", "BODY_TOO_LARGE", "none"]);
    assert_eq!((rows[0]["seq"].as_u64(), rows[3]["seq"].as_u64()), (Some(2), Some(3)));
}

fn strangers_are_refused(cluster: &Cluster, group: &str) {
    let send = cluster.run(&["send", group, "x", "--json", "--user", "eve"], b"");
    assert_eq!((send.code, &send.rows()[0]["error"]["reason"]), (3, &json!("NOT_A_PARTICIPANT")));
    assert_eq!(send.rows()[0]["error"]["retryable"], false);
    for verb in [&["history", group][..], &["tail", group, "--timeout", "60"], &["conversation", "show", group]] {
        let mut args = verb.to_vec();
        args.extend(["--json", "--user", "eve"]);
        let ended = cluster.run(&args, b"");
        assert_eq!((ended.code, &ended.error()["reason"]), (3, &json!("NOT_A_PARTICIPANT")), "{verb:?}");
    }
    let nowhere = cluster.run(&["send", "no-such", "x", "--json"], b"");
    assert_eq!((nowhere.code, &nowhere.rows()[0]["error"]["reason"]), (3, &json!("UNKNOWN_CONVERSATION")));
}

fn who_takes_part_is_shown(cluster: &Cluster) {
    let group = cluster.group(&["carl"]);
    let shown = cluster.run(&["conversation", "show", &group, "--json", "--user", "carl"], b"").well().rows().remove(0);
    let users: Vec<_> = shown["users"].as_array().unwrap().iter().map(|u| (&u["user"], &u["role"])).collect();
    assert_eq!(users, [(&json!("ann"), &json!("owner")), (&json!("carl"), &json!("writer"))]);
}

fn the_list_begins_with_the_newest(cluster: &Cluster) {
    let (older, newer) = (cluster.group(&["dave"]), cluster.group(&["dave"]));
    cluster.run(&["send", &newer, "first"], b"").well();
    cluster.run(&["send", &older, "--stdin"], b"last\nof all\n").well();
    let deadline = std::time::Instant::now() + support::DEADLINE;
    // Dave's own shard hears of them a moment later.
    let listed = loop {
        let listed = cluster.run(&["conversation", "list", "--json", "--user", "dave"], b"").well().rows();
        if listed.len() == 2 {
            break listed;
        }
        assert!(std::time::Instant::now() < deadline, "{listed:?}");
    };
    let told = |n: usize| (listed[n]["conversation"].as_str().unwrap(), listed[n]["unread"].as_u64().unwrap());
    assert_eq!([told(0), told(1)], [(&*older, 2), (&*newer, 1)], "his being added is no message");
}

fn history_can_be_read_from_either_end(cluster: &Cluster) {
    let group = cluster.group(&[]);
    let lines: String = (1..=40).map(|n| format!("{n}\n")).collect();
    cluster.run(&["send", &group, "--stdin"], lines.as_bytes()).well();
    let history = |args: &[&str]| {
        let mut all = vec!["history", &group, "--json"];
        all.extend(args);
        seqs(&cluster.run(&all, b"").well().rows())
    };
    assert_eq!(history(&[]), (1..=41).collect::<Vec<_>>());
    assert_eq!(history(&["--limit", "3"]), [39, 40, 41]);
    assert_eq!(history(&["--after-seq", "5", "--limit", "3"]), [6, 7, 8]);
    assert_eq!(history(&["--before-seq", "5", "--limit", "2"]), [3, 4]);
    assert_eq!(history(&["--before-seq", "4"]), [1, 2, 3]);
    assert_eq!(history(&["--kind", "created", "--limit", "1", "--linearizable"]), [1]);
}

fn the_reader_who_left_sees_no_more(cluster: &Cluster) {
    let group = cluster.group(&["bob"]);
    cluster.run(&["send", &group, "--stdin"], b"one\ntwo\n").well();
    let removed = cluster.run(&["conversation", "remove", &group, "bob", "--json"], b"").well().rows().remove(0);
    assert_eq!(removed["seq"], 5);
    cluster.run(&["send", &group, "--stdin"], b"three\nfour\nfive\n").well();
    let refused = cluster.run(&["send", &group, "x", "--json", "--user", "bob"], b"");
    assert_eq!((refused.code, &refused.rows()[0]["error"]["reason"]), (3, &json!("NOT_A_PARTICIPANT")));
    cluster.run(&["conversation", "add", &group, "bob"], b"").well();
    let rows = cluster.run(&["history", &group, "--json", "--user", "bob"], b"").well().rows();
    let hidden: Vec<&Value> = rows.iter().map(|row| &row["hidden"]).filter(|hidden| hidden.is_object()).collect();
    let before = json!({ "from": 1, "to": 1, "reason": "before_join" });
    let away = |to: u64| json!({ "from": 6, "to": to, "reason": "not_participant" });
    assert_eq!(hidden, [&before, &away(8)]);
    assert_eq!(rows.last().unwrap()["kind"], "participant_added");
    for limit in [&[][..], &["--limit", "100"]] {
        let mut args = vec!["history", &group, "--json", "--user", "bob", "--before-seq", "8"];
        args.extend(limit);
        let rows = cluster.run(&args, b"").well().rows();
        assert_eq!(rows.last().unwrap()["hidden"], away(7), "{limit:?}: nothing is said of what lies beyond");
    }
}

#[test]
fn a_stopped_cluster_comes_back_with_its_conversations_and_ports() {
    let cluster = Cluster::start();
    let group = cluster.group(&["bob"]);
    cluster.run(&["send", &group, "--stdin"], b"one\ntwo\n").well();
    let ports = |dir: &std::path::Path| {
        let file = cluster_file(dir);
        let nodes = file["nodes"].as_array().unwrap().clone();
        nodes.iter().map(|n| (n["name"].clone(), n["api"].clone(), n["quic"].clone())).collect::<Vec<_>>()
    };
    let before = ports(cluster.dir.path());
    let again = Cluster::start_in(cluster.stop());
    assert_eq!(ports(again.dir.path()), before);
    again.run(&["send", &group, "three"], b"").well();
    let rows = again.run(&["history", &group, "--json", "--kind", "message", "--user", "bob"], b"").well().rows();
    assert_eq!(rows.iter().map(|row| row["body"].as_str().unwrap()).collect::<Vec<_>>(), ["one", "two", "three"]);
    assert_eq!(seqs(&rows), [3, 4, 5]);
    the_cluster_says_how_it_is(&again);
}

fn the_cluster_says_how_it_is(cluster: &Cluster) {
    let status = cluster.run(&["admin", "status", "--json"], b"").well().rows().remove(0);
    let states: Vec<&Value> = status["nodes"].as_array().unwrap().iter().map(|node| &node["state"]).collect();
    assert_eq!(states, [&json!("up"); 4], "three brokers and a gateway: {status}");
    assert!(status["shards"].as_array().unwrap().iter().all(|shard| shard["quorum"] == true), "{status}");
    let verified = cluster.run(&["admin", "verify", "--json"], b"").well().rows().remove(0);
    // Four data shards and the meta shard, three replicas each.
    assert_eq!((&verified["shards"], &verified["replicas"]), (&json!(5), &json!(15)), "{verified}");
    assert!(verified["events"].as_u64().unwrap() >= 4 && verified["problems"] == json!([]), "{verified}");
    let api = status["nodes"][0]["api"].as_str().unwrap();
    let by_server = cluster.run(&["admin", "verify", "--json", "--server", api], b"").well().rows().remove(0);
    assert_eq!(by_server["replicas"], 15, "whoever is asked knows the others: {by_server}");
    let moved = cluster.run(&["admin", "transfer-leader", "1", "broker-2", "--json"], b"").well().rows().remove(0);
    assert_eq!(moved["leader"], "broker-2");
}

#[test]
fn misuse_exits_2_and_says_why() {
    let nowhere = tempfile::tempdir().unwrap();
    let dir = nowhere.path().to_str().unwrap();
    for args in [
        &["send", "--no-such-flag"][..],
        &["send", "c", "x", "--json"],
        &["send", "c", "x", "--json", "--dir", dir],
        &["history", "c", "--json", "--token", "t", "--server", "127.0.0.1:1"],
        &["dev", "--demo", dir, "--exit", "--json"],
        &["token", "--user", "ann", "--dir", dir],
    ] {
        let ended = run(args, b"");
        assert_eq!(ended.code, 2, "{args:?}: {}", ended.stderr);
        assert!(ended.stdout.is_empty() && !ended.stderr.is_empty(), "{args:?}");
    }
}

#[test]
fn what_is_not_built_says_so() {
    let ended = run(&["chaos", "--json"], b"");
    assert_eq!((ended.code, &ended.error()["reason"]), (2, &json!("NOT_BUILT")));
}
