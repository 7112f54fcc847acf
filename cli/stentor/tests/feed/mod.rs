//! Tests consumer groups and workers on real processes. `tests/feed.sh` tests them under load and faults.

mod groups;
mod splits;
mod workers;

use serde_json::{Value, json};

use crate::{
    api::ways::Way,
    support::{processes::Processes, until},
};

/// Calls the first gateway by HTTP with JSON.
fn at_gateway(cluster: &Processes, token: &str) -> Way {
    Way::Http(cluster.channel("gateway-1"), token.to_owned())
}

/// Sends each text to each conversation, which it creates if needed.
async fn send(admin: &Way, conversations: &[&str], texts: &[&str]) {
    for conversation in conversations {
        let create = json!({ "conversation": conversation, "kind": "CONVERSATION_KIND_GROUP" });
        let created = admin.call("Conversations/Create", &create).await;
        assert!(created.is_ok() || created == Err("ALREADY_EXISTS".into()), "{created:?}");
        let sends: Vec<Value> =
            texts.iter().map(|text| json!({ "message": { "conversation": conversation, "text": text } })).collect();
        admin.call("Messages/SendBatch", &json!({ "sends": sends })).await.unwrap();
    }
}
