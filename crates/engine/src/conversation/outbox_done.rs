//! Removes outbox items that the users' shards have applied.

use stentor_proto::{
    ids::{AppId, ConversationId, Seq, UserId},
    internal::{Command, OutboxDone, command::Op},
    reason::Reason,
};

use super::outbox_key;
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::Rules,
};

/// The users' shards have heard of these outbox items.
pub fn outbox_done(app: &AppId, conversation: &ConversationId, items: &[(Seq, UserId)]) -> Command {
    let done = OutboxDone {
        item: items.iter().map(|(seq, _)| seq.0).collect(),
        user: items.iter().map(|(_, user)| bytes(user.as_str())).collect(),
    };
    command::of(app, conversation.as_str(), Op::OutboxDone(done))
}

impl Operation for OutboxDone {
    const SCOPE: Scope = Scope::Conversation;

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Reason> {
        if self.item.len() != self.user.len() || self.item.len() > rules.outbox_done_items {
            return Err(Reason::Malformed);
        }
        self.user.iter().try_for_each(|user| id(UserId::check(user)).map(drop))
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::conversation(txn.app(), txn.target());
        for (&item, user) in self.item.iter().zip(&self.user) {
            txn.rows.remove(&outbox_key(&entity, Seq(item), user));
        }
        Ok(Outcome::Done)
    }
}
