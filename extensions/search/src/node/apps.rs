//! Keeps the apps of the index equal to the cluster's. A check visits the apps that have changed or are being built, and a
//! fixed number of others.

use std::{ops::Bound, sync::Arc};

use stentor_api::Cluster;
use stentor_proto::ids::AppId;
use stentor_transport::token::Keys;

use super::{SearchNode, is_on};
use crate::{Change, Epoch, Index, IndexError};

/// Unchanged apps per check. With OpenSearch, another node may have begun a new build of one.
const ROTATED: usize = 8;
/// After a removal, this many checks look for removed apps in the index, since their indexers can write late.
const SWEEPS_AFTER_REMOVAL: u64 = 20;
/// Otherwise one in this many does.
const SWEEP_EVERY: u64 = 120;

/// What the last check has seen.
#[derive(Default)]
pub(super) struct Apps {
    keys: Arc<Keys>,
    /// The index's epoch and the cluster's instance.
    identity: Option<(Epoch, u64)>,
    last_rotated: Option<AppId>,
    checks: u64,
    sweep_until: u64,
}

fn is_indexed(keys: &Keys, app: &AppId) -> bool {
    keys.has_app(app) && is_on(&keys.integrations(app))
}

impl Apps {
    /// Removes the apps that are gone or have switched search off, and notes how far the others are built.
    pub(super) async fn follow(
        &mut self,
        node: &SearchNode,
        index: &Index,
        cluster: &dyn Cluster,
    ) -> Result<(), IndexError> {
        let epoch = index.epoch().await?;
        self.select(node, cluster, epoch);
        if self.checks < self.sweep_until || self.checks.is_multiple_of(SWEEP_EVERY) {
            sweep(node, index, cluster, epoch).await?;
        }
        self.checks += 1;
        let apps: Vec<AppId> = node.unchecked.lock().iter().cloned().collect();
        if let Some(app) = apps.first().filter(|_| index.is_embedded()) {
            // It fails while commits do, as on a full disk.
            index.write(epoch, app, Vec::new()).await?;
        }
        let mut building = 0;
        for app in apps {
            node.unchecked.lock().remove(&app);
            if is_indexed(&self.keys, &app) {
                let missing = node.check_build(index, cluster, &app).await;
                building += missing.inspect_err(|_| _ = node.unchecked.lock().insert(app.clone()))?;
            }
        }
        node.metrics.building_shards.set(building as i64);
        Ok(())
    }

    /// Adds the apps of this check to `node.unchecked`.
    fn select(&mut self, node: &SearchNode, cluster: &dyn Cluster, epoch: Epoch) {
        let (old, identity) = (std::mem::replace(&mut self.keys, cluster.keys()), (epoch, cluster.instance()));
        let is_replaced = self.identity.replace(identity) != Some(identity);
        let mut apps = if is_replaced { self.keys.apps() } else { self.keys.changed_apps(&old) };
        if is_replaced || apps.iter().any(|app| !is_indexed(&self.keys, app)) {
            self.sweep_until = self.checks + SWEEPS_AFTER_REMOVAL;
        }
        let after = self.last_rotated.take().map_or(Bound::Unbounded, Bound::Excluded);
        let known = node.apps.lock();
        let next = known.range((after, Bound::Unbounded)).chain(known.iter()).take(ROTATED);
        apps.extend(next.map(|(app, _)| app.clone()));
        drop(known);
        self.last_rotated = apps.last().cloned();
        node.unchecked.lock().extend(apps);
    }
}

async fn sweep(node: &SearchNode, index: &Index, cluster: &dyn Cluster, epoch: Epoch) -> Result<(), IndexError> {
    // In this order, so that a new app is not taken for a removed one.
    let (stored, keys) = (index.apps().await?, cluster.keys());
    node.apps.lock().retain(|app, known| is_indexed(&keys, app) || Arc::strong_count(known) > 1);
    for app in stored {
        if !is_indexed(&keys, &app) {
            let purge = Change::PurgeBy(node.purge_deadline_ms(cluster.host().wall_ms()));
            index.write(epoch, &app, vec![Change::RemoveApp, purge]).await?;
            node.unchecked.lock().insert(app);
        }
    }
    Ok(())
}
