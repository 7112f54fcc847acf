//! Service discovery (XEP-0030), entity capabilities (XEP-0115), ping (XEP-0199) and software version (XEP-0092).

use std::{collections::BTreeSet, sync::LazyLock};

use base64::{Engine, engine::general_purpose::STANDARD};
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

use crate::{
    contacts,
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    jid::Target,
    messages,
    ns::{self, CAPS},
    pep, rooms,
    session::Session,
    upload,
    xml::Element,
};

pub(crate) const VERSION: &str = "jabber:iq:version";
const CAPS_NODE: &str = "urn:stentor:xmpp";
const NAME: &str = "Stentor";

static SERVER: LazyLock<Entity> = LazyLock::new(|| {
    let own = [ns::DISCO_ITEMS, CAPS, ns::PING, VERSION, "urn:xmpp:sm:3", "urn:xmpp:csi:0"];
    Entity::new("server", "im", &[&own, contacts::SERVER_FEATURES, messages::SERVER_FEATURES])
});

static ACCOUNT: LazyLock<Entity> = LazyLock::new(|| {
    let own = [ns::DISCO_ITEMS, ns::PING, contacts::VCARD];
    Entity::new("account", "registered", &[&own, messages::ACCOUNT_FEATURES, rooms::ACCOUNT_FEATURES, pep::FEATURES])
});

/// Every other address gets the same response, so it does not tell which users exist.
static OTHER_ACCOUNT: LazyLock<Entity> =
    LazyLock::new(|| Entity::new("account", "registered", &[&[ns::DISCO_ITEMS, contacts::VCARD], pep::FEATURES]));

/// What any user can receive, whatever their client. Clients offer corrections and reactions only if they find them here.
static USER: LazyLock<Entity> = LazyLock::new(|| {
    let features = [
        CAPS,
        "http://jabber.org/protocol/chatstates",
        "urn:xmpp:chat-markers:0",
        "urn:xmpp:message-correct:0",
        "urn:xmpp:message-retract:1",
        "urn:xmpp:reactions:0",
        "urn:xmpp:receipts",
        "urn:xmpp:reference:0",
        "urn:xmpp:reply:0",
    ];
    Entity::new("client", "pc", &[&features])
});

/// An identity and its features.
struct Entity {
    category: &'static str,
    kind: &'static str,
    features: BTreeSet<&'static str>,
    /// The verification string (XEP-0115, 5.1).
    hash: String,
}

impl Entity {
    fn new(category: &'static str, kind: &'static str, features: &[&[&'static str]]) -> Self {
        let features: BTreeSet<_> = features.concat().into_iter().chain([ns::DISCO_INFO]).collect();
        let mut input = format!("{category}/{kind}//{NAME}<");
        input.extend(features.iter().flat_map(|feature| [feature, "<"]));
        let hash = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, input.as_bytes()));
        Self { category, kind, features, hash }
    }

    fn caps(&self) -> Element {
        Element::new("c", CAPS).with("hash", "sha-1").with("node", CAPS_NODE).with("ver", &self.hash)
    }

    fn info(&self, query: &Element) -> Result<Element, StanzaError> {
        let node = query.attribute("node");
        if node.is_some_and(|node| node.split_once('#') != Some((CAPS_NODE, &self.hash))) {
            return Err(unknown_node());
        }
        Ok(info(self.category, self.kind, NAME, self.features.iter().copied()).with_optional("node", node))
    }
}

/// The response to a query for an identity and its features.
pub(crate) fn info<'a>(category: &str, kind: &str, name: &str, features: impl IntoIterator<Item = &'a str>) -> Element {
    let identity = Element::new("identity", ns::DISCO_INFO).with("category", category).with("type", kind);
    let features = features.into_iter().map(|var| Element::new("feature", ns::DISCO_INFO).with("var", var));
    Element::new("query", ns::DISCO_INFO).with_child(identity.with("name", name)).with_children(features)
}

pub(crate) fn unknown_node() -> StanzaError {
    StanzaError::new(Condition::ItemNotFound, "there is no such node")
}

/// The server's capabilities, a stream feature.
pub(crate) fn caps() -> Element {
    SERVER.caps()
}

/// The capabilities in the presence of other users.
pub(crate) fn user_caps() -> Element {
    USER.caps()
}

/// The response to a query for [`user_caps`].
pub(crate) fn user_info(query: &Element) -> Result<Element, StanzaError> {
    USER.info(query)
}

pub(crate) fn iq(session: &Session, iq: &Iq<'_>) -> IqResult {
    if iq.is_set {
        return Err(StanzaError::unsupported());
    }
    let payload = match (&*iq.payload.name, &*iq.payload.ns, iq.to) {
        ("ping", ns::PING, Target::Server | Target::Account) => return Ok(None),
        ("query", ns::DISCO_INFO, Target::Server) => SERVER.info(iq.payload)?,
        ("query", ns::DISCO_INFO, Target::Account) => ACCOUNT.info(iq.payload)?.with_child(pep::identity()),
        ("query", ns::DISCO_INFO, _) => OTHER_ACCOUNT.info(iq.payload)?.with_child(pep::identity()),
        ("query", ns::DISCO_ITEMS, _) if iq.payload.attribute("node").is_some() => return Err(unknown_node()),
        ("query", ns::DISCO_ITEMS, Target::Server) => {
            let uploads = upload::is_available(session).then_some(&session.domain.uploads);
            let services = [&session.domain.rooms].into_iter().chain(uploads);
            let items = services.map(|jid| Element::new("item", ns::DISCO_ITEMS).with("jid", jid));
            Element::new("query", ns::DISCO_ITEMS).with_children(items)
        }
        ("query", ns::DISCO_ITEMS, _) => Element::new("query", ns::DISCO_ITEMS),
        ("query", VERSION, Target::Server) => Element::new("query", VERSION)
            .with_child(Element::new("name", VERSION).with_text(NAME))
            .with_child(Element::new("version", VERSION).with_text(env!("CARGO_PKG_VERSION"))),
        _ => return Err(StanzaError::unsupported()),
    };
    Ok(Some(payload))
}
