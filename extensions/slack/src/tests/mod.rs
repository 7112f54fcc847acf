//! Tests payloads as real senders write them, and any others by properties.

mod markup;

use proptest::prelude::*;
use serde_json::{Value, json};
use stentor_content::{entities, fields::PUSH_TEXT, text::Text};
use stentor_proto::{
    reason::Reason,
    v1::EntityKind::{Bold, Code, Italic, Link, Mention, Quote},
};

use super::*;
use crate::{content::Content, error::Failure};

const MAX_BYTES: usize = 60 * 1024;

fn raw(body: &str) -> Result<String, &'static str> {
    message(body.as_bytes(), MAX_BYTES).map(|send| send.text).map_err(|error| error.word)
}

fn shown(payload: &Value) -> Text {
    let send = message(payload.to_string().as_bytes(), MAX_BYTES).unwrap();
    assert_eq!(entities::check(&send.entities, send.text.as_bytes()), Ok(()));
    Text { body: send.text, entities: send.entities }
}

#[test]
fn blocks_replace_the_text_which_is_left_for_notifications() {
    let plain = |text: &str| json!({ "type": "plain_text", "text": text });
    let marked = |text: &str| json!({ "type": "mrkdwn", "text": text });
    let item = |element: Value| json!({ "type": "rich_text_section", "elements": [element] });
    let payload = json!({ "text": "*Deployed*", "blocks": [
        { "type": "header", "text": plain("*v2* :rocket:") },
        { "type": "section", "text": marked("_done_"), "fields": [marked("a"), plain("<@b>")],
          "accessory": { "type": "image", "image_url": "https://e.org/p.png", "alt_text": "chart" } },
        { "type": "divider" },
        { "type": "context", "elements": [{ "type": "image", "image_url": "https://e.org/i" }, plain("c"), marked("d")] },
        { "type": "actions", "elements": [{ "type": "button", "text": plain("Approve"), "value": "1" },
            { "type": "button", "text": plain("Open"), "url": "https://e.org/o" }] },
        { "type": "rich_text", "elements": [{ "type": "rich_text_list", "style": "ordered", "elements": [
            item(json!({ "type": "text", "text": "e", "style": { "code": true } })),
            item(json!({ "type": "user", "user_id": "ann" }))] }] },
        { "type": "table", "rows": [[{ "type": "raw_text", "text": "f" }, { "type": "raw_text", "text": "g" }]] },
        { "type": "future", "body": [marked("h")] },
    ] });
    let text = shown(&payload);
    assert_eq!(text.body, "*v2* 🚀\ndone\na\n<@b>\nchart\n———\nc · d\n[Approve] · Open\n1. e\n2. @ann\nf · g\nh");
    let expected = [
        (Bold, "*v2* 🚀", ""),
        (Italic, "done", ""),
        (Link, "chart", "https://e.org/p.png"),
        (Link, "Open", "https://e.org/o"),
        (Code, "e", ""),
        (Mention, "@ann", "ann"),
    ];
    assert_eq!(text.spans(), expected);
    assert_eq!(message(payload.to_string().as_bytes(), MAX_BYTES).unwrap().fields[PUSH_TEXT], "Deployed");
    let input = json!({ "type": "input", "label": plain("Why?"), "element": { "placeholder": plain("Reason") } });
    assert_eq!(shown(&json!({ "text": "t", "blocks": [input] })).body, "t\nWhy?\n[Reason]");
}

