//! Notifies a client of the nodes that its capabilities name with `+notify`, or that it has subscribed to. A task of the
//! session reads the profiles, so that no stanza waits for them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use tokio::sync::Notify;

use super::{METADATA, Node, metadata_item, nick_item};
use crate::{
    contacts,
    error::{Condition, StanzaError},
    ns, profiles,
    rooms::bookmarks,
    session::Session,
    xml::Element,
};

const MAX_SUBSCRIPTIONS: usize = 100;
/// Users who wait for the task, and users whose last items are remembered.
const MAX_USERS: usize = 4_096;
const USERS_PER_ROUND: usize = 100;
const MAX_CAPS_BYTES: usize = 512;
const NOTICE: &str = "This server supports no OMEMO encryption, no push notifications and no contacts on other servers. \
    Turn OMEMO off in this app, since encrypted messages are refused. Messages arrive only while the app is connected. \
    Connections are encrypted, and the server stores your messages.";

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The node of the client's capabilities, and the id of the query for it while that is open.
    caps: String,
    query_id: Option<String>,
    /// The nodes with `+notify`.
    wanted: BTreeSet<Node>,
    /// The client's presence has had the element of XEP-0153.
    shows_vcard_photos: bool,
    subscriptions: BTreeSet<(String, Node)>,
    /// By user and node: the name or the hash that the client has got.
    sent: BTreeMap<(String, Node), String>,
    queue: BTreeSet<String>,
    /// Wakes the task, once that runs.
    wake: Option<Arc<Notify>>,
    needs_notice: bool,
    /// The published image that has no metadata yet, and the SHA-1 that it had before it was scaled down.
    pub(super) image: Option<(Bytes, String)>,
}

/// This is the device's first XMPP session.
pub(crate) fn note_new_device(session: &Session) {
    session.pep.lock().needs_notice = true;
}

pub(super) fn is_omemo(name: &str) -> bool {
    name.starts_with("eu.siacs.conversations.axolotl") || name.starts_with("urn:xmpp:omemo:")
}

/// Sends a new device its notice. Only a client that tries OMEMO gets it, so scripts and bots do not.
pub(super) fn explain_omemo(session: &Session) {
    if std::mem::take(&mut session.pep.lock().needs_notice) {
        let message = Element::client("message").with("type", "chat").with("from", &session.domain.name);
        session.emit(message.with("id", session.new_id()).with_child(Element::client("body").with_text(NOTICE)));
    }
}

pub(crate) fn wants_photos(session: &Session) -> bool {
    let state = session.pep.lock();
    state.shows_vcard_photos || state.wanted.contains(&Node::Metadata)
}

/// Asks an available client for its capabilities (XEP-0115), if they have changed.
pub(crate) fn presence_sent(session: &Arc<Session>, presence: &Element) {
    let has_photo = presence.child("x", ns::VCARD_UPDATE).is_some();
    if has_photo && !std::mem::replace(&mut session.pep.lock().shows_vcard_photos, true) {
        start(session);
    }
    let caps = presence.child("c", ns::CAPS).and_then(|caps| caps.attribute("node").zip(caps.attribute("ver")));
    let node = caps.map(|(node, ver)| format!("{node}#{ver}")).filter(|node| node.len() <= MAX_CAPS_BYTES);
    let Some(node) = node.filter(|node| *node != session.pep.lock().caps) else { return };
    let (id, query) = (session.new_id(), Element::new("query", ns::DISCO_INFO).with("node", &node));
    let iq = Element::client("iq").with("type", "get").with("id", &id).with("from", &session.domain.name);
    session.emit(iq.with_child(query));
    let mut state = session.pep.lock();
    (state.caps, state.query_id) = (node, Some(id));
}

/// Takes a response of the client, which may have its capabilities.
pub(crate) async fn capabilities_came(session: &Arc<Session>, response: &Element) -> Result<(), StanzaError> {
    let is_awaited = session.pep.lock().query_id.take_if(|id| response.attribute("id") == Some(id)).is_some();
    let Some(query) = response.child("query", ns::DISCO_INFO).filter(|_| is_awaited) else { return Ok(()) };
    let nodes: BTreeSet<_> = query.children().filter_map(|it| it.attribute("var")?.strip_suffix("+notify")).collect();
    let wanted = [(ns::NICK, Node::Nick), (METADATA, Node::Metadata)].into_iter();
    let wanted: BTreeSet<_> = wanted.filter_map(|(name, node)| nodes.contains(name).then_some(node)).collect();
    let has_any = !wanted.is_empty();
    session.pep.lock().wanted = wanted;
    if has_any {
        start(session);
    }
    if nodes.iter().any(|node| is_omemo(node)) {
        explain_omemo(session);
    }
    let followed = [bookmarks::NATIVE, bookmarks::LEGACY].into_iter().find(|node| nodes.contains(node));
    match followed {
        Some(node) => bookmarks::follow(session, node).await,
        None => Ok(()),
    }
}

