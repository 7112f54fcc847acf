//! Removes, in bounded steps, the rows that a deleted conversation or a cleared history leaves behind. `apply` cannot scan,
//! so the leader names them (`broker/src/tasks/purge.rs`).

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Command, ConversationRow, Purge, PurgeRow, RowName, command::Op},
    reason::Reason,
};

use super::{delete::is_tombstone, expire, forget::AT_ONCE};
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::files::removal::Removal,
    effect::{Effect, Outcome},
    key::{Class, Entity, Kind, RowKey},
    operation::{Operation, Scope},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// What a deletion keeps or removes otherwise. Send states stay, so that devices keep counting and a late retry is no new
/// message. The outbox empties by itself, a restored tombstone needs its gaps, and a call's room is still to be deleted.
const NOT_PURGED: [Kind; 7] =
    [Kind::Conversation, Kind::EventBlock, Kind::SendState, Kind::Outbox, Kind::Gaps, Kind::Purge, Kind::CallTimer];

/// One step of the task that has this `seq`.
pub fn purge(app: &AppId, conversation: &ConversationId, step: Purge) -> Command {
    command::of(app, conversation.as_str(), Op::Purge(step))
}

/// The kinds that the task visits. Within a kind, the rows to remove come first.
pub fn kinds(head: &ConversationRow) -> Vec<Kind> {
    if is_tombstone(head) {
        Kind::ALL.iter().copied().filter(|&kind| is_deleted(kind)).collect()
    } else {
        expire::kinds()
    }
}

/// Whether the task removes this row.
pub fn is_purged(head: &ConversationRow, row: &RowName) -> bool {
    match is_tombstone(head) {
        true => Kind::from_number(row.kind).is_some_and(is_deleted),
        false => expire::is_expired(row, Seq(head.first_seq)),
    }
}

fn is_deleted(kind: Kind) -> bool {
    kind.class() == Some(Class::Conversation) && !NOT_PURGED.contains(&kind)
}

/// Starts the task, or replaces a pending one. Nothing may be read afterwards.
pub(in crate::conversation) fn start<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    seq: Seq,
) -> Result<(), ApplyError> {
    // The store counts the backlog by the previous row.
    txn.rows.get(&entity.purge())?;
    txn.rows.put(entity.purge(), PurgeRow { seq: seq.0 }.into());
    txn.effects.push(Effect::Tasks);
    Ok(())
}

impl Operation for Purge {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if self.rows.len() <= AT_ONCE { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.purge());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::conversation(txn.app(), txn.target());
        let head = state::read::<ConversationRow>(txn.rows, &entity.head())?.copied().unwrap_or_default();
        // A delayed step must not touch a newer conversation with this id.
        if state::read::<PurgeRow>(txn.rows, &entity.purge())?.is_none_or(|task| task.seq != self.seq) {
            return Ok(Outcome::Done);
        }
        let rows = self.rows.iter().filter(|row| is_purged(&head, row));
        let rows: Vec<_> = rows.filter_map(|row| entity.named(row)).collect();
        Removal::of_rows(txn, &rows)?.write(txn, &entity);
        rows.iter().for_each(|key| txn.rows.remove(key));
        if self.last {
            txn.rows.remove(&entity.purge());
        }
        if !self.rows.is_empty() {
            txn.rows.scrub(&entity);
        }
        Ok(Outcome::Done)
    }
}
