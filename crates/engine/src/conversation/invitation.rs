//! Invitations to groups and channels. The conversation's row decides; a task copies each change into the invitee's index.
//! An invitation makes no event. It can be accepted only while its inviter, who has not left since, may add the invitee.

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq, StampMs, UserId, Version},
    internal::{
        AccessRow, Actor, Admission, ChangeInvitation, ChangeParticipant, Command, ConversationRow, Create,
        InvitationDelivered, InvitationRow, ParticipantRow, change_participant::Change, command::Op,
    },
    reason::Reason,
    v1::{ConversationKind, Permission, Role},
};

use super::{
    accepted,
    change_participant::{Subject, judge_add, write},
    create::setup,
    guard::rights_of,
    load, message_request,
};
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    dedup::client_id::Insert,
    effect::{Effect, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, id},
    rights::Rights,
    rows::{Row, Rows},
    rules::{LEVEL_5, Rules},
    state,
};

/// Unanswered invitations of one inviter in one conversation: as many as `Create` can name. Frozen: another value needs a
/// new apply level.
const PER_INVITER: u32 = 2_000;

/// Accepts the actor's invitation, or ends the invitation of `user`.
pub fn change_invitation(
    app: &AppId,
    conversation: &ConversationId,
    actor: Actor,
    user: &UserId,
    accept: bool,
) -> Command {
    let change = ChangeInvitation { actor: Some(actor), user: bytes(user.as_str()), accept };
    command::of(app, conversation.as_str(), Op::ChangeInvitation(change))
}

/// Records that the invitee's shard has applied this version.
pub fn invitation_delivered(app: &AppId, conversation: &ConversationId, user: &UserId, version: u64) -> Command {
    let delivered = InvitationDelivered { user: bytes(user.as_str()), version };
    command::of(app, conversation.as_str(), Op::InvitationDelivered(delivered))
}

/// Whether an invitation can be accepted, given the row of its inviter.
pub fn is_valid(
    row: &InvitationRow,
    (head, access): (&ConversationRow, Option<&AccessRow>),
    inviter: Option<&ParticipantRow>,
    now: StampMs,
) -> bool {
    let has_stayed = inviter.is_some_and(|inviter| inviter.stays.iter().all(|stay| stay.to == 0 || stay.to < row.seq));
    !row.ended && has_stayed && Rights::new(head, inviter, access, false).may_admit(row.role(), now).is_ok()
}

/// A user's invitation, if there is one, read together with its inviter's row.
#[derive(Debug, Default)]
pub(super) struct Invited(Option<InvitationRow>);

impl Invited {
    pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, user: &str) -> Result<Self, ApplyError> {
        if txn.ctx.level < LEVEL_5 {
            return Ok(Self(None));
        }
        let row = state::read::<InvitationRow>(txn.rows, &entity.invitation(user))?.cloned();
        if let Some(row) = &row {
            txn.rows.get(&entity.participant(command::text(&row.by)))?;
        }
        Ok(Self(row))
    }

    fn open(&self) -> Option<&InvitationRow> {
        self.0.as_ref().filter(|row| !row.ended)
    }

    /// Ends the invitation. A command calls it at most once.
    pub(super) fn end<R: Rows>(&self, txn: &mut Txn<'_, R>, entity: &Entity, user: &str) {
        let Some(row) = self.open() else { return };
        if let Some(Row::Participant(inviter)) = txn.rows.get_mut(&entity.participant(command::text(&row.by))) {
            inviter.invitations = inviter.invitations.saturating_sub(1);
        }
        publish(txn, entity.invitation(user), InvitationRow { ended: true, version: row.version + 1, ..row.clone() });
    }
}

fn publish<R: Rows>(txn: &mut Txn<'_, R>, key: RowKey, row: InvitationRow) {
    txn.rows.put(key, InvitationRow { version: row.version.max(txn.ctx.stamp.0), pending: true, ..row }.into());
    txn.effects.push(Effect::Tasks);
}

fn new_row<R>(txn: &Txn<'_, R>, head: &ConversationRow, by: &Bytes, role: Role) -> InvitationRow {
    let (by, invited_ms) = (state::own(by), txn.ctx.shown().0);
    InvitationRow { by, role: role.into(), seq: head.next_seq, invited_ms, ..InvitationRow::default() }
}

pub(super) fn admission(create: &Create, user: &[u8]) -> Admission {
    let number = create.admissions.get(command::text(user));
    number.map_or(Admission::Add, |&number| Admission::try_from(number).unwrap_or(Admission::Blocked))
}

/// Whether a user whom `Create` names becomes a participant. The recipient of a message request does.
pub(super) fn joins(create: &Create, user: &[u8]) -> bool {
    create.kind() == ConversationKind::Direct || admission(create, user) == Admission::Add
}

