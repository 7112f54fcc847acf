//! Writes the parts of a message as lines of one text.

use std::borrow::Cow;

use serde_json::Value;
use stentor_content::text::Text;
use stentor_proto::v1::EntityKind;

use crate::mrkdwn::{self, Level, Parser};

/// What stands between the items of one line.
pub(crate) const SEPARATOR: &str = " · ";

pub(crate) struct Layout {
    pub(crate) text: Text,
    /// Whether `@name` is a mention also without a tag.
    pub(crate) links_names: bool,
    /// Nothing more is added to a text beyond this size.
    pub(crate) max_bytes: usize,
}

impl Layout {
    /// An empty layout with the same settings.
    pub(crate) fn sibling(&self) -> Self {
        Self { text: Text::default(), ..*self }
    }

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

    /// Writes a plain label as a link. Either of the two can be empty.
    pub(crate) fn link(&mut self, label: &str, address: &str) {
        mrkdwn::push_link(&mut self.text, label.trim(), address.trim());
    }

    /// Writes the label of something that cannot be shown or used here.
    pub(crate) fn placeholder(&mut self, label: &str) {
        if !label.trim().is_empty() {
            self.markup(&format!("[{}]", label.trim()), Level::Plain);
        }
    }

    /// The text without white space at its ends, and whether it was cut.
    pub(crate) fn finish(mut self) -> (Text, bool) {
        let is_truncated = self.text.body.len() > self.max_bytes;
        self.text.shorten(self.max_bytes);
        self.text.trim();
        (self.text, is_truncated)
    }
}

/// Appends a text with its entities.
pub(crate) fn append(text: &mut Text, mut more: Text) {
    more.entities.iter_mut().for_each(|entity| entity.start += text.body.len() as u32);
    text.push(&more.body);
    text.entities.append(&mut more.entities);
}

/// A value as text. Senders put numbers, text objects and any other JSON where Slack documents strings.
pub(crate) fn text_of(value: &Value) -> Cow<'_, str> {
    match value {
        Value::String(text) => text.into(),
        Value::Null => "".into(),
        Value::Array(items) if items.is_empty() => "".into(),
        Value::Object(members) if members.is_empty() => "".into(),
        Value::Object(_) if value["type"].is_string() && value["text"].is_string() => text_of(&value["text"]),
        other => other.to_string().into(),
    }
}

/// A field as text.
pub(crate) fn field<'v>(object: &'v Value, key: &str) -> Cow<'v, str> {
    text_of(&object[key])
}

/// A boolean field, which forms have as text; `None` if it is missing.
pub(crate) fn flag(object: &Value, key: &str) -> Option<bool> {
    let text = field(object, key).trim().to_ascii_lowercase();
    (!text.is_empty()).then(|| !matches!(&*text, "false" | "0" | "no" | "none" | "null"))
}

/// The first of these fields that has text.
pub(crate) fn first_field<'v>(object: &'v Value, keys: &[&str]) -> Cow<'v, str> {
    keys.iter().map(|key| field(object, key)).find(|text| !text.is_empty()).unwrap_or_default()
}

/// The elements of an array; none for any other value.
pub(crate) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
