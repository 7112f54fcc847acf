//! Cards from end to end: the commands, the reminder with its notification, and what export and erasure do to them.

use std::{collections::BTreeSet, time::UNIX_EPOCH};

use serde_json::{Value, json};

use super::{World, set_of, until_some};

fn card(name: &str, body: &Value) -> Value {
    json!({ "contentType": format!("application/vnd.stentor.{name}+json"), "text": body.to_string() })
}

fn run(world: &World, user: &str, args: &[&str]) -> String {
    world.cluster.run(&[args, &["--user", user]].concat(), b"").well().stdout
}

async fn a_reminder_notifies_those_who_have_accepted(world: &World) {
    world.group("fair", &["keen", "shy", "unsure", "busy", "gone", "mute"]).await;
    let event =
        |start_ms: u64| card("event", &json!({ "title": "Fair", "start_ms": start_ms, "remind_before_ms": 60_000 }));
    let now_ms = || UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    let seq = world.send("fair", event(now_ms() + 86_400_000)).await;
    let responses = [("ann", 1), ("keen", 1), ("shy", 1), ("unsure", 2), ("busy", 3), ("gone", 1), ("mute", 0)];
    for (user, attendance) in responses {
        world.register(user, &format!("{user}'s")).await;
        world
            .call(user, "Cards/Respond", json!({ "conversation": "fair", "seq": seq, "attendance": attendance }))
            .await;
    }
    world.call("keen", "Users/MoveCursors", json!({ "read": [{ "conversation": "fair", "seq": seq }] })).await;
    world
        .call(
            "shy",
            "Push/SetPreferences",
            json!({ "preferences": { "preview": false, "level": "PUSH_LEVEL_MENTIONS" } }),
        )
        .await;
    world.call("gone", "Conversations/RemoveParticipant", json!({ "conversation": "fair", "user": "gone" })).await;
    // An edit that takes longer than its lead sets no reminder, so it is repeated with a longer one.
    for lead_ms in (0..).map(|attempt| 300u64 << attempt) {
        let remind_ms = now_ms() + lead_ms;
        let mut edit = event(remind_ms + 60_000);
        (edit["conversation"], edit["seq"]) = ("fair".into(), seq.into());
        world.call("ann", "Messages/Edit", edit).await;
        if now_ms() < remind_ms {
            break;
        }
    }
    let reminders = || -> Vec<Value> {
        world
            .received
            .lock()
            .unwrap()
            .data
            .iter()
            .filter(|it| it["notification"]["kind"] == "reminder")
            .cloned()
            .collect()
    };
    let of = async |token: &str| {
        until_some(token, async || reminders().into_iter().find(|it| it["token"] == token)).await["notification"].take()
    };
    let (own, keen, shy) = (of("ann's").await, of("keen's").await, of("shy's").await);
    assert_eq!([&own["body"], &keen["body"], &shy["body"]], ["Reminder: Fair", "Reminder: Fair", "Reminder"]);
    assert!(keen["seq"] == seq && !shy.to_string().contains("Fair"), "{keen} {shy}");
    // A later message shows that the worker has gone on.
    let later =
        world.send("fair", card("tasks", &json!({ "title": "Stall", "tasks": [{ "id": "a", "text": "x" }] }))).await;
    let shown = world.notification("keen's", "fair", later).await;
    assert!(shown["body"] == "Task list: Stall" && shown["tag"] != keen["tag"], "{shown}");
    let tokens: BTreeSet<String> = reminders().iter().map(|it| it["token"].as_str().unwrap().to_owned()).collect();
    assert_eq!(set_of(&["ann's", "keen's", "shy's"]), tokens);
    assert!(run(world, "keen", &["history", "fair"]).contains(&format!("-- reminder of the event {seq}")));
}

