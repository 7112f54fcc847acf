//! Bookmarks (XEP-0402, and XEP-0048 by PEP or XEP-0049) are the user's groups and channels. One is joined automatically
//! unless the user has archived it. No change of a bookmark ends a participation.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::{
    ids::ConversationId,
    method::{conversations, users},
    reason::Reason,
    v1::{self, Role},
};

use super::{MAX_ROOMS, is_room, nick_in, refuse_password, show};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    ns::{self, PUBSUB_EVENT as EVENT},
    pep, profiles,
    session::Session,
    xml::Element,
};

pub(crate) const NATIVE: &str = "urn:xmpp:bookmarks:1";
pub(crate) const LEGACY: &str = "storage:bookmarks";
/// Pages of the user's conversations that are searched for groups.
const MAX_PAGES: usize = 20;
/// Bookmarks of other rooms that a session keeps, and the bytes of each.
const MAX_OTHERS: usize = 32;
const MAX_OTHER_BYTES: usize = 1_024;

/// Exists once the client has used bookmarks.
#[derive(Debug, Default)]
pub(super) struct State {
    /// The groups that the client knows, with their `autojoin`.
    known: BTreeMap<ConversationId, bool>,
    /// Published bookmarks of rooms in which the user is no participant. They end with the session.
    others: Vec<Bookmark>,
    /// The PEP nodes that the client has read or follows, whose changes it gets.
    follows_native: bool,
    follows_legacy: bool,
}

impl State {
    pub(super) fn has_notifications(&self) -> bool {
        self.follows_native || self.follows_legacy
    }
}

#[derive(Debug, Clone)]
pub(super) struct Bookmark {
    /// `None`: not a room of this server.
    id: Option<ConversationId>,
    pub(super) jid: String,
    pub(super) name: String,
    nick: String,
    autojoin: bool,
}

impl Bookmark {
    fn of(session: &Session, id: ConversationId, group: &v1::Conversation, autojoin: bool) -> Self {
        Self {
            jid: session.domain.room_jid(id.as_str()),
            name: name(group).unwrap_or(id.as_str()).to_owned(),
            nick: nick_in(session, &id, session.user.as_str()),
            id: Some(id),
            autojoin,
        }
    }

    fn parse(session: &Session, jid: Option<&str>, conference: &Element) -> Result<Self, StanzaError> {
        let jid = jid.ok_or_else(|| StanzaError::bad_request("a bookmark needs the room's address"))?;
        refuse_password(conference.child("password", &conference.ns).map(Element::text).as_deref())?;
        Ok(Self {
            id: room_of(session, jid),
            jid: jid.to_owned(),
            name: conference.attribute("name").unwrap_or_default().to_owned(),
            nick: conference.child("nick", &conference.ns).map(Element::text).unwrap_or_default(),
            autojoin: matches!(conference.attribute("autojoin"), Some("true" | "1")),
        })
    }

    fn conference(&self, node: &'static str) -> Element {
        Element::new("conference", node)
            .with_optional("name", Some(&self.name).filter(|name| !name.is_empty()))
            .with("autojoin", self.autojoin.to_string())
            .with_children((!self.nick.is_empty()).then(|| Element::new("nick", node).with_text(&self.nick)))
    }

    fn item(&self, parent_ns: &'static str) -> Element {
        Element::new("item", parent_ns).with("id", &self.jid).with_child(self.conference(NATIVE))
    }
}

pub(super) fn name(group: &v1::Conversation) -> Option<&str> {
    group.details.as_ref().map(|details| details.title()).filter(|title| !title.is_empty())
}

fn room_of(session: &Session, jid: &str) -> Option<ConversationId> {
    match session.domain.target(Some(jid), &session.user) {
        Ok(Target::Room { conversation, nick: None }) if is_room(&conversation) => Some(conversation),
        _ => None,
    }
}

fn with_state<T>(session: &Session, change: impl FnOnce(&mut State) -> T) -> T {
    change(session.rooms.lock().bookmarks.get_or_insert_default())
}

fn storage(all: &[Bookmark]) -> Element {
    Element::new("storage", LEGACY).with_children(all.iter().map(|it| it.conference(LEGACY).with("jid", &it.jid)))
}

/// The channel of a user's posts is no place to chat.
fn is_chat(group: &v1::Conversation) -> bool {
    group.details.as_ref().is_none_or(|details| details.picture() != "stentor:posts")
}

/// The user's groups and channels.
pub(super) async fn groups(session: &Session) -> Result<Vec<Bookmark>, StanzaError> {
    profiles::load(session, [session.user.as_str()]).await;
    let (mut groups, mut request) = (Vec::new(), v1::ListRequest::default());
    for _ in 0..MAX_PAGES {
        let page = session.call_with_retries::<conversations::List>(request.clone()).await?;
        for group in page.conversations.iter().filter(|group| is_chat(group)) {
            let Some(id) = ConversationId::new(&group.conversation).ok().filter(is_room) else { continue };
            groups.push(Bookmark::of(session, id, group, !group.view.as_ref().is_some_and(|view| view.archived)));
        }
        if page.next.is_empty() || groups.len() >= MAX_ROOMS {
            break;
        }
        request.after = page.next;
    }
    groups.truncate(MAX_ROOMS);
    Ok(groups)
}

