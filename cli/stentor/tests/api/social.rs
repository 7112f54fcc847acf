//! Blocks, contacts, invitations, message requests and reserved profile fields on one real cluster, whose policy changes
//! from part to part.

use std::time::{Duration, Instant};

use serde_json::{Value, json};
use stentor_client::{ConversationId, Incoming};
use stentor_proto::v1::{SubscribeRequest, messages_client::MessagesClient};
use stentor_transport::grpc::Channel;

use super::ways::Way;
use crate::support::{DEADLINE, processes::Processes, until, with_token};

const GROUP: &str = "CONVERSATION_KIND_GROUP";

struct App {
    cluster: Processes,
    channel: Channel,
}

/// The value of one field in each entry of a list.
fn column<'v>(list: &'v Value, field: &str) -> Vec<&'v str> {
    list.as_array().into_iter().flatten().map(|entry| entry[field].as_str().unwrap_or_default()).collect()
}

impl App {
    async fn try_call(&self, user: &str, call: &str, request: Value) -> Result<Value, String> {
        let token = if user == "admin" { self.cluster.admin_token() } else { self.cluster.token(user, "phone") };
        Way::Http(self.channel.clone(), token).call(call, &request).await
    }

    async fn call(&self, user: &str, call: &str, request: Value) -> Value {
        let what = format!("{call} {request} by {user}");
        self.try_call(user, call, request).await.unwrap_or_else(|reason| panic!("{what}: {reason}"))
    }

    async fn refusal(&self, user: &str, call: &str, request: Value) -> String {
        self.try_call(user, call, request).await.unwrap_err()
    }

    /// Sets the policy, with a reserved field by which the gateway shows that it follows it.
    async fn set_policy(&self, name: &str, mut policy: Value) {
        policy["backendWrittenFields"] = json!([name, "@name"]);
        self.call("admin", "Admin/SetAppConfig", json!({ "config": { "policy": policy } })).await;
        let probe = json!({ "profile": { "fields": { name: "x" } } });
        until("the policy", async || self.try_call("probe", "Users/UpdateProfile", probe.clone()).await.is_err()).await;
    }

    async fn create(&self, user: &str, id: &str, participants: &[&str]) -> Value {
        let request = json!({ "conversation": id, "kind": GROUP, "participants": participants, "clientId": id });
        self.call(user, "Conversations/Create", request).await
    }

    async fn direct(&self, user: &str, other: &str) -> Result<Value, String> {
        let request = json!({ "kind": "CONVERSATION_KIND_DIRECT", "participants": [other] });
        self.try_call(user, "Conversations/Create", request).await
    }

    /// Waits until a list has exactly these entries.
    async fn lists(&self, user: &str, (call, request): (&str, Value), field: &str, wanted: &[&str]) {
        let listed = async || {
            let page = self.call(user, call, request.clone()).await;
            column(page.as_object().unwrap().values().find(|it| it.is_array()).unwrap_or(&Value::Null), field) == wanted
        };
        until(&format!("{call} of {user} has {wanted:?}"), listed).await;
    }

    async fn has_contacts(&self, user: &str, wanted: &[&str]) {
        self.lists(user, ("Users/ListContacts", json!({})), "user", wanted).await;
    }

    async fn has_invitations(&self, user: &str, wanted: &[&str]) {
        self.lists(user, ("Users/ListInvitations", json!({})), "conversation", wanted).await;
    }

    async fn has_listed(&self, user: &str, request: bool, wanted: &[&str]) {
        let filter = if request { json!({ "request": true }) } else { json!({}) };
        self.lists(user, ("Conversations/List", filter), "conversation", wanted).await;
    }

    async fn befriend(&self, user: &str, other: &str) {
        self.call("admin", "Users/RequestContact", json!({ "owner": user, "user": other, "accepted": true })).await;
        let is_contact = async || {
            let page = self.call(user, "Users/ListContacts", json!({ "state": "CONTACT_STATE_CONTACT" })).await;
            column(&page["contacts"], "user").contains(&other)
        };
        until("the contact", is_contact).await;
    }

    async fn erase(&self, user: &str) {
        let mut after = json!("");
        while !after.is_null() {
            after = self.call("admin", "Admin/EraseUser", json!({ "user": user, "after": after })).await["next"].take();
        }
    }

