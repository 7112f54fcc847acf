//! `stentor.v1.Admin`: what this broker knows of its replicas and of the cluster, moving leaders, verifying bytes. Must
//! never report as fine what it could not reach or read.

use std::{collections::BTreeMap, time::Duration};

use stentor_api::{caller, while_good};
use stentor_engine::rules::ROOM;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::BrokerInfo,
    reason::Reason,
    v1::{
        ChangeBrokerRequest, ChangeBrokerResponse, EraseUserRequest, EraseUserResponse, FindConversationsRequest,
        FindConversationsResponse, HoldRequest, HoldResponse, InspectConversationRequest, InspectConversationResponse,
        InspectUserRequest, InspectUserResponse, ListAppsRequest, ListAppsResponse, ListConnectedRequest,
        ListConnectedResponse, MoveReplicaRequest, MoveReplicaResponse, NoteBackupRequest, NoteBackupResponse,
        PreviewRequest, PreviewResponse, Problem, PutAppRequest, PutAppResponse, ReadShardRequest, RebalanceRequest,
        RebalanceResponse, ReplicaReport, RestoreRequest, RestoreResponse, RetentionRequest, RetentionResponse,
        RevokeRequest, RevokeResponse, RotateGossipKeyRequest, RotateGossipKeyResponse, ShardPosition, ShardsRequest,
        ShardsResponse, StatusRequest, StatusResponse, TransferLeaderRequest, TransferLeaderResponse, UpgradeAction,
        UpgradeRequest, UpgradeResponse, VerifyLocalRequest, VerifyLocalResponse, admin_client::AdminClient,
        admin_server::Admin,
    },
};
use stentor_raft_store::ReadError;
use stentor_transport::{Address, grpc};
use tonic::{
    Request, Response, Status,
    metadata::{MetadataMap, MetadataValue},
};

use super::{Api, apps, backup, because, erase, inspect, placement, refused, revoke};
use crate::{
    cluster::{gossip_key, moves, parking, upgrade},
    node::Node,
    replica::shard::HostedShard,
    status,
};

/// How long a transfer may take before it is told as failed.
const TRANSFER_PATIENCE: Duration = Duration::from_secs(5);
/// How long the meta shard's leader may take to list the apps before the own copy answers.
const LIST_PATIENCE: Duration = Duration::from_secs(2);
/// Says that another broker has passed a call on: two that take each other for the leader must not pass it to and fro.
const FORWARDED: &str = "stentor-forwarded";
/// The longest that a verification waits for a position.
const VERIFY_WAIT: Duration = Duration::from_secs(60);