/// All bookmarks, which the client knows from now on.
async fn read(session: &Session) -> Result<Vec<Bookmark>, StanzaError> {
    let mut all = groups(session).await?;
    with_state(session, |state| {
        state.known = all.iter().filter_map(|group| Some((group.id.clone()?, group.autojoin))).collect();
        state.others.retain(|other| other.id.as_ref().is_none_or(|id| !state.known.contains_key(id)));
        all.extend(state.others.iter().cloned());
    });
    Ok(all)
}

/// Private XML storage, which has nothing but bookmarks.
pub(super) async fn private_xml(session: &Session, iq: &Iq<'_>) -> IqResult {
    let mut children = iq.payload.children();
    let (Some(element), None) = (children.next(), children.next()) else {
        return Err(StanzaError::new(Condition::NotAcceptable, "a request needs exactly one element"));
    };
    let stored = match (element.is("storage", LEGACY), iq.is_set) {
        (true, true) => return replace(session, element).await.map(|()| None),
        (true, false) => storage(&read(session).await?),
        (false, true) => {
            return Err(StanzaError::new(Condition::FeatureNotImplemented, "this server stores only bookmarks"));
        }
        (false, false) => Element::new(element.name.clone(), element.ns.clone()),
    };
    Ok(Some(Element::new("query", ns::PRIVATE).with_child(stored)))
}

/// The client wants the changes of a node. Only the legacy one sends its last item; clients request the other's.
pub(crate) async fn follow(session: &Session, node: &str) -> Result<(), StanzaError> {
    let was_following = with_state(session, |state| {
        let follows = if node == NATIVE { &mut state.follows_native } else { &mut state.follows_legacy };
        std::mem::replace(follows, true)
    });
    if !was_following {
        let all = read(session).await?;
        if node == LEGACY {
            pep::emit(session, session.user.as_str(), LEGACY, legacy_item(&all, EVENT));
        }
    }
    Ok(())
}

/// A request for the items of one of the two PEP nodes.
pub(crate) async fn pubsub(session: &Session, request: &Element, is_set: bool) -> IqResult {
    let node = request.attribute("node").unwrap_or_default();
    let item = request.child("item", ns::PUBSUB);
    let content = |name, node| {
        item.and_then(|item| item.child(name, node)).ok_or_else(|| StanzaError::bad_request("the item is no bookmark"))
    };
    let item_id = item.and_then(|item| item.attribute("id"));
    let response = |name| Element::new(name, ns::PUBSUB).with("node", node);
    let published = |id: &str| response("publish").with_child(Element::new("item", ns::PUBSUB).with("id", id));
    let result = match (&*request.name, node, is_set) {
        ("items", NATIVE, false) => {
            with_state(session, |state| state.follows_native = true);
            let all = read(session).await?;
            let wanted = all.iter().filter(|bookmark| item_id.is_none_or(|id| id == bookmark.jid));
            response("items").with_children(wanted.map(|bookmark| bookmark.item(ns::PUBSUB)))
        }
        ("items", LEGACY, false) => {
            with_state(session, |state| state.follows_legacy = true);
            response("items").with_child(legacy_item(&read(session).await?, ns::PUBSUB))
        }
        ("publish", NATIVE, true) => {
            let bookmark = Bookmark::parse(session, item_id, content("conference", NATIVE)?)?;
            if let Some(stored) = store(session, bookmark).await? {
                notify(session, stored.item(EVENT)).await;
            }
            published(item_id.unwrap_or_default())
        }
        ("publish", LEGACY, true) => {
            replace(session, content("storage", LEGACY)?).await?;
            published("current")
        }
        ("retract", NATIVE, true) => {
            let jid = item_id.ok_or_else(|| StanzaError::bad_request("a retraction needs an item"))?;
            with_state(session, |state| state.others.retain(|other| other.jid != jid));
            if let Some(id) = room_of(session, jid) {
                set_autojoin(session, &id, false).await?;
            }
            notify(session, Element::new("retract", EVENT).with("id", jid)).await;
            return Ok(None);
        }
        _ => return Err(StanzaError::new(Condition::NotAllowed, "bookmarks can be read, published and retracted")),
    };
    Ok(Some(Element::new("pubsub", ns::PUBSUB).with_child(result)))
}

fn legacy_item(all: &[Bookmark], parent_ns: &'static str) -> Element {
    Element::new("item", parent_ns).with("id", "current").with_child(storage(all))
}

/// Takes a whole list. A group that it lacks is archived only if the client knew of it.
async fn replace(session: &Session, list: &Element) -> Result<(), StanzaError> {
    let conferences = list.children().filter(|child| child.is("conference", LEGACY));
    let bookmarks = conferences.map(|it| Bookmark::parse(session, it.attribute("jid"), it));
    let bookmarks: Vec<_> = bookmarks.take(MAX_ROOMS + MAX_OTHERS).collect::<Result<_, _>>()?;
    let omitted: Vec<_> = with_state(session, |state| {
        state.others.clear();
        let listed: BTreeSet<_> = bookmarks.iter().filter_map(|it| it.id.as_ref()).collect();
        state
            .known
            .iter()
            .filter(|(id, autojoin)| **autojoin && !listed.contains(id))
            .map(|(id, _)| id.clone())
            .collect()
    });
    for id in omitted {
        set_autojoin(session, &id, false).await?;
    }
    for bookmark in bookmarks {
        store(session, bookmark).await?;
    }
    Ok(())
}

