//! Moderation (XEP-0045, 8 and 9): kicks, bans, voice, and the lists of roles and affiliations.

use stentor_proto::{
    ids::{ConversationId, UserId},
    method::conversations::{AddParticipant, ChangeRole, Explain, ListBans, RemoveParticipant, Restrict},
    reason::Reason,
    v1::{self, Restriction, Role},
};

use super::{
    MUC_ADMIN, nick, participants,
    room::{Listing, affiliation},
    show, signals, user_of_jid, user_of_nick, with_room,
};
use crate::{
    dispatch::{Iq, IqResult},
    error::{Condition, StanzaError},
    profiles,
    session::Session,
    xml::Element,
};

/// Items of one list, and of one change.
const MAX_LISTED: usize = 1_000;
const MAX_CHANGES: usize = 100;
/// Participants that are searched for one list.
const MAX_SEARCHED: usize = 10_000;

pub(super) async fn iq(session: &Session, iq: &Iq<'_>, id: &ConversationId) -> IqResult {
    let items: Vec<_> = iq.payload.children().filter(|child| child.is("item", MUC_ADMIN)).collect();
    let Some(first) = items.first().filter(|_| items.len() <= MAX_CHANGES) else {
        return Err(StanzaError::bad_request(format!("a request needs 1 to {MAX_CHANGES} items")));
    };
    if !iq.is_set {
        return Ok(Some(Element::new("query", MUC_ADMIN).with_children(list(session, id, first).await?)));
    }
    for item in items {
        change(session, id, item).await?;
    }
    Ok(None)
}

async fn list(session: &Session, id: &ConversationId, wanted: &Element) -> Result<Vec<Element>, StanzaError> {
    let item = |user: &str, affiliation: &str| {
        Element::new("item", MUC_ADMIN).with("affiliation", affiliation).with("jid", session.domain.user_jid(user))
    };
    match (wanted.attribute("affiliation"), wanted.attribute("role")) {
        (Some("outcast"), _) => {
            let request = v1::ListBansRequest { conversation: id.to_string(), limit: 0, after: String::new() };
            let bans = session.call_with_retries::<ListBans>(request).await?.bans;
            Ok(bans.iter().take(MAX_LISTED).map(|ban| item(&ban.user, "outcast")).collect())
        }
        (Some(wanted @ ("owner" | "admin" | "member")), _) => {
            let listed = with_room(session, id, |room| {
                let members = room.members.iter().map(|(user, member)| (user.clone(), member.role));
                (room.listing == Listing::Complete).then(|| members.collect::<Vec<_>>())
            });
            let all = match listed.flatten() {
                Some(all) => all,
                None => {
                    let (found, _) = participants(session, id, MAX_SEARCHED).await?;
                    found.into_iter().map(|participant| (participant.user.clone(), participant.role())).collect()
                }
            };
            let matching = all.into_iter().filter(|(_, role)| affiliation(*role) == wanted).take(MAX_LISTED);
            let users: Vec<_> = matching.map(|(user, _)| user).collect();
            let profiles = profiles::load(session, users.iter().filter(|user| nick::is_opaque(user)));
            profiles.await;
            Ok(users.iter().map(|user| item(user, wanted).with("nick", nick::assigned(session, user))).collect())
        }
        (None, Some(wanted @ ("moderator" | "participant" | "visitor"))) => with_room(session, id, |room| {
            let now_ms = session.environment.wall_ms();
            let occupants = room.members.iter().filter(|(_, it)| it.is_shown() && room.role(it, now_ms) == wanted);
            let named =
                occupants.map(|(user, it)| item(user, affiliation(it.role)).with("nick", room.nick(session, user)));
            named.map(|item| item.with("role", wanted)).collect()
        })
        .ok_or_else(|| StanzaError::new(Condition::Forbidden, "only occupants can list roles")),
        _ => Err(StanzaError::bad_request("there is no such list")),
    }
}

async fn change(session: &Session, id: &ConversationId, item: &Element) -> Result<(), StanzaError> {
    let user = match (item.attribute("jid"), item.attribute("nick")) {
        (Some(jid), _) => user_of_jid(session, jid)?,
        (None, Some(nick)) => user_of_nick(session, id, nick).ok_or_else(no_such_participant)?,
        (None, None) => return Err(StanzaError::bad_request("an item needs a jid or a nick")),
    };
    let reason = item.child("reason", MUC_ADMIN).map(Element::text).unwrap_or_default();
    let subject = Subject { session, id, user: &user };
    match (item.attribute("affiliation"), item.attribute("role")) {
        (Some("outcast"), _) if user == session.user => {
            Err(StanzaError::new(Condition::Conflict, "you cannot ban yourself"))
        }
        (Some("outcast"), _) => {
            signals::send_reason(session, id, user.as_str(), &reason, true).await;
            subject.restrict(Restriction::Ban, false).await
        }
        (Some("none"), _) if user == session.user => leave(session, id).await,
        (Some("none"), _) => match subject.role().await? {
            Role::Unspecified => subject.restrict(Restriction::Ban, true).await,
            _ => subject.remove(&reason).await,
        },
        (Some("member"), _) => subject.admit(Role::Unspecified).await,
        (Some("admin"), _) => subject.admit(Role::Admin).await,
        (Some("owner"), _) => subject.admit(Role::Owner).await,
        (None, Some(role @ ("none" | "visitor" | "participant" | "moderator"))) => {
            subject.set_role(role, &reason).await
        }
        _ => Err(StanzaError::bad_request("an item needs a known affiliation or role")),
    }
}

