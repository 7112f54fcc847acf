//! Fires a call's timer: ends the ringing and the leases that are over, or notes that a LiveKit room was deleted. The leader
//! proposes the command, but the entry's time decides what is over.
//!
//! Deadlines use the display time, so leases run out if that clock jumps ahead by more than a minute.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{Actor, CallDue, ConversationRow},
    v1::CallReason,
};

use super::Running;
use crate::{
    apply::{ApplyError, Txn},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope},
    rows::Rows,
    rules::LEVEL_5,
    state,
};

impl Operation for CallDue {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        [entity.head(), entity.call(), entity.call_timer(self.at_ms, self.number)].into_iter().for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let (entity, now_ms) = (Entity::conversation(txn.app(), txn.target()), txn.ctx.shown().0);
        let key = entity.call_timer(self.at_ms, self.number);
        if txn.rows.get(&key)?.is_none() || self.at_ms > now_ms {
            return Ok(Outcome::Done);
        }
        // The task of a room outlives its call, and even its conversation.
        let head = state::read::<ConversationRow>(txn.rows, &entity.head())?.copied().unwrap_or_default();
        let call = Running::read(txn, &entity, &head, &Actor::default())?;
        let Some(mut call) = call.filter(|call| call.row.call == self.number) else {
            txn.rows.remove(&key);
            return Ok(Outcome::Done);
        };
        if (1..=now_ms).contains(&call.row.ring_until_ms) {
            call.finish_ringing(txn, CallReason::Missed);
        }
        call.remove(txn, CallReason::Timeout, |lease| lease.until_ms <= now_ms);
        call.write(txn);
        Ok(Outcome::Done)
    }
}
