//! Writes converted conversations as export lines, within the limits of live ones. Events go to a file of their own
//! first, since the participants stand before them and are known only at the end.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    fs::File,
    io::{self, BufWriter, Seek, Write},
    rc::Rc,
    sync::Arc,
};

use serde::Serialize;
use stentor_cli_core::event_line::short;
use stentor_content::{entities, fields::SOURCE_ID, text::end_of};
use stentor_engine::{apply::LEVEL, conversation::files::PER_MESSAGE, rules::Rules};
use stentor_proto::{
    Bytes, Message as _,
    ids::{ConversationId, DIRECT_PREFIX, MAX_CONVERSATION_BYTES, UserId},
    record::{Event, MAX_BODY_BYTES},
    v1::{AccessChange, ConversationKind, Details, EventHeader, EventKind, Permissions, Relation, Role, TextEntity},
};

use super::users::{UserMap, Users, shortened};
use crate::transfer::{
    event_line::EventLine,
    file_entry::FileEntry,
    input::Opened,
    line::{About, MEMBERS, Member, Members},
    media::Media,
    source::{Source, invalid},
    warnings::{Caveat, Warnings},
};

/// Limits of the engine (docs/limits.md).
const MAX_PINS: usize = 100;
const MAX_REPLIES: u32 = 10_000;
const MAX_REACTIONS: usize = 1_000;
const MAX_REACTION_KINDS: usize = 50;
const MAX_REACTION_BYTES: usize = 64;
const MAX_ENTITIES: usize = 100;
const MAX_FILE_NAME_BYTES: usize = 255;
pub(super) const MAX_TITLE_BYTES: usize = 256;
const MAX_DESCRIPTION_BYTES: usize = 4 * 1024;
/// Threads whose replies are counted; beyond it, short ones are forgotten.
const COUNTED_THREADS: usize = 100_000;
/// The length of [`Converted::members`].
const SAMPLED_MEMBERS: usize = 5;

/// By conversation and seq, the replies whose parent is not in the input, with the parent's time.
pub(in crate::transfer) type Orphans = HashMap<String, HashMap<u64, u64>>;

/// A conversation that has an id in another product.
#[derive(Debug)]
pub(in crate::transfer) struct Converted {
    pub(in crate::transfer) id: String,
    pub(in crate::transfer) source_id: String,
    /// The first few, in whose lists it can be found under an older name.
    pub(in crate::transfer) members: Vec<UserId>,
}

/// A message, and what has happened to it.
#[derive(Debug, Default)]
pub(super) struct Message {
    pub(super) time_ms: u64,
    pub(super) body: Bytes,
    pub(super) entities: Vec<TextEntity>,
    pub(super) is_action: bool,
    pub(super) is_edited: bool,
    /// Only its place in a thread is left.
    pub(super) is_deleted: bool,
    pub(super) reply_to: Option<u64>,
    /// The time of a parent that an earlier import may have brought.
    pub(super) missing_parent_ms: Option<u64>,
    /// The users of a reaction share its name, which can have any length.
    pub(super) reactions: Vec<(Rc<str>, UserId)>,
}

/// What is known of a conversation after its last message.
#[derive(Debug, Default)]
pub(super) struct Chat {
    /// Its id, unless it is direct.
    pub(super) name: String,
    /// Its id in the other product, which tells two of the same name apart.
    pub(super) source_id: String,
    /// The id by which a repeated import recognizes it, such as `slack:C1`. Without one, the messages must overlap.
    pub(super) stable_id: Option<String>,
    pub(super) is_public: bool,
    pub(super) kind: ConversationKind,
    pub(super) members: Vec<UserId>,
    /// Default: the first speaker and the time of the first message.
    pub(super) created: Option<(UserId, u64)>,
    pub(super) title: String,
    pub(super) description: String,
}

/// The conversation that is being written.
#[derive(Debug, Default)]
struct Current {
    /// After the event that creates it, which is written last.
    events: u64,
    first_ms: u64,
    last_ms: u64,
    speakers: Vec<UserId>,
    has_spoken: HashSet<UserId>,
    pins: VecDeque<u64>,
    replies: HashMap<u64, u32>,
    orphans: HashMap<u64, u64>,
    /// The files of the next message.
    files: Vec<FileEntry>,
}

