//! What a search returns: access, edits and deletions, filters and pages.

use std::fs;

use serde_json::{Value, json};

use super::{Setup, texts};

/// Neither hits nor a cursor tell of messages from before a stay, or from between two stays.
pub(super) async fn late_joiners(setup: &Setup) {
    let change = async |call: &str| setup.call("ann", call, "late", json!({ "user": "cy" })).await;
    setup.group("late", &[]).await;
    setup.say_all("late", (0..30).map(|_| "merger".to_owned())).await;
    change("Conversations/AddParticipant").await;
    setup.say("ann", "late", "merger of the first stay").await;
    change("Conversations/RemoveParticipant").await;
    setup.say_all("late", (0..30).map(|_| "merger".to_owned())).await;
    change("Conversations/AddParticipant").await;
    setup.say("ann", "late", "merger of the second stay").await;
    setup.until_found("ann", "merger", 62).await;
    setup.until_found("cy", "merger", 2).await;
    for newest_first in [false, true] {
        let request =
            |after: &Value| json!({ "query": "merger", "limit": 1, "newestFirst": newest_first, "after": after });
        let first = setup.search("cy", request(&json!(""))).await.unwrap();
        let second = setup.search("cy", request(&first["next"])).await.unwrap();
        let mut both = [texts(&first), texts(&second)].concat();
        both.sort();
        assert_eq!(both, ["merger of the first stay", "merger of the second stay"]);
        assert!(second["next"].is_null(), "{second}");
        assert_eq!(setup.search("ann", request(&first["next"])).await, Err("MALFORMED".to_owned()), "another's cursor");
    }
    change("Conversations/RemoveParticipant").await;
    assert_eq!(setup.search("cy", json!({ "query": "merger" })).await, Ok(json!({})));
}

/// A public conversation is searched for those who name it, from when it became public, until they are banned.
pub(super) async fn outsiders(setup: &Setup) {
    setup.group("plaza", &["eve"]).await;
    setup.say("ann", "plaza", "fountain plans").await;
    let named = json!({ "query": "fountain", "conversation": "plaza" });
    assert_eq!(setup.search("dan", named.clone()).await, Err("NOT_A_PARTICIPANT".to_owned()));
    setup.call("ann", "Conversations/SetPermissions", "plaza", json!({ "permissions": { "public": true } })).await;
    setup.say("ann", "plaza", "fountain opens").await;
    setup.until_found("admin", "fountain", 2).await;
    assert_eq!(texts(&setup.search("dan", named.clone()).await.unwrap()), ["fountain opens"]);
    assert!(setup.found("dan", "fountain").await.is_empty());
    setup.until_found("eve", "fountain", 2).await;
    for user in ["dan", "eve"] {
        let ban = json!({ "user": user, "restriction": "RESTRICTION_BAN" });
        setup.call("ann", "Conversations/Restrict", "plaza", ban).await;
        assert_eq!(setup.search(user, named.clone()).await, Err("BANNED".to_owned()));
        assert!(setup.found(user, "fountain").await.is_empty());
    }
}

/// What a user has cleared or deleted for themselves stays for the others. A hold shows no deleted message.
pub(super) async fn own_deletions(setup: &Setup) {
    setup.group("own", &["fay"]).await;
    setup.say("ann", "own", "violin 1").await;
    setup.call("fay", "Conversations/Clear", "own", json!({})).await;
    let seqs = setup.say_all("own", (2..5).map(|n| format!("violin {n}"))).await;
    setup.call("fay", "Messages/DeleteForMe", "own", json!({ "seq": seqs[1] })).await;
    setup.until_found("ann", "violin", 4).await;
    assert_eq!(setup.found("fay", "violin").await, ["violin 2", "violin 4"]);
    setup.call("admin", "Admin/Hold", "own", json!({})).await;
    setup.call("ann", "Messages/Delete", "own", json!({ "seq": seqs[0] })).await;
    assert_eq!(setup.found("admin", "violin").await, ["violin 1", "violin 3", "violin 4"]);
}

