//! Tests of the validation of cards, and of calendar files.

use serde_json::json;

use super::*;

/// A valid body of this type with these keys replaced.
fn body(content_type: &str, changes: Value) -> String {
    let mut card = match content_type {
        TASK_LIST => json!({ "title": "Trip", "tasks": [{ "id": "a", "text": "Pack" }] }),
        EVENT => json!({ "title": "Tea", "start_ms": 1_800_000_000_000u64 }),
        _ => json!({ "title": "Tea", "currency": "EUR", "prices": [{ "label": "Pot", "amount": 450 }] }),
    };
    let Value::Object(changes) = changes else { unreachable!() };
    changes.into_iter().for_each(|(key, value)| card[key] = value);
    card.to_string()
}

fn parse(content_type: &str, changes: Value) -> Result<Card, Refusal> {
    Card::parse(content_type.as_bytes(), body(content_type, changes).as_bytes()).map(Option::unwrap)
}

fn prices(amounts: &[i64]) -> Value {
    json!({ "prices": amounts.iter().map(|amount| json!({ "label": "x", "amount": amount })).collect::<Vec<_>>() })
}

fn tasks(ids: impl IntoIterator<Item = String>) -> Value {
    json!({ "tasks": ids.into_iter().map(|id| json!({ "id": id, "text": "x" })).collect::<Vec<_>>() })
}

#[test]
fn a_bad_card_is_refused_with_its_key() {
    let most = MOST as i64;
    for (content_type, changes, named) in [
        (TASK_LIST, json!({ "title": " \n" }), "`title`"),
        (TASK_LIST, json!({ "title": "x".repeat(257) }), "`title`"),
        (TASK_LIST, tasks([]), "`tasks`"),
        (TASK_LIST, tasks((0..101).map(|id| id.to_string())), "`tasks`"),
        (TASK_LIST, tasks(["a".to_owned(), "a".to_owned()]), "`tasks.id`"),
        (TASK_LIST, tasks(["a b".to_owned()]), "`tasks.id`"),
        (TASK_LIST, tasks(["a".repeat(33)]), "`tasks.id`"),
        (TASK_LIST, json!({ "tasks": [{ "id": "a", "text": "" }] }), "`tasks.text`"),
        (TASK_LIST, json!({ "tasks": [["a", "Pack"]] }), "`tasks`"),
        (EVENT, json!({ "start_ms": 0 }), "`start_ms`"),
        (EVENT, json!({ "start_ms": LAST_MS }), "`start_ms`"),
        (EVENT, json!({ "start_ms": "1800000000000" }), "`body`"),
        (EVENT, json!({ "end_ms": 5 }), "`end_ms`"),
        (EVENT, json!({ "zone": "Mars/Olympus" }), "`zone`"),
        (EVENT, json!({ "zone": "Etc/Unknown" }), "`zone`"),
        (EVENT, json!({ "remind_before_ms": REMIND_BEFORE_MS + 1 }), "`remind_before_ms`"),
        (EVENT, json!({ "location": "x".repeat(1_025) }), "`location`"),
        (INVOICE, json!({ "currency": "eur" }), "`currency`"),
        (INVOICE, json!({ "currency": "EURO" }), "`currency`"),
        (INVOICE, json!({ "payload": "x".repeat(129) }), "`payload`"),
        (INVOICE, json!({ "prices": [{ "label": "x", "amount": 1.5 }] }), "`body`"),
        (INVOICE, prices(&[]), "`prices`"),
        (INVOICE, prices(&[1; 21]), "`prices`"),
        (INVOICE, prices(&[5, -5]), "`prices`"),
        (INVOICE, prices(&[5, -6]), "`prices`"),
        (INVOICE, prices(&[most - 1, 1]), "`prices`"),
        (INVOICE, prices(&[i64::MAX, i64::MAX, i64::MIN, i64::MIN, 3]), "`prices.amount`"),
    ] {
        let refusal = parse(content_type, changes.clone()).unwrap_err();
        assert!(refusal.reason == "BAD_CARD" && refusal.message.contains(named), "{changes:.200}: {refusal:?}");
    }
    let twice = r#"{"title":"x","currency":"EUR","currency":"JPY","prices":[{"label":"x","amount":1}]}"#;
    for body in ["", "{", "null", r#"["x","","EUR",[{"label":"x","amount":1}]]"#, twice] {
        assert_eq!(Card::parse(INVOICE.as_bytes(), body.as_bytes()).unwrap_err().reason, "BAD_CARD", "{body}");
    }
}

