//! Fires due timers: sends scheduled messages and deletes vanishing ones. The leader proposes the command, but the
//! entry's stamp decides whether a timer is due. A timer fires only once.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId},
    internal::{Command, ConversationRow, DetailsRow, Due, DueRow, ForgetEvents, SendRun, Stay, command::Op},
    reason::Reason,
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{deletion::erase, load, send},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop},
    rows::{MOST, Rows},
    rules::{LEVEL_4, LEVEL_5},
    state,
};

/// Events that vanish by one command; the rest by the next one. Frozen: another value needs a new apply level.
const VANISH: u64 = 256;

/// The time of what has this number has come.
pub fn due(app: &AppId, conversation: &ConversationId, at_ms: u64, no: u64) -> Command {
    command::of(app, conversation.as_str(), Op::Due(Due { at_ms, no, ..Due::default() }))
}

/// The same with what the leader has found out about a scheduled message. A refused one stays, marked as such.
pub fn checked_due(app: &AppId, conversation: &ConversationId, due: Due) -> Command {
    command::of(app, conversation.as_str(), Op::Due(due))
}

impl Operation for Due {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        if self.suspended || self.refused != 0 || self.rewritten.is_some() { LEVEL_5 } else { LEVEL_4 }
    }

    fn is_intact(&self) -> bool {
        self.rewritten.as_ref().is_none_or(|item| item.body_crc == send::crc_of(&item.body))
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.details());
        visit(entity.due(self.at_ms, self.no));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (entity, head) = load(txn)?;
        let key = entity.due(self.at_ms, self.no);
        let row = state::read::<DueRow>(txn.rows, &key)?.cloned();
        let Some(row) = row.filter(|_| self.at_ms <= txn.ctx.stamp.0) else { return Ok(Outcome::Done) };
        if row.item.is_some() && txn.ctx.level >= LEVEL_5 {
            return Ok(super::schedule::fire(txn, &entity, self, row)?);
        }
        if row.item.is_some() {
            return Ok(send_now(txn, &entity, self.no, (key, row))?);
        }
        vanish(txn, &entity, &head, (key, row))?;
        Ok(Outcome::Done)
    }
}

/// Level 4: sends it as its author would. If the author may not any more, it stays with the reason.
fn send_now<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    no: u64,
    (key, mut row): (RowKey, DueRow),
) -> Result<Outcome, ApplyError> {
    let mut details = state::read::<DetailsRow>(txn.rows, &entity.details())?.cloned().unwrap_or_default();
    let run = SendRun { actor: row.actor.clone(), items: row.item.iter().cloned().collect(), ..SendRun::default() };
    let outcome = send::apply(txn, &run)?.pop().unwrap_or(Outcome::Done);
    // All was read that this needs, so that nothing is sent twice.
    txn.rows.remove(&key);
    match outcome {
        // It only waits for its turn.
        Outcome::Barred { reason: Reason::SlowMode, until, .. } => txn.rows.put(entity.due(until.0, no), row.into()),
        // Who has left could neither see nor take back what he wrote.
        Outcome::Refused { reason, .. } | Outcome::Barred { reason, .. } if reason != Reason::NotAParticipant => {
            row.refused = reason as u32;
            txn.rows.put(entity.due(MOST, no), row.into());
        }
        _ => {
            details.scheduled = details.scheduled.saturating_sub(1);
            txn.rows.put(entity.details(), details.into());
        }
    }
    Ok(Outcome::Done)
}

fn vanish<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &ConversationRow,
    (key, row): (RowKey, DueRow),
) -> Result<(), ApplyError> {
    let (contents, later) = split(&row.vanish);
    let (replies, left) = row.replies.into_iter().partition(|reply| contents.contains(&reply.seq));
    erase::many(txn, entity, head, &ForgetEvents { contents, replies, ..ForgetEvents::default() })?;
    if later.is_empty() {
        txn.rows.remove(&key);
    } else {
        txn.rows.put(key, DueRow { vanish: later, replies: left, ..DueRow::default() }.into());
    }
    Ok(())
}

/// The first events, and the stretches that are left.
fn split(parts: &[Stay]) -> (Vec<u64>, Vec<Stay>) {
    let (mut now, mut later) = (Vec::new(), Vec::new());
    for part in parts {
        let room = VANISH - now.len() as u64;
        let upto = part.to.min(part.from.saturating_add(room).saturating_sub(1));
        now.extend(part.from..=upto);
        if upto < part.to {
            later.push(Stay { from: upto + 1, to: part.to });
        }
    }
    (now, later)
}

#[cfg(test)]
#[path = "due_tests.rs"]
mod tests;
