//! Adds and removes participants and changes their roles. A conversation with participants always keeps an owner, and
//! nobody can grant or change a role above their own.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq, UserId, Version},
    internal::{
        Actor, Admission, ChangeParticipant, Command, ConversationRow, ParticipantRow, Stay,
        change_participant::Change, command::Op,
    },
    reason::Reason,
    v1::{ConversationKind, EventHeader, EventKind, Permission, Refusal, Role},
};

use super::{
    accepted, client_id, default_role,
    guard::{Gate, hands_over, rights_of},
    load, max_participants, next_header, outbox, prefetch_client_key, public,
    rtc::Expulsion,
};
use crate::{
    access,
    apply::{ApplyError, Txn},
    command::{self, bytes},
    dedup::client_id::{self as keys, Known},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key, id},
    rights::{Denied, Rights},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Any change of a participant, with precondition and client key.
pub fn change_participant(app: &AppId, conversation: &ConversationId, change: ChangeParticipant) -> Command {
    command::of(app, conversation.as_str(), Op::ChangeParticipant(change))
}

/// Adds a participant; `Role::Unspecified` gives the default of the conversation's kind.
pub fn add(app: &AppId, conversation: &ConversationId, actor: Actor, user: &UserId, role: Role) -> Command {
    change_participant(app, conversation, change(actor, user, Change::Add, role))
}

/// Removes a participant.
pub fn remove(app: &AppId, conversation: &ConversationId, actor: Actor, user: &UserId) -> Command {
    change_participant(app, conversation, change(actor, user, Change::Remove, Role::Unspecified))
}

/// Gives a participant another role.
pub fn change_role(app: &AppId, conversation: &ConversationId, actor: Actor, user: &UserId, role: Role) -> Command {
    change_participant(app, conversation, change(actor, user, Change::Role, role))
}

fn change(actor: Actor, user: &UserId, change: Change, role: Role) -> ChangeParticipant {
    ChangeParticipant {
        actor: Some(actor),
        user: bytes(user.as_str()),
        change: change as i32,
        role: role as i32,
        ..ChangeParticipant::default()
    }
}

impl Operation for ChangeParticipant {
    const SCOPE: Scope = Scope::Conversation;

