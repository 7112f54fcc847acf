//! Uploads while the store or the scanner fails, and gateways with other settings.

use std::{
    fs,
    io::Write,
    net::{TcpListener, TcpStream},
    sync::mpsc::{self, Receiver},
    thread,
};

use serde_json::json;

use super::{
    Setup,
    wire::{Http, Message, TUS},
};
use crate::support::{DEADLINE, run, wait_until};

#[test]
fn faults_of_the_store_and_the_scanner_are_retryable() {
    let setup = Setup::start();
    the_store_is_away(&setup);
    let (ann, scans) = with_scanner(&setup);
    an_upload_is_complete_only_after_its_scan(&setup, &ann, &scans);
    a_rejected_upload_is_removed(&setup, &ann, &scans);
    assert_eq!(ann.post(11, &[("conversation", "tea")]).outcome(), (413, "FILE_TOO_LARGE"));
    a_stopping_gateway_stores_what_it_has(&setup, &ann);

    let without = setup.reconfigure(Some("store = ''"));
    assert_eq!(without.post(1, &[("conversation", "tea")]).outcome(), (403, "NO_FILE_STORE"));
    // Released versions wrote no section.
    let path = setup.reconfigure(None).upload(b"shared", &[]);
    assert_eq!(setup.ann.get(&path, &[]).body, b"shared");
    let moved = setup.cluster.run(&["cluster", "up", "--file-store", "/elsewhere"], b"");
    assert!(moved.code == 2 && moved.stderr.contains("keeps its files in"), "{}", moved.stderr);
}

fn the_store_is_away(setup: &Setup) {
    let (ann, dir) = (&setup.ann, &setup.cluster.dir);
    let (whole, begun) = (ann.upload(b"whole", &[]), ann.create(2, &[]));
    ann.patch(&begun, 0, b"a").expect(204);
    let config = setup.cluster.config("gateway-1");
    let doctor = || {
        let told = run(&["doctor", "--config", config.to_str().unwrap(), "--json"], b"").rows();
        told.iter().find(|finding| finding["check"] == "file_store").unwrap()["state"].clone()
    };
    fs::rename(dir.join("files"), dir.join("away")).unwrap();
    for refused in [ann.post(1, &[("conversation", "tea")]), ann.patch(&begun, 1, b"b"), ann.get(&whole, &[])] {
        assert_eq!(refused.outcome(), (503, "UNAVAILABLE"));
    }
    assert_eq!(ann.head(&begun).outcome(), (423, "UNAVAILABLE"));
    ann.call("Messages/Send", &json!({ "conversation": "tea", "text": "still here" })).expect(200);
    assert!(setup.metric("gateway-1", "file_store_errors_total") >= 4);
    assert_eq!(doctor(), "problem");
    fs::rename(dir.join("away"), dir.join("files")).unwrap();
    assert_eq!(doctor(), "ok");
    ann.patch(&begun, 1, b"b").expect(204);
    assert_eq!(ann.get(&begun, &[]).body, b"ab");
}

/// The scans that a gateway has asked for, each with the file's bytes.
type Scans = Receiver<(TcpStream, Vec<u8>)>;

fn with_scanner(setup: &Setup) -> (Http, Scans) {
    let (listener, (asked, scans)) = (TcpListener::bind("127.0.0.1:0").unwrap(), mpsc::channel());
    let url = format!("http://{}/", listener.local_addr().unwrap());
    thread::spawn(move || {
        for stream in listener.incoming().map(Result::unwrap) {
            let body = Message::read(&stream).body;
            let _ = asked.send((stream, body));
        }
    });
    (setup.reconfigure(Some(&format!("store = '../files'\nmax_bytes = 10\nscanner = {{ url = '{url}' }}"))), scans)
}

fn answer((mut stream, _): (TcpStream, Vec<u8>), status: u16) {
    write!(stream, "HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: 0\r\n\r\n").unwrap();
}

fn an_upload_is_complete_only_after_its_scan(setup: &Setup, ann: &Http, scans: &Scans) {
    let (path, next) = (ann.create(4, &[]), || scans.recv_timeout(DEADLINE).unwrap());
    let patch = ann.begin_patch(&path, 4, b"good");
    answer(next(), 500);
    assert_eq!(Message::read(&patch).outcome(), (503, "UNAVAILABLE"));
    let head = ann.begin("HEAD", &path, &[TUS]);
    answer(next(), 500);
    let head = Message::read(&head);
    assert_eq!((head.status, head.header("upload-offset")), (423, ""));
    assert_eq!(ann.get(&path, &[]).outcome(), (404, "UNKNOWN_FILE"));

    // The request that starts the scan leaves, and two others wait for the same scan.
    let leaving = ann.begin("HEAD", &path, &[TUS]);
    let scan = next();
    drop(leaving);
    let waiting = [ann.begin("HEAD", &path, &[TUS]), ann.begin("HEAD", &path, &[TUS])];
    assert_eq!(scan.1, b"good");
    answer(scan, 200);
    assert!(waiting.iter().all(|stream| Message::read(stream).header("upload-offset") == "4"));
    assert!(scans.try_recv().is_err());
    assert_eq!(setup.metric("gateway-2", "completed_uploads_total"), 1);
}

fn a_rejected_upload_is_removed(setup: &Setup, ann: &Http, scans: &Scans) {
    let path = ann.create(3, &[]);
    let patch = ann.begin_patch(&path, 3, b"bad");
    answer(scans.recv_timeout(DEADLINE).unwrap(), 406);
    assert_eq!(Message::read(&patch).outcome(), (400, "FILE_REJECTED"));
    assert_eq!((ann.head(&path).status, setup.pieces(&path).len()), (404, 0));
}

fn a_stopping_gateway_stores_what_it_has(setup: &Setup, ann: &Http) {
    let path = ann.create(10, &[]);
    let patch = ann.begin_patch(&path, 10, b"half");
    let held = || setup.metric("gateway-2", "file_buffer_bytes{pool=\"uploads\"}");
    wait_until("the request is being read", || held() > 0);
    setup.cluster.run(&["cluster", "stop", "gateway-2"], b"").well();
    assert_eq!(Message::read(&patch).outcome(), (503, "DRAINING"));
    assert_eq!(setup.ann.offset(&path), 4);
}