/// A subscription lasts until the session ends.
pub(super) async fn subscribe(
    session: &Arc<Session>,
    user: &str,
    (node, name): (Node, &str),
) -> Result<(), StanzaError> {
    match node {
        Node::Bookmarks => return bookmarks::follow(session, name).await,
        Node::Data => return Err(StanzaError::new(Condition::NotAllowed, "subscribe to the avatar's metadata")),
        Node::Nick | Node::Metadata => {}
    }
    {
        let subscriptions = &mut session.pep.lock().subscriptions;
        if subscriptions.len() >= MAX_SUBSCRIPTIONS {
            let text = format!("a client can have {MAX_SUBSCRIPTIONS} subscriptions");
            return Err(StanzaError::new(Condition::PolicyViolation, text));
        }
        subscriptions.insert((user.to_owned(), node));
    }
    start(session);
    refresh(session, user);
    Ok(())
}

pub(super) fn unsubscribe(session: &Session, user: &str, node: Node) -> Result<(), StanzaError> {
    match session.pep.lock().subscriptions.remove(&(user.to_owned(), node)) {
        true => Ok(()),
        false => Err(StanzaError::new(Condition::NotAllowed, "there is no such subscription to end")),
    }
}

/// Starts the task, and lets it look at everybody whom the client sees.
fn start(session: &Arc<Session>) {
    let wake = Arc::new(Notify::new());
    if Arc::ptr_eq(session.pep.lock().wake.get_or_insert_with(|| wake.clone()), &wake) {
        session.spawn(Box::pin(run(session.clone(), wake)));
    }
    let (contacts, occupants) = (contacts::most_active(session), crate::rooms::occupants(session));
    for user in [session.user.to_string()].into_iter().chain(contacts).chain(occupants) {
        refresh(session, &user);
    }
}

/// The roster has changed.
pub(crate) fn follow_contacts(session: &Session) {
    if session.pep.lock().wake.is_some() {
        contacts::most_active(session).iter().for_each(|user| refresh(session, user));
    }
}

/// Queues a user whose items the client may lack.
pub(crate) fn refresh(session: &Session, user: &str) {
    let State { wake: Some(wake), queue, .. } = &mut *session.pep.lock() else { return };
    if queue.len() < MAX_USERS {
        queue.insert(user.to_owned());
        wake.notify_one();
    }
}

async fn run(session: Arc<Session>, wake: Arc<Notify>) {
    loop {
        let users: Vec<_> = std::iter::from_fn(|| session.pep.lock().queue.pop_first()).take(USERS_PER_ROUND).collect();
        if users.is_empty() {
            wake.notified().await;
        }
        profiles::load(&session, &users).await;
        for user in users {
            let is_subscribed = session.pep.lock().subscriptions.contains(&(user.clone(), Node::Metadata));
            if is_subscribed || wants_photos(&session) {
                profiles::load_photo(&session, &user).await;
            }
            notify(&session, &user);
            session.flush().await;
        }
    }
}

fn notify(session: &Session, user: &str) {
    let Some(known) = profiles::with(session, user, Clone::clone) else { return };
    let is_followed = user == session.user.as_str() || contacts::shares_presence(session, user);
    let is_news = |node: Node, value: &str| {
        let (mut state, key) = (session.pep.lock(), (user.to_owned(), node));
        let is_wanted = is_followed && state.wanted.contains(&node) || state.subscriptions.contains(&key);
        if !is_wanted || state.sent.get(&key).map_or("", String::as_str) == value {
            return false;
        }
        if state.sent.len() >= MAX_USERS {
            state.sent.pop_first();
        }
        state.sent.insert(key, value.to_owned());
        true
    };
    if is_news(Node::Nick, &known.name) {
        emit(session, user, ns::NICK, nick_item(&known.name, ns::PUBSUB_EVENT));
    }
    let is_read = known.picture.is_empty() || known.photo.is_some();
    if is_read && is_news(Node::Metadata, &known.picture) {
        emit(session, user, METADATA, metadata_item(known.photo.as_ref(), ns::PUBSUB_EVENT));
    }
}

/// Emits an `<item/>` or a `<retract/>` of a user's node.
pub(crate) fn emit(session: &Session, user: &str, node: &str, change: Element) {
    let items = Element::new("items", ns::PUBSUB_EVENT).with("node", node).with_child(change);
    let message = Element::client("message").with("type", "headline").with("from", session.domain.user_jid(user));
    let event = Element::new("event", ns::PUBSUB_EVENT).with_child(items);
    session.emit(message.with("id", session.new_id()).with_child(event));
}
