//! Visibility: hidden messages, the lists of admins, others' direct conversations, and the subscribers of a channel.

use serde_json::{Value, json};
use stentor_client::{About, ConversationId, From, Incoming};
use stentor_proto::v1::{Event, GetPresenceRequest, Relation, SubscribeRequest, presence_client::PresenceClient};

use super::{Live, Nodes, create, ok, until};
use crate::support::{DEADLINE, processes::Processes, with_token};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_reveals_what_the_caller_may_not_read() {
    let nodes = Nodes::new(Processes::up(1, 4));
    nodes.admin().until("Conversations/ListPublic", json!({}), None).await;
    let checks = async {
        Box::pin(changes_to_hidden_messages_are_hidden(&nodes)).await;
        Box::pin(a_thread_works_without_its_root(&nodes)).await;
        Box::pin(a_newcomer_has_no_old_mentions(&nodes)).await;
        Box::pin(the_inbox_shows_no_hidden_message(&nodes)).await;
        Box::pin(links_applicants_and_bans_are_for_admins(&nodes)).await;
        Box::pin(a_ban_reaches_a_backend_and_leaves_no_time_in_lists(&nodes)).await;
        Box::pin(a_direct_conversation_of_others_looks_absent(&nodes)).await;
        Box::pin(a_channel_conceals_its_subscribers(&nodes)).await;
        Box::pin(subscribers_are_concealed(&nodes)).await;
    };
    tokio::join!(checks, Box::pin(a_presence_watch_learns_of_a_newcomer(&nodes)));
}

fn relations(events: &[Event]) -> Vec<Relation> {
    events.iter().filter(|event| event.hidden.is_none()).map(Event::relation).collect()
}

async fn changes_to_hidden_messages_are_hidden(nodes: &Nodes) {
    let (ann, carol) = (nodes.user("ann"), nodes.user("carol"));
    create(&ann, "GROUP", "typo", &[]).await;
    let send = async |text: &str| ok(&ann, "Messages/Send", "typo", json!({ "text": text })).await["seq"].take();
    let change = async |call: &str| ok(&ann, call, "typo", json!({ "user": "carol" })).await;
    let before = send("secret").await;
    change("Conversations/AddParticipant").await;
    let seen = send("seen").await;
    change("Conversations/RemoveParticipant").await;
    let between = send("secret").await;
    change("Conversations/AddParticipant").await;
    let mut live = Live::of(&carol, "typo", false).await;
    let device = nodes.cluster.client("carol", "laptop").connect().await.unwrap();
    device.subscribe(&ConversationId::new("typo").unwrap(), From::Cursor).await.unwrap();
    for (seq, text) in [(&before, "secret!"), (&between, "secret!"), (&seen, "seen!")] {
        ok(&ann, "Messages/Edit", "typo", json!({ "seq": seq, "text": text })).await;
        ok(&ann, "Messages/React", "typo", json!({ "seq": seq, "reaction": text })).await;
        ok(&ann, "Messages/Pin", "typo", json!({ "seq": seq })).await;
    }
    send("end").await;
    assert_eq!(relations(&live.before("end").await), [Relation::Edit, Relation::ReactionAdded, Relation::Pinned]);
    let history = ok(&carol, "Messages/History", "typo", json!({})).await.to_string();
    assert!(!history.contains("secret") && history.contains("seen!"), "{history}");
    let mut changes = Vec::new();
    loop {
        match tokio::time::timeout(DEADLINE, device.next()).await.unwrap().unwrap() {
            Incoming::Event { event, .. } if event.body == "end" => break,
            Incoming::Event { event, .. } => changes.extend(event.about),
            _ => {}
        }
    }
    assert!(matches!(changes[..], [About::Edit(_), About::Reaction(..), About::Pin(_)]), "{changes:?}");
}

