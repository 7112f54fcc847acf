//! The text that stands for an event's content: plain text as it is, and a description of polls, cards, calls and the rest.

use prost::Message;
use serde_json::Value;
use stentor_proto::{
    record,
    v1::{CallChange, CallReason, CallStep, EntityKind},
};

/// Longer texts are cut, because clients end the stream at a stanza that exceeds their own limit.
const MAX_TEXT_BYTES: usize = 64 * 1024;
const UNSUPPORTED: &str = "[This message needs another app.]";

/// The text of a message or an edit. It is empty if the message has only files.
pub(super) fn of_content(event: &record::Event) -> String {
    let content_type = &event.header.content_type;
    let is_text = content_type.is_empty() || content_type.get(..5).is_some_and(|it| it.eq_ignore_ascii_case(b"text/"));
    let mut text = match is_text || event.body.is_empty() {
        true => String::from_utf8_lossy(&event.body).into_owned(),
        false => structured(content_type, &event.body).unwrap_or_else(|| UNSUPPORTED.into()),
    };
    if text.len() > MAX_TEXT_BYTES {
        let end = (0..=MAX_TEXT_BYTES).rfind(|&at| text.is_char_boundary(at)).unwrap_or_default();
        text.replace_range(end.., "… [Shortened]");
    }
    for link in event.header.entities.iter().filter(|entity| entity.kind() == EntityKind::Link) {
        if !text.contains(&link.value) {
            text.extend(["\n", &link.value]);
        }
    }
    text
}

fn structured(content_type: &[u8], body: &[u8]) -> Option<String> {
    let content_type = std::str::from_utf8(content_type).ok()?.split(';').next()?.trim().to_ascii_lowercase();
    let name = content_type.strip_prefix("application/vnd.stentor.")?.strip_suffix("+json")?;
    let json: Value = serde_json::from_slice(body).ok()?;
    let text = |key: &str| json[key].as_str().unwrap_or_default().to_owned();
    let list = |key: &str, line: &dyn Fn(&Value) -> Option<String>| {
        let lines = json[key].as_array().into_iter().flatten().filter_map(line);
        lines.map(|line| format!("- {line}")).collect::<Vec<_>>().join("\n")
    };
    let (label, title, details) = match name {
        "poll" => ("Poll", "question", vec![list("options", &|it| Some(it.as_str()?.into()))]),
        "tasks" => ("Tasks", "title", vec![list("tasks", &|it| Some(it["text"].as_str()?.into()))]),
        "card" => ("Card", "title", vec![text("text"), list("buttons", &button)]),
        "event" => ("Event", "title", vec![period(&json), text("location"), text("description")]),
        "invoice" => ("Invoice", "title", vec![text("description")]),
        "contact" => ("Contact", "name", vec![text("phone"), text("email")]),
        "location" => {
            let degrees = |key: &str, most: f64| json[key].as_f64().filter(|degrees| degrees.abs() <= most);
            ("Location", "name", vec![format!("geo:{},{}", degrees("latitude", 90.0)?, degrees("longitude", 180.0)?)])
        }
        "sticker" => ("Sticker", "emoji", Vec::new()),
        "invitation" => ("Invitation", "title", Vec::new()),
        "press" => ("Button", "button", Vec::new()),
        _ => return None,
    };
    let heading = format!("[{label}] {}", text(title)).trim_end().to_owned();
    Some([heading].into_iter().chain(details).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n"))
}

fn button(button: &Value) -> Option<String> {
    let label = button["label"].as_str()?;
    Some(button["url"].as_str().map_or_else(|| label.into(), |url| format!("{label}: {url}")))
}

fn period(event: &Value) -> String {
    let times = ["start_ms", "end_ms"].into_iter().filter_map(|key| event[key].as_u64().filter(|&ms| ms > 0));
    let times = times.map(|ms| crate::time::utc(ms).strftime("%Y-%m-%d %H:%M UTC").to_string());
    times.collect::<Vec<_>>().join(" to ")
}

/// The text of a call's start or end; `None` for its other steps.
pub(super) fn of_call(event: &record::Event) -> Option<String> {
    let call = CallChange::decode(event.body.clone()).ok()?;
    let seconds = call.duration_ms / 1_000;
    Some(match (call.step(), call.reason()) {
        (CallStep::Started, _) => "[Call started. Joining it needs another app.]".into(),
        (CallStep::Ended, _) if call.duration_ms > 0 => {
            format!("[Call ended after {}:{:02}]", seconds / 60, seconds % 60)
        }
        (CallStep::Ended, CallReason::Declined | CallReason::Busy) => "[Call declined]".into(),
        (CallStep::Ended, _) => "[Call ended without an answer]".into(),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use proptest::proptest;
    use stentor_proto::v1::EventHeader;

    use super::*;

    fn text(content_type: &str, body: &[u8]) -> String {
        let header = EventHeader { content_type: content_type.to_owned().into(), ..EventHeader::default() };
        of_content(&record::Event { header, body: body.to_vec().into() })
    }

    #[test]
    fn a_long_text_is_cut_between_characters() {
        let cut = text("", "三".repeat(MAX_TEXT_BYTES).as_bytes());
        assert!(cut.len() < MAX_TEXT_BYTES + 20 && cut.ends_with("三… [Shortened]"));
    }

    #[test]
    fn a_calendar_event_has_its_times() {
        let body = br#"{"title": "Tea", "start_ms": 60000, "end_ms": 3600000, "location": "Garden"}"#;
        let expected = "[Event] Tea\n1970-01-01 00:01 UTC to 1970-01-01 01:00 UTC\nGarden";
        assert_eq!(text("Application/vnd.stentor.event+json; v=1", body), expected);
    }

    #[test]
    fn coordinates_and_times_stay_within_their_formats() {
        let location = |body: &[u8]| text("application/vnd.stentor.location+json", body);
        assert_eq!(location(br#"{"latitude": -90, "longitude": 13.4}"#), "[Location]\ngeo:-90,13.4");
        assert_eq!(location(br#"{"latitude": 1e300, "longitude": 13.4}"#), UNSUPPORTED);
        assert_eq!(crate::messages::render::delay(1 << 52).attribute("stamp"), Some("9999-12-31T23:59:59.999Z"));
    }

    proptest! {
        #[test]
        fn any_content_has_a_text(name in "poll|card|event|location|.*", body in r#"\[\]|7|\{"options":7\}|.+"#) {
            assert!(!text(&format!("application/vnd.stentor.{name}+json"), body.as_bytes()).is_empty());
        }
    }
}
