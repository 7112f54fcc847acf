//! Converts the SDK's events back to the API's `Event` message. The SDK does not expose `editedSeq`, `repliedSeq` and
//! `reactionsSeq`, so they are missing.

use stentor_client::{About, Event, Hidden, Item};
use stentor_proto::{
    Message,
    v1::{self, Relation, event::Content},
};

use super::{access, ways::list_of};

/// One step of a history.
pub(super) fn event(item: Item) -> v1::Event {
    match item {
        Item::Event(event) => named(event),
        Item::Hidden(Hidden { from, to, reason }) => {
            let stretch = v1::Hidden { from: from.0, to: to.0, reason: reason.into() };
            v1::Event { seq: to.0, hidden: Some(stretch), ..v1::Event::default() }
        }
    }
}

fn named(event: Event) -> v1::Event {
    let (relation, about_seq) = relation(event.about.as_ref());
    let related = event.related.clone().unwrap_or_default();
    let extras = event.extras().clone();
    let mut told = v1::Event {
        seq: event.seq.0,
        kind: event.kind.into(),
        sender: event.sender.to_string(),
        device: event.device.to_string(),
        send_no: event.send_no.0,
        client_id: event.client_id.to_string(),
        content_type: event.content_type.to_string(),
        content: content(&event),
        subject: event.subject.to_string(),
        role: event.role.into(),
        conversation_kind: event.conversation_kind.into(),
        version: event.version.0,
        epoch: event.epoch.0,
        relation: relation.into(),
        about_seq,
        deleted: event.deleted,
        reactions: list_of(related.reactions),
        replies: related.replies,
        unread_replies: related.unread_replies,
        entities: list_of(event.entities.clone()),
        vanish_after_read_ms: event.vanishes_after_read.unwrap_or_default().as_millis() as u64,
        pinned: related.pinned,
        fields: extras.fields,
        silent: extras.silent,
        system: extras.system,
        poll: related.poll.map(Into::into),
        ..v1::Event::default()
    };
    match event.about {
        Some(About::Reaction(_, reaction) | About::ReactionRemoved(_, reaction)) => told.reaction = reaction.into(),
        Some(About::Vote(_, choices)) => told.choices = choices.into(),
        Some(About::Details(details)) => told.details = Some(Box::new((*details).into())),
        Some(About::Access(change)) => told.access = Some(Box::new((*change).into())),
        Some(About::Card(_, change)) => {
            told.card = Some(Box::new(Message::decode(&change.encode_to_vec()[..]).unwrap()))
        }
        Some(About::Opened { from, .. }) => told.from_seq = from.0,
        Some(About::Call(change)) => told.call = Some(Box::new(Message::decode(&change.encode_to_vec()[..]).unwrap())),
        _ => {}
    }
    told
}

/// Only what people have written has a content type.
fn content(event: &Event) -> Option<Content> {
    let body = event.body.clone();
    match std::str::from_utf8(&body) {
        _ if event.content_type.is_empty() => None,
        Ok(text) if event.content_type.starts_with("text/") => Some(Content::Text(text.to_owned())),
        _ => Some(Content::Body(body)),
    }
}

fn relation(about: Option<&About>) -> (Relation, u64) {
    let (relation, seq) = match about {
        None => return (Relation::Unspecified, 0),
        Some(About::Details(_)) => return (Relation::Details, 0),
        Some(About::Cleared) => return (Relation::Cleared, 0),
        Some(About::Call(_)) => return (Relation::Call, 0),
        Some(About::EncryptionEnabled) => return (Relation::EncryptionEnabled, 0),
        Some(About::Commit { .. }) => return (Relation::Commit, 0),
        Some(About::Encrypted(seq)) => (Relation::Encrypted, seq),
        Some(About::Access(change)) => return (access::relation(change), 0),
        Some(About::Reply(seq)) => (Relation::Reply, seq),
        Some(About::Edit(seq)) => (Relation::Edit, seq),
        Some(About::Reaction(seq, _)) => (Relation::ReactionAdded, seq),
        Some(About::ReactionRemoved(seq, _)) => (Relation::ReactionRemoved, seq),
        Some(About::Deletion(seq)) => (Relation::Deleted, seq),
        Some(About::Pin(seq)) => (Relation::Pinned, seq),
        Some(About::Unpin(seq)) => (Relation::Unpinned, seq),
        Some(About::Vote(seq, _)) => (Relation::Voted, seq),
        Some(About::Card(seq, _)) => (Relation::Card, seq),
        Some(About::PollEnd(seq)) => (Relation::PollEnded, seq),
        Some(About::Opened { to, .. }) => (Relation::Opened, to),
        Some(other) => panic!("no relation for {other:?}"),
    };
    (relation, seq.0)
}
