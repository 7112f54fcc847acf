//! Direct conversations since level 5: they look absent to everybody but their two users, and take no message that nobody
//! would receive.

use stentor_proto::{
    ids::DIRECT_PREFIX,
    internal::{Actor, ConversationRow, ParticipantRow, command::Op},
    reason::Reason,
    v1::ConversationKind,
};

use crate::{
    access::sight::is_foreign_direct,
    apply::{ApplyError, Txn},
    command,
    key::Entity,
    rights::Denied,
    rows::Rows,
    rules::LEVEL_5,
    state,
};

/// Who asks for an operation on an existing conversation. `Create` has none here: its check ties the id to the caller.
fn actor(op: &Op) -> Option<&Actor> {
    match op {
        Op::Send(op) => op.actor.as_ref(),
        Op::SendRun(op) => op.actor.as_ref(),
        Op::ChangeParticipant(op) => op.actor.as_ref(),
        Op::Relate(op) => op.actor.as_ref(),
        Op::ChangeDetails(op) => op.actor.as_ref(),
        Op::Schedule(op) => op.actor.as_ref(),
        Op::SetPermissions(op) => op.actor.as_ref(),
        Op::Restrict(op) => op.actor.as_ref(),
        Op::ChangeLink(op) => op.actor.as_ref(),
        Op::Join(op) => op.actor.as_ref(),
        Op::ChangeInvitation(op) => op.actor.as_ref(),
        Op::ReadThread(op) => op.actor.as_ref(),
        Op::DeleteConversation(op) => op.actor.as_ref(),
        Op::CreateFile(op) => op.actor.as_ref(),
        Op::CompleteFile(op) => op.actor.as_ref(),
        Op::Clear(op) => op.actor.as_ref(),
        Op::DeleteForMe(op) => op.actor.as_ref(),
        Op::ChangeCall(op) => op.actor.as_ref(),
        Op::ChangePayment(op) => op.actor.as_ref(),
        Op::EnableEncryption(op) => op.actor.as_ref(),
        Op::CommitGroup(op) => op.actor.as_ref(),
        Op::Annotate(op) => op.actor.as_ref(),
        Op::ConfirmWelcome(op) => op.actor.as_ref(),
        Op::ReportMissing(op) => op.actor.as_ref(),
        Op::AskResend(op) => op.actor.as_ref(),
        Op::PutCopies(op) => op.actor.as_ref(),
        _ => None,
    }
}

fn is_direct<R>(txn: &Txn<'_, R>, head: &ConversationRow) -> bool {
    txn.ctx.level >= LEVEL_5 && head.kind() == ConversationKind::Direct
}

/// Whether the command must be answered as if the conversation did not exist.
pub(super) fn is_hidden<R: Rows>(txn: &mut Txn<'_, R>, head: &ConversationRow) -> Result<bool, ApplyError> {
    if !is_direct(txn, head) {
        return Ok(false);
    }
    let command = txn.command;
    let Some(actor) = command.op.as_ref().and_then(actor).filter(|actor| !actor.admin) else { return Ok(false) };
    let user = command::text(&actor.user);
    let users = txn.target().strip_prefix(DIRECT_PREFIX).and_then(|users| users.split_once('/'));
    if head.participants == 2 && users.is_some_and(|(one, other)| user == one || user == other) {
        return Ok(false);
    }
    let key = Entity::conversation(txn.app(), txn.target()).participant(user);
    Ok(is_foreign_direct(head, state::read::<ParticipantRow>(txn.rows, &key)?))
}

/// Refuses a message while the other user is erased. `Create` brings in the next user of that id.
pub(super) fn check_recipient<R>(txn: &Txn<'_, R>, head: Option<&ConversationRow>) -> Result<(), Denied> {
    let is_alone = head.is_some_and(|head| is_direct(txn, head) && head.participants < 2);
    if is_alone { Err(Reason::RecipientErased.into()) } else { Ok(()) }
}
