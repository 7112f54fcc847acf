//! Replaces an app's integrations, if nobody has changed them since they were read.

use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel},
    internal::{AppRow, Command, Integrations, PutIntegrations, command::Op},
    reason::Reason,
    v1::Refusal,
};

use super::{app_key, integrations_key};
use crate::{
    apply::Txn,
    bot::registry,
    command,
    effect::Outcome,
    integrations::{
        push::providers,
        webhook::{kafka, settings},
    },
    operation::{Operation, Scope, Stop, id},
    rows::Rows,
    rules::{LEVEL_5, LEVEL_6, Rules},
    state,
};

/// Every node keeps the integrations of every app in memory.
const MAX_BYTES: usize = 96 * 1024;

/// Stores `integrations`, whose version must be one above the stored one (WRONG_VERSION).
pub fn put_integrations(app: &AppId, integrations: Integrations) -> Command {
    of(app, integrations, false)
}

/// Stores the integrations of a backup, unless the app has some.
pub fn restore_integrations(app: &AppId, integrations: Integrations) -> Command {
    of(app, integrations, true)
}

fn of(app: &AppId, integrations: Integrations, restored: bool) -> Command {
    let (app, integrations) = (command::bytes(app.as_str()), Some(Box::new(integrations)));
    command::of_meta(Op::PutIntegrations(PutIntegrations { app, integrations, restored }))
}

impl Operation for PutIntegrations {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_5;

    fn since(&self) -> ApplyLevel {
        let Some(all) = self.integrations.as_deref() else { return Self::SINCE };
        if providers::needs_level_6(all) || all.kafka.as_ref().is_some_and(kafka::needs_level_6) {
            LEVEL_6
        } else {
            all.webhooks.iter().filter_map(|it| it.settings.as_ref()).map(settings::since).max().unwrap_or(Self::SINCE)
        }
    }

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        id(AppId::check(&self.app))?;
        let Some(all) = self.integrations.as_deref() else { return Ok(()) };
        registry::check(all)?;
        // Bots have a limit of their own, so that their webhooks cannot use up the space of the admin's settings.
        let bytes = all.encoded_len().saturating_sub(registry::bytes(all));
        Reason::Malformed.at_most("integrations", bytes, MAX_BYTES, "bytes")
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (app, new) = (command::text(&self.app), self.integrations.as_deref().cloned().unwrap_or_default());
        if !self.restored && state::read::<AppRow>(txn.rows, &app_key(app))?.is_none() {
            return Err(Reason::WrongApp.into());
        }
        let key = integrations_key(app);
        let old = state::read::<Integrations>(txn.rows, &key)?;
        // A repeat finds its own result.
        if old.is_some_and(|old| self.restored || *old == new) {
            return Ok(Outcome::Done);
        }
        if !self.restored && old.map_or(0, |old| old.version).checked_add(1) != Some(new.version) {
            return Err(Reason::WrongVersion.into());
        }
        txn.rows.put(key, new.into());
        Ok(Outcome::Done)
    }
}