pub(in crate::transfer) struct Writer<'a> {
    out: BufWriter<File>,
    events: BufWriter<File>,
    current: Current,
    id_prefix: &'a str,
    ids: HashSet<String>,
    pub(super) users: Users<'a>,
    orphans: Orphans,
    converted: Vec<Converted>,
    pub(in crate::transfer) warnings: Warnings,
    /// The files beside the input.
    pub(in crate::transfer) media: Option<Arc<Media>>,
    /// Why conversations are missing from the output.
    pub(super) errors: Vec<String>,
}

impl<'a> Writer<'a> {
    pub(in crate::transfer) fn new(map: &'a UserMap, id_prefix: &'a str) -> io::Result<Self> {
        Ok(Self {
            out: BufWriter::new(tempfile::tempfile()?),
            events: BufWriter::new(tempfile::tempfile()?),
            current: Current::default(),
            id_prefix,
            ids: HashSet::new(),
            users: Users::new(map),
            orphans: Orphans::new(),
            converted: Vec::new(),
            warnings: Warnings::default(),
            media: None,
            errors: Vec::new(),
        })
    }

    /// Adds the converted lines, if there are any, to the files of the input with this name.
    pub(in crate::transfer) fn close(self, name: &str, mut files: Vec<Arc<Source>>) -> io::Result<Opened> {
        let Self { out, ids, users, orphans, converted, warnings, media, errors, .. } = self;
        let file = out.into_inner().map_err(io::IntoInnerError::into_error)?;
        if !ids.is_empty() {
            let file = Source::of(format!("{name} (converted)"), file)?;
            file.orphans.get_or_init(|| orphans);
            if let Some(media) = media {
                file.media.get_or_init(|| media);
            }
            files.push(file);
        }
        Ok(Opened { name: name.to_owned(), files, warnings, errors, people: users.people, converted })
    }

    pub(super) fn warn(&mut self, reason: Caveat, message: &str) {
        self.warnings.add(reason, message);
    }

    /// The folder of the file that is being read within its archive, with a slash at its end; empty at the top.
    pub(in crate::transfer) fn folder(&self) -> &str {
        let part = &self.warnings.part;
        &part[..part.rfind('/').map_or(0, |slash| slash + 1)]
    }

    /// Gives the next message a file, whose paths count from the file that is being read. False if it cannot be imported.
    pub(super) fn attach(&mut self, mut entry: FileEntry) -> bool {
        for path in [&mut entry.path, &mut entry.poster_path].into_iter().filter(|path| !path.is_empty()) {
            path.insert_str(0, self.folder());
        }
        self.attach_from_root(entry).is_some()
    }

    /// As [`Self::attach`], for paths that count from the root of the input. Returns the file's size.
    pub(super) fn attach_from_root(&mut self, mut entry: FileEntry) -> Option<u64> {
        let name = if entry.name.is_empty() { entry.path.rsplit('/').next().unwrap_or_default() } else { &entry.name };
        entry.name = shortened(&name.replace(char::is_control, " "), MAX_FILE_NAME_BYTES).to_owned();
        let size = self.media.as_ref().filter(|_| self.current.files.len() < PER_MESSAGE)?.size(&entry.path)?;
        self.current.files.push(entry);
        Some(size)
    }

    /// See [`Users::resolve`].
    pub(super) fn user(&mut self, id: Option<&str>, name: &str) -> io::Result<UserId> {
        self.users.resolve(id, name, &mut self.warnings)
    }

    pub(super) fn known_user(&self, id: &str) -> Option<UserId> {
        self.users.known(id)
    }

    /// Whether the app has erased the user. Such a user is left out, with a warning.
    fn is_erased(&mut self, user: &UserId) -> bool {
        let is_erased = self.users.map.is_erased(user);
        if is_erased {
            self.warn(
                Caveat::Users,
                &format!("`{user}` was erased, and is left out with their messages and direct chats"),
            );
        }
        is_erased
    }

    /// The senders of the current conversation, in the order of their first messages.
    pub(super) fn speakers(&self) -> &[UserId] {
        &self.current.speakers
    }

