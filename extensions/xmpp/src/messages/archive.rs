//! Answers archive queries (XEP-0313) with paging (XEP-0059), for the account and for rooms.

use std::{cmp::Reverse, collections::BTreeMap};

use stentor_proto::{
    ids::{ConversationId, UserId},
    method::conversations::{List, Show},
    record::Event,
    v1::{ListRequest, Refusal, ShowRequest},
};

use super::{
    chat::Chat,
    ids::{self, StanzaId},
    merge::{self, Query, Source},
    ns,
    render::{self, Renderer},
    state,
};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    session::Session,
    xml::{self, Element},
};

const DEFAULT_RESULTS: usize = 50;
const MAX_RESULTS: usize = 250;
/// A query without `with` covers the most recently active chats.
const MAX_CHATS: usize = 200;
/// The pages of the user's conversation list that are read for it.
const MAX_LIST_PAGES: usize = 100;

pub(super) async fn iq(session: &Session, iq: &Iq<'_>) -> IqResult {
    let room = match iq.to {
        Target::Account => None,
        Target::Room { conversation, nick: None } if conversation.direct_users().is_none() => Some(conversation),
        Target::User { .. } => return Err(StanzaError::new(Condition::Forbidden, "this is another user's archive")),
        _ => return Err(StanzaError::unsupported()),
    };
    match (&*iq.payload.name, iq.is_set) {
        ("query", true) => query(session, room, iq.payload).await.map(Some),
        ("query", false) => Ok(Some(form(room.is_some()))),
        ("prefs", true) if !archives_all(iq.payload) => Err(not_implemented("exceptions: it has every message")),
        ("prefs", _) if room.is_none() => {
            let lists = ["always", "never"].map(|name| Element::new(name, ns::MAM));
            Ok(Some(Element::new("prefs", ns::MAM).with("default", "always").with_children(lists)))
        }
        _ => Err(not_implemented("this request")),
    }
}

/// Whether preferences (XEP-0441) ask for what the archive does anyway.
fn archives_all(prefs: &Element) -> bool {
    let has_exceptions = prefs.child("never", ns::MAM).is_some_and(|never| never.children().next().is_some());
    prefs.attribute("default") == Some("always") && !has_exceptions
}

fn not_implemented(what: &str) -> StanzaError {
    StanzaError::new(Condition::FeatureNotImplemented, format!("the archive does not support {what}"))
}

fn unknown_id() -> StanzaError {
    StanzaError::new(Condition::ItemNotFound, "the archive has no message with this id")
}

fn form(is_room: bool) -> Element {
    let field = |var, kind| Element::new("field", ns::DATA_FORMS).with("var", var).with("type", kind);
    let form = xml::form("form", ns::MAM)
        .with_children((!is_room).then(|| field("with", "jid-single")))
        .with_children(["start", "end"].map(|var| field(var, "text-single")));
    Element::new("query", ns::MAM).with_child(form)
}

/// The query, and its `with`.
fn parse(payload: &Element) -> Result<(Query, Option<String>), StanzaError> {
    let (mut query, mut with) = (Query { max: DEFAULT_RESULTS, ..Query::default() }, None);
    let time = |text: &str| match crate::time::parse_ms(text) {
        Some(ms) => Ok(Some(ms)),
        None => Err(StanzaError::bad_request("a time must look like 2026-01-31T12:00:00Z")),
    };
    for field in payload.child("x", ns::DATA_FORMS).into_iter().flat_map(Element::children) {
        let value = field.child("value", ns::DATA_FORMS).map(Element::text).unwrap_or_default();
        match (field.attribute("var"), value.trim()) {
            (None, _) | (_, "") | (Some("FORM_TYPE"), ns::MAM) => {}
            (Some("with"), jid) => with = Some(jid.to_owned()),
            (Some("start"), text) => query.start_ms = time(text)?,
            (Some("end"), text) => query.end_ms = time(text)?,
            _ => return Err(not_implemented("fields other than `with`, `start` and `end`")),
        }
    }
    for child in payload.child("set", ns::RSM).into_iter().flat_map(Element::children) {
        let text = child.text();
        let id = || Some(text.trim()).filter(|id| !id.is_empty()).map(|id| StanzaId::parse(id).ok_or_else(unknown_id));
        match &*child.name {
            "max" => {
                let max: usize = text.trim().parse().map_err(|_| StanzaError::bad_request("`max` must be a number"))?;
                query.max = max.min(MAX_RESULTS);
            }
            "after" => query.after = id().transpose()?,
            "before" => (query.before, query.is_backward) = (id().transpose()?, true),
            "index" => return Err(not_implemented("paging by index")),
            _ => {}
        }
    }
    Ok((query, with))
}

