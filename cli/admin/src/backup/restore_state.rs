//! Starts and ends the restore of a cluster or of one app.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_backup::{Lineage, Manifest};
use stentor_cli_core::failure::Failure;
use stentor_engine::command::{APP_RESTORES, LINEAGES};
use stentor_proto::{
    method::admin,
    reason::Reason,
    v1::{BackupStatePart, GetBackupStateResponse, SetRestoreStateRequest, UpgradeRequest},
};
use tokio::time::{Instant, sleep};

use super::{
    cluster::Cluster,
    state::{AT_ONCE, SPREAD_TIMEOUT, has_reason, sent},
};
use crate::ask;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Cluster {
    /// Limits it to one app, if one is given. Older brokers would ignore that, and act on all apps.
    pub(super) async fn only(mut self, app: Option<&str>) -> Result<Self, Failure> {
        let (Some(app), deadline) = (app, Instant::now() + SPREAD_TIMEOUT) else { return Ok(self) };
        loop {
            let levels = self.api().call::<admin::Upgrade>(UpgradeRequest::default()).await?;
            if levels.active_level >= APP_RESTORES.0 {
                self.app = app.to_owned();
                return Ok(self);
            }
            // A new cluster raises its level a moment after it is ready.
            let is_old = levels.held || levels.nodes.iter().any(|node| (1..APP_RESTORES.0).contains(&node.level));
            if is_old || Instant::now() >= deadline {
                let problem = "the backup or restore of one app needs apply level 6: see `stentor admin upgrade`";
                return Err(Failure::Refused(Reason::NotBuilt.with(problem)));
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// The source of the unfinished restore of the app that this is limited to, or else of the cluster; 0: none.
    pub(super) fn restoring(&self, state: &GetBackupStateResponse) -> u64 {
        match self.app.as_str() {
            "" => state.restoring,
            app => state.restoring_apps.iter().find(|it| it.app == app).map_or(0, |it| it.source),
        }
    }

    /// Marks the app as being restored, so that its tokens get a retryable error.
    pub(super) async fn pause_app(&self, source: u64) -> Result<(), Failure> {
        let request = SetRestoreStateRequest { source, app: self.app.clone(), ..Default::default() };
        self.api().call::<admin::SetRestoreState>(request).await.map(drop)
    }

    /// Makes all shards skip the seqs that devices may have seen. Unless `source` is 0, it also pauses background work and
    /// waits until all brokers know. False if the cluster is below apply level 5 and can do neither.
    pub(super) async fn begin_restore(&self, source: u64) -> Result<bool, Failure> {
        let request = SetRestoreStateRequest { source, app: self.app.clone(), skip_seqs: true, ..Default::default() };
        let deadline = Instant::now() + SPREAD_TIMEOUT;
        while let Err(failure) = self.api().call::<admin::SetRestoreState>(request.clone()).await {
            if !has_reason(&failure, Reason::NotBuilt) {
                return Err(failure);
            }
            // A new cluster raises its level a moment after it is ready, once all brokers have answered.
            let levels = self.api().call::<admin::Upgrade>(UpgradeRequest::default()).await?;
            if levels.held || levels.nodes.iter().any(|node| (1..LINEAGES.0).contains(&node.level)) {
                return Ok(false);
            }
            if Instant::now() >= deadline {
                return Err(Failure::failed(format_args!(
                    "the cluster is not ready for a restore: {}",
                    levels.waits_for
                )));
            }
            sleep(POLL_INTERVAL).await;
        }
        let deadline = Instant::now() + SPREAD_TIMEOUT;
        // A broker that has just failed counts as up for some seconds.
        while source != 0
            && let Some(broker) = self.unaware_of(source).await?
        {
            if Instant::now() >= deadline {
                return Err(Failure::failed(format_args!("{broker} has not confirmed the start of the restore")));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(true)
    }

    /// A broker that is up, and does not answer or does not know of this restore.
    async fn unaware_of(&self, source: u64) -> Result<Option<String>, Failure> {
        let nodes = ask(self.api()).await?.nodes.into_iter();
        for node in nodes.filter(|node| node.role == "broker" && node.state == "up") {
            let state = self.page(&node.name, BackupStatePart::Cluster, Bytes::new()).await;
            if !state.is_ok_and(|state| state.is_none_or(|it| self.restoring(&it) == source)) {
                return Ok(Some(node.name));
            }
        }
        Ok(None)
    }

    /// Opens the feed's consumers, and resumes background work.
    pub(super) async fn end_restore(&self, backup: &Manifest, lineage: Option<Lineage>) -> Result<(), Failure> {
        let end = |request: SetRestoreStateRequest| async move {
            self.api().call::<admin::SetRestoreState>(request).await.map(drop)
        };
        // One call would time out over the consumers of thousands of apps.
        let skip_consumers = self.app.is_empty()
            && self.api().call::<admin::Upgrade>(UpgradeRequest::default()).await?.active_level >= APP_RESTORES.0;
        let apps = backup.apps.iter().filter(|app| skip_consumers && !app.integrations.0.is_empty());
        let ends = apps.map(|app| end(SetRestoreStateRequest { app: app.app.clone(), ..Default::default() }));
        stream::iter(ends).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        let (app, lineage) = (self.app.clone(), lineage.map(sent));
        end(SetRestoreStateRequest { app, lineage, skip_consumers, ..Default::default() }).await
    }
}
