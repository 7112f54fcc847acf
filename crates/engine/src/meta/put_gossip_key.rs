//! Rotates the gossip key. The previous key is kept, since nodes use it until they learn the new one.

use bytes::Bytes;
use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, PutGossipKey, command::Op},
    reason::Reason,
};

use super::cluster_key;
use crate::{
    apply::{ApplyError, Txn},
    command,
    effect::Outcome,
    operation::{Operation, Scope},
    rows::Rows,
    rules::LEVEL_4,
    state,
};

/// Puts `key` in the place of `after`, which is the newest one; empty: there is none yet.
pub fn put_gossip_key(key: Bytes, after: Bytes) -> Command {
    command::of_meta(Op::PutGossipKey(PutGossipKey { key, after }))
}

impl Operation for PutGossipKey {
    const SCOPE: Scope = Scope::Meta;
    type Outcomes = Outcome;

    fn since(&self) -> ApplyLevel {
        LEVEL_4
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let rules = txn.rules();
        if self.key.len() != rules.gossip_key_bytes {
            return Ok(Outcome::refused(Reason::Malformed));
        }
        let Some(cluster) = state::read::<ClusterRow>(txn.rows, &cluster_key())? else {
            return Ok(Outcome::refused(Reason::Unavailable));
        };
        let newest = cluster.gossip_keys.first().cloned().unwrap_or_default();
        if newest == self.key {
            return Ok(Outcome::Done);
        }
        if newest != self.after {
            return Ok(Outcome::refused(Reason::WrongVersion));
        }
        let keys = &mut state::change::<ClusterRow>(txn.rows, &cluster_key())?.gossip_keys;
        keys.insert(0, state::own(&self.key));
        keys.truncate(rules.gossip_keys);
        Ok(Outcome::Done)
    }
}
