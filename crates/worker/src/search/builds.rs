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

use stentor_api::Cluster;
use stentor_engine::health::NEWS;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{SearchBuild, SearchShard},
};
use stentor_search::{Change, Epoch, Index, IndexError};
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep},
};

use super::{SearchNode, is_on};

const BUILD_KEY: &str = "build";
/// How long a node waits for the build that follows another node's removal, and how often it looks.
const BUILD_TIMEOUT: Duration = Duration::from_secs(10);
const BUILD_POLL: Duration = Duration::from_millis(200);

/// The build of one app in one epoch of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) epoch: Epoch,
    pub(super) build: u64,
}

/// What this node knows of one app's part of the index.
#[derive(Default)]
pub(super) struct AppIndex {
    /// Held from reading the build until it is published.
    deciding: Mutex<()>,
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

/// Waits for the build of the node that is removing the app. A removal of this node's own would delete that build, and the
/// two nodes would restart each other. Returns `None` after the timeout, since the other node may have crashed.
async fn wait_for_build(index: &Index, app: &AppId) -> Result<Option<SearchBuild>, IndexError> {
    let deadline = Instant::now() + BUILD_TIMEOUT;
    loop {
        sleep(BUILD_POLL).await;
        let build = stored(index, app, BUILD_KEY).await?;
        if build.is_some() || Instant::now() >= deadline {
            return Ok(build);
        }
    }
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
    let shards = cluster.shard_slots();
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
        let _deciding = known.deciding.lock().await;
        let epoch = index.epoch().await?;
        let had_build = known.mark.borrow().is_some_and(|mark| mark.epoch == epoch);
        let mut current = stored::<SearchBuild>(index, app, BUILD_KEY).await?;
        if current.is_none() && had_build && !index.is_embedded() {
            known.is_built.store(false, Ordering::Relaxed);
            current = wait_for_build(index, app).await?;
        }
        let (instance, generation) = (cluster.instance(), generation_of(cluster, app));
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
        let mark = Mark { epoch, build };
        if *known.mark.borrow() != Some(mark) {
            known.is_built.store(false, Ordering::Relaxed);
            known.mark.send_replace(Some(mark));
        }
        Ok(mark)
    }

    /// Removes the apps that are gone or have switched search off, and notes how far the others are built.
    pub(super) async fn follow_apps(&self, index: &Index, cluster: &dyn Cluster) -> Result<(), IndexError> {
        let indexed = index.apps().await?;
        let mut apps = cluster.apps();
        apps.retain(|app| is_on(&cluster.integrations(app)));
        apps.sort();
        self.apps.lock().retain(|app, known| apps.binary_search(app).is_ok() || Arc::strong_count(known) > 1);
        for app in indexed {
            if apps.binary_search(&app).is_err() {
                let purge = Change::PurgeBy(self.purge_deadline_ms(cluster.host().wall_ms()));
                index.write(index.epoch().await?, &app, vec![Change::RemoveApp, purge]).await?;
            }
        }
        let mut building = 0;
        for app in &apps {
            let (mark, known) = (self.mark(index, cluster, app, None).await?, self.app(app));
            if index.is_embedded() {
                // It fails while commits do, as on a full disk.
                index.write(mark.epoch, app, Vec::new()).await?;
            }
            if known.is_built.load(Ordering::Relaxed) {
                continue;
            }
            let (built, all) = progress(index, cluster, app, 0).await?;
            building += all - built;
            let _deciding = known.deciding.lock().await;
            if built == all && all > 0 && *known.mark.borrow() == Some(mark) {
                known.is_built.store(true, Ordering::Relaxed);
                tracing::debug!(app = app.as_str(), "the index has the app's history");
            }
        }
        self.metrics.building_shards.set(building as i64);
        Ok(())
    }
}
