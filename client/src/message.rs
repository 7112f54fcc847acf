//! The messages that an application sends and the events that it receives. Bodies are opaque bytes and are never altered.

use std::{fmt, ops::Deref, time::Duration};

use bytes::Bytes;
use stentor_proto::{
    Message as _,
    ids::{ClientId, Epoch, SendNo, Seq, StampMs, Version},
    record,
    v1::{self, Relation},
};

use crate::{
    AccessChange, ConversationKind, Details, Erasure, EventKind, Extras, HiddenReason, PollResult, Reaction, Role,
    TextEntity,
    convert::list,
    extras,
    rpc::{CallChange, CardChange},
};

/// A message to send.
#[derive(Debug, Clone)]
pub struct Message {
    /// `Message` or `Action`.
    pub kind: EventKind,
    /// Empty means `text/plain; charset=utf-8`.
    pub content_type: String,
    /// The content: at least one byte, unless the message has files.
    pub body: Bytes,
    /// An idempotency key: a later send with the same key returns the first result.
    pub client_id: Option<ClientId>,
    /// With `client_id`: the Unix time in ms of the first attempt, which every retry must repeat. 0 if unknown.
    pub first_try_ms: u64,
    /// The sender's Unix time in ms, for display. 0 is replaced by the current time.
    pub sent_at_ms: u64,
    /// The send is refused unless the conversation has this version.
    pub expect_version: Option<Version>,
    /// The send is refused unless the conversation has this encryption epoch.
    pub expect_epoch: Option<Epoch>,
}

impl Message {
    /// A plain text message.
    pub fn text(text: impl Into<String>) -> Self {
        Self::bytes(String::new(), text.into())
    }

    /// An action, as in "/me waves".
    pub fn action(text: impl Into<String>) -> Self {
        Self { kind: EventKind::Action, ..Self::text(text) }
    }

    /// A message with any content type.
    pub fn bytes(content_type: impl Into<String>, body: impl Into<Bytes>) -> Self {
        Self {
            kind: EventKind::Message,
            content_type: content_type.into(),
            body: body.into(),
            client_id: None,
            first_try_ms: 0,
            sent_at_ms: 0,
            expect_version: None,
            expect_epoch: None,
        }
    }

    /// Sets the idempotency key.
    pub fn client_id(self, client_id: ClientId) -> Self {
        Self { client_id: Some(client_id), ..self }
    }

    pub(crate) fn into_send(self, now_ms: u64) -> v1::Send {
        v1::Send {
            client_id: self.client_id.map(|id| id.as_str().to_owned()).unwrap_or_default(),
            first_try_ms: self.first_try_ms,
            kind: self.kind as i32,
            content_type: self.content_type,
            sent_at_ms: if self.sent_at_ms == 0 { now_ms } else { self.sent_at_ms },
            body: self.body,
            expect_version: self.expect_version.map(|v| v.0),
            expect_epoch: self.expect_epoch.map(|e| e.0),
            ..Default::default()
        }
    }
}

/// The options of [`Client::send_with`](crate::Client::send_with).
#[derive(Debug, Clone, Default)]
pub struct SendOptions {
    /// The event that the message replies to.
    pub reply_to: Option<Seq>,
    /// Marked ranges of the text, such as mentions, links and code.
    pub entities: Vec<TextEntity>,
    /// Deletes the message for everyone after this time, from 5 s to a year. `None` uses the conversation's setting.
    pub vanish_after: Option<Duration>,
    /// Starts that time when another participant reads the message.
    pub vanish_from_read: bool,
}

/// The result of an accepted send.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sent {
    /// The event's position in its conversation.
    pub seq: Seq,
    /// The event's timestamp.
    pub stamp_ms: StampMs,
    /// An earlier attempt had already been accepted, and this is its result.
    pub repeat: bool,
    /// The device's send number for it, or 0 if it used none, as in an encrypted conversation.
    pub send_no: SendNo,
}

/// A string that shares the buffer in which it arrived. Invalid UTF-8 reads as empty.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Text(Bytes);

impl Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        std::str::from_utf8(&self.0).unwrap_or_default()
    }
}

