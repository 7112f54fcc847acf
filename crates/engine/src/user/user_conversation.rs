//! Applies conversations' outbox items to a user's conversation list. Items can be repeated or reordered; an older one
//! never overrides a newer one.

use stentor_proto::{
    ids::{AppId, ApplyLevel, ConversationId, Seq, UserId},
    internal::{Command, UserConversation, UserConversationRow, UserLimitsRow, UserRow, command::Op},
    reason::Reason,
    v1::Relation,
};

use super::{adder, block, conversation_key, draft_key, limits_key, user_key};
use crate::{
    apply::Txn,
    command::{self, bytes},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Tells a user's shard of an outbox item.
pub fn user_conversation(
    app: &AppId,
    user: &UserId,
    conversation: &ConversationId,
    seq: Seq,
    removed: bool,
) -> Command {
    user_conversation_by(app, user, conversation, (seq, removed), adder::UNKNOWN)
}

/// The same for an item that says who added the user.
pub fn user_conversation_by(
    app: &AppId,
    user: &UserId,
    conversation: &ConversationId,
    (seq, removed): (Seq, bool),
    adder: u32,
) -> Command {
    let item =
        UserConversation { conversation: bytes(conversation.as_str()), seq: seq.0, removed, adder, request: false };
    command::of(app, user.as_str(), Op::UserConversation(item))
}

/// The same for a direct conversation that is a pending message request to the user.
pub fn user_message_request(
    app: &AppId,
    user: &UserId,
    conversation: &ConversationId,
    seq: Seq,
    adder: u32,
) -> Command {
    let conversation = bytes(conversation.as_str());
    let item = UserConversation { conversation, seq: seq.0, removed: false, adder, request: true };
    command::of(app, user.as_str(), Op::UserConversation(item))
}

impl Operation for UserConversation {
    const SCOPE: Scope = Scope::User;

    fn since(&self) -> ApplyLevel {
        if self.adder == adder::UNKNOWN && !self.request { Self::SINCE } else { LEVEL_5 }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(ConversationId::check(&self.conversation))?;
        if self.seq > 0 { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
        visit(conversation_key(user, command::text(&self.conversation)));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let entity = Entity::user(txn.app(), txn.target());
        let (user_key, key) = (user_key(&entity), conversation_key(&entity, command::text(&self.conversation)));
        let mut user = state::read::<UserRow>(txn.rows, &user_key)?.cloned().unwrap_or_default();
        let before = state::read::<UserConversationRow>(txn.rows, &key)?;
        if before.is_some_and(|before| self.seq <= before.seq) {
            return Ok(Outcome::Done);
        }
        let was_in = before.is_some_and(|before| !before.removed);
        let (view, resend_seq) = before.map_or((None, 0), |before| (before.view.clone(), before.resend_seq));
        let is_in = !self.removed;
        let beyond = user.conversations.checked_sub(txn.ctx.rules().conversations).filter(|_| is_in && !was_in);
        let limits = beyond.map(|beyond| overflow(txn, &entity, self.adder, beyond)).transpose()?;
        let conversations = (user.conversations + u32::from(is_in)).saturating_sub(u32::from(was_in));
        if txn.ctx.level < OWN_STREAM {
            let row = UserConversationRow { seq: self.seq, removed: self.removed, ..UserConversationRow::default() };
            txn.rows.put(key, row.into());
            if was_in != is_in {
                txn.rows.put(user_key, UserRow { conversations, ..user }.into());
            }
            return Ok(Outcome::Done);
        }
        if was_in {
            txn.begin_user_feed(&entity)?;
            txn.record_user(&self.conversation, Relation::Unspecified, (0, 0));
        }
        if is_in {
            block::begin(txn, &entity, &mut user, command::text(&self.conversation))?;
        }
        // From here on nothing is read. Also where he was in and is in: a removal and an addition may have lain between, and a
        // stream may have ended.
        let head = super::change_list(txn, &mut user);
        let left_ms = if txn.ctx.level >= LEVEL_4 && self.removed { txn.ctx.stamp.0 } else { 0 };
        if let Some(view) = view.as_ref().filter(|_| self.removed) {
            user.marked = user.marked.saturating_sub(u32::from(view.unread));
            txn.rows.remove(&draft_key(&entity, command::text(&self.conversation)));
            if view.draft {
                txn.rows.scrub_replaced(&entity);
            }
        }
        let (view, adder) = (super::decline_request::with_request(view, self.request).filter(|_| is_in), self.adder);
        if let Some(limits) = limits {
            txn.rows.put(limits_key(&entity), limits.into());
        }
        let joined_ms = if txn.ctx.level >= LEVEL_5 && is_in { txn.ctx.shown().0 } else { 0 };
        let (seq, removed, user_seq) = (self.seq, self.removed, head.0);
        let row = UserConversationRow { seq, removed, user_seq, left_ms, view, adder, joined_ms, resend_seq };
        txn.rows.put(key, row.into());
        txn.rows.put(user_key, UserRow { conversations, ..user }.into());
        Ok(Outcome::Done)
    }
}

/// The user's limits after a full list has taken one more conversation. Below level 5, no item has an adder.
fn overflow<R: Rows>(txn: &mut Txn<'_, R>, user: &Entity, adder: u32, beyond: u32) -> Result<UserLimitsRow, Stop> {
    if adder == adder::UNKNOWN {
        return Err(Reason::TooManyConversations.into());
    }
    let mut limits = state::read::<UserLimitsRow>(txn.rows, &limits_key(user))?.cloned().unwrap_or_default();
    adder::overflow(&mut limits, adder, beyond)?;
    Ok(limits)
}

/// The first level at which changes of the list have seqs of the user's own stream.
const OWN_STREAM: ApplyLevel = ApplyLevel(2);
