//! Mediated (XEP-0045, 7.8.2) and direct (XEP-0249) invitations. Inviting adds the user, as far as the app's policy
//! allows. An addition has no text, so an invitation's reason is sent as a direct message that names the room.

use std::sync::Arc;

use stentor_flow::limits::SIGNAL_BYTES;
use stentor_proto::{
    ids::{ConversationId, UserId},
    method::{conversations, users},
    reason::Reason,
    v1::{self, ConversationKind},
};

use super::{MUC_USER, admin, is_joined, is_room, refuse_password, show, text, user_of_jid};
use crate::{
    error::{Condition, StanzaError},
    hints,
    jid::{self, Target},
    messages,
    session::Session,
    xml::Element,
};

pub(super) const DIRECT: &str = "jabber:x:conference";
/// Fields of the direct message. The value is the conversation's id.
const MEDIATED_FIELD: &str = "xmpp.invitation";
const DIRECT_FIELD: &str = "xmpp.direct_invitation";
/// Begins the client id of an addition whose invitation follows as a direct message.
const WITH_MESSAGE: &str = "xmpp-invitation-";
const MAX_INVITEES: usize = 100;
/// Pages of 50 pending invitations that are read.
const MAX_PAGES: usize = 4;

/// A message to a room with `<invite/>` or `<decline/>`.
pub(super) async fn mediated(
    session: &Arc<Session>,
    stanza: &Element,
    id: &ConversationId,
    x: &Element,
) -> Result<(), StanzaError> {
    if let Some(declined) = x.child("decline", MUC_USER) {
        return decline(session, id, declined.attribute("to")).await;
    }
    refuse_password(x.child("password", MUC_USER).map(Element::text).as_deref())?;
    let invites: Vec<_> = x.children().filter(|child| child.is("invite", MUC_USER)).collect();
    if invites.len() > MAX_INVITEES {
        return Err(StanzaError::bad_request(format!("a message can invite {MAX_INVITEES} users")));
    }
    for invitation in invites {
        let to = invitation.attribute("to").ok_or_else(|| StanzaError::bad_request("an invitation needs `to`"))?;
        let reason = invitation.child("reason", MUC_USER).map(Element::text).unwrap_or_default();
        invite(session, stanza, id, &user_of_jid(session, to)?, reason.trim(), MEDIATED_FIELD).await?;
    }
    Ok(())
}

pub(super) async fn direct(session: &Session, stanza: &Element, user: &UserId, x: &Element) -> Result<(), StanzaError> {
    refuse_password(x.attribute("password"))?;
    match session.domain.target(x.attribute("jid"), &session.user)? {
        Target::Room { conversation, .. } if is_room(&conversation) => {
            invite(session, stanza, &conversation, user, x.attribute("reason").unwrap_or_default().trim(), DIRECT_FIELD)
                .await
        }
        _ => Err(StanzaError::new(Condition::ItemNotFound, "the invitation names no room")),
    }
}

async fn invite(
    session: &Session,
    stanza: &Element,
    id: &ConversationId,
    user: &UserId,
    reason: &str,
    field: &str,
) -> Result<(), StanzaError> {
    // The reason is refused before the user is added. Without one, nothing of the stanza is stored.
    if !reason.is_empty() {
        Reason::BodyTooLarge.at_most("reason", reason.len(), SIGNAL_BYTES, "bytes")?;
        hints::check_lasting(stanza)?;
        session.check_words(reason)?;
    }
    let client_id = if reason.is_empty() { String::new() } else { format!("{WITH_MESSAGE}{}", session.new_id()) };
    let request = v1::ParticipantRequest {
        conversation: id.to_string(),
        user: user.to_string(),
        client_id,
        ..Default::default()
    };
    let is_participant = match session.call::<conversations::AddParticipant>(request).await.map_err(StanzaError::from) {
        // The user has to consent first, and learns of it by the list of invitations.
        Ok(added) if added.invited => return Ok(()),
        Ok(_) => true,
        Err(error) if error.is(Reason::AlreadyParticipant) => true,
        // Anybody may point to a public room.
        Err(error) if error.is(Reason::PermissionDenied) && is_public(session, id).await => false,
        Err(error) => return Err(error),
    };
    if is_participant && reason.is_empty() {
        return Ok(());
    }
    hints::check_lasting(stanza)?;
    let link = || jid::uri(&session.domain.room_jid(id.as_str())) + "?join";
    let text = if reason.is_empty() { link() } else { reason.to_owned() };
    let send = v1::Send { text, fields: [(field.to_owned(), id.to_string())].into(), ..Default::default() };
    let sent = send_direct(session, user, send).await;
    // The addition has succeeded, whether or not its reason arrives.
    if is_participant { Ok(()) } else { sent }
}

