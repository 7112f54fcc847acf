//! Tests dry runs, truncated exports, and that imported history is read.

use std::{fs, path::Path};

use serde_json::{Value, json};

use super::{export, import, new, told, until_listed};
use crate::support::Cluster;

fn listed(cluster: &Cluster, user: &str, conversation: &str) -> Value {
    until_listed(cluster, user, conversation);
    let rows = cluster.run(&["conversation", "list", "--user", user, "--json"], b"").well().rows();
    rows.into_iter().find(|row| row["conversation"] == conversation).unwrap()
}

#[test]
fn a_slack_export_is_previewed_and_then_imported_as_read() {
    let cluster = Cluster::start();
    let slack = Path::new(env!("CARGO_MANIFEST_DIR")).join("../admin/fixtures/slack");
    let preview = || cluster.run(&["admin", "import", slack.to_str().unwrap(), "--dry-run", "--json"], b"").well();
    let previewed = preview();
    assert_eq!((told(&previewed), &previewed.rows()[0]["users"]), ([4, 0, 0], &json!(["bob", "ann"])));
    assert_eq!(export(&cluster, &[]).rows().len(), 2, "only the first and the last line");
    let imported = import(&cluster, &slack).well().rows().remove(0);
    assert_eq!(imported["events"], previewed.rows()[4]["events"]);
    assert!(imported["warnings"].as_array().unwrap().iter().any(|warning| warning["reason"] == "ATTACHMENT"));
    assert_eq!([told(&preview()), told(&import(&cluster, &slack).well())], [[0, 4, 0]; 2]);

    let thread = || cluster.run(&["history", "general", "--user", "ann", "--json"], b"").well().rows().remove(1);
    let totals = |row: Value| json!([row["pinned"], row["reactions"]["👍🏻"], row["replies"], row["unread_replies"]]);
    assert_eq!(totals(thread()), json!([true, 1, 2, null]));
    assert_eq!(
        [&listed(&cluster, "ann", "general")["unread"], &listed(&cluster, "ann", "direct/ann/bob")["unread"]],
        [0, 0]
    );
    cluster.run(&["message", "reply", "general", "2", "news", "--user", "bob"], b"").well();
    assert_eq!((&listed(&cluster, "ann", "general")["unread"], &thread()["unread_replies"]), (&json!(1), &json!(1)));
    assert_eq!(cluster.run(&["history", "büro", "--user", "cleo"], b"").code, 3, "cleo has left the private channel");
    cluster.run(&["admin", "verify"], b"").well();
}

#[test]
fn a_truncated_export_imports_nothing_and_a_refused_import_marks_nothing_as_read() {
    let (cluster, folder) = (Cluster::start(), tempfile::tempdir().unwrap());
    let (tea, file) = (cluster.group(&["bob"]), folder.path().join("cut.jsonl"));
    cluster.run(&["send", &tea, "one"], b"").well();
    cluster.run(&["send", &tea, "two"], b"").well();
    let whole = export(&cluster, &[]).stdout.replace(&tea, "copy");
    let lines: Vec<&str> = whole.lines().collect();
    fs::write(&file, lines[..lines.len() - 2].join("\n")).unwrap();
    let cut = import(&cluster, &file);
    assert_eq!((cut.code, told(&cut)), (1, [0, 0, 1]));
    assert!(cut.stdout.contains("truncated"), "{}", cut.stdout);
    let forced =
        cluster.run(&["admin", "import", file.to_str().unwrap(), "--allow-incomplete", "--dry-run"], b"").well();
    assert!(
        forced.stdout.contains("1 conversations would be imported, 3 events") && forced.stderr.contains("truncated")
    );
    // As release 0.2.0 wrote it.
    fs::write(&file, lines[..lines.len() - 1].join("\n").replace(",\"has_end\":true", "")).unwrap();
    assert_eq!(told(&import(&cluster, &file).well()), [1, 0, 0]);

    let message = json!({ "sender": "ann", "time_ms": 1_700_000_000_000_u64, "body": "x" });
    fs::write(&file, new(&tea) + &format!("{message}\n").repeat(9)).unwrap();
    assert_eq!(told(&import(&cluster, &file)), [0, 0, 1]);
    assert_eq!([&listed(&cluster, "bob", &tea)["unread"], &listed(&cluster, "bob", "copy")["unread"]], [2, 0]);
}
