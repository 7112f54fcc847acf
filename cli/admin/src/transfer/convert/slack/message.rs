//! Converts one message of Slack, with its thread, files, reactions and pin.

use std::{collections::HashMap, io, rc::Rc};

use serde_json::Value;
use stentor_proto::ids::UserId;

use super::{
    markup::{self, Markup},
    micros, user,
};
use crate::transfer::{
    convert::{
        index::Index,
        text::{Text, field, first_field, items, nested_texts},
        writer::{Message, Writer},
    },
    file_entry::FileEntry,
    warnings::Caveat,
};

/// The conversation that is being read.
pub(super) struct Channel<'a> {
    names: &'a HashMap<String, String>,
    /// The paths of files, by id.
    uploads: &'a HashMap<String, String>,
    index: Index,
    /// Who pinned which message, as the list of channels has it.
    pins: HashMap<i64, &'a str>,
}

impl<'a> Channel<'a> {
    pub(super) fn new(
        about: &'a Value,
        names: &'a HashMap<String, String>,
        uploads: &'a HashMap<String, String>,
    ) -> Self {
        let pins = items(&about["pins"]).iter().filter_map(|pin| Some((micros(&pin["id"])?, field(pin, "user"))));
        Self { names, uploads, index: Index::default(), pins: pins.collect() }
    }

    pub(super) fn report_missing_pins(&self, writer: &mut Writer<'_>) {
        for _ in &self.pins {
            writer.warnings.add_general(Caveat::LeftOut, "a pin of a message that is not in the export is left out");
        }
    }

    pub(super) fn message(&mut self, writer: &mut Writer<'_>, ts: i64, source: &Value) -> io::Result<()> {
        let subtype = field(source, "subtype");
        let omitted = match subtype {
            "message_changed" | "message_deleted" => Some("a log entry of an edit or a deletion is left out"),
            "channel_join" | "channel_leave" | "group_join" | "group_leave" | "pinned_item" | "unpinned_item" => {
                Some("a notice of a join, a leave or a pin is left out")
            }
            _ => self.index.get(ts)?.map(|_| "a second copy of a message is left out"),
        };
        if let Some(warning) = omitted {
            writer.warn(Caveat::LeftOut, warning);
            return Ok(());
        }
        let (sender, is_deleted) = (sender(writer, source)?, subtype == "tombstone");
        let text = if is_deleted { Text::default() } else { self.text(writer, source)? };
        let parent = micros(&source["thread_ts"]).filter(|&parent| parent != ts);
        let reply_to = parent.map(|parent| self.index.get(parent)).transpose()?;
        if reply_to == Some(None) {
            writer.warn(
                Caveat::Changed,
                "a reply to a message that is not in this or an earlier import leaves its thread",
            );
        }
        let message = Message {
            time_ms: ts as u64 / 1_000,
            body: text.body.into(),
            entities: text.entities,
            is_action: subtype == "me_message" || subtype.starts_with("channel_") || subtype.starts_with("group_"),
            is_edited: source["edited"].is_object(),
            is_deleted,
            reply_to: reply_to.flatten(),
            missing_parent_ms: parent.filter(|_| reply_to == Some(None)).map(|micros| micros as u64 / 1_000),
            reactions: if is_deleted { Vec::new() } else { reactions(writer, source)? },
        };
        let Some(seq) = writer.message(&sender, message)? else { return Ok(()) };
        self.index.insert(ts, seq)?;
        let listed = self.pins.remove(&ts);
        if !is_deleted && (listed.is_some() || !items(&source["pinned_to"]).is_empty()) {
            let by = first_field(&source["pinned_info"], &["pinned_by"]).or(listed.filter(|by| !by.is_empty()));
            let by = by.map_or(Ok(sender), |by| user(writer, by))?;
            writer.pin(&by, seq)?;
        }
        Ok(())
    }