#[test]
fn no_block_loses_what_its_reader_would_see() {
    let plain = |text: &str| json!({ "type": "plain_text", "text": text });
    let raw = |text: &str| json!({ "type": "raw_text", "text": text });
    let rich = |element: Value| json!({ "type": "rich_text", "elements": [element] });
    let options = json!([{ "text": plain("a") }, { "text": plain("b"), "url": "ftp://b" }]);
    for (block, expected) in [
        (
            json!({ "type": "table", "rows": [[raw(""), raw(":x: &lt;"), { "type": "raw_number", "value": 0 }]] }),
            "– · :x: &lt; · 0",
        ),
        (json!({ "type": "data_table", "caption": "Hosts", "rows": [[raw("a"), null]] }), "Hosts\na · –"),
        (json!({ "type": "header", "text": { "type": "plain_text", "text": ":x:", "emoji": false } }), ":x:"),
        (json!({ "type": "context", "elements": [{ "type": "image", "alt_text": "failed" }] }), "[failed]"),
        (
            json!({ "type": "section", "text": "a", "accessory": { "type": "datepicker", "initial_date": "2030-01-02" } }),
            "a\n[2030-01-02]",
        ),
        (json!({ "type": "actions", "elements": [{ "type": "overflow", "options": options }] }), "[a] · b (ftp://b)"),
        (json!({ "type": "image", "slack_file": { "id": "F1" }, "alt_text": "chart" }), "[chart]"),
        (json!({ "type": "video", "title": plain("a"), "description": plain("b"), "author_name": "c" }), "a\nb\nc"),
        (json!({ "type": "file", "external_id": "F1" }), "[File F1]"),
        (json!({ "type": "card", "body": plain("b"), "title": plain("a") }), "a\nb"),
        (json!({ "type": "container", "child_blocks": [{ "type": "markdown", "text": "**a**" }] }), "a"),
        (json!({ "type": "task_card", "title": "a", "status": "error", "task_id": "hidden" }), "a\nerror"),
        (
            json!({ "type": "data_visualization", "title": "Load", "chart": { "segments": [{ "label": "a", "value": 2 }] } }),
            "Load\na: 2",
        ),
        (rich(json!({ "type": "text", "text": "no section" })), "no section"),
        (rich(json!({ "elements": [{ "type": "date", "fallback": "May", "url": "ftp://m" }] })), "May (ftp://m)"),
    ] {
        assert_eq!(shown(&json!({ "blocks": [block] })).body, expected);
    }
}

#[test]
fn no_attachment_loses_what_its_reader_would_see() {
    for (attachment, expected) in [
        (json!({ "fields": [{ "title": "State :fire:", "value": ["a", 1] }, "b"] }), "State 🔥: [\"a\",1]\nb"),
        (json!({ "fields": "a" }), "a"),
        (json!({ "fields": { "host": "db_1" } }), "host: db_1"),
        (json!({ "text": { "type": "mrkdwn", "text": "*a*" }, "thumb_url": "ftp://t" }), "a\nThumbnail (ftp://t)"),
        (json!({ "author_name": "a", "author_subname": "b", "ts": "86400.5" }), "a b\n1970-01-02 00:00:00 UTC"),
        (json!({ "fallback": "a", "footer": "b", "ts": 60 }), "a\nb · 1970-01-01 00:01:00 UTC"),
        (json!({ "text": "a", "ts": i64::MAX }), "a"),
    ] {
        assert_eq!(shown(&json!({ "attachments": [attachment] })).body, expected);
    }
}

#[test]
fn an_update_keeps_the_part_that_it_does_not_have() {
    let content = |payload: Value| Content::parse(&payload, MAX_BYTES).unwrap();
    let update = |first: Value, second: Value| {
        let (earlier, _) = content(first).into_message(Default::default()).unwrap();
        let mut later = content(second);
        later.keep(&Text { body: earlier.text, entities: earlier.entities }, &earlier.fields);
        let (send, _) = later.into_message(Default::default()).unwrap();
        Text { body: send.text, entities: send.entities }
    };
    let both = || json!({ "text": "*ä*\n\nb", "attachments": [{ "text": "_c_" }, { "text": "d" }] });
    let text = update(both(), json!({ "text": "new" }));
    assert_eq!((text.body.as_str(), text.spans()), ("new\n\nc\n\nd", vec![(Italic, "c", "")]));
    let text = update(both(), json!({ "attachments": [{ "text": "new" }] }));
    assert_eq!((text.body.as_str(), text.spans()), ("ä\n\nb\n\nnew", vec![(Bold, "ä", "")]));
    assert_eq!(update(both(), json!({ "attachments": "[]" })).body, "ä\n\nb");
    assert_eq!(update(json!({ "attachments": [{ "text": "a" }] }), json!({ "text": "new" })).body, "new\n\na");
    assert_eq!(update(json!({ "text": "a\n\nb" }), json!({ "text": "new" })).body, "new");
}

#[test]
fn a_cut_is_shown_and_reported() {
    let spaces = " ".repeat(20);
    for payload in [
        json!({ "text": "a".repeat(21) }),
        json!({ "text": "a".repeat(15), "attachments": [{ "text": "b".repeat(15) }] }),
        json!({ "attachments": [{ "text": format!("{spaces}a"), "footer": "lost" }] }),
    ] {
        let (send, is_truncated) = Content::parse(&payload, 20).unwrap().into_message(Default::default()).unwrap();
        assert!(is_truncated && send.text.ends_with('…'), "{payload}");
    }
    assert!(
        !Content::parse(&json!({ "text": "a".repeat(20) }), 20).unwrap().into_message(Default::default()).unwrap().1
    );
}