impl AsRef<str> for Text {
    fn as_ref(&self) -> &str {
        self
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}

impl PartialEq<str> for Text {
    fn eq(&self, other: &str) -> bool {
        *self.0 == *other.as_bytes()
    }
}

impl PartialEq<&str> for Text {
    fn eq(&self, other: &&str) -> bool {
        *self == **other
    }
}

/// An event of a conversation, verified against the checksums that were computed where it entered the cluster. Its fields
/// share the buffer of the frame that carried it, so an application that retains many events should copy what it keeps.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// The position in the conversation.
    pub seq: Seq,
    /// The kind. Events other than messages and changes of participants are `Unspecified`; see `about`.
    pub kind: EventKind,
    /// The user who caused the event.
    pub sender: Text,
    /// The sender's device; empty for an API call without one.
    pub device: Text,
    /// The device's send number; 0 if the event was not a numbered send.
    pub send_no: SendNo,
    /// The sender's idempotency key, or else `<device>-<send_no>`; empty if there is neither.
    pub client_id: Text,
    /// The media type of the body.
    pub content_type: Text,
    /// The content, as sent.
    pub body: Bytes,
    /// The sender's clock. Use it for display, never for ordering.
    pub sent_at_ms: u64,
    /// The cluster's wall clock when the event was accepted. Use it for display, never for ordering.
    pub stamp_ms: StampMs,
    /// The participant who was added, removed or changed.
    pub subject: Text,
    /// The subject's new role.
    pub role: Role,
    /// The conversation's kind, in a `Created` event.
    pub conversation_kind: ConversationKind,
    /// The conversation's version after the event.
    pub version: Version,
    /// The conversation's encryption epoch.
    pub epoch: Epoch,
    /// How the event relates to an earlier event or to the conversation.
    pub about: Option<About>,
    /// The content was deleted.
    pub deleted: bool,
    /// When the content will be deleted, in cluster time.
    pub vanishes: Option<StampMs>,
    /// The content is deleted this long after it is first read, if that is earlier. [`About::Opened`] reports the time.
    pub vanishes_after_read: Option<Duration>,
    /// Marked ranges of the text.
    pub entities: Vec<TextEntity>,
    /// In history: the effects of later events on this one. Also set for an event that has [`Event::extras`].
    pub related: Option<Box<Related>>,
}

/// The accumulated effects of later events on an earlier one.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Related {
    /// The event was edited. Its content is that of the last edit, if that fitted into the response.
    pub edited: bool,
    /// The reactions, in the order of their first use.
    pub reactions: Vec<Reaction>,
    /// The number of replies.
    pub replies: u32,
    /// The number of replies that the user has not read; see [`crate::Client::read_thread`].
    pub unread_replies: u32,
    /// Whether the event is pinned.
    pub pinned: bool,
    /// The result of a poll that has votes or has ended.
    pub poll: Option<PollResult>,
    pub(crate) extras: Extras,
    pub(crate) files: Vec<crate::files::Attachment>,
}

/// How an event relates to an earlier event, named by its seq, or to the conversation. Except for replies, such events have
/// the kind `Unspecified`.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum About {
    /// A reply to the event.
    Reply(Seq),
    /// All earlier events were erased for everybody.
    Cleared,
    /// New content for the event.
    Edit(Seq),
    /// A reaction to the event was added.
    Reaction(Seq, Box<str>),
    /// A reaction to the event was removed.
    ReactionRemoved(Seq, Box<str>),
    /// The event's content was deleted.
    Deletion(Seq),
    /// The event was pinned.
    Pin(Seq),
    /// The event was unpinned.
    Unpin(Seq),
    /// The sender's new choices in the poll, as zero-based indexes of its options.
    Vote(Seq, Box<[u32]>),
    /// The poll has ended.
    PollEnd(Seq),
    /// A range of messages was read for the first time, which starts their lifetime.
    Opened {
        /// The first message.
        from: Seq,
        /// The last message.
        to: Seq,
        /// When they will be deleted.
        vanish: StampMs,
    },
    /// The conversation's details changed. Only the changed fields are set.
    Details(Box<Details>),
    /// Permissions, restrictions, links or join requests changed. [`Event::subject`] is the affected user.
    Access(Box<AccessChange>),
    /// A user was erased. Drop what it names from all copies of earlier events.
    Erasure(Box<Erasure>),
    /// A step of a voice or video call. It can be old: [`crate::Client::running_call`] says whether the call rings now.
    Call(Box<CallChange>),
    /// All later messages are end-to-end encrypted.
    EncryptionEnabled,
    /// The keys of an encrypted conversation have changed. Show it only with `reset`.
    Commit {
        /// A new MLS group has replaced an earlier one, for example after a restore.
        reset: bool,
    },
    /// A reaction to the event, a vote or the end of a poll, which this client cannot decrypt.
    Encrypted(Seq),
    /// A task list, a calendar event or an invoice has changed. [`Event::subject`] is the assignee or the payer.
    Card(Seq, Box<CardChange>),
}

