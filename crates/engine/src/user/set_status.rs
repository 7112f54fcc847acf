//! Sets a user's presence status and privacy settings.

use stentor_proto::{
    ids::{AppId, ApplyLevel, UserId},
    internal::{Command, SetStatus, UserRow, UserStatus, command::Op},
    reason::Reason,
    v1::PresenceState,
};

use super::user_key;
use crate::{
    apply::{ApplyError, Context, Txn},
    command,
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope},
    rows::Rows,
    rules::{LEVEL_4, LEVEL_5, Rules},
    state,
};

/// Sets a user's status.
pub fn set_status(app: &AppId, user: &UserId, status: SetStatus) -> Command {
    command::of(app, user.as_str(), Op::SetStatus(status))
}

/// The version of a changed status. Since level 5 it follows the clock: nodes still remember the status of an erased user,
/// and that of the next user of the id must be newer.
pub(super) fn next_version(ctx: &Context, before: u64) -> u64 {
    before.saturating_add(1).max(if ctx.level >= LEVEL_5 { ctx.stamp.0 } else { 0 })
}

impl Operation for SetStatus {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, rules: &Rules) -> Result<(), Reason> {
        let is_text = std::str::from_utf8(&self.text).is_ok();
        let is_state = PresenceState::try_from(self.state).is_ok();
        if is_text && is_state && self.text.len() <= rules.status_bytes { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn prefetch(&self, user: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(user_key(user));
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let entity = Entity::user(txn.app(), txn.target());
        let key = user_key(&entity);
        let user = state::read::<UserRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        let before = user.status.clone().unwrap_or_default();
        let status = Box::new(UserStatus {
            state: self.state,
            text: command::text(&self.text).to_owned(),
            until_ms: self.until_ms,
            hidden: self.hidden.unwrap_or(before.hidden),
            last_seen_hidden: self.last_seen_hidden.unwrap_or(before.last_seen_hidden),
            version: next_version(txn.ctx, before.version),
            blocks: before.blocks,
        });
        if !before.text.is_empty() && before.text != status.text {
            txn.rows.scrub_replaced(&entity);
        }
        txn.rows.put(key, UserRow { status: Some(status.clone()), ..user }.into());
        Ok(Outcome::StatusSet(status))
    }
}
