//! Converts `result.json` of Telegram Desktop: one chat, or an account with its lists of chats.
//!
//! A group's name becomes its id and title. A service message becomes an action, such as `added Bob`, and media that
//! the export lacks a line of text, such as `[photo]`. The export has no unpinning.

mod content;

use std::{
    collections::{HashMap, HashSet},
    io,
    rc::Rc,
    sync::Arc,
};

use jiff::civil::DateTime;
use serde_json::Value;
use stentor_proto::{ids::UserId, v1::ConversationKind};

use super::{
    index::Index,
    json::Json,
    moment,
    text::{field, first_field, items},
    writer::{Chat, Message, Writer},
};
use crate::transfer::{
    source::{Source, invalid},
    warnings::Caveat,
};

/// One of these stands near the beginning of an export, apart from white space.
pub(in crate::transfer) const MARKS: [&str; 4] =
    ["\"messages\":[", "\"chats\":{", "\"personal_information\":{", "{\"about\":\""];

/// The folders in which an export has its files.
pub(in crate::transfer) const FOLDERS: [&str; 7] =
    ["chats", "files", "photos", "round_video_messages", "stickers", "video_files", "voice_messages"];

pub(in crate::transfer) fn convert(file: &Arc<Source>, writer: &mut Writer<'_>) -> io::Result<()> {
    writer.users.product = "telegram:";
    let mut export = Export { json: Json::new(file), writer, account: None };
    export.object(true)?;
    export.json.end()
}

struct Export<'a, 'w> {
    json: Json,
    writer: &'a mut Writer<'w>,
    /// The user whose account it is.
    account: Option<UserId>,
}

/// What the messages of a chat say about it.
#[derive(Default)]
struct History {
    index: Index,
    /// The speakers' names, by which service messages refer to them.
    names: HashMap<UserId, String>,
    left: HashSet<String>,
    /// Its times depend on `TZ`.
    has_local_times: bool,
}

impl Export<'_, '_> {
    /// Reads a chat, or the whole document. Its keys may have any order.
    fn object(&mut self, is_document: bool) -> io::Result<()> {
        let (mut about, mut history) = (Value::Object(serde_json::Map::new()), None);
        self.json.expect(b'{')?;
        while let Some(key) = self.json.next_key()? {
            self.writer.warnings.line = self.json.line;
            match key.as_str() {
                "name" | "type" | "id" => about[&key] = self.json.value()?,
                "messages" => history = Some(self.messages()?),
                "chats" | "left_chats" if is_document && history.is_none() => self.chats()?,
                "personal_information" => {
                    let person: Value = self.json.value()?;
                    let name = format!("{} {}", field(&person, "first_name"), field(&person, "last_name"));
                    let id = peer_id(&person["user_id"]);
                    self.account = id.map(|id| self.writer.user(Some(&id), &name)).transpose()?;
                }
                "about" => self.json.skip()?,
                _ => {
                    self.writer.warn(Caveat::LeftOut, "a section without messages, such as the contacts, is left out");
                    self.json.skip()?;
                }
            }
        }
        match history {
            Some(history) => self.finish(&about, &history),
            None if is_document => Ok(()),
            None => Err(invalid(format!("the chat that ends at line {} has no `messages`", self.json.line))),
        }
    }

    fn chats(&mut self) -> io::Result<()> {
        self.json.expect(b'{')?;
        while let Some(key) = self.json.next_key()? {
            if key != "list" {
                self.json.skip()?;
                continue;
            }
            self.json.expect(b'[')?;
            while self.json.has_next(b']')? {
                self.object(false)?;
            }
        }
        Ok(())
    }

    fn messages(&mut self) -> io::Result<History> {
        let mut history = History::default();
        self.writer.begin()?;
        self.json.expect(b'[')?;
        while self.json.has_next(b']')? {
            self.writer.warnings.line = self.json.line;
            history.add(self.writer, &self.json.value()?)?;
        }
        Ok(history)
    }

