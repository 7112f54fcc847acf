//! Places or releases a legal hold, which keeps deleted content on disk but hidden. Needs an admin token.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId},
    internal::{Command, Hold, HoldRow, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    conversation::{files::removal::start_release, load},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::Rows,
    rules::{LEVEL_4, Rules},
    state,
};

/// Begins or ends a legal hold. Again, it changes nothing.
pub fn hold(app: &AppId, conversation: &ConversationId, hold: Hold) -> Command {
    command::of(app, conversation.as_str(), Op::Hold(hold))
}

impl Operation for Hold {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        if check_actor(self.actor.as_ref())?.admin { Ok(()) } else { Err(Reason::AdminOnly) }
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.hold());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (entity, head) = load(txn)?;
        let is_held = state::read::<HoldRow>(txn.rows, &entity.hold())?.is_some();
        match (is_held, self.release) {
            (false, false) => {
                let by = self.actor.as_ref().map(|actor| state::own(&actor.user)).unwrap_or_default();
                txn.rows.put(entity.hold(), HoldRow { since_ms: txn.ctx.shown().0, by }.into());
            }
            // Checkpoints see that it goes, and take out what is deleted.
            (true, true) => {
                txn.rows.remove(&entity.hold());
                start_release(txn, &entity, &head);
            }
            _ => {}
        }
        Ok(Outcome::Done)
    }
}
