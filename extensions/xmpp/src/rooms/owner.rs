//! The configuration form of a room, and its destruction (XEP-0045, 10). A submitted field is applied, is true
//! already, or refuses the whole form.

use stentor_proto::{
    ids::ConversationId,
    method::conversations::{Delete, SetPermissions, Update},
    v1::{self, ConversationKind, Role},
};

use super::{MUC_OWNER, show, with_room};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    ns,
    session::Session,
    xml::{self, Element, field, form},
};

const NAME: &str = "muc#roomconfig_roomname";
const DESCRIPTION: &str = "muc#roomconfig_roomdesc";
const MEMBERS_ONLY: &str = "muc#roomconfig_membersonly";
const CHANGE_SUBJECT: &str = "muc#roomconfig_changesubject";
const ALLOW_INVITES: &str = "muc#roomconfig_allowinvites";
const MODERATED: &str = "muc#roomconfig_moderatedroom";
const LISTED: &str = "muc#roomconfig_publicroom";
const PERSISTENT: &str = "muc#roomconfig_persistentroom";
const PASSWORD: &str = "muc#roomconfig_passwordprotectedroom";
const WHOIS: &str = "muc#roomconfig_whois";
const ALLOW_PM: &str = "muc#roomconfig_allowpm";
/// Prosody's name for [`ALLOW_INVITES`].
const MEMBER_INVITES: &str = "{http://prosody.im/protocol/muc}roomconfig_allowmemberinvites";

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

pub(super) fn is_moderated(shown: &v1::Conversation) -> bool {
    shown.kind() == ConversationKind::Channel || shown.permissions.as_ref().is_some_and(|it| it.send() > Role::Writer)
}

fn whois(shown: &v1::Conversation) -> &'static str {
    if shown.conceal_subscribers { "moderators" } else { "anyone" }
}

/// The fields that the form shares with the room's description.
pub(super) fn settings(shown: &v1::Conversation) -> [Element; 8] {
    let permissions = shown.permissions.clone().unwrap_or_default();
    let flag =
        |name, label, is_on| field(name, if is_on { "1" } else { "0" }).with("type", "boolean").with("label", label);
    let fixed = |name, label, value| field(name, value).with("type", "list-single").with("label", label);
    [
        flag(MEMBERS_ONLY, "Only members can find, read and join", !permissions.public()),
        flag(MODERATED, "Members cannot write, only admins and owners", is_moderated(shown)),
        flag(CHANGE_SUBJECT, "Members can change the title and the subject", is_open(permissions.change_details())),
        flag(ALLOW_INVITES, "Members can invite others", is_open(permissions.invite())),
        flag(PERSISTENT, "The room stays when it is empty (always)", true),
        flag(PASSWORD, "Joining needs a password (never)", false),
        fixed(WHOIS, "Who sees the members' addresses", whois(shown)),
        fixed(ALLOW_PM, "Who can send private messages", "anyone"),
    ]
}

fn configuration(shown: &v1::Conversation) -> Element {
    let details = shown.details.clone().unwrap_or_default();
    let text = |name, label, value: &str| field(name, value).with("type", "text-single").with("label", label);
    // A private room's form lacks it: a program that turns `MEMBERS_ONLY` off and returns the form would be refused.
    let listed =
        field(LISTED, "1").with("type", "boolean").with("label", "Listed (as long as it is open to everybody)");
    let listed = shown.permissions.as_ref().is_some_and(|it| it.public()).then_some(listed);
    let with_option = |field: Element| {
        let value = field.child("value", ns::DATA_FORMS).filter(|_| field.attribute("type") == Some("list-single"));
        let option = value.map(|value| Element::new("option", ns::DATA_FORMS).with_child(value.clone()));
        field.with_children(option)
    };
    form("form", "http://jabber.org/protocol/muc#roomconfig")
        .with_children([text(NAME, "Title", details.title()), text(DESCRIPTION, "Description", details.description())])
        .with_children(listed)
        .with_children(settings(shown).map(with_option))
}

/// Why a field cannot have these values, in a room that will be public or not.
fn objection(shown: &v1::Conversation, is_public: bool, name: &str, values: &[String]) -> Option<&'static str> {
    let name = name.strip_prefix("muc#roomconfig_").unwrap_or(name);
    // An empty list of roles means nobody. Any other empty field changes nothing.
    let value =
        values.first().map(String::as_str).or(matches!(name, "presencebroadcast" | "getmemberlist").then_some(""))?;
    let (is_on, is_off) = (matches!(value, "1" | "true"), matches!(value, "0" | "false"));
    let has = |role: &str| values.iter().any(|value| value == role);
    let was_public = shown.permissions.as_ref().is_some_and(|it| it.public());
    let (holds, why) = match name {
        "roomname" | "roomdesc" | "membersonly" | "changesubject" | "allowinvites" | MEMBER_INVITES => return None,
        // These restrict nobody: the archive has the history anyway.
        "lang" | "historylength" | "defaulthistorymessages" | "muc#maxhistoryfetch" | "public_list" => return None,
        "moderatedroom" => (is_on || shown.kind() != ConversationKind::Channel, "a channel is always moderated"),
        "publicroom" if is_on => (is_public || was_public, "a room is listed only if it is open to everybody"),
        "publicroom" => (!is_public, "a room that is open to everybody is listed"),
        "persistentroom" => (is_on, "a room stays until it is destroyed"),
        "passwordprotectedroom" => (is_off, "rooms have no passwords"),
        "roomsecret" => (false, "rooms have no passwords"),
        "whois" => (value == whois(shown), "a room's anonymity cannot be changed, and nicknames name their users"),
        "enablelogging" => (is_on || !is_public, "everybody can read the history of an open room"),
        "enablearchiving" | "mam" => (is_on, "this server stores every message"),
        "allowpm" | "allow_private_messages" => (is_on || value == "anyone", "private messages cannot be restricted"),
        "maxusers" => (matches!(value, "0" | "none"), "a room has no limit of its own"),
        "presencebroadcast" => (has("moderator") && has("participant") && has("visitor"), "all occupants are shown"),
        "getmemberlist" => (has("participant") != shown.conceal_subscribers, "it cannot be changed who lists members"),
        "allow_voice_requests" => (is_off, "rooms have no voice requests"),
        _ => (false, "rooms have no such option"),
    };
    (!holds).then_some(why)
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
    let (old_details, old) = (shown.details.clone().unwrap_or_default(), shown.permissions.clone().unwrap_or_default());
    let is_public = flag(MEMBERS_ONLY)?.map_or(old.public(), |is_closed| !is_closed);
    for (name, values) in xml::submitted(form) {
        if let Some(why) = objection(shown, is_public, name, &values) {
            return Err(StanzaError::new(Condition::NotAcceptable, format!("{name:.80} is refused: {why}")));
        }
    }
    let role = |is_on: Option<bool>, was_on: bool| {
        is_on.filter(|is_on| *is_on != was_on).map(|is_on| if is_on { Role::Writer } else { Role::Admin }.into())
    };
    let permissions = v1::Permissions {
        public: (is_public != old.public()).then_some(is_public),
        send: role(flag(MODERATED)?.map(|is_moderated| !is_moderated), !is_moderated(shown)),
        change_details: role(flag(CHANGE_SUBJECT)?, is_open(old.change_details())),
        invite: role(flag(ALLOW_INVITES)?.or(flag(MEMBER_INVITES)?), is_open(old.invite())),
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
