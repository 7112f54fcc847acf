//! The JSON log format: one object per line, with the event's stable name. Quoted text cannot forge a line or field.

use std::fmt::{self, Write};

use serde_json::Value;
use stentor_proto::text::push_harmless;
use tracing::{
    Event,
    field::{Field, Visit},
};
use tracing_subscriber::fmt::{
    format::Writer,
    time::{FormatTime, SystemTime},
};

/// Writes an event, with how many equal ones were left out before it.
pub(crate) fn write(mut out: Writer<'_>, event: &Event<'_>, request_id: Option<String>, left_out: u64) -> fmt::Result {
    let mut fields = Fields::default();
    event.record(&mut fields);
    let mut time = String::new();
    SystemTime.format_time(&mut Writer::new(&mut time))?;
    let (level, target) = (event.metadata().level().as_str(), event.metadata().target());
    let mut line = Line(String::from("{"));
    line.add("time", &time.into());
    line.add("level", &level.into());
    let first = ["event", "message"].into_iter().filter_map(|name| fields.take(name));
    first.collect::<Vec<_>>().iter().for_each(|(name, value)| line.add(name, value));
    line.add("target", &target.into());
    fields.0.iter().for_each(|(name, value)| line.add(name, value));
    if let Some(id) = request_id {
        line.add("request_id", &id.into());
    }
    if left_out > 0 {
        line.add("left_out", &left_out.into());
    }
    writeln!(out, "{}}}", line.0)
}

struct Line(String);

impl Line {
    fn add(&mut self, name: &str, value: &Value) {
        if self.0.len() > 1 {
            self.0.push(',');
        }
        self.text(&Value::from(name).to_string());
        self.0.push(':');
        self.text(&value.to_string());
    }

    /// JSON escapes what would end a string, and leaves what turns the direction of a terminal or cannot be seen.
    fn text(&mut self, json: &str) {
        let mut shown = String::new();
        for c in json.chars() {
            shown.clear();
            push_harmless(&mut shown, c);
            if shown.chars().eq([c]) {
                self.0.push(c);
            } else {
                // Writing to a string does not fail.
                let _ = c.encode_utf16(&mut [0; 2]).iter().try_for_each(|unit| write!(self.0, "\\u{unit:04x}"));
            }
        }
    }
}

/// In the order in which they were given.
#[derive(Default)]
struct Fields(Vec<(&'static str, Value)>);

impl Fields {
    fn take(&mut self, name: &str) -> Option<(&'static str, Value)> {
        let at = self.0.iter().position(|(known, _)| *known == name)?;
        Some(self.0.remove(at))
    }
}

impl Visit for Fields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.0.push((field.name(), format!("{value:?}").into()));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.0.push((field.name(), value.into()));
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.0.push((field.name(), value.into()));
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.0.push((field.name(), value.into()));
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.0.push((field.name(), value.into()));
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.0.push((field.name(), value.into()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_text_stays_inside_its_string() {
        let mut line = Line("{".into());
        line.add("user", &"eve\u{202e}nna\n\",\"level\":\"x".into());
        line.add("n", &7.into());
        assert_eq!(line.0, r#"{"user":"eve\u202enna\n\",\"level\":\"x","n":7"#);
        let read: Value = serde_json::from_str(&format!("{}}}", line.0)).unwrap();
        assert_eq!(read["user"], "eve\u{202e}nna\n\",\"level\":\"x");
    }
}
