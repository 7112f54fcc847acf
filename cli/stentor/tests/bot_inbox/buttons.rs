//! Presses, private commands, and the answers that are no messages.

use serde_json::{Value, json};
use stentor_client::{Client, Incoming};
use stentor_proto::{
    frame::ServerFrame,
    ids::key_crc,
    record,
    v1::{self, item::Item},
};
use tokio::time::timeout;

use super::{Scene, until};
use crate::support::{
    DEADLINE,
    device::{Device, resume},
    next,
    processes::APP,
};

fn with_button(data: &str) -> Value {
    let buttons = json!({ "rows": [[{ "text": "Go", "data": data }]] });
    json!({ "text": "Choose", "fields": { "stentor.buttons": buttons.to_string() } })
}

pub(super) async fn a_press_needs_a_present_button_and_a_voice(scene: &Scene) {
    let mut bot = scene.bot("menu", &[]).await;
    let (ann, bob) = (scene.group("menu", &["bob", "menu"]).await, scene.user("bob", "menu"));
    let own = scene.member(&bot, "menu");
    assert_eq!(own.refusal("Messages/Send", with_button("")).await, "BAD_FIELDS");
    let (seq, forged) = (own.send(with_button("a")).await, ann.send(with_button("a")).await);
    let press = |data: &str, client_id: &str| json!({ "seq": seq, "data": data, "clientId": client_id });
    let first = bob.call("Bots/PressButton", press("a", "once")).await;
    assert_eq!(bob.call("Bots/PressButton", press("a", "once")).await, first);
    assert_eq!(bob.refusal("Bots/PressButton", press("b", "")).await, "UNKNOWN_BUTTON");
    assert_eq!(bob.refusal("Bots/PressButton", json!({ "seq": forged, "data": "a" })).await, "UNKNOWN_BOT");

    let mut edit = with_button("b");
    edit["seq"] = seq.clone();
    own.call("Messages/Edit", edit).await;
    assert_eq!(bob.refusal("Bots/PressButton", press("a", "")).await, "UNKNOWN_BUTTON");
    assert_eq!(bob.call("Bots/PressButton", press("a", "once")).await, first, "a retry after the edit");
    ann.call("Bots/PressButton", press("b", "once")).await;
    let mut presses = bot.until("press b").await;
    presses.retain(|update| update["kind"] == "BOT_UPDATE_KIND_PRESS");
    let seen: Vec<_> = presses.iter().map(|it| json!([it["user"], it["data"], it["about"]["seq"]])).collect();
    assert_eq!(seen, [json!(["bob", "a", seq]), json!(["ann", "b", seq])]);
    assert_eq!(presses[0]["number"], first["update"]);

    ann.call("Conversations/AddParticipant", json!({ "user": "eve" })).await;
    assert_eq!(scene.user("eve", "menu").refusal("Bots/PressButton", press("b", "")).await, "UNKNOWN_EVENT");
    ann.call("Conversations/Restrict", json!({ "user": "bob", "restriction": "RESTRICTION_MUTE" })).await;
    assert_eq!(bob.refusal("Bots/PressButton", press("b", "")).await, "MUTED");
    assert_eq!(bob.refusal("Bots/Invoke", json!({ "bot": "menu", "text": "/go" })).await, "MUTED");
    ann.call("Conversations/RemoveParticipant", json!({ "user": "menu" })).await;
    assert_eq!(ann.refusal("Bots/PressButton", press("b", "")).await, "UNKNOWN_BOT");
    ann.call("Messages/Delete", json!({ "seq": seq })).await;
    assert_eq!(ann.refusal("Bots/PressButton", press("b", "")).await, "UNKNOWN_EVENT");

    let blocker = scene.direct("bob", "menu").await;
    let press = json!({ "seq": scene.member(&bot, &blocker.conversation).send(with_button("a")).await, "data": "a" });
    blocker.way.call("Users/Block", &json!({ "user": "menu" })).await.unwrap();
    until(async || blocker.try_call("Bots/PressButton", press.clone()).await == Err("PERMISSION_DENIED".into())).await;
}

/// A device that follows a conversation.
async fn device(scene: &Scene, user: &str, id: &str) -> Client {
    let client = scene.0.client(user, "laptop").follow_all().connect().await.unwrap();
    loop {
        let item = timeout(DEADLINE, client.next()).await.unwrap().unwrap();
        if matches!(item, Incoming::State { conversation, .. } if conversation.as_str() == id) {
            return client;
        }
    }
}

