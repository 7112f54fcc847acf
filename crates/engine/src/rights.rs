//! Decides what a user may do in a conversation, from their role, its permissions and any restriction. `apply` and
//! `Explain` use the same checks. No permission setting gives a user power over a higher role.

use stentor_proto::{
    ids::{ApplyLevel, SendNo, StampMs},
    internal::{AccessRow, ConversationRow, ParticipantRow, RequestSide},
    reason::Reason,
    v1::{Conversation, ConversationKind, ExplainResponse, Explanation, Permission, Permissions, Refusal, Role},
};

use crate::{access, conversation::live, effect::Outcome, rows::MOST, rules::LEVEL_4};

/// The first level that knows settings, bans, mutes and links.
pub const SINCE: ApplyLevel = LEVEL_4;
/// When something ends that has no end.
pub const NEVER: u64 = MOST - 1;
/// All that can be asked about.
pub const ALL: [Permission; 6] = [
    Permission::Send,
    Permission::React,
    Permission::Pin,
    Permission::Invite,
    Permission::ChangeDetails,
    Permission::DeleteMessages,
];

/// Why somebody may not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Denied {
    /// The stable reason.
    pub reason: Reason,
    /// When it ends by itself; 0: it does not.
    pub until_ms: u64,
}

impl From<Reason> for Denied {
    fn from(reason: Reason) -> Self {
        Self { reason, until_ms: 0 }
    }
}

impl Denied {
    /// For this reason, until then or [`NEVER`].
    pub fn until(reason: Reason, until_ms: u64) -> Self {
        Self { reason, until_ms: end(until_ms) }
    }

    /// What a command comes to.
    pub fn outcome(self, last: SendNo) -> Outcome {
        match self {
            Self { reason, until_ms: 0 } => Outcome::Refused { reason, last },
            Self { reason, until_ms } => Outcome::Barred { reason, last, until: StampMs(until_ms) },
        }
    }

    /// As callers see it.
    pub fn refusal(self) -> Refusal {
        self.reason.until(self.until_ms)
    }
}

/// The end of something as people are told it: 0 where there is none.
pub fn end(until_ms: u64) -> u64 {
    if until_ms >= NEVER { 0 } else { until_ms }
}

/// When something ends that begins now and lasts so long; 0 lasts for ever.
pub(crate) fn lasting(now: StampMs, for_ms: u64) -> u64 {
    if for_ms == 0 { NEVER } else { now.0.saturating_add(for_ms).min(NEVER) }
}

/// Whether somebody is muted of whom his row says this, and until when; 0: until that is lifted.
pub fn mute(muted_until_ms: u64, now: StampMs) -> (bool, u64) {
    let is_muted = muted_until_ms > now.0;
    (is_muted, if is_muted { end(muted_until_ms) } else { 0 })
}

/// Whether a description of a conversation says that its reader may send signals there.
pub fn writes(shown: &Conversation) -> bool {
    let set = shown.permissions.as_ref().map_or(Role::Unspecified, |permissions| permissions.send());
    // A broker of the first release does not tell.
    let needed = if set == Role::Unspecified { Role::Writer } else { set };
    let is_live = shown.permissions.as_ref().is_some_and(|permissions| permissions.live());
    shown.role() >= signalling_role(needed, is_live) && !shown.muted && !shown.request_pending
}

/// Signals and calls have no budget, so the readers of a live room have neither.
fn signalling_role(sending_role: Role, is_live: bool) -> Role {
    if is_live { sending_role.max(Role::Writer) } else { sending_role }
}

/// As [`writes`], with the reason that [`Rights::may_signal`] would give.
///
/// # Errors
/// `NOT_A_PARTICIPANT`, `MUTED`, `MESSAGE_REQUEST_PENDING` or `PERMISSION_DENIED`.
pub fn may_signal(shown: &Conversation) -> Result<(), Reason> {
    match shown.role() {
        _ if writes(shown) => Ok(()),
        Role::Unspecified => Err(Reason::NotAParticipant),
        _ if shown.muted => Err(Reason::Muted),
        _ if shown.request_pending => Err(Reason::MessageRequestPending),
        _ => Err(Reason::PermissionDenied),
    }
}