async fn a_thread_works_without_its_root(nodes: &Nodes) {
    let (ann, bob) = (nodes.user("ann"), nodes.user("bob"));
    create(&ann, "GROUP", "thread", &[]).await;
    ann.send("thread", "root").await;
    ok(&ann, "Messages/Send", "thread", json!({ "text": "early", "replyTo": 2 })).await;
    ok(&ann, "Conversations/AddParticipant", "thread", json!({ "user": "bob" })).await;
    let thread = json!({ "conversation": "thread", "thread": 2 });
    assert_eq!(bob.refusal("Messages/History", thread.clone()).await, "UNKNOWN_EVENT", "he sees no reply");
    ok(&ann, "Messages/Send", "thread", json!({ "text": "late", "replyTo": 2 })).await;
    ok(&bob, "Messages/ReadThread", "thread", json!({ "seq": 2 })).await;
    ok(&bob, "Messages/Send", "thread", json!({ "text": "own", "replyTo": 2 })).await;
    let page = bob.ok("Messages/History", thread).await;
    let texts: Vec<_> = page["events"].as_array().unwrap().iter().map(|event| &event["text"]).collect();
    assert_eq!(texts, ["late", "own"]);
}

async fn a_newcomer_has_no_old_mentions(nodes: &Nodes) {
    let (ann, dora) = (nodes.user("ann"), nodes.user("dora"));
    ok(&ann, "Conversations/Create", "all", json!({ "kind": "CONVERSATION_KIND_GROUP", "historyFull": true })).await;
    let mention = json!({ "text": "@all", "entities": [{ "kind": "ENTITY_KIND_MENTION_ALL", "length": 4 }] });
    ok(&ann, "Messages/Send", "all", mention.clone()).await;
    ok(&ann, "Conversations/AddParticipant", "all", json!({ "user": "dora" })).await;
    ok(&ann, "Messages/Send", "all", mention).await;
    until(&dora, "Conversations/List", json!({}), |list| list["conversations"][0]["mentions"] == json!(["4"])).await;
}

async fn the_inbox_shows_no_hidden_message(nodes: &Nodes) {
    let (ann, ida) = (nodes.user("ann"), nodes.user("ida"));
    create(&ann, "GROUP", "attic", &[]).await;
    ann.send("attic", "secret").await;
    ok(&ann, "Conversations/AddParticipant", "attic", json!({ "user": "ida" })).await;
    ok(&ann, "Messages/Edit", "attic", json!({ "seq": 2, "text": "secret!" })).await;
    until(&ida, "Conversations/Inbox", json!({}), |inbox| !inbox["entries"][0].is_null()).await;
    let inbox = ida.ok("Conversations/Inbox", json!({})).await;
    let entry = &inbox["entries"][0];
    assert!(entry["lastMessage"].is_null() && entry["conversation"]["unread"].is_null(), "{inbox}");
}

async fn links_applicants_and_bans_are_for_admins(nodes: &Nodes) {
    let (ann, bob) = (nodes.user("ann"), nodes.user("bob"));
    create(&ann, "GROUP", "club", &["bob"]).await;
    let mut live = Live::of(&bob, "club", false).await;
    let mut round = async |applicant: &str, banned: &str| {
        let link = ok(&ann, "Conversations/CreateLink", "club", json!({ "approval": true })).await;
        nodes.user(applicant).ok("Conversations/Join", json!({ "token": link["token"] })).await;
        ok(&ann, "Conversations/Restrict", "club", json!({ "user": banned, "restriction": "RESTRICTION_BAN" })).await;
        ann.send("club", "end").await;
        relations(&live.before("end").await)
    };
    assert_eq!(round("dave", "mallory").await, []);
    let history = ok(&bob, "Messages/History", "club", json!({})).await.to_string();
    assert!(!history.contains("dave") && !history.contains("mallory") && !history.contains("LINK"), "{history}");
    ok(&ann, "Conversations/SetPermissions", "club", json!({ "permissions": { "invite": "ROLE_WRITER" } })).await;
    assert_eq!(round("erin", "oscar").await, [Relation::Permissions, Relation::Link, Relation::AskedToJoin]);
    let add = json!({ "conversation": "club", "user": "oscar" });
    assert_eq!(bob.refusal("Conversations/AddParticipant", add.clone()).await, "PERMISSION_DENIED");
    assert_eq!(ann.refusal("Conversations/AddParticipant", add).await, "BANNED");
    ok(&ann, "Conversations/ChangeRole", "club", json!({ "user": "bob", "role": "ROLE_ADMIN" })).await;
    assert_eq!(round("fred", "trudy").await[1..], [Relation::Link, Relation::AskedToJoin, Relation::Restricted]);
}

