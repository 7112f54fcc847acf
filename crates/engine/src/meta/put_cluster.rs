//! Sets the cluster id, once.

use stentor_proto::{
    internal::{ClusterRow, Command, PutCluster, command::Op},
    reason::Reason,
};

use super::{cluster_key, is_text};
use crate::{
    apply::{ApplyError, Txn},
    command::{self, bytes},
    effect::Outcome,
    operation::{Operation, Scope},
    rows::Rows,
    state,
};

/// Names the cluster, once.
pub fn put_cluster(cluster_id: &str, shards: u32) -> Command {
    command::of_meta(Op::PutCluster(PutCluster { cluster_id: bytes(cluster_id), shards }))
}

impl Operation for PutCluster {
    const SCOPE: Scope = Scope::Meta;
    type Outcomes = Outcome;

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        apply(txn, self)
    }
}

/// Names the cluster; the same name again changes nothing, another one is refused.
fn apply<R: Rows>(txn: &mut Txn<'_, R>, put: &PutCluster) -> Result<Outcome, ApplyError> {
    let rules = txn.rules();
    if put.cluster_id.is_empty() || put.cluster_id.len() > rules.meta_text_bytes || !is_text(&put.cluster_id) {
        return Ok(Outcome::refused(Reason::BadId));
    }
    if put.shards == 0 || put.shards > rules.shards {
        return Ok(Outcome::refused(Reason::Malformed));
    }
    let key = cluster_key();
    if let Some(row) = state::read::<ClusterRow>(txn.rows, &key)? {
        let same = row.cluster_id == put.cluster_id && row.shards == put.shards;
        return Ok(if same { Outcome::Done } else { Outcome::refused(Reason::AlreadyExists) });
    }
    let row = ClusterRow { cluster_id: state::own(&put.cluster_id), shards: put.shards, ..ClusterRow::default() };
    txn.rows.put(key, row.into());
    Ok(Outcome::Done)
}
