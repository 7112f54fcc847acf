//! Tests the reads whose cost follows what a screen shows: folded history, and conversations by their custom fields.

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use crate::{
    api::ways::Way,
    support::{list, number, processes::Processes, refused, until},
};

fn way(cluster: &Processes, token: String) -> Way {
    Way::Http(cluster.channel("gateway-1"), token)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folded_page_counts_messages_and_leaves_no_gap() {
    let cluster = Processes::up(1, 1);
    let ann = way(&cluster, cluster.token("ann", "phone"));
    let call = async |method, mut request: Value| {
        request["conversation"] = json!("tea");
        ann.call(method, &request).await
    };
    call("Conversations/Create", json!({ "kind": "CONVERSATION_KIND_GROUP" })).await.unwrap();
    for text in ["one", "two", "three"] {
        let seq = call("Messages/Send", json!({ "text": text })).await.unwrap()["seq"].clone();
        for n in 0..12 {
            call("Messages/Edit", json!({ "seq": seq, "text": format!("{text} {n}") })).await.unwrap();
        }
        call("Conversations/AddParticipant", json!({ "user": text })).await.unwrap();
        let reply = json!({ "text": "aside", "replyTo": seq, "fields": { "stentor.thread": "only" } });
        call("Messages/Send", reply).await.unwrap();
    }
    let shown = |page: &Value| {
        let line = |event: &Value| Some(event["text"].as_str().or(event["subject"].as_str())?.to_owned());
        list(&page["events"]).iter().filter_map(line).collect::<Vec<_>>()
    };
    let main = json!({ "folded": true, "withoutThreadReplies": true, "limit": 2 });
    let newest = call("Messages/History", main.clone()).await.unwrap();
    assert_eq!(shown(&newest), ["two 11", "two", "three 11", "three"]);
    let mut rest = main.clone();
    rest["beforeSeq"] = newest["olderSeq"].clone();
    let oldest = call("Messages/History", rest).await.unwrap();
    assert_eq!(shown(&oldest)[shown(&oldest).len() - 2..], ["one 11", "one"]);

    let mut next = 1;
    for event in list(&oldest["events"]).iter().chain(list(&newest["events"])) {
        let first = if event["hidden"].is_null() { &event["seq"] } else { &event["hidden"]["from"] };
        assert_eq!(number(first), next, "{oldest} {newest}");
        next = number(&event["seq"]) + 1;
    }
    assert_eq!(next, number(&newest["head"]) + 1);
    let forward = call("Messages/History", json!({ "folded": true, "afterSeq": 1, "limit": 3 })).await.unwrap();
    assert_eq!(shown(&forward), ["one 11", "one", "aside", "two 11"]);
    let only = json!({ "messagesOnly": true, "withoutThreadReplies": true });
    assert_eq!(shown(&call("Messages/History", only).await.unwrap()), ["one 11", "two 11", "three 11"]);
    for wrong in [json!({ "folded": true, "thread": 3 }), json!({ "withoutThreadReplies": true })] {
        assert_eq!(call("Messages/History", wrong).await, refused("MALFORMED"));
    }

    // A page takes several reads, and must reach its head also if events arrive between them.
    let edit = async |n: usize| {
        call("Messages/Edit", json!({ "seq": 2, "text": n.to_string() })).await.unwrap();
        let page = call("Messages/History", main.clone()).await.unwrap();
        assert_eq!(number(&list(&page["events"]).last().unwrap()["seq"]), number(&page["head"]), "{page}");
    };
    stream::iter(0..200).for_each_concurrent(8, edit).await;
}

/// The numbers of all tickets with these fields, read in small pages.
async fn tickets(admin: &Way, fields: Value) -> Result<Vec<usize>, String> {
    let (mut found, mut after) = (Vec::new(), json!(""));
    while !after.is_null() {
        let request = json!({ "fields": fields, "withFields": true, "limit": 70, "after": after });
        let page = admin.call("Admin/FindConversations", &request).await?;
        let number = |ticket: &Value| ticket["details"]["fields"]["no"].as_str().unwrap().parse::<usize>().unwrap();
        found.extend(list(&page["conversations"]).iter().map(number));
        after = page["next"].clone();
    }
    found.sort_unstable();
    Ok(found)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fields_find_their_conversations_through_changes_a_restart_a_split_and_a_restore() {
    const TICKETS: usize = 450;
    let cluster = Processes::up(1, 1);
    let admin = way(&cluster, cluster.admin_token());
    until("level 6", async || tickets(&admin, json!({ "status": "open" })).await.is_ok()).await;
    let call = async |method, no: usize, mut request: Value| {
        request["conversation"] = json!(format!("ticket-{no:03}"));
        admin.call(method, &request).await.unwrap();
    };
    let (status, team) = (|no| ["open", "open", "closed"][no % 3], |no| ["red", "blue"][no % 2]);
    let create = async |no: usize| {
        let fields = json!({ "no": no.to_string(), "status": status(no), "team": team(no) });
        let details = json!({ "fields": fields });
        let group = json!({ "kind": "CONVERSATION_KIND_GROUP", "participants": ["ann"], "details": details });
        call("Conversations/Create", no, group).await;
    };
    stream::iter(0..TICKETS).for_each_concurrent(16, create).await;
    let mut open_red: Vec<usize> = (0..TICKETS).filter(|&no| status(no) == "open" && team(no) == "red").collect();
    let filter = json!({ "status": "open", "team": "red" });
    assert_eq!(tickets(&admin, filter.clone()).await.unwrap(), open_red);
    assert_eq!(tickets(&admin, json!({ "status": "open", "no": "448" })).await.unwrap(), [448]);
    assert_eq!(tickets(&admin, json!({ "statu": "sopen" })).await.unwrap(), [0; 0]);

    for (step, closed, deleted) in [("cluster down", 0, 4), ("admin split 1", 6, 10), ("admin verify", 12, 16)] {
        call("Conversations/Update", closed, json!({ "details": { "fields": { "status": "closed" } } })).await;
        call("Conversations/Delete", deleted, json!({})).await;
        open_red.retain(|no| ![closed, deleted].contains(no));
        assert_eq!(tickets(&admin, filter.clone()).await.unwrap(), open_red);
        until(step, async || cluster.run_line(step).code == 0).await;
        cluster.run_line("cluster up").well();
        let admin = way(&cluster, cluster.admin_token());
        assert_eq!(tickets(&admin, filter.clone()).await.unwrap(), open_red, "after {step}");
        assert!(tickets(&admin, json!({ "status": "closed" })).await.unwrap().contains(&closed), "after {step}");
    }

    let ann = way(&cluster, cluster.token("ann", "phone"));
    for (with_fields, no) in [(false, Value::Null), (true, json!("1"))] {
        let request = json!({ "conversations": ["ticket-001"], "withFields": with_fields });
        let inbox = ann.call("Conversations/Inbox", &request).await.unwrap();
        assert_eq!(inbox["entries"][0]["conversation"]["details"]["fields"]["no"], no);
        let request = json!({ "after": "ticket-000", "limit": 1, "withFields": with_fields });
        let listed = ann.call("Conversations/List", &request).await.unwrap();
        assert_eq!(listed["conversations"][0]["details"]["fields"]["no"], no);
    }

    let (place, restored) = (cluster.dir.join("backup"), Processes::up(1, 1));
    cluster.run_line(&format!("admin backup create {}", place.display())).well();
    let admin = way(&restored, restored.admin_token());
    until("level 6", async || tickets(&admin, filter.clone()).await.is_ok()).await;
    restored.run_line(&format!("admin restore {}", place.display())).well();
    assert_eq!(tickets(&admin, filter).await.unwrap(), open_red, "after a restore");
}
