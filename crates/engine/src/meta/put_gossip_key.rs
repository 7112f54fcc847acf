//! Rotates the gossip key. The previous key is kept, since nodes use it until they learn the new one.

use bytes::Bytes;
use stentor_proto::{
    ids::ApplyLevel,
    internal::{ClusterRow, Command, PutGossipKey, command::Op},
    reason::Reason,
};

use super::cluster_key;
use crate::{
    apply::Txn,
    command,
    effect::Outcome,
    operation::{Operation, Scope, Stop},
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
    const SINCE: ApplyLevel = LEVEL_4;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let rules = txn.rules();
        if self.key.len() != rules.gossip_key_bytes {
            return Err(Reason::Malformed.into());
        }
        let cluster = state::read::<ClusterRow>(txn.rows, &cluster_key())?.ok_or(Reason::Unavailable)?;
        let newest = cluster.gossip_keys.first().cloned().unwrap_or_default();
        if newest == self.key {
            return Ok(Outcome::Done);
        }
        if newest != self.after {
            return Err(Reason::WrongVersion.into());
        }
        let keys = &mut state::change::<ClusterRow>(txn.rows, &cluster_key())?.gossip_keys;
        keys.insert(0, state::own(&self.key));
        keys.truncate(rules.gossip_keys);
        Ok(Outcome::Done)
    }
}
