//! Deletes a conversation for everybody: its events at once, and its other rows by a task (`purge`).
//!
//! The head stays as a tombstone, so that a new conversation with the same id continues its seqs. The deletion takes one
//! seq that is never delivered: no stream of the old conversation can pass it without a read, which checks access again.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq, Version},
    internal::{Actor, Command, ConversationRow, DeleteConversation, command::Op},
    reason::Reason,
    record,
    v1::{FeedEntryKind, Refusal, Role},
};
use twox_hash::XxHash3_64;

use super::purge;
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{
        accepted, client_id, guard::rights_of, load, next_header, prefetch_actor, relate::view, rtc::Running,
    },
    dedup::send_no::hash_words,
    effect::{Effect, Outcome},
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Deletes a conversation. The outcome is `Accepted` while its purge is pending, and `Done` for a repeat after that.
pub fn delete_conversation(app: &AppId, conversation: &ConversationId, delete: DeleteConversation) -> Command {
    command::of(app, conversation.as_str(), Op::DeleteConversation(delete))
}

/// Whether a head is what remains of a deleted conversation.
pub fn is_tombstone(head: &ConversationRow) -> bool {
    head.kind == 0 && head.deletion != 0
}

/// The command's conversation, if it is deleted.
pub(in crate::conversation) fn deleted<R: Rows>(txn: &mut Txn<'_, R>) -> Result<Option<Entity>, ApplyError> {
    let entity = Entity::conversation(txn.app(), txn.target());
    Ok(state::read::<ConversationRow>(txn.rows, &entity.head())?.is_some_and(is_tombstone).then_some(entity))
}

/// The tombstone that a new conversation replaces, or an empty head. Refuses an id that is being restored or purged.
pub(in crate::conversation) fn predecessor<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
) -> Result<ConversationRow, Stop> {
    let Some(head) = state::read::<ConversationRow>(txn.rows, &entity.head())?.copied() else {
        return Ok(ConversationRow::default());
    };
    if !is_tombstone(&head) {
        return Err(Reason::AlreadyExists.into());
    }
    if txn.rows.get(&entity.purge())?.is_some() { Err(Reason::DeletionUnderWay.into()) } else { Ok(head) }
}

/// The number of events that a conversation stores. Refuses their removal under a legal hold.
pub(in crate::conversation) fn removable_events<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    (actor, head): (&Actor, &ConversationRow),
) -> Result<u64, Stop> {
    if txn.rows.get(&entity.hold())?.is_some() {
        return Err(Reason::LegalHold.into());
    }
    let all = view(txn, entity, &Actor { admin: true, ..actor.clone() }, head)?;
    Ok(all.visible(Seq(0)).map(|(from, to)| to.next().0.saturating_sub(from.0)).sum())
}

impl Operation for DeleteConversation {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        check_client_key(self.client_key.as_ref())?;
        if client_id(self.client_key.as_ref()).is_empty() { Err(Reason::Malformed.into()) } else { Ok(()) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        [entity.head(), entity.hold(), entity.purge()].into_iter().for_each(&mut *visit);
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        // The purge removes all client keys, so the head has this one. The formula is frozen.
        let key = client_id(self.client_key.as_ref());
        let deletion = hash_words([XxHash3_64::oneshot(&actor.user), XxHash3_64::oneshot(&key)]) | 1;
        if let Some(outcome) = repeated(txn, deletion)? {
            return Ok(outcome);
        }
        let (entity, head) = load(txn)?;
        if rights_of(txn, &entity, actor, &head)?.role().ok_or(Reason::NotAParticipant)? != Role::Owner {
            return Err(Reason::PermissionDenied.into());
        }
        let count = removable_events(txn, &entity, (actor, &head))?;
        let call = Running::read(txn, &entity, &head, actor)?;
        purge::start(txn, &entity, Seq(head.next_seq))?;
        // From here on nothing is read.
        call.into_iter().for_each(|call| call.discard(txn));
        let (seq, next_seq, version) = (Seq(head.next_seq), head.next_seq + 1, head.version);
        let mut tombstone = ConversationRow { first_seq: next_seq, next_seq, version, deletion, ..Default::default() };
        tombstone.created_floor = head.created_floor;
        if crate::conversation::encryption::is_encrypted(&head) {
            (tombstone.encrypted_seq, tombstone.epoch, tombstone.changes) =
                (head.encrypted_seq, head.epoch, head.changes);
            crate::conversation::encryption::end_group(&mut tombstone);
        }
        // Stored seqs stay dense, so that the store and incremental backups treat it like an expiry.
        let mut filler = Vec::new();
        record::encode(&next_header(txn, &head, &Actor::default()), &[], txn.command.key_crc, 0, &mut filler);
        txn.rows.append_event(&entity, seq, &filler);
        txn.rows.expire_events(&entity, Seq(next_seq), count + 1);
        txn.record(FeedEntryKind::Expired, head.first_seq.max(1), seq.0);
        txn.rows.put(entity.head(), tombstone.into());
        txn.rows.scrub(&entity);
        let (app, conversation) = (txn.command.app.clone(), txn.command.target.clone());
        txn.effects.push(Effect::Deleted { app, conversation, head: seq });
        Ok(accepted(txn, seq, version))
    }
}

/// The outcome of a request that has deleted this id before. A successor remembers it as long as any client key.
fn repeated<R: Rows>(txn: &mut Txn<'_, R>, deletion: u64) -> Result<Option<Outcome>, ApplyError> {
    let entity = Entity::conversation(txn.app(), txn.target());
    let head = state::read::<ConversationRow>(txn.rows, &entity.head())?.copied();
    let Some(head) = head.filter(|head| head.deletion == deletion) else { return Ok(None) };
    if !is_tombstone(&head) {
        let is_remembered = txn.ctx.stamp.0 <= head.created_ms.saturating_add(txn.rules().client_key_kept_ms);
        return Ok(is_remembered.then_some(Outcome::Done));
    }
    let (seq, stamp) = (Seq(head.first_seq.saturating_sub(1)), txn.ctx.shown());
    Ok(Some(match txn.rows.get(&entity.purge())? {
        Some(_) => Outcome::Accepted { seq, stamp, repeat: true, version: Version(head.version) },
        None => Outcome::Done,
    }))
}
