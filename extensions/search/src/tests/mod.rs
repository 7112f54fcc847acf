//! Tests that hold for both engines, and what the tests of each engine share.

mod cases;
mod languages;
pub(crate) mod model;
mod text;

use std::time::{Duration, Instant};

use stentor_proto::ids::{AppId, ConversationId, UserId};

use crate::{Change, Document, EmbeddedConfig, Hit, Index, Languages, OpenSearchConfig, Query, Scope, Search};

pub(crate) fn app(name: &str) -> AppId {
    AppId::new(name).unwrap()
}

pub(crate) fn room(name: &str) -> ConversationId {
    ConversationId::new(name).unwrap()
}

pub(crate) fn user(name: &str) -> Option<UserId> {
    UserId::new(name).ok()
}

/// A message of Ada's whose version and time are its seq.
pub(crate) fn message(conversation: &str, seq: u64, text: &str) -> Document {
    let (conversation, text) = (room(conversation), text.to_owned());
    Document {
        conversation,
        seq,
        version: seq,
        sender: user("ada"),
        time_ms: seq,
        has_file: false,
        text,
        languages: Languages::default(),
    }
}

pub(crate) fn put(conversation: &str, seq: u64, text: &str) -> Change {
    Change::Put(message(conversation, seq, text))
}

pub(crate) fn remove(conversation: &str, seq: u64, version: u64) -> Change {
    Change::Remove { conversation: room(conversation), seq, version }
}

pub(crate) fn state(key: &str, value: &[u8]) -> Change {
    Change::State { key: key.to_owned(), value: Some(value.to_vec()) }
}

pub(crate) fn search(name: &str, text: &str) -> Search {
    Search::new(app(name), Scope::App, Query::parse(text, false, Languages::default()))
}

/// Writes changes and makes them searchable.
pub(crate) async fn apply(index: &Index, name: &str, changes: Vec<Change>) {
    index.write(index.epoch().await.unwrap(), &app(name), changes).await.unwrap();
    index.flush().await.unwrap();
}

/// The hits of all pages, each of which must be full.
pub(crate) async fn all_hits(index: &Index, mut search: Search) -> Vec<Hit> {
    let mut hits = Vec::new();
    loop {
        let page = index.search(search.clone()).await.unwrap();
        assert!(if page.has_more { page.hits.len() == search.limit } else { !page.hits.is_empty() || hits.is_empty() });
        search.after = page.hits.last().and_then(|hit| crate::Cursor::from_bytes(&hit.cursor.to_bytes()));
        hits.extend(page.hits);
        if !page.has_more {
            return hits;
        }
        assert!(hits.len() < 100_000, "the pages do not end");
    }
}

pub(crate) async fn seqs(index: &Index, search: Search) -> Vec<u64> {
    all_hits(index, search).await.iter().map(|hit| hit.seq).collect()
}

pub(crate) async fn until(what: &str, mut is_done: impl AsyncFnMut() -> bool) {
    let started = Instant::now();
    while !is_done().await {
        assert!(started.elapsed() < Duration::from_secs(60), "waited in vain until {what}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// The server of `tests/servers/opensearch.sh`: through its proxy with TLS and a password, and directly.
pub(crate) fn opensearch(index: &str) -> (OpenSearchConfig, String) {
    let folder = std::path::PathBuf::from(std::env::var("STENTOR_OPENSEARCH").expect("run `make opensearch-test`"));
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap().trim().to_owned();
    let config = OpenSearchConfig {
        index: index.to_owned(),
        username: Some("stentor".to_owned()),
        password_file: Some(folder.join("password")),
        ca: Some(folder.join("ca.pem")),
        shards: 2,
        timeout: Duration::from_secs(60),
        ..OpenSearchConfig::new(read("secure"))
    };
    (config, read("url"))
}

#[tokio::test]
async fn the_cases_pass_on_tantivy() {
    let folder = tempfile::tempdir().unwrap();
    let index = Index::embedded(EmbeddedConfig::new(folder.path(), Duration::from_secs(3600))).await.unwrap();
    cases::run(&index).await;
    index.close().await;
}

#[tokio::test]
#[ignore = "needs a server: make opensearch-test"]
async fn the_cases_pass_on_real_opensearch() {
    let index = Index::opensearch(opensearch("cases").0).unwrap();
    index.reset().await.unwrap();
    cases::run(&index).await;
}
