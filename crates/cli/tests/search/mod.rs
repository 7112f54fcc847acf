//! Message search on real processes. The first gateway holds the index, and the calls go to the second.

mod access;
mod upkeep;

use std::{
    fs,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use stentor_transport::grpc;

use crate::{
    api::ways::{Answer, Way},
    support::{DEADLINE, Ended, processes::Processes},
};

const HOLDER: &str = "gateway-1";
/// The index's `erase_within`.
const ERASE_WITHIN: Duration = Duration::from_secs(6);

struct Setup {
    cluster: Processes,
}

impl Setup {
    fn way(&self, user: &str) -> Way {
        let token = if user == "admin" { self.cluster.admin_token() } else { self.cluster.token(user, "desk") };
        Way::Http(grpc::channel(self.cluster.quic("gateway-2"), &self.cluster.tls).unwrap(), token)
    }

    /// Runs a command whose words have no blanks.
    fn run(&self, command: &str) -> Ended {
        self.cluster.run(&command.split(' ').collect::<Vec<_>>(), b"")
    }

    fn metric(&self, name: &str) -> f64 {
        self.cluster.metrics(HOLDER)[&format!("stentor_worker_search_{name}")]
    }

    /// Makes a call about a conversation, which must succeed.
    async fn call(&self, user: &str, call: &str, conversation: &str, mut request: Value) -> Value {
        request["conversation"] = json!(conversation);
        self.way(user).call(call, &request).await.unwrap_or_else(|reason| panic!("{call} {request}: {reason}"))
    }

    /// Ann creates a group.
    async fn group(&self, id: &str, others: &[&str]) {
        let request = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": others });
        self.call("ann", "Conversations/Create", id, request).await;
    }

    async fn say(&self, user: &str, conversation: &str, text: &str) -> Value {
        self.call(user, "Messages/Send", conversation, json!({ "text": text })).await["seq"].clone()
    }

    /// Ann sends many messages; returns their seqs.
    async fn say_all(&self, conversation: &str, texts: impl Iterator<Item = String>) -> Vec<Value> {
        let send = |text| json!({ "sender": "ann", "message": { "conversation": conversation, "text": text } });
        let request = json!({ "sends": texts.map(send).collect::<Vec<_>>() });
        let results = self.way("admin").call("Messages/SendBatch", &request).await.unwrap()["results"].take();
        results.as_array().unwrap().iter().map(|result| result["seq"].clone()).collect()
    }

    async fn search(&self, user: &str, request: Value) -> Answer {
        self.way(user).call("Search/Messages", &request).await
    }

    /// The texts of one page, sorted.
    async fn found(&self, user: &str, query: &str) -> Vec<String> {
        let mut found = texts(&self.search(user, json!({ "query": query, "limit": 100 })).await.unwrap());
        found.sort();
        found
    }

    /// Repeats a search until its answer is as wanted.
    async fn until(&self, user: &str, request: Value, wanted: impl Fn(&Answer) -> bool) -> Answer {
        let (way, deadline) = (self.way(user), Instant::now() + DEADLINE);
        loop {
            let answer = way.call("Search/Messages", &request).await;
            if wanted(&answer) {
                return answer;
            }
            assert!(Instant::now() < deadline, "{request} of {user} stays at {answer:?}");
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// Waits until a search has this many hits, and returns the page.
    async fn until_found(&self, user: &str, query: &str, count: usize) -> Value {
        let is_found = |answer: &Answer| answer.as_ref().is_ok_and(|page| texts(page).len() == count);
        self.until(user, json!({ "query": query, "limit": 100 }), is_found).await.unwrap()
    }
}

/// Each hit's text, or else its label.
fn texts(page: &Value) -> Vec<String> {
    let text = |hit: &Value| hit["event"]["text"].as_str().or(hit["label"].as_str()).unwrap().to_owned();
    page["hits"].as_array().into_iter().flatten().map(text).collect()
}

/// A cluster with history from before it had search.
async fn setup() -> Setup {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "2", "--no-search"]);
    let setup = Setup { cluster };
    let is_absent = |answer: &Answer| *answer == Err("NO_SEARCH_INDEX".to_owned());
    setup.until("ann", json!({ "query": "x" }), is_absent).await.unwrap_err();
    setup.group("old", &["bob"]).await;
    let seqs = setup.say_all("old", (0..40).map(|n| format!("ancient {n}"))).await;
    setup.call("ann", "Messages/Edit", "old", json!({ "seq": seqs[0], "text": "modern" })).await;
    setup.call("ann", "Messages/Delete", "old", json!({ "seq": seqs[1] })).await;
    let (path, within) = (setup.cluster.config(HOLDER), ERASE_WITHIN.as_secs());
    let section = format!("folder = \"../search\"\nlisten = \"127.0.0.1:0\"\nerase_within = \"{within}s\"\n");
    fs::write(&path, format!("{}\n[search]\n{section}", fs::read_to_string(&path).unwrap())).unwrap();
    setup.run("cluster kill gateway-1").well();
    setup.run("cluster start gateway-1").well();
    setup.until("ann", json!({}), |answer| answer.as_ref().is_ok_and(|page| page["building"].is_null())).await.unwrap();
    assert_eq!((setup.found("bob", "ancient").await.len(), setup.found("bob", "modern").await.len()), (38, 1));
    setup
}

#[tokio::test(flavor = "multi_thread")]
async fn search_obeys_access_and_changes_and_its_index_is_kept_right() {
    let setup = setup().await;
    // On the heap: the stack of a test has no room for all of them.
    futures_util::future::join_all([
        Box::pin(access::late_joiners(&setup)) as std::pin::Pin<Box<dyn Future<Output = ()> + '_>>,
        Box::pin(access::outsiders(&setup)),
        Box::pin(access::own_deletions(&setup)),
        Box::pin(access::contents(&setup)),
        Box::pin(access::stale_hits(&setup)),
    ])
    .await;
    access::commands(&setup);
    Box::pin(upkeep::erasure(&setup)).await;
    Box::pin(upkeep::absence_and_damage(&setup)).await;
    Box::pin(upkeep::switches(&setup)).await;
}
