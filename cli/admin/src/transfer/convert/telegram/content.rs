//! The text of a Telegram message: its entities, and a line for content that is not text.

use serde_json::Value;
use stentor_proto::v1::EntityKind;

use super::{FOLDERS, peer_id};
use crate::transfer::{
    convert::{
        text::{Text, field, first_field, items, nested_texts},
        writer::Writer,
    },
    file_entry::FileEntry,
    warnings::Caveat,
};

/// Content that has no counterpart, by its key.
const UNSUPPORTED: [(&str, &str); 7] = [
    ("game_title", "game"),
    ("invoice_information", "invoice"),
    ("todo_list", "checklist"),
    ("giveaway_information", "giveaway"),
    ("giveaway_results", "giveaway"),
    ("paid_stars_amount", "paid media"),
    ("inline_bot_buttons", "buttons"),
];

pub(super) fn message(writer: &mut Writer<'_>, source: &Value) -> Text {
    let mut text = Text::default();
    if let Some(origin) = source.get("forwarded_from") {
        text.push(&format!("[forwarded from {}]", origin.as_str().unwrap_or("a deleted account")));
        text.push(if field(source, "text").is_empty() && items(&source["text"]).is_empty() { "" } else { "\n" });
    }
    push_parts(writer, &mut text, &source["text"]);
    let mut lines = Vec::new();
    nested_texts(&source["rich_message"], &mut lines);
    if !lines.is_empty() {
        writer.warn(Caveat::Changed, "the layout of a rich message becomes lines of text");
        text.push_line(&lines.join("\n"));
    }
    if let Some(path) = first_field(source, &["photo", "file"]).filter(|path| !attach(writer, source, path)) {
        writer.warn(Caveat::Attachment, "a file is not imported; its message names it");
        let kind =
            first_field(source, &["media_type"]).unwrap_or(if source["photo"].is_string() { "photo" } else { "file" });
        // The path of a file that was not downloaded is an explanation in brackets.
        let name =
            first_field(source, &["sticker_emoji", "file_name"]).or(Some(path).filter(|it| !it.starts_with('(')));
        let name = name.map(|name| format!(": {name}")).unwrap_or_default();
        text.push_line(&format!("[{}{name}]", kind.replace('_', " ")));
    }
    if let Some(described) = described(writer, source) {
        writer.warn(Caveat::Changed, "a poll, a location or a contact becomes text");
        text.push_line(&described);
    }
    for (_, name) in UNSUPPORTED.iter().filter(|(key, _)| source.get(key).is_some()) {
        writer.warn(Caveat::LeftOut, "a game, an invoice, buttons or the like is left out; its message names it");
        text.push_line(&format!("[{name}]"));
    }
    text
}

/// Gives the message its file, if the export has it.
fn attach(writer: &mut Writer<'_>, source: &Value, path: &str) -> bool {
    let is_exported = |path: &&str| path.split_once('/').is_some_and(|(folder, _)| FOLDERS.contains(&folder));
    let number = |key: &str| source[key].as_u64().and_then(|number| u32::try_from(number).ok()).unwrap_or_default();
    let kind = match field(source, "media_type") {
        "voice_message" => "voice",
        "sticker" if path.ends_with(".webp") => "sticker",
        _ => "",
    };
    let entry = FileEntry {
        kind: kind.into(),
        name: field(source, "file_name").into(),
        width: number("width"),
        height: number("height"),
        duration_ms: u64::from(number("duration_seconds")) * 1_000,
        path: path.into(),
        poster_path: first_field(source, &["thumbnail"]).filter(is_exported).unwrap_or_default().into(),
        ..FileEntry::default()
    };
    is_exported(&path) && writer.attach(entry)
}

