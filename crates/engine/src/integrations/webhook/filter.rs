//! The type names of entries, and the filters that select by them. The names are part of the API and never change.

use stentor_proto::{
    reason::Reason,
    text::quoted,
    v1::{
        CallStep, CardChange, ConversationKind, DeliveryFilter, Event, EventKind, FeedEntry, FeedEntryKind,
        PaymentStatus, Refusal, Relation,
    },
};

/// A user's first device has connected.
pub const ONLINE: &str = "presence.online";
/// A user's last device has left.
pub const OFFLINE: &str = "presence.offline";

/// All types that a filter can name.
pub const TYPES: &[&str] = &[
    "message.created",
    "message.edited",
    "message.deleted",
    "message.pinned",
    "message.unpinned",
    "message.opened",
    "message.annotated",
    "reaction.added",
    "reaction.removed",
    "poll.voted",
    "poll.ended",
    "card.task_changed",
    "card.responded",
    "card.reminded",
    "payment.paid",
    "payment.refunded",
    "participant.added",
    "participant.removed",
    "participant.role_changed",
    "participant.restriction_changed",
    "participant.application_changed",
    "conversation.created",
    "conversation.updated",
    "conversation.permissions_changed",
    "conversation.link_changed",
    "conversation.cleared",
    "encryption.enabled",
    "encryption.committed",
    "call.started",
    "call.joined",
    "call.declined",
    "call.left",
    "call.moved",
    "call.ended",
    "user.erased",
    "history.erased",
    "history.expired",
    "history.restored",
    "event.unknown",
    ONLINE,
    OFFLINE,
];

const MAX_TYPES: usize = 32;
const MAX_PREFIX_BYTES: usize = 264;

/// The type of an entry. An event that is gone has none: a `history.expired` entry covers it.
pub fn type_of(entry: &FeedEntry) -> Option<&'static str> {
    match entry.kind() {
        FeedEntryKind::Erased => Some("history.erased"),
        FeedEntryKind::Expired => Some("history.expired"),
        FeedEntryKind::Restored => Some("history.restored"),
        FeedEntryKind::Event => entry.event.as_ref().filter(|it| it.kind != 0 || it.relation != 0).map(event_type),
        FeedEntryKind::Unspecified => None,
    }
}

fn event_type(event: &Event) -> &'static str {
    match (event.kind(), event.relation()) {
        (EventKind::Message | EventKind::Action, _) => "message.created",
        (EventKind::Created, _) => "conversation.created",
        (EventKind::ParticipantAdded, _) => "participant.added",
        (EventKind::ParticipantRemoved, _) => "participant.removed",
        (EventKind::RoleChanged, _) => "participant.role_changed",
        (_, Relation::Edit) => "message.edited",
        (_, Relation::Deleted) => "message.deleted",
        (_, Relation::Pinned) => "message.pinned",
        (_, Relation::Unpinned) => "message.unpinned",
        (_, Relation::Opened) => "message.opened",
        (_, Relation::ReactionAdded) => "reaction.added",
        (_, Relation::ReactionRemoved) => "reaction.removed",
        (_, Relation::Voted) => "poll.voted",
        (_, Relation::PollEnded) => "poll.ended",
        (_, Relation::Restricted) => "participant.restriction_changed",
        (_, Relation::AskedToJoin) => "participant.application_changed",
        (_, Relation::Details) => "conversation.updated",
        (_, Relation::Permissions) => "conversation.permissions_changed",
        (_, Relation::Link) => "conversation.link_changed",
        (_, Relation::Cleared) => "conversation.cleared",
        (_, Relation::EncryptionEnabled) => "encryption.enabled",
        (_, Relation::Commit) => "encryption.committed",
        (_, Relation::Encrypted) => "message.annotated",
        (_, Relation::Erased) => "user.erased",
        (_, Relation::Call) => match event.call.as_ref().map(|call| call.step()).unwrap_or_default() {
            CallStep::Started => "call.started",
            CallStep::Joined => "call.joined",
            CallStep::Declined => "call.declined",
            CallStep::Left => "call.left",
            CallStep::Moved => "call.moved",
            CallStep::Ended => "call.ended",
            CallStep::Unspecified => "event.unknown",
        },
        (_, Relation::Card) => event.card.as_deref().map_or("event.unknown", card_type),
        (_, Relation::Unspecified | Relation::Reply) => "event.unknown",
    }
}

fn card_type(change: &CardChange) -> &'static str {
    match change.status() {
        PaymentStatus::Paid => "payment.paid",
        PaymentStatus::Refunded => "payment.refunded",
        _ if change.reminder => "card.reminded",
        _ if change.attendance.is_some() => "card.responded",
        _ if !change.task.is_empty() => "card.task_changed",
        _ => "event.unknown",
    }
}

fn selects(pattern: &str, type_name: &str) -> bool {
    let group = pattern.strip_suffix('*').filter(|group| group.ends_with('.'));
    group.map_or(pattern == type_name, |group| type_name.starts_with(group))
}

/// Whether the filter selects this type. Presence must be named.
pub fn wants_type(filter: &DeliveryFilter, type_name: &str) -> bool {
    match filter.types.is_empty() {
        true => ![ONLINE, OFFLINE].contains(&type_name),
        false => filter.types.iter().any(|pattern| selects(pattern, type_name)),
    }
}

/// Whether an entry is delivered. Those of a deleted conversation have no kind, and pass for every kind.
pub fn passes(filter: &DeliveryFilter, entry: &FeedEntry) -> bool {
    let (kinds, kind) = (&filter.conversation_kinds, entry.conversation_kind);
    type_of(entry).is_some_and(|type_name| wants_type(filter, type_name))
        && entry.conversation.starts_with(&filter.conversation_prefix)
        && (kinds.is_empty() || kind == 0 || kinds.contains(&kind))
}

/// Removes what users have written: content, entities, custom fields, titles and descriptions.
pub fn strip_content(entry: &mut FeedEntry) {
    if let Some(event) = &mut entry.event {
        (event.content, event.details) = (None, None);
        event.entities.clear();
        event.fields.clear();
    }
}

/// Refuses unknown types and kinds, since a misspelt one would select nothing.
pub(super) fn check(filter: &DeliveryFilter) -> Result<(), Refusal> {
    let bad = Reason::Malformed;
    bad.at_most("filter.types", filter.types.len(), MAX_TYPES, "entries")?;
    bad.at_most("filter.conversationPrefix", filter.conversation_prefix.len(), MAX_PREFIX_BYTES, "bytes")?;
    bad.at_most("filter.conversationKinds", filter.conversation_kinds.len(), 3, "entries")?;
    if let Some(unknown) = filter.types.iter().find(|pattern| !TYPES.iter().any(|name| selects(pattern, name))) {
        let expected = "a type such as `message.created`, or a group such as `message.*`";
        return Err(bad.invalid("filter.types", quoted(unknown), expected));
    }
    match filter.conversation_kinds.iter().find(|&&kind| kind == 0 || ConversationKind::try_from(kind).is_err()) {
        Some(kind) => Err(bad.invalid("filter.conversationKinds", kind, "direct, group or channel")),
        None => Ok(()),
    }
}
