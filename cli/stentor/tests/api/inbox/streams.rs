//! What `Subscribe` reports of read positions, signals and deletions.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use stentor_proto::v1::{SubscribeRequest, SubscribeResponse, event::Content, messages_client::MessagesClient};
use tonic::Streaming;

use super::{Nodes, User};
use crate::{
    api::ways::read,
    support::{DEADLINE, with_token},
};

pub(super) struct Stream(Streaming<SubscribeResponse>);

impl User {
    pub(super) async fn subscribe(&self, request: Value) -> Stream {
        let request = with_token(read::<SubscribeRequest>(&request), &self.1);
        Stream(MessagesClient::new(self.0.clone()).subscribe(request).await.unwrap().into_inner())
    }
}

impl Stream {
    /// The responses up to and including the first that matches.
    pub(super) async fn until(&mut self, is_last: impl Fn(&SubscribeResponse) -> bool) -> Vec<SubscribeResponse> {
        let mut all = Vec::new();
        while !all.last().is_some_and(&is_last) {
            let next = tokio::time::timeout(DEADLINE, self.0.message()).await;
            all.push(next.unwrap_or_else(|_| panic!("nothing follows {all:?}")).unwrap().unwrap());
        }
        all
    }

    /// Repeats a call whose effect can be lost until a response matches.
    async fn after(
        &mut self,
        call: impl AsyncFn(),
        is_wanted: impl Fn(&SubscribeResponse) -> bool,
    ) -> SubscribeResponse {
        let deadline = Instant::now() + DEADLINE;
        loop {
            call().await;
            if let Ok(mut all) = tokio::time::timeout(Duration::from_secs(2), self.until(&is_wanted)).await {
                return all.pop().unwrap();
            }
            assert!(Instant::now() < deadline, "it never arrives");
        }
    }
}

pub(super) fn texts(responses: &[SubscribeResponse]) -> Vec<&str> {
    let contents = responses.iter().flat_map(|it| &it.events).filter_map(|event| event.content.as_ref());
    contents.filter_map(|content| if let Content::Text(text) = content { Some(text.as_str()) } else { None }).collect()
}

pub(super) async fn positions_and_signals_come_only_on_request(nodes: &Nodes) {
    let (gus, hana) = (nodes.user("gus"), nodes.user("hana"));
    gus.create("hints", &["hana"]).await;
    hana.shows("hints::0", (0, 0)).await;
    let mut plain = gus.subscribe(json!({ "conversation": "hints" })).await;
    let mut of_gus = gus.subscribe(json!({ "withReadPositions": true, "withSignals": true })).await;
    let mut of_hana = hana.subscribe(json!({ "conversation": "hints", "withReadPositions": true })).await;
    for stream in [&mut plain, &mut of_gus, &mut of_hana] {
        stream.until(|it| it.up_to_date).await;
    }
    let typing =
        async || drop(hana.at("hints", "Messages/Signal", json!({ "contentType": "typing", "body": "AQ==" })).await);
    let signal = of_gus.after(typing, |it| it.signal.is_some()).await.signal.unwrap();
    assert_eq!((signal.user.as_str(), signal.content_type.as_str(), &signal.body[..]), ("hana", "typing", &[1][..]));
    let reading = async || {
        let seq = gus.send("hints", "read this").await;
        hana.call("Users/MoveCursors", &json!({ "read": [{ "conversation": "hints", "seq": seq }] })).await.unwrap();
    };
    let own = of_hana.after(&reading, |it| it.read > 0).await;
    assert!(own.conversation == "hints" && own.read >= 3, "{own:?}");
    let receipts = of_gus.after(&reading, |it| it.receipts.iter().any(|position| position.read >= 3)).await.receipts;
    assert!(receipts.iter().all(|position| position.user == "hana"), "{receipts:?}");
    hana.send("hints", "end").await;
    let all = plain.until(|it| texts(std::slice::from_ref(it)).contains(&"end")).await;
    assert!(all.iter().all(|it| it.signal.is_none() && it.read == 0 && it.receipts.is_empty()), "{all:?}");
}

pub(super) async fn own_deletions_reach_other_devices(nodes: &Nodes) {
    let (ida, jon) = (nodes.user("ida"), nodes.user("jon"));
    jon.create("own", &["ida"]).await;
    let (cleared, deleted) = (jon.send("own", "cleared").await, 4);
    ida.shows("own:cleared:1", (1, 1)).await;
    let laptop = User(nodes.gateway.clone(), nodes.cluster.token("ida", "laptop"));
    let mut stream = laptop.subscribe(json!({})).await;
    stream.until(|it| it.up_to_date).await;
    ida.at("own", "Conversations/Clear", json!({})).await;
    assert_eq!(jon.send("own", "deleted").await, deleted);
    ida.at("own", "Messages/DeleteForMe", json!({ "seq": deleted })).await;
    stream
        .until(|it| it.view.as_ref().is_some_and(|view| view.cleared_seq == cleared && view.deleted == [deleted]))
        .await;
    jon.at("own", "Messages/Edit", json!({ "seq": deleted, "text": "edited" })).await;
    jon.send("own", "kept").await;
    let caught_up = laptop.subscribe(json!({ "conversation": "own" })).await.until(|it| it.up_to_date).await;
    assert_eq!(texts(&caught_up), ["kept"]);
}

pub(super) async fn a_deletion_ends_streams(nodes: &Nodes) {
    let kim = nodes.user("kim");
    kim.create("ending", &[]).await;
    let mut stream = kim.subscribe(json!({ "conversation": "ending" })).await;
    stream.until(|it| it.up_to_date).await;
    kim.at("ending", "Conversations/Delete", json!({})).await;
    let end = tokio::time::timeout(DEADLINE, stream.0.message()).await.unwrap();
    assert_eq!(end.unwrap_err().code(), tonic::Code::NotFound);
}