/// Leaves a task list as event 4 of `trip`, and a calendar event as event 9.
async fn the_commands_change_and_show_cards(world: &World) {
    world.group("trip", &["bob", "zelda"]).await;
    let card = |user: &str, args: &[&str]| run(world, user, &[&["card", args[0], "trip"], &args[1..]].concat());
    assert_eq!(card("ann", &["tasks", "Packing", "Tent", "Stove\x1b"]).trim(), "4");
    card("zelda", &["tick", "4", "1"]);
    card("ann", &["assign", "4", "2", "bob"]);
    card("ann", &["tasks", "Packing", "Map", "Tent", "Stove\x1b", "--update", "4"]);
    card("bob", &["assign", "4", "3", "zelda"]);
    let shown = "Packing\n[ ] 3  Map  (for zelda)\n[x] 1  Tent  (done by zelda)\n[ ] 2  Stove␛  (for bob)\n";
    assert_eq!(card("bob", &["show", "4"]), shown);
    let event = |start| ["event", "Hike", "--start", start, "--zone", "Europe/Berlin", "--remind", "1h"];
    assert_eq!(card("ann", &event("2099-07-01T09:30")).trim(), "9");
    card("zelda", &["respond", "9", "accept"]);
    card("bob", &["respond", "9", "tentative"]);
    let before = card("bob", &["ics", "9"]);
    card("ann", &[&event("2099-12-01T09:30")[..], &["--update", "9"]].concat());
    let after = card("bob", &["ics", "9"]);
    let line = |file: &str, key: &str| file.split("\r\n").find_map(|line| line.strip_prefix(key)).unwrap().to_owned();
    assert_eq!([line(&before, "DTSTART:"), line(&after, "DTSTART:")], ["20990701T073000Z", "20991201T083000Z"]);
    assert_eq!([line(&before, "SEQUENCE:"), line(&after, "SEQUENCE:")], ["0", "3"]);
    assert_eq!(line(&before, "UID:"), line(&after, "UID:"));
    assert!(card("ann", &["show", "9"]).ends_with("accepted (1): zelda\ntentative (1): bob\ndeclined (0):\n"));
    let history = run(world, "bob", &["history", "trip"]);
    for said in ["tasks: Packing · 3) Map", "-- ticked task 1 of 4", "task 2 of 4 to bob", "-- accepted the event 9"] {
        assert!(history.contains(said), "{said}: {history}");
    }
}

async fn an_erasure_and_an_export_keep_the_state_of_others(world: &World) {
    let state = async |app: &crate::api::ways::Way, id: &str| {
        let mut cards = app.ok("Cards/Get", json!({ "conversation": id, "seqs": [4, 9] })).await["cards"].take();
        // An erased user's change is no longer counted in a copy.
        cards.as_array_mut().unwrap().iter_mut().for_each(|card| drop(card["changedSeq"].take()));
        cards
    };
    world.cluster.run(&["admin", "erase-user", "zelda"], b"").well();
    let left = state(&world.admin, "trip").await;
    assert_eq!(left[0]["tasks"], json!([{ "task": "1", "done": true }, { "task": "2", "assignee": "bob" }]));
    assert_eq!(left[1]["attendees"], json!([{ "user": "bob", "attendance": "ATTENDANCE_TENTATIVE" }]));
    let export = world.cluster.run(&["admin", "export", "--conversation", "trip"], b"").well().stdout;
    assert!(!export.contains("zelda"), "{export}");
    world.cluster.run(&["admin", "import", "-"], export.replace("\"trip\"", "\"trip-2\"").as_bytes()).well();
    assert_eq!(state(&world.admin, "trip-2").await, left);
}

async fn a_concealed_channel_names_no_other_attendee(world: &World) {
    let create = json!({
        "conversation": "club", "kind": "CONVERSATION_KIND_CHANNEL", "participants": ["bob", "kim"], "concealSubscribers": true,
    });
    world.call("ann", "Conversations/Create", create).await;
    let seq = world.send("club", card("event", &json!({ "title": "Meet", "start_ms": 1 }))).await;
    for user in ["bob", "kim"] {
        world.call(user, "Cards/Respond", json!({ "conversation": "club", "seq": seq, "attendance": 1 })).await;
    }
    let seen = world.call("bob", "Cards/Get", json!({ "conversation": "club", "seqs": [seq] })).await;
    let history = world.call("bob", "Messages/History", json!({ "conversation": "club" })).await;
    assert!(seen["cards"][0]["accepted"] == 2 && !format!("{seen}{history}").contains("kim"), "{seen} {history}");
    let assign = json!({ "conversation": "club", "seq": seq, "task": "a", "assignee": "kim" });
    assert_eq!(world.user("bob").call("Cards/ChangeTask", &assign).await.unwrap_err(), "PERMISSION_DENIED");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cards_work_from_end_to_end() {
    let world = World::start().await;
    a_reminder_notifies_those_who_have_accepted(&world).await;
    the_commands_change_and_show_cards(&world).await;
    an_erasure_and_an_export_keep_the_state_of_others(&world).await;
    a_concealed_channel_names_no_other_attendee(&world).await;
}