/// `text` is a string, or a list of strings and entities.
fn push_parts(writer: &mut Writer<'_>, text: &mut Text, parts: &Value) {
    text.push(parts.as_str().unwrap_or_default());
    for part in items(parts) {
        let content = part.as_str().unwrap_or_else(|| field(part, "text"));
        let mentioned = peer_id(&part["user_id"]).and_then(|id| writer.known_user(&id));
        match (field(part, "type"), mentioned) {
            ("bold", _) => text.push_marked(content, EntityKind::Bold, ""),
            ("italic", _) => text.push_marked(content, EntityKind::Italic, ""),
            ("strikethrough", _) => text.push_marked(content, EntityKind::Strikethrough, ""),
            ("spoiler", _) => text.push_marked(content, EntityKind::Spoiler, ""),
            ("blockquote", _) => text.push_marked(content, EntityKind::Quote, ""),
            ("code" | "pre", _) => text.push_marked(content, EntityKind::Code, field(part, "language")),
            ("text_link", _) => text.push_link(content, field(part, "href")),
            ("link", _) if content.contains("://") => text.push_link(content, content),
            ("email", _) => text.push_link(content, &format!("mailto:{content}")),
            ("mention_name", Some(user)) => text.push_marked(content, EntityKind::Mention, user.as_str()),
            ("mention" | "mention_name" | "underline" | "custom_emoji", _) => {
                writer.warn(
                    Caveat::Changed,
                    "underlining, a custom emoji or a mention of an unknown user becomes plain text",
                );
                text.push(content);
            }
            _ => text.push(content),
        }
    }
}

fn described(writer: &mut Writer<'_>, source: &Value) -> Option<String> {
    let mut plain = |parts: &Value| {
        let mut text = Text::default();
        push_parts(writer, &mut text, parts);
        text.body
    };
    if let Some(poll) = source.get("poll") {
        let mut lines = vec![format!("[poll: {}]", plain(&poll["question"]))];
        lines.extend(items(&poll["answers"]).iter().map(|it| format!("{}: {}", plain(&it["text"]), it["voters"])));
        return Some(lines.join("\n"));
    }
    let joined = |parts: &[&str]| parts.iter().filter(|part| !part.is_empty()).copied().collect::<Vec<_>>().join(", ");
    if let Some(contact) = source.get("contact_information") {
        let parts = ["first_name", "last_name", "phone_number"].map(|key| field(contact, key));
        return Some(format!("[contact: {}]", joined(&parts)));
    }
    let point = source.get("location_information")?;
    let [latitude, longitude] =
        ["latitude", "longitude"].map(|key| point.get(key).map(Value::to_string).unwrap_or_default());
    Some(format!(
        "[location: {}]",
        joined(&[field(source, "place_name"), field(source, "address"), &latitude, &longitude])
    ))
}

/// A service message as an action of its actor.
pub(super) fn service(source: &Value) -> Text {
    let members: Vec<_> =
        items(&source["members"]).iter().map(|it| it.as_str().unwrap_or("a deleted account")).collect();
    let (is_self, title) = (members == [field(source, "actor")], first_field(source, &["title", "new_title"]));
    let (members, title) = (members.join(", "), title.unwrap_or_default());
    let body = match field(source, "action") {
        "create_group" => format!("created the group {title}"),
        "create_channel" => format!("created the channel {title}"),
        "topic_created" => format!("created the topic {title}"),
        "edit_group_title" => format!("changed the title to {title}"),
        "edit_group_photo" => "changed the photo".into(),
        "delete_group_photo" => "removed the photo".into(),
        "join_group_by_link" | "join_group_by_request" => "joined".into(),
        "invite_members" if is_self => "joined".into(),
        "invite_members" => format!("added {members}"),
        "remove_members" if is_self => "left".into(),
        "remove_members" => format!("removed {members}"),
        "phone_call" | "group_call" | "conference_call" => match source["duration_seconds"].as_u64() {
            Some(seconds) => format!("made a call of {seconds} s"),
            None => "made a call".into(),
        },
        "" => field(source, "information_text").to_owned(),
        other => format!("[{}]", other.replace('_', " ")),
    };
    Text { body, entities: Vec::new() }
}