    /// Begins a conversation, and discards an unfinished one.
    pub(super) fn begin(&mut self) -> io::Result<()> {
        self.current = Current::default();
        self.events.rewind()?;
        self.events.get_ref().set_len(0)
    }

    /// Writes a message, and returns its seq unless it is left out. Its edit and its reactions follow at once and have
    /// its time: retention stops at the first event that is young enough.
    pub(super) fn message(&mut self, sender: &UserId, mut message: Message) -> io::Result<Option<u64>> {
        let files = std::mem::take(&mut self.current.files);
        if message.body.is_empty() && !message.is_deleted && files.is_empty() {
            self.warn(Caveat::LeftOut, "a message without text is left out");
            return Ok(None);
        }
        if message.body.len() > MAX_BODY_BYTES {
            self.warn(Caveat::LeftOut, "a message that is longer than 1 MiB is left out");
            return Ok(None);
        }
        if self.current.has_spoken.insert(sender.clone()) {
            self.current.speakers.push(sender.clone());
        }
        self.current.last_ms = message.time_ms.max(1);
        if self.current.events == 0 {
            self.current.first_ms = self.current.last_ms;
        }
        if self.is_erased(sender) {
            return Ok(None);
        }
        message.reactions.retain(|(_, user)| !self.is_erased(user));
        self.fit_entities(&mut message);
        let Message {
            body, entities, is_action, is_edited, is_deleted, reply_to, missing_parent_ms, reactions, ..
        } = message;
        let kind = if is_action { EventKind::Action } else { EventKind::Message };
        let header = match reply_to.filter(|&parent| self.takes_reply(parent)) {
            Some(parent) => self.about(sender, Relation::Reply, parent),
            None => self.header(sender),
        };
        let header = EventHeader { kind: kind.into(), entities: entities.clone(), erased: is_deleted, ..header };
        let seq = self.event_with(header, body.clone(), files)?;
        self.current.orphans.extend(missing_parent_ms.map(|time_ms| (seq, time_ms)));
        if is_edited && !is_deleted {
            self.warn(Caveat::Changed, "an edited message has only its last text");
            self.event(EventHeader { entities, ..self.about(sender, Relation::Edit, seq) }, body)?;
        }
        self.react(seq, reactions)?;
        Ok(Some(seq))
    }

    fn fit_entities(&mut self, Message { entities, body, .. }: &mut Message) {
        let count = entities.len();
        entities.sort_by_key(|entity| entity.start);
        // A check validates all the text that it is given, so each entity gets only its own.
        let is_valid = |entity: &TextEntity| {
            let covered = body.get(entity.start as usize..end_of(entity)).unwrap_or_default();
            entities::check(&[TextEntity { start: 0, ..entity.clone() }], covered).is_ok()
        };
        *entities = entities.drain(..).filter(is_valid).take(MAX_ENTITIES).collect();
        while entities::check(entities, body).is_err() {
            entities.pop();
        }
        if entities.len() < count {
            self.warn(Caveat::LeftOut, "links or formatting beyond the limits of a message are left out");
        }
    }

    fn takes_reply(&mut self, parent: u64) -> bool {
        let replies = &mut self.current.replies;
        // Each round doubles the length that a thread needs to stay.
        let mut shortest = 2;
        while replies.len() >= COUNTED_THREADS {
            replies.retain(|_, count| *count >= shortest);
            shortest *= 2;
        }
        let count = replies.entry(parent).or_default();
        *count = count.saturating_add(1);
        let fits = *count <= MAX_REPLIES;
        if !fits {
            self.warn(Caveat::Changed, "a reply beyond the 10,000 of a thread becomes an ordinary message");
        }
        fits
    }

    fn react(&mut self, seq: u64, reactions: Vec<(Rc<str>, UserId)>) -> io::Result<()> {
        let mut kinds = HashSet::new();
        for (place, (reaction, user)) in reactions.into_iter().enumerate() {
            let is_valid = (1..=MAX_REACTION_BYTES).contains(&reaction.len()) && !reaction.contains(char::is_control);
            if !is_valid || place >= MAX_REACTIONS || kinds.len() == MAX_REACTION_KINDS && !kinds.contains(&reaction) {
                self.warn(Caveat::LeftOut, "a reaction beyond the limits of a message is left out");
                continue;
            }
            kinds.insert(reaction.clone());
            let header = EventHeader {
                reaction: reaction.to_string().into(),
                ..self.about(&user, Relation::ReactionAdded, seq)
            };
            self.event(header, Bytes::new())?;
        }
        Ok(())
    }

