//! Removes a conversation that the user left long ago from their list, with its cursors. A recently left one is kept,
//! because a delayed outbox item would add it again.

use std::collections::BTreeSet;

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, DeviceId, UserId},
    internal::{Command, CursorRow, ForgetConversation, UserConversationRow, UserRow, command::Op},
    reason::Reason,
};

use super::{conversation_key, read_key, user_key};
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Forgets a conversation that the user has left. `apply` cannot look for the devices that have a cursor in it.
pub fn forget_conversation(app: &AppId, user: &UserId, conversation: &ConversationId, devices: &[DeviceId]) -> Command {
    command::of(app, user.as_str(), Op::ForgetConversation(of(conversation, devices, false)))
}

/// Removes only the cursors in a conversation that the user has left, however recently.
pub fn forget_cursors(app: &AppId, user: &UserId, conversation: &ConversationId, devices: &[DeviceId]) -> Command {
    command::of(app, user.as_str(), Op::ForgetConversation(of(conversation, devices, true)))
}

fn of(conversation: &ConversationId, devices: &[DeviceId], cursors_only: bool) -> ForgetConversation {
    let device = devices.iter().map(|device| bytes(device.as_str())).collect();
    ForgetConversation { conversation: bytes(conversation.as_str()), device, cursors_only }
}

impl Operation for ForgetConversation {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        if self.cursors_only { LEVEL_5 } else { Self::SINCE }
    }

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation))?;
        if self.device.len() > rules.devices as usize {
            return Err(Reason::Malformed);
        }
        self.device.iter().try_for_each(|device| id(DeviceId::check(device)).map(drop))
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(conversation_key(user, command::text(&self.conversation)));
        cursor_keys(user, self).for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), conversation_key(&entity, command::text(&self.conversation)));
        let has_row = state::read::<UserRow>(txn.rows, &user_key)?.is_some();
        let long_ago = txn.ctx.stamp.0.saturating_sub(txn.rules().left_kept_ms);
        let row = state::read::<UserConversationRow>(txn.rows, &key)?;
        if !row.is_some_and(|row| row.removed && (self.cursors_only || row.left_ms <= long_ago)) {
            // He is back, or it is gone already.
            return Ok(Outcome::Done);
        }
        let mut cursors = BTreeSet::new();
        for key in cursor_keys(&entity, self) {
            if state::read::<CursorRow>(txn.rows, &key)?.is_some() {
                cursors.insert(key);
            }
        }
        if !self.cursors_only {
            txn.rows.remove(&key);
        }
        cursors.iter().for_each(|key| txn.rows.remove(key));
        if has_row {
            let user = state::change::<UserRow>(txn.rows, &user_key)?;
            user.cursors = user.cursors.saturating_sub(cursors.len() as u32);
        }
        Ok(Outcome::Done)
    }
}

/// The cursors that go with it.
fn cursor_keys<'f>(user: &'f Entity, forget: &'f ForgetConversation) -> impl Iterator<Item = RowKey> + 'f {
    let conversation = command::text(&forget.conversation);
    let delivered = forget.device.iter().map(move |device| user.delivered(command::text(device), conversation));
    delivered.chain([read_key(user, conversation)])
}
