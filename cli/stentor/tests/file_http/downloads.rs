//! Downloads, thumbnails and copies.

use std::fs;

use serde_json::json;

use super::{MIB, Setup, content, id, picture, wire::Http};
use crate::support::wait_until;

#[test]
fn downloads_are_ranged_and_safe_for_browsers() {
    let setup = Setup::start();
    let bytes = content(24 * MIB);
    let path = setup.ann.upload(&bytes, &[("filename", "报告 \"1\".bin")]);
    setup.send(&path);
    ranges_and_validators_work(&setup, &path, &bytes);
    stalled_downloads_of_one_user_leave_room_for_others(&setup, &path, &bytes);
    only_media_are_inline(&setup);
    a_video_takes_a_poster(&setup);
    a_copy_has_the_bytes_and_the_thumbnail(&setup);
    damaged_bytes_are_never_served(&setup, &path, &bytes);
    a_cached_address_ends_with_its_access(&setup, &path);
}

fn ranges_and_validators_work(setup: &Setup, path: &str, bytes: &[u8]) {
    let (bob, size) = (setup.user("bob", "gateway-2"), bytes.len());
    let head = bob.send("HEAD", path, &[], b"").expect(200);
    assert_eq!((head.header("content-length"), head.header("accept-ranges")), (&*size.to_string(), "bytes"));
    let name = "attachment; filename=\"__ _1_.bin\"; filename*=UTF-8''%E6%8A%A5%E5%91%8A%20%221%22.bin";
    assert_eq!(head.header("content-disposition"), name);
    let etag = head.header("etag");
    for (range, start, end) in [("0-1", 0, 2), ("4194300-4194310", 4_194_300, 4_194_311), ("-5", size - 5, size)] {
        let part = bob.get(path, &[("range", &format!("bytes={range}")), ("if-range", etag)]).expect(206);
        assert_eq!(part.header("content-range"), format!("bytes {start}-{}/{size}", end - 1));
        assert_eq!(part.body, bytes[start..end]);
    }
    let beyond = bob.get(path, &[("range", &format!("bytes={size}-"))]).expect(416);
    assert_eq!(beyond.header("content-range"), format!("bytes */{size}"));
    assert!(bob.get(path, &[("range", "bytes=0-1"), ("if-range", "\"other\"")]).expect(200).body == bytes);
    bob.get(path, &[("if-none-match", etag)]).expect(304);
}

fn stalled_downloads_of_one_user_leave_room_for_others(setup: &Setup, path: &str, bytes: &[u8]) {
    let held = |pool: &str| setup.metric("gateway-1", &format!("file_buffer_bytes{{pool=\"{pool}\"}}"));
    let stalled: Vec<_> = (0..48).map(|_| setup.ann.begin("GET", path, &[])).collect();
    stalled.iter().for_each(|stream| assert_eq!(stream.peek(&mut [0]).unwrap(), 1));
    wait_until("each holds one frame", || held("downloads") <= 48 * 64 * 1024 && held("spare") == 0);
    assert!(setup.user("bob", "gateway-1").get(path, &[]).expect(200).body == bytes);
    assert!(super::wire::Message::read(&stalled[0]).body == bytes, "a paused download continues");
    drop(stalled);
    wait_until("all buffers are free", || held("downloads") + held("spare") == 0);
}

fn only_media_are_inline(setup: &Setup) {
    let (ann, png) = (&setup.ann, picture());
    let (page, drawing) = (b"<html><script>alert(1)</script>", b"<svg xmlns='http://www.w3.org/2000/svg' onload='1'/>");
    let attachments: [(&[u8], &str); 5] = [
        (page, "text/html"),
        (page, "image/png"),
        (drawing, "image/svg+xml"),
        (b"%PDF-1.7", "application/pdf"),
        (&png[..40], "image/png"),
    ];
    for (bytes, claimed) in attachments {
        let served = ann.get(&ann.upload(bytes, &[("filetype", claimed)]), &[]).expect(200);
        assert_eq!(served.header("content-type"), "application/octet-stream", "{claimed}");
        assert!(served.header("content-disposition").starts_with("attachment;"), "{claimed}");
        assert!(served.header("content-security-policy").starts_with("sandbox;"));
        assert_eq!(served.header("x-content-type-options"), "nosniff");
    }
    let path = ann.upload(&png, &[("filetype", "text/html")]);
    let served = ann.get(&path, &[]).expect(200);
    assert!(
        served.header("content-type") == "image/png" && served.header("content-disposition").starts_with("inline;")
    );
    assert!(ann.get(&format!("{path}?download"), &[]).header("content-disposition").starts_with("attachment;"));
    assert!(ann.get(&format!("{path}/thumbnail"), &[]).expect(200).header("content-type").starts_with("image/"));
    assert_eq!(ann.send("PUT", &format!("{path}/thumbnail"), &[], &png).outcome(), (400, "BAD_KIND"));
}

