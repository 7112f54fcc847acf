//! Sets the cluster id, once.

use stentor_proto::{
    internal::{ClusterRow, Command, PutCluster, command::Op},
    reason::Reason,
};

use super::{cluster_key, is_text};
use crate::{
    apply::Txn,
    command::{self, bytes},
    effect::Outcome,
    operation::{Operation, Scope, Stop},
    rows::Rows,
    state,
};

/// Names the cluster, once.
pub fn put_cluster(cluster_id: &str, shards: u32) -> Command {
    command::of_meta(Op::PutCluster(PutCluster { cluster_id: bytes(cluster_id), shards }))
}

impl Operation for PutCluster {
    const SCOPE: Scope = Scope::Meta;

    /// Names the cluster; the same name again changes nothing, another one is refused.
    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let rules = txn.rules();
        if self.cluster_id.is_empty() || self.cluster_id.len() > rules.meta_text_bytes || !is_text(&self.cluster_id) {
            return Err(Reason::BadId.into());
        }
        if self.shards == 0 || self.shards > rules.shards {
            return Err(Reason::Malformed.into());
        }
        let key = cluster_key();
        if let Some(row) = state::read::<ClusterRow>(txn.rows, &key)? {
            let same = row.cluster_id == self.cluster_id && row.shards == self.shards;
            return if same { Ok(Outcome::Done) } else { Err(Reason::AlreadyExists.into()) };
        }
        let row = ClusterRow { cluster_id: state::own(&self.cluster_id), shards: self.shards, ..ClusterRow::default() };
        txn.rows.put(key, row.into());
        Ok(Outcome::Done)
    }
}