/// The bodies of the next signals.
async fn signals(client: &Client, count: usize) -> Vec<Value> {
    let mut bodies = Vec::new();
    while bodies.len() < count {
        if let Incoming::Signal { signal, .. } | Incoming::AddressedSignal { signal, .. } =
            timeout(DEADLINE, client.next()).await.unwrap().unwrap()
        {
            bodies.push(serde_json::from_slice(&signal.body).unwrap());
        }
    }
    bodies
}

pub(super) async fn a_released_device_gets_the_buttons_that_fit_its_headers(scene: &Scene) {
    let bot = scene.bot("calendar", &[]).await;
    scene.group("dates", &["calendar"]).await;
    let mut released = Device::connect(scene.0.quic("gateway-1"), &scene.0.tls, "ann").await;
    released.greet(scene.0.token("ann", "released"), 1).await.unwrap();
    released.send(resume(&[("dates", 0)], true)).await;
    released.resumed().await;
    let rows: Vec<_> = (0..100).map(|n| json!([{ "text": "Go", "data": format!("{n:064}") }])).collect();
    let mut message = json!({ "text": "Choose", "fields": { "stentor.buttons": json!({ "rows": rows }).to_string() } });
    let own = scene.member(&bot, "dates");
    message["seq"] = own.send(message.clone()).await;
    own.call("Messages/Edit", message).await;

    let history = v1::HistoryRequest { conversation: "dates".into(), after_seq: Some(2), ..Default::default() };
    released.send(v1::Request { id: 1, call: Some(v1::request::Call::History(history)) }).await;
    // The message and its edit live, both in the page, and the edit beside its message.
    let mut records = Vec::new();
    while records.len() < 5 {
        let items = match released.next().await {
            ServerFrame::Events(events) => events.items,
            ServerFrame::Response(v1::Response { result: Some(v1::response::Result::History(page)), .. }) => {
                records.extend(page.related.into_iter().map(|related| related.edit));
                page.items
            }
            _ => continue,
        };
        records
            .extend(items.into_iter().filter_map(|it| if let Item::Record(it) = it.item? { Some(it) } else { None }));
    }
    for record in records {
        let header = record::decode(&record, key_crc(APP.as_bytes(), b"dates")).unwrap().header;
        let kept: Value = serde_json::from_str(&header.fields["stentor.buttons"]).unwrap();
        assert!(!record::has_large_header(&record) && kept["rows"][20] == rows[20], "{kept}");
    }
}

pub(super) async fn private_commands_and_answers_reach_nobody_else(scene: &Scene) {
    let (mut bot, mut reader) = (scene.bot("oracle", &[]).await, scene.bot("reader", &["READ_ALL"]).await);
    let ann = scene.group("ask", &["cat", "dan", "oracle", "reader"]).await;
    let (cat, own) = (scene.user("cat", "ask"), scene.member(&bot, "ask"));
    let commands = json!([{ "name": "ask", "description": "Ask me", "private": true }]);
    bot.way.call("Bots/SetCommands", &json!({ "commands": commands })).await.unwrap();
    let invalid = bot.way.call("Bots/SetCommands", &json!({ "commands": [{ "name": "/ask" }] })).await;
    assert_eq!(invalid.unwrap_err(), "MALFORMED");
    let listed = json!([{ "user": "oracle", "commands": commands }, { "user": "reader", "readsAll": true }]);
    assert_eq!(cat.call("Bots/ListInConversation", json!({})).await["bots"], listed);

    let (asker, bystander) = (device(scene, "cat", "ask").await, device(scene, "dan", "ask").await);
    let update = cat.call("Bots/Invoke", json!({ "bot": "oracle", "text": "/ask secret" })).await["update"].clone();
    assert_eq!(bot.until("command /ask secret").await.pop().unwrap()["user"], "cat");
    let answer = |text: &str, url: &str| json!({ "user": "cat", "update": update, "text": text, "url": url });
    assert_eq!(own.refusal("Bots/Answer", answer("x", "javascript:alert(1)")).await, "MALFORMED");
    own.call("Bots/Answer", answer("secret", "")).await;
    let number: u64 = update.as_str().unwrap().parse().unwrap();
    assert_eq!(signals(&asker, 1).await, [json!({ "update": number, "text": "secret", "alert": false, "url": "" })]);
    let streamed = json!({ "stream": "s", "text": "Once upon" });
    own.call("Bots/StreamText", streamed.clone()).await;
    assert_eq!(signals(&bystander, 1).await, [streamed]);
    ann.say("end").await;
    assert!(!json!(reader.until("end").await).to_string().contains("secret"));
    assert!(!ann.call("Messages/History", json!({})).await.to_string().contains("secret"));

    scene.run("admin filter set rude darn").well();
    let rude = json!({ "stream": "s", "text": "darn" });
    until(async || own.try_call("Bots/StreamText", rude.clone()).await == Err("WORD_BLOCKED".into())).await;
    assert_eq!(own.refusal("Bots/Answer", answer("darn", "")).await, "WORD_BLOCKED");
    assert_eq!(cat.refusal("Bots/Invoke", json!({ "bot": "oracle", "text": "/ask darn" })).await, "WORD_BLOCKED");
}