    fn since(&self) -> ApplyLevel {
        if self.admission == 0 { Self::SINCE } else { LEVEL_5 }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        id(UserId::check(&self.user))?;
        let role_known = Role::try_from(self.role).is_ok();
        match self.change() {
            Change::Add | Change::Remove if role_known => Ok(()),
            Change::Role if role_known && self.role() != Role::Unspecified => Ok(()),
            _ => Err(Reason::Malformed.invalid("role", self.role, "ROLE_READER, _WRITER, _ADMIN or _OWNER")),
        }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        let Some(actor) = &self.actor else { return };
        visit(entity.participant(command::text(&actor.user)));
        visit(entity.participant(command::text(&self.user)));
        prefetch_client_key(entity, actor, self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, head) = load(txn)?;
        let hash = crate::dedup::request::change_participant(self);
        let key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match key.known {
            Known::First { .. } => return Ok(key.repeat(head.version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        let rights = rights_of(txn, &entity, actor, &head)?;
        let subject = Subject::read(txn, &entity, command::text(&self.user), &head)?;
        let new_role = judge(txn, self, &rights, &head, &subject)?;
        let insert = keys::admit(txn, &entity, actor, key, hash)??;
        if self.change() == Change::Add && self.admission() != Admission::Add {
            let (conversation, invitee) = ((&entity, &head), (&subject, new_role));
            return super::invitation::instead_of_adding(txn, (self, actor), conversation, invitee, insert);
        }
        let user = command::text(&self.user);
        let expulsion = match self.change() {
            Change::Remove => Expulsion::read(txn, &entity, &head, actor)?.of_removed(user),
            Change::Role if new_role < rights.needed(Permission::Send) => {
                Expulsion::read(txn, &entity, &head, actor)?.of_silenced(user)
            }
            _ => Expulsion::default(),
        };
        let seq = Seq(head.next_seq);
        let version = head.version + 1;
        write(txn, self, &entity, (&head, &subject), new_role)?;
        expulsion.write(txn, &entity)?;
        if let Some(insert) = insert {
            insert.write_change(txn, seq, version, None);
        }
        Ok(accepted(txn, seq, version))
    }
}

/// What the rows say about the user whom a change is about.
pub(super) struct Subject {
    /// His present role.
    pub(super) role: Option<Role>,
    /// Now, or when he left.
    pub(super) last_role: Option<Role>,
    pub(super) stays: Vec<Stay>,
    /// He has a row, from now or from earlier.
    known: bool,
    pub(super) gate: Gate,
    /// The seq from which the conversation is public; 0: it is private.
    pub(super) public_from: u64,
}

impl Subject {
    pub(super) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        user: &str,
        head: &ConversationRow,
    ) -> Result<Self, ApplyError> {
        let gate = Gate::read(txn, entity, user, head)?;
        let public_from = public::read(txn, entity, head)?;
        let row = state::read::<ParticipantRow>(txn.rows, &entity.participant(user))?;
        let stays = row.map(|row| row.stays.clone()).unwrap_or_default();
        let last_role = row.map(|row| row.role()).filter(|&role| role != Role::Unspecified);
        Ok(Self { role: row.and_then(access::role), last_role, stays, known: row.is_some(), gate, public_from })
    }
}

/// Whether the change may be made; the role that the subject has afterwards, or had until now.
fn judge<R: Rows>(
    txn: &Txn<'_, R>,
    change: &ChangeParticipant,
    rights: &Rights,
    head: &ConversationRow,
    subject: &Subject,
) -> Result<Role, Denied> {
    let now = txn.ctx.shown();
    if rights.role().is_none() {
        return Err(Reason::NotAParticipant.into());
    }
    if head.kind() == ConversationKind::Direct {
        return Err(Reason::DirectIsFixed.into());
    }
    if change.expect_version.is_some_and(|version| version != head.version) {
        return Err(Reason::WrongVersion.into());
    }
    match change.change() {
        Change::Add => {
            let role = match change.role() {
                Role::Unspecified => default_role(head.kind()),
                role => role,
            };
            rights.may_admit(role, now)?;
            judge_add(txn, head, subject).map_err(|denied| rights.without_ban(denied, txn.ctx.level))?;
            Ok(role)
        }
        Change::Remove => {
            let role = subject.role.ok_or(Reason::NotAParticipant)?;
            let leaves = change.actor.as_ref().is_some_and(|actor| actor.user == change.user);
            if !leaves {
                rights.may_rule(role, now)?;
            }
            judge_remove(head, role)?;
            Ok(role)
        }
        Change::Role => {
            let role = subject.role.ok_or(Reason::NotAParticipant)?;
            if !(hands_over(txn, rights) && change.role() == Role::Owner && role != Role::Owner) {
                rights.may_rule(role.max(change.role()), now)?;
            }
            let last_owner = role == Role::Owner && change.role() != Role::Owner && head.owners <= 1;
            if last_owner { Err(Reason::LastOwner.into()) } else { Ok(change.role()) }
        }
        Change::Unspecified => Err(Reason::Malformed.into()),
    }
}

/// Whether somebody can come in, whoever wants it.
pub(super) fn judge_add<R: Rows>(txn: &Txn<'_, R>, head: &ConversationRow, subject: &Subject) -> Result<(), Denied> {
    let rules = txn.rules();
    if subject.role.is_some() {
        return Err(Reason::AlreadyParticipant.into());
    }
    subject.gate.check(txn)?;
    if head.participants >= max_participants(head, rules) {
        return Err(Reason::TooManyParticipants.into());
    }
    if subject.stays.len() >= rules.stays && !rules.stays_make_room {
        return Err(Reason::TooManyStays.into());
    }
    Ok(())
}

/// Whether a participant of this role can go.
pub(super) fn judge_remove(head: &ConversationRow, role: Role) -> Result<(), Reason> {
    let last_owner = role == Role::Owner && head.owners <= 1 && head.participants > 1;
    if last_owner { Err(Reason::LastOwner) } else { Ok(()) }
}

pub(super) fn write<R: Rows>(
    txn: &mut Txn<'_, R>,
    change: &ChangeParticipant,
    entity: &Entity,
    (head, subject): (&ConversationRow, &Subject),
    role: Role,
) -> Result<(), ApplyError> {
    let seq = Seq(head.next_seq);
    let version = Version(head.version + 1);
    let (kind, moved) = match change.change() {
        Change::Remove => (EventKind::ParticipantRemoved, Some(true)),
        Change::Role => (EventKind::RoleChanged, None),
        _ => (EventKind::ParticipantAdded, Some(false)),
    };
    let header = EventHeader {
        kind: kind as i32,
        subject: change.user.clone(),
        role: role as i32,
        version: version.0,
        client_id: client_id(change.client_key.as_ref()),
        ..next_header(txn, head, &change.actor.clone().unwrap_or_default())
    };
    let record_bytes = txn.append(entity, &header, (&[], 0));
    write_subject(txn, change, entity, (head, subject), role)?;
    let row = state::change::<ConversationRow>(txn.rows, &entity.head())?;
    row.next_seq += 1;
    row.version = version.0;
    row.event_bytes += record_bytes as u64;
    let had = u32::from(subject.role == Some(Role::Owner));
    let has = u32::from(role == Role::Owner && moved != Some(true));
    row.owners = (row.owners + has).saturating_sub(had);
    match moved {
        Some(true) => row.participants = row.participants.saturating_sub(1),
        Some(false) => row.participants += 1,
        None => {}
    }
    if let Some(removed) = moved {
        super::encryption::note_change(row);
        outbox(txn, entity, seq, &change.user, removed);
    }
    Ok(())
}

fn write_subject<R: Rows>(
    txn: &mut Txn<'_, R>,
    change: &ChangeParticipant,
    entity: &Entity,
    (head, subject): (&ConversationRow, &Subject),
    role: Role,
) -> Result<(), ApplyError> {
    let user = command::text(&change.user);
    let (key, most) = (entity.participant(user), txn.rules().stays);
    let seq = Seq(head.next_seq);
    let first = access::first_seen(head, &subject.stays, seq);
    let joined = Stay { from: public::first_seen(first, subject.public_from, head, &subject.stays).0, to: 0 };
    if change.change() == Change::Add {
        subject.gate.open(txn, entity, user);
        super::read_state::mentions::joined(txn, entity, user, (head, joined));
    }
    if !subject.known {
        let row = ParticipantRow { role: role as i32, stays: vec![joined], ..ParticipantRow::default() };
        txn.rows.put(key, row.into());
        return Ok(());
    }
    let row = state::change::<ParticipantRow>(txn.rows, &key)?;
    row.role = role as i32;
    match change.change() {
        Change::Add => {
            access::make_room(&mut row.stays, most);
            row.stays.push(joined);
        }
        // The event of his removal is the last that he sees.
        Change::Remove => row.stays.iter_mut().rev().take(1).for_each(|stay| stay.to = seq.0),
        _ => {}
    }
    Ok(())
}
