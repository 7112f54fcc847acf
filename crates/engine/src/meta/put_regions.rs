//! Sets the roles of the regions. The planner and the leaders follow them.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, PutRegions, command::Op},
    reason::Reason,
    v1::{Refusal, SetRegionsRequest},
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    meta::regions::{self, MAX_LEADER_REGIONS},
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::Rules,
    state,
};

/// Changes the roles that are set in the request.
pub fn put_regions(change: SetRegionsRequest) -> Command {
    command::of_meta(Op::PutRegions(PutRegions { change: Some(change) }))
}

impl Operation for PutRegions {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = regions::SINCE;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        let change = self.change.as_ref().ok_or(Reason::Malformed)?;
        let leaders = change.leaders.as_ref().map_or(&[][..], |list| &list.regions);
        Reason::Malformed.at_most("leaders", leaders.len(), MAX_LEADER_REGIONS, "regions")?;
        let mut names = leaders.iter().chain(change.standby.iter().filter(|name| !name.is_empty()));
        names.try_for_each(|name| regions::check_name(name).map_err(|why| Reason::Malformed.with(why)))
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let SetRegionsRequest { leaders, standby } = self.change.clone().unwrap_or_default();
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let regions = state::change::<ClusterRow>(txn.rows, &cluster_key())?.regions.get_or_insert_default();
        if let Some(leaders) = leaders {
            regions.leaders = leaders.regions;
        }
        if let Some(standby) = standby {
            regions.standby = standby;
        }
        Ok(Outcome::Done)
    }
}
