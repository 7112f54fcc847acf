//! A cluster's revocations and suspensions. There can be millions, so they are read in pages and kept only as hashes.

use std::hash::{BuildHasher, RandomState};

use bytes::Bytes;
use stentor_backup::{App, Revocation};
use stentor_cli_core::failure::Failure;
use stentor_proto::v1::BackupStatePart;

use super::{
    cluster::Cluster,
    state::{State, backed_up},
};

/// What a cluster has before a restore.
#[derive(Default)]
pub(super) struct Access {
    hasher: RandomState,
    /// Sorted: the hash of what is revoked, `issued_ms` and `until_ms`.
    revocations: Vec<(u64, u64, u64)>,
    /// Sorted hashes of app and user.
    suspensions: Vec<u64>,
    now_ms: u64,
}

impl Access {
    pub(super) async fn read(cluster: &Cluster, state: &State) -> Result<Self, Failure> {
        let mut access = Self { now_ms: state.now_ms, ..Self::default() };
        state.apps.values().for_each(|app| access.add(&backed_up(app.clone())));
        let mut next = Some(Bytes::new());
        while let Some(after) = next {
            let (entries, after) = cluster.access_page(&state.access.broker, after).await?;
            entries.iter().for_each(|entry| access.add(entry));
            next = Some(after).filter(|after| !after.is_empty());
        }
        access.revocations.sort_unstable();
        access.suspensions.sort_unstable();
        Ok(access)
    }

    fn add(&mut self, app: &App) {
        for it in &app.revocations {
            self.revocations.push((self.hash(&app.app, it, &it.device), it.issued_ms, it.until_ms));
        }
        self.suspensions.extend(app.suspensions.iter().map(|it| self.hasher.hash_one((&app.app, &it.user))));
    }

    fn hash(&self, app: &str, revocation: &Revocation, device: &str) -> u64 {
        self.hasher.hash_one((app, &revocation.token.0, &revocation.user, device))
    }

    fn covers(&self, app: &str, other: &Revocation) -> bool {
        ["", other.device.as_str()].into_iter().any(|device| {
            let hash = self.hash(app, other, device);
            let first = self.revocations.partition_point(|known| *known < (hash, other.issued_ms, 0));
            self.revocations[first..].iter().take_while(|known| known.0 == hash).any(|known| known.2 >= other.until_ms)
        })
    }

    /// Removes the revocations and suspensions that the cluster has, and those that have ended.
    pub(super) fn remove_known(&self, app: &mut App) {
        app.revocations.retain(|it| it.until_ms > self.now_ms && !self.covers(&app.app, it));
        app.suspensions.retain(|it| {
            (it.until_ms == 0 || it.until_ms > self.now_ms)
                && self.suspensions.binary_search(&self.hasher.hash_one((&app.app, &it.user))).is_err()
        });
    }

    /// Whether the cluster has erased a user since a time, as far as its revocations remember.
    pub(super) fn has_erased_since(&self, issued_ms: u64, app: &str, user: &str) -> bool {
        let erasure =
            || Revocation { user: stentor_transport::erased_name(app, user), issued_ms, ..Default::default() };
        !self.revocations.is_empty() && self.covers(app, &erasure())
    }
}

impl Cluster {
    /// A page of revocations and suspensions, each as an app of its own, and the next page's `after`.
    pub(super) async fn access_page(&self, broker: &str, after: Bytes) -> Result<(Vec<App>, Bytes), Failure> {
        let page = self.page(broker, BackupStatePart::Access, after).await?;
        Ok((page.apps.into_iter().map(backed_up).collect(), page.next))
    }
}
