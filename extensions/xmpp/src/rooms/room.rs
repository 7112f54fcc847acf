//! A joined room: its listed participants, and the presence that the client has got for each of them. An occupant is a
//! participant who is online.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::{ConversationId, UserId},
    v1::{self, ConversationKind, PresenceState, Role},
};

use super::{MUC_USER, events::Change, nick, occupant_id};
use crate::{contacts, profiles, session::Session, xml::Element};

/// Status codes (XEP-0045, 15.6).
pub(super) mod status {
    pub(crate) const NON_ANONYMOUS: u16 = 100;
    pub(crate) const CONFIGURED: u16 = 104;
    pub(crate) const OWN: u16 = 110;
    pub(crate) const LOGGED: u16 = 170;
    pub(crate) const CREATED: u16 = 201;
    pub(crate) const NICK_ASSIGNED: u16 = 210;
    pub(crate) const BANNED: u16 = 301;
    pub(crate) const NICK_CHANGED: u16 = 303;
    pub(crate) const KICKED: u16 = 307;
    pub(crate) const NO_LONGER_MEMBER: u16 = 321;
    pub(crate) const ERROR: u16 = 333;
}

/// Which participants a room lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Listing {
    Complete,
    /// Some of a conversation so large that a presence watch selects only named users.
    Sample,
    /// Some, whose presence cannot be watched.
    Unwatched,
    /// Only the user.
    Concealed,
}

#[derive(Debug, Default)]
pub(super) struct Member {
    pub(super) role: Role,
    /// 0: not muted.
    pub(super) muted_until_ms: u64,
    pub(super) state: PresenceState,
    pub(super) text: String,
    pub(super) alias: Option<String>,
    /// The assigned nickname under which the client knows the occupant. It changes only by [`Room::rename`].
    assigned: Option<String>,
    /// The profile has changed while the join was being answered.
    has_new_profile: bool,
    /// Has exited the room by XMPP, and is still online.
    pub(super) has_exited: bool,
    /// The affiliation, role and state that the client has got; `None`: not an occupant.
    shown: Option<(&'static str, &'static str, PresenceState)>,
}

impl Member {
    pub(super) fn new(role: Role) -> Self {
        Self { role, ..Self::default() }
    }

    pub(super) fn is_online(&self) -> bool {
        !matches!(self.state, PresenceState::Unspecified | PresenceState::Offline)
    }

    pub(super) fn is_shown(&self) -> bool {
        self.shown.is_some()
    }

    fn nick(&self) -> Option<&str> {
        self.alias.as_deref().or(self.assigned.as_deref())
    }
}

/// The end of a mute as [`Member`] keeps it.
pub(super) fn mute_end(is_muted: bool, until_ms: u64) -> u64 {
    match (is_muted, until_ms) {
        (false, _) => 0,
        (true, 0) => u64::MAX,
        (true, until_ms) => until_ms,
    }
}

pub(super) fn affiliation(role: Role) -> &'static str {
    match role {
        Role::Owner => "owner",
        Role::Admin => "admin",
        Role::Writer | Role::Reader => "member",
        Role::Unspecified => "none",
    }
}

/// What is known about a removal before its event arrives.
#[derive(Debug, Default)]
pub(super) struct Removal {
    pub(super) actor: String,
    pub(super) user: String,
    pub(super) reason: String,
    pub(super) is_ban: bool,
}

/// Why an occupant becomes unavailable.
#[derive(Debug, Default)]
pub(super) struct Departure<'a> {
    /// `None`: unchanged.
    pub(super) affiliation: Option<&'static str>,
    pub(super) code: Option<u16>,
    pub(super) actor: &'a str,
    pub(super) reason: &'a str,
    pub(super) is_destroyed: bool,
}

#[derive(Debug)]
pub(super) struct Room {
    pub(super) id: ConversationId,
    /// Orders the session's joins.
    pub(super) join_no: u64,
    /// The room's state includes the events up to this seq.
    pub(super) seq: u64,
    pub(super) is_channel: bool,
    /// The head of a group that this join has created, until its first configuration.
    pub(super) created_seq: Option<u64>,
    pub(super) send_role: Role,
    pub(super) listing: Listing,
    pub(super) members: BTreeMap<String, Member>,
    /// The nickname of the join. Some clients keep addressing their presence to it.
    pub(super) requested_nick: String,
    pub(super) removal: Removal,
    /// While the join is being answered: the changes that follow its subject.
    pub(super) backlog: Option<Vec<Change>>,
}

