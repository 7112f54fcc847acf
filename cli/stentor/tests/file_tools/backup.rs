//! Tests that a restored cluster serves its files, and how backups copy, verify, prune and erase them.

use std::{
    fs,
    path::Path,
    time::{Duration, SystemTime},
};

use serde_json::{Value, json};

use super::{Desk, bytes, download, files_in, files_of, picture, piece_of, run, send, text};
use crate::support::{self, Cluster, Ended, cluster_file};

/// A command for backups that needs no cluster.
fn on_place(verb: &str, place: &str, more: &[&str]) -> Ended {
    support::run(&[&["admin", "backup", verb, place, "--json"], more].concat(), b"")
}

fn create(cluster: &Cluster, place: &str, more: &[&str]) -> Value {
    run(cluster, &[&["admin", "backup", "create", place], more].concat()).well().rows().remove(0)
}

#[test]
fn a_restored_cluster_serves_its_files() {
    let (before, desk) = (Cluster::start(), Desk::new());
    let (place, tea, milk) = (desk.path("backups"), before.group(&["bob"]), before.group(&["bob"]));
    let (large, small, photo) = (bytes(4_500_000, 1), bytes(10, 2), fs::read(picture()).unwrap());
    let large_seq = send(&before, &tea, "ann", &desk.write("large", &large));
    let photo_seq = send(&before, &tea, "bob", text(&picture()));
    let first = create(&before, &place, &[]);
    assert_eq!((&first["files"], &first["has_files"], &first["missing_files"]), (&json!(2), &json!(true), &json!(0)));
    let small_seq = send(&before, &tea, "ann", &desk.write("small", &small));
    let forwarded = run(&before, &["file", "forward", &tea, &photo_seq, &milk]).well().rows()[0]["seq"].to_string();
    let copied = create(&before, &place, &[])["file_bytes"].as_u64().unwrap();
    assert!((1..1_000_000).contains(&copied), "only the new files are copied: {copied}");
    assert_eq!(create(&before, &place, &[])["file_bytes"], 0);
    assert_eq!(on_place("verify", &place, &[]).well().rows()[0]["files"], 4);
    let has_id =
        |path: &std::path::PathBuf| fs::read(path).unwrap().windows(tea.len()).any(|bytes| bytes == tea.as_bytes());
    assert!(!files_in(Path::new(&desk.path("backups/file-copies"))).iter().any(has_id), "copies name no conversation");
    let ids = [&large_seq, &photo_seq, &small_seq].map(|seq| files_of(&before, &tea, seq)[0]["id"].clone());
    backups_without_bytes_say_so(&before, &desk);
    only_new_and_missing_files_are_visited(&before, &desk, &tea, &ids[2]);
    drop(before);

    let after = Cluster::start();
    let dir = after.dir.path();
    let restored = run(&after, &["admin", "restore", &place]).well().rows().remove(0);
    assert_eq!((&restored["ok"], &restored["files"], &restored["missing_files"]), (&json!(true), &json!(4), &json!(0)));
    for (conversation, seq, content) in [
        (&tea, &large_seq, &large),
        (&tea, &photo_seq, &photo),
        (&tea, &small_seq, &small),
        (&milk, &forwarded, &photo),
    ] {
        assert!(download(dir, conversation, seq).as_ref() == Ok(content), "{conversation} {seq}");
    }
    assert!(piece_of(&dir.join("files"), &ids[1]).unwrap().with_file_name("thumbnail").exists());

    let copy = ["admin", "restore", &place, "--conversation", &tea, "--copy-to", "copy", "--upto-seq", &photo_seq];
    assert_eq!(run(&after, &copy).well().rows()[0]["files"], 2);
    assert!(download(dir, "copy", &large_seq).unwrap() == large);
    // The store loses a file while the cluster lives, and then its whole folder.
    fs::remove_file(piece_of(&dir.join("files"), &ids[2]).unwrap()).unwrap();
    assert_eq!(download(dir, &tea, &small_seq), Err(json!("DAMAGED")));
    fs::remove_dir_all(dir.join("files")).unwrap();
    run(&after, &["admin", "restore", &place, "--files-only"]).well();
    assert_eq!(download(dir, &tea, &small_seq), Ok(small));

    damage_is_found_and_mended(&after, &place, &ids[0]);
    run(&after, &["message", "delete", &tea, &small_seq]).well();
    copies_leave_with_their_rows(&after, &place, &ids);
}

