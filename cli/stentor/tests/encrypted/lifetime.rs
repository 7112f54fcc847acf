//! Decrypted copies leave a device's disk with their messages, and a conversation continues after a restore.

use std::fs;

use super::{Setup, eventually, files};
use crate::support::{Cluster, wait_until};

#[test]
fn decrypted_copies_are_erased_with_their_messages() {
    let setup = Setup::start();
    for user in ["bob", "walter"] {
        setup.says(&format!("encryption status --user {user}"));
    }
    for id in ["tea", "short", "cleared", "dropped"] {
        setup.says(&format!("conversation create --id {id} --participant bob --participant walter --encrypted"));
    }
    let arrives = |conversation: &str, text: &str, options: &str| {
        let seq = setup.seq(&format!("message send {conversation} {text}{options}"));
        setup.says(&format!("history {conversation} --user bob"));
        assert!(setup.device_has("bob", text), "{text}");
        seq
    };
    arrives("short", "zq7expires", "");
    setup.says("conversation update short --retention 5s");
    arrives("tea", "zq7vanishes", " --vanish-after 5s");
    let (deleted, hidden) = (arrives("tea", "zq7deleted", ""), arrives("tea", "zq7hidden", ""));
    arrives("tea", "zq7erased", " --user walter");
    arrives("cleared", "zq7cleared", "");
    arrives("dropped", "zq7dropped", "");
    arrives("tea", "zq7stays", "");
    setup.says(&format!("message delete tea {deleted}"));
    setup.says(&format!("message delete tea {hidden} --for-me --user bob"));
    assert!(!setup.device_has("bob", "zq7hidden") && !setup.device_has("ann", "zq7deleted"), "without another read");
    setup.says("admin erase-user walter");
    setup.says("conversation clear cleared --for-everybody");
    setup.says("conversation delete dropped");
    for (conversation, text) in [
        ("tea", "zq7deleted"),
        ("tea", "zq7erased"),
        ("cleared", "zq7cleared"),
        ("dropped", "zq7dropped"),
        ("tea", "zq7vanishes"),
        ("short", "zq7expires"),
    ] {
        eventually(&format!("{text} has left the device"), || {
            setup.run(&format!("history {conversation} --user bob"));
            (!setup.device_has("bob", text)).then_some(())
        });
    }
    setup.says("send tea again");
    // A message that the device has erased before the server is still listed, without content.
    let mut left = setup.texts("tea --user bob");
    left.retain(|text| !text.is_empty());
    assert_eq!(left, ["zq7stays", "again"]);
}

#[test]
fn a_conversation_continues_after_a_restore() {
    let (before, place) = (Setup::start(), tempfile::tempdir().unwrap());
    before.says("encryption status --user bob");
    before.says("conversation create --id tea --participant bob --encrypted");
    before.says("send tea saved");
    before.says(&format!("admin backup create {}", place.path().display()));
    before.says("send tea lost --user bob");
    assert_eq!(before.texts("tea"), ["saved", "lost"]);

    let after = Setup(Cluster::start());
    after.says(&format!("admin restore {}", place.path().display()));
    for path in files(&before.dir().join("devices")).iter().filter(|path| path.to_string_lossy().contains(".keys.db")) {
        let copy = after.dir().join(path.strip_prefix(before.dir()).unwrap());
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(path, copy).unwrap();
    }
    wait_until("the policy has arrived", || after.run("encryption status --user later").code == 0);
    after.says("send tea restored");
    after.says("send tea answer --user bob");
    for user in ["ann", "bob"] {
        assert_eq!(after.texts(&format!("tea --user {user}")), ["saved", "restored", "answer"], "{user}");
    }
    assert!(after.prints("history tea").stdout.contains("reset the encryption"));
}