async fn a_ban_reaches_a_backend_and_leaves_no_time_in_lists(nodes: &Nodes) {
    let (ann, una, backend) = (nodes.user("ann"), nodes.user("una"), nodes.admin());
    let created = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["ann", "una"] });
    ok(&backend, "Conversations/Create", "desk", created).await;
    let history = ok(&backend, "Messages/History", "desk", json!({})).await;
    let name = &history["events"][0]["sender"];
    ok(&backend, "Conversations/ChangeRole", "desk", json!({ "user": "ann", "role": "ROLE_OWNER" })).await;
    ok(&ann, "Conversations/ChangeRole", "desk", json!({ "user": name, "role": "ROLE_WRITER" })).await;
    let mut live = Live::of(&backend, "desk", false).await;
    until(&una, "Conversations/List", json!({}), |list| !list["conversations"][0].is_null()).await;
    let newest_ms = async || una.ok("Conversations/List", json!({})).await["conversations"][0]["newestMs"].take();
    let before = newest_ms().await;
    ok(&ann, "Conversations/Restrict", "desk", json!({ "user": "mallory", "restriction": "RESTRICTION_BAN" })).await;
    assert!(before.is_string() && newest_ms().await == before);
    ok(&ann, "Conversations/SetPermissions", "desk", json!({ "permissions": { "invite": "ROLE_OWNER" } })).await;
    ok(&ann, "Conversations/CreateLink", "desk", json!({})).await;
    ann.send("desk", "end").await;
    assert_eq!(relations(&live.before("end").await), [Relation::Restricted, Relation::Permissions, Relation::Link]);
    let asked = SubscribeRequest { conversation: "desk".into(), ..SubscribeRequest::default() };
    let caught_up = relations(&Live::start(&backend, asked).await.before("end").await);
    assert!(caught_up.ends_with(&[Relation::Restricted, Relation::Permissions, Relation::Link]), "{caught_up:?}");
}