/// Runs after the filter `rude` was set.
pub(super) async fn an_answer_grows_in_parts_and_a_late_reader_catches_up(scene: &Scene) {
    let bot = scene.bot("writer", &[]).await;
    let ann = scene.group("story", &["eve", "writer"]).await;
    let (own, reader) = (scene.member(&bot, "story"), device(scene, "eve", "story").await);
    let part = |offset: usize, text: &str| json!({ "stream": "s", "offset": offset, "text": text });
    for (offset, text, length) in [(0, "Once ", 5), (9, "a gap", 5), (5, "upon da", 12), (5, "upon da", 12)] {
        assert_eq!(own.call("Bots/AppendText", part(offset, text)).await["length"], length);
    }
    for body in ["0 s\nOnce ", "5 s\nupon da"] {
        let pick = |item| if let Incoming::Signal { signal, .. } = item { Some(signal.body) } else { None };
        assert_eq!(next(&reader, pick).await, body);
    }
    assert_eq!(own.refusal("Bots/AppendText", part(12, "rn it")).await, "WORD_BLOCKED");
    // A listed word at the end may be the start of a harmless one.
    assert_eq!(own.call("Bots/AppendText", part(12, "rn")).await["length"], 12);
    assert_eq!(own.call("Bots/AppendText", part(12, "rning, darn")).await["length"], 19);
    assert_eq!(own.refusal("Bots/AppendText", part(70_000, "x")).await, "BODY_TOO_LARGE");
    let read = json!({ "user": "writer", "stream": "s", "offset": 2 });
    assert_eq!(ann.call("Bots/GetText", read.clone()).await, json!({ "text": "ce upon darning, ", "length": 19 }));
    ann.call("Conversations/AddParticipant", json!({ "user": "fay" })).await;
    assert_eq!(scene.user("fay", "story").call("Bots/GetText", read.clone()).await, json!({}));
    ann.call("Conversations/RemoveParticipant", json!({ "user": "eve" })).await;
    assert_eq!(scene.user("eve", "story").refusal("Bots/GetText", read).await, "NOT_A_PARTICIPANT");
    ann.call("Conversations/Restrict", json!({ "user": "writer", "restriction": "RESTRICTION_MUTE" })).await;
    assert_eq!(own.refusal("Bots/AppendText", part(12, "y")).await, "MUTED");
}

pub(super) async fn an_encrypted_conversation_has_no_bots(scene: &Scene) {
    let mut bot = scene.bot("outsider", &["READ_ALL"]).await;
    let ann = scene.group("sealed", &["outsider"]).await;
    bot.until("participant outsider").await;
    let own = scene.member(&bot, "sealed");
    let seq = own.send(with_button("a")).await;
    ann.say("unread").await;
    bot.until_pending(1).await;
    scene.run("admin config set encryption.mode=allow").well();
    until(async || ann.try_call("Encryption/Enable", json!({})).await.is_ok()).await;
    assert_eq!(ann.call("Bots/ListInConversation", json!({})).await, json!({}));
    for (member, method, request) in [
        (&ann, "Bots/PressButton", json!({ "seq": seq, "data": "a" })),
        (&ann, "Bots/Invoke", json!({ "bot": "outsider", "text": "/go" })),
        (&own, "Bots/StreamText", json!({ "stream": "s" })),
        (&own, "Bots/AppendText", json!({ "stream": "s" })),
    ] {
        assert_eq!(member.refusal(method, request).await, "ENCRYPTION_REQUIRED", "{method}");
    }
    assert_eq!(bot.way.call("Bots/GetUpdates", &json!({})).await, Ok(json!({})));
    bot.until_pending(0).await;
}
