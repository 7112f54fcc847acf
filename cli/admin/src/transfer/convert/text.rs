//! Reads texts from the JSON of an export.

use serde_json::Value;
pub(super) use stentor_content::text::Text;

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
