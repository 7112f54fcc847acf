//! What decides about a reader's live events, in 8 bytes. A broker computes it from the rows, and a gateway keeps it with
//! the reader's stream. It never claims more than the reader may see; where it cannot tell, the broker is asked.

use stentor_proto::{
    ids::{Seq, StampMs},
    internal::{AccessRow, ConversationRow, ParticipantRow},
    reason::Reason,
    v1::{ConversationKind, Permission, Refusal, Role},
};

use super::View;

/// The first seq of the current stay. Seqs are below 2^53.
const SINCE: u64 = (1 << 54) - 1;
const HAS_EARLIER_STAYS: u64 = 1 << 54;
const MANAGES: u64 = 1 << 55;
const INVITES: u64 = 1 << 56;
const INVITES_UNKNOWN: u64 = 1 << 57;
const IS_CHANNEL: u64 = 1 << 58;
const IS_UNKNOWN: u64 = 1 << 59;
/// The participants are hidden whatever the policy says: from an outsider, or by the channel's own setting.
const IS_CONCEALED: u64 = 1 << 60;
/// The role in a channel is stored from this bit up.
const ROLE_SHIFT: u32 = 61;

/// A reader's current stay and rights in one conversation. Bytes, so that a table of them needs no padding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sight([u8; 8]);

impl Sight {
    /// A participant from the first event on, without special rights, outside a channel.
    pub const PLAIN: Self = Self::new(0);
    /// For a response without a sight. The stream then reads restricted events from the broker, which screens them.
    pub const UNKNOWN: Self = Self::new(IS_UNKNOWN);

    const fn new(bits: u64) -> Self {
        Self(bits.to_le_bytes())
    }

    /// From the field `sight` of a broker's response.
    pub fn from_wire(bits: Option<u64>) -> Self {
        bits.map_or(Self::UNKNOWN, Self::new)
    }

    /// The value of that field.
    pub fn bits(self) -> u64 {
        u64::from_le_bytes(self.0)
    }

    /// For the stream of an admin token: the stays of its user, with the right to all lists.
    #[must_use]
    pub fn of_admin(self) -> Self {
        if self == Self::UNKNOWN {
            return self;
        }
        Self::new(self.bits() & (SINCE | HAS_EARLIER_STAYS) | MANAGES | INVITES)
    }

    fn has(self, flag: u64) -> bool {
        self.bits() & flag != 0
    }

    /// Whether the reader took part at this seq; `None`: only the rows can tell.
    pub(super) fn covers(self, seq: u64) -> Option<bool> {
        let is_current = seq >= self.bits() & SINCE;
        (is_current || !self.has(HAS_EARLIER_STAYS)).then_some(is_current)
    }

    /// Whether the reader may list bans.
    pub(super) fn manages(self) -> bool {
        self.has(MANAGES)
    }

    /// Whether the reader may list links and applicants; `None`: only the rows can tell.
    pub(super) fn invites(self) -> Option<bool> {
        (!self.has(INVITES_UNKNOWN)).then_some(self.has(INVITES))
    }

    /// Whether the app's policy can matter to this reader.
    pub fn may_be_channel(self) -> bool {
        self.has(IS_CHANNEL | IS_UNKNOWN)
    }

    /// Whether the participants are hidden from this reader: by the policy `list_subscribers`, or regardless of it.
    pub fn conceals(self, list_subscribers: Role) -> bool {
        self.has(IS_CONCEALED) || self.may_be_channel() && self.bits() >> ROLE_SHIFT < list_subscribers as u64
    }
}

/// Whether the policy `list_subscribers` hides the other participants from a user with this role.
pub fn conceals(kind: ConversationKind, role: Option<Role>, list_subscribers: Role) -> bool {
    kind == ConversationKind::Channel && role.unwrap_or(Role::Unspecified) < list_subscribers
}

