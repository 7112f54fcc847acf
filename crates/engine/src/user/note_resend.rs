//! Marks a conversation in a user's list as having news about resends. The user's devices follow the list's changes, so they
//! find it at once, or when they next connect.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Command, NoteResend, UserConversationRow, UserRow, command::Op},
    reason::Reason,
};

use super::{conversation_key, user_key};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// Changes nothing unless the user is or was a participant.
pub fn note_resend(app: &AppId, user: &UserId, conversation: &ConversationId) -> Command {
    let conversation = command::bytes(conversation.as_str());
    command::of(app, user.as_str(), Op::NoteResend(NoteResend { conversation }))
}

impl Operation for NoteResend {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_6;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation)).map(drop)
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(conversation_key(user, command::text(&self.conversation)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), conversation_key(&entity, command::text(&self.conversation)));
        let user = state::read::<UserRow>(txn.rows, &user_key)?.cloned();
        let listed = state::read::<UserConversationRow>(txn.rows, &key)?.cloned();
        if let Some((mut user, listed)) = user.zip(listed) {
            let user_seq = super::change_list(txn, &mut user).0;
            txn.rows.put(key, UserConversationRow { user_seq, resend_seq: user_seq, ..listed }.into());
            txn.rows.put(user_key, user.into());
        }
        Ok(Outcome::Done)
    }
}
