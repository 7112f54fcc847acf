//! Sets the age at which an app's events are removed.

use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{Command, PutRetention, RetentionRow, command::Op},
    reason::Reason,
    v1::Refusal,
};

use super::retention_key;
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::deletion::expire,
    effect::Outcome,
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_4, Rules},
};

/// Sets an app's retention; 0: events stay.
pub fn put_retention(app: &AppId, retention_ms: u64) -> Command {
    command::of_meta(Op::PutRetention(PutRetention { app: command::bytes(app.as_str()), retention_ms }))
}

impl Operation for PutRetention {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_4;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        id(AppId::check(&self.app))?;
        expire::check(Reason::BadTime, self.retention_ms)
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let key = retention_key(command::text(&self.app));
        match self.retention_ms {
            0 => txn.rows.remove(&key),
            retention_ms => txn.rows.put(key, RetentionRow { retention_ms }.into()),
        }
        Ok(Outcome::Done)
    }
}