async fn a_direct_conversation_of_others_looks_absent(nodes: &Nodes) {
    let (ann, dave) = (nodes.user("ann"), nodes.user("dave"));
    create(&ann, "DIRECT", "", &["bob"]).await;
    ann.send("direct/ann/bob", "hello").await;
    create(&dave, "GROUP", "of-dave", &[]).await;
    let (id, seq) = (json!({ "conversation": "$" }), json!({ "conversation": "$", "seq": 3 }));
    let user = json!({ "conversation": "$", "user": "bob" });
    let mut calls: Vec<(String, Value)> = Vec::new();
    for (service, methods, request) in [
        ("Conversations", "Show ListParticipants ListBans ListMutes ListLinks ListApplicants Explain CreateLink", &id),
        ("Conversations", "Clear Delete ListInvited AnswerInvitation AnswerMessageRequest", &id),
        ("Conversations", "AnswerInvitation AnswerMessageRequest", &json!({ "conversation": "$", "decline": true })),
        ("Conversations", "AddParticipant RemoveParticipant AnswerApplicant Explain WithdrawInvitation", &user),
        ("Conversations", "Create", &json!({ "conversation": "$", "kind": 1, "participants": ["ann"] })),
        ("Conversations", "Create", &json!({ "conversation": "$", "kind": 2 })),
        ("Conversations", "Update", &json!({ "conversation": "$", "details": { "title": "x" } })),
        ("Conversations", "Update", &json!({ "conversation": "of-dave", "details": { "openTo": "$" } })),
        ("Conversations", "Restrict", &json!({ "conversation": "$", "user": "bob", "restriction": 1 })),
        ("Conversations", "SetPermissions", &json!({ "conversation": "$", "permissions": { "send": 1 } })),
        ("Conversations", "Join", &json!({ "conversation": "$", "space": "of-dave" })),
        ("Conversations", "Join", &json!({ "conversation": "of-dave", "space": "$" })),
        ("Messages", "History ListScheduled GetSendState CountReceipts ListPins", &id),
        ("Messages", "Delete DeleteForMe Pin Vote EndPoll ListReactions ReadThread", &seq),
        ("Messages", "React", &json!({ "conversation": "$", "seq": 3, "reaction": "x" })),
        ("Messages", "Edit", &json!({ "conversation": "$", "seq": 3, "text": "x" })),
        ("Messages", "Send", &json!({ "conversation": "$", "text": "x", "sendNo": 1 })),
        ("Messages", "Unschedule", &json!({ "conversation": "$", "atMs": 1, "id": 1 })),
        ("Users", "SetView", &json!({ "conversation": "$", "archived": true })),
        ("Users", "MoveCursors", &json!({ "read": [{ "conversation": "$", "seq": 1 }] })),
        ("Presence", "Get", &json!({ "conversations": ["$"] })),
    ] {
        calls.extend(methods.split(' ').map(|method| (format!("{service}/{method}"), request.clone())));
    }
    for (call, request) in calls {
        let mut answers = Vec::new();
        for id in ["direct/ann/bob", "direct/ann/zoe"] {
            let request = serde_json::from_str(&request.to_string().replace('$', id)).unwrap();
            answers.push(format!("{:?}", dave.call(&call, request).await).replace(id, "$"));
        }
        assert_eq!(answers[0], answers[1], "{call} {request}");
    }
    let device = nodes.cluster.client("dave", "laptop").connect().await.unwrap();
    device.subscribe(&ConversationId::new("direct/ann/bob").unwrap(), From::Cursor).await.unwrap();
    loop {
        if let Incoming::Ended { refusal, .. } = tokio::time::timeout(DEADLINE, device.next()).await.unwrap().unwrap() {
            break assert_eq!(refusal.reason, "UNKNOWN_CONVERSATION");
        }
    }
}

async fn a_channel_conceals_its_subscribers(nodes: &Nodes) {
    let (ann, bob, carol) = (nodes.user("ann"), nodes.user("bob"), nodes.user("carol"));
    let request = |kind: &str| json!({ "conversation": "diary", "kind": kind, "participants": ["bob", "carol"], "concealSubscribers": true });
    assert_eq!(ann.refusal("Conversations/Create", request("CONVERSATION_KIND_GROUP")).await, "BAD_KIND");
    ann.ok("Conversations/Create", request("CONVERSATION_KIND_CHANNEL")).await;
    ann.send("diary", "today").await;
    let (id, denied) = (json!({ "conversation": "diary" }), Some("PERMISSION_DENIED"));
    bob.until("Conversations/ListParticipants", id.clone(), denied).await;
    let mut live = Live::of(&bob, "diary", false).await;
    ok(&carol, "Messages/React", "diary", json!({ "seq": 4, "reaction": "+" })).await;
    assert_eq!(bob.refusal("Presence/Get", json!({ "conversations": ["diary"] })).await, "PERMISSION_DENIED");
    let reactions = json!({ "conversation": "diary", "seq": 4 });
    assert_eq!(bob.refusal("Messages/ListReactions", reactions).await, "PERMISSION_DENIED");
    for call in ["Conversations/RemoveParticipant", "Conversations/AddParticipant"] {
        let of = |user: &str| bob.call(call, json!({ "conversation": "diary", "user": user }));
        assert_eq!(format!("{:?}", of("carol").await), format!("{:?}", of("nobody").await), "{call}");
    }
    assert_eq!(ann.ok("Conversations/ListParticipants", id).await["participants"][2]["user"], "carol");
    ok(&carol, "Conversations/RemoveParticipant", "diary", json!({ "user": "carol" })).await;
    ann.send("diary", "end").await;
    let got = format!("{:?} {}", live.before("end").await, ok(&bob, "Messages/History", "diary", json!({})).await);
    assert!(!got.contains("carol"), "{got}");
}

