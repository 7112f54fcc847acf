//! Expires audit records and resolved reports. It reads the local replica, so a shard with nothing to expire stays parked.

use std::sync::Arc;

use stentor_engine::ledger::{self, AT_ONCE, CLUSTER_APP, DEFAULT_RETENTION_MS, Ledger, upkeep};
use stentor_proto::ids::{AppId, Slot};

use crate::{
    node::{Node, router},
    query::reader::NotRead,
    replica::shard::HostedShard,
};

/// Visits the ledgers once. `led` returns a slot's shard if this broker leads it.
pub(super) async fn expire(node: &Node, led: impl Fn(Slot) -> Option<Arc<HostedShard>>) {
    let Some(view) = node.meta.view() else { return };
    let mut ledgers = vec![(CLUSTER_APP, Ledger::Cluster, DEFAULT_RETENTION_MS)];
    for (app, settings) in view.keys.all_integrations() {
        let retention_ms = ledger::retention_ms(settings);
        ledgers.extend(Ledger::OF_APP.map(|ledger| (app, ledger, retention_ms)));
    }
    for (app, ledger, retention_ms) in ledgers {
        let (Some(hosted), Ok(app)) = (led(Slot::of(app, ledger.id())), AppId::new(app)) else { continue };
        if let Err(why) =
            expire_one(node, &hosted, (&app, ledger), node.time().reached_ms.saturating_sub(retention_ms)).await
        {
            tracing::warn!(event = "expiry_failed", shard = %hosted.shard, ?why, "old records stay until the next round");
        }
    }
}

async fn expire_one(
    node: &Node,
    hosted: &HostedShard,
    (app, ledger): (&AppId, Ledger),
    cutoff_ms: u64,
) -> Result<(), NotRead> {
    let entity = ledger.entity(app.as_str());
    let prefix = entity.key(ledger.kind(), &[]);
    let mut after = ledger::entry_key(&entity, ledger.kind(), ledger::first_id(cutoff_ms));
    while hosted.ready() && !node.meta.is_paused(app.as_str().as_bytes()) {
        let mut rows = hosted.reader.scan(prefix.as_bytes(), Some(&after), AT_ONCE).await?;
        let expired = rows.iter().filter(|(_, row)| upkeep::is_expired(row, cutoff_ms));
        let ids: Vec<u64> = expired.filter_map(|(_, row)| upkeep::id_of(row)).collect();
        if !ids.is_empty() && hosted.has(app.as_str(), ledger.id()) {
            router::commit(node, hosted.shard, &upkeep::expire(app, ledger, ids)).await?;
        }
        let Some((last, _)) = rows.pop() else { break };
        after = last;
    }
    Ok(())
}
