//! Tests of the cache and its file, without a session.

use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use stentor_proto::v1::{self, event::Content};

use super::{
    db::{Db, Sql, Tx},
    events::{Log, Scope},
    folded::{self, Ranges},
    inbox, keeper,
};
use crate::{About, Item, StoreError, calls::conversations::verify, cases, rpc::default};

/// Runs a test on the conversation "c" of a new store, at 2 s after 1970.
async fn with_log(test: impl FnOnce(&Log<'_>) -> Sql<()> + Send + 'static) {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("store")).await.unwrap();
    db.run(|tx| test(&Log::new(tx, &scope(2_000), "c"))).await.unwrap();
    db.close().await;
}

fn scope(now_ms: u64) -> Scope {
    Scope { app: "a".into(), user: "ann".into(), now_ms }
}

fn message(seq: u64, text: &str) -> Value {
    json!({ "seq": seq, "kind": "EVENT_KIND_MESSAGE", "sender": "bob", "text": text, "stampMs": seq })
}

fn about(seq: u64, relation: &str, of: u64, text: &str) -> Value {
    let relation = format!("RELATION_{relation}");
    json!({ "seq": seq, "relation": relation, "aboutSeq": of, "sender": "bob", "text": text, "reaction": "+" })
}

fn stream(log: &Log<'_>, events: &[Value]) -> Sql<()> {
    log.save_stream(&events.iter().map(cases::item).collect::<Vec<_>>())
}

/// The items of a page, without the events that only change others, and whether there are more.
fn read(log: &Log<'_>, request: v1::HistoryRequest) -> Option<(Vec<Item>, bool)> {
    let request = v1::HistoryRequest { with_deleted: true, with_erasures: true, ..request };
    let page = verify(log.history(&request).unwrap()?, cases::crc(), request.after_seq.map(crate::Seq), true).unwrap();
    let has_line = |item: &Item| match item {
        Item::Event(event) => matches!(event.about, None | Some(About::Reply(_) | About::Cleared)),
        Item::Hidden(_) => true,
    };
    Some((page.items.into_iter().filter(has_line).collect(), page.more))
}

fn lines(log: &Log<'_>, request: v1::HistoryRequest) -> Option<Vec<String>> {
    read(log, request).map(|(items, _)| items.iter().map(cases::line).collect())
}

/// Whether any cached row has the text.
fn holds(tx: &Tx, text: &str) -> bool {
    let sql = "SELECT count(*) FROM events WHERE instr(record, ?1) OR instr(related, ?1)";
    tx.number(sql, [text.as_bytes()]).unwrap() > Some(0)
}

#[tokio::test]
async fn the_cache_passes_the_cases_of_the_timelines() {
    with_log(|log| {
        for case in cases::all().into_iter().filter(|case| case["timelineOnly"] != true) {
            super::events::drop_conversation(log.tx, "c")?;
            log.save_page(&cases::history(&case), Ranges::Hidden)?;
            cases::list(&case["live"]).chunks(1).try_for_each(|event| stream(log, event))?;
            keeper::expire(log.tx, log.scope)?;
            cases::check(&case, read(log, default()).unwrap().0.iter());
        }
        Ok(())
    })
    .await;
}

/// The events as a server with this log has them, computed without the code under test.
fn served(log: &[Value]) -> Vec<Value> {
    let later = |seq: &Value, relation: &str| -> Vec<&Value> {
        log.iter().filter(|it| it["aboutSeq"] == *seq && it["relation"] == format!("RELATION_{relation}")).collect()
    };
    let mut events = log.to_vec();
    for event in &mut events {
        let subject = if event["relation"] == "RELATION_EDIT" { &event["aboutSeq"] } else { &event["seq"] };
        let (edit, reactions) = (later(&event["seq"], "EDIT").pop(), later(&event["seq"], "REACTION_ADDED"));
        if !later(subject, "DELETED").is_empty() {
            (event["text"], event["deleted"]) = (json!(""), json!(true));
            continue;
        }
        if let Some(edit) = edit {
            (event["text"], event["editedSeq"]) = (edit["text"].clone(), edit["seq"].clone());
        }
        if let Some(last) = reactions.last() {
            event["reactions"] = json!([{ "reaction": "+", "count": reactions.len() }]);
            event["reactionsSeq"] = last["seq"].clone();
        }
    }
    events
}

