//! Writes the parts of a webhook's message as lines of one text.

use std::borrow::Cow;

use serde_json::Value;
use stentor_engine::text::Text;
use stentor_proto::v1::EntityKind;

use crate::mrkdwn::{self, Level, Parser};

/// What stands between the items of one line.
const SEPARATOR: &str = " · ";

pub(crate) struct Layout {
    pub(crate) text: Text,
    /// Whether `@name` is a mention also without a tag.
    pub(crate) links_names: bool,
    /// Nothing more is added to a text beyond this size.
    pub(crate) max_bytes: usize,
}

impl Layout {
    /// Writes on a new line. A line that stays empty is left out.
    pub(crate) fn line(&mut self, write: impl FnOnce(&mut Self)) {
        let is_at_start = self.text.body.is_empty() || self.text.body.ends_with('\n');
        self.after(if is_at_start { "" } else { "\n" }, write);
    }

    /// Writes a separator, and takes it back if nothing follows.
    pub(crate) fn after(&mut self, separator: &str, write: impl FnOnce(&mut Self)) {
        let before = self.text.body.len();
        if before <= self.max_bytes {
            self.text.push(separator);
            write(self);
            if self.text.body.len() == before + separator.len() {
                self.text.body.truncate(before);
            }
        }
    }

    /// Writes the items side by side.
    pub(crate) fn row(&mut self, items: &[Value], write: impl Fn(&mut Self, &Value)) {
        let start = self.text.body.len();
        for item in items {
            self.after(if self.text.body.len() > start { SEPARATOR } else { "" }, |out| write(out, item));
        }
    }

    pub(crate) fn marked(&mut self, kind: EntityKind, write: impl FnOnce(&mut Self)) {
        let start = self.text.body.len();
        write(self);
        self.text.mark(start, kind, "");
    }

    pub(crate) fn markup(&mut self, source: &str, level: Level) {
        Parser { text: &mut self.text, names: &mut (), links_names: self.links_names }.push(source.trim_end(), level);
    }

    pub(crate) fn plain(&mut self, source: &str) {
        mrkdwn::emojis(&mrkdwn::unescaped(source.trim_end()), &mut self.text);
    }

    /// Writes a plain label as a link. Either of the two can be empty.
    pub(crate) fn link(&mut self, label: &str, address: &str) {
        let (mut shown, address) = (Text::default(), address.trim());
        mrkdwn::emojis(&mrkdwn::unescaped(label.trim()), &mut shown);
        match (shown.body.as_str(), address) {
            (label, "") => self.text.push(label),
            ("", address) => self.text.push_link(address, address),
            (label, address) => self.text.push_link(label, address),
        }
    }
}

/// A field as text. Senders also put numbers and booleans where Slack documents strings.
pub(crate) fn field<'v>(object: &'v Value, key: &str) -> Cow<'v, str> {
    match &object[key] {
        Value::String(text) => text.into(),
        other @ (Value::Number(_) | Value::Bool(_)) => other.to_string().into(),
        _ => "".into(),
    }
}

/// The first of these fields that has text.
pub(crate) fn first_field<'v>(object: &'v Value, keys: &[&str]) -> Cow<'v, str> {
    keys.iter().map(|key| field(object, key)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// The elements of an array; none for any other value.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
