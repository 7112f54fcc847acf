//! Writes a calendar event as an iCalendar file (RFC 5545). Times are in UTC, which every calendar converts to its own zone
//! without a VTIMEZONE. Whole days are dates, which belong to no zone.

use jiff::{Timestamp, tz::TimeZone};
use stentor_proto::{
    reason::Reason,
    v1::{CalendarFile, Refusal},
};

use super::CalendarEvent;

/// Bytes of a line, without its end.
const LINE_BYTES: usize = 75;
const NAME_CHARS: usize = 60;

/// Which event a file is of, and which version of it. A calendar replaces an entry by a later version with the same id.
pub(crate) struct Version {
    pub(crate) uid: String,
    pub(crate) sequence: u64,
    pub(crate) changed_ms: u64,
}

/// The file of a valid event.
pub(crate) fn file(event: &CalendarEvent, version: &Version) -> Result<CalendarFile, Refusal> {
    let zone = event.time_zone()?;
    let lines = lines(event, version, &zone).map_err(|error| Reason::BadCard.with(error.to_string()))?;
    Ok(CalendarFile { name: name(&event.title), text: lines.iter().map(|line| folded(line)).collect() })
}

fn lines(event: &CalendarEvent, version: &Version, zone: &TimeZone) -> Result<Vec<String>, jiff::Error> {
    let at = |ms: u64| Timestamp::from_millisecond(i64::try_from(ms).unwrap_or(i64::MAX));
    let utc = |ms: u64| at(ms).map(|at| at.strftime("%Y%m%dT%H%M%SZ").to_string());
    let date = |ms: u64| at(ms).map(|at| zone.to_datetime(at).date());
    let head = ["BEGIN:VCALENDAR", "VERSION:2.0", "PRODID:-//Stentor//Cards//EN", "BEGIN:VEVENT"];
    let mut lines = Vec::from(head.map(String::from));
    lines.push(format!("UID:{}", version.uid));
    lines.push(format!("SEQUENCE:{}", version.sequence.min(i32::MAX as u64)));
    lines.push(format!("DTSTAMP:{}", utc(version.changed_ms)?));
    if event.all_day {
        let after = date(event.end_ms.saturating_sub(1).max(event.start_ms))?.tomorrow()?;
        lines.push(format!("DTSTART;VALUE=DATE:{}", date(event.start_ms)?.strftime("%Y%m%d")));
        lines.push(format!("DTEND;VALUE=DATE:{}", after.strftime("%Y%m%d")));
    } else {
        lines.push(format!("DTSTART:{}", utc(event.start_ms)?));
        // The end must be later than the start.
        if event.end_ms / 1_000 > event.start_ms / 1_000 {
            lines.push(format!("DTEND:{}", utc(event.end_ms)?));
        }
    }
    for (key, text) in [("SUMMARY", &event.title), ("DESCRIPTION", &event.description), ("LOCATION", &event.location)] {
        lines.extend((!text.is_empty()).then(|| format!("{key}:{}", escaped(text))));
    }
    if let Some(before_ms) = event.remind_before_ms {
        lines.extend([
            "BEGIN:VALARM".into(),
            "ACTION:DISPLAY".into(),
            format!("DESCRIPTION:{}", escaped(&event.title)),
        ]);
        lines.extend([format!("TRIGGER:-{}", duration(before_ms / 1_000)), "END:VALARM".into()]);
    }
    lines.extend(["END:VEVENT", "END:VCALENDAR"].map(String::from));
    Ok(lines)
}

/// Not in days, which are shorter or longer at a change of summer time.
fn duration(seconds: u64) -> String {
    if seconds.is_multiple_of(60) { format!("PT{}M", seconds / 60) } else { format!("PT{seconds}S") }
}

/// A text as a value. No character of it can end the line.
fn escaped(text: &str) -> String {
    let mut value = String::with_capacity(text.len());
    for c in text.replace("\r\n", "\n").chars() {
        match c {
            '\\' | ';' | ',' => value.extend(['\\', c]),
            '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}' => value.push_str("\\n"),
            _ if c.is_control() && c != '\t' => {}
            _ => value.push(c),
        }
    }
    value
}

/// A line with its end, broken between characters where it is too long.
fn folded(line: &str) -> String {
    let (mut text, mut bytes) = (String::with_capacity(line.len() + 2), 0);
    for c in line.chars() {
        if bytes + c.len_utf8() > LINE_BYTES {
            text.push_str("\r\n ");
            bytes = 1;
        }
        text.push(c);
        bytes += c.len_utf8();
    }
    text + "\r\n"
}

/// A file name of the title's letters and digits, which names no folder on any system.
fn name(title: &str) -> String {
    let words: Vec<&str> = title.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty()).collect();
    let stem: String = words.join("-").chars().take(NAME_CHARS).collect();
    format!("{}.ics", if stem.is_empty() { "event" } else { stem.trim_end_matches('-') })
}
