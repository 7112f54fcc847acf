//! Failures of OpenSearch: from a scripted server on loopback, and from a real one.

use std::{net::Ipv4Addr, sync::Arc};

use parking_lot::Mutex;
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpListener,
};

use super::*;
use crate::{
    Index,
    tests::{app, apply, opensearch, put, search, seqs, state},
};

/// Answers requests in turn, and no further ones. Returns its URL and the requests.
async fn scripted(replies: Vec<(u16, String)>) -> (String, Arc<Mutex<Vec<String>>>) {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
    let (url, heads) = (format!("http://{}/", listener.local_addr().unwrap()), Arc::new(Mutex::new(Vec::new())));
    let seen = heads.clone();
    tokio::spawn(async move {
        for (status, body) in replies {
            let (mut stream, mut head) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
            while stream.read_line(&mut head).await.unwrap() > 2 {}
            let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse::<usize>().ok());
            let mut content = vec![0; length.unwrap_or(0)];
            stream.read_exact(&mut content).await.unwrap();
            seen.lock().push(format!("{head}{}", String::from_utf8_lossy(&content)));
            let reply =
                format!("HTTP/1.1 {status} X\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}", body.len());
            stream.write_all(reply.as_bytes()).await.unwrap();
        }
        std::future::pending::<()>().await;
    });
    (url, heads)
}

fn is_unavailable<T>(result: Result<T, IndexError>, part: &str) -> bool {
    matches!(result, Err(IndexError::Unavailable(why)) if why.contains(part) && !why.contains("secret"))
}

#[tokio::test]
async fn a_failed_item_keeps_the_state_from_being_written() {
    let item = |status: u16, kind: &str| json!({ "index": { "status": status, "error": { "type": kind, "reason": "secret" } } });
    let (conflict, rejected) =
        (item(409, "version_conflict_engine_exception"), item(429, "rejected_execution_exception"));
    let bulks = [json!([conflict, rejected]), json!([conflict]), json!([{ "index": { "status": 201 } }])];
    let (url, heads) = scripted(bulks.map(|items| (200, json!({ "items": items }).to_string())).to_vec()).await;
    let password = tempfile::NamedTempFile::new().unwrap();
    let (username, password_file) = (Some("ada".to_owned()), Some(password.path().to_owned()));
    let index = Index::opensearch(OpenSearchConfig { username, password_file, ..OpenSearchConfig::new(url) }).unwrap();
    let write = async || index.write(Epoch(1), &app("app"), vec![put("room", 1, "secret"), state("at", b"1")]).await;

    std::fs::write(password.path(), "old\n").unwrap();
    assert!(is_unavailable(write().await, "429: rejected_execution_exception"));
    assert_eq!(heads.lock().len(), 1);
    std::fs::write(password.path(), "new").unwrap();
    write().await.unwrap();
    for (head, credentials) in heads.lock().iter().zip(["ada:old", "ada:new", "ada:new"]) {
        assert!(head.starts_with("POST /stentor-0000000000000001/_bulk?require_alias=true"), "{head}");
        assert!(head.contains(&format!("authorization: Basic {}\r\n", BASE64_STANDARD.encode(credentials))), "{head}");
    }
}

#[tokio::test]
async fn a_refused_document_is_stored_without_its_text() {
    let stored = json!({ "index": { "status": 201 } });
    let refused = json!({ "index": { "status": 400, "error": { "type": "mapper_parsing_exception" } } });
    let bulks = [json!([stored, refused]), json!([stored]), json!([stored, refused]), json!([refused])];
    let (url, requests) = scripted(bulks.map(|items| (200, json!({ "items": items }).to_string())).to_vec()).await;
    let index = Index::opensearch(OpenSearchConfig::new(url)).unwrap();
    let write = async || index.write(Epoch(1), &app("app"), vec![put("good", 1, "tea"), put("odd", 2, "secret")]).await;
    write().await.unwrap();
    let retry = requests.lock()[1].clone();
    assert!(retry.contains("odd") && !retry.contains("good") && !retry.contains("secret"), "{retry}");
    assert!(is_unavailable(write().await, "400"), "the text is not the cause");
}

#[tokio::test]
async fn partial_odd_and_missing_answers_are_errors() {
    let partial = |timed_out: bool, failed: u32| {
        json!({ "timed_out": timed_out, "_shards": { "failed": failed }, "hits": { "hits": [] } }).to_string()
    };
    let replies = [
        (200, partial(true, 0), "only a part"),
        (200, partial(false, 1), "only a part"),
        (200, "<html>".to_owned(), "unexpected"),
        (502, "<html>".to_owned(), "status 502"),
        (401, String::new(), "credentials"),
    ];
    let (url, _) = scripted(replies.iter().map(|(status, body, _)| (*status, body.clone())).collect()).await;
    let index = Index::opensearch(OpenSearchConfig::new(url.as_str())).unwrap();
    for (_, _, part) in replies {
        assert!(is_unavailable(index.search(search("app", "secret")).await, part), "{part}");
    }
    let hasty =
        Index::opensearch(OpenSearchConfig { timeout: Duration::from_millis(50), ..OpenSearchConfig::new(url) });
    assert!(is_unavailable(hasty.unwrap().search(search("app", "secret")).await, "timeout"));
}

