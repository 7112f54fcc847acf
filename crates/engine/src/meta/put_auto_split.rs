//! Changes the settings of automatic splits in the cluster's row.

use stentor_proto::{
    ids::ApplyLevel,
    internal::{AutoSplitState, ClusterRow, Command, PutAutoSplit, command::Op},
    reason::Reason,
    v1::SetAutoSplitRequest,
};

use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    meta::cluster_key,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    state,
};

/// The state of a cluster that so many brokers have created.
pub(crate) fn of_new_cluster(founders: u32) -> AutoSplitState {
    AutoSplitState { chosen: Some(SetAutoSplitRequest { enabled: Some(true), ..Default::default() }), founders }
}

/// Changes the settings that are set in the request.
pub fn put_auto_split(change: SetAutoSplitRequest) -> Command {
    command::of_meta(Op::PutAutoSplit(PutAutoSplit { change: Some(change) }))
}

impl Operation for PutAutoSplit {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = crate::split::SINCE;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let stored = state::change::<ClusterRow>(txn.rows, &cluster_key())?.auto_split.get_or_insert_default();
        let (old, new) = (stored.chosen.unwrap_or_default(), self.change.unwrap_or_default());
        stored.chosen = Some(SetAutoSplitRequest {
            enabled: new.enabled.or(old.enabled),
            max_bytes: new.max_bytes.or(old.max_bytes),
            max_writes_per_s: new.max_writes_per_s.or(old.max_writes_per_s),
            shards_per_broker: new.shards_per_broker.or(old.shards_per_broker),
            delay_ms: new.delay_ms.or(old.delay_ms),
        });
        Ok(Outcome::Done)
    }
}