/// Whether somebody with this ban may come in; 0: he has none.
pub(crate) fn check_ban(until_ms: u64, now: StampMs) -> Result<(), Denied> {
    if until_ms > now.0 { Err(Denied::until(Reason::Banned, until_ms)) } else { Ok(()) }
}

/// Somebody in a conversation, as far as it decides about what he may do.
#[derive(Debug, Clone, Copy, Default)]
pub struct Rights {
    kind: ConversationKind,
    /// With an admin token, who may do everything.
    admin: bool,
    role: Option<Role>,
    muted_until_ms: u64,
    sent_ms: u64,
    set: Permissions,
    /// One of the two of a direct conversation blocks the other.
    blocked: bool,
    /// For the sender of a pending message request: how many messages are left.
    request_messages: Option<u64>,
    /// The user is the sender or the recipient of a pending message request.
    is_request: bool,
    /// For an outsider of a live room: when the user's ban ends; 0 without one.
    viewer_ban_ms: Option<u64>,
}

impl Rights {
    /// From the rows as they stand now. Only a conversation that is `ruled` has an [`AccessRow`].
    pub fn new(
        head: &ConversationRow,
        participant: Option<&ParticipantRow>,
        access: Option<&AccessRow>,
        admin: bool,
    ) -> Self {
        let (muted_until_ms, sent_ms) = participant.map_or((0, 0), |row| (row.muted_until_ms, row.sent_ms));
        let set = access.and_then(|row| row.permissions).unwrap_or_default();
        let (kind, role, blocked) = (head.kind(), participant.and_then(access::role), head.blocked);
        let sender = participant.filter(|row| !admin && row.request() == RequestSide::Sender);
        let request_messages = sender.map(|row| u64::from(row.request_limit).saturating_sub(head.messages));
        let is_request = !admin && participant.is_some_and(|row| row.request() != RequestSide::None);
        Self {
            is_request,
            kind,
            admin,
            role,
            muted_until_ms,
            sent_ms,
            set,
            blocked,
            request_messages,
            viewer_ban_ms: None,
        }
    }

    /// Lets an outsider of a live room send and react as a reader would. Other rights are unchanged.
    #[must_use]
    pub fn as_viewer(self, banned_until_ms: u64, sent_ms: u64) -> Self {
        let viewer = Self { viewer_ban_ms: Some(banned_until_ms), sent_ms: self.sent_ms.max(sent_ms), ..self };
        if self.is_live() && self.role().is_none() { viewer } else { self }
    }

    /// Whether these are the rights of a viewer.
    pub fn is_viewer(&self) -> bool {
        self.viewer_ban_ms.is_some()
    }

    /// Whether the conversation is a live room.
    pub fn is_live(&self) -> bool {
        self.set.live()
    }

    /// The budget that a live room has, or would have.
    pub fn live_events_per_s(&self) -> u32 {
        if self.set.live_events_per_s > 0 { self.set.live_events_per_s } else { live::EVENTS_PER_S }
    }

    /// Refuses a viewer who is banned.
    pub(crate) fn check_viewer(&self, now: StampMs) -> Result<(), Denied> {
        check_ban(self.viewer_ban_ms.unwrap_or(0), now)
    }

    /// His role; an admin token has an owner's.
    pub fn role(&self) -> Option<Role> {
        if self.admin { Some(Role::Owner) } else { self.role }
    }

    /// Whether the user may list and unpin the pins of hidden messages. A direct conversation has no admin to do it.
    pub fn moderates_pins(&self) -> bool {
        self.role().is_some_and(|role| role >= Role::Admin || self.kind == ConversationKind::Direct)
    }

    /// The role that is needed at least.
    pub fn needed(&self, permission: Permission) -> Role {
        let is_comment = self.is_live() && permission == Permission::Send;
        set(&self.set, permission)
            .unwrap_or_else(|| if is_comment { Role::Reader } else { usual(self.kind, permission) })
    }