impl About {
    fn of(event: &record::Event) -> Option<Self> {
        let header = &event.header;
        let (seq, reaction) = (Seq(header.about_seq), || Text(header.reaction.clone()).as_ref().into());
        match header.relation() {
            Relation::Unspecified => None,
            Relation::Reply => Some(Self::Reply(seq)),
            Relation::Edit => Some(Self::Edit(seq)),
            Relation::ReactionAdded => Some(Self::Reaction(seq, reaction())),
            Relation::ReactionRemoved => Some(Self::ReactionRemoved(seq, reaction())),
            Relation::Deleted => Some(Self::Deletion(seq)),
            Relation::Pinned => Some(Self::Pin(seq)),
            Relation::Unpinned => Some(Self::Unpin(seq)),
            Relation::Voted => Some(Self::Vote(seq, header.choices.as_slice().into())),
            Relation::PollEnded => Some(Self::PollEnd(seq)),
            Relation::Opened => {
                Some(Self::Opened { from: Seq(header.from_seq), to: seq, vanish: StampMs(header.vanishes_ms) })
            }
            Relation::Erased => Erasure::decode(event.body.clone()).map(|erasure| Self::Erasure(Box::new(erasure))),
            Relation::Cleared => Some(Self::Cleared),
            Relation::Call => CallChange::decode(event.body.clone()).ok().map(|change| Self::Call(Box::new(change))),
            Relation::Card => {
                CardChange::decode(event.body.clone()).ok().map(|change| Self::Card(seq, Box::new(change)))
            }
            Relation::EncryptionEnabled => Some(Self::EncryptionEnabled),
            Relation::Commit => {
                // The first group begins epoch 1.
                let commit = v1::CommitEvent::decode(event.body.clone()).unwrap_or_default();
                Some(Self::Commit { reset: commit.reset && header.epoch > 1 })
            }
            Relation::Encrypted => Some(Self::Encrypted(seq)),
            Relation::Details => {
                Details::decode(event.body.clone()).ok().map(|details| Self::Details(Box::new(details)))
            }
            Relation::Permissions | Relation::Restricted | Relation::Link | Relation::AskedToJoin => {
                AccessChange::decode(event.body.clone()).ok().map(|change| Self::Access(Box::new(change)))
            }
        }
    }
}

/// The default `content_type`.
const PLAIN_TEXT: &[u8] = b"text/plain; charset=utf-8";

impl From<record::Event> for Event {
    fn from(event: record::Event) -> Self {
        let (shown_ms, about) = (event.header.shown_ms(), About::of(&event));
        let mut header = event.header;
        let related = extras::related_of(&mut header);
        let (kind, role, conversation_kind) =
            (header.kind().into(), header.role().into(), header.conversation_kind().into());
        let client_id = match (&header.client_id[..], header.send_no) {
            ([], 0) => Bytes::new(),
            ([], n) => format!("{}-{n}", Text(header.device.clone())).into(),
            _ => header.client_id,
        };
        let is_said = matches!(kind, EventKind::Message | EventKind::Action) || matches!(about, Some(About::Edit(_)));
        let has_content = is_said && !header.erased;
        let content_type = if header.content_type.is_empty() && has_content {
            Bytes::from_static(PLAIN_TEXT)
        } else {
            header.content_type
        };
        Self {
            seq: Seq(header.seq),
            kind,
            sender: Text(header.sender),
            device: Text(header.device),
            send_no: SendNo(header.send_no),
            client_id: Text(client_id),
            content_type: Text(content_type),
            body: event.body,
            sent_at_ms: header.sent_at_ms,
            stamp_ms: StampMs(shown_ms),
            subject: Text(header.subject),
            role,
            conversation_kind,
            version: Version(header.version),
            epoch: Epoch(header.epoch),
            about,
            deleted: header.erased,
            vanishes: Some(StampMs(header.vanishes_ms)).filter(|at| at.0 > 0 && is_said),
            vanishes_after_read: Some(header.vanish_after_read_ms).filter(|&ms| ms > 0).map(Duration::from_millis),
            entities: list(header.entities),
            related,
        }
    }
}

/// An ephemeral message between devices, such as a typing indicator. It is not stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signal {
    /// The user who sent it.
    pub sender: String,
    /// The sender's device.
    pub device: String,
    /// The application-defined type of the body.
    pub content_type: String,
    /// The content, which may be empty.
    pub body: Bytes,
}

impl From<v1::Signaled> for Signal {
    fn from(signaled: v1::Signaled) -> Self {
        let v1::Signaled { user, device, content_type, body, .. } = signaled;
        Self { sender: user, device, content_type, body }
    }
}

/// An inclusive range of events that is hidden from this reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Hidden {
    /// The first seq.
    pub from: Seq,
    /// The last seq.
    pub to: Seq,
    /// Why the range is hidden.
    pub reason: HiddenReason,
}

impl From<v1::Hidden> for Hidden {
    fn from(hidden: v1::Hidden) -> Self {
        Self { from: Seq(hidden.from), to: Seq(hidden.to), reason: hidden.reason().into() }
    }
}