    fn command(&self, user: &str, args: &[&str]) -> Vec<Value> {
        self.cluster.run(&[args, &["--user", user, "--json"]].concat(), b"").well().rows()
    }
}

async fn a_blocked_user_does_not_reach_the_blocker(app: &App) {
    app.create("bob", "shared", &["ann", "cid"]).await;
    app.befriend("ann", "bob").await;
    app.call("ann", "Users/Block", json!({ "user": "bob" })).await;
    let created = app.create("bob", "new", &["ann", "cid"]).await;
    assert_eq!((&created["leftOut"], &created["invited"]), (&json!(["ann"]), &Value::Null));
    let add = json!({ "conversation": "new", "user": "ann" });
    assert_eq!(app.refusal("bob", "Conversations/AddParticipant", add).await, "PERMISSION_DENIED");
    assert_eq!(app.refusal("ann", "Conversations/Show", json!({ "conversation": "new" })).await, "NOT_A_PARTICIPANT");
    app.has_contacts("bob", &[]).await;
    app.call("bob", "Users/RequestContact", json!({ "user": "ann" })).await;
    app.has_contacts("bob", &[]).await;
    app.has_contacts("ann", &[]).await;

    let entities = json!([{ "kind": "ENTITY_KIND_MENTION", "length": 3, "value": "ann" }]);
    let mention = json!({ "conversation": "shared", "text": "ann", "entities": entities });
    app.call("bob", "Messages/Send", mention.clone()).await;
    let of_cid = app.call("cid", "Messages/Send", mention).await["seq"].take();
    app.has_listed("ann", false, &["shared"]).await;
    let listed = app.call("ann", "Conversations/List", json!({})).await;
    assert_eq!(listed["conversations"][0]["mentions"], json!([of_cid]));
    let inbox = app.call("ann", "Conversations/Inbox", json!({})).await;
    assert_eq!(inbox["entries"][0]["conversation"]["mentions"], json!([of_cid]));
}

/// A session remembers that it may signal, and must not go on for long after a block.
async fn a_block_stops_signals_that_were_allowed(app: &App) {
    let id = ConversationId::new(app.direct("sam", "sue").await.unwrap()["conversation"].as_str().unwrap()).unwrap();
    let sam = app.cluster.client("sam", "desk").follow_all().connect().await.unwrap();
    let sue = app.cluster.client("sue", "desk").follow_all().connect().await.unwrap();
    let arrives = async || {
        sam.signal(&id, "application/x-typing", "").await.unwrap();
        let signal = async { while !matches!(sue.next().await.unwrap(), Incoming::Signal { .. }) {} };
        tokio::time::timeout(Duration::from_millis(500), signal).await.is_ok()
    };
    until("a signal", &arrives).await;
    app.call("sue", "Users/Block", json!({ "user": "sam" })).await;
    let blocked = Instant::now();
    until("the end of the signals", async || !arrives().await).await;
    assert!(blocked.elapsed() < Duration::from_secs(30), "a group's permission lasts for 60 s");
}

async fn devices_hear_of_contacts_and_an_erasure_ends_them(app: &App) {
    let request =
        with_token(SubscribeRequest { with_contacts: true, ..Default::default() }, &app.cluster.token("dan", "phone"));
    let mut stream = MessagesClient::new(app.channel.clone()).subscribe(request).await.unwrap().into_inner();
    let mut version = async || loop {
        let item = tokio::time::timeout(DEADLINE, stream.message()).await.unwrap().unwrap().unwrap();
        if let Some(changed) = item.contacts {
            break changed.contacts_version;
        }
    };
    assert_eq!(version().await, 0);
    app.command("zoe", &["contact", "request", "dan"]);
    assert!(version().await > 0);
    app.command("dan", &["contact", "accept", "zoe"]);
    assert_eq!(app.command("dan", &["contact", "list"])[0]["state"], "contact");
    app.call("fay", "Users/RequestContact", json!({ "user": "zoe" })).await;
    app.call("zoe", "Users/RequestContact", json!({ "user": "gus" })).await;
    app.has_contacts("zoe", &["dan", "fay", "gus"]).await;
    let page = app.call("zoe", "Users/ListContacts", json!({ "after": "dan", "limit": 1 })).await;
    assert_eq!((column(&page["contacts"], "user"), &page["next"]), (vec!["fay"], &json!("fay")));
    app.erase("zoe").await;
    for owner in ["zoe", "dan", "fay", "gus"] {
        assert_eq!(app.call("admin", "Users/ListContacts", json!({ "owner": owner })).await, json!({}), "{owner}");
    }
}