#[test]
fn cards_at_their_limits_are_valid() {
    let total = |amounts: &[i64]| match parse(INVOICE, prices(amounts)) {
        Ok(Card::Invoice(invoice)) => invoice.total(),
        other => panic!("{other:?}"),
    };
    assert_eq!([total(&[500, -50]), total(&[1; 20]), total(&[MOST as i64 - 1])], [450, 20, MOST - 1]);
    parse(INVOICE, json!({ "payload": "x".repeat(128), "of_a_later_release": [1] })).unwrap();
    let list = parse(TASK_LIST, tasks((0..100).map(|id| format!("{id:032}")))).unwrap();
    assert_eq!(list.rules().unwrap().tasks.len(), 100);
    let remind_ms = |changes| parse(EVENT, changes).unwrap().rules().unwrap().remind_ms;
    assert_eq!([remind_ms(json!({})), remind_ms(json!({ "remind_before_ms": 0 }))], [0, 1_800_000_000_000]);
}

#[test]
fn no_spelling_of_a_content_type_avoids_the_check() {
    let refused = |content_type: &'static str| {
        let item = RunItem { content_type: content_type.into(), body: "{}".into(), ..RunItem::default() };
        Reason::from_number(checked((item, None), || true).0.refused)
    };
    assert_eq!(refused(" Application/VND.stentor.Invoice+JSON ; charset=utf-8"), Some(Reason::BadCard));
    assert_eq!(refused("application/json"), None);
}

fn file(changes: Value) -> v1::CalendarFile {
    let Ok(Card::Event(event)) = parse(EVENT, changes) else { panic!("no event") };
    ics::file(&event, &ics::Version { uid: "u@stentor".into(), sequence: u64::MAX, changed_ms: 1_000 }).unwrap()
}

#[test]
fn a_calendar_file_has_its_times_in_utc() {
    let changes = json!({ "end_ms": 1_800_003_600_000u64, "zone": "Asia/Kolkata", "remind_before_ms": 600_000 });
    let expected = "BEGIN:VCALENDAR VERSION:2.0 PRODID:-//Stentor//Cards//EN BEGIN:VEVENT UID:u@stentor \
        SEQUENCE:2147483647 DTSTAMP:19700101T000001Z DTSTART:20270115T080000Z DTEND:20270115T090000Z SUMMARY:Tea \
        BEGIN:VALARM ACTION:DISPLAY DESCRIPTION:Tea TRIGGER:-PT10M END:VALARM END:VEVENT END:VCALENDAR ";
    assert_eq!(file(changes).text, expected.replace(' ', "\r\n"));
    assert!(!file(json!({ "end_ms": 1_800_000_000_500u64 })).text.contains("DTEND"));
    let last = file(json!({ "start_ms": LAST_MS - 1, "all_day": true, "zone": "Pacific/Kiritimati" }));
    assert!(last.text.contains("DTSTART;VALUE=DATE:99990101\r\nDTEND;VALUE=DATE:99990102\r\n"), "{}", last.text);
}

#[test]
fn no_text_breaks_a_line_or_a_character_of_a_calendar_file() {
    let title = "../a, b; c\\\r\nEND:VEVENT\u{1b}\u{2028}";
    let file = file(json!({ "title": title, "description": "é会🎉".repeat(100) }));
    assert_eq!(file.name, "a-b-c-END-VEVENT.ics");
    assert!(file.text.split("\r\n").all(|line| line.len() <= 75 && !line.contains(char::is_control)));
    let unfolded = file.text.replace("\r\n ", "");
    assert!(unfolded.contains("\r\nSUMMARY:../a\\, b\\; c\\\\\\nEND:VEVENT\\n\r\n"), "{unfolded}");
    assert!(unfolded.contains(&format!("\r\nDESCRIPTION:{}\r\n", "é会🎉".repeat(100))));
}