impl Room {
    pub(super) fn new(id: ConversationId, shown: &v1::Conversation, own: &UserId) -> Self {
        let muted_until_ms = mute_end(shown.muted, shown.muted_until_ms);
        let member = Member { muted_until_ms, state: PresenceState::Online, ..Member::new(shown.role()) };
        Self {
            id,
            join_no: 0,
            seq: shown.head,
            is_channel: shown.kind() == ConversationKind::Channel,
            created_seq: None,
            send_role: shown.permissions.clone().unwrap_or_default().send().max(Role::Reader),
            listing: Listing::Concealed,
            members: BTreeMap::from([(own.to_string(), member)]),
            requested_nick: String::new(),
            removal: Removal::default(),
            backlog: Some(Vec::new()),
        }
    }

    pub(super) fn nick(&self, session: &Session, user: &str) -> String {
        let shown = self.members.get(user).and_then(Member::nick);
        shown.map_or_else(|| nick::assigned(session, user), str::to_owned)
    }

    /// The occupant whom the client knows by this nickname.
    pub(super) fn occupant(&self, nick: &str) -> Option<&str> {
        self.members.iter().find(|(_, member)| member.nick() == Some(nick)).map(|(user, _)| user.as_str())
    }

    /// Whether no other participant has this as id, alias or name, in any case.
    pub(super) fn is_free(&self, session: &Session, name: &str, user: &str) -> bool {
        let name = name.to_lowercase();
        let is_same = |other: &String| other.to_lowercase() == name;
        !self.members.iter().filter(|(other, _)| *other != user).any(|(other, member)| {
            let has_name = profiles::with(session, other, |known| is_same(&known.name)) == Some(true);
            has_name || [other].into_iter().chain(&member.alias).any(is_same)
        })
    }

    /// Shows an occupant's new name or avatar.
    pub(super) fn show_profile(&mut self, session: &Session, user: &str) {
        let Some(member) = self.members.get_mut(user).filter(|member| member.is_shown()) else { return };
        member.has_new_profile = self.backlog.is_some();
        if member.has_new_profile {
            return;
        }
        let assigned = nick::assigned(session, user);
        if member.alias.is_none() && member.nick() != Some(&assigned) {
            self.rename(session, user, &assigned);
        } else {
            self.announce(session, user, None);
        }
    }

    pub(super) fn occupant_jid(&self, session: &Session, user: &str) -> String {
        format!("{}/{}", session.domain.room_jid(self.id.as_str()), self.nick(session, user))
    }