/// Ends the user's participation.
pub(super) async fn leave(session: &Session, id: &ConversationId) -> Result<(), StanzaError> {
    Subject { session, id, user: &session.user }.remove("").await
}

pub(super) fn no_such_participant() -> StanzaError {
    StanzaError::new(Condition::ItemNotFound, "no participant has this nickname")
}

/// The user whom an item changes.
struct Subject<'a> {
    session: &'a Session,
    id: &'a ConversationId,
    user: &'a UserId,
}

impl Subject<'_> {
    fn request(&self, role: Role) -> v1::ParticipantRequest {
        let (conversation, user) = (self.id.to_string(), self.user.to_string());
        v1::ParticipantRequest { conversation, user, role: role.into(), ..Default::default() }
    }

    /// Only admins and owners may ask about others.
    async fn role(&self) -> Result<Role, StanzaError> {
        let request = v1::ExplainRequest { conversation: self.id.to_string(), user: self.user.to_string() };
        Ok(self.session.call_with_retries::<Explain>(request).await?.role())
    }

    async fn change_role(&self, old: Role, new: Role) -> Result<(), StanzaError> {
        if old != new {
            self.session.call::<ChangeRole>(self.request(new)).await?;
        }
        Ok(())
    }

    async fn restrict(&self, restriction: Restriction, lift: bool) -> Result<(), StanzaError> {
        let (conversation, user, restriction) = (self.id.to_string(), self.user.to_string(), restriction.into());
        let request = v1::RestrictRequest { conversation, user, restriction, lift, ..Default::default() };
        Ok(self.session.call::<Restrict>(request).await.map(drop)?)
    }

    async fn remove(&self, reason: &str) -> Result<(), StanzaError> {
        signals::send_reason(self.session, self.id, self.user.as_str(), reason, false).await;
        Ok(self.session.call::<RemoveParticipant>(self.request(Role::Unspecified)).await.map(drop)?)
    }

    /// Gives an affiliation, which replaces a ban. `Role::Unspecified` is the conversation's default role.
    async fn admit(&self, role: Role) -> Result<(), StanzaError> {
        let add = async || self.session.call::<AddParticipant>(self.request(role)).await.map_err(StanzaError::from);
        match add().await {
            Err(error) if error.is(Reason::Banned) => {
                self.restrict(Restriction::Ban, true).await?;
                add().await.map(drop)
            }
            Err(error) if error.is(Reason::AlreadyParticipant) => match (self.role().await?, role) {
                (Role::Reader | Role::Writer, Role::Unspecified) => Ok(()),
                (old, _) => self.change_role(old, role.max(Role::Writer)).await,
            },
            other => other.map(drop),
        }
    }

    /// The role `moderator` is refused: it ends with the visit, whereas an admin stays one and has more rights.
    async fn set_role(&self, role: &str, reason: &str) -> Result<(), StanzaError> {
        match (self.role().await?, role) {
            (Role::Unspecified, _) => Err(no_such_participant()),
            (_, "none") => self.remove(reason).await,
            (Role::Owner | Role::Admin, "moderator") => Ok(()),
            (Role::Owner | Role::Admin, _) | (_, "moderator") => Err(StanzaError::new(
                Condition::NotAllowed,
                "the moderators are the owners and admins; change the affiliation instead",
            )),
            (old, _) => self.set_voice(old, role == "participant").await,
        }
    }

    async fn set_voice(&self, old: Role, has_voice: bool) -> Result<(), StanzaError> {
        let new = if has_voice { Role::Writer } else { Role::Reader };
        let needed = show(self.session, self.id).await?.permissions.unwrap_or_default().send();
        if (new >= needed) != has_voice {
            let who = if has_voice { "only admins and owners" } else { "all members" };
            return Err(StanzaError::new(Condition::NotAllowed, format!("{who} write in this room")));
        }
        if has_voice && *self.user != self.session.user {
            self.restrict(Restriction::Mute, true).await?;
        }
        self.change_role(old, new).await
    }
}
