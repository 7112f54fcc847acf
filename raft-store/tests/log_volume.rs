//! A store with a separate log directory opens only with its own two directories.

use std::{fs, path::Path, sync::Arc};

use stentor_raft_store::{OpenError, Store, StoreConfig};

use crate::support::{self, Quiet, Replica, SLOTS, config};

fn open(root: &Path, data: &str, log: Option<&str>) -> Result<Arc<Store>, OpenError> {
    support::open(StoreConfig { log_dir: log.map(|log| root.join(log)), ..config(&root.join(data)) }, Arc::new(Quiet))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_or_foreign_volume_is_refused_and_a_moved_log_is_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let root = dir.path();
    for (data, log) in [("a", Some("a-log")), ("b", Some("b-log")), ("single", None)] {
        let store = open(root, data, log).unwrap();
        Replica::open(&store, 1, SLOTS).await.write(0..20).await;
        store.close().await;
    }
    for (data, log, expected) in [
        ("a", Some("unmounted"), "is missing"),
        ("a", Some("b-log"), "another data directory"),
        ("a", None, "is not set"),
        ("a-log", Some("a"), "is a data directory"),
        ("wiped", Some("a-log"), "is empty"),
        ("single", Some("unmounted"), "not been moved"),
    ] {
        let error = open(root, data, log).err().unwrap();
        assert!(matches!(error, OpenError::WrongLogDir { what, .. } if what.contains(expected)), "{error}");
    }
    assert!(!["a/log", "a/synced", "a-log/state", "unmounted", "wiped/state"].iter().any(|it| root.join(it).exists()));

    fs::create_dir(root.join("moved")).unwrap();
    for name in ["log", "synced"] {
        fs::rename(root.join("single").join(name), root.join("moved").join(name)).unwrap();
    }
    for pair in ["single/pair", "moved/pair"] {
        fs::write(root.join(pair), "any id").unwrap();
    }
    for (data, log) in [("a", "a-log"), ("single", "moved")] {
        let store = open(root, data, Some(log)).unwrap();
        Replica::open(&store, 1, SLOTS).await.reapply(19).await;
        store.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_first_start_that_crashed_between_the_two_volumes_is_repeated() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("fast/lost+found")).unwrap();
    fs::write(dir.path().join("fast/pair"), "of the first attempt").unwrap();
    for _ in 0..2 {
        open(dir.path(), "data", Some("fast")).unwrap().close().await;
    }
}
