//! Personal eventing (XEP-0163) with fixed nodes: the name (XEP-0172) and the avatar (XEP-0084) of a profile, and
//! bookmarks. No XML is stored.

mod notifications;
mod options;

use base64::{Engine, engine::general_purpose::STANDARD};
use bytes::Bytes;

pub(crate) use self::notifications::{
    State, capabilities_came, emit, follow_contacts, note_new_device, presence_sent, refresh, wants_photos,
};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    ns,
    profiles::{self, Photo},
    rooms::bookmarks,
    session::Session,
    upload,
    xml::Element,
};

const METADATA: &str = "urn:xmpp:avatar:metadata";
const DATA: &str = "urn:xmpp:avatar:data";
/// The id of a node's only item.
const CURRENT: &str = "current";

/// They hold for the nodes that exist. Monal uses PEP only if it finds most of them.
pub(crate) const FEATURES: &[&str] = &[
    "http://jabber.org/protocol/pubsub#auto-create",
    "http://jabber.org/protocol/pubsub#auto-subscribe",
    "http://jabber.org/protocol/pubsub#config-node",
    "http://jabber.org/protocol/pubsub#config-node-max",
    "http://jabber.org/protocol/pubsub#create-nodes",
    "http://jabber.org/protocol/pubsub#delete-items",
    "http://jabber.org/protocol/pubsub#delete-nodes",
    "http://jabber.org/protocol/pubsub#filtered-notifications",
    "http://jabber.org/protocol/pubsub#item-ids",
    "http://jabber.org/protocol/pubsub#last-published",
    "http://jabber.org/protocol/pubsub#multi-items",
    "http://jabber.org/protocol/pubsub#persistent-items",
    "http://jabber.org/protocol/pubsub#publish",
    "http://jabber.org/protocol/pubsub#publish-options",
    "http://jabber.org/protocol/pubsub#retract-items",
    "http://jabber.org/protocol/pubsub#retrieve-items",
    "http://jabber.org/protocol/pubsub#subscribe",
    "urn:xmpp:pep-vcard-conversion:0",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Node {
    Nick,
    Metadata,
    Data,
    Bookmarks,
}

pub(crate) fn identity() -> Element {
    Element::new("identity", ns::DISCO_INFO).with("category", "pubsub").with("type", "pep")
}

fn node_of(session: &Session, name: &str, is_set: bool) -> Result<Node, StanzaError> {
    let text = match name {
        ns::NICK => return Ok(Node::Nick),
        METADATA => return Ok(Node::Metadata),
        DATA => return Ok(Node::Data),
        bookmarks::NATIVE | bookmarks::LEGACY => return Ok(Node::Bookmarks),
        _ if notifications::is_omemo(name) => {
            notifications::explain_omemo(session);
            "this server does not support OMEMO"
        }
        _ => "this server stores only bookmarks, the avatar and the nickname",
    };
    Err(StanzaError::new(if is_set { Condition::FeatureNotImplemented } else { Condition::ItemNotFound }, text))
}

pub(crate) async fn iq(session: &std::sync::Arc<Session>, iq: &Iq<'_>) -> IqResult {
    let request = iq.payload.children().find(|child| child.attribute("node").is_some());
    let request =
        request.ok_or_else(|| StanzaError::new(Condition::FeatureNotImplemented, "a request needs a node"))?;
    let name = request.attribute("node").unwrap_or_default();
    let node = node_of(session, name, iq.is_set)?;
    let owner = if let Target::User { user, .. } = iq.to { user } else { &session.user };
    let is_for_anybody = node != Node::Bookmarks && matches!(&*request.name, "items" | "subscribe" | "unsubscribe");
    if *owner != session.user && !is_for_anybody {
        return Err(StanzaError::new(Condition::Forbidden, "only the node's owner can do this"));
    }
    if let Some(preconditions) = iq.payload.child("publish-options", ns::PUBSUB) {
        options::check(node, preconditions).map_err(options::precondition_not_met)?;
    }
    let response = |name: &'static str| Element::new(name, iq.payload.ns.clone());
    let result = match (&*request.name, iq.is_set, node) {
        ("create", true, _) => return Err(StanzaError::new(Condition::Conflict, "the node exists")),
        ("configure", true, _) => return options::check(node, request).map(|()| None),
        ("configure", false, _) => response("configure").with_child(options::form(node)),
        ("subscribe", true, _) => {
            notifications::subscribe(session, owner.as_str(), (node, name)).await?;
            response("subscription").with("jid", &session.full_jid).with("subscription", "subscribed")
        }
        ("unsubscribe", true, _) => return notifications::unsubscribe(session, owner.as_str(), node).map(|()| None),
        (_, _, Node::Bookmarks) => return bookmarks::pubsub(session, request, iq.is_set).await,
        ("items", false, _) => response("items").with_children(item(session, owner.as_str(), node, request).await?),
        ("publish", true, _) => {
            response("publish").with_child(response("item").with("id", publish(session, node, request).await?))
        }
        ("retract" | "delete" | "purge", true, _) => return remove(session, node, request).await.map(|()| None),
        _ => return Err(StanzaError::new(Condition::FeatureNotImplemented, "PEP does not support this request")),
    };
    Ok(Some(response("pubsub").with_child(result.with("node", name))))
}

fn nick_item(name: &str, parent_ns: &'static str) -> Element {
    Element::new("item", parent_ns).with("id", CURRENT).with_child(Element::new("nick", ns::NICK).with_text(name))
}

fn metadata_item(photo: Option<&Photo>, parent_ns: &'static str) -> Element {
    let info = photo.map(|Photo { sha1, bytes, content_type }| {
        Element::new("info", METADATA).with("id", sha1).with("bytes", bytes.to_string()).with("type", content_type)
    });
    let item = Element::new("item", parent_ns).with("id", photo.map_or(CURRENT, |photo| &photo.sha1));
    item.with_child(Element::new("metadata", METADATA).with_children(info))
}

/// The node's item. It is an error if the request names only others.
async fn item(session: &Session, user: &str, node: Node, request: &Element) -> Result<Option<Element>, StanzaError> {
    let item = if node == Node::Nick {
        let profile = profiles::current(session, user).await?;
        (!profile.name().is_empty()).then(|| nick_item(profile.name(), ns::PUBSUB))
    } else {
        let avatar = profiles::avatar(session, user).await?;
        Photo::of(&avatar).map(|photo| match node {
            Node::Data => {
                let data = Element::new("data", DATA).with_text(STANDARD.encode(&avatar.image));
                Element::new("item", ns::PUBSUB).with("id", photo.sha1).with_child(data)
            }
            _ => metadata_item(Some(&photo), ns::PUBSUB),
        })
    };
    let named: Vec<_> = request.children().filter_map(|item| item.attribute("id")).collect();
    if named.is_empty() || item.as_ref().and_then(|item| item.attribute("id")).is_some_and(|id| named.contains(&id)) {
        return Ok(item);
    }
    Err(StanzaError::new(Condition::ItemNotFound, "the node has no such item"))
}

/// Returns the item's id. An image waits in the session until its metadata is published.
async fn publish(session: &Session, node: Node, request: &Element) -> Result<String, StanzaError> {
    let payload = |name, ns| {
        let payload = request.child("item", ns::PUBSUB).and_then(|item| item.child(name, ns));
        payload.ok_or_else(|| StanzaError::bad_request(format!("the item needs a <{name}/>")))
    };
    if node == Node::Nick {
        profiles::set_name(session, payload("nick", ns::NICK)?.text().trim()).await?;
        return Ok(CURRENT.into());
    }
    if node == Node::Data {
        let encoded: String = payload("data", DATA)?.text().split_ascii_whitespace().collect();
        let image = STANDARD.decode(encoded).map_err(|_| StanzaError::bad_request("the image is not base64"))?;
        let id = profiles::sha1(&image);
        let image = upload::fit_avatar(session, image.into()).await?;
        session.pep.lock().image = Some((image, id.clone()));
        return Ok(id);
    }
    let ids: Vec<_> = payload("metadata", METADATA)?.children().filter_map(|info| info.attribute("id")).collect();
    if ids.is_empty() {
        profiles::set_avatar(session, Bytes::new()).await?;
        return Ok(CURRENT.into());
    }
    let is_named =
        |(image, sha1): &(Bytes, String)| !image.is_empty() && ids.iter().any(|id| id.eq_ignore_ascii_case(sha1));
    let mut named = session.pep.lock().image.take().filter(is_named);
    if named.is_none() {
        let image = profiles::avatar(session, session.user.as_str()).await?.image;
        named = Some((image.clone(), profiles::sha1(&image))).filter(is_named);
    }
    let (image, id) =
        named.ok_or_else(|| StanzaError::new(Condition::NotAcceptable, "publish the image first, under its SHA-1"))?;
    profiles::set_avatar(session, image).await?;
    Ok(id)
}

/// A retraction of an earlier image leaves the present one.
async fn remove(session: &Session, node: Node, request: &Element) -> Result<(), StanzaError> {
    item(session, session.user.as_str(), node, request).await?;
    match node {
        Node::Nick => Ok(profiles::set_name(session, "").await?),
        _ => Ok(profiles::set_avatar(session, Bytes::new()).await?),
    }
}
