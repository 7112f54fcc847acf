//! The last step of an app's removal: removes its keys, retention and configuration. Revocations stay until they expire.

use stentor_proto::{
    ids::{AppId, ApplyLevel},
    internal::{Command, RemoveApp, command::Op},
    reason::Reason,
};

use super::{app_config_key, app_key, retention_key};
use crate::{
    apply::{APP_REMOVAL, ApplyError, Txn},
    command,
    effect::Outcome,
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::Rules,
};

/// Removes an app's keys, retention and configuration.
pub fn remove_app(app: &AppId) -> Command {
    command::of_meta(Op::RemoveApp(RemoveApp { app: command::bytes(app.as_str()) }))
}

impl Operation for RemoveApp {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = APP_REMOVAL;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Reason> {
        id(AppId::check(&self.app)).map(drop)
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let app = command::text(&self.app);
        txn.rows.remove(&app_key(app));
        txn.rows.remove(&retention_key(app));
        txn.rows.remove(&app_config_key(app));
        Ok(Outcome::Done)
    }
}