    /// All that holds, as people are told it.
    pub fn permissions(&self) -> Permissions {
        let needed = |permission| Some(self.needed(permission) as i32);
        Permissions {
            send: needed(Permission::Send),
            react: needed(Permission::React),
            pin: needed(Permission::Pin),
            invite: needed(Permission::Invite),
            change_details: needed(Permission::ChangeDetails),
            delete_messages: needed(Permission::DeleteMessages),
            slow_mode_s: self.set.slow_mode_s,
            public: self.set.public,
            live: self.set.live,
            live_events_per_s: if self.is_live() { self.live_events_per_s() } else { 0 },
        }
    }

    /// See [`mute`].
    pub fn mute(&self, now: StampMs) -> (bool, u64) {
        mute(self.muted_until_ms, now)
    }

    /// Whether he takes part, and may do more than read.
    ///
    /// # Errors
    /// `NOT_A_PARTICIPANT`, `MUTED`, or `BANNED` for a viewer.
    pub fn check_voice(&self, now: StampMs) -> Result<(), Denied> {
        if self.admin {
            return Ok(());
        }
        if self.role.is_none() && !self.is_viewer() {
            return Err(Reason::NotAParticipant.into());
        }
        self.check_viewer(now)?;
        let is_muted = self.muted_until_ms > now.0;
        if is_muted { Err(Denied::until(Reason::Muted, self.muted_until_ms)) } else { Ok(()) }
    }

    /// Whether he may do something, slow mode apart.
    ///
    /// # Errors
    /// As [`Self::check_voice`], and `PERMISSION_DENIED`.
    pub fn may(&self, permission: Permission, now: StampMs) -> Result<(), Denied> {
        self.check_voice(now)?;
        let is_kept_out = self.blocked && !self.admin;
        if self.request_messages.is_some_and(|left| left == 0 || permission != Permission::Send) {
            return Err(Reason::MessageRequestPending.into());
        }
        let role = match (self.role(), permission) {
            (Some(role), _) => role,
            (None, Permission::Send | Permission::React) => Role::Reader,
            (None, _) => return Err(Reason::NotAParticipant.into()),
        };
        let may = role >= self.needed(permission) && !is_kept_out;
        if may { Ok(()) } else { Err(Reason::PermissionDenied.into()) }
    }

    /// Whether the user has sent a message request that is still pending.
    pub(crate) fn awaits_acceptance(&self) -> bool {
        self.request_messages.is_some()
    }

    /// Whether the user may send a signal.
    ///
    /// # Errors
    /// As [`Self::may`], and `MESSAGE_REQUEST_PENDING` for both users of a request.
    pub fn may_signal(&self, now: StampMs) -> Result<(), Denied> {
        self.may(Permission::Send, now)?;
        if self.role() < Some(signalling_role(Role::Reader, self.is_live())) {
            return Err(Reason::PermissionDenied.into());
        }
        if self.is_request { Err(Reason::MessageRequestPending.into()) } else { Ok(()) }
    }

    /// Whether he may send a message now.
    ///
    /// # Errors
    /// As [`Self::may`], and `SLOW_MODE`.
    pub fn may_send(&self, now: StampMs) -> Result<(), Denied> {
        self.may(Permission::Send, now)?;
        let next_ms = self.slow_ms().map_or(0, |slow_ms| self.sent_ms.saturating_add(slow_ms));
        // A clock may have been ahead when he sent.
        let is_too_early = (1..=now.0).contains(&self.sent_ms) && next_ms > now.0;
        if is_too_early { Err(Denied::until(Reason::SlowMode, next_ms)) } else { Ok(()) }
    }

    /// How long he has to wait between two messages.
    fn slow_ms(&self) -> Option<u64> {
        let is_slow = self.role() < Some(Role::Admin);
        self.set.slow_mode_s.filter(|_| is_slow).map(|seconds| u64::from(seconds) * 1_000)
    }

    /// Notes that he has sent a message; whether that counts for the next one.
    pub(crate) fn has_sent(&mut self, now: StampMs) -> bool {
        self.request_messages = self.request_messages.map(|left| left.saturating_sub(1));
        let counts = self.slow_ms().is_some();
        if counts {
            self.sent_ms = now.0;
        }
        counts
    }

