//! Decides when an app's part of the index starts over.
//!
//! The index can only remove a whole app, and with OpenSearch several nodes write to it. So each removal is followed by a new
//! random build id, and a shard's scan of history counts only for the build in which it began. An indexer that learns of
//! another build scans again.
//!
//! A shard has no state before the app's first conversation there, and an app without conversations has no build.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use crate::{Change, Epoch, Index, IndexError, Languages};
use futures_util::{StreamExt, stream};
use stentor_api::{Cluster, Handlers};
use stentor_control::health::NEWS;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{SearchBuild, SearchSettings, SearchShard},
};
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, timeout},
};

use super::{SearchNode, unreadable::Damage};

const BUILD_KEY: &str = "build";
/// Gets a random value after each change of the skipped ranges in any shard, so that searches need not read all states.
pub(super) const DAMAGE_KEY: &str = "damage";
/// How long a node waits for the build that follows another node's removal. That node may have crashed.
const BUILD_TIMEOUT: Duration = Duration::from_secs(10);
/// Shards that are asked at the same time whether they are empty, and the timeout of each.
const LOOKUPS_AT_ONCE: usize = 32;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// The build of one app in one epoch of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Mark {
    pub(super) epoch: Epoch,
    pub(super) build: u64,
    pub(super) languages: Languages,
}

/// What this node knows of one app's part of the index.
#[derive(Default)]
pub(super) struct AppIndex {
    /// Held from reading the build until it is published. It holds the time since which the build is missing.
    deciding: Mutex<Option<Instant>>,
    pub(super) mark: watch::Sender<Option<Mark>>,
    /// A search has found that the build of `mark` is complete.
    is_built: AtomicBool,
    /// A scan may be running, so the next check reads the shards' states.
    is_scanning: AtomicBool,
    /// A cache, with the value of [`DAMAGE_KEY`] for which it holds.
    damage: parking_lot::Mutex<Option<(Vec<u8>, Arc<Damage>)>>,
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

fn settings_of(cluster: &dyn Cluster, app: &AppId) -> SearchSettings {
    cluster.integrations(app).search.clone().unwrap_or_default()
}

/// An app's shards by their state in the index.
#[derive(Default)]
pub(super) struct BuildProgress {
    has_build: bool,
    pub(super) shards: usize,
    pub(super) built: usize,
    scanning: usize,
    pub(super) damage: Damage,
    /// They are empty, or their indexer has not started.
    without_state: Vec<ShardId>,
}

impl BuildProgress {
    /// Only a build of at least this generation counts.
    pub(super) async fn read(
        index: &Index,
        cluster: &dyn Cluster,
        app: &AppId,
        generation: u64,
    ) -> Result<Self, IndexError> {
        let shards = cluster.slots().shard_slots();
        let build = stored::<SearchBuild>(index, app, BUILD_KEY).await?;
        let build = build.filter(|build| build.instance == cluster.instance() && build.generation >= generation);
        let mut progress = Self { has_build: build.is_some(), shards: shards.len(), ..Self::default() };
        for (shard, slots) in shards {
            let state =
                if build.is_some() { stored::<SearchShard>(index, app, &shard_key(shard)).await? } else { None };
            let (Some(build), Some(state)) = (&build, state) else {
                progress.without_state.push(shard);
                continue;
            };
            if state.build == build.id {
                progress.damage.add(&state);
            }
            // The placement may not list the child of a split yet.
            let covers_shard = state.end_slot >= u32::from(slots.end);
            if covers_shard && state.built && state.ranges.is_empty() && state.build == build.id {
                progress.built += 1;
            } else {
                progress.scanning += 1;
            }
        }
        Ok(progress)
    }

    /// Whether each shard is built or has no conversations. False if one without a state does not respond.
    pub(super) async fn is_complete(&self, handlers: &Handlers, app: &AppId) -> bool {
        let Ok(claims) = Handlers::indexer_claims(app) else { return false };
        if self.shards == 0 || self.scanning > 0 {
            return false;
        }
        let mut lookups = Vec::new();
        for &shard in &self.without_state {
            let claims = &claims;
            lookups.push(async move {
                let listed = timeout(LOOKUP_TIMEOUT, Box::pin(handlers.conversations_in(claims, shard, ""))).await;
                matches!(listed, Ok(Ok(conversations)) if conversations.is_empty())
            });
        }
        let mut results = stream::iter(lookups).buffer_unordered(LOOKUPS_AT_ONCE);
        while let Some(is_empty) = results.next().await {
            if !is_empty {
                return false;
            }
        }
        true
    }
}

impl SearchNode {
    pub(super) fn app(&self, app: &AppId) -> Arc<AppIndex> {
        self.apps.lock().entry(app.clone()).or_default().clone()
    }

