//! Starts and ends the restore of a cluster or of one app.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use stentor_backup::{Lineage, Manifest};
use stentor_cli_core::failure::Failure;
use stentor_proto::{
    method::admin,
    v1::{BackupStatePart, GetBackupStateResponse, SetRestoreStateRequest},
};
use tokio::time::{Instant, sleep};

use super::{
    cluster::Cluster,
    state::{AT_ONCE, sent},
};
use crate::ask;

/// How long a change of the meta shard may take to reach the brokers.
const SPREAD_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Cluster {
    /// Limits it to one app, if one is given.
    pub(super) fn only(mut self, app: Option<&str>) -> Self {
        self.app = app.unwrap_or_default().to_owned();
        self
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
    /// waits until all brokers know.
    pub(super) async fn begin_restore(&self, source: u64) -> Result<(), Failure> {
        let request = SetRestoreStateRequest { source, app: self.app.clone(), skip_seqs: true, ..Default::default() };
        self.api().call::<admin::SetRestoreState>(request).await?;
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
        Ok(())
    }

    /// A broker that is up, and does not answer or does not know of this restore.
    async fn unaware_of(&self, source: u64) -> Result<Option<String>, Failure> {
        let nodes = ask(self.api()).await?.nodes.into_iter();
        for node in nodes.filter(|node| node.role == "broker" && node.state == "up") {
            let state = self.page(&node.name, BackupStatePart::Cluster, Bytes::new()).await;
            if !state.is_ok_and(|state| self.restoring(&state) == source) {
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
        let skip_consumers = self.app.is_empty();
        let apps = backup.apps.iter().filter(|app| skip_consumers && !app.integrations.0.is_empty());
        let ends = apps.map(|app| end(SetRestoreStateRequest { app: app.app.clone(), ..Default::default() }));
        stream::iter(ends).buffer_unordered(AT_ONCE).try_collect::<()>().await?;
        let (app, lineage) = (self.app.clone(), lineage.map(sent));
        end(SetRestoreStateRequest { app, lineage, skip_consumers, ..Default::default() }).await
    }
}
