//! Tests on real processes: an admin who acts as a user, large batches, the policies for creating and mentioning, public
//! conversations and guests. All share one cluster.

mod guests;
mod public;

use serde_json::{Value, json};
use stentor_client::{ConversationId, Message, SendOptions};
use stentor_proto::v1::{SubscribeRequest, SubscribeResponse, event::Content, messages_client::MessagesClient};
use stentor_transport::grpc::Channel;
use tonic::Streaming;

use super::ways::{Answer, Way, refused, until};
use crate::support::{
    DEADLINE,
    processes::{APP, Processes},
    with_token,
};

const GROUP: &str = "CONVERSATION_KIND_GROUP";

/// A bearer credential at one node.
#[derive(Clone)]
pub(super) struct Bearer(pub(super) Channel, pub(super) String);

impl Bearer {
    pub(super) async fn call(&self, call: &str, request: Value) -> Answer {
        Way::Http(self.0.clone(), self.1.clone()).call(call, &request).await
    }

    pub(super) async fn ok(&self, call: &str, request: Value) -> Value {
        self.call(call, request).await.unwrap_or_else(|reason| panic!("{call}: {reason}"))
    }

    pub(super) async fn refusal(&self, call: &str, request: Value) -> String {
        self.call(call, request).await.expect_err(call)
    }

    /// Repeats a call until it is refused with this reason, or with `None` until it succeeds.
    pub(super) async fn until(&self, call: &str, request: Value, reason: Option<&str>) {
        let way = Way::Http(self.0.clone(), self.1.clone());
        let _ = until(&way, call, request, |answer| answer.as_ref().err().map(String::as_str) == reason).await;
    }

    pub(super) async fn send(&self, conversation: &str, text: &str) {
        self.ok("Messages/Send", json!({ "conversation": conversation, "text": text })).await;
    }

    pub(super) async fn texts(&self, conversation: &str) -> Vec<String> {
        let page = self.ok("Messages/History", json!({ "conversation": conversation })).await;
        page["events"].as_array().unwrap().iter().filter_map(|event| event["text"].as_str().map(Into::into)).collect()
    }

    async fn subscribe(&self, conversation: &str) -> Stream {
        let request = with_token(SubscribeRequest { conversation: conversation.into(), ..Default::default() }, &self.1);
        Stream(MessagesClient::new(self.0.clone()).subscribe(request).await.unwrap().into_inner())
    }

    fn as_user(&self, user: &str) -> Self {
        Self(self.0.clone(), format!("{}/{APP}/{user}", self.1))
    }
}

struct Stream(Streaming<SubscribeResponse>);

impl Stream {
    /// The texts up to the next `upToDate` if `last` is `None`, or else up to the text `last`; and whether the stream ended.
    async fn read(&mut self, last: Option<&str>) -> (Vec<String>, bool) {
        let mut texts = Vec::new();
        loop {
            let Ok(Some(next)) = tokio::time::timeout(DEADLINE, self.0.message()).await.unwrap() else {
                return (texts, true);
            };
            for event in next.events {
                if let Some(Content::Text(text)) = event.content {
                    texts.push(text);
                }
            }
            if last.map_or(next.up_to_date, |last| texts.iter().any(|text| text == last)) {
                return (texts, false);
            }
        }
    }
}

pub(super) struct Nodes {
    pub(super) cluster: Processes,
    pub(super) gateway: Channel,
    pub(super) broker: Channel,
}

impl Nodes {
    pub(super) fn new(cluster: Processes) -> Self {
        Self { gateway: cluster.channel("gateway-1"), broker: cluster.channel("broker-2"), cluster }
    }

    pub(super) fn user(&self, user: &str) -> Bearer {
        Bearer(self.gateway.clone(), self.cluster.token(user, "phone"))
    }

    pub(super) fn admin(&self) -> Bearer {
        Bearer(self.gateway.clone(), self.cluster.admin_token())
    }

    /// The same credential at the gateway and at a broker.
    fn everywhere(&self, bearer: &Bearer) -> [Bearer; 2] {
        [&self.gateway, &self.broker].map(|node| Bearer(node.clone(), bearer.1.clone()))
    }