fn a_video_takes_a_poster(setup: &Setup) {
    let (ann, video) = (&setup.ann, b"\0\0\0\x20ftypisom\0\0\x02\0isomiso2");
    let path = ann.create(video.len(), &[("kind", "video")]);
    let poster = format!("{path}/thumbnail");
    let put = |bytes: &[u8]| ann.send("PUT", &poster, &[], bytes);
    assert_eq!(put(&picture()).outcome(), (400, "FILE_INCOMPLETE"));
    ann.patch(&path, 0, video).expect(204);
    assert_eq!(ann.get(&poster, &[]).outcome(), (404, "UNKNOWN_FILE"));
    assert_eq!(put(b"<svg/>").outcome(), (400, "MALFORMED"));
    assert_eq!(put(&content(MIB + 1)).outcome(), (413, "FILE_TOO_LARGE"));
    put(&picture()).expect(204);
    setup.send(&path);
    assert_eq!(put(&picture()).outcome(), (404, "UNKNOWN_FILE"));
    setup.user("bob", "gateway-2").get(&poster, &[]).expect(200);
}

fn a_copy_has_the_bytes_and_the_thumbnail(setup: &Setup) {
    let (ann, bob) = (&setup.ann, setup.user("bob", "gateway-2"));
    setup.cluster.run(&["conversation", "create", "--kind", "group", "--id", "own", "--user", "bob"], b"").well();
    let path = ann.upload(&picture(), &[("filename", "dot.png")]);
    let request = json!({ "conversation": "tea", "id": id(&path), "toConversation": "own", "clientId": "copy" });
    bob.call("Files/Copy", &request).expect(404);
    setup.send(&path);
    ann.call("Files/Copy", &request).expect(403);
    let copy = bob.call("Files/Copy", &request).expect(200).json();
    assert_eq!(bob.call("Files/Copy", &request).expect(200).json()["id"], copy["id"]);
    assert!(copy["id"] != id(&path) && copy["name"] == "dot.png" && copy["kind"] == "FILE_KIND_PICTURE", "{copy}");
    let thumbnail = ann.get(&format!("{path}/thumbnail"), &[]).expect(200).body;
    setup.pieces(&path).iter().for_each(|piece| fs::remove_file(piece).unwrap());
    assert_eq!(ann.get(&path, &[]).outcome(), (500, "DAMAGED"));
    assert_eq!(bob.get(copy["url"].as_str().unwrap(), &[]).expect(200).body, picture());
    assert_eq!(bob.get(copy["thumbnailUrl"].as_str().unwrap(), &[]).expect(200).body, thumbnail);
}

fn damaged_bytes_are_never_served(setup: &Setup, path: &str, bytes: &[u8]) {
    let last = setup.pieces(path).pop().unwrap();
    let mut stored = fs::read(&last).unwrap();
    *stored.last_mut().unwrap() ^= 1;
    fs::write(&last, stored).unwrap();
    assert_eq!(setup.ann.get(path, &[("range", "bytes=-1")]).outcome(), (500, "DAMAGED"));
    let cut = setup.ann.get(path, &[]).expect(200).body;
    assert!(cut.len() < bytes.len() && bytes.starts_with(&cut));
    assert!(setup.metric("gateway-1", "damaged_file_reads_total") >= 2);
}

fn a_cached_address_ends_with_its_access(setup: &Setup, path: &str) {
    let bob = setup.user("bob", "gateway-1");
    let described = bob.call("Files/Get", &json!({ "conversation": "tea", "ids": [id(path)] })).expect(200).json();
    let (url, browser) = (described["files"][0]["url"].as_str().unwrap(), Http { token: String::new(), ..bob });
    let served = browser.get(url, &[("range", "bytes=0-0")]).expect(206);
    assert!(served.header("cache-control").starts_with("private, no-cache"));
    let cached = [("if-none-match", served.header("etag"))];
    browser.get(url, &cached).expect(304);
    browser.get(path, &cached).expect(401);
    browser.get(&url.replace("grant=", "grant=AAAA"), &cached).expect(404);
    setup.cluster.run(&["conversation", "remove", "tea", "bob"], b"").well();
    browser.get(url, &cached).expect(404);
    let log = fs::read_to_string(setup.cluster.dir.join("logs/gateway-1.log")).unwrap();
    assert!(log.contains("file_damaged") && !log.contains(url.split_once("grant=").unwrap().1), "{log}");
}
