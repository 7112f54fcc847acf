//! A message's text with its entities, built piece by piece.

use serde_json::Value;
use stentor_proto::v1::{EntityKind, TextEntity};

#[derive(Debug, Clone, Default)]
pub(super) struct Text {
    pub(super) body: String,
    pub(super) entities: Vec<TextEntity>,
}

impl Text {
    pub(super) fn push(&mut self, text: &str) {
        self.body.push_str(text);
    }

    /// Appends text on a line of its own.
    pub(super) fn push_line(&mut self, text: &str) {
        if !self.body.is_empty() && !self.body.ends_with('\n') {
            self.body.push('\n');
        }
        self.push(text);
    }

    /// Appends text that is one entity.
    pub(super) fn push_marked(&mut self, text: &str, kind: EntityKind, value: &str) {
        let start = self.body.len();
        self.push(text);
        self.mark(start, kind, value);
    }

    /// Makes the text from byte `start` on an entity.
    pub(super) fn mark(&mut self, start: usize, kind: EntityKind, value: &str) {
        let (start, length) = (start as u32, (self.body.len() - start) as u32);
        if length > 0 {
            self.entities.push(TextEntity { kind: kind.into(), start, length, value: value.to_owned() });
        }
    }

    /// Appends a link. An address that a reader may not open stays visible as plain text.
    pub(super) fn push_link(&mut self, label: &str, address: &str) {
        if stentor_engine::entities::is_link(address) {
            self.push_marked(label, EntityKind::Link, address);
        } else if label == address {
            self.push(label);
        } else {
            self.push(&format!("{label} ({address})"));
        }
    }
}

/// A field that is text; empty if it is missing or of another type.
pub(super) fn field<'v>(object: &'v Value, key: &str) -> &'v str {
    object[key].as_str().unwrap_or_default()
}

/// The first of these fields that has text.
pub(super) fn first_field<'v>(object: &'v Value, keys: &[&str]) -> Option<&'v str> {
    keys.iter().map(|key| field(object, key)).find(|text| !text.is_empty())
}

/// The elements of an array; none for any other value.
pub(super) fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// The values of all `text` keys in a tree of layout blocks. The JSON parser bounds its depth.
pub(super) fn nested_texts<'v>(value: &'v Value, found: &mut Vec<&'v str>) {
    found.extend(first_field(value, &["text"]));
    items(value).iter().for_each(|item| nested_texts(item, found));
    value.as_object().into_iter().flatten().for_each(|(_, child)| nested_texts(child, found));
}
