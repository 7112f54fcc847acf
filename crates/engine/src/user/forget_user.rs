//! The last step of a user's erasure: removes the user's own rows.

use stentor_proto::{
    ids::{AppId, ApplyLevel, UserId},
    internal::{Command, ForgetUser, RowName, command::Op},
    reason::Reason,
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::deletion::forget::AT_ONCE,
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    kinds::Erasure,
    operation::{Operation, Scope},
    rows::Rows,
    rules::{LEVEL_4, Rules},
};

/// Removes these rows of a user.
pub fn forget_user(app: &AppId, user: &UserId, rows: Vec<RowName>) -> Command {
    command::of(app, user.as_str(), Op::ForgetUser(ForgetUser { rows }))
}

impl Operation for ForgetUser {
    const SCOPE: Scope = Scope::User;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        let is_his = |row: &RowName| (Kind::User as u32..Kind::Cluster as u32).contains(&row.kind);
        if self.rows.len() <= AT_ONCE && self.rows.iter().all(is_his) { Ok(()) } else { Err(Reason::Malformed) }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let user = Entity::user(txn.app(), txn.target());
        let is_owned = |key: &RowKey| key.kind().is_some_and(|kind| kind.policy().erasure == Erasure::Owned);
        self.rows.iter().filter_map(|row| user.named(row)).filter(is_owned).for_each(|key| txn.rows.remove(&key));
        txn.rows.scrub(&user);
        Ok(Outcome::Done)
    }
}
