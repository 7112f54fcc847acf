//! Service discovery for the room service and its rooms. A private room tells outsiders only that it is private.

use std::collections::BTreeMap;

use stentor_proto::{ids::ConversationId, method::conversations::ListPublic, reason::Reason, v1};

use super::{MAX_ROOMS, MUC, OCCUPANT_ID, bookmarks, own_nick, owner, show};
use crate::{
    disco,
    dispatch::{Iq, IqResult},
    error::StanzaError,
    messages, ns,
    session::Session,
    xml::{Element, field, form},
};

const FEATURES: &[&str] = &[ns::DISCO_INFO, ns::DISCO_ITEMS, ns::PING, MUC, OCCUPANT_ID];
const SELF_PING: &str = "http://jabber.org/protocol/muc#self-ping-optimization";
const RESERVED_NICK: &str = "x-roomuser-item";
/// Pages of public conversations that the service lists.
const MAX_PUBLIC_PAGES: usize = 5;

fn info<'a>(name: &str, features: impl IntoIterator<Item = &'a str>) -> Element {
    disco::info("conference", "text", name, features)
}

fn refuse_node(iq: &Iq<'_>) -> Result<(), StanzaError> {
    match iq.payload.attribute("node") {
        None | Some("") => Ok(()),
        Some(_) => Err(disco::unknown_node()),
    }
}

pub(super) fn service_info(iq: &Iq<'_>) -> IqResult {
    refuse_node(iq)?;
    Ok(Some(info("Groups and channels", FEATURES.iter().copied())))
}

/// The user's groups and channels, and the public ones.
pub(super) async fn service_items(session: &Session, iq: &Iq<'_>) -> IqResult {
    refuse_node(iq)?;
    let own = bookmarks::groups(session).await?;
    let mut rooms: BTreeMap<_, _> = own.into_iter().map(|group| (group.jid, group.name)).collect();
    let mut request = v1::ListPublicRequest::default();
    for _ in 0..MAX_PUBLIC_PAGES {
        let page = session.call_with_retries::<ListPublic>(request.clone()).await?;
        for public in page.conversations.into_iter().take(MAX_ROOMS) {
            let name = if public.title.is_empty() { public.conversation.clone() } else { public.title };
            rooms.insert(session.domain.room_jid(&public.conversation), name);
        }
        if page.next.is_empty() {
            break;
        }
        request.after = page.next;
    }
    let item = |(jid, name)| Element::new("item", ns::DISCO_ITEMS).with("jid", jid).with("name", name);
    Ok(Some(Element::new("query", ns::DISCO_ITEMS).with_children(rooms.into_iter().map(item))))
}

/// Occupants are learnt by joining.
pub(super) fn room_items(iq: &Iq<'_>) -> IqResult {
    refuse_node(iq)?;
    Ok(Some(Element::new("query", ns::DISCO_ITEMS)))
}

pub(super) async fn room_info(session: &Session, iq: &Iq<'_>, id: &ConversationId) -> IqResult {
    if iq.payload.attribute("node") == Some(RESERVED_NICK) {
        return Ok(Some(info(&own_nick(session, id).await, []).with("node", RESERVED_NICK)));
    }
    refuse_node(iq)?;
    let shown = match show(session, id).await {
        Ok(shown) => Some(shown),
        Err(error) if error.is(Reason::NotAParticipant) || error.is(Reason::Banned) => None,
        Err(error) => return Err(error),
    };
    let known = shown.clone().unwrap_or_default();
    let permissions = known.permissions.clone().unwrap_or_default();
    let properties = [
        SELF_PING,
        "http://jabber.org/protocol/muc#stable_id",
        "jabber:iq:register",
        "muc_persistent",
        "muc_unsecured",
        if permissions.public() { "muc_public" } else { "muc_hidden" },
        if permissions.public() { "muc_open" } else { "muc_membersonly" },
        if owner::is_moderated(&known) { "muc_moderated" } else { "muc_unmoderated" },
        if known.conceal_subscribers { "muc_semianonymous" } else { "muc_nonanonymous" },
    ];
    let features = FEATURES.iter().chain(messages::ROOM_FEATURES).copied().chain(properties);
    Ok(Some(info(bookmarks::name(&known).unwrap_or(id.as_str()), features).with_children(shown.map(details))))
}

fn details(shown: v1::Conversation) -> Element {
    let details = shown.details.clone().unwrap_or_default();
    let may_change_subject = shown.permissions.as_ref().is_some_and(|it| owner::is_open(it.change_details()));
    let own = [
        field("muc#roomconfig_roomname", details.title()),
        field("muc#roominfo_description", details.description()),
        field("muc#roominfo_occupants", &shown.participants.to_string()),
        field("muc#roominfo_changesubject", if may_change_subject { "1" } else { "0" }).with("type", "boolean"),
    ];
    let form = form("result", "http://jabber.org/protocol/muc#roominfo");
    form.with_children(own).with_children(owner::settings(&shown))
}
