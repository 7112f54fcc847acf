//! Message requests in their recipient's list. Declining one changes only that list, so the sender cannot tell.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, UserId},
    internal::{Command, DeclineRequest, UserConversationRow, UserRow, ViewRow, command::Op},
    reason::Reason,
    v1::Relation,
};

use super::{conversation_key, user_key};
use crate::{
    apply::Txn,
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Declines a message request.
pub fn decline_request(app: &AppId, user: &UserId, conversation: &ConversationId) -> Command {
    command::of(app, user.as_str(), Op::DeclineRequest(DeclineRequest { conversation: bytes(conversation.as_str()) }))
}

/// Whether a conversation belongs in the list of message requests, or with `false` in the normal list. A declined request
/// is in neither.
pub fn is_listed_as_request(view: Option<&ViewRow>, wanted: bool) -> bool {
    view.filter(|view| view.request).map_or(!wanted, |view| wanted && !view.declined)
}

/// The view of a conversation that is a pending request, or is none.
pub(super) fn with_request(mut view: Option<ViewRow>, request: bool) -> Option<ViewRow> {
    if request || view.is_some() {
        let view = view.get_or_insert_default();
        (view.request, view.declined) = (request, request && view.declined);
    }
    view
}

/// Declines a list entry if it is an unanswered request. Returns whether it has changed `user`.
pub(super) fn decline<R: Rows>(
    txn: &mut Txn<'_, R>,
    user: &mut UserRow,
    key: RowKey,
    mut row: UserConversationRow,
) -> bool {
    let Some(view) = row.view.as_mut().filter(|view| view.request && !view.declined) else { return false };
    view.declined = true;
    row.user_seq = super::change_list(txn, user).0;
    txn.rows.put(key, row.into());
    true
}

impl Operation for DeclineRequest {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation)).map(drop)
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(conversation_key(user, command::text(&self.conversation)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), conversation_key(&entity, command::text(&self.conversation)));
        let mut user = state::read::<UserRow>(txn.rows, &user_key)?.cloned().unwrap_or_default();
        let row = state::read::<UserConversationRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        if !row.view.as_ref().is_some_and(|view| view.request) {
            return Err(Reason::UnknownRequest.into());
        }
        txn.begin_user_feed(&entity)?;
        if decline(txn, &mut user, key, row) {
            txn.record_user(&self.conversation, Relation::Unspecified, (0, 0));
            txn.rows.put(user_key, user.into());
        }
        Ok(Outcome::Done)
    }
}
