//! Replaces sections of an app's configuration.

use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel},
    internal::{AppConfigRow, Command, PutAppConfig, command::Op},
    reason::Reason,
    v1::{AppConfig, Refusal},
};

use super::app_config_key;
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    operation::{Operation, Scope, id},
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Every gateway gets the configuration of every app with each placement.
const MAX_CONFIG_BYTES: usize = 16 * 1024;

/// Replaces the sections that are set in `config`.
pub fn put_app_config(app: &AppId, config: AppConfig) -> Command {
    let (app, config) = (command::bytes(app.as_str()), Some(Box::new(config)));
    command::of_meta(Op::PutAppConfig(PutAppConfig { app, config }))
}

impl Operation for PutAppConfig {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        id(AppId::check(&self.app))?;
        let bytes = self.config.as_ref().map_or(0, |config| config.encoded_len());
        Reason::Malformed.at_most("config", bytes, MAX_CONFIG_BYTES, "bytes")
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let key = app_config_key(command::text(&self.app));
        let old = state::read::<AppConfigRow>(txn.rows, &key)?.and_then(|row| row.config.clone()).unwrap_or_default();
        let new = self.config.as_deref().cloned().unwrap_or_default();
        let config = AppConfig {
            policy: new.policy.or(old.policy),
            tokens: new.tokens.or(old.tokens),
            limits: new.limits.or(old.limits),
        };
        txn.rows.put(key, AppConfigRow { config: Some(config) }.into());
        Ok(Outcome::Done)
    }
}