#[test]
fn options_that_would_hide_or_remove_a_message_are_refused() {
    for (body, expected) in [
        (r#"{"text":"a","response_type":"Ephemeral"}"#, Err("ephemeral_not_supported")),
        (r#"[{"color":"good","text":"a","response_type":"ephemeral"}]"#, Err("ephemeral_not_supported")),
        (r#"{"text":"a","replace_original":"true"}"#, Err("replace_original_not_supported")),
        (r#"{"delete_original":true}"#, Err("delete_original_not_supported")),
        (r#"{"text":"a","file_ids":["F1"]}"#, Err("file_ids_not_supported")),
        (
            r#"{"text":"a","response_type":"in_channel","replace_original":false,"delete_original":0,"file_ids":[]}"#,
            Ok("a"),
        ),
    ] {
        assert_eq!(raw(body), expected.map(str::to_owned), "{body}");
    }
}

#[test]
fn every_encoding_gives_a_method_the_same_arguments() {
    let part =
        |name: &str, value: &str| format!("--x\r\nContent-Disposition: form-data; name={name}\r\n\r\n{value}\r\n");
    let multipart = part("\"channel\"", "#a") + &part("text", "ä b") + "--x--\r\n";
    for (query, body) in [
        ("channel=%23a&text=%C3%A4+b", ""),
        ("text=other", "channel=%23a&text=%C3%A4+b"),
        ("channel=%23a", r#"{"text":"ä b"}"#),
        ("", &multipart),
    ] {
        assert_eq!(payload::of_method(query, body.as_bytes()), Ok(json!({ "channel": "#a", "text": "ä b" })), "{body}");
    }
    assert_eq!(
        ["{", "[]"].map(|body| payload::of_method("", body.as_bytes()).unwrap_err().word),
        ["invalid_json", "json_not_object"]
    );
}

#[test]
fn attachments_become_paragraphs_with_a_dot() {
    let text = shown(&json!({ "text": "top", "attachments": [
        { "color": "danger", "pretext": "*pre*", "title": "Disk", "title_link": "https://e.org/a", "text": ">*full*",
          "fallback": "unused", "mrkdwn_in": ["text"], "footer": "foot", "image_url": "https://e.org/i",
          "fields": [{ "title": "Used", "value": 99 }, { "title": "Hosts:", "value": "a\nb" }, null],
          "actions": [{ "text": "Ack" }, { "text": "Silence", "url": "https://e.org/s" }] },
        { "color": "#36a64f", "fallback": "only this", "title": "", "title_link": "https://e.org", "fields": null },
        { "color": "#439FE0" },
        { "color": "#ccc", "blocks": [{ "type": "section", "text": { "type": "mrkdwn", "text": "grey" } }] },
    ] }));
    let expected =
        "top\n\n*pre*\n🔴 Disk\nfull\nUsed: 99\nHosts:\na\nb\nImage\n[Ack] · Silence\nfoot\n\n🟢 only this\n\ngrey";
    assert_eq!(text.body, expected);
    for span in [(Link, "Disk", "https://e.org/a"), (Bold, "Disk", ""), (Quote, "full", ""), (Bold, "Used", "")] {
        assert!(text.spans().contains(&span), "{span:?}");
    }
    for (color, dot) in [("warning", "🟡"), ("#D63232", "🔴"), ("439FE0", "🔵"), ("#ff8000", "🟠"), ("#80f", "🟣")]
    {
        assert_eq!(shown(&json!({ "attachments": [{ "color": color, "text": "x" }] })).body, format!("{dot} x"));
    }
}

#[test]
fn every_form_of_request_is_read() {
    for (body, expected) in [
        ("\u{feff} {\"text\":\"a+b%20\"}", "a+b%20"),
        ("token=1&payload=%7B%22text%22%3A%22a+%26+%C3%A4%22%7D", "a & ä"),
        ("payload={\"text\":\"a & b\"}", "a & b"),
        ("--x\r\nContent-Disposition: form-data; name=\"payload\"\r\n\r\n{\"text\":\"a\"}\r\n--x--\r\n", "a"),
        ("{\n\"text\":\"a\\\"\n\tb\\\\\"\n}", "a\"\n\tb\\"),
        (r#"{"text":"\ud83d\ude00\ud83d"}"#, "😀\u{fffd}"),
        (r#"[{"attachments":[{"text":"a, ]",} , ],}]"#, "a, ]"),
        (r#"{"color":"good","text":"a","fields":[{"title":"b","value":"c"}]}"#, "🟢 a\nb: c"),
        (r#"{"text":5,"blocks":"","attachments":"[{\"text\":\"a\"}]"}"#, "5\n\na"),
    ] {
        assert_eq!(raw(body).as_deref(), Ok(expected), "{body}");
    }
}

#[test]
fn bad_payloads_get_slacks_errors() {
    let many = |key: &str, count: usize| json!({ key: vec![json!({ "type": "divider" }); count] }).to_string();
    for (body, word) in [
        ("", "invalid_payload"),
        ("text=a", "invalid_payload"),
        ("payload=[]", "invalid_payload"),
        ("{\"text\":", "invalid_payload"),
        (&format!("{{\"blocks\":{}", "[".repeat(100_000)), "invalid_payload"),
        (r#"{"text":" \n","attachments":[{}]}"#, "no_text"),
        (r#"{"text":"a","blocks":[{}]}"#, "invalid_blocks"),
        (&many("blocks", 51), "invalid_blocks"),
        (r#"{"attachments":{"text":"a"}}"#, "invalid_attachments"),
        (r#"{"attachments":[{"blocks":5}]}"#, "invalid_attachments"),
        (&many("attachments", 101), "too_many_attachments"),
    ] {
        assert_eq!(raw(body), Err(word), "{body:.60}");
    }
    for reason in Reason::ALL.iter().filter(|reason| ![Reason::Internal, Reason::SlowMode].contains(reason)) {
        let failure = Failure::from(reason.refusal());
        assert_eq!(failure.0.is_retried(), reason.retryable(), "{reason:?}");
        assert_eq!(web_api::refuse(&failure).status() != 200, reason.retryable(), "{reason:?}");
    }
}

/// With a quadratic search, each of these would take minutes.
#[test]
fn the_largest_requests_are_shortened() {
    for piece in ["*a ", "<", "<a:", ":a", "<https://e.org|ä> ", "@-", "_*~`a`~*_ ", "*a*.", "<a|b > "] {
        let text = shown(&json!({ "text": piece.repeat(MAX_REQUEST_BYTES / piece.len() - 99), "link_names": true }));
        assert!(text.body.len() <= MAX_BYTES && text.body.ends_with('…'), "{piece}");
    }
}

fn values() -> impl Strategy<Value = Value> {
    let pieces = "*,_,~,`,```,<,>,|,@,!,#,:,:+1:,:skin-tone-,&gt;,\n, ,a,ä,😀,https://e.org,here,\\u,d83d,\\,\"";
    let pieces = prop::sample::select(pieces.split(',').collect::<Vec<_>>());
    let types = "markdown input card section header context actions image mrkdwn plain_text button rich_text rich_text_list link user table";
    let keys = "type text fields elements accessory url title title_link value color pretext blocks rows user_id";
    let [types, keys] = [types, keys].map(|words| prop::sample::select(words.split(' ').collect::<Vec<_>>()));
    let leaf = prop::collection::vec(pieces, 0..12).prop_map(|pieces| Value::from(pieces.concat()));
    leaf.prop_recursive(4, 40, 4, move |inner| {
        let entries = prop::collection::vec((keys.clone(), inner.clone()), 0..4);
        let object = (types.clone(), entries)
            .prop_map(|(kind, entries)| entries.into_iter().chain([("type", kind.into())]).collect::<Value>());
        prop_oneof![object, prop::collection::vec(inner, 0..4).prop_map(Value::from)]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 1_000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn any_payload_is_refused_or_gives_a_valid_message(value in values(), max_bytes in 8..200_usize) {
        let payloads = [json!({ "text": value, "link_names": 1 }), json!({ "blocks": [value] }), json!({ "attachments": [value] })];
        let unescaped = format!("{{\"text\":\"{}\"}}", value.as_str().unwrap_or_default());
        for body in payloads.iter().map(Value::to_string).chain([unescaped]) {
            if let Ok(send) = message(body.as_bytes(), max_bytes) {
                prop_assert!((1..=max_bytes).contains(&send.text.len()));
                prop_assert_eq!(entities::check(&send.entities, send.text.as_bytes()), Ok(()));
            }
        }
    }
}