#[test]
fn wrong_settings_are_named() {
    let good = || OpenSearchConfig::new("http://127.0.0.1:9200");
    let wrong = [
        ("`url`", OpenSearchConfig::new("127.0.0.1:9200")),
        ("`url`", OpenSearchConfig::new("http://ada:secret@127.0.0.1")),
        ("`index`", OpenSearchConfig { index: "*".to_owned(), ..good() }),
        ("`index`", OpenSearchConfig { index: "_all".to_owned(), ..good() }),
        ("`password_file`", OpenSearchConfig { username: Some("ada".to_owned()), ..good() }),
        ("`shards`", OpenSearchConfig { shards: 0, ..good() }),
        ("`timeout`", OpenSearchConfig { timeout: Duration::ZERO, ..good() }),
        ("`ca`", OpenSearchConfig { ca: Some("missing.pem".into()), ..good() }),
    ];
    for (field, config) in wrong {
        let error = Index::opensearch(config).err().unwrap().to_string();
        assert!(error.contains(field) && !error.contains("secret"), "{error}");
    }
}

#[tokio::test]
#[ignore = "needs a server: make opensearch-test"]
async fn loss_formats_and_credentials_on_real_opensearch() {
    let (config, url) = opensearch("faults");
    let (index, other) = (Index::opensearch(config.clone()).unwrap(), Index::opensearch(config.clone()).unwrap());
    let direct = OpenSearch::new(OpenSearchConfig::new(url)).unwrap();
    let ask = async |method, path: &str, body: &str| direct.change(method, path, body.to_owned()).await.unwrap();
    ask(Method::DELETE, "faults", "").await;

    // Two workers create one index.
    let (epoch, same) = tokio::join!(index.epoch(), other.epoch());
    assert_eq!(epoch, same);
    let epoch = epoch.unwrap();
    apply(&index, "app", vec![put("room", 1, "confidential"), state("at", b"1")]).await;
    let stored = ask(Method::POST, "faults/_search", "{}").await.body.to_string();
    assert!(stored.contains("room") && !stored.contains("confidential"), "{stored}");

    // A write does not bring a lost index back without its mapping.
    ask(Method::DELETE, "faults", "").await.into_success().unwrap();
    assert_eq!(index.write(epoch, &app("app"), vec![put("room", 2, "word")]).await, Err(IndexError::Replaced));
    assert_eq!(index.search(search("app", "word")).await, Err(IndexError::Replaced));
    assert_eq!(ask(Method::GET, "faults*", "").await.body, json!({}));
    assert_ne!(index.epoch().await.unwrap(), epoch);
    assert_eq!(index.state(&app("app"), "at").await, Ok(None));

    // A disk above the flood stage blocks writes.
    let epoch = index.epoch().await.unwrap();
    ask(Method::PUT, "faults/_settings", r#"{"index.blocks.write": true}"#).await.into_success().unwrap();
    assert!(is_unavailable(index.write(epoch, &app("app"), vec![put("room", 2, "word")]).await, "cluster_block"));

    ask(Method::PUT, "faults/_mapping", r#"{"_meta": {"stentor": 999}}"#).await.into_success().unwrap();
    assert!(is_unavailable(index.repair().await, "newer format"));
    ask(Method::PUT, "faults/_mapping", r#"{"_meta": {}}"#).await.into_success().unwrap();
    assert!(matches!(index.reset().await, Err(IndexError::Invalid(_))));
    ask(Method::PUT, "faults/_mapping", r#"{"_meta": {"stentor": 0}}"#).await.into_success().unwrap();
    assert!(matches!(index.epoch().await, Err(IndexError::Damaged(_))));
    assert_eq!(index.repair().await, Ok(true));
    apply(&index, "app", vec![put("room", 3, "word")]).await;
    assert_eq!(seqs(&index, search("app", "word")).await, [3]);

    let stranger = Index::opensearch(OpenSearchConfig { username: Some("other".to_owned()), ..config.clone() });
    assert!(is_unavailable(stranger.unwrap().epoch().await, "credentials"));
    let untrusting = Index::opensearch(OpenSearchConfig { ca: None, ..config });
    assert!(is_unavailable(untrusting.unwrap().epoch().await, "certificate"));
}
