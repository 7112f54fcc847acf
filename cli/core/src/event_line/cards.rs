//! Describes task lists, calendar events, invoices and their changes, in words and as JSON.

use jiff::tz::TimeZone;
use serde_json::{Value, json};
use stentor_client::{
    About, Event, Seq,
    rpc::{Attendance, CardChange, PaymentStatus},
};

use super::{moment, short, span};
use crate::{text::one_line, timestamp};

/// The name of a card's type (`tasks`, `event` or `invoice`) and its body; `None` for any other content.
pub fn read(content_type: &str, body: &[u8]) -> Option<(&'static str, Value)> {
    let content_type = content_type.split(';').next()?.trim().to_ascii_lowercase();
    let name = content_type.strip_prefix("application/vnd.stentor.")?.strip_suffix("+json")?;
    let name = ["tasks", "event", "invoice"].into_iter().find(|known| *known == name)?;
    Some((name, serde_json::from_slice(body).ok().filter(|card: &Value| card["title"].is_string())?))
}

/// The entries of one of a card's lists.
pub fn list<'a>(card: &'a Value, key: &str) -> &'a [Value] {
    card[key].as_array().map_or(&[], Vec::as_slice)
}

/// A text of a card; empty if it has none.
pub fn text<'a>(value: &'a Value, key: &str) -> &'a str {
    value[key].as_str().unwrap_or_default()
}

/// What a card says. The caller escapes it for display.
pub fn words(name: &str, card: &Value) -> String {
    let mut parts = vec![format!("{name}: {}", text(card, "title"))];
    match name {
        "tasks" => {
            parts.extend(list(card, "tasks").iter().map(|it| format!("{}) {}", text(it, "id"), text(it, "text"))))
        }
        "event" => {
            parts.extend([when(card), text(card, "location").to_owned()]);
            parts.extend(card["remind_before_ms"].as_u64().map(|ms| match ms {
                0 => "reminder at the start".to_owned(),
                _ => format!("reminder {} before", span(ms)),
            }));
        }
        _ => {
            let total: i128 = list(card, "prices").iter().filter_map(|it| it["amount"].as_i64()).map(i128::from).sum();
            parts.push(format!("{total} in the smallest unit of {}", text(card, "currency")));
        }
    }
    parts.push(text(card, "description").to_owned());
    parts.retain(|part| !part.is_empty());
    parts.join(" · ")
}

/// Times by this machine's zone. Whole days are those of the event's zone, wherever the reader is.
fn when(event: &Value) -> String {
    let [start_ms, end_ms] = ["start_ms", "end_ms"].map(|key| event[key].as_u64().unwrap_or_default());
    let zone = TimeZone::get(text(event, "zone")).unwrap_or(TimeZone::UTC);
    let date = |ms| timestamp(ms).map_or_else(|| moment(ms), |at| zone.to_datetime(at).date().to_string());
    let (first, last) = match event["all_day"] == true {
        true => (date(start_ms), date(end_ms.saturating_sub(1).max(start_ms))),
        false => (moment(start_ms), moment(end_ms.max(start_ms))),
    };
    if first == last { first } else { format!("{first} to {last}") }
}

/// A change as a sentence of its own, unless it reads as something that its sender did.
pub(super) fn sentence(event: &Event) -> Option<String> {
    let Some(About::Card(seq, change)) = &event.about else { return None };
    match change.reminder || !change.payment.is_empty() {
        true => Some(done(*seq, change, &event.subject)),
        false => event.sender.is_empty().then(|| format!("somebody {}", done(*seq, change, &event.subject))),
    }
}