    pub(super) async fn set_policy(&self, policy: Value) {
        self.admin().ok("Admin/SetAppConfig", json!({ "config": { "policy": policy } })).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backend_runs_its_app() {
    let nodes = Nodes::new(Processes::up(1, 4));
    nodes.admin().until("Conversations/ListPublic", json!({}), None).await;
    Box::pin(an_admin_acts_as_a_user(&nodes)).await;
    Box::pin(a_large_batch_keeps_its_order(&nodes)).await;
    Box::pin(public::outsiders_read_only_what_is_public(&nodes)).await;
    Box::pin(public::streams_of_outsiders_end_with_their_access(&nodes)).await;
    Box::pin(public::the_list_has_each_public_conversation_once(&nodes)).await;
    Box::pin(guests::guests_only_read(&nodes)).await;
    Box::pin(the_policy_limits_mentions_of_everybody(&nodes)).await;
    Box::pin(the_policy_limits_creation(&nodes)).await;
}

async fn an_admin_acts_as_a_user(nodes: &Nodes) {
    let (ann, at) = (nodes.user("ann"), json!({ "conversation": "desk" }));
    ann.ok("Conversations/Create", json!({ "conversation": "desk", "kind": GROUP })).await;
    ann.send("desk", "before bob").await;
    ann.ok("Conversations/AddParticipant", json!({ "conversation": "desk", "user": "bob" })).await;
    let mut stream = nodes.admin().as_user("bob").subscribe("desk").await;
    for admin in nodes.everywhere(&nodes.admin()) {
        let bob = admin.as_user("bob");
        bob.send("desk", "as bob").await;
        assert!(bob.texts("desk").await.iter().all(|text| text == "as bob"));
        let removal = json!({ "conversation": "desk", "user": "ann" });
        assert_eq!(bob.refusal("Conversations/RemoveParticipant", removal).await, "PERMISSION_DENIED");
        assert_eq!(bob.refusal("Admin/Hold", at.clone()).await, "ADMIN_ONLY");
        assert_eq!(admin.as_user("eve").refusal("Messages/History", at.clone()).await, "NOT_A_PARTICIPANT");
        let elsewhere = Bearer(admin.0.clone(), format!("{}/other/bob", admin.1));
        assert_eq!(elsewhere.refusal("Messages/History", at.clone()).await, "WRONG_APP");
    }
    for ann in nodes.everywhere(&ann) {
        assert_eq!(ann.as_user("bob").refusal("Messages/History", at.clone()).await, "ADMIN_ONLY");
    }
    ann.send("desk", "last").await;
    assert_eq!(stream.read(Some("last")).await.0, ["as bob", "as bob", "last"]);
    assert_eq!(ann.ok("Messages/History", at).await["events"][3]["sender"], "bob");

    let notice = json!({ "conversation": "desk", "text": "notice", "system": true });
    let seq = nodes.admin().ok("Messages/Send", notice).await["seq"].clone();
    ann.ok("Conversations/AddParticipant", json!({ "conversation": "desk", "user": "admin" })).await;
    let notice = json!({ "conversation": "desk", "text": "second notice", "system": true });
    let later = nodes.admin().ok("Messages/Send", notice).await["seq"].clone();
    let edit = |seq: &Value| json!({ "conversation": "desk", "seq": seq, "text": "forged" });
    assert_eq!(nodes.user("admin").refusal("Messages/Edit", edit(&later)).await, "ADMIN_ONLY");
    nodes.admin().ok("Messages/Edit", edit(&seq)).await;

    ann.ok("Conversations/AddParticipant", json!({ "conversation": "desk", "user": "sam" })).await;
    nodes.admin().ok("Admin/SuspendUser", json!({ "user": "sam" })).await;
    for admin in nodes.everywhere(&nodes.admin()) {
        admin.as_user("sam").until("Conversations/List", json!({}), Some("USER_SUSPENDED")).await;
        let batch = json!({ "sends": [{ "sender": "sam", "message": { "conversation": "desk", "text": "x" } }] });
        assert_eq!(admin.ok("Messages/SendBatch", batch).await["results"][0]["refusal"]["reason"], "USER_SUSPENDED");
    }

    let run = |command: &str| nodes.cluster.run(&command.split(' ').collect::<Vec<_>>(), b"");
    run("message send desk by-cli --as-user bob --field order=17 --silent").well();
    let lines = run("history desk --user ann --json").well().rows();
    let last = lines.last().unwrap();
    assert_eq!(json!([last["sender"], last["fields"], last["silent"]]), json!(["bob", { "order": "17" }, true]));
    assert_eq!(run("message send desk x --as-user eve --json").error()["reason"], "NOT_A_PARTICIPANT");
}

async fn a_large_batch_keeps_its_order(nodes: &Nodes) {
    for (node, admin) in nodes.everywhere(&nodes.admin()).into_iter().enumerate() {
        let id = |n: usize| format!("feed-{node}-{}", n % 2);
        for n in 0..2 {
            let create = json!({ "conversation": id(n), "kind": GROUP, "participants": ["ann", "bob"] });
            admin.ok("Conversations/Create", create).await;
        }
        // Every 50th sender is a stranger, whose refusal breaks the chain of predecessors.
        let sender = |n: usize| if n % 50 == 7 { "eve" } else { ["ann", "bob", ""][n % 3] };
        let send =
            |n: usize| json!({ "sender": sender(n), "message": { "conversation": id(n), "text": n.to_string() } });
        let batch = json!({ "clientId": "feed", "sends": (0..300).map(send).collect::<Vec<_>>() });
        let first = admin.ok("Messages/SendBatch", batch.clone()).await;
        assert_eq!(first["refused"], 6, "{first}");
        assert_eq!(admin.ok("Messages/SendBatch", batch).await, first);
        for n in 0..2 {
            let expected: Vec<_> = (n..300).step_by(2).filter(|&n| sender(n) != "eve").map(|n| n.to_string()).collect();
            assert_eq!(admin.texts(&id(n)).await, expected);
        }
    }
}

async fn the_policy_limits_mentions_of_everybody(nodes: &Nodes) {
    let (ann, bob) = (nodes.user("ann"), nodes.user("bob"));
    ann.ok("Conversations/Create", json!({ "conversation": "hall", "kind": GROUP, "participants": ["bob"] })).await;
    let entities = json!([{ "kind": "ENTITY_KIND_MENTION_ALL", "length": 4 }]);
    let mention = |id: &str| json!({ "conversation": id, "text": "@all", "entities": entities });
    let keyed = json!({ "conversation": "hall", "text": "@all", "entities": entities, "clientId": "early" });
    let seq = bob.ok("Messages/Send", keyed.clone()).await["seq"].clone();
    nodes.set_policy(json!({ "mentionEverybody": "ROLE_ADMIN" })).await;
    for bob in nodes.everywhere(&bob) {
        bob.until("Messages/Send", mention("hall"), Some("MENTION_DENIED")).await;
        assert_eq!(bob.ok("Messages/Send", keyed.clone()).await["seq"], seq, "a retry keeps its result");
        let edit = json!({ "conversation": "hall", "seq": seq, "text": "@all", "entities": entities });
        assert_eq!(bob.refusal("Messages/Edit", edit).await, "MENTION_DENIED");
        let at_ms = stentor_transport::Host::real().wall_ms() + 3_600_000;
        let later = json!({ "message": mention("hall"), "atMs": at_ms });
        assert_eq!(bob.refusal("Messages/Schedule", later).await, "MENTION_DENIED");
    }
    let device = nodes.cluster.client("bob", "desk").connect().await.unwrap();
    let mut all = stentor_client::TextEntity::default();
    (all.kind, all.length) = (stentor_client::EntityKind::MentionAll.into(), 4);
    let (hall, options) =
        (ConversationId::new("hall").unwrap(), SendOptions { entities: vec![all], ..Default::default() });
    assert_eq!(refused(device.send_with(&hall, Message::text("@all"), options).await).unwrap_err(), "MENTION_DENIED");
    device.send(&hall, Message::text("the next send number works")).await.unwrap();
    ann.ok("Messages/Send", mention("hall")).await;
    nodes.admin().ok("Messages/Send", mention("hall")).await;
    bob.ok("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": ["ann"] })).await;
    bob.ok("Messages/Send", mention("direct/ann/bob")).await;
}