    /// The XMPP role of a participant who is in the room.
    pub(super) fn role(&self, member: &Member, now_ms: u64) -> &'static str {
        match member.role {
            Role::Owner | Role::Admin => "moderator",
            role if role < self.send_role || member.muted_until_ms > now_ms => "visitor",
            _ => "participant",
        }
    }

    /// Emits a participant's presence if it differs from what the client has.
    pub(super) fn show(&mut self, session: &Session, user: &str) {
        let Some(member) = self.members.get(user).filter(|_| self.backlog.is_none()) else { return };
        if !member.is_online() || member.has_exited {
            return self.hide(session, user, &Departure::default());
        }
        let role = self.role(member, session.environment.wall_ms());
        if member.has_new_profile && member.is_shown() {
            self.show_profile(session, user);
        } else if member.shown != Some((affiliation(member.role), role, member.state)) {
            self.announce(session, user, None);
        }
    }

    pub(super) fn show_all(&mut self, session: &Session) {
        for user in self.members.keys().cloned().collect::<Vec<_>>() {
            self.show(session, &user);
        }
    }

    /// Emits an occupant's presence. `id` is that of the client's presence to which it responds.
    pub(super) fn announce(&mut self, session: &Session, user: &str, id: Option<&str>) {
        if let Some(presence) = self.available(session, user, &[]) {
            session.emit(presence.with_optional("id", id));
        }
    }

    /// An occupant's presence, which the caller emits.
    pub(super) fn available(&mut self, session: &Session, user: &str, codes: &[u16]) -> Option<Element> {
        let member = self.members.get(user)?;
        let (affiliation, role) = (affiliation(member.role), self.role(member, session.environment.wall_ms()));
        let presence = self
            .presence(session, user, item(session, user, affiliation, role), codes, None)
            .with_children(contacts::availability(member.state, &member.text))
            .with_children(profiles::name_element(session, user))
            .with_children(profiles::photo_element(session, user));
        let member = self.members.get_mut(user)?;
        member.assigned.get_or_insert_with(|| nick::assigned(session, user));
        member.shown = Some((affiliation, role, member.state));
        Some(presence)
    }

    /// Emits that an occupant has gone, which ends an alias.
    pub(super) fn hide(&mut self, session: &Session, user: &str, departure: &Departure<'_>) {
        let Some(member) = self.members.get(user).filter(|member| member.is_shown()) else { return };
        let Departure { code, actor, reason, .. } = *departure;
        let item = item(session, user, departure.affiliation.unwrap_or(affiliation(member.role)), "none")
            .with_children(
                (!actor.is_empty()).then(|| Element::new("actor", MUC_USER).with("nick", self.nick(session, actor))),
            )
            .with_children((!reason.is_empty()).then(|| Element::new("reason", MUC_USER).with_text(reason)));
        let destroy = departure.is_destroyed.then(|| Element::new("destroy", MUC_USER));
        session.emit(self.presence(session, user, item, code.as_slice(), destroy).with("type", "unavailable"));
        if let Some(member) = self.members.get_mut(user) {
            (member.shown, member.alias, member.assigned) = (None, None, None);
        }
    }

    /// Gives an occupant an alias, or the assigned nickname again (XEP-0045, 7.6).
    pub(super) fn rename(&mut self, session: &Session, user: &str, name: &str) {
        let Some(member) = self.members.get(user).filter(|_| self.nick(session, user) != name) else { return };
        let Some((affiliation, role, _)) = member.shown else { return };
        let item = item(session, user, affiliation, role).with("nick", name);
        session.emit(self.presence(session, user, item, &[status::NICK_CHANGED], None).with("type", "unavailable"));
        if let Some(member) = self.members.get_mut(user) {
            let assigned = nick::assigned(session, user);
            (member.alias, member.assigned) = ((name != assigned).then(|| name.to_owned()), Some(assigned));
        }
        self.announce(session, user, None);
    }

    fn presence(&self, session: &Session, user: &str, item: Element, codes: &[u16], more: Option<Element>) -> Element {
        let own = (user == session.user.as_str()).then_some(status::OWN);
        let codes = own.into_iter().chain(codes.iter().copied()).map(status_code);
        Element::client("presence")
            .with("from", self.occupant_jid(session, user))
            .with_child(Element::new("x", MUC_USER).with_child(item).with_children(more).with_children(codes))
            .with_child(occupant_id(&self.id, user))
    }

    /// Emits a notice of the room itself.
    pub(super) fn notify(&self, session: &Session, kind: &str, content: Element) {
        let from = session.domain.room_jid(self.id.as_str());
        let message = Element::client("message").with("type", kind).with("from", from).with("id", session.new_id());
        session.emit(message.with_child(Element::new("x", MUC_USER).with_child(content)));
    }

    /// Emits the new affiliation of a participant who is not an occupant, for the client's list of members.
    pub(super) fn notify_affiliation(&self, session: &Session, user: &str, affiliation: &str) {
        self.notify(session, "normal", item(session, user, affiliation, "none").with("nick", self.nick(session, user)));
    }
}

pub(super) fn status_code(code: u16) -> Element {
    Element::new("status", MUC_USER).with("code", code.to_string())
}

fn item(session: &Session, user: &str, affiliation: &str, role: &str) -> Element {
    let jid = if user == session.user.as_str() { session.full_jid.clone() } else { session.domain.user_jid(user) };
    Element::new("item", MUC_USER).with("affiliation", affiliation).with("role", role).with("jid", jid)
}