    /// The languages of the app's build, as far as this node knows it.
    pub(super) fn languages(&self, cluster: &dyn Cluster, app: &AppId) -> Languages {
        let mark = self.apps.lock().get(app).and_then(|known| *known.mark.borrow());
        mark.map_or_else(|| Languages::new(&settings_of(cluster, app).languages), |mark| mark.languages)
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
        let (epoch, instance) = (index.epoch().await?, cluster.instance());
        let SearchSettings { generation, languages, .. } = settings_of(cluster, app);
        let current = stored::<SearchBuild>(index, app, BUILD_KEY).await?;
        let previous = known.mark.borrow().filter(|mark| mark.epoch == epoch);
        // Another node is removing the app. A second removal would delete its new build, and both would restart each other.
        if let (None, Some(previous)) = (&current, previous)
            && !index.is_embedded()
            && missing_since.get_or_insert_with(Instant::now).elapsed() < BUILD_TIMEOUT
        {
            known.is_built.store(false, Ordering::Relaxed);
            self.watch_scans(app);
            if Some(previous.build) == broken {
                return Err(IndexError::Unavailable("another node is removing the app".to_owned()));
            }
            return Ok(previous);
        }
        let decided = match current {
            None => Err("the index does not have the app"),
            Some(build) if build.instance != instance => Err("the index is that of another cluster"),
            Some(build) if build.generation < generation => Err("an admin has asked for it"),
            Some(build) if build.generation == generation && build.languages != languages => {
                Err("a node without stemming has begun the build")
            }
            Some(build) if Some(build.id) == broken => Err("the index cannot continue from its position in the feed"),
            Some(build) => Ok(build),
        };
        let build = match decided {
            Ok(build) => build,
            Err(cause) => {
                let build = SearchBuild { id: cluster.host().random(), instance, generation, languages };
                let state = Change::State { key: BUILD_KEY.to_owned(), value: Some(build.encode_to_vec()) };
                known.is_built.store(false, Ordering::Relaxed);
                let purge = Change::PurgeBy(self.purge_deadline_ms(cluster.host().wall_ms()));
                index.write(epoch, app, vec![Change::RemoveApp, purge, state]).await?;
                self.metrics.rebuilds.inc();
                tracing::info!(target: NEWS, event = "search_building", app = app.as_str(), cause, "indexing the app's history");
                build
            }
        };
        *missing_since = None;
        let mark = Mark { epoch, build: build.id, languages: Languages::new(&build.languages) };
        if *known.mark.borrow() != Some(mark) {
            known.is_built.store(false, Ordering::Relaxed);
            known.mark.send_replace(Some(mark));
            self.requested_runs.lock().insert(app.clone());
            self.watch_scans(app);
        }
        Ok(mark)
    }

    /// Makes the checks count the app's scans until none is left.
    pub(super) fn watch_scans(&self, app: &AppId) {
        self.app(app).is_scanning.store(true, Ordering::Relaxed);
        self.unchecked.lock().insert(app.clone());
    }

    /// Begins a build if the app needs one, and returns the number of shards that are being scanned.
    pub(super) async fn check_build(
        &self,
        index: &Index,
        cluster: &dyn Cluster,
        app: &AppId,
    ) -> Result<usize, IndexError> {
        let is_known = self.apps.lock().contains_key(app);
        // The first build is left to the indexer that finds a conversation.
        if !is_known && settings_of(cluster, app).generation == 0 && index.state(app, BUILD_KEY).await?.is_none() {
            return Ok(0);
        }
        self.mark(index, cluster, app, None).await?;
        if !self.app(app).is_scanning.swap(false, Ordering::Relaxed) {
            return Ok(0);
        }
        let progress = BuildProgress::read(index, cluster, app, 0).await.inspect_err(|_| self.watch_scans(app))?;
        let scanning = if progress.has_build { progress.scanning } else { progress.shards };
        if scanning > 0 {
            self.watch_scans(app);
        }
        Ok(scanning)
    }

    /// What the indexers of all nodes have skipped; `None` if they have never skipped anything.
    pub(super) async fn damage(
        &self,
        index: &Index,
        cluster: &dyn Cluster,
        app: &AppId,
    ) -> Result<Option<Arc<Damage>>, IndexError> {
        let Some(version) = index.state(app, DAMAGE_KEY).await? else { return Ok(None) };
        let known = self.app(app);
        let cached = known.damage.lock().clone();
        if let Some((_, damage)) = cached.filter(|cached| cached.0 == version) {
            return Ok(Some(damage));
        }
        let damage = Arc::new(BuildProgress::read(index, cluster, app, 0).await?.damage);
        *known.damage.lock() = Some((version, damage.clone()));
        Ok(Some(damage))
    }

    /// Whether the index has the app's history. A positive result is cached until the next build.
    pub(super) async fn is_built(&self, index: &Index, handlers: &Handlers, app: &AppId) -> bool {
        let known = self.apps.lock().get(app).cloned().unwrap_or_default();
        if known.is_built.load(Ordering::Relaxed) {
            return true;
        }
        // With OpenSearch, each shard's state costs a request.
        if !index.is_embedded() && known.is_scanning.load(Ordering::Relaxed) {
            return false;
        }
        let mark = *known.mark.borrow();
        let Ok(progress) = BuildProgress::read(index, &**handlers.cluster(), app, 0).await else { return false };
        if progress.scanning > 0 {
            self.watch_scans(app);
        }
        let is_complete = progress.is_complete(handlers, app).await;
        if is_complete
            && mark.is_some()
            && let Ok(_deciding) = known.deciding.try_lock()
            && *known.mark.borrow() == mark
        {
            known.is_built.store(true, Ordering::Relaxed);
        }
        is_complete
    }
}
