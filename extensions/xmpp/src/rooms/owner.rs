//! The configuration form of a room, and its destruction (XEP-0045, 10).

use stentor_proto::{
    ids::ConversationId,
    method::conversations::{Delete, SetPermissions, Update},
    v1::{self, Role},
};

use super::{MUC_OWNER, show, with_room};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    ns,
    session::Session,
    xml::{Element, field, form},
};

const NAME: &str = "muc#roomconfig_roomname";
const DESCRIPTION: &str = "muc#roomconfig_roomdesc";
const MEMBERS_ONLY: &str = "muc#roomconfig_membersonly";
const CHANGE_SUBJECT: &str = "muc#roomconfig_changesubject";
const ALLOW_INVITES: &str = "muc#roomconfig_allowinvites";

pub(super) async fn iq(session: &Session, iq: &Iq<'_>, id: &ConversationId) -> IqResult {
    let shown = show(session, id).await?;
    if shown.role() != Role::Owner {
        return Err(StanzaError::new(Condition::Forbidden, "only owners configure a room"));
    }
    if !iq.is_set {
        return Ok(Some(Element::new("query", MUC_OWNER).with_child(configuration(&shown))));
    }
    let created_seq = with_room(session, id, |room| room.created_seq.take()).flatten();
    let submitted = iq.payload.child("x", ns::DATA_FORMS);
    match (iq.payload.child("destroy", MUC_OWNER), submitted.map(|form| (form, form.attribute("type")))) {
        (Some(_), _) => destroy(session, id).await?,
        (_, Some((form, Some("submit")))) => configure(session, &shown, form).await?,
        // Cancelling the first configuration undoes the creation, unless the group is in use by now.
        (_, Some((_, Some("cancel")))) if created_seq == Some(shown.head) => destroy(session, id).await?,
        (_, Some((_, Some("cancel")))) => {}
        _ => return Err(StanzaError::bad_request("a request needs a submitted or cancelled form, or <destroy/>")),
    }
    Ok(None)
}

async fn destroy(session: &Session, id: &ConversationId) -> Result<(), StanzaError> {
    let request = v1::DeleteConversationRequest { conversation: id.to_string(), ..Default::default() };
    Ok(session.call::<Delete>(request).await.map(drop)?)
}

/// Whether a permission includes ordinary members.
pub(super) fn is_open(needed: Role) -> bool {
    matches!(needed, Role::Reader | Role::Writer)
}

fn configuration(shown: &v1::Conversation) -> Element {
    let (details, permissions) =
        (shown.details.clone().unwrap_or_default(), shown.permissions.clone().unwrap_or_default());
    let text = |name, label, value: &str| field(name, value).with("type", "text-single").with("label", label);
    let flag =
        |name, label, is_on| field(name, if is_on { "1" } else { "0" }).with("type", "boolean").with("label", label);
    form("form", "http://jabber.org/protocol/muc#roomconfig").with_children([
        text(NAME, "Title", details.title()),
        text(DESCRIPTION, "Description", details.description()),
        flag(MEMBERS_ONLY, "Only members can find, read and join", !permissions.public()),
        flag(CHANGE_SUBJECT, "Members can change the title and the subject", is_open(permissions.change_details())),
        flag(ALLOW_INVITES, "Members can invite others", is_open(permissions.invite())),
    ])
}

/// Applies the fields that differ from the conversation. Clients also submit fields that the form lacks.
async fn configure(session: &Session, shown: &v1::Conversation, form: &Element) -> Result<(), StanzaError> {
    let value = |name: &str| {
        let field = form.children().find(|field| field.attribute("var") == Some(name))?;
        Some(field.child("value", ns::DATA_FORMS).map(Element::text).unwrap_or_default())
    };
    let flag = |name: &str| match value(name).as_deref().map(str::trim) {
        None | Some("") => Ok(None),
        Some("1" | "true") => Ok(Some(true)),
        Some("0" | "false") => Ok(Some(false)),
        Some(_) => Err(StanzaError::new(Condition::NotAcceptable, format!("{name} must be 0 or 1"))),
    };
    let has_password = value("muc#roomconfig_roomsecret").is_some_and(|secret| !secret.is_empty());
    if has_password || flag("muc#roomconfig_passwordprotectedroom")? == Some(true) {
        return Err(StanzaError::new(Condition::NotAcceptable, "rooms have no passwords"));
    }
    let (old_details, old) = (shown.details.clone().unwrap_or_default(), shown.permissions.clone().unwrap_or_default());
    let role = |is_on: Option<bool>, old: Role| {
        is_on.filter(|is_on| *is_on != is_open(old)).map(|is_on| if is_on { Role::Writer } else { Role::Admin }.into())
    };
    let permissions = v1::Permissions {
        public: flag(MEMBERS_ONLY)?.map(|is_closed| !is_closed).filter(|is_public| *is_public != old.public()),
        change_details: role(flag(CHANGE_SUBJECT)?, old.change_details()),
        invite: role(flag(ALLOW_INVITES)?, old.invite()),
        ..Default::default()
    };
    let details = v1::Details {
        title: value(NAME).filter(|title| title != old_details.title()),
        description: value(DESCRIPTION).filter(|description| description != old_details.description()),
        ..Default::default()
    };
    if details != v1::Details::default() {
        update(session, &shown.conversation, details).await?;
    }
    if permissions != v1::Permissions::default() {
        let (conversation, permissions) = (shown.conversation.clone(), Some(permissions));
        let request = v1::SetPermissionsRequest { conversation, permissions, ..Default::default() };
        session.call::<SetPermissions>(request).await?;
    }
    Ok(())
}

pub(super) async fn update(session: &Session, conversation: &str, details: v1::Details) -> Result<(), StanzaError> {
    let request = v1::UpdateRequest { conversation: conversation.into(), details: Some(details), ..Default::default() };
    Ok(session.call::<Update>(request).await.map(drop)?)
}