fn random_log(rng: &mut StdRng, length: u64) -> Vec<Value> {
    let (mut log, mut alive) = (Vec::new(), Vec::new());
    for seq in 1..=length {
        let at = rng.random_range(0..alive.len().max(1));
        log.push(match (rng.random_range(0..5), alive.get(at).copied()) {
            (0, Some(of)) => about(seq, "EDIT", of, &format!("<{of}> as of {seq}")),
            (1, Some(of)) => about(seq, "REACTION_ADDED", of, ""),
            (2, Some(_)) => about(seq, "DELETED", alive.remove(at), ""),
            _ => {
                alive.push(seq);
                message(seq, &format!("<{seq}>"))
            }
        });
    }
    log
}

#[tokio::test]
async fn late_pages_and_the_stream_in_any_order_never_bring_deleted_content_back() {
    with_log(|log| {
        for seed in 0..90 {
            super::events::drop_conversation(log.tx, "c")?;
            let mut rng = StdRng::seed_from_u64(seed);
            let (events, start) = (random_log(&mut rng, 24), rng.random_range(0..12));
            for streamed in start..events.len() {
                stream(log, &events[streamed..=streamed])?;
                // With few pages, gaps remain for the keeper.
                if rng.random_ratio(1, 1 + seed as u32 % 6) {
                    let head = rng.random_range(1..=events.len());
                    let first = rng.random_range(0..head);
                    let page = &served(&events[..head])[first..head.min(first + 5)];
                    log.save_page(&cases::page(page, head as u64), Ranges::Hidden)?;
                }
                for deletion in events[start..=streamed].iter().filter(|it| it["relation"] == "RELATION_DELETED") {
                    assert!(!holds(log.tx, &format!("<{}>", deletion["aboutSeq"])), "seed {seed}: {deletion}");
                }
            }
            // As the keeper does.
            let (whole, head) = (served(&events), events.len() as u64);
            while let Some(seen) = log.tx.number("SELECT seen FROM conversations WHERE seen < head", [])? {
                log.save_page(&cases::page(&whole[seen as usize..=seen as usize], head), Ranges::Hidden)?;
            }
            let wanted = verify(cases::page(&whole, head), cases::crc(), None, true).unwrap().items;
            let wanted: Vec<_> = wanted.iter().map(cases::line).collect();
            for after in 0..head {
                let stored = lines(log, v1::HistoryRequest { after_seq: Some(after), limit: 1, ..default() });
                assert!(
                    stored.iter().flatten().all(|line| wanted.contains(line)),
                    "seed {seed}: {stored:?} {wanted:?}"
                );
            }
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_page_of_missed_events_removes_what_they_delete() {
    with_log(|log| {
        stream(log, &[message(1, "gone"), message(2, "stays")])?;
        log.save_page(&cases::page(&[about(3, "DELETED", 1, "")], 3), Ranges::Hidden)?;
        assert_eq!(lines(log, default()).unwrap(), ["1 bob: deleted", "2 bob: stays"]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn what_is_not_loaded_is_neither_hidden_nor_skipped() {
    with_log(|log| {
        assert_eq!(lines(log, default()), None);
        log.save_page(&cases::page(&[message(1, "a"), message(2, "b")], 9), Ranges::Hidden)?;
        log.save_page(&cases::page(&[message(8, "h"), message(9, "i")], 9), Ranges::Hidden)?;
        let before = |seq| v1::HistoryRequest { before_seq: Some(seq), ..default() };
        let after = |seq| v1::HistoryRequest { after_seq: Some(seq), ..default() };
        let shape = |request| read(log, request).map(|(items, more)| (items.len(), more));
        assert_eq!([default(), before(8), before(3)].map(shape), [Some((2, true)), None, Some((2, false))]);
        assert_eq!([after(0), after(2), after(9)].map(shape), [Some((2, true)), None, Some((0, false))]);
        let exact = [
            v1::HistoryRequest { linearizable: true, ..default() },
            v1::HistoryRequest { at_least_seq: 10, ..default() },
        ];
        assert_eq!(exact.map(shape), [None, None]);
        assert_eq!(
            [after(u64::MAX), before(0), before(u64::MAX)].map(shape),
            [Some((0, false)), Some((0, false)), Some((2, true))]
        );

        log.hide(2, 8, v1::HiddenReason::NotParticipant.into())?;
        log.save_page(&cases::page(&[message(5, "e")], 9), Ranges::Hidden)?;
        assert_eq!(lines(log, after(2)).unwrap(), ["3-4 hidden", "5 bob: e", "6-8 hidden", "9 bob: i"]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn the_shorter_retention_applies_and_names_the_next_time() {
    with_log(|log| {
        stream(log, &(1..=9).map(|seq| message(seq, &format!("<{seq}>"))).collect::<Vec<_>>())?;
        log.tx.change(
            "INSERT INTO owner (app, user, device, retention_ms, listed) VALUES ('a', 'ann', 'd', 100, 0)",
            [],
        )?;
        assert_eq!(keeper::expire(log.tx, &scope(103))?, Some(104));
        assert!(!holds(log.tx, "<3>") && holds(log.tx, "<4>"));
        log.tx.change("UPDATE conversations SET retention_ms = 95", [])?;
        assert_eq!(keeper::expire(log.tx, &scope(103))?, Some(104));
        assert_eq!(lines(log, default()).unwrap(), ["1-8 hidden", "9 bob: <9>"]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn an_edit_keeps_its_content_only_with_its_message() {
    with_log(|log| {
        stream(log, &[about(8, "EDIT", 1, "alone"), about(9, "EDIT", 7, "in company")])?;
        log.save_page(&cases::page(&[message(7, "late")], 7), Ranges::Hidden)?;
        assert_eq!(keeper::expire(log.tx, &scope(100_000))?, None);
        assert!(!holds(log.tx, "alone"));
        assert_eq!(lines(log, default()).unwrap(), ["7 bob: in company edited"]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn eviction_takes_the_oldest_events_of_the_largest_conversation() {
    with_log(|log| {
        stream(log, &(1..=100).map(|seq| message(seq, &"x".repeat(1_000))).collect::<Vec<_>>())?;
        let small = Log::new(log.tx, log.scope, "small");
        small.create()?;
        small.hide(1, 5, 1)?;
        log.tx.change("INSERT INTO layer VALUES ('key', zeroblob(100000))", [])?;
        stream(log, &[about(101, "EDIT", 1, "of an evicted one")])?;
        keeper::evict(log.tx, log.scope, 30_000)?;
        assert!(!holds(log.tx, "of an evicted one"));
        let number = |sql| log.tx.number(sql, []).unwrap().unwrap();
        assert!((20_000..=30_000).contains(&number("SELECT sum(bytes) FROM events")));
        assert_eq!(number("SELECT sum(bytes) FROM events"), number("SELECT sum(bytes) FROM conversations"));
        assert_eq!((number("SELECT count(*) FROM layer"), number("SELECT min(seq) FROM events")), (1, 5));
        let (items, more) = read(log, default()).unwrap();
        assert!(more && cases::line(&items[items.len() - 1]).starts_with("100 "));
        Ok(())
    })
    .await;
}

fn entry(id: &str, activity_ms: u64, view: v1::ConversationView) -> v1::InboxEntry {
    let conversation =
        v1::Conversation { conversation: id.into(), head: 3, read: 1, unread: 2, view: Some(view), ..default() };
    let (kind, content) = (v1::EventKind::Message.into(), Some(Content::Text(format!("last of {id}"))));
    let last = v1::Event { seq: 3, kind, sender: "bob".into(), content, ..default() };
    v1::InboxEntry { conversation: Some(conversation), last_message: Some(last), activity_ms, ..default() }
}

#[tokio::test]
async fn the_inbox_follows_events_and_its_preview_loses_an_edited_message() {
    with_log(|log| {
        let page = |request: v1::InboxRequest| inbox::inbox(log.tx, log.scope, &request).unwrap();
        assert_eq!(page(default()), None);
        let archived = v1::ConversationView { archived: true, ..default() };
        let entries = vec![entry("c", 1, default()), entry("d", 2, default()), entry("old", 3, archived)];
        super::calls::save_entries(log.tx, log.scope, entries, false)?;
        let row = |it: v1::InboxEntry| {
            let text = it.last_message.and_then(|last| last.content).map(|content| format!("{content:?}"));
            it.conversation.map(|it| format!("{} {} {}", it.conversation, it.unread, text.unwrap_or_default())).unwrap()
        };
        let rows = |request| page(request).unwrap().entries.into_iter().map(row).collect::<Vec<_>>();
        assert_eq!(rows(default()), ["d 2 Text(\"last of d\")", "c 2 Text(\"last of c\")"]);
        assert_eq!(page(default()).unwrap().unread.unwrap().messages, 4);

        stream(log, &[message(4, "first"), about(5, "EDIT", 4, "second")])?;
        let first = v1::InboxRequest { limit: 1, ..default() };
        assert_eq!(rows(first.clone()), ["c 3 Text(\"second\")"]);
        assert_eq!(rows(v1::InboxRequest { after: page(first.clone()).unwrap().next, ..default() }).len(), 1);
        stream(log, &[about(6, "DELETED", 4, "")])?;
        assert_eq!(rows(first.clone()), ["c 2 "]);
        assert!(!holds(log.tx, "first") && !holds(log.tx, "second"));
        log.tx.change("INSERT INTO cursors (conversation, read) VALUES ('c', 4)", [])?;
        assert_eq!(rows(first), ["c 0 "]);
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_vote_replaces_the_voters_earlier_one() {
    with_log(|log| {
        let vote = |seq: u64, sender: &str, choices: &[u32]| {
            json!({ "seq": seq, "relation": "RELATION_VOTED", "aboutSeq": 1, "sender": sender, "choices": choices })
        };
        let votes = [vote(2, "bob", &[0]), vote(3, "ann", &[0, 1]), vote(4, "bob", &[1]), vote(5, "eve", &[u32::MAX])];
        stream(log, &[&[message(1, "poll")], &votes[..], &[vote(6, "eve", &[])]].concat())?;
        let poll = log.history(&default())?.unwrap().related.remove(0).poll.unwrap();
        assert_eq!((poll.votes, poll.own, poll.voters), (vec![1, 2], vec![0, 1], 2));
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_failed_job_changes_nothing_and_spares_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let db = Db::open(&dir.path().join("store")).await.unwrap();
    let put = |key: &'static str, fails: bool| {
        db.run(move |tx| {
            tx.change("INSERT INTO layer VALUES (?, x'00')", [key])?;
            if fails { tx.change("INSERT INTO layer VALUES (?, NULL)", ["null"]) } else { Ok(0) }
        })
    };
    let (a, b, c) = tokio::join!(put("a", false), put("b", true), put("c", false));
    assert!(a.is_ok() && b.is_err() && c.is_ok());
    // A full disk.
    db.run(|tx| tx.one("PRAGMA max_page_count = 40", [], |_| Ok(()))).await.unwrap();
    let full = db.run(|tx| tx.change("INSERT INTO layer VALUES ('large', zeroblob(1000000))", [])).await;
    assert!(full.unwrap_err().to_string().contains("full"));
    put("d", false).await.unwrap();
    let keys = db.run(|tx| tx.all("SELECT key FROM layer ORDER BY key", [], |row| row.get::<_, String>(0)));
    assert_eq!(keys.await.unwrap(), ["a", "c", "d"]);
    db.close().await;
    assert!(put("e", false).await.is_err());
}

#[tokio::test]
async fn files_that_are_no_store_of_this_version_are_refused_and_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    let [text, foreign, newer] = ["text", "foreign", "newer"].map(|name| dir.path().join(name));
    std::fs::write(&text, "a letter ".repeat(100)).unwrap();
    rusqlite::Connection::open(&foreign).unwrap().execute_batch("CREATE TABLE other (x)").unwrap();
    for path in [text, foreign] {
        let before = std::fs::read(&path).unwrap();
        assert!(matches!(Db::open(&path).await, Err(StoreError::Damaged { .. })));
        assert!(matches!(super::delete(&path).await, Err(StoreError::Damaged { .. })));
        assert_eq!(std::fs::read(&path).unwrap(), before);
    }
    let db = Db::open(&newer).await.unwrap();
    assert!(matches!(Db::open(&newer).await, Err(StoreError::InUse { .. })));
    assert!(matches!(super::delete(&newer).await, Err(StoreError::InUse { .. })));
    db.run(|tx| tx.execute_batch("PRAGMA user_version = 3")).await.unwrap();
    db.close().await;
    assert!(matches!(Db::open(&newer).await, Err(StoreError::Format { format: 3, .. })));
    assert!(matches!(Db::open(dir.path()).await, Err(StoreError::Io { .. })));
    #[cfg(unix)]
    assert_eq!(std::os::unix::fs::PermissionsExt::mode(&newer.metadata().unwrap().permissions()) & 0o777, 0o600);
}

#[tokio::test]
async fn a_folded_range_answers_only_folded_reads_and_hides_no_deletion() {
    with_log(|log| {
        let range = |from, to| json!({ "hidden": { "from": from, "to": to, "reason": "HIDDEN_REASON_NOT_FOR_YOU" } });
        let folded = |without_thread_replies| v1::HistoryRequest { folded: true, without_thread_replies, ..default() };
        let firsts = |request| read(log, request).map(|(items, more)| (items.len(), more));
        stream(log, &[message(1, "deleted later"), message(2, "b"), about(3, "REACTION_ADDED", 2, "")])?;
        let page = cases::page(&[message(2, "b"), range(3, 8), message(9, "c")], 9);
        log.save_page(&page, Ranges::Folded(folded::CHANGES_AND_REPLIES))?;
        assert_eq!((firsts(folded(true)), firsts(folded(false))), (Some((4, false)), Some((1, true))));
        log.save_page(&page, Ranges::Folded(folded::CHANGES))?;
        assert_eq!((firsts(folded(false)), firsts(default())), (Some((4, false)), Some((1, true))));
        assert!(log.row(3)?.is_some_and(|row| row.record.is_some()), "a stored event stays");
        assert_eq!(log.tx.number("SELECT seen FROM conversations", [])?, Some(3), "the range is still to be read");
        log.save_page(&cases::page(&[about(4, "DELETED", 1, "")], 9), Ranges::Hidden)?;
        assert!(!holds(log.tx, "deleted later"));

        // After a gap, the stream has brought only a reaction.
        stream(log, &[about(20, "REACTION_ADDED", 9, "")])?;
        assert_eq!(firsts(folded(false)), Some((4, false)));
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_store_of_format_1_opens_with_its_outbox() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("store");
    let db = Db::open(&path).await.unwrap();
    let old = "DROP TABLE outbox; DROP TABLE owner; PRAGMA user_version = 1;
        CREATE TABLE owner (app TEXT NOT NULL, user TEXT NOT NULL, device TEXT NOT NULL,
            retention_ms INTEGER NOT NULL DEFAULT 0, listed INTEGER NOT NULL DEFAULT 0);
        CREATE TABLE outbox (position INTEGER PRIMARY KEY, send BLOB NOT NULL, started INTEGER NOT NULL DEFAULT 0, failure BLOB)";
    let send = v1::Send { conversation: "c".into(), body: "unsent".into(), ..default() };
    let bytes = prost::Message::encode_to_vec(&send);
    let insert = "INSERT INTO outbox (position, send) VALUES (1, ?)";
    db.run(move |tx| tx.execute_batch(old).and_then(|()| tx.change(insert, [bytes]))).await.unwrap();
    db.close().await;
    for _ in 0..2 {
        let db = Db::open(&path).await.unwrap();
        let outbox = super::outbox::Outbox::load(&db, true).await.unwrap();
        let entries: Vec<_> = outbox.queues.lock().entries.values().map(|it| it.send.clone()).collect();
        assert_eq!(entries, std::slice::from_ref(&send));
        db.run(|tx| tx.change("UPDATE owner SET caught_up = 1", [])).await.unwrap();
        db.close().await;
    }
}
