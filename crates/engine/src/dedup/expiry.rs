//! Expires the client ids of users who have stopped writing to a conversation. The scope's row stays: it refuses late
//! retries, and an erasure finds the conversation by it.

use stentor_proto::{
    ids::{ApplyLevel, UserId},
    internal::{ClientOrderRow, ClientScopeRow, Command, ConversationRow, ExpireClientIds, command::Op},
    reason::Reason,
};

use super::client_id::{evict, key_of, order_key, scope_key};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    key::{Entity, Parts, RowKey},
    operation::{self, Operation, Scope},
    rows::{Row, Rows},
    rules::Rules,
    state,
};

/// The level from which leaders expire client ids.
pub const SINCE: ApplyLevel = ApplyLevel(6);
/// How often a leader looks for expired ids in a shard.
pub const INTERVAL_MS: u64 = 6 * 3_600_000;
/// The most ids that one command evicts.
const MAX_COUNT: u32 = 256;

/// Whether a row is a scope with at least one client id.
pub fn has_client_ids(row: Option<&Row>) -> bool {
    matches!(row, Some(Row::ClientScope(scope)) if scope.first_order < scope.next_order)
}

/// The next command for the row of a scope; `None` if it has no expired id.
pub fn next_command(key: &RowKey, row: &Row, now_ms: u64) -> Option<Command> {
    let Row::ClientScope(scope) = row else { return None };
    let before_ms = now_ms.saturating_sub(Rules::at(SINCE).client_key_kept_ms);
    let count = scope.next_order.saturating_sub(scope.first_order).min(MAX_COUNT.into()) as u32;
    let parts = Parts::of(key.as_bytes()).filter(|_| count > 0 && scope.oldest_ms < before_ms)?;
    let expire = ExpireClientIds { user: parts.sub.to_vec().into(), before_ms, first_order: scope.first_order, count };
    Some(command::wrap(parts.app.to_vec().into(), parts.id.to_vec().into(), Op::ExpireClientIds(expire)))
}

impl Operation for ExpireClientIds {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        operation::id(UserId::check(&self.user))?;
        if self.count <= MAX_COUNT { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        let user = command::text(&self.user);
        visit(entity.head());
        visit(scope_key(entity, user));
        for order in self.first_order..=self.first_order.saturating_add(self.count.into()) {
            visit(order_key(entity, user, order));
        }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let (entity, user) = (Entity::conversation(txn.app(), txn.target()), command::text(&self.user));
        // During a restore or a removal, the head has no kind and the rows are incomplete. Staged uploads have no head.
        let is_whole = state::read::<ConversationRow>(txn.rows, &entity.head())?.is_none_or(|head| head.kind != 0);
        let scope = state::read::<ClientScopeRow>(txn.rows, &scope_key(&entity, user))?.copied();
        let Some(mut scope) = scope.filter(|scope| is_whole && scope.first_order == self.first_order) else {
            return Ok(Outcome::Done);
        };
        let (rules, mut evicted) = (txn.rules(), Vec::new());
        while scope.first_order < scope.next_order {
            let key = order_key(&entity, user, scope.first_order);
            let Some(oldest) = state::read::<ClientOrderRow>(txn.rows, &key)? else { break };
            scope.oldest_ms = oldest.stamp_ms;
            if oldest.stamp_ms >= self.before_ms || evicted.len() == self.count as usize {
                break;
            }
            evict(&mut scope, oldest, rules);
            evicted.push([key_of(&entity, user, &oldest.client_id), key]);
        }
        evicted.iter().flatten().for_each(|key| txn.rows.remove(key));
        txn.rows.put(scope_key(&entity, user), scope.into());
        Ok(Outcome::Done)
    }
}
