//! Turns the cluster's safeguards on or off.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, PutSafeguards, command::Op},
    reason::Reason,
    v1::SetSafeguardsRequest,
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::LEVEL_5,
    state,
};

/// Changes the safeguards that are set in the request.
pub fn put_safeguards(SetSafeguardsRequest { isolate_apps, people_rates }: SetSafeguardsRequest) -> Command {
    command::of_meta(Op::PutSafeguards(PutSafeguards { isolate_apps, people_rates }))
}

impl Operation for PutSafeguards {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_5;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let safeguards = state::change::<ClusterRow>(txn.rows, &cluster_key())?.safeguards.get_or_insert_default();
        safeguards.isolate_apps = self.isolate_apps.unwrap_or(safeguards.isolate_apps);
        safeguards.people_rates = self.people_rates.unwrap_or(safeguards.people_rates);
        Ok(Outcome::Done)
    }
}
