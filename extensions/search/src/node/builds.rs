//! Decides when an app's part of the index starts over.
//!
//! The index can only remove a whole app, and with OpenSearch several nodes write to it. So each removal is followed by a new
//! random build id, and a shard's scan of history counts only for the build in which it began. An indexer that learns of
//! another build scans again.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use crate::{Change, Epoch, Index, IndexError};
use stentor_api::Cluster;
use stentor_engine::health::NEWS;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{SearchBuild, SearchShard},
};
use tokio::{
    sync::{Mutex, watch},
    time::Instant,
};

use super::SearchNode;

const BUILD_KEY: &str = "build";
/// How long a node waits for the build that follows another node's removal. That node may have crashed.
const BUILD_TIMEOUT: Duration = Duration::from_secs(10);

/// The build of one app in one epoch of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) epoch: Epoch,
    pub(super) build: u64,
}

/// What this node knows of one app's part of the index.
#[derive(Default)]
pub(super) struct AppIndex {
    /// Held from reading the build until it is published. It holds the time since which the build is missing.
    deciding: Mutex<Option<Instant>>,
    pub(super) mark: watch::Sender<Option<Mark>>,
    /// All shards have been scanned for `mark`.
    pub(super) is_built: AtomicBool,
}

pub(super) fn shard_key(shard: ShardId) -> String {
    format!("shard/{}", shard.0)
}

/// A value that cannot be decoded counts as the default, which fits no cluster.
pub(super) async fn stored<T: Message + Default>(
    index: &Index,
    app: &AppId,
    key: &str,
) -> Result<Option<T>, IndexError> {
    Ok(index.state(app, key).await?.map(|bytes| T::decode(&bytes[..]).unwrap_or_default()))
}

fn generation_of(cluster: &dyn Cluster, app: &AppId) -> u64 {
    cluster.integrations(app).search.as_ref().map_or(0, |search| search.generation)
}

/// The shards that are scanned for a build of at least this generation, and all shards.
pub(super) async fn progress(
    index: &Index,
    cluster: &dyn Cluster,
    app: &AppId,
    generation: u64,
) -> Result<(usize, usize), IndexError> {
    let shards = cluster.slots().shard_slots();
    let build = stored::<SearchBuild>(index, app, BUILD_KEY).await?;
    let Some(build) = build.filter(|build| build.instance == cluster.instance() && build.generation >= generation)
    else {
        return Ok((0, shards.len()));
    };
    let mut built = 0;
    for (shard, slots) in &shards {
        let state = stored::<SearchShard>(index, app, &shard_key(*shard)).await?;
        // The placement may not list the child of a split yet.
        let state = state.filter(|state| state.end_slot >= u32::from(slots.end));
        built +=
            usize::from(state.is_some_and(|state| state.built && state.ranges.is_empty() && state.build == build.id));
    }
    Ok((built, shards.len()))
}

impl SearchNode {
    pub(super) fn app(&self, app: &AppId) -> Arc<AppIndex> {
        self.apps.lock().entry(app.clone()).or_default().clone()
    }

    /// The app's build. A new one begins if the stored one is missing, foreign or outdated, or if its id is `broken`.
    pub(super) async fn mark(
        &self,
        index: &Index,
        cluster: &dyn Cluster,
        app: &AppId,
        broken: Option<u64>,
    ) -> Result<Mark, IndexError> {
        let known = self.app(app);
        let mut missing_since = known.deciding.lock().await;
        let (epoch, instance, generation) = (index.epoch().await?, cluster.instance(), generation_of(cluster, app));
        let current = stored::<SearchBuild>(index, app, BUILD_KEY).await?;
        let previous = known.mark.borrow().filter(|mark| mark.epoch == epoch);
        // Another node is removing the app. A second removal would delete its new build, and both would restart each other.
        if let (None, Some(previous)) = (&current, previous)
            && !index.is_embedded()
            && missing_since.get_or_insert_with(Instant::now).elapsed() < BUILD_TIMEOUT
        {
            known.is_built.store(false, Ordering::Relaxed);
            self.check_soon(app);
            if Some(previous.build) == broken {
                return Err(IndexError::Unavailable("another node is removing the app".to_owned()));
            }
            return Ok(previous);
        }
        let decided = match current {
            None => Err("the index does not have the app"),
            Some(build) if build.instance != instance => Err("the index is that of another cluster"),
            Some(build) if build.generation < generation => Err("an admin has asked for it"),
            Some(build) if Some(build.id) == broken => Err("the index cannot continue from its position in the feed"),
            Some(build) => Ok(build.id),
        };
        let build = match decided {
            Ok(build) => build,
            Err(cause) => {
                let build = SearchBuild { id: cluster.host().random(), instance, generation };
                let state = Change::State { key: BUILD_KEY.to_owned(), value: Some(build.encode_to_vec()) };
                known.is_built.store(false, Ordering::Relaxed);
                let purge = Change::PurgeBy(self.purge_deadline_ms(cluster.host().wall_ms()));
                index.write(epoch, app, vec![Change::RemoveApp, purge, state]).await?;
                self.metrics.rebuilds.inc();
                tracing::info!(target: NEWS, event = "search_building", app = app.as_str(), cause, "indexing the app's history");
                build.id
            }
        };
        *missing_since = None;
        let mark = Mark { epoch, build };
        if *known.mark.borrow() != Some(mark) {
            known.is_built.store(false, Ordering::Relaxed);
            known.mark.send_replace(Some(mark));
            self.requested_runs.lock().insert(app.clone());
            self.unchecked.lock().insert(app.clone());
        }
        Ok(mark)
    }

    /// Begins a build if the app needs one, and returns the number of shards that it still lacks.
    pub(super) async fn check_build(
        &self,
        index: &Index,
        cluster: &dyn Cluster,
        app: &AppId,
    ) -> Result<usize, IndexError> {
        let (mark, known) = (self.mark(index, cluster, app, None).await?, self.app(app));
        if known.is_built.load(Ordering::Relaxed) {
            return Ok(0);
        }
        let (built, all) = progress(index, cluster, app, 0).await?;
        let _deciding = known.deciding.lock().await;
        if built == all && all > 0 && *known.mark.borrow() == Some(mark) {
            known.is_built.store(true, Ordering::Relaxed);
            tracing::debug!(app = app.as_str(), "the index has the app's history");
        } else {
            self.unchecked.lock().insert(app.clone());
        }
        Ok(all - built)
    }
}