async fn query(session: &Session, room: Option<&ConversationId>, payload: &Element) -> Result<Element, StanzaError> {
    let (query, with) = parse(payload)?;
    state::sends_answered(session).await;
    let with = with.map(|jid| session.domain.target(Some(&jid), &session.user));
    let anchors = || query.after.iter().chain(&query.before);
    let sources = match (room, with) {
        (Some(room), None | Some(Ok(Target::Room { nick: None, .. }))) => {
            let request = ShowRequest { conversation: room.as_str().into(), linearizable: false };
            let head = session.call_with_retries::<Show>(request).await?.head;
            if anchors().any(|id| id.tag != ids::tag(room.as_str()) || id.seq > head) {
                return Err(unknown_id());
            }
            vec![Source { conversation: room.clone(), newest_ms: u64::MAX }]
        }
        (Some(_), Some(_)) => return Err(not_implemented("`with` in a room")),
        (None, _) if anchors().any(|id| id.time_ms.is_none()) => return Err(unknown_id()),
        (None, None) => chats(session).await?,
        (None, Some(Ok(Target::User { user, .. }))) => chat_with(session, &user),
        (None, Some(Err(error))) if error.condition == Condition::JidMalformed => return Err(error),
        (None, Some(_)) => Vec::new(),
    };
    let found = merge::read(session, &query, sources).await?;
    let mut results = results(session, &found.events, payload.attribute("queryid")).await?;
    if payload.child("flip-page", ns::MAM).is_some() {
        results.reverse();
    }
    let archive = room.map_or_else(|| session.bare_jid.clone(), |room| session.domain.room_jid(room.as_str()));
    for result in results {
        session.emit(Element::client("message").with("from", &archive).with_child(result));
    }
    let ends =
        [("first", found.events.first()), ("last", found.events.last())].into_iter().filter_map(|(name, end)| {
            let (conversation, event) = end?;
            Some(
                Element::new(name, ns::RSM)
                    .with_text(Chat::new(session, conversation).stanza_id(&event.header).to_string()),
            )
        });
    let fin = Element::new("fin", ns::MAM).with_optional("complete", (!found.has_more).then_some("true"));
    Ok(fin.with_child(Element::new("set", ns::RSM).with_children(ends)))
}

fn chat_with(session: &Session, user: &UserId) -> Vec<Source> {
    vec![Source { conversation: ConversationId::direct(&session.user, user), newest_ms: u64::MAX }]
}

/// The user's direct conversations, the most recently active first.
async fn chats(session: &Session) -> Result<Vec<Source>, Refusal> {
    let mut chats = BTreeMap::new();
    for is_request in [false, true] {
        let mut after = String::new();
        for _ in 0..MAX_LIST_PAGES {
            let request = ListRequest { after, request: is_request.then_some(true), ..ListRequest::default() };
            let page = session.call_with_retries::<List>(request).await?;
            let listed = page.conversations.into_iter();
            chats.extend(listed.filter_map(|it| Some((ConversationId::new(it.conversation).ok()?, it.newest_ms))));
            if page.next.is_empty() {
                break;
            }
            after = page.next;
        }
    }
    // A conversation reaches the list a moment after its creation.
    for (id, _) in
        session.messages.lock().streams.iter().filter(|(_, stream)| !stream.is_started && !stream.is_declined)
    {
        chats.entry(id.clone()).or_insert(u64::MAX);
    }
    let chats = chats.into_iter().filter(|(id, _)| id.direct_users().is_some());
    let mut sources: Vec<_> = chats.map(|(conversation, newest_ms)| Source { conversation, newest_ms }).collect();
    sources.sort_by_key(|source| Reverse(source.newest_ms));
    sources.truncate(MAX_CHATS);
    Ok(sources)
}

/// The `<result/>` of each event that has a stanza.
async fn results(
    session: &Session,
    events: &[(ConversationId, Event)],
    query_id: Option<&str>,
) -> Result<Vec<Element>, StanzaError> {
    let mut by_conversation = BTreeMap::<_, Vec<_>>::new();
    for (conversation, event) in events {
        by_conversation.entry(conversation).or_default().push(event.clone());
    }
    let mut renderers = BTreeMap::new();
    for (conversation, events) in by_conversation {
        renderers.insert(conversation, Renderer::new(Chat::new(session, conversation), &events, true).await?);
    }
    let mut results = Vec::new();
    for (conversation, event) in events {
        let (chat, Some(renderer)) = (Chat::new(session, conversation), renderers.get(conversation)) else { continue };
        let Some(mut message) = renderer.stanza(event).await? else { continue };
        if !chat.is_room() && message.attribute("to").is_none() {
            message.set("to", &session.bare_jid);
        }
        let forwarded = Element::new("forwarded", ns::FORWARD).with_child(render::delay(event.header.shown_ms()));
        let result = Element::new("result", ns::MAM).with_optional("queryid", query_id);
        results.push(
            result.with("id", chat.stanza_id(&event.header).to_string()).with_child(forwarded.with_child(message)),
        );
    }
    Ok(results)
}