/// Returns the stored bookmark if it has changed. A group keeps its title and the assigned nickname.
async fn store(session: &Session, bookmark: Bookmark) -> Result<Option<Bookmark>, StanzaError> {
    if let Some(id) = bookmark.id.clone() {
        if with_state(session, |state| state.known.get(&id) == Some(&bookmark.autojoin)) {
            return Ok(None);
        }
        if let Some(group) = set_autojoin(session, &id, bookmark.autojoin).await? {
            return Ok(Some(Bookmark::of(session, id, &group, bookmark.autojoin)));
        }
    }
    with_state(session, |state| {
        state.others.retain(|other| other.jid != bookmark.jid);
        let bytes = bookmark.jid.len() + bookmark.name.len() + bookmark.nick.len();
        if state.others.len() >= MAX_OTHERS || bytes > MAX_OTHER_BYTES {
            let text = format!("at most {MAX_OTHERS} bookmarks of {MAX_OTHER_BYTES} bytes can name other rooms");
            return Err(StanzaError::new(Condition::PolicyViolation, text));
        }
        state.others.push(bookmark.clone());
        Ok(Some(bookmark))
    })
}

/// Archives a group or brings it back. `None`: the user is no participant.
async fn set_autojoin(
    session: &Session,
    id: &ConversationId,
    autojoin: bool,
) -> Result<Option<v1::Conversation>, StanzaError> {
    let group = match show(session, id).await {
        Ok(group) if group.role() != Role::Unspecified => group,
        Err(error) if error.reason.is_none_or(Reason::retryable) => return Err(error),
        _ => return Ok(None),
    };
    let old = with_state(session, |state| remember(state, id, autojoin));
    let request = v1::SetViewRequest { conversation: id.to_string(), archived: Some(!autojoin), ..Default::default() };
    match session.call::<users::SetView>(request).await.map_err(StanzaError::from) {
        // A new group has not reached the user's list yet, so it is not archived.
        Err(error) if !(autojoin && error.is(Reason::Unavailable)) => {
            with_state(session, |state| old.map(|old| remember(state, id, old)));
            Err(error)
        }
        _ => Ok(Some(group)),
    }
}

fn remember(state: &mut State, id: &ConversationId, autojoin: bool) -> Option<bool> {
    let has_room = state.known.len() < MAX_ROOMS || state.known.contains_key(id);
    has_room.then(|| state.known.insert(id.clone(), autojoin)).flatten()
}

/// Emits an `<item/>` or a `<retract/>` of the native node, or the whole legacy list.
async fn notify(session: &Session, change: Element) {
    let emit = |node: &str, content| pep::emit(session, session.user.as_str(), node, content);
    let (native, legacy) = with_state(session, |state| (state.follows_native, state.follows_legacy));
    if native {
        emit(NATIVE, change);
    } else if legacy {
        // The user's list follows an event with a delay, so the change is applied to what it returns.
        let Ok(mut all) = groups(session).await else { return };
        all.extend(with_state(session, |state| state.others.clone()));
        let jid = change.attribute("id");
        all.retain(|bookmark| Some(bookmark.jid.as_str()) != jid);
        all.extend(change.child("conference", NATIVE).and_then(|it| Bookmark::parse(session, jid, it).ok()));
        emit(LEGACY, legacy_item(&all, EVENT));
    }
}

/// What has happened to one of the user's groups.
pub(super) enum Change {
    Added,
    Renamed,
    Archived(bool),
    Removed,
}

/// Notifies a client that follows a PEP node.
pub(super) async fn changed(session: &Session, id: &ConversationId, change: Change) {
    let known = match &session.rooms.lock().bookmarks {
        Some(state) if state.has_notifications() => state.known.get(id).copied(),
        _ => return,
    };
    let autojoin = match (change, known) {
        (Change::Added, None) => true,
        (Change::Renamed, Some(autojoin)) => autojoin,
        (Change::Archived(is_archived), Some(autojoin)) if autojoin == is_archived => !is_archived,
        (Change::Removed, Some(_)) => {
            with_state(session, |state| state.known.remove(id));
            let jid = session.domain.room_jid(id.as_str());
            return notify(session, Element::new("retract", EVENT).with("id", jid)).await;
        }
        _ => return,
    };
    let Ok(group) = show(session, id).await else { return };
    if group.role() != Role::Unspecified && is_chat(&group) {
        with_state(session, |state| {
            state.others.retain(|other| other.id.as_ref() != Some(id));
            remember(state, id, autojoin)
        });
        notify(session, Bookmark::of(session, id.clone(), &group, autojoin).item(EVENT)).await;
    }
}