    /// Pins a message; the oldest pin gives way at the limit.
    pub(super) fn pin(&mut self, user: &UserId, seq: u64) -> io::Result<()> {
        if self.current.pins.contains(&seq) || self.is_erased(user) {
            return Ok(());
        }
        if self.current.pins.len() == MAX_PINS
            && let Some(oldest) = self.current.pins.pop_front()
        {
            self.warn(Caveat::LeftOut, "a pin that is older than the newest 100 is left out");
            self.event(self.about(user, Relation::Unpinned, oldest), Bytes::new())?;
        }
        self.current.pins.push_back(seq);
        self.event(self.about(user, Relation::Pinned, seq), Bytes::new()).map(drop)
    }

    fn header(&self, sender: &UserId) -> EventHeader {
        let (sender, stamp_ms) = (sender.to_string().into(), self.current.last_ms);
        EventHeader { sender, stamp_ms, version: 1, ..EventHeader::default() }
    }

    fn about(&self, sender: &UserId, relation: Relation, about_seq: u64) -> EventHeader {
        EventHeader { relation: relation.into(), about_seq, ..self.header(sender) }
    }

    fn event(&mut self, header: EventHeader, body: Bytes) -> io::Result<u64> {
        self.event_with(header, body, Vec::new())
    }

    fn event_with(&mut self, header: EventHeader, body: Bytes, files: Vec<FileEntry>) -> io::Result<u64> {
        self.current.events += 1;
        let seq = self.current.events + 1;
        let line = EventLine::of("", &Event { header: EventHeader { seq, ..header }, body }, None);
        write_line(&mut self.events, &EventLine { files, ..line }).map(|()| seq)
    }

    /// Removes repeated and erased members. Returns the creator and the time of creation, unless the chat is left out.
    fn prepare(&mut self, chat: &mut Chat) -> Option<(UserId, u64)> {
        let first = self.current.speakers.first().map(|user| (user.clone(), self.current.first_ms));
        let Some((creator, created_ms)) = chat.created.take().or(first) else {
            self.warnings.add_general(Caveat::LeftOut, "a conversation without messages is left out");
            return None;
        };
        let mut listed = HashSet::new();
        chat.members.retain(|user| listed.insert(user.clone()) && !self.is_erased(user));
        if chat.kind == ConversationKind::Direct && chat.members.len() < listed.len() {
            return None;
        }
        let mut creators = [&creator].into_iter().chain(&chat.members).chain(&self.current.speakers);
        creators.find(|user| !self.users.map.is_erased(user)).map(|user| (user.clone(), created_ms))
    }

