//! A running cluster as a backup source and target. Rows are read from shard leaders and restored through any broker.

use std::{
    collections::BTreeMap,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use futures_util::{Stream, StreamExt, TryStreamExt, stream};
use stentor_backup::{App, BackupError, Leaders, Pages, Part, Shard, Source, Target};
use stentor_cli_core::{
    api::{Api, refusal},
    context::ApiContext,
    failure::Failure,
};
use stentor_engine::slots::is_wrong_shard;
use stentor_proto::{
    ids::{AppId, META_SHARD, SLOTS},
    method::admin,
    reason::Reason,
    v1::{
        BackupRow, ReadShardRequest, ReadShardResponse, Refusal, RestorePart, RestoreRequest, StatusResponse,
        admin_client::AdminClient,
    },
};
use stentor_transport::{
    Address,
    grpc::{self, Channel},
    tls::ClientTls,
};
use tokio::time::{Instant, sleep};

use crate::ask;

/// How long a read waits for the child of a split to appear and to have a leader.
const SPLIT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The outcome of an attempt to read a shard.
enum Opened {
    Pages(Pages<'static>),
    /// These shards have its slots now, by descending slots.
    Split(Vec<Shard>),
}

/// A cluster and the way to each of its brokers.
#[derive(Clone)]
pub(crate) struct Cluster {
    api: Api,
    /// The app of the caller's credential, if that names one.
    pub(super) own_app: Option<AppId>,
    /// Reads and restores concern only this app; empty: all.
    pub(super) app: String,
    pub(super) brokers: BTreeMap<String, Channel>,
    /// The last known leader of each shard.
    leaders: Arc<Mutex<BTreeMap<u32, String>>>,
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
        Ok(Self { api, own_app: context.credential.app().ok(), app: String::new(), brokers, leaders: Arc::default() })
    }

    /// The way to any of its brokers.
    pub(crate) fn api(&self) -> &Api {
        &self.api
    }

    /// Its data shards, in the order of their slots.
    pub(crate) async fn shards(&self) -> Result<Vec<Shard>, Failure> {
        Ok(data_shards(&ask(&self.api).await?))
    }

    /// Reads a shard from its last known leader.
    async fn read_known(&self, request: ReadShardRequest) -> Result<Pages<'static>, Refusal> {
        let shard = request.shard;
        let leader = self.leaders.lock().unwrap_or_else(PoisonError::into_inner).get(&shard).cloned();
        let channel = leader.and_then(|leader| self.brokers.get(&leader));
        let channel = channel.ok_or_else(|| Reason::Unavailable.with(format!("shard {shard} has no leader")))?;
        let pages = AdminClient::new(channel.clone()).read_shard(self.api.request(request)).await;
        let pages = pages.map_err(|status| refusal(&status))?.into_inner();
        Ok(pages.map_err(|status| broken(refusal(&status).message)).boxed())
    }

    /// Opens a shard, or finds that it has been split. `is_new`: it may be electing its first leader.
    async fn open(&self, request: ReadShardRequest, is_new: bool) -> Result<Opened, BackupError> {
        if let Ok(pages) = self.read_known(request.clone()).await {
            return Ok(Opened::Pages(pages));
        }
        let deadline = Instant::now() + SPLIT_TIMEOUT;
        loop {
            let status = ask(&self.api).await.map_err(|failure| broken(failure.message()))?;
            let shards = data_shards(&status).into_iter().skip_while(|it| it.shard != request.shard);
            let mut parts: Vec<Shard> = shards.take_while(|it| it.first_slot < request.end_slot).collect();
            let leaders = status.shards.into_iter().map(|shard| (shard.shard, shard.leader)).collect();
            *self.leaders.lock().unwrap_or_else(PoisonError::into_inner) = leaders;
            if parts.len() > 1 {
                parts.reverse();
                return Ok(Opened::Split(parts));
            }
            match self.read_known(request.clone()).await {
                Ok(pages) => return Ok(Opened::Pages(pages)),
                Err(refusal) if (is_new || is_wrong_shard(&refusal)) && Instant::now() < deadline => {}
                Err(refusal) => return Err(broken(refusal.message)),
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Reads the parts of a split shard whole, one after the other. Keys begin with the slot, so the rows stay in order.
    fn read_parts(&self, request: ReadShardRequest, parts: Vec<Shard>) -> Pages<'static> {
        let request = ReadShardRequest { since: Bytes::new(), whole: Vec::new(), ..request };
        let opened = stream::try_unfold((self.clone(), request, parts), |(cluster, request, mut parts)| async move {
            while let Some(Shard { shard, end_slot, .. }) = parts.pop() {
                match cluster.open(ReadShardRequest { shard, end_slot, ..request.clone() }, true).await? {
                    Opened::Pages(pages) => return Ok(Some((pages, (cluster, request, parts)))),
                    Opened::Split(more) => parts.extend(more),
                }
            }
            Ok::<_, BackupError>(None)
        });
        // No shard can continue from the position of a part.
        opened.try_flatten().map_ok(|page| ReadShardResponse { position: Bytes::new(), ..page }).boxed()
    }

    /// Brings parts back, none of them of the same conversation or user. For each, whether it was taken. Again, it changes
    /// nothing.
    pub(crate) async fn restore(&self, parts: Vec<Part>) -> Result<Vec<bool>, Failure> {
        let request = RestoreRequest { parts: parts.into_iter().map(told).collect() };
        Ok(self.api.call::<admin::Restore>(request).await?.taken)
    }
}

/// The data shards in the order of their slots. Each ends where the next begins: during a split, the status can show a
/// parent's new end without the child, or the child beside the old end.
pub(super) fn data_shards(status: &StatusResponse) -> Vec<Shard> {
    let data = status.shards.iter().filter(|shard| shard.shard != META_SHARD.0);
    let mut firsts: Vec<(u32, u32)> = data.map(|shard| (shard.first_slot, shard.shard)).collect();
    firsts.sort_unstable();
    let ends = firsts.iter().skip(1).map(|&(first_slot, _)| first_slot).chain([u32::from(SLOTS)]);
    firsts.iter().zip(ends).map(|(&(first_slot, shard), end_slot)| Shard { shard, first_slot, end_slot }).collect()
}

fn broken(why: impl std::fmt::Display) -> BackupError {
    BackupError::Cluster(why.to_string())
}

impl Source for Cluster {
    type Rows = Pin<Box<dyn Stream<Item = Result<Bytes, BackupError>> + Send>>;

    async fn rows(&self, Shard { shard, end_slot, .. }: Shard, users: bool) -> Result<Self::Rows, BackupError> {
        let pages = self
            .read(ReadShardRequest { shard, users, end_slot, with_ledgers: true, ..ReadShardRequest::default() })
            .await?;
        Ok(Box::pin(pages.map_ok(|page| page.rows)))
    }
}

impl Leaders for Cluster {
    async fn read(&self, request: ReadShardRequest) -> Result<Pages<'static>, BackupError> {
        let request = ReadShardRequest { app: self.app.clone(), ..request };
        match self.open(request.clone(), false).await? {
            Opened::Pages(pages) => Ok(pages),
            Opened::Split(parts) => Ok(self.read_parts(request, parts)),
        }
    }

    async fn access(&self, broker: &str, after: Bytes) -> Result<(Vec<App>, Bytes), BackupError> {
        self.access_page(broker, after).await.map_err(|failure| broken(failure.message()))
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

#[cfg(test)]
mod tests {
    use stentor_proto::v1::ShardStatus;

    use super::*;

    #[test]
    fn the_shards_have_every_slot_once_during_a_split() {
        let ranges = |shards: &[(u32, u32, u32)]| {
            let status =
                |&(shard, first_slot, end_slot)| ShardStatus { shard, first_slot, end_slot, ..Default::default() };
            let status = StatusResponse { shards: shards.iter().map(status).collect(), ..Default::default() };
            data_shards(&status).iter().map(|it| (it.shard, it.first_slot, it.end_slot)).collect::<Vec<_>>()
        };
        assert_eq!(ranges(&[(0, 0, 0), (1, 0, 50), (2, 100, 16_384)]), [(1, 0, 100), (2, 100, 16_384)]);
        assert_eq!(
            ranges(&[(1, 0, 100), (2, 100, 16_384), (3, 50, 100)]),
            [(1, 0, 50), (3, 50, 100), (2, 100, 16_384)]
        );
    }
}
