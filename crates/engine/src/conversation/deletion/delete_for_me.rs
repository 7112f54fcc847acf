//! Hides one message from one participant. It has no event, so nobody else can tell.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, Command, DeleteForMe, ParticipantRow, command::Op},
    reason::Reason,
};

use crate::{
    apply::Txn,
    command,
    conversation::{load, prefetch_actor, relate::view},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Messages that a participant can have deleted for themselves. Frozen: another value needs a new apply level.
pub(crate) const MAX_DELETED: usize = 1_000;

/// Hides a message from the actor.
pub fn delete_for_me(app: &AppId, conversation: &ConversationId, delete: DeleteForMe) -> Command {
    command::of(app, conversation.as_str(), Op::DeleteForMe(delete))
}

impl Operation for DeleteForMe {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        check_actor(self.actor.as_ref()).map(drop)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        // An admin token has no row of its own to write to.
        let actor = Actor { admin: false, ..self.actor.clone().ok_or(Reason::Malformed)? };
        let (entity, head) = load(txn)?;
        let view = view(txn, &entity, &actor, &head)?;
        let key = entity.participant(command::text(&actor.user));
        let row = state::read::<ParticipantRow>(txn.rows, &key)?.filter(|row| crate::access::role(row).is_some());
        let mut own = row.ok_or(Reason::NotAParticipant)?.own.clone().unwrap_or_default();
        if own.deleted.contains(&self.seq) {
            return Ok(Outcome::Done);
        }
        if !view.sees(Seq(self.seq)) {
            return Err(Reason::UnknownEvent.into());
        }
        own.deleted.retain(|&seq| seq >= head.first_seq);
        if own.deleted.len() >= MAX_DELETED {
            return Err(Reason::TooManyDeleted.into());
        }
        let at = own.deleted.partition_point(|&seq| seq < self.seq);
        own.deleted.insert(at, self.seq);
        state::change::<ParticipantRow>(txn.rows, &key)?.own = Some(own);
        Ok(Outcome::Done)
    }
}