/// What is indexed, and the filters.
pub(super) async fn contents(setup: &Setup) {
    setup.group("kinds", &["gus"]).await;
    let send = async |request: Value| setup.call("ann", "Messages/Send", "kinds", request).await;
    send(json!({ "text": "zebra vanishes", "vanishAfterMs": 3_600_000 })).await;
    send(json!({ "text": "zebra sealed", "contentType": "application/octet-stream" })).await;
    let poll = json!({ "question": "Which zebra?", "options": ["this"] }).to_string();
    send(json!({ "text": poll, "contentType": "application/vnd.stentor.poll+json" })).await;
    send(json!({ "text": "feeds the zebra", "kind": "EVENT_KIND_ACTION" })).await;
    let path = setup.cluster.dir.join("Zebra-stripes.txt");
    fs::write(&path, "giraffe").unwrap();
    setup.cluster.run(&["send", "kinds", "a caption", "--file", path.to_str().unwrap()], b"").well();
    setup.say("gus", "kinds", "可以用微信支付 for the ZÉBRA").await;
    setup.until_found("gus", "zebra", 4).await;
    let find = async |mut request: Value| {
        (request["query"], request["newestFirst"]) = (json!("zebra"), json!(true));
        setup.search("gus", request).await.unwrap()
    };
    let all = find(json!({})).await;
    assert_eq!(texts(&all), ["可以用微信支付 for the ZÉBRA", "a caption", "feeds the zebra", "Which zebra?"]);
    assert_eq!(all["hits"][0]["highlights"], json!([{ "start": 30, "length": 6 }]));
    let file = &all["hits"][1];
    assert_eq!((&file["label"], &file["labelHighlights"]), (&json!("Zebra-stripes.txt"), &json!([{ "length": 5 }])));
    let history = setup.call("gus", "Messages/History", "kinds", json!({ "seqs": [file["event"]["seq"]] })).await;
    assert_eq!(file["event"], history["events"][0]);
    assert_eq!(texts(&find(json!({ "hasFile": true })).await), ["a caption"]);
    assert_eq!(texts(&find(json!({ "sender": "gus" })).await), texts(&all)[..1]);
    assert_eq!(texts(&find(json!({ "fromMs": file["event"]["timeMs"] })).await), texts(&all)[..2]);
    assert_eq!(texts(&find(json!({ "beforeMs": file["event"]["timeMs"] })).await), texts(&all)[2..]);
    assert_eq!(setup.found("gus", "支付").await, texts(&all)[..1]);
    for query in ["\"", "* - ( AND", "a:b^2~ [\\", "\0\u{202e}", &"long ".repeat(9_000)] {
        assert_eq!(setup.search("gus", json!({ "query": query })).await, Ok(json!({})), "{query:.20}");
    }
}

/// Hits that the index has not lost yet are dropped, and the page is filled from later ones.
pub(super) async fn stale_hits(setup: &Setup) {
    setup.group("stale", &["hal"]).await;
    let mut seqs = setup.say_all("stale", (0..90).map(|n| format!("quartz {n}"))).await;
    setup.until_found("hal", "quartz", 90).await;
    let (before, admin) = (setup.metric("dropped_hits_total"), setup.way("admin"));
    // The index commits at intervals, so one of a few rounds meets it before it knows.
    for round in 0..6 {
        let deleted: Vec<Value> =
            seqs.drain(seqs.len() - 12..).map(|seq| json!({ "conversation": "stale", "seq": seq })).collect();
        admin.call("Messages/DeleteBatch", &json!({ "messages": deleted })).await.unwrap();
        setup.call("ann", "Messages/Edit", "stale", json!({ "seq": seqs.pop(), "text": "granite" })).await;
        let page = setup.search("hal", json!({ "query": "quartz", "limit": 5, "newestFirst": true })).await.unwrap();
        let newest: Vec<String> = (seqs.len() - 5..seqs.len()).rev().map(|n| format!("quartz {n}")).collect();
        assert_eq!(texts(&page), newest, "round {round}");
    }
    assert!(setup.metric("dropped_hits_total") > before);
    let edited = setup.until_found("hal", "granite", 6).await;
    assert_eq!(edited["hits"][0]["event"]["sender"], "ann");
    assert!(edited["hits"][0]["event"]["editedSeq"].is_string(), "{edited}");
}

/// `stentor search` prints what `history` prints, through as many pages as it takes.
pub(super) fn commands(setup: &Setup) {
    let mut found = setup.run("search --conversation old --newest-first --limit 500 --json").well().rows();
    found.reverse();
    assert_eq!(found, setup.run("history old --messages-only --json").well().rows());
    let found = setup.run("search zebra --sender gus --user gus").well().stdout;
    assert!(found.starts_with("kinds:\n") && found.ends_with("ZÉBRA\n"), "{found}");
    let refused = setup.run("search merger --conversation late --user bob --json");
    assert_eq!((refused.code, &refused.error()["reason"]), (3, &json!("NOT_A_PARTICIPANT")));
}