async fn only_contacts_are_reached(app: &App) {
    app.direct("hal", "old").await.unwrap();
    app.set_policy("one", json!({ "addUsers": "REACH_CONTACTS", "directMessages": "REACH_CONTACTS" })).await;
    app.befriend("hal", "ida").await;
    app.call("hal", "Users/RequestContact", json!({ "user": "joe" })).await;
    assert_eq!(app.create("hal", "friends", &["ida", "joe"]).await["leftOut"], json!(["joe"]));
    let add = json!({ "conversation": "friends", "user": "joe" });
    assert_eq!(app.refusal("hal", "Conversations/AddParticipant", add.clone()).await, "NOT_A_CONTACT");
    assert_eq!(app.direct("hal", "joe").await.unwrap_err(), "NOT_A_CONTACT");
    app.direct("hal", "old").await.unwrap();
    app.has_contacts("joe", &["hal"]).await;
    app.call("joe", "Users/AnswerContact", json!({ "user": "hal" })).await;
    app.direct("joe", "hal").await.unwrap();
    app.call("hal", "Conversations/AddParticipant", add).await;
    app.call("admin", "Conversations/AddParticipant", json!({ "conversation": "friends", "user": "kim" })).await;
}

async fn strangers_are_invited(app: &App) {
    let club = || json!({ "conversation": "club" });
    app.call("lea", "Users/Block", json!({ "user": "hal" })).await;
    for _ in ["the first attempt", "a retry"] {
        let created = app.create("hal", "club", &["ida", "lea", "max", "ned", "oli"]).await;
        assert_eq!(created["invited"], json!(["lea", "max", "ned", "oli"]));
    }
    app.call("hal", "Conversations/Update", json!({ "conversation": "club", "details": { "title": "Club" } })).await;
    app.has_invitations("max", &["club"]).await;
    let seen = app.command("max", &["invitation", "list"]).remove(0);
    assert_eq!([&seen["title"], &seen["inviter"]], ["Club", "hal"]);
    assert_eq!(app.refusal("max", "Messages/History", club()).await, "NOT_A_PARTICIPANT");
    assert_eq!(app.refusal("max", "Conversations/ListInvited", club()).await, "NOT_A_PARTICIPANT");
    assert_eq!(app.refusal("lea", "Conversations/AnswerInvitation", club()).await, "UNKNOWN_INVITATION");
    app.has_listed("max", false, &[]).await;
    app.command("max", &["invitation", "accept", "club"]);
    app.has_listed("max", false, &["club"]).await;
    app.has_invitations("max", &[]).await;

    app.has_invitations("ned", &["club"]).await;
    app.command("hal", &["invitation", "withdraw", "club", "ned"]);
    app.has_invitations("ned", &[]).await;
    app.erase("oli").await;
    app.lists("hal", ("Conversations/ListInvited", club()), "user", &[]).await;
    let added = app.call("hal", "Conversations/AddParticipant", json!({ "conversation": "club", "user": "ned" })).await;
    assert_eq!((&added["invited"], &added["seq"]), (&json!(true), &Value::Null));
    app.has_invitations("ned", &["club"]).await;
    app.create("ida", "gone", &["ned"]).await;
    app.has_invitations("ned", &["club", "gone"]).await;
    app.call("ida", "Conversations/Delete", json!({ "conversation": "gone" })).await;
    app.has_invitations("ned", &["club"]).await;
    let is_last_page = async || app.call("ned", "Users/ListInvitations", json!({ "limit": 1 })).await["next"].is_null();
    until("the deleted conversation leaves the index", is_last_page).await;
    app.call("ned", "Conversations/AnswerInvitation", json!({ "conversation": "gone", "decline": true })).await;
    app.erase("hal").await;
    app.has_invitations("ned", &[]).await;
    assert_eq!(app.refusal("ned", "Conversations/AnswerInvitation", club()).await, "UNKNOWN_INVITATION");
}