    fn finish(&mut self, about: &Value, history: &History) -> io::Result<()> {
        let has_left = |user: &UserId| history.names.get(user).is_some_and(|name| history.left.contains(name));
        let mut members: Vec<UserId> = self.writer.speakers().iter().filter(|user| !has_left(user)).cloned().collect();
        let (name, kind) = (field(about, "name"), field(about, "type"));
        let is_personal = matches!(kind, "personal_chat" | "bot_chat");
        let kind = if is_personal || kind == "saved_messages" {
            // A personal chat has the id and the name of the other person, who may never have written.
            let peer = peer_id(&about["id"]).filter(|_| is_personal && members.len() < 2);
            let peer = peer.map(|id| self.writer.user(Some(&id), name)).transpose()?;
            let silent: Vec<_> =
                peer.into_iter().chain(self.account.clone()).filter(|it| !members.contains(it)).collect();
            members.extend(silent);
            let is_direct = members.len() == if is_personal { 2 } else { 1 };
            if !is_direct && !self.writer.speakers().is_empty() {
                self.writer.warn(Caveat::Users, "a personal chat whose two users are not both known becomes a group");
            }
            if is_direct { ConversationKind::Direct } else { ConversationKind::Group }
        } else {
            let warning = "Telegram exports no members: the participants are those who wrote and have not left";
            self.writer.warnings.add_general(Caveat::Users, warning);
            if kind.ends_with("_channel") { ConversationKind::Channel } else { ConversationKind::Group }
        };
        let source_id = number(&about["id"]).map(|id| id.to_string()).unwrap_or_default();
        let id = if name.is_empty() { format!("telegram-{source_id}") } else { name.to_owned() };
        // A personal chat has the other person's id, which differs between its two users and repeats in other accounts.
        let stable_id = match kind {
            _ if history.has_local_times || source_id.is_empty() => None,
            ConversationKind::Direct => Some("direct"),
            _ => (!is_personal).then_some(source_id.as_str()),
        };
        let stable_id = stable_id.map(|id| self.writer.users.source_id(id));
        self.writer.finish(Chat {
            name: id,
            source_id,
            stable_id,
            kind,
            members,
            title: name.to_owned(),
            ..Chat::default()
        })
    }
}

/// `user123` or `channel123`. Older exports, and some fields, have a user's number alone.
fn peer_id(id: &Value) -> Option<String> {
    id.as_str().map(str::to_owned).or_else(|| number(id).map(|number| format!("user{number}")))
}

/// A whole number, also as text or as another program has rewritten it: `2.0`.
fn number(value: &Value) -> Option<i64> {
    let whole = value.as_f64().filter(|number| number.fract() == 0.0).map(|number| number as i64);
    value.as_i64().or(whole).or_else(|| value.as_str()?.parse().ok())
}

/// Older exports give every other message an edit at the epoch, in local time.
fn is_edited(source: &Value) -> bool {
    first_field(source, &["edited"]).is_some_and(|time| !time.starts_with("1970-") && !time.starts_with("1969-"))
}

fn person(writer: &mut Writer<'_>, source: &Value, key: &str) -> io::Result<Option<UserId>> {
    match (peer_id(&source[format!("{key}_id")]), field(source, key)) {
        (None, "") => Ok(None),
        (id, name) => writer.user(id.as_deref(), name).map(Some),
    }
}

fn time_ms(writer: &mut Writer<'_>, source: &Value) -> io::Result<u64> {
    if let Some(seconds) = number(&source["date_unixtime"]).and_then(|seconds| u32::try_from(seconds).ok()) {
        return Ok(u64::from(seconds) * 1_000);
    }
    writer.warn(Caveat::Time, "a message has no `date_unixtime`, so its time is read as a local one; TZ changes this");
    let date = DateTime::strptime("%FT%T%.f", field(source, "date")).ok();
    let ms = date.and_then(|date| u64::try_from(moment::local(date)).ok());
    ms.ok_or_else(|| invalid(format!("the message at line {} has no valid `date`", writer.warnings.line)))
}

