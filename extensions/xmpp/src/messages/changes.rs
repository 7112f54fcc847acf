//! What a client does to an earlier message: correction (XEP-0308), retraction (XEP-0424), moderation (XEP-0425) and
//! reactions (XEP-0444).

use std::collections::BTreeSet;

use stentor_proto::{
    method::messages::{Delete, Edit, React},
    reason::Reason,
    v1::{DeleteRequest, EditRequest, EventKind, ReactRequest, Refusal, Relation},
};

use super::{
    body::Body,
    chat::Chat,
    history::{self, Author, Entry},
    ids::{SenderIds, Stored, is_id_field},
    ns, own_key, send,
};
use crate::{
    error::{Condition, StanzaError},
    hints,
    xml::Element,
};

/// A message has at most this many different reactions.
const MAX_REACTIONS: usize = 50;

/// The child of a message that changes an earlier one.
pub(super) fn of(stanza: &Element) -> Option<&Element> {
    [("retract", ns::RETRACT), ("reactions", ns::REACTIONS), ("replace", ns::CORRECT)]
        .into_iter()
        .find_map(|(name, ns)| stanza.child(name, ns))
}

async fn target(chat: Chat<'_>, change: &Element, author: Author) -> Result<Entry, StanzaError> {
    let id =
        change.attribute("id").ok_or_else(|| StanzaError::bad_request("the id of the earlier message is missing"))?;
    let found = history::find_message(chat, id, author).await?;
    found.ok_or_else(|| StanzaError::new(Condition::ItemNotFound, "no recent message has this id"))
}

pub(super) async fn apply(chat: Chat<'_>, stanza: &Element, change: &Element, text: String) -> Result<(), StanzaError> {
    let author = if change.ns == ns::REACTIONS { Author::Any } else { Author::Own };
    let target = target(chat, change, author).await?;
    let header = &target.event.header;
    match &*change.ns {
        ns::RETRACT => {}
        // The change vanishes with its message.
        _ if header.vanishes_ms > 0 || header.vanish_after_read_ms > 0 => _ = hints::check(stanza)?,
        _ => hints::check_lasting(stanza)?,
    }
    let attempt = async |stored: Stored| match &*change.ns {
        ns::RETRACT => Ok(delete(chat, &target, stored.client_id).await?),
        ns::REACTIONS => react(chat, &target, change, stored.client_id).await,
        _ => Ok(correct(chat, &target, stanza, &text, stored).await?),
    };
    match (attempt(send::stored_ids(chat.session, stanza)).await, SenderIds::of_stanza(stanza)) {
        (Err(error), Some(ids)) if error.is(Reason::ClientIdReused) => {
            attempt(ids.store(Some(send::salt(chat.session)))).await
        }
        (result, _) => result,
    }
}

/// Deletes a message of any occupant, if the user's role allows it.
pub(super) async fn moderate(chat: Chat<'_>, moderate: &Element) -> Result<(), StanzaError> {
    if moderate.child("retract", ns::RETRACT).is_none() {
        return Err(StanzaError::bad_request("a moderation needs a retract element"));
    }
    Ok(delete(chat, &target(chat, moderate, Author::Own).await?, String::new()).await?)
}

async fn delete(chat: Chat<'_>, target: &Entry, client_id: String) -> Result<(), Refusal> {
    let client_id = own_key(chat.session, chat.id, client_id);
    let request = DeleteRequest { conversation: chat.id.as_str().into(), seq: target.event.header.seq, client_id };
    chat.session.call_with_retries::<Delete>(request).await.map(drop)
}

async fn correct(chat: Chat<'_>, target: &Entry, stanza: &Element, text: &str, stored: Stored) -> Result<(), Refusal> {
    let (header, mut body) = (&target.event.header, Body::new(chat, stanza, text.to_owned()));
    if header.relation() == Relation::Reply {
        body.remove_quote(stanza);
    }
    if !header.files.is_empty() {
        send::attachment_urls(stanza).iter().for_each(|url| body.remove_url(url));
    }
    if header.kind() == EventKind::Action {
        body.remove_action_prefix();
    }
    let (text, entities) = body.into_parts(chat);
    let Stored { client_id, mut fields } = stored;
    fields.extend(header.fields.clone().into_iter().filter(|(name, _)| !is_id_field(name)));
    let (conversation, seq) = (chat.id.as_str().into(), header.seq);
    let client_id = own_key(chat.session, chat.id, client_id);
    let request = EditRequest { conversation, seq, text, entities, client_id, fields, ..EditRequest::default() };
    chat.session.call_with_retries::<Edit>(request).await.map(drop)
}

/// The stanza has the whole set, so the difference to the stored one is applied.
async fn react(chat: Chat<'_>, target: &Entry, reactions: &Element, mut client_id: String) -> Result<(), StanzaError> {
    let wanted = reactions.children().filter(|child| child.is("reaction", ns::REACTIONS));
    let wanted: BTreeSet<String> = wanted.map(|reaction| reaction.text().trim().to_owned()).collect();
    if wanted.len() > MAX_REACTIONS {
        return Err(Reason::TooManyReactions
            .with(format!("a message can have {MAX_REACTIONS} different reactions"))
            .into());
    }
    let own: BTreeSet<String> =
        target.related.reactions.iter().filter(|it| it.own).map(|it| it.reaction.clone()).collect();
    let removed = own.difference(&wanted).map(|reaction| (reaction.clone(), true));
    let mut steps: Vec<_> = wanted.difference(&own).map(|reaction| (reaction.clone(), false)).collect();
    steps.splice(..0, removed);
    let count = steps.len();
    for (at, (reaction, remove)) in steps.into_iter().enumerate() {
        // The last event completes the set, so it is the one that a room reflects with the sender's id.
        let client_id = if at + 1 == count { std::mem::take(&mut client_id) } else { String::new() };
        let client_id = own_key(chat.session, chat.id, client_id);
        let (conversation, seq) = (chat.id.as_str().into(), target.event.header.seq);
        let request = ReactRequest { conversation, seq, reaction, remove, client_id, ..ReactRequest::default() };
        chat.session.call_with_retries::<React>(request).await?;
    }
    Ok(())
}
