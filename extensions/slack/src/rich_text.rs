//! Writes a `rich_text` block, whose elements carry their styles and have no markup.

use serde_json::Value;
use stentor_proto::v1::EntityKind;

use crate::{
    emoji,
    layout::{Layout, field, first_field, items},
};

const STYLES: [(&str, EntityKind); 4] = [
    ("bold", EntityKind::Bold),
    ("italic", EntityKind::Italic),
    ("strike", EntityKind::Strikethrough),
    ("code", EntityKind::Code),
];
const MAX_INDENT: u64 = 8;

pub(crate) fn write(out: &mut Layout, block: &Value) {
    for (index, part) in items(&block["elements"]).iter().enumerate() {
        let write = |out: &mut Layout| match part["type"].as_str().unwrap_or_default() {
            "rich_text_list" => list(out, part),
            "rich_text_preformatted" => out.marked(EntityKind::Code, |out| section(out, part)),
            "rich_text_quote" => out.marked(EntityKind::Quote, |out| section(out, part)),
            _ => section(out, part),
        };
        // The first one can be a cell of a table's row.
        if index == 0 { write(out) } else { out.line(write) }
    }
}

fn list(out: &mut Layout, list: &Value) {
    let indent = "  ".repeat(list["indent"].as_u64().unwrap_or(0).min(MAX_INDENT) as usize);
    for (item, place) in items(&list["elements"]).iter().zip(1..) {
        let number = list["offset"].as_u64().unwrap_or(0).saturating_add(place);
        let bullet = if list["style"] == "ordered" { format!("{indent}{number}. ") } else { format!("{indent}• ") };
        out.line(|out| out.after(&bullet, |out| section(out, item)));
    }
}

fn section(out: &mut Layout, section: &Value) {
    let Some(elements) = section["elements"].as_array() else { return leaf(out, section) };
    elements.iter().for_each(|element| self::section(out, element));
}

fn leaf(out: &mut Layout, element: &Value) {
    let (text, get) = (&mut out.text, |key| field(element, key));
    let start = text.body.len();
    match &*get("type") {
        "emoji" => text.push(&emoji(&get("name")).map_or_else(|| format!(":{}:", get("name")), str::to_owned)),
        "user" => text.push_marked(&format!("@{}", get("user_id")), EntityKind::Mention, &get("user_id")),
        "broadcast" => text.push_marked(&format!("@{}", get("range")), EntityKind::MentionAll, ""),
        "usergroup" => text.push(&format!("@{}", get("usergroup_id"))),
        "channel" => text.push(&format!("#{}", get("channel_id"))),
        _ => {
            let label = first_field(element, &["text", "label", "fallback", "value", "timestamp", "url", "team_id"]);
            match &*get("url") {
                "" => text.push(&label),
                address => text.push_link(&label, address),
            }
        }
    }
    STYLES.iter().filter(|(name, _)| element["style"][name] == true).for_each(|(_, kind)| text.mark(start, *kind, ""));
}
