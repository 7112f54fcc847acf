//! Advances a user's read position in a thread. It creates no event.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Command, ReadThread, RelatedRow, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    conversation::{
        load,
        relate::{reply, view},
    },
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    related,
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Moves a user's position in a thread.
pub fn read_thread(app: &AppId, conversation: &ConversationId, read: ReadThread) -> Command {
    command::of(app, conversation.as_str(), Op::ReadThread(read))
}

impl Operation for ReadThread {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        check_actor(self.actor.as_ref()).map(drop)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.related(Seq(self.seq)));
        self.actor.iter().for_each(|actor| visit(entity.participant(command::text(&actor.user))));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, head) = load(txn)?;
        let view = view(txn, &entity, actor, &head)?;
        view.may_read()?;
        let key = entity.related(Seq(self.seq));
        let row = state::read::<RelatedRow>(txn.rows, &key)?;
        let replies = row.filter(|_| txn.ctx.level >= LEVEL_5).map_or(&[][..], |row| &row.replies);
        if !view.sees_thread(self.seq, replies) {
            return Err(Reason::UnknownEvent.into());
        }
        let Some(row) = row else { return Ok(Outcome::Done) };
        let unread = related::unread_replies(row, command::text(&actor.user));
        if let Some(&last) = unread.iter().rfind(|&&seq| self.upto_seq == 0 || seq <= self.upto_seq) {
            reply::has_read(state::change::<RelatedRow>(txn.rows, &key)?, &actor.user, last);
        }
        Ok(Outcome::Done)
    }
}
