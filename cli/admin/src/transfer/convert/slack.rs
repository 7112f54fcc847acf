//! Converts Slack's export: lists of users and conversations, and a folder per conversation with a file per day.
//!
//! An integration becomes the user `NAME (bot)`, and a custom emoji stays `:name:`. A file that was not downloaded
//! becomes `[file: NAME]` with a link to Slack, without the export's access token.

mod markup;
mod message;

use std::{
    collections::{BTreeSet, HashMap},
    io,
};

use jiff::civil::Date;
use serde::Deserialize;
use serde_json::Value;
use stentor_proto::{ids::UserId, v1::ConversationKind};
use unicode_normalization::UnicodeNormalization;

use self::message::Channel;
use super::{
    json::{self, Json},
    text::{field, first_field, items},
    users::shortened,
    writer::{Chat, MAX_TITLE_BYTES, Writer},
};
use crate::transfer::input::{SLACK_LISTS as LISTS, file_name};
use crate::transfer::{archive::Archive, source::invalid, warnings::Caveat};

const USER_LISTS: [&str; 2] = ["users.json", "org_users.json"];
/// A day's messages are sorted by time in runs of this size.
const SORTED_BYTES: usize = 32 * 1024 * 1024;

/// The folder in which download tools put the files of an export.
pub(in crate::transfer) const UPLOADS: &str = "__uploads";

/// The id of the file at `__uploads/ID/NAME` or `CHANNEL/attachments/ID-NAME`.
fn upload_id(path: &str) -> Option<&str> {
    let mut parts = path.rsplit('/');
    match (parts.next()?, parts.next()?, parts.next()) {
        (_, id, Some(UPLOADS)) => Some(id),
        (name, "attachments", _) if name.starts_with('F') => name.split_once('-').map(|(id, _)| id),
        _ => None,
    }
}

/// The paths of downloaded files, by their ids. Tools change a file's name to suit the file system.
pub(in crate::transfer) fn uploads(paths: impl Iterator<Item = String>) -> HashMap<String, String> {
    paths.filter_map(|path| Some((upload_id(&path)?.to_owned(), path))).collect()
}

/// Lists may be in any folder: an archive may have been packed again, and Enterprise Grid has one per workspace.
pub(in crate::transfer) fn convert(
    archive: &Archive,
    uploads: &HashMap<String, String>,
    all_private: bool,
    writer: &mut Writer<'_>,
) -> io::Result<()> {
    writer.users.product = "slack:";
    // A user can upload a file that is named like a list.
    let own_files = || archive.names("").filter(|name| upload_id(name).is_none());
    let mut export = Export {
        archive,
        writer,
        uploads,
        all_private,
        unread: own_files().collect(),
        folders: BTreeSet::new(),
        names: HashMap::new(),
    };
    let lists = |names: &'static [&str]| own_files().filter(move |name| names.contains(&file_name(name)));
    for list in lists(&USER_LISTS) {
        export.each(list, |export, user| listed_user(export.writer, user))?;
    }
    for list in lists(&LISTS) {
        export.each(list, |export, channel| {
            // Each mention of a channel copies its name.
            let name = shortened(field(channel, "name"), MAX_TITLE_BYTES);
            export.names.insert(field(channel, "id").to_owned(), name.to_owned());
            Ok(())
        })?;
    }
    for list in lists(&LISTS) {
        export.each(list, |export, channel| export.conversation(list, channel))?;
    }
    for name in export.unread {
        name.clone_into(&mut export.writer.warnings.part);
        let what =
            if is_day(file_name(name)) { "messages of a conversation that no list names" } else { "no messages" };
        export.writer.warnings.add_general(Caveat::LeftOut, &format!("a file with {what} is left out"));
    }
    Ok(())
}

fn is_day(file: &str) -> bool {
    Date::strptime("%Y-%m-%d.json", file).is_ok()
}

fn listed_user(writer: &mut Writer<'_>, listed: &Value) -> io::Result<()> {
    let user = writer.user(Some(field(listed, "id")), field(listed, "name"))?;
    if let Some(name) = display_name(&listed["profile"]).or(display_name(listed)) {
        writer.users.set_display_name(&user, name);
    }
    Ok(())
}

/// Slack shows the full name of a user who has chosen no display name.
fn display_name(profile: &Value) -> Option<&str> {
    first_field(profile, &["display_name", "real_name"])
}

/// The user with this id of Slack. Guests of other workspaces are not in the list of users.
fn user(writer: &mut Writer<'_>, id: &str) -> io::Result<UserId> {
    if let Some(known) = writer.known_user(id) {
        return Ok(known);
    }
    if id == "USLACKBOT" {
        return writer.user(Some(id), "slackbot");
    }
    writer.warn(Caveat::Users, "a user is not in users.json, and has their Slack id as user id");
    writer.user(Some(id), id)
}

/// A time such as `1700000000.000200` in microseconds, which is also a message's id.
fn micros(ts: &Value) -> Option<i64> {
    let text = ts.as_str().map_or_else(|| ts.to_string(), str::to_owned);
    let (seconds, fraction) = text.split_once('.').unwrap_or((&text, ""));
    let (seconds, fraction) = (seconds.parse::<u32>().ok()?, format!("{fraction:0<6.6}").parse::<u32>().ok()?);
    Some(i64::from(seconds) * 1_000_000 + i64::from(fraction)).filter(|&micros| micros > 0)
}

#[derive(Deserialize)]
struct Timed {
    #[serde(default)]
    ts: Value,
}