fn only_new_and_missing_files_are_visited(cluster: &Cluster, desk: &Desk, conversation: &str, id: &Value) {
    let (place, original) = (desk.path("changes"), piece_of(&cluster.dir.path().join("files"), id).unwrap());
    fs::rename(&original, desk.path("away")).unwrap();
    for _ in 0..2 {
        assert_eq!(create(cluster, &place, &[])["missing_files"], 1);
    }
    fs::rename(desk.path("away"), &original).unwrap();
    let week = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() / (7 * 86_400);
    let began = week();
    assert_eq!(create(cluster, &place, &[])["missing_files"], 0);
    run(cluster, &["send", conversation, "changes the chunk that has the files"]).well();
    // Any request to this store fails.
    let unvisited = run(cluster, &["admin", "backup", "create", &place, "--files", &desk.path("absent")]);
    assert!(unvisited.code == 0 || week() != began, "{}", unvisited.stderr);
    fs::remove_file(piece_of(Path::new(&place), id).unwrap()).unwrap();
    create(cluster, &place, &["--full"]);
    assert!(piece_of(Path::new(&place), id).is_some());
}

fn backups_without_bytes_say_so(cluster: &Cluster, desk: &Desk) {
    let (place, empty) = (desk.path("bare"), desk.write("empty/nothing", ""));
    let wrong = run(cluster, &["admin", "backup", "create", &place, "--files", empty.trim_end_matches("/nothing")]);
    assert!(wrong.code == 1 && wrong.stderr.contains("the file store has none of them"), "{}", wrong.stderr);
    let file = cluster_file(cluster.dir.path());
    let remote =
        run(cluster, &["admin", "backup", "create", &place, "--server", file["nodes"][0]["api"].as_str().unwrap()]);
    for ended in [remote.well(), on_place("verify", &place, &[]).well()] {
        assert!(ended.stderr.contains("the bytes of 4 files are not in this backup"), "{}", ended.stderr);
    }
}

fn damage_is_found_and_mended(cluster: &Cluster, place: &str, id: &Value) {
    let piece = piece_of(Path::new(place), id).unwrap();
    let mut stored = fs::read(&piece).unwrap();
    stored[100] ^= 1;
    fs::write(&piece, stored).unwrap();
    let found = on_place("verify", place, &[]);
    assert!(found.code == 1 && found.stdout.contains(id.as_str().unwrap()), "{}", found.stdout);
    assert_eq!(on_place("drill", place, &[]).code, 1);
    fs::remove_file(piece).unwrap();
    create(cluster, place, &[]);
    on_place("verify", place, &[]).well();
}

/// `ids` are those of ann's large file, bob's picture and a deleted file.
fn copies_leave_with_their_rows(cluster: &Cluster, place: &str, ids: &[Value; 3]) {
    let present = || ids.each_ref().map(|id| piece_of(Path::new(place), id).is_some());
    let long_ago = SystemTime::now() - Duration::from_secs(3 * 86_400);
    for path in files_in(&Path::new(place).join("file-copies")) {
        fs::File::open(path).unwrap().set_modified(long_ago).unwrap();
    }
    create(cluster, place, &["--keep", "2"]);
    assert_eq!(present(), [true; 3], "an older backup has the deleted one");
    create(cluster, place, &["--keep", "2"]);
    assert_eq!(present(), [true, true, false]);
    let erased = on_place("erase", place, &["--app", "demo", "--user", "bob"]).well().rows().remove(0);
    assert_eq!((present(), &erased["files"]), ([true, false, false], &json!(1)));
    on_place("verify", place, &[]).well();
}