    /// Whether he may let somebody in with this role.
    ///
    /// # Errors
    /// As [`Self::may`].
    pub(crate) fn may_admit(&self, role: Role, now: StampMs) -> Result<(), Denied> {
        self.may(Permission::Invite, now)?;
        if self.role() >= Some(role) { Ok(()) } else { Err(Reason::PermissionDenied.into()) }
    }

    /// A refusal to add another user, without the ban as its cause unless the caller may list bans.
    pub(crate) fn without_ban(&self, denied: Denied, level: ApplyLevel) -> Denied {
        let is_secret = denied.reason == Reason::Banned && self.role() < Some(Role::Admin);
        if is_secret && level >= crate::rules::LEVEL_5 { Reason::PermissionDenied.into() } else { denied }
    }

    /// Whether he leads the conversation, and may change what concerns this role.
    ///
    /// # Errors
    /// As [`Self::may`].
    pub(crate) fn may_rule(&self, subject: Role, now: StampMs) -> Result<(), Denied> {
        self.check_voice(now)?;
        Ok(access::may_change(self.role(), subject)?)
    }

    /// What he may do, and why not. `banned_until_ms` is that of his ban; 0: he has none.
    pub fn explain(&self, banned_until_ms: u64, now: StampMs) -> ExplainResponse {
        let rights = self.as_viewer(banned_until_ms, 0);
        let explained = |permission| {
            let may = match (permission, self.role()) {
                (_, None) if !rights.is_viewer() => {
                    check_ban(banned_until_ms, now).and(Err(Reason::NotAParticipant.into()))
                }
                (Permission::Send, _) => rights.may_send(now),
                _ => rights.may(permission, now),
            };
            let (permission, needed) = (permission as i32, self.needed(permission) as i32);
            Explanation { permission, allowed: may.is_ok(), needed, refusal: may.err().map(Denied::refusal) }
        };
        let role = self.role().unwrap_or(Role::Unspecified) as i32;
        ExplainResponse { user: String::new(), role, explanations: ALL.map(explained).into() }
    }
}

/// What was set for a permission.
fn set(permissions: &Permissions, permission: Permission) -> Option<Role> {
    let role = match permission {
        Permission::Unspecified => None,
        Permission::Send => permissions.send,
        Permission::React => permissions.react,
        Permission::Pin => permissions.pin,
        Permission::Invite => permissions.invite,
        Permission::ChangeDetails => permissions.change_details,
        Permission::DeleteMessages => permissions.delete_messages,
    };
    role.and_then(|role| Role::try_from(role).ok()).filter(|&role| role != Role::Unspecified)
}

