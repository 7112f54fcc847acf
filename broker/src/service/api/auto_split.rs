//! Reads and changes the settings of automatic splits. Both run on the leader of the meta shard.

use stentor_control::auto_split::{Settings, check_change};
use stentor_engine::{command::put_auto_split, meta::cluster_key, rows::Row};
use stentor_proto::{
    reason::Reason,
    v1::{AutoSplit, Refusal, SetAutoSplitRequest},
};

use super::{Api, meta};
use crate::{cluster::placement::split_planner, node::Node};

/// The stored settings, by a linearizable read.
pub(super) async fn get(node: &Node) -> Result<AutoSplit, Refusal> {
    let (Some(Row::Cluster(row)), Some(view)) = (meta::read(node, cluster_key()).await?, node.meta.view()) else {
        return Err(Reason::Unavailable.refusal());
    };
    let Settings { enabled, max_bytes, max_writes_per_s, shards_per_broker, delay_ms, .. } =
        Settings::from(row.auto_split.unwrap_or_default());
    let waits_for = split_planner::check_cluster(&view).err().map(|refusal| refusal.message).unwrap_or_default();
    Ok(AutoSplit { enabled, max_bytes, max_writes_per_s, shards_per_broker, delay_ms, waits_for })
}

/// Changes those that are set, and returns the result.
pub(super) async fn set(api: &Api, change: SetAutoSplitRequest) -> Result<AutoSplit, Refusal> {
    check_change(&change)?;
    meta::write(&api.node, put_auto_split(change)).await?;
    get(&api.node).await
}
