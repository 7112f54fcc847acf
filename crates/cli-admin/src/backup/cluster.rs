//! A running cluster as a backup source and target. Rows are read from shard leaders and restored through any broker.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{Mutex, PoisonError},
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt};
use stentor_backup::{BackupError, Leaders, Pages, Part, Source, Target};
use stentor_cli_core::{
    api::{Api, refusal},
    context::ApiContext,
    failure::Failure,
};
use stentor_proto::{
    ids::{AppId, META_SHARD},
    method::admin,
    v1::{self, BackupRow, ReadShardRequest, RestorePart, RestoreRequest, StatusResponse, admin_client::AdminClient},
};
use stentor_transport::{
    Address,
    grpc::{self, Channel},
    tls::ClientTls,
};

use crate::ask;

/// A cluster and the way to each of its brokers.
pub(crate) struct Cluster {
    api: Api,
    /// The app of the caller's credential, if that names one.
    pub(super) own_app: Option<AppId>,
    pub(super) brokers: BTreeMap<String, Channel>,
    /// The last known leader of each shard.
    leaders: Mutex<BTreeMap<u32, String>>,
}

impl Cluster {
    pub(crate) async fn connect(context: &ApiContext) -> Result<Self, Failure> {
        let api = Api::new(context)?;
        let tls = context.ca.as_deref().map_or_else(ClientTls::system, ClientTls::public).map_err(Failure::failed)?;
        let mut brokers = BTreeMap::new();
        for node in ask(&api).await?.nodes {
            if let Ok(at) = node.api.parse::<Address>() {
                brokers.insert(node.name, grpc::channel(at, &tls).map_err(Failure::failed)?);
            }
        }
        Ok(Self { api, own_app: context.credential.app().ok(), brokers, leaders: Mutex::default() })
    }

    /// The way to any of its brokers.
    pub(crate) fn api(&self) -> &Api {
        &self.api
    }

    /// The numbers of its data shards.
    pub(super) async fn shards(&self) -> Result<Vec<u32>, Failure> {
        Ok(data_shards(&ask(&self.api).await?).map(|shard| shard.shard).collect())
    }

    /// Reads a shard from its last known leader.
    async fn read_known(&self, request: ReadShardRequest) -> Result<Pages<'static>, BackupError> {
        let shard = request.shard;
        let leader = self.leaders.lock().unwrap_or_else(PoisonError::into_inner).get(&shard).cloned();
        let channel = leader.and_then(|leader| self.brokers.get(&leader));
        let channel = channel.ok_or_else(|| broken(format!("shard {shard} has no leader")))?;
        let pages = AdminClient::new(channel.clone()).read_shard(self.api.request(request)).await;
        let failed = |status: tonic::Status| broken(refusal(&status).message);
        Ok(pages.map_err(failed)?.into_inner().map_err(failed).boxed())
    }

    /// Brings parts back, none of them of the same conversation or user. For each, whether it was taken. Again, it changes
    /// nothing.
    pub(crate) async fn restore(&self, parts: Vec<Part>) -> Result<Vec<bool>, Failure> {
        let request = RestoreRequest { parts: parts.into_iter().map(told).collect() };
        Ok(self.api.call::<admin::Restore>(request).await?.taken)
    }
}

pub(super) fn data_shards(status: &StatusResponse) -> impl Iterator<Item = &v1::ShardStatus> {
    status.shards.iter().filter(|shard| shard.shard != META_SHARD.0)
}

fn broken(why: impl std::fmt::Display) -> BackupError {
    BackupError::Cluster(why.to_string())
}

impl Source for Cluster {
    type Rows = Pin<Box<dyn Stream<Item = Result<Bytes, BackupError>> + Send>>;

    async fn rows(&self, shard: u32, users: bool) -> Result<Self::Rows, BackupError> {
        let pages =
            self.read(ReadShardRequest { shard, users, with_ledgers: true, ..ReadShardRequest::default() }).await?;
        Ok(Box::pin(pages.map_ok(|page| page.rows)))
    }
}

impl Leaders for Cluster {
    async fn read(&self, request: ReadShardRequest) -> Result<Pages<'static>, BackupError> {
        if let Ok(pages) = self.read_known(request.clone()).await {
            return Ok(pages);
        }
        let status = ask(&self.api).await.map_err(|failure| broken(failure.message()))?;
        let leaders = status.shards.into_iter().map(|shard| (shard.shard, shard.leader)).collect();
        *self.leaders.lock().unwrap_or_else(PoisonError::into_inner) = leaders;
        self.read_known(request).await
    }
}

impl Target for Cluster {
    async fn put(&self, parts: Vec<Part>) -> Result<Vec<bool>, BackupError> {
        let why = |failure: Failure| {
            failure.refusal().map_or_else(String::new, |refusal| format!("{} ({})", refusal.message, refusal.reason))
        };
        self.restore(parts).await.map_err(|failure| broken(why(failure)))
    }
}

fn told(part: Part) -> RestorePart {
    let Part { app, id, is_user, first_seq, records, rows, leap, source } = part;
    let (conversation, user) = if is_user { (String::new(), id) } else { (id, String::new()) };
    let row = |(kind, sub, message)| BackupRow { kind: u32::from(kind), sub, message };
    let rows = rows.into_iter().map(row).collect();
    RestorePart { app, conversation, user, first_seq, records, rows, leap, source }
}