#[tonic::async_trait]
impl Admin for Api {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        self.admin(&request)?;
        self.cluster_status(request.metadata()).await.map(Response::new)
    }

    async fn shards(&self, request: Request<ShardsRequest>) -> Result<Response<ShardsResponse>, Status> {
        self.admin(&request)?;
        Ok(Response::new(ShardsResponse { shards: self.local_shards()?, time_ms: self.node.host.wall_ms() }))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        self.admin(&request)?;
        let metadata = request.metadata().clone();
        let asked = request.into_inner();
        let view = self.node.meta.view().ok_or_else(|| because(Reason::Unavailable))?;
        let shard = ShardId(asked.shard);
        let Some(hosted) = self.node.replicas.get(shard) else {
            view.placement
                .shards
                .iter()
                .find(|placed| placed.shard == shard.0)
                .ok_or_else(|| because(Reason::UnknownShard))?;
            let leader = moves::settled(&self.node, &view).await.remove(&shard);
            return self.forward_transfer(leader.ok_or_else(|| because(Reason::Unavailable))?, asked, metadata).await;
        };
        let known = hosted.leadership();
        if !known.leads {
            let leader = known.leader.ok_or_else(|| because(Reason::Unavailable))?;
            return self.forward_transfer(leader.broker, asked, metadata).await;
        }
        let unknown = || refused(Reason::Malformed.with(format!("shard {shard} has no voter `{}`", asked.broker)));
        let target = hosted.raft.voter_ids().find(|id| view.broker_name(id.broker) == asked.broker);
        transfer(&self.node, &hosted, target.ok_or_else(unknown)?).await?;
        Ok(Response::new(TransferLeaderResponse { leader: asked.broker }))
    }

    async fn hold(&self, request: Request<HoldRequest>) -> Result<Response<HoldResponse>, Status> {
        let admin = self.admin(&request)?;
        let held = self.handlers().hold(&admin, request.into_inner()).await;
        held.map(Response::new).map_err(refused)
    }

    async fn retention(&self, request: Request<RetentionRequest>) -> Result<Response<RetentionResponse>, Status> {
        let admin = self.admin(&request)?;
        self.handlers().check_level(ROOM).map_err(refused)?;
        let retention_ms = apps::retention(&self.node, &admin.app, request.get_ref().retention_ms).await;
        Ok(Response::new(RetentionResponse { retention_ms: retention_ms.map_err(refused)? }))
    }

    async fn erase_user(&self, request: Request<EraseUserRequest>) -> Result<Response<EraseUserResponse>, Status> {
        let admin = self.admin(&request)?;
        self.handlers().check_level(ROOM).map_err(refused)?;
        erase::user(&self.node, &admin, request.into_inner()).await.map(Response::new).map_err(refused)
    }

    async fn upgrade(&self, request: Request<UpgradeRequest>) -> Result<Response<UpgradeResponse>, Status> {
        self.admin(&request)?;
        match request.into_inner().action() {
            UpgradeAction::Unspecified => {}
            UpgradeAction::Hold => upgrade::hold(&self.node).await.map_err(refused)?,
            UpgradeAction::Finalize => upgrade::finalize(&self.node).await.map_err(refused)?,
        }
        Ok(Response::new(upgrade::status(&self.node).await))
    }

    async fn verify_local(
        &self,
        request: Request<VerifyLocalRequest>,
    ) -> Result<Response<VerifyLocalResponse>, Status> {
        self.admin(&request)?;
        let asked = request.into_inner();
        let wait = Duration::from_millis(asked.wait_ms.into()).min(VERIFY_WAIT);
        let deadline = tokio::time::Instant::now() + wait;
        let at: BTreeMap<u32, u64> =
            asked.at.iter().map(|&ShardPosition { shard, applied_index }| (shard, applied_index)).collect();
        let (node, broker) = (self.node.config.name.clone(), self.node.broker.0);
        let mut response = VerifyLocalResponse { node, broker, ..Default::default() };
        for hosted in self.node.replicas.all().iter() {
            if !at.is_empty() && !at.contains_key(&hosted.shard.0) {
                continue;
            }
            let position = at.get(&hosted.shard.0).copied().unwrap_or(0);
            match verify(hosted, position, deadline).await {
                Ok(report) => response.replicas.push(report),
                // Others have it now.
                Err(_) if hosted.end.is_cancelled() => {}
                Err((kind, what)) => response.problems.push(Problem {
                    kind: kind.into(),
                    node: self.node.config.name.clone(),
                    shard: hosted.shard.0,
                    what,
                }),
            }
        }
        let view = self.node.meta.view();
        let belongs_here = |shard| view.as_ref().is_none_or(|view| view.is_placed(shard, self.node.broker));
        let lacks = |&&shard: &&u32| self.node.replicas.get(ShardId(shard)).is_none() && belongs_here(ShardId(shard));
        for shard in at.keys().filter(lacks) {
            response.problems.push(Problem {
                kind: "missing".into(),
                node: self.node.config.name.clone(),
                shard: *shard,
                what: "this broker has no replica of the shard".into(),
            });
        }
        Ok(Response::new(response))
    }

    async fn list_apps(&self, request: Request<ListAppsRequest>) -> Result<Response<ListAppsResponse>, Status> {
        self.admin(&request)?;
        // Whoever changes keys starts from this list, and a copy that lags would bring a removed one back.
        let (mut metadata, extensions, asked) = request.into_parts();
        if let Ok(Some(mut leader)) = self.other_meta_leader(&mut metadata) {
            let asking = leader.list_apps(Request::from_parts(metadata, extensions, asked));
            if let Ok(Ok(answer)) = tokio::time::timeout(LIST_PATIENCE, asking).await {
                return Ok(answer);
            }
        }
        let view = self.node.meta.view().ok_or_else(|| because(Reason::Unavailable))?;
        Ok(Response::new(ListAppsResponse { apps: view.apps.iter().map(apps::told).collect() }))
    }

    async fn put_app(&self, request: Request<PutAppRequest>) -> Result<Response<PutAppResponse>, Status> {
        let claims = self.admin(&request)?;
        let (mut metadata, extensions, asked) = request.into_parts();
        if let Some(mut leader) = self.other_meta_leader(&mut metadata)? {
            return leader.put_app(Request::from_parts(metadata, extensions, asked)).await;
        }
        apps::put(&self.node, &claims, asked.app.unwrap_or_default()).await.map_err(refused)?;
        Ok(Response::new(PutAppResponse {}))
    }

    async fn revoke(&self, request: Request<RevokeRequest>) -> Result<Response<RevokeResponse>, Status> {
        let admin = self.admin(&request)?;
        revoke::revoke(&self.node, &admin, request.into_inner()).await.map(Response::new).map_err(refused)
    }

    async fn rotate_gossip_key(
        &self,
        request: Request<RotateGossipKeyRequest>,
    ) -> Result<Response<RotateGossipKeyResponse>, Status> {
        self.admin(&request)?;
        gossip_key::rotate_key(&self.node, &request.get_ref().client_id).await.map_err(refused)?;
        Ok(Response::new(RotateGossipKeyResponse {}))
    }

    async fn rebalance(&self, request: Request<RebalanceRequest>) -> Result<Response<RebalanceResponse>, Status> {
        self.admin(&request)?;
        let (mut metadata, extensions, asked) = request.into_parts();
        match self.other_meta_leader(&mut metadata)? {
            Some(mut leader) => leader.rebalance(Request::from_parts(metadata, extensions, asked)).await,
            None => placement::rebalance(&self.node, &asked).await.map(Response::new).map_err(refused),
        }
    }

    async fn move_replica(
        &self,
        request: Request<MoveReplicaRequest>,
    ) -> Result<Response<MoveReplicaResponse>, Status> {
        self.admin(&request)?;
        let (mut metadata, extensions, asked) = request.into_parts();
        if let Some(mut leader) = self.other_meta_leader(&mut metadata)? {
            return leader.move_replica(Request::from_parts(metadata, extensions, asked)).await;
        }
        let MoveReplicaRequest { shard, from, to } = asked;
        moves::move_one(&self.node, ShardId(shard), &from, &to).await.map_err(refused)?;
        Ok(Response::new(MoveReplicaResponse {}))
    }

    async fn change_broker(
        &self,
        request: Request<ChangeBrokerRequest>,
    ) -> Result<Response<ChangeBrokerResponse>, Status> {
        self.admin(&request)?;
        let (mut metadata, extensions, asked) = request.into_parts();
        match self.other_meta_leader(&mut metadata)? {
            Some(mut leader) => leader.change_broker(Request::from_parts(metadata, extensions, asked)).await,
            None => placement::change_broker(&self.node, &asked).await.map(Response::new).map_err(refused),
        }
    }

    async fn preview(&self, request: Request<PreviewRequest>) -> Result<Response<PreviewResponse>, Status> {
        self.admin(&request)?;
        let (mut metadata, extensions, asked) = request.into_parts();
        match self.other_meta_leader(&mut metadata)? {
            Some(mut leader) => {
                let answer = leader.preview(Request::from_parts(metadata, extensions, asked)).await;
                answer.map_err(|status| match status::to_refusal(&status) {
                    Some(refusal) => refused(refusal),
                    None if status.code() == tonic::Code::Unimplemented => status,
                    None => because(Reason::Unavailable),
                })
            }
            None => placement::preview(&self.node, &asked).await.map(Response::new).map_err(refused),
        }
    }

    async fn find_conversations(
        &self,
        request: Request<FindConversationsRequest>,
    ) -> Result<Response<FindConversationsResponse>, Status> {
        let admin = self.admin(&request)?;
        inspect::find(self, &admin, request.into_inner()).await.map(Response::new).map_err(refused)
    }

    async fn inspect_conversation(
        &self,
        request: Request<InspectConversationRequest>,
    ) -> Result<Response<InspectConversationResponse>, Status> {
        let admin = self.admin(&request)?;
        let told = inspect::conversation(self, &admin, request.metadata(), request.get_ref());
        told.await.map(Response::new).map_err(refused)
    }

    async fn inspect_user(
        &self,
        request: Request<InspectUserRequest>,
    ) -> Result<Response<InspectUserResponse>, Status> {
        let admin = self.admin(&request)?;
        inspect::user(self, &admin, request.into_inner()).await.map(Response::new).map_err(refused)
    }

    async fn list_connected(
        &self,
        request: Request<ListConnectedRequest>,
    ) -> Result<Response<ListConnectedResponse>, Status> {
        Ok(Response::new(inspect::connected(self, &self.admin(&request)?)))
    }

    type ReadShardStream = backup::Rows;

    async fn read_shard(&self, request: Request<ReadShardRequest>) -> Result<Response<backup::Rows>, Status> {
        self.admin(&request)?;
        let mut caller = caller(self, request.metadata())?;
        // A large shard may take longer than a token lasts. Only a revocation ends it.
        caller.claims.expires_s = u64::MAX;
        let rows = backup::read(&self.node, request.get_ref()).await.map_err(refused)?;
        Ok(Response::new(while_good(&self.handlers(), caller, rows)))
    }

    async fn restore(&self, request: Request<RestoreRequest>) -> Result<Response<RestoreResponse>, Status> {
        self.admin(&request)?;
        let taken = backup::restore(&self.node, request.into_inner().parts).await.map_err(refused)?;
        Ok(Response::new(RestoreResponse { taken }))
    }

    async fn note_backup(&self, request: Request<NoteBackupRequest>) -> Result<Response<NoteBackupResponse>, Status> {
        self.admin(&request)?;
        backup::note(&self.node, request.get_ref().begun_ms).await.map_err(refused)?;
        Ok(Response::new(NoteBackupResponse {}))
    }
}