struct Export<'a, 'w> {
    archive: &'a Archive,
    writer: &'a mut Writer<'w>,
    uploads: &'a HashMap<String, String>,
    all_private: bool,
    unread: BTreeSet<&'a str>,
    /// Those that a conversation has claimed. Each is read once, however often the lists name it.
    folders: BTreeSet<String>,
    /// The names of channels, by id.
    names: HashMap<String, String>,
}

impl Export<'_, '_> {
    /// Visits the objects of a list.
    fn each(&mut self, list: &str, mut visit: impl FnMut(&mut Self, &Value) -> io::Result<()>) -> io::Result<()> {
        self.unread.remove(list);
        let mut read = || {
            let mut json = Json::new(&self.archive.open(list)?);
            json.expect(b'[')?;
            while json.has_next(b']')? {
                (self.writer.warnings.part, self.writer.warnings.line) = (list.to_owned(), json.line);
                visit(self, &json.value()?)?;
            }
            json.end()
        };
        read().map_err(|error: io::Error| invalid(format!("{list}: {error}")))
    }

    /// A damaged day file fails its conversation only.
    fn conversation(&mut self, list: &str, about: &Value) -> io::Result<()> {
        let (root, is_direct) = (&list[..list.len() - file_name(list).len()], file_name(list) == "dms.json");
        let (id, name) = (field(about, "id"), first_field(about, &["name", "id"]).unwrap_or_default());
        let archive = self.archive;
        let mut days_in = |folder: &str| -> Vec<&str> {
            let prefix: String = format!("{root}{folder}/").nfc().collect();
            if !self.folders.insert(prefix.clone()) {
                return Vec::new();
            }
            // Nested folders belong to other conversations, as in `teams/WORKSPACE/CHANNEL/`.
            let depth = prefix.matches('/').count();
            archive
                .names(&prefix)
                .filter(|path| path.matches('/').count() == depth && is_day(file_name(path)))
                .collect()
        };
        let days = Some(days_in(name)).filter(|days| !days.is_empty()).unwrap_or_else(|| days_in(id));
        days.iter().for_each(|day| _ = self.unread.remove(day));
        let members = items(&about["members"]).iter().filter_map(Value::as_str).map(|id| user(self.writer, id));
        let members = members.collect::<io::Result<Vec<_>>>()?;
        let creator = first_field(about, &["creator"]).map(|id| user(self.writer, id)).transpose()?;
        if about["is_archived"] == true {
            self.writer.warn(Caveat::Changed, "an archived channel becomes an ordinary group");
        }
        if days.is_empty() && !is_direct {
            self.writer.warn(Caveat::Incomplete, &format!("the export has no messages of `{name}`"));
        }
        self.writer.begin()?;
        let mut channel = Channel::new(about, &self.names, self.uploads);
        for day in days {
            day.clone_into(&mut self.writer.warnings.part);
            if let Err(error) = read_day(archive, day, &mut channel, self.writer) {
                self.writer.errors.push(format!("{day}: {error}; `{name}` is not imported"));
                return Ok(());
            }
        }
        list.clone_into(&mut self.writer.warnings.part);
        channel.report_missing_pins(self.writer);
        let about_texts = [field(&about["purpose"], "value"), field(&about["topic"], "value")];
        let description: Vec<_> =
            about_texts.into_iter().filter(|text| !text.is_empty()).map(markup::unescaped).collect();
        let created_ms = micros(&about["created"]).map(|micros| micros as u64 / 1_000);
        // Other tools than Slack's own export put private conversations into the same list.
        let is_private = ["is_private", "is_group", "is_mpim", "is_im"].iter().any(|key| about[*key] == true);
        let is_public = file_name(list) == "channels.json" && !is_private;
        if is_public && self.all_private {
            let warning = "a public channel becomes private: with --private, or in an app with guests";
            self.writer.warnings.add_general(Caveat::Changed, warning);
        }
        let stable_id = (!id.is_empty()).then(|| self.writer.users.source_id(id));
        self.writer.finish(Chat {
            stable_id,
            is_public: is_public && !self.all_private,
            name: name.to_owned(),
            source_id: id.to_owned(),
            kind: if is_direct { ConversationKind::Direct } else { ConversationKind::Group },
            members,
            created: creator.zip(created_ms),
            title: if file_name(list) == "mpims.json" { String::new() } else { name.to_owned() },
            description: description.join("\n"),
        })
    }
}

fn read_day(archive: &Archive, day: &str, channel: &mut Channel<'_>, writer: &mut Writer<'_>) -> io::Result<()> {
    let mut json = Json::new(&archive.open(day)?);
    json.expect(b'[')?;
    let (mut run, mut bytes) = (Vec::new(), 0);
    loop {
        let has_next = json.has_next(b']')?;
        if has_next {
            let (line, raw) = (json.line, json.raw()?);
            bytes += raw.len() + 64;
            run.push((micros(&json::parse::<Timed>(&raw, line)?.ts), line, raw));
        }
        if !has_next || bytes >= SORTED_BYTES {
            run.sort_by_key(|(ts, ..)| *ts);
            for (ts, line, raw) in run.drain(..) {
                writer.warnings.line = line;
                let ts = ts.ok_or_else(|| invalid(format!("the message at line {line} has no `ts` in seconds")))?;
                channel.message(writer, ts, &json::parse(&raw, line)?)?;
            }
            bytes = 0;
        }
        if !has_next {
            return json.end();
        }
    }
}
