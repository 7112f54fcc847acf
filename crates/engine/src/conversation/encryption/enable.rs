//! Makes a conversation encrypted, at its creation or later. The proposer passes the app's policy in the command, since
//! `apply` cannot see it and a conversation that is encrypted already does not depend on it.

use std::collections::BTreeSet;

use bytes::Bytes;
use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, Command, ConversationRow, Create, DetailsRow, EnableEncryption, command::Op},
    reason::Reason,
    v1::{ConversationKind, Details, EncryptionMode, EventHeader, Permission, Refusal, Relation},
};

use super::{MEMBERS, end_group, is_encrypted, skip_lost_epochs};
use crate::{
    access,
    apply::Txn,
    command,
    conversation::{
        accepted, client_id, create::setup, guard::rights_of, invitation, load, next_header, prefetch_actor, public,
        rtc::Expulsion,
    },
    dedup::client_id::{self as keys, Known},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Encrypts all later messages. The outcome is `Done` if the conversation is encrypted already.
pub fn enable_encryption(app: &AppId, conversation: &ConversationId, enable: EnableEncryption) -> Command {
    command::of(app, conversation.as_str(), Op::EnableEncryption(enable))
}

impl Operation for EnableEncryption {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.details());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, mut head) = load(txn)?;
        let hash = keys::hash_of_access(520, &Self::default());
        let key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match key.known {
            Known::First { .. } => return Ok(key.repeat(head.version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        rights_of(txn, &entity, actor, &head)?.may(Permission::ChangeDetails, txn.ctx.shown())?;
        if is_encrypted(&head) {
            return Ok(Outcome::Done);
        }
        check_existing(txn, &entity, &head, self.mode())?;
        let expulsion = Expulsion::read(txn, &entity, &head, actor)?.of_all();
        let insert = keys::admit(txn, &entity, actor, key, hash)??;
        let seq = switch(txn, &entity, (actor, client_id(self.client_key.as_ref())), &mut head);
        txn.rows.put(entity.head(), head.into());
        if let Some(insert) = insert {
            insert.write_change(txn, seq, head.version, None);
        }
        expulsion.write(txn, &entity)?;
        Ok(accepted(txn, seq, head.version))
    }
}

/// Whether a conversation with these details groups others.
pub(in crate::conversation) fn is_space(details: Option<&Details>) -> bool {
    details.is_some_and(|details| !details.conversations.is_empty())
}

fn check_mode(mode: EncryptionMode) -> Result<(), Reason> {
    let is_allowed = matches!(mode, EncryptionMode::Allow | EncryptionMode::Require);
    if is_allowed { Ok(()) } else { Err(Reason::EncryptionForbidden) }
}

/// `is_open`: the conversation is public, a space, or shows its history to those who join later.
fn check_shape(kind: ConversationKind, is_open: bool, participants: usize) -> Result<(), Reason> {
    match kind {
        ConversationKind::Channel => Err(Reason::BadKind),
        _ if is_open => Err(Reason::EncryptionForbidden),
        _ if participants > MEMBERS as usize => Err(Reason::TooManyParticipants),
        _ => Ok(()),
    }
}

fn check_existing<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &ConversationRow,
    mode: EncryptionMode,
) -> Result<(), Stop> {
    check_mode(mode)?;
    let is_public = public::read(txn, entity, head)? > 0;
    let is_space =
        is_space(state::read::<DetailsRow>(txn.rows, &entity.details())?.and_then(|row| row.details.as_ref()));
    Ok(check_shape(head.kind(), is_public || is_space || head.history_full, head.participants as usize)?)
}

/// Whether a new conversation is encrypted. The successor of an encrypted one is, since devices remember its id.
pub(in crate::conversation) fn at_creation(create: &Create, deleted: &ConversationRow) -> Result<bool, Reason> {
    match (is_encrypted(deleted), create.encrypted) {
        (true, _) => {}
        (false, true) => check_mode(create.encryption_mode())?,
        (false, false) => {
            let is_required =
                create.encryption_mode() == EncryptionMode::Require && create.kind() != ConversationKind::Channel;
            return if is_required { Err(Reason::EncryptionRequired) } else { Ok(false) };
        }
    }
    let creator = create.actor.iter().filter(|_| setup::has_actor(create)).map(|actor| &actor.user);
    let joiners = create.participants.iter().filter(|user| invitation::joins(create, user));
    let participants = creator.chain(joiners).collect::<BTreeSet<_>>().len();
    let is_open = create.setup.as_deref().is_some_and(|setup| {
        is_space(setup.details.as_ref()) || setup.permissions.is_some_and(|permissions| permissions.public())
    });
    check_shape(create.kind(), is_open || create.history_full, participants).map(|()| true)
}

/// Whether a `Create` makes the direct conversation that it finds encrypted.
pub(in crate::conversation) fn at_opening<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &ConversationRow,
    (create, actor): (&Create, &Actor),
) -> Result<bool, Stop> {
    if !create.encrypted || create.kind() != ConversationKind::Direct || is_encrypted(head) {
        return Ok(false);
    }
    if head.blocked && !actor.admin {
        return Err(Reason::PermissionDenied.into());
    }
    check_existing(txn, entity, head, create.encryption_mode()).map(|()| true)
}

/// Appends the event from which on messages are encrypted. The caller writes the head, and ends a running call.
pub(in crate::conversation) fn switch<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    (actor, client_id): (&Actor, Bytes),
    head: &mut ConversationRow,
) -> Seq {
    let seq = Seq(head.next_seq);
    (head.encrypted_seq, head.version) = (seq.0, head.version + 1);
    end_group(head);
    // A restore or a rescue may have lost an earlier switch, whose epochs devices remember.
    if access::may_have_gaps(head) {
        skip_lost_epochs(head);
    }
    let relation = Relation::EncryptionEnabled as i32;
    let header = EventHeader { relation, client_id, ..next_header(txn, head, actor) };
    head.event_bytes += txn.append(entity, &header, (&[], 0)) as u64;
    head.next_seq += 1;
    seq
}