impl Api {
    pub(super) fn peer_api(&self, peer: &BrokerInfo) -> Option<AdminClient<grpc::Channel>> {
        let addr: Address = peer.api.parse().ok()?;
        Some(AdminClient::new(self.node.host.channel(addr, &self.node.tls.api).ok()?))
    }

    pub(super) fn api_of(&self, broker: BrokerId) -> Result<AdminClient<grpc::Channel>, Status> {
        let view = self.node.meta.view();
        let known = view.as_ref().and_then(|view| view.brokers.iter().find(|known| known.broker == broker.0));
        known.and_then(|known| self.peer_api(known)).ok_or_else(|| because(Reason::Unavailable))
    }

    /// Whoever leads the meta shard, unless it is this broker.
    fn other_meta_leader(&self, metadata: &mut MetadataMap) -> Result<Option<AdminClient<grpc::Channel>>, Status> {
        let unavailable = || because(Reason::Unavailable);
        let known = self.node.replicas.get(META_SHARD).ok_or_else(unavailable)?.leadership();
        if known.leads {
            return Ok(None);
        }
        if metadata.insert(FORWARDED, MetadataValue::from_static("1")).is_some() {
            return Err(unavailable());
        }
        let leader = known.leader.ok_or_else(unavailable)?.broker;
        self.api_of(leader).map(Some)
    }