async fn a_stranger_sends_a_message_request(app: &App) {
    let (first, second) = ("direct/pam/rex", "direct/pam/roy");
    let _online = app.cluster.client("pam", "desk").connect().await.unwrap();
    let send = |id: &str| json!({ "conversation": id, "text": "hi" });
    let sees_pam = async |user: &str| {
        let seen = app.call(user, "Presence/Get", json!({ "users": ["pam"] })).await;
        seen["users"][0]["state"] != "PRESENCE_STATE_OFFLINE"
    };
    for user in ["rex", "roy"] {
        assert_eq!(app.direct(user, "pam").await.unwrap()["invited"], json!(["pam"]));
    }
    for _ in 0..3 {
        app.call("rex", "Messages/Send", send(first)).await;
    }
    assert_eq!(app.refusal("rex", "Messages/Send", send(first)).await, "MESSAGE_REQUEST_PENDING");
    app.has_listed("pam", true, &[first, second]).await;
    app.has_listed("pam", false, &[]).await;
    app.has_listed("rex", false, &[first]).await;
    assert_eq!(app.call("pam", "Conversations/Inbox", json!({})).await, json!({ "unread": { "requests": 2 } }));
    let requests = app.call("pam", "Conversations/Inbox", json!({ "requests": true })).await;
    assert_eq!(requests["entries"].as_array().map(Vec::len), Some(2));
    let typing = json!({ "conversation": second, "contentType": "application/x-typing" });
    assert_eq!(app.refusal("roy", "Messages/Signal", typing).await, "MESSAGE_REQUEST_PENDING");

    app.command("pam", &["request", "decline", second]);
    assert_eq!(app.command("pam", &["request", "list"]), [json!({ "conversation": first, "unread": 3 })]);
    app.call("pam", "Messages/Send", send(first)).await;
    app.call("rex", "Messages/Send", send(first)).await;
    app.has_listed("pam", false, &[first]).await;
    until("rex sees pam", async || sees_pam("rex").await).await;
    assert!(!sees_pam("roy").await);
    assert_eq!(app.direct("rex", "pam").await.unwrap()["invited"], Value::Null);
    app.command("pam", &["request", "accept", second]);
    app.has_listed("pam", false, &[first, second]).await;
    assert!(sees_pam("roy").await);

    app.direct("ron", "pam").await.unwrap();
    app.has_listed("pam", true, &["direct/pam/ron"]).await;
    app.call("pam", "Users/Block", json!({ "user": "ron" })).await;
    app.has_listed("pam", true, &[]).await;
}

async fn the_backend_keeps_its_profile_fields(app: &App) {
    let fields: serde_json::Map<_, _> = (0..64).map(|n| (n.to_string(), json!("x"))).collect();
    app.call("tom", "Users/UpdateProfile", json!({ "profile": { "fields": fields } })).await;
    let profile = json!({ "name": "Tom", "fields": { "two": "gold", "risk": "high" } });
    app.call("admin", "Users/UpdateProfile", json!({ "user": "tom", "profile": profile })).await;
    for change in [json!({ "name": "" }), json!({ "fields": { "two": "" } }), json!({ "fields": { "risk": "low" } })] {
        assert_eq!(app.refusal("tom", "Users/UpdateProfile", json!({ "profile": change })).await, "ADMIN_ONLY");
    }
    for (user, risk) in [("tom", Value::Null), ("ann", Value::Null), ("admin", json!("high"))] {
        let read = app.call(user, "Users/GetProfiles", json!({ "users": ["tom"] })).await;
        let fields = &read["profiles"][0]["profile"]["fields"];
        assert_eq!((&fields["two"], &fields["risk"]), (&json!("gold"), &risk), "{user}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_are_reached_only_as_blocks_and_the_policy_allow() {
    let cluster = Processes::up(1, 4);
    let app = App { channel: cluster.channel("gateway-1"), cluster };
    a_blocked_user_does_not_reach_the_blocker(&app).await;
    a_block_stops_signals_that_were_allowed(&app).await;
    devices_hear_of_contacts_and_an_erasure_ends_them(&app).await;
    only_contacts_are_reached(&app).await;
    let policy =
        json!({ "addUsers": "REACH_CONSENT", "directMessages": "REACH_CONSENT", "backendOnlyFields": ["risk"] });
    app.set_policy("two", policy).await;
    strangers_are_invited(&app).await;
    a_stranger_sends_a_message_request(&app).await;
    the_backend_keeps_its_profile_fields(&app).await;
}
