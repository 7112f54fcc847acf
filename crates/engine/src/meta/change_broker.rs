//! Sets a broker's zone, region and state. A broker cannot be removed while the placement has replicas on it.

use bytes::Bytes;
use stentor_proto::{
    ids::{ApplyLevel, ReplicaId},
    internal::{BrokerRow, BrokerState, ChangeBroker, Command, PlacementRow, command::Op},
    reason::Reason,
};

use super::{broker_key, is_text, placement_key};
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    meta::regions,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    rules::LEVEL_4,
    state,
};

/// Notes in which zone a broker stands.
pub fn put_zone(broker: u32, zone: &str) -> Command {
    let zone = Some(Bytes::copy_from_slice(zone.as_bytes()));
    command::of_meta(Op::ChangeBroker(ChangeBroker { broker, zone, ..ChangeBroker::default() }))
}

/// Notes in which region a broker is.
pub fn put_region(broker: u32, region: &str) -> Command {
    command::of_meta(Op::ChangeBroker(ChangeBroker { broker, region: Some(region.into()), ..ChangeBroker::default() }))
}

/// Notes whether a broker gets replicas.
pub fn put_broker_state(broker: u32, state: BrokerState) -> Command {
    command::of_meta(Op::ChangeBroker(ChangeBroker { broker, state: Some(state as i32), ..ChangeBroker::default() }))
}

impl Operation for ChangeBroker {
    const SCOPE: Scope = Scope::Meta;
    const SINCE: ApplyLevel = LEVEL_4;

    fn since(&self) -> ApplyLevel {
        if self.region.is_some() { regions::SINCE } else { Self::SINCE }
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let rules = txn.rules();
        if self.zone.as_ref().is_some_and(|zone| zone.len() > rules.meta_text_bytes || !is_text(zone)) {
            return Err(Reason::Malformed.into());
        }
        if self.region.as_ref().is_some_and(|region| !region.is_empty() && regions::check_name(region).is_err()) {
            return Err(Reason::Malformed.into());
        }
        let state = self.state.map(BrokerState::try_from).transpose().map_err(|_| Reason::Malformed)?;
        let key = broker_key(self.broker);
        let known = state::read::<BrokerRow>(txn.rows, &key)?.is_some_and(|row| row.broker.is_some());
        if !known {
            return Err(Reason::UnknownBroker.into());
        }
        if state == Some(BrokerState::Removed) && has_replicas(txn, self.broker)? {
            return Err(Reason::TooFewBrokers.into());
        }
        let row = state::change::<BrokerRow>(txn.rows, &key)?;
        if let Some(zone) = &self.zone {
            row.zone = state::own(zone);
        }
        if let Some(region) = &self.region {
            row.region.clone_from(region);
        }
        if let Some(state) = state {
            row.state = state as i32;
        }
        Ok(Outcome::Done)
    }
}

fn has_replicas<R: Rows>(txn: &mut Txn<'_, R>, broker: u32) -> Result<bool, ApplyError> {
    let placement = state::read::<PlacementRow>(txn.rows, &placement_key())?;
    let of_broker = |id: &u64| ReplicaId::from_u64(*id).broker.0 == broker;
    let mut shards = placement.iter().flat_map(|row| &row.shards);
    Ok(shards.any(|shard| shard.replicas.iter().chain(&shard.standbys).any(of_broker)))
}
