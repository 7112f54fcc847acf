//! A running cluster as a backup source and target. Rows are read from shard leaders and restored through any broker.

use std::{collections::BTreeMap, pin::Pin};

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use stentor_backup::{App, AppKey, BackupError, Part, Shard, Source, Target};
use stentor_cli_core::{
    api::{Api, refusal},
    context::ApiContext,
    failure::Failure,
};
use stentor_proto::{
    ids::META_SHARD,
    method::admin,
    v1::{
        self, BackupRow, ListAppsRequest, NoteBackupRequest, PutAppRequest, ReadShardRequest, RestorePart,
        RestoreRequest, SigningKey, StatusResponse, admin_client::AdminClient,
    },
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
    brokers: BTreeMap<String, Channel>,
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
        Ok(Self { api, brokers })
    }

    /// The way to any of its brokers.
    pub(crate) fn api(&self) -> &Api {
        &self.api
    }

    /// What a manifest says of the cluster: its id, its apps, its shards.
    pub(super) async fn about(&self) -> Result<(String, Vec<App>, Vec<Shard>), Failure> {
        let status = ask(&self.api).await?;
        // Their private halves lie on developers' machines.
        let lasting = |key: &SigningKey| !key.development;
        let key = |SigningKey { kid, algorithm, public_key_pem, .. }| AppKey { kid, algorithm, public_key_pem };
        let apps = self.apps().await?.into_iter();
        let apps = apps.map(|app| App { app: app.app, keys: app.keys.into_iter().filter(lasting).map(key).collect() });
        let shard = |s: &v1::ShardStatus| Shard { shard: s.shard, first_slot: s.first_slot, end_slot: s.end_slot };
        Ok((status.cluster_id.clone(), apps.collect(), data_shards(&status).map(shard).collect()))
    }

    /// The numbers of its data shards.
    pub(super) async fn shards(&self) -> Result<Vec<u32>, Failure> {
        Ok(data_shards(&ask(&self.api).await?).map(|shard| shard.shard).collect())
    }

    async fn apps(&self) -> Result<Vec<v1::App>, Failure> {
        Ok(self.api.call::<admin::ListApps>(ListAppsRequest {}).await?.apps)
    }

    /// Creates the apps that the cluster lacks.
    pub(super) async fn put_apps(&self, apps: &[App]) -> Result<(), Failure> {
        let known = self.apps().await?;
        for App { app, keys } in apps {
            if keys.is_empty() || known.iter().any(|known| known.app == *app) {
                continue;
            }
            let key = |AppKey { kid, algorithm, public_key_pem }: AppKey| SigningKey {
                kid,
                algorithm,
                public_key_pem,
                development: false,
            };
            let app = Some(v1::App { app: app.clone(), keys: keys.iter().cloned().map(key).collect() });
            let request = PutAppRequest { app };
            self.api.call::<admin::PutApp>(request).await?;
        }
        Ok(())
    }

    /// Brings parts back, none of them of the same conversation or user. For each, whether it was taken. Again, it changes
    /// nothing.
    pub(crate) async fn restore(&self, parts: Vec<Part>) -> Result<Vec<bool>, Failure> {
        let request = RestoreRequest { parts: parts.into_iter().map(told).collect() };
        Ok(self.api.call::<admin::Restore>(request).await?.taken)
    }

    /// Tells the cluster of a complete backup.
    pub(super) async fn note(&self, begun_ms: u64) -> Result<(), Failure> {
        let request = NoteBackupRequest { begun_ms };
        self.api.call::<admin::NoteBackup>(request).await.map(drop)
    }
}

fn data_shards(status: &StatusResponse) -> impl Iterator<Item = &v1::ShardStatus> {
    status.shards.iter().filter(|shard| shard.shard != META_SHARD.0)
}

fn broken(why: impl std::fmt::Display) -> BackupError {
    BackupError::Cluster(why.to_string())
}

impl Source for Cluster {
    type Rows = Pin<Box<dyn Stream<Item = Result<Bytes, BackupError>> + Send>>;

    async fn rows(&self, shard: u32, users: bool) -> Result<Self::Rows, BackupError> {
        let told = |failure: Failure| broken(failure.message());
        let status = ask(&self.api).await.map_err(told)?;
        let leader = status.shards.iter().find(|known| known.shard == shard).map_or("", |known| &known.leader);
        let channel = self.brokers.get(leader).ok_or_else(|| broken(format!("shard {shard} has no leader")))?;
        let request = self.api.request(ReadShardRequest { shard, users });
        let rows = AdminClient::new(channel.clone()).read_shard(request).await;
        let rows = rows.map_err(|status| broken(refusal(&status).message))?.into_inner();
        Ok(Box::pin(rows.map(|page| page.map(|page| page.rows).map_err(|status| broken(refusal(&status).message)))))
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