/// The minimum role to learn who is in a channel: the policy's, and at least admin with the channel's `conceal_subscribers`.
pub fn listing_role(list_subscribers: Role, conceal_subscribers: bool) -> Role {
    if conceal_subscribers { list_subscribers.max(Role::Admin) } else { list_subscribers }
}

/// The refusal of a call that would name those participants.
pub fn concealed() -> Refusal {
    Reason::PermissionDenied
        .with("`listSubscribers` or `concealSubscribers` hides the participants of this channel from your role")
}

/// Whether a conversation must look to a user as if it did not exist: a direct one that is not theirs.
pub fn is_foreign_direct(head: &ConversationRow, participant: Option<&ParticipantRow>) -> bool {
    head.kind() == ConversationKind::Direct && participant.is_none()
}

impl View {
    /// The reader's sight, from the head and participant rows alone.
    pub fn sight(&self) -> Sight {
        let since = self.stays().last().map_or(SINCE, |stay| stay.from.min(SINCE));
        let (rights, mut bits) = (self.rights(None), if since > 1 { since } else { 0 });
        // A mute ends without an event.
        let was_muted = rights.mute(StampMs(0)).0;
        for (is_set, flag) in [
            (self.is_outsider() || self.conceals(Role::Unspecified), IS_CONCEALED),
            (self.stays().len() > 1, HAS_EARLIER_STAYS),
            (rights.role() >= Some(Role::Admin), MANAGES),
            (rights.role() >= Some(rights.needed(Permission::Invite)), INVITES),
            (self.is_ruled() || was_muted, INVITES_UNKNOWN),
            (self.is_channel(), IS_CHANNEL | (rights.role().unwrap_or(Role::Unspecified) as u64) << ROLE_SHIFT),
        ] {
            bits |= if is_set { flag } else { 0 };
        }
        Sight::new(bits)
    }

    /// The same with the conversation's permissions.
    pub fn full_sight(&self, access: Option<&AccessRow>, now: StampMs) -> Sight {
        let rights = self.rights(access);
        let has_role = rights.role() >= Some(rights.needed(Permission::Invite));
        let invites = match (has_role, rights.mute(now).0) {
            (false, _) => 0,
            (true, false) => INVITES,
            (true, true) => INVITES_UNKNOWN,
        };
        Sight::new(self.sight().bits() & !(INVITES | INVITES_UNKNOWN) | invites)
    }

    /// Whether the reader took part at this seq, also if its event has expired, and has not deleted it for themselves.
    pub(super) fn covers(&self, seq: u64) -> bool {
        self.stays().iter().any(|stay| stay.from <= seq && (stay.to == 0 || seq <= stay.to)) && !self.has_deleted(seq)
    }

    /// See [`conceals`]. An admin token is exempt.
    pub fn conceals(&self, list_subscribers: Role) -> bool {
        let needed = listing_role(list_subscribers, self.conversation.conceal_subscribers);
        !self.admin && conceals(self.conversation.kind(), self.role(), needed)
    }

    /// See [`is_foreign_direct`].
    pub fn is_foreign_direct(&self) -> bool {
        !self.admin && is_foreign_direct(&self.conversation, self.participant.as_ref())
    }

    /// The head row from which the view was made.
    pub fn row(&self) -> &ConversationRow {
        &self.conversation
    }

    /// The first seq that retention has left; 0 if nothing has expired.
    pub fn expired_before(&self) -> u64 {
        if self.conversation.first_seq > 1 { self.conversation.first_seq } else { 0 }
    }

    /// Whether the reader may use the thread of `root`: they see the root, or one of its replies.
    pub fn sees_thread(&self, root: u64, replies: &[u64]) -> bool {
        let has_reply = |(from, to): (Seq, Seq)| {
            replies.get(replies.partition_point(|&seq| seq < from.0)).is_some_and(|&seq| seq <= to.0)
        };
        self.sees(root.into()) || self.visible(root.into()).any(has_reply)
    }
}
