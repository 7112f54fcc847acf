//! Events as screens show them.

use std::collections::HashMap;

use stentor_client::{self as sdk, About, Item};

use crate::{
    error::{count, signed},
    files::FileKind,
    text::{self, TextEntity},
};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, uniffi::Enum)]
pub enum EventKind {
    Message,
    /// As in "/me waves".
    Action,
    Created,
    ParticipantAdded,
    ParticipantRemoved,
    RoleChanged,
    DetailsChanged,
    /// All earlier events were erased.
    Cleared,
    EncryptionEnabled,
    Call,
    /// In a timeline: stands for earlier events that the user cannot see.
    Hidden,
    /// This and the next three change the event `target`. A timeline applies them instead of showing them.
    Edit,
    Deletion,
    ReactionAdded,
    ReactionRemoved,
    /// `Messages/History` has its details.
    #[default]
    Other,
}

#[derive(Debug, Clone, Default, PartialEq, uniffi::Record)]
pub struct Event {
    /// The position in the conversation.
    pub seq: i64,
    pub kind: EventKind,
    pub sender: String,
    /// Equal to that of the pending send that it replaces.
    pub client_id: String,
    /// The cluster's Unix time.
    pub time_ms: i64,
    /// The content if it is text, or the name of a reaction.
    pub text: String,
    pub entities: Vec<TextEntity>,
    pub content_type: String,
    /// The content if it is not text.
    pub body: Option<Vec<u8>>,
    pub files: Vec<Attachment>,
    pub fields: HashMap<String, String>,
    /// The participant who was added, removed or changed.
    pub subject: String,
    pub reply_to: Option<i64>,
    /// The earlier event that this one changes.
    pub target: Option<i64>,
    pub reactions: Vec<Reaction>,
    pub replies: i32,
    pub poll: Option<PollResult>,
    pub edited: bool,
    pub deleted: bool,
    pub pinned: bool,
    /// It does not count as unread.
    pub silent: bool,
    /// A message of the application itself.
    pub system: bool,
    pub vanishes_ms: Option<i64>,
    /// Why this device cannot decrypt the content, such as `NOT_A_MEMBER`.
    pub undecryptable: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Attachment {
    pub id: String,
    pub kind: FileKind,
    pub width: i32,
    pub height: i32,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Reaction {
    pub name: String,
    pub count: i32,
    /// The user is among those who reacted.
    pub own: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct PollResult {
    /// By option. Trailing options without votes can be missing.
    pub votes: Vec<i32>,
    /// The user's choices.
    pub own: Vec<i32>,
    pub voters: i32,
    pub ended: bool,
}

/// The body as text, if its type and its bytes are those of a text.
pub(crate) fn text_of<'a>(content_type: &str, body: &'a [u8]) -> Option<&'a str> {
    let is_text = content_type.is_empty() || content_type.get(..5).is_some_and(|it| it.eq_ignore_ascii_case("text/"));
    std::str::from_utf8(body).ok().filter(|_| is_text)
}

fn kind_and_target(event: &sdk::Event) -> (EventKind, Option<sdk::Seq>) {
    let kind = match &event.about {
        Some(About::Edit(of)) => return (EventKind::Edit, Some(*of)),
        Some(About::Deletion(of)) => return (EventKind::Deletion, Some(*of)),
        Some(About::Reaction(of, _)) => return (EventKind::ReactionAdded, Some(*of)),
        Some(About::ReactionRemoved(of, _)) => return (EventKind::ReactionRemoved, Some(*of)),
        Some(About::Pin(of) | About::Unpin(of) | About::Vote(of, _) | About::PollEnd(of) | About::Card(of, _)) => {
            return (EventKind::Other, Some(*of));
        }
        Some(About::Details(_)) => EventKind::DetailsChanged,
        Some(About::Cleared) => EventKind::Cleared,
        Some(About::EncryptionEnabled) => EventKind::EncryptionEnabled,
        Some(About::Call(_)) => EventKind::Call,
        _ => match event.kind {
            sdk::EventKind::Message => EventKind::Message,
            sdk::EventKind::Action => EventKind::Action,
            sdk::EventKind::Created => EventKind::Created,
            sdk::EventKind::ParticipantAdded => EventKind::ParticipantAdded,
            sdk::EventKind::ParticipantRemoved => EventKind::ParticipantRemoved,
            sdk::EventKind::RoleChanged => EventKind::RoleChanged,
            _ => EventKind::Other,
        },
    };
    (kind, None)
}

impl From<&sdk::Event> for Event {
    fn from(event: &sdk::Event) -> Self {
        let ((kind, target), extras, none) = (kind_and_target(event), event.extras(), sdk::Related::default());
        let related = event.related.as_deref().unwrap_or(&none);
        let has_content =
            matches!(kind, EventKind::Message | EventKind::Action | EventKind::Edit) && event.undecryptable().is_none();
        let (text, body) = match (&event.about, text_of(&event.content_type, &event.body)) {
            (Some(About::Reaction(_, name) | About::ReactionRemoved(_, name)), _) => (&**name, None),
            _ if !has_content => ("", None),
            (_, Some(text)) => (text, None),
            (_, None) => ("", Some(event.body.to_vec())),
        };
        let counts = |numbers: &[u32]| numbers.iter().copied().map(count).collect();
        let attachment = |file: &sdk::files::Attachment| Attachment {
            id: file.id.clone(),
            kind: file.kind.into(),
            width: count(file.width),
            height: count(file.height),
        };
        let reaction = |it: &sdk::Reaction| Reaction { name: it.reaction.clone(), count: count(it.count), own: it.own };
        Self {
            seq: signed(event.seq.0),
            kind,
            sender: event.sender.to_string(),
            client_id: event.client_id.to_string(),
            time_ms: signed(event.stamp_ms.0),
            text: text.into(),
            entities: text::from_utf8(text, &event.entities),
            content_type: event.content_type.to_string(),
            body,
            files: event.files().iter().map(attachment).collect(),
            fields: extras.fields.clone().into_iter().collect(),
            subject: event.subject.to_string(),
            reply_to: if let Some(About::Reply(to)) = event.about { Some(signed(to.0)) } else { None },
            target: target.map(|seq| signed(seq.0)),
            reactions: related.reactions.iter().map(reaction).collect(),
            replies: count(related.replies),
            poll: related.poll.as_ref().map(|poll| PollResult {
                votes: counts(&poll.votes),
                own: counts(&poll.own),
                voters: count(poll.voters),
                ended: poll.ended,
            }),
            edited: related.edited,
            deleted: event.deleted,
            pinned: related.pinned,
            silent: extras.silent,
            system: extras.system,
            vanishes_ms: event.vanishes.map(|at| signed(at.0)),
            undecryptable: event.undecryptable().map(Into::into),
        }
    }
}

impl From<&Item> for Event {
    fn from(item: &Item) -> Self {
        match item {
            Item::Event(event) => event.into(),
            Item::Hidden(hidden) => Self { seq: signed(hidden.to.0), kind: EventKind::Hidden, ..Self::default() },
        }
    }
}