async fn is_public(session: &Session, id: &ConversationId) -> bool {
    show(session, id).await.is_ok_and(|shown| shown.permissions.as_ref().is_some_and(|it| it.public()))
}

async fn send_direct(session: &Session, user: &UserId, send: v1::Send) -> Result<(), StanzaError> {
    let (kind, participants) = (ConversationKind::Direct.into(), vec![user.to_string()]);
    session.call::<conversations::Create>(v1::CreateRequest { kind, participants, ..Default::default() }).await?;
    Ok(session.send(&ConversationId::direct(&session.user, user), send).await.map(drop)?)
}

/// A user who was added without being asked declines by leaving. Anybody can send an invitation, so only that of the
/// user who has added them counts.
async fn decline(session: &Arc<Session>, id: &ConversationId, inviter: Option<&str>) -> Result<(), StanzaError> {
    let request = v1::AnswerInvitationRequest { conversation: id.to_string(), decline: true };
    session.call::<conversations::AnswerInvitation>(request).await?;
    if is_joined(session, id) {
        return Ok(());
    }
    let leave = async {
        let since_seq = show(session, id).await?.since_seq;
        let added_by = messages::sender_of(session, id, since_seq).await?.unwrap_or_default();
        let inviter = inviter.and_then(|jid| user_of_jid(session, jid).ok());
        match inviter.is_none_or(|inviter| inviter.as_str() == text(&added_by)) {
            true => admin::leave(session, id).await,
            false => Ok(()),
        }
    };
    match leave.await {
        Err(error) if error.is(Reason::NotAParticipant) => Ok(()),
        other => other,
    }
}

fn emit_mediated(session: &Session, room: &str, inviter: &str, reason: &str) {
    let jid = session.domain.room_jid(room);
    let invite = Element::new("invite", MUC_USER)
        .with("from", if inviter.is_empty() { jid.clone() } else { session.domain.user_jid(inviter) })
        .with_children((!reason.is_empty()).then(|| Element::new("reason", MUC_USER).with_text(reason)));
    let message = Element::client("message").with("from", jid).with("id", session.new_id());
    session.emit(message.with_child(Element::new("x", MUC_USER).with_child(invite)));
}

/// The user has just become a participant.
pub(super) fn added(session: &Session, id: &ConversationId, header: &v1::EventHeader) {
    let is_by_this_device = text(&header.sender) == session.user.as_str() && text(&header.device) == session.device_id;
    if !is_by_this_device && !is_joined(session, id) && !header.client_id.starts_with(WITH_MESSAGE.as_bytes()) {
        emit_mediated(session, id.as_str(), text(&header.sender), "");
    }
}

/// A new direct message, which may carry an invitation.
pub(super) fn received(session: &Session, header: &v1::EventHeader, body: &[u8]) {
    let room = |field| header.fields.get(field).and_then(|id| ConversationId::new(id).ok());
    let room = |field| room(field).filter(|id| is_room(id) && !is_joined(session, id));
    let inviter = text(&header.sender);
    if inviter == session.user.as_str() || inviter.is_empty() {
        return;
    }
    if let Some(id) = room(MEDIATED_FIELD) {
        emit_mediated(session, id.as_str(), inviter, text(body));
    } else if let Some(id) = room(DIRECT_FIELD) {
        let x = Element::new("x", DIRECT).with("jid", session.domain.room_jid(id.as_str())).with("reason", text(body));
        let from = session.domain.user_jid(inviter);
        session.emit(Element::client("message").with("from", from).with("id", session.new_id()).with_child(x));
    }
}

/// Emits the invitations that wait for the user's consent, each once per session.
pub(super) async fn list_pending(session: &Session) {
    let known_ms = session.rooms.lock().invited_ms;
    let mut request = v1::ListInvitationsRequest::default();
    for _ in 0..MAX_PAGES {
        let Ok(page) = session.call_with_retries::<users::ListInvitations>(request.clone()).await else { return };
        for invitation in page.invitations.iter().filter(|invitation| invitation.invited_ms > known_ms) {
            emit_mediated(session, &invitation.conversation, &invitation.inviter, "");
            let mut state = session.rooms.lock();
            state.invited_ms = state.invited_ms.max(invitation.invited_ms);
        }
        if page.next.is_empty() {
            return;
        }
        request.after = page.next;
    }
}