async fn subscribers_are_concealed(nodes: &Nodes) {
    let (ann, bob, carol) = (nodes.user("ann"), nodes.user("bob"), nodes.user("carol"));
    create(&ann, "CHANNEL", "news", &["bob", "carol"]).await;
    ann.send("news", "headline").await;
    nodes.set_policy(json!({ "listSubscribers": "ROLE_ADMIN" })).await;
    let (id, denied) = (json!({ "conversation": "news" }), Some("PERMISSION_DENIED"));
    bob.until("Conversations/ListParticipants", id.clone(), denied).await;
    // The gateway answers this one from its own copy of the policy.
    bob.until("Conversations/RemoveParticipant", json!({ "conversation": "news", "user": "nobody" }), denied).await;
    for (call, request) in [
        ("Conversations/RemoveParticipant", json!({ "conversation": "news", "user": "carol" })),
        ("Messages/ListReactions", json!({ "conversation": "news", "seq": 4 })),
        ("Presence/Get", json!({ "conversations": ["news"], "users": ["carol"] })),
    ] {
        assert_eq!(bob.refusal(call, request).await, "PERMISSION_DENIED", "{call}");
    }
    assert_eq!(ann.ok("Conversations/ListParticipants", id).await["participants"][2]["user"], "carol");
    let (mut of_reader, mut of_owner) = (Live::of(&bob, "news", false).await, Live::of(&ann, "news", false).await);
    let device = nodes.cluster.client("bob", "laptop").connect().await.unwrap();
    device.subscribe(&ConversationId::new("news").unwrap(), From::Cursor).await.unwrap();
    ok(&carol, "Messages/React", "news", json!({ "seq": 4, "reaction": "+" })).await;
    carol.ok("Users/MoveCursors", json!({ "read": [{ "conversation": "news", "seq": 5 }] })).await;
    let receipts = json!({ "conversation": "news", "seqs": [5] });
    until(&bob, "Messages/CountReceipts", receipts, |counted| counted["counts"][0]["read"] == 1).await;
    ok(&carol, "Conversations/RemoveParticipant", "news", json!({ "user": "carol" })).await;
    ann.send("news", "end").await;
    let (seen, all) = (of_reader.before("end").await, of_owner.before("end").await);
    assert_eq!(relations(&seen), [Relation::ReactionAdded], "the reaction counts, without its sender");
    assert_eq!(all.iter().filter(|event| event.sender == "carol").count(), 2);
    let mut got = format!("{seen:?} {}", ok(&bob, "Messages/History", "news", json!({})).await);
    loop {
        match tokio::time::timeout(DEADLINE, device.next()).await.unwrap().unwrap() {
            Incoming::Event { conversation, event } if conversation.as_str() == "news" && event.body == "end" => break,
            other if format!("{other:?}").contains("news") => got += &format!("{other:?}"),
            _ => {}
        }
    }
    assert!(!got.contains("carol"), "{got}");
}

async fn a_presence_watch_learns_of_a_newcomer(nodes: &Nodes) {
    let host = nodes.user("host");
    create(&host, "GROUP", "party", &[]).await;
    let request = with_token(GetPresenceRequest { conversations: vec!["party".into()], ..Default::default() }, &host.1);
    let mut watch = PresenceClient::new(host.0.clone()).watch(request).await.unwrap().into_inner();
    assert_eq!(watch.message().await.unwrap().unwrap().users.len(), 1);
    ok(&host, "Conversations/AddParticipant", "party", json!({ "user": "newcomer" })).await;
    // Half of the minute after which a watch looks again in any case.
    let next = tokio::time::timeout(std::time::Duration::from_secs(30), watch.message()).await;
    assert_eq!(next.unwrap().unwrap().unwrap().users[0].user, "newcomer");
}