    /// Ends the conversation. All members see all of it.
    pub(super) fn finish(&mut self, mut chat: Chat) -> io::Result<()> {
        let Some((creator, created_ms)) = self.prepare(&mut chat) else { return Ok(()) };
        let (id, kind) = self.identity(&chat)?;
        let members = chat.members.iter().take(SAMPLED_MEMBERS).cloned().collect();
        self.converted.extend(chat.stable_id.clone().map(|source_id| Converted { id: id.clone(), source_id, members }));
        if chat.members.is_empty() {
            self.warnings.add_general(Caveat::Users, &format!("`{id}` has no participants"));
        }
        if !self.current.orphans.is_empty() {
            self.orphans.insert(id.clone(), std::mem::take(&mut self.current.orphans));
        }
        let is_direct = kind == ConversationKind::Direct;
        let owner = chat.members.iter().find(|user| **user == creator).or(chat.members.first()).filter(|_| !is_direct);
        let member = |user: &UserId| {
            let role = if Some(user) == owner { "owner" } else { "writer" };
            Member { user: user.to_string(), role: role.into(), stays: Vec::new() }
        };
        let mut groups = chat.members.chunks(MEMBERS).map(|users| users.iter().map(member).collect());
        let (participants, kind_name) = (groups.next().unwrap_or_default(), kind.as_str_name());
        let about = About { id, kind: short(kind_name, "CONVERSATION_KIND_"), participants, ..About::default() };
        write_line(&mut self.out, &About { history_full: Some(true), ..about })?;
        groups.try_for_each(|participants| write_line(&mut self.out, &Members { participants }))?;
        let created = EventHeader {
            seq: 1,
            kind: EventKind::Created.into(),
            role: if is_direct { Role::Writer } else { Role::Owner }.into(),
            conversation_kind: kind.into(),
            stamp_ms: created_ms.max(1),
            fields: chat.stable_id.iter().map(|id| (SOURCE_ID.to_owned(), id.clone())).collect(),
            ..self.header(&creator)
        };
        self.current.last_ms = self.current.last_ms.max(created.stamp_ms);
        write_line(&mut self.out, &EventLine::of("", &Event { header: created, body: Bytes::new() }, None))?;
        let details = Details {
            title: self.detail(&chat.title.replace(char::is_control, " "), MAX_TITLE_BYTES),
            description: self.detail(&chat.description, MAX_DESCRIPTION_BYTES),
            ..Details::default()
        };
        if !is_direct && details != Details::default() {
            let header = EventHeader { version: 2, ..self.about(&creator, Relation::Details, 0) };
            self.event(header, details.encode_to_vec().into())?;
        }
        if !is_direct && chat.is_public {
            let permissions = Some(Permissions { public: Some(true), ..Permissions::default() });
            let header = EventHeader { version: 3, ..self.about(&creator, Relation::Permissions, 0) };
            self.event(header, AccessChange { permissions, ..AccessChange::default() }.encode_to_vec().into())?;
        }
        self.events.rewind()?;
        io::copy(self.events.get_mut(), &mut self.out).map(drop)
    }

    fn identity(&mut self, chat: &Chat) -> io::Result<(String, ConversationKind)> {
        if let (ConversationKind::Direct, [a, b] | [a @ b]) = (chat.kind, &chat.members[..]) {
            let id = ConversationId::direct(a, b).to_string();
            self.ids.insert(id.clone());
            return Ok((id, ConversationKind::Direct));
        }
        let imported = &self.users.map.conversations;
        let earlier = chat.stable_id.as_ref().and_then(|source_id| imported.get(source_id));
        let wanted = earlier.cloned().unwrap_or_else(|| format!("{}{}", self.id_prefix, chat.name));
        // An earlier import may have given the name to another conversation.
        let is_new = chat.stable_id.is_some() && earlier.is_none();
        let is_taken = |id: &str| self.ids.contains(id) || is_new && imported.values().any(|other| other == id);
        let is_free = |id: &str| ConversationId::new(id).is_ok() && !id.starts_with(DIRECT_PREFIX) && !is_taken(id);
        let mut id = wanted.clone();
        if !is_free(&id) {
            let name = format!("{}{}", self.id_prefix, chat.name.replace(|c: char| c.is_control() || c == '/', "-"));
            let source_id = if chat.source_id.is_empty() { self.ids.len().to_string() } else { chat.source_id.clone() };
            id = format!("{} ({source_id})", shortened(&name, MAX_CONVERSATION_BYTES / 2));
            if !is_free(&id) {
                return Err(invalid(format!("{wanted:?} is taken or no valid id of a conversation")));
            }
            self.warnings
                .add_general(Caveat::Changed, &format!("{wanted:?} is taken or no valid id, and becomes `{id}`"));
        }
        self.ids.insert(id.clone());
        let is_large = chat.members.len() > Rules::at(LEVEL).group_participants as usize;
        let is_channel = is_large || chat.kind == ConversationKind::Channel;
        Ok((id, if is_channel { ConversationKind::Channel } else { ConversationKind::Group }))
    }

    fn detail(&mut self, text: &str, max_bytes: usize) -> Option<String> {
        let text = text.replace(|c: char| c.is_control() && c != '\n', " ");
        if text.len() > max_bytes {
            self.warnings.add_general(Caveat::Changed, "a title or description is shortened to its limit");
        }
        (!text.is_empty()).then(|| shortened(&text, max_bytes).to_owned())
    }
}

fn write_line(to: &mut impl Write, line: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer(&mut *to, line)?;
    to.write_all(b"\n")
}