/// What holds without a setting.
fn usual(kind: ConversationKind, permission: Permission) -> Role {
    match permission {
        Permission::React => Role::Reader,
        Permission::Send => Role::Writer,
        Permission::Pin if kind != ConversationKind::Channel => Role::Writer,
        // Both users of a direct conversation are writers.
        Permission::ChangeDetails if kind == ConversationKind::Direct => Role::Writer,
        _ => Role::Admin,
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::Stay;

    use super::*;

    const NOW: StampMs = StampMs(100_000);

    fn participant(role: Role) -> ParticipantRow {
        let stays = vec![Stay { from: 1, to: 0 }];
        ParticipantRow { role: role as i32, stays, ..ParticipantRow::default() }
    }

    fn rights(kind: ConversationKind, participant: &ParticipantRow, set: Permissions) -> Rights {
        let head = ConversationRow { kind: kind as i32, ..ConversationRow::default() };
        Rights::new(&head, Some(participant), Some(&AccessRow { permissions: Some(set), public_from: 0 }), false)
    }

    fn allowed(rights: &Rights) -> Vec<Permission> {
        ALL.into_iter().filter(|&permission| rights.may(permission, NOW).is_ok()).collect()
    }

    #[test]
    fn without_settings_the_role_decides() {
        use Permission::{ChangeDetails, Pin, React, Send};
        let may = |kind, role| allowed(&rights(kind, &participant(role), Permissions::default()));
        for kind in [ConversationKind::Group, ConversationKind::Channel] {
            assert_eq!(may(kind, Role::Reader), [React]);
            assert_eq!((may(kind, Role::Admin), may(kind, Role::Owner)), (ALL.to_vec(), ALL.to_vec()));
        }
        assert_eq!(may(ConversationKind::Group, Role::Writer), [Send, React, Pin]);
        assert_eq!(may(ConversationKind::Channel, Role::Writer), [Send, React]);
        assert_eq!(may(ConversationKind::Direct, Role::Writer), [Send, React, Pin, ChangeDetails]);
    }

    #[test]
    fn settings_open_and_close_and_let_nobody_in_above_himself() {
        let set = Permissions {
            send: Some(Role::Admin as i32),
            invite: Some(Role::Reader as i32),
            pin: Some(0),
            react: Some(99),
            ..Permissions::default()
        };
        let reader = rights(ConversationKind::Group, &participant(Role::Reader), set);
        assert_eq!(allowed(&reader), [Permission::React, Permission::Invite]);
        assert_eq!(reader.may_admit(Role::Reader, NOW), Ok(()));
        assert_eq!(reader.may_admit(Role::Writer, NOW), Err(Reason::PermissionDenied.into()));
        let told = reader.permissions();
        assert_eq!((told.send(), told.pin(), told.react()), (Role::Admin, Role::Writer, Role::Reader));
    }

    #[test]
    fn who_is_muted_only_reads_until_that_ends() {
        let muted = |muted_until_ms| ParticipantRow { muted_until_ms, ..participant(Role::Owner) };
        let at = |muted_until_ms| {
            rights(ConversationKind::Group, &muted(muted_until_ms), Permissions::default()).may_send(NOW)
        };
        assert_eq!(at(100_001), Err(Denied { reason: Reason::Muted, until_ms: 100_001 }));
        assert_eq!((at(NEVER), at(100_000)), (Err(Reason::Muted.into()), Ok(())));
        let owner = rights(ConversationKind::Group, &muted(NEVER), Permissions::default());
        assert_eq!((allowed(&owner), owner.may_rule(Role::Reader, NOW)), (vec![], Err(Reason::Muted.into())));
    }

    #[test]
    fn slow_mode_holds_back_who_does_not_lead() {
        let slow = Permissions { slow_mode_s: Some(30), ..Permissions::default() };
        let mut writer = rights(ConversationKind::Group, &participant(Role::Writer), slow);
        assert_eq!((writer.may_send(StampMs(5)), writer.has_sent(NOW)), (Ok(()), true));
        let denied = Denied { reason: Reason::SlowMode, until_ms: 130_000 };
        assert_eq!((writer.may_send(StampMs(129_999)), writer.may_send(StampMs(130_000))), (Err(denied), Ok(())));
        assert_eq!(writer.may(Permission::Send, NOW), Ok(()), "an edit is no message");
        let mut admin = rights(ConversationKind::Group, &participant(Role::Admin), slow);
        assert_eq!((admin.has_sent(NOW), admin.may_send(NOW)), (false, Ok(())));
    }

    #[test]
    fn who_is_no_participant_is_told_so_or_that_he_is_banned() {
        let head = ConversationRow { kind: ConversationKind::Group as i32, ..ConversationRow::default() };
        let stranger = Rights::new(&head, None, None, false);
        let reasons = |banned_until_ms| {
            let mut told = stranger.explain(banned_until_ms, NOW).explanations;
            assert!(told.iter().all(|told| !told.allowed && told.refusal.is_some()));
            told.remove(0).refusal.map(|refusal| (refusal.reason, refusal.until_ms)).unwrap()
        };
        assert_eq!(reasons(0), ("NOT_A_PARTICIPANT".into(), 0));
        assert_eq!(reasons(100_000), ("NOT_A_PARTICIPANT".into(), 0), "it has ended");
        assert_eq!(reasons(100_001), ("BANNED".into(), 100_001));
        assert_eq!(reasons(NEVER), ("BANNED".into(), 0));
        let admin = Rights::new(&head, None, None, true).explain(0, NOW);
        assert!(admin.explanations.iter().all(|told| told.allowed) && admin.role() == Role::Owner);
    }
}