    fn text(&self, writer: &mut Writer<'_>, source: &Value) -> io::Result<Text> {
        let mut markup = Markup { writer, channels: self.names, text: Text::default() };
        markup.push_line(field(source, "text"))?;
        // Blocks of people repeat the text. Those of apps are the content, and the text is a summary at most.
        let mut parts = Vec::new();
        for block in items(&source["blocks"]) {
            if field(block, "type") != "rich_text" || markup.text.body.is_empty() {
                nested_texts(block, &mut parts);
            }
        }
        for attachment in items(&source["attachments"]) {
            if first_field(attachment, &["original_url", "from_url"]).is_some() && attachment["is_share"] != true {
                markup.writer.warn(Caveat::LeftOut, "the preview of a link is left out");
                continue;
            }
            let before = parts.len();
            parts.extend(
                ["pretext", "title", "title_link", "text"].map(|key| first_field(attachment, &[key])).iter().flatten(),
            );
            let fields = items(&attachment["fields"]).iter();
            parts.extend(fields.flat_map(|it| [first_field(it, &["title"]), first_field(it, &["value"])]).flatten());
            nested_texts(&attachment["blocks"], &mut parts);
            parts.extend(first_field(attachment, &["fallback"]).filter(|_| parts.len() == before));
        }
        parts.retain(|part| *part != field(source, "text"));
        if !parts.is_empty() {
            markup.writer.warn(Caveat::Changed, "the layout of an app's or a shared message becomes lines of text");
        }
        parts.into_iter().try_for_each(|part| markup.push_line(part))?;
        let Markup { writer, mut text, .. } = markup;
        for file in items(&source["files"]).iter().chain(Some(&source["file"]).filter(|file| file.is_object())) {
            let name = field(file, "name").to_owned();
            let entry = self.uploads.get(field(file, "id")).map(|path| FileEntry {
                name,
                path: path.clone(),
                ..FileEntry::default()
            });
            let warning = match entry.and_then(|entry| writer.attach_from_root(entry)) {
                Some(size) if file["size"].as_u64().is_none_or(|expected| expected == size) => continue,
                Some(_) => {
                    "a file has another size than in Slack, as after a failed download; its message keeps the link"
                }
                None => "a file is not imported; its message names it and links to Slack",
            };
            writer.warn(Caveat::Attachment, warning);
            let label = format!("[file: {}]", first_field(file, &["name", "title", "id"]).unwrap_or("deleted"));
            text.push_line("");
            // The query of a download address has the export's access token.
            match first_field(file, &["permalink", "url_private"]).and_then(|link| link.split('?').next()) {
                Some(link) => text.push_link(&label, link),
                None => text.push(&label),
            }
        }
        Ok(text)
    }
}

/// An integration chooses its name freely, so the name is marked and cannot be that of a person.
fn sender(writer: &mut Writer<'_>, source: &Value) -> io::Result<UserId> {
    if let Some(id) = first_field(source, &["user"]).or(first_field(&source["comment"], &["user"])) {
        return user(writer, id);
    }
    let name = first_field(source, &["username"]).or(first_field(&source["bot_profile"], &["name"]));
    let name = format!("{} (bot)", name.or(first_field(source, &["bot_id"])).unwrap_or("unknown"));
    writer.user(Some(&name), &name)
}

fn reactions(writer: &mut Writer<'_>, source: &Value) -> io::Result<Vec<(Rc<str>, UserId)>> {
    let mut reactions = Vec::new();
    for reaction in items(&source["reactions"]) {
        let (name, users) = (field(reaction, "name"), items(&reaction["users"]));
        let emoji = markup::emoji(name).map_or_else(|| format!(":{name}:").into(), Rc::<str>::from);
        if emoji.starts_with(':') {
            writer.warn(Caveat::Changed, "a reaction with a custom emoji keeps its name, such as :party:");
        }
        if reaction["count"].as_u64().is_some_and(|count| count > users.len() as u64) {
            writer.warn(Caveat::LeftOut, "reactions whose users the export does not name are left out");
        }
        for id in users.iter().filter_map(Value::as_str) {
            reactions.push((emoji.clone(), user(writer, id)?));
        }
    }
    Ok(reactions)
}
