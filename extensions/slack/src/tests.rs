//! Tests payloads as real senders write them, and any others by properties.

use proptest::prelude::*;
use serde_json::{Value, json};
use stentor_engine::{entities, fields::PUSH_TEXT, text::Text};
use stentor_proto::{
    reason::Reason,
    v1::EntityKind::{Bold, Code, Italic, Link, Mention, MentionAll, Quote, Strikethrough},
};

use super::*;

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
fn mrkdwn_becomes_entities() {
    let source = "*b _i_* ~s~ `*c*` :tada: <@ann> <!here> <#C1|ops> <https://e.org/?a=1&amp;b|:fire: l> <mailto:a@e.org>\n\
                  &gt; q\n>r\nplain\n```\n  x &lt; y\n```\n>>> all\nof it";
    let text = shown(&json!({ "text": source }));
    assert_eq!(text.body, "b i s *c* 🎉 @ann @here #ops 🔥 l mailto:a@e.org\nq\nr\nplain\n  x < y\nall\nof it");
    let expected = [
        (Bold, "b i", ""),
        (Italic, "i", ""),
        (Strikethrough, "s", ""),
        (Code, "*c*", ""),
        (Mention, "@ann", "ann"),
        (MentionAll, "@here", ""),
        (Link, "🔥 l", "https://e.org/?a=1&b"),
        (Link, "mailto:a@e.org", "mailto:a@e.org"),
        (Quote, "q\nr", ""),
        (Code, "  x < y", ""),
        (Quote, "all\nof it", ""),
    ];
    assert_eq!(text.spans(), expected);
}

#[test]
fn what_only_resembles_markup_stays_text() {
    for source in [
        "http_requests_total 2*3*4 * a * 12:30:45 :nope: @ann",
        "load < 5 and time: > 3, <nil>, <script>alert(1)</script>",
        "https://e.org/_a_/*b*/:tada:",
        "*two\nlines* ``` open",
    ] {
        assert_eq!(shown(&json!({ "text": source })), Text { body: source.into(), entities: vec![] });
    }
    assert_eq!(shown(&json!({ "text": "*a < b* <https://e.org|c>" })).spans().len(), 2);
    let script = shown(&json!({ "text": "<javascript:alert(1)|a> <|b>" }));
    assert_eq!((script.body.as_str(), script.spans()), ("a (javascript:alert(1)) b", vec![]));
    assert_eq!(shown(&json!({ "text": "*a* <@b>", "mrkdwn": false })).spans(), [(Mention, "@b", "b")]);
    let linked = shown(&json!({ "text": "@ann. @channel a@e.org", "link_names": 1 }));
    assert_eq!(linked.spans(), [(Mention, "@ann", "ann"), (MentionAll, "@channel", "")]);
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
    assert_eq!(text.body, "*v2* 🚀\ndone\na\n<@b>\nchart\n———\nc · d\nOpen\n1. e\n2. @ann\nf · g\nh");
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
    assert_eq!(shown(&json!({ "text": "t", "blocks": [{ "type": "input" }] })).body, "t");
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
    let expected = "top\n\n*pre*\n🔴 Disk\nfull\nUsed: 99\nHosts:\na\nb\nImage\nSilence\nfoot\n\n🟢 only this\n\ngrey";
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
        let is_retried = matches!(Error::from(&reason.refusal()).status, 429 | 500..);
        assert_eq!(is_retried, reason.retryable(), "{reason:?}");
    }
}

/// With a quadratic search, each of these would take minutes.
#[test]
fn the_largest_requests_are_shortened() {
    for piece in ["*a ", "<", "<a:", ":a", "<https://e.org|ä> ", "@-", "_*~`a`~*_ "] {
        let text = shown(&json!({ "text": piece.repeat(MAX_REQUEST_BYTES / piece.len() - 99), "link_names": true }));
        assert!(text.body.len() <= MAX_BYTES && text.body.ends_with('…'), "{piece}");
    }
}

fn values() -> impl Strategy<Value = Value> {
    let pieces = "*,_,~,`,```,<,>,|,@,!,#,:,:+1:,:skin-tone-,&gt;,\n, ,a,ä,😀,https://e.org,here,\\u,d83d,\\,\"";
    let pieces = prop::sample::select(pieces.split(',').collect::<Vec<_>>());
    let types =
        "section header context actions image mrkdwn plain_text button rich_text rich_text_list link user table";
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