/// Writes the invitations or the message request of a new conversation, after the rows of its participants.
pub(super) fn at_creation<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &mut ConversationRow,
    (create, actor): (&Create, &Actor),
) {
    if head.kind() == ConversationKind::Direct {
        // New participant rows are part of no request, so there is nothing to reset.
        if !create.admissions.is_empty() {
            message_request::begin(txn, entity, head, create);
        }
        return;
    }
    let is_invited = |user: &&Bytes| **user != actor.user && admission(create, user) == Admission::Invite;
    for user in create.participants.iter().filter(is_invited).collect::<std::collections::BTreeSet<_>>() {
        let row = new_row(txn, head, &actor.user, setup::role_of(create, user));
        publish(txn, entity.invitation(command::text(user)), row);
        count(txn, entity, &actor.user);
        head.gated = true;
    }
}

fn count<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, inviter: &[u8]) {
    if let Some(Row::Participant(row)) = txn.rows.get_mut(&entity.participant(command::text(inviter))) {
        row.invitations = row.invitations.saturating_add(1);
    }
}

/// Applies an addition that its actor may make, but whose subject has not agreed to it. The outcome has seq 0.
pub(super) fn instead_of_adding<R: Rows>(
    txn: &mut Txn<'_, R>,
    (change, actor): (&ChangeParticipant, &Actor),
    (entity, head): (&Entity, &ConversationRow),
    (subject, role): (&Subject, Role),
    insert: Option<Box<Insert>>,
) -> Result<Outcome, Stop> {
    match change.admission() {
        Admission::Blocked => return Err(Reason::PermissionDenied.into()),
        Admission::NotAContact => return Err(Reason::NotAContact.into()),
        Admission::Add | Admission::Invite | Admission::Discard => {}
    }
    let (invited, user) = (&subject.gate.invited, command::text(&change.user));
    let inviter = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&actor.user)))?;
    let is_again = invited.open().is_some_and(|row| row.by == actor.user);
    if !is_again && inviter.is_some_and(|inviter| inviter.invitations >= PER_INVITER) {
        return Err(Reason::TooManyInvitations.into());
    }
    if change.admission() == Admission::Invite {
        invited.end(txn, entity, user);
        let version = invited.0.as_ref().map_or(0, |row| row.version + 1);
        let row = InvitationRow { version, ..new_row(txn, head, &actor.user, role) };
        publish(txn, entity.invitation(user), row);
        count(txn, entity, &actor.user);
        state::change::<ConversationRow>(txn.rows, &entity.head())?.gated = true;
    }
    if let Some(insert) = insert {
        insert.write_change(txn, Seq(0), head.version, None);
    }
    Ok(accepted(txn, Seq(0), head.version))
}

impl Operation for ChangeInvitation {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let actor = check_actor(self.actor.as_ref())?;
        id(UserId::check(&self.user))?;
        if self.accept && actor.user != self.user { Err(Reason::Malformed) } else { Ok(()) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        let user = command::text(&self.user);
        [entity.head(), entity.participant(user), entity.invitation(user)].into_iter().for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (actor, user) = (self.actor.as_ref().ok_or(Reason::Malformed)?, command::text(&self.user));
        let (entity, head) = load(txn)?;
        let subject = Subject::read(txn, &entity, user, &head)?;
        if self.accept {
            return accept(txn, actor, (&entity, &head), &subject);
        }
        if actor.user != self.user {
            rights_of(txn, &entity, actor, &head)?.may(Permission::Invite, txn.ctx.shown())?;
        }
        subject.gate.invited.end(txn, &entity, user);
        Ok(Outcome::Done)
    }
}

fn accept<R: Rows>(
    txn: &mut Txn<'_, R>,
    actor: &Actor,
    (entity, head): (&Entity, &ConversationRow),
    subject: &Subject,
) -> Result<Outcome, Stop> {
    if let (Some(_), Some(stay)) = (subject.role, subject.stays.last()) {
        let (seq, version) = (Seq(stay.from), Version(head.version));
        return Ok(Outcome::Accepted { seq, stamp: txn.ctx.shown(), repeat: true, version });
    }
    let row = subject.gate.invited.open().ok_or(Reason::UnknownInvitation)?;
    let access = state::read::<AccessRow>(txn.rows, &entity.access())?.copied();
    let inviter = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&row.by)))?;
    if !is_valid(row, (head, access.as_ref()), inviter, txn.ctx.shown()) {
        return Err(Reason::UnknownInvitation.into());
    }
    judge_add(txn, head, subject)?;
    let (actor, user) = (Some(actor.clone()), actor.user.clone());
    let add = ChangeParticipant { actor, user, change: Change::Add.into(), ..ChangeParticipant::default() };
    write(txn, &add, entity, (head, subject), row.role())?;
    Ok(accepted(txn, Seq(head.next_seq), head.version + 1))
}

impl Operation for InvitationDelivered {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(UserId::check(&self.user)).map(drop)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.invitation(command::text(&self.user)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let key = Entity::conversation(txn.app(), txn.target()).invitation(command::text(&self.user));
        match state::read::<InvitationRow>(txn.rows, &key)?.filter(|row| row.version == self.version).cloned() {
            Some(row) if row.ended => txn.rows.remove(&key),
            Some(row) => txn.rows.put(key, InvitationRow { pending: false, ..row }.into()),
            None => {}
        }
        Ok(Outcome::Done)
    }
}

#[cfg(test)]
mod tests;