impl History {
    fn add(&mut self, writer: &mut Writer<'_>, source: &Value) -> io::Result<()> {
        let is_service = field(source, "type") == "service";
        let key = if is_service { "actor" } else { "from" };
        let Some(sender) = person(writer, source, key)? else {
            writer.warn(Caveat::LeftOut, "a message without a sender, such as an unsupported one, is left out");
            return Ok(());
        };
        let id = number(&source["id"]);
        if self.seq_of(id)?.is_some() {
            writer.warn(Caveat::LeftOut, "a second copy of a message is left out");
            return Ok(());
        }
        self.note_members(&sender, field(source, key), source);
        if field(source, "action") == "pin_message" {
            if let Some(seq) = self.seq_of(number(&source["message_id"]))? {
                writer.warn(Caveat::Changed, "Telegram exports no unpinning: a message that was pinned once is pinned");
                return writer.pin(&sender, seq);
            }
            writer.warn(Caveat::LeftOut, "a pin of a message that is not in the export is left out");
            return Ok(());
        }
        let text = if is_service { content::service(source) } else { content::message(writer, source) };
        let parent = number(&source["reply_to_message_id"]);
        let reply_to = self.seq_of(parent.filter(|_| source["reply_to_peer_id"].is_null()))?;
        if parent.is_some() && reply_to.is_none() {
            writer.warn(Caveat::Changed, "a reply to a message that is not in the export becomes an ordinary message");
        }
        self.has_local_times |= number(&source["date_unixtime"]).is_none();
        let message = Message {
            time_ms: time_ms(writer, source)?,
            body: text.body.into(),
            entities: text.entities,
            is_action: is_service,
            is_edited: !is_service && is_edited(source),
            is_deleted: false,
            reply_to,
            missing_parent_ms: None,
            reactions: reactions(writer, source)?,
        };
        match (id, writer.message(&sender, message)?) {
            (Some(id), Some(seq)) => self.index.insert(id, seq),
            _ => Ok(()),
        }
    }

    fn seq_of(&self, id: Option<i64>) -> io::Result<Option<u64>> {
        id.map_or(Ok(None), |id| self.index.get(id))
    }

    fn note_members(&mut self, sender: &UserId, name: &str, source: &Value) {
        self.names.entry(sender.clone()).or_insert_with(|| name.to_owned());
        self.left.remove(name);
        for member in items(&source["members"]).iter().filter_map(Value::as_str) {
            match field(source, "action") {
                "remove_members" => self.left.insert(member.to_owned()),
                _ => self.left.remove(member),
            };
        }
    }
}

/// An export names only the most recent users of each reaction.
fn reactions(writer: &mut Writer<'_>, source: &Value) -> io::Result<Vec<(Rc<str>, UserId)>> {
    let mut reactions = Vec::new();
    for reaction in items(&source["reactions"]) {
        let Some(emoji) = first_field(reaction, &["emoji"]) else {
            writer.warn(Caveat::LeftOut, "a paid reaction, or one with a custom emoji, is left out");
            continue;
        };
        // Telegram omits the variation selector that keyboards add, so the same heart would count twice.
        let (emoji, before) =
            (Rc::<str>::from(emojis::get(emoji).map_or(emoji, |known| known.as_str())), reactions.len());
        for recent in items(&reaction["recent"]) {
            reactions.extend(person(writer, recent, "from")?.map(|user| (emoji.clone(), user)));
        }
        if number(&reaction["count"]).is_some_and(|count| count > (reactions.len() - before) as i64) {
            writer.warn(Caveat::LeftOut, "reactions whose users the export does not name are left out");
        }
    }
    Ok(reactions)
}