/// A change in words.
pub(super) fn done(seq: Seq, change: &CardChange, subject: &str) -> String {
    let (task, name) = (one_line(&change.task), one_line(if subject.is_empty() { "somebody" } else { subject }));
    if change.reminder {
        return format!("reminder of the event {seq}");
    }
    if !change.payment.is_empty() {
        return match change.status() {
            PaymentStatus::Paid => format!("{name} paid the invoice {seq}"),
            PaymentStatus::Refunded => format!("{name} got a refund for the invoice {seq}"),
            _ => format!("a payment of the invoice {seq} has changed"),
        };
    }
    if change.attendance.is_some() {
        return match change.attendance() {
            Attendance::Accepted => format!("accepted the event {seq}"),
            Attendance::Tentative => format!("may attend the event {seq}"),
            Attendance::Declined => format!("declined the event {seq}"),
            _ => format!("took the response to the event {seq} back"),
        };
    }
    let ticked = change.done.map(|done| if done { "ticked" } else { "unticked" });
    let to = if subject.is_empty() { "nobody" } else { name.as_str() };
    match (ticked, change.assigned) {
        (Some(ticked), true) => format!("{ticked} task {task} of {seq}, and assigned it to {to}"),
        (Some(ticked), false) => format!("{ticked} task {task} of {seq}"),
        (None, _) => format!("assigned task {task} of {seq} to {to}"),
    }
}

/// A change as JSON.
pub(super) fn value(seq: Seq, change: &CardChange) -> Value {
    let mut value = json!({ "seq": seq.0 });
    if change.reminder {
        value["reminder"] = true.into();
    } else if !change.payment.is_empty() {
        value["payment"] = json!(change.payment);
        value["status"] = short(change.status().as_str_name(), "PAYMENT_STATUS_").into();
    } else if change.attendance.is_some() {
        value["attendance"] = short(change.attendance().as_str_name(), "ATTENDANCE_").into();
    } else {
        value["task"] = json!(change.task);
        value["done"] = json!(change.done);
        value["assigned"] = json!(change.assigned);
    }
    value
}

#[cfg(test)]
mod tests {
    use stentor_proto::{Message, record, v1};

    use super::*;

    fn line(name: &str, card: &Value) -> String {
        let (name, card) = read(&format!("application/vnd.stentor.{name}+json"), card.to_string().as_bytes()).unwrap();
        words(name, &card)
    }

    #[test]
    fn whole_days_are_those_of_the_events_zone() {
        // From 2027-03-14 00:00 to 2027-03-16 00:00 in Auckland.
        let (start_ms, end_ms) = (1_804_935_600_000u64, 1_805_108_400_000u64);
        let fair = json!({ "title": "Fair", "start_ms": start_ms, "end_ms": end_ms, "zone": "Pacific/Auckland", "all_day": true });
        assert_eq!(line("event", &fair), "event: Fair · 2027-03-14 to 2027-03-15");
    }

    #[test]
    fn an_invoice_has_its_total() {
        let tea = json!({ "title": "Tea", "currency": "EUR", "prices": [{ "amount": 500 }, { "amount": -50 }] });
        assert_eq!(line("invoice", &tea), "invoice: Tea · 450 in the smallest unit of EUR");
        assert_eq!(read("application/vnd.stentor.tasks+json", b"[]"), None);
    }

    #[test]
    fn changes_without_an_actor_are_sentences() {
        let said = |sender: &'static str, change: v1::CardChange| {
            let (relation, sender, subject) = (v1::Relation::Card.into(), sender.into(), "ann\x1b".into());
            let header = v1::EventHeader { relation, about_seq: 3, sender, subject, ..Default::default() };
            sentence(&record::Event { header, body: change.encode_to_vec().into() }.into())
        };
        let paid = v1::CardChange { payment: "p".into(), status: v1::PaymentStatus::Paid.into(), ..Default::default() };
        assert_eq!(said("shop", paid).unwrap(), "ann␛ paid the invoice 3");
        let ticked = v1::CardChange { task: "a".into(), done: Some(true), ..Default::default() };
        assert_eq!(said("", ticked.clone()).unwrap(), "somebody ticked task a of 3");
        assert_eq!(said("bob", ticked), None);
    }
}
