//! The data of released versions, opened by this one: every user reads in it what he read then, writing goes on, and the
//! replicas agree. Must never be made again from newer data: what was released is what operators have.

use std::{path::Path, process::Command};

use serde_json::Value;

use crate::support::{Ended, run};

const NODES: [&str; 4] = ["gateway-1", "broker-1", "broker-2", "broker-3"];

struct Released {
    folder: tempfile::TempDir,
}

impl Released {
    /// Unpacks the folder of a version and starts its cluster with this binary.
    fn start(version: &str) -> Self {
        let released = Self { folder: tempfile::tempdir().unwrap() };
        let archive = packed(&format!("{version}.tar.gz"));
        let unpacked = Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(released.folder.path()).status();
        assert!(unpacked.unwrap().success());
        // It lay elsewhere, and its nodes' certificates were good for a year.
        released.run(&["cluster", "up"]).well();
        released
    }

    fn cluster(&self) -> std::path::PathBuf {
        self.folder.path().join("cluster")
    }

    fn run(&self, args: &[&str]) -> Ended {
        let mut all = args.to_vec();
        let cluster = self.cluster();
        all.extend(["--dir", cluster.to_str().unwrap()]);
        run(&all, b"")
    }
}

impl Drop for Released {
    fn drop(&mut self) {
        for node in NODES {
            let _ = self.run(&["cluster", "kill", node]);
        }
    }
}

fn packed(name: &str) -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/released").join(name)
}

/// What the users of a version read in its data.
fn expected(version: &str) -> Vec<Value> {
    let output = Command::new("gzip").arg("-dc").arg(packed(&format!("{version}.jsonl.gz"))).output().unwrap();
    let rows = String::from_utf8(output.stdout).unwrap();
    rows.lines().map(|row| serde_json::from_str(row).unwrap()).collect()
}

/// Later versions may add fields to an event; what was there must be the same.
fn has_all_of(now: &Value, then: &Value) -> bool {
    then.as_object().unwrap().iter().all(|(key, value)| now.get(key) == Some(value))
}

#[test]
fn the_data_of_the_first_release_is_all_there() {
    let released = Released::start("ba6ca41");
    let all = expected("ba6ca41");
    assert!(all.len() > 10);
    for then in &all {
        let (conversation, user) = (then["conversation"].as_str().unwrap(), then["user"].as_str().unwrap());
        let now = released.run(&["history", conversation, "--user", user, "--json", "--linearizable"]);
        assert_eq!(now.code as i64, then["exit"].as_i64().unwrap(), "{conversation} as {user}: {}", now.stderr);
        let events = then["events"].as_array().unwrap();
        if now.code == 0 {
            let rows = now.rows();
            let same = rows.len() == events.len() && rows.iter().zip(events).all(|(now, then)| has_all_of(now, then));
            assert!(same, "{conversation} as {user}: {rows:?}");
        }
    }
    let (conversation, user) = (all[0]["conversation"].as_str().unwrap(), all[0]["user"].as_str().unwrap());
    released.run(&["send", conversation, "still here", "--user", user]).well();
    released.run(&["admin", "verify"]).well();
}