    async fn forward_transfer(
        &self,
        leader: BrokerId,
        asked: TransferLeaderRequest,
        metadata: MetadataMap,
    ) -> Result<Response<TransferLeaderResponse>, Status> {
        let unavailable = || because(Reason::Unavailable);
        if metadata.contains_key(FORWARDED) {
            return Err(unavailable());
        }
        let mut metadata = metadata;
        metadata.insert(FORWARDED, MetadataValue::from_static("1"));
        let mut client = self.api_of(leader)?;
        let answer = client.transfer_leader(Request::from_parts(metadata, Default::default(), asked)).await;
        answer.map_err(|status| match status::to_refusal(&status) {
            None if status::may_have_happened(&status) => because(Reason::OutcomeUnknown),
            None => unavailable(),
            Some(refusal) => refused(refusal),
        })
    }
}

async fn transfer(node: &Node, hosted: &HostedShard, target: ReplicaId) -> Result<(), Status> {
    if target == hosted.own {
        return Ok(());
    }
    parking::settle(&node.links.parking, [hosted]).await;
    hosted.raft.trigger().transfer_leader(target).await.map_err(|_| because(Reason::Unavailable))?;
    let mut leadership = hosted.leadership.clone();
    let moved = leadership.wait_for(|known| known.leader == Some(target));
    match tokio::time::timeout(TRANSFER_PATIENCE, moved).await {
        Ok(Ok(_)) => Ok(()),
        _ => {
            Err(refused(Reason::OutcomeUnknown.with("the leader has not moved yet; it may still, or stay where it is")))
        }
    }
}

async fn verify(
    hosted: &HostedShard,
    position: u64,
    deadline: tokio::time::Instant,
) -> Result<ReplicaReport, (&'static str, String)> {
    let mut applied = hosted.reader.applied();
    let reached = applied.wait_for(|id| id.map_or(0, |id| id.index) >= position);
    if tokio::time::timeout_at(deadline, reached).await.is_err() {
        return Err(("lagging", format!("the replica has not applied entry {position}")));
    }
    match hosted.reader.verify().await {
        Ok(report) => Ok(ReplicaReport {
            shard: hosted.shard.0,
            applied_index: report.applied.map_or(0, |id| id.index),
            chain_hash: report.chain_hash,
            events: report.events,
            rows: report.rows,
            state_hash: report.state_hash,
        }),
        Err(ReadError::Damaged(what)) => Err(("damaged", what)),
        Err(ReadError::Contradiction(what)) => Err(("contradiction", what)),
        Err(error) => Err(("unreadable", error.to_string())),
    }
}