async fn the_policy_limits_creation(nodes: &Nodes) {
    let (ann, create) = (nodes.user("ann"), "Conversations/Create");
    let channel = json!({ "kind": "CONVERSATION_KIND_CHANNEL" });
    let direct = |other: &str| json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": [other] });
    // Released programs may choose ids that look like assigned ones.
    ann.ok(create, json!({ "kind": GROUP, "conversation": format!("c-{:032x}", 7) })).await;
    nodes
        .set_policy(json!({ "backendCreatesChannels": true, "backendCreatesDirect": true, "backendChoosesIds": true }))
        .await;
    ann.until(create, channel.clone(), Some("ADMIN_ONLY")).await;
    assert_eq!(nodes.admin().as_user("ann").refusal(create, channel.clone()).await, "ADMIN_ONLY");
    assert_eq!(ann.refusal(create, json!({ "kind": GROUP, "conversation": "mine" })).await, "ADMIN_ONLY");
    assert_eq!(ann.refusal(create, direct("zoe")).await, "ADMIN_ONLY");
    assert_eq!(ann.ok(create, direct("bob")).await["repeat"], true);
    ann.ok(create, json!({ "kind": GROUP })).await;
    nodes.admin().ok(create, channel.clone()).await;
    nodes.set_policy(json!({ "backendCreatesGroups": true })).await;
    ann.until(create, json!({ "kind": GROUP }), Some("ADMIN_ONLY")).await;
    ann.ok(create, channel).await;
}
