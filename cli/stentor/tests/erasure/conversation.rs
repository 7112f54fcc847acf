//! Tests that a deleted or cleared conversation leaves the disks, and what backups and exports make of it.

use serde_json::json;

use super::{EDITED, GONE, HELD, Inspect, SHARDS, STAYS, quick};
use crate::support::{Cluster, wait_until};

#[test]
fn a_deleted_or_cleared_conversation_leaves_the_disks_and_its_seqs_never_repeat() {
    let (cluster, folder) = (quick(), tempfile::tempdir().unwrap());
    let backup = format!("admin backup create {}", folder.path().display());
    for (id, text) in [("gone", GONE), ("reused", GONE), ("cleared", EDITED), ("held", HELD)] {
        cluster.says(&format!("conversation create --id {id} --participant bob"));
        cluster.says(&format!("send {id} {text} --user bob"));
        cluster.says(&format!("message edit {id} 3 {text}! --user bob"));
        cluster.says(&format!("message pin {id} 3"));
    }
    cluster.says(&format!("conversation update gone --title {GONE}"));
    cluster.says(&format!("conversation draft gone {GONE} --user bob"));
    cluster.says("admin hold held");
    cluster.says(&backup);
    [GONE, EDITED].into_iter().for_each(|text| cluster.until_on_disk(text, true));
    for verb in [&["delete"][..], &["clear", "--for-everybody"]] {
        let refused = cluster.run(&[&["conversation"], verb, &["held", "--json"]].concat(), b"");
        assert_eq!(refused.error()["reason"], "LEGAL_HOLD");
    }
    cluster.says("conversation delete gone");
    cluster.says("conversation delete reused");
    assert_eq!(cluster.says("conversation clear cleared --for-everybody")[0]["cleared_seq"], 5);
    [GONE, EDITED].into_iter().for_each(|text| cluster.until_on_disk(text, false));
    cluster.until_on_disk(HELD, true);
    let create = ["conversation", "create", "--id", "reused", "--participant", "bob"];
    wait_until("the id is free", || cluster.run(&create, b"").code == 0);
    assert_eq!(cluster.says(&format!("send reused {STAYS} --user bob"))[0]["seq"], 9);
    wait_until("the inbox has the successor", || cluster.says("inbox")[0]["last_message"]["body"] == STAYS);
    assert_eq!(cluster.says("inbox --count")[0]["messages"], 2);
    assert_eq!(cluster.says("history reused --messages-only").len(), 1);
    cluster.verified(u64::from(SHARDS) + 1);

    cluster.says(&backup);
    let restored = Cluster::start();
    let says =
        |command: &str| restored.run(&command.split(' ').chain(["--json"]).collect::<Vec<_>>(), b"").well().rows();
    says(&format!("admin restore {}", folder.path().display()));
    let listed: Vec<_> = says("inbox --user bob").iter().map(|entry| entry["last_message"]["body"].clone()).collect();
    assert_eq!(listed, [json!(STAYS), json!(format!("{HELD}!")), json!(null)]);
    assert!(says("conversation create --id gone")[0]["seq"].as_u64().unwrap() > 7);
    says("admin verify");

    cluster.says("admin hold held --release");
    cluster.says("admin erase-user bob");
    cluster.can_be_moved();
}
