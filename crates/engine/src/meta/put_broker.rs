//! Adds a broker, or replaces its lost directory with a newer incarnation.

use stentor_proto::{
    ids::{BrokerId, Incarnation, ReplicaId},
    internal::{BrokerRow, BrokerState, ClusterRow, Command, PlacementRow, PutBroker, command::Op},
    reason::Reason,
};

use super::{broker_key, cluster_key, is_text, numbers, placement_key, replace};
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rescue,
    rows::Rows,
    state,
};

/// Adds a broker or replaces its addresses.
pub fn put_broker(broker: PutBroker) -> Command {
    command::of_meta(Op::PutBroker(broker))
}

impl Operation for PutBroker {
    const SCOPE: Scope = Scope::Meta;

    /// Adds a broker or replaces its addresses. Its incarnation never goes back, and after the first one it is one that was
    /// given. A higher one takes the places of the one before in every shard that has committed; one that never has keeps
    /// its first members, since another set of them could begin it a second time.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let rules = txn.rules();
        let text = |b: &[u8]| !b.is_empty() && b.len() <= rules.meta_text_bytes && is_text(b);
        if self.broker == 0
            || self.incarnation == 0
            || ![&self.name, &self.peer, &self.api].into_iter().all(|b| text(b))
        {
            return Err(Reason::Malformed.into());
        }
        let key = broker_key(self.broker);
        let before = state::read::<BrokerRow>(txn.rows, &key)?.cloned();
        let rescues = state::read::<ClusterRow>(txn.rows, &cluster_key())?.map_or(0, |cluster| cluster.rescues);
        if before.is_none() && rescue::unknown_fence(rescues, txn.ctx.level).is_some() {
            return Err(Reason::WrongVersion.into());
        }
        let (last, given) = before.as_ref().map_or((0, self.incarnation), numbers);
        if self.incarnation < last || self.incarnation > given {
            return Err(Reason::WrongVersion.into());
        }
        if before.as_ref().is_some_and(|before| before.broker.as_ref() == Some(self)) {
            return Ok(Outcome::Done);
        }
        // Everything is read before anything is written.
        let placement = state::read::<PlacementRow>(txn.rows, &placement_key())?.cloned();
        let broker = PutBroker {
            name: state::own(&self.name),
            peer: state::own(&self.peer),
            api: state::own(&self.api),
            ..self.clone()
        };
        let before = before.unwrap_or_default();
        let mut state = before.state;
        if state == BrokerState::Removed as i32 && self.incarnation > last {
            // With another directory it is welcome again.
            state = BrokerState::Unspecified as i32;
        }
        txn.rows.put(key, BrokerRow { broker: Some(broker), given, state, ..before }.into());
        if let Some(mut placement) = placement.filter(|_| last != 0 && self.incarnation > last) {
            let successor = ReplicaId { broker: BrokerId(self.broker), incarnation: Incarnation(self.incarnation) };
            for placed in placement.shards.iter_mut().filter(|placed| placed.initialized) {
                replace(placed, successor);
            }
            placement.version += 1;
            txn.rows.put(placement_key(), placement.into());
        }
        Ok(Outcome::Done)
    }
}
