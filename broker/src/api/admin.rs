//! `stentor.v1.Admin`: what this broker knows of its replicas and of the cluster, moving leaders, verifying bytes. Must
//! never report as fine what it could not reach or read.

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt, stream};
use openraft::async_runtime::WatchReceiver;
use stentor_api::{Calls, caller, while_good};
use stentor_engine::rules::ROOM;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::{BrokerInfo, BrokerState},
    reason::Reason,
    v1::{
        ChangeBrokerRequest, ChangeBrokerResponse, EraseUserRequest, EraseUserResponse, HoldRequest, HoldResponse,
        ListAppsRequest, ListAppsResponse, MoveReplicaRequest, MoveReplicaResponse, NodeStatus, NoteBackupRequest,
        NoteBackupResponse, Problem, PutAppRequest, PutAppResponse, ReadShardRequest, RebalanceRequest,
        RebalanceResponse, ReplicaReport, RestoreRequest, RestoreResponse, RetentionRequest, RetentionResponse,
        RevokeRequest, RevokeResponse, RotateGossipKeyRequest, RotateGossipKeyResponse, ShardPosition, ShardStatus,
        ShardsRequest, ShardsResponse, StatusRequest, StatusResponse, TransferLeaderRequest, TransferLeaderResponse,
        UpgradeAction, UpgradeRequest, UpgradeResponse, VerifyLocalRequest, VerifyLocalResponse,
        admin_client::AdminClient, admin_server::Admin,
    },
};
use stentor_raft_store::ReadError;
use stentor_transport::{Address, grpc};
use tonic::{
    Request, Response, Status,
    metadata::{MetadataMap, MetadataValue},
};

use super::{Api, apps, backup, because, erase, placement, refused, revoke};
use crate::{
    gossip, membership,
    meta::MetaView,
    moves,
    node::Node,
    parking::{self, Parking},
    shard::HostedShard,
    status, upgrade,
};

/// How long another broker may take to tell its state.
const PEER_PATIENCE: Duration = Duration::from_secs(2);
/// Brokers that are asked at the same time.
const ASKED_AT_ONCE: usize = 32;
/// How long a transfer may take before it is told as failed.
const TRANSFER_PATIENCE: Duration = Duration::from_secs(5);
/// Says that another broker has passed a call on: two that take each other for the leader must not pass it to and fro.
const FORWARDED: &str = "stentor-forwarded";
/// The longest that a verification waits for a position.
const VERIFY_WAIT: Duration = Duration::from_secs(60);

#[tonic::async_trait]
impl Admin for Api {
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        self.admin(&request)?;
        let view = self.node.meta.view().ok_or_else(|| because(Reason::Unavailable))?;
        let metadata = request.metadata().clone();
        let told = stream::iter(view.brokers.clone())
            .map(|peer| self.shards_of(peer, metadata.clone()))
            .buffered(ASKED_AT_ONCE);
        let (told, ahead): (Vec<_>, Vec<Option<i64>>) = told.unzip().await;
        let mut status = merged(&view, &told);
        status.nodes.iter_mut().zip(ahead).for_each(|(node, ahead_ms)| node.ahead_ms = ahead_ms);
        status.time_ms = self.node.host.wall_ms();
        gossip::add_nodes(&mut status.nodes, self.node.gossip.nodes());
        Ok(Response::new(status))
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
        let hosted = self.node.replicas.get(shard).ok_or_else(|| because(Reason::UnknownShard))?;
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
        let held = Calls::new(self.clone()).hold(&admin, request.into_inner()).await;
        held.map(Response::new).map_err(refused)
    }

    async fn retention(&self, request: Request<RetentionRequest>) -> Result<Response<RetentionResponse>, Status> {
        let admin = self.admin(&request)?;
        Calls::new(self.clone()).check_level(ROOM).map_err(refused)?;
        let retention_ms = apps::retention(&self.node, &admin.app, request.get_ref().retention_ms).await;
        Ok(Response::new(RetentionResponse { retention_ms: retention_ms.map_err(refused)? }))
    }

    async fn erase_user(&self, request: Request<EraseUserRequest>) -> Result<Response<EraseUserResponse>, Status> {
        let admin = self.admin(&request)?;
        Calls::new(self.clone()).check_level(ROOM).map_err(refused)?;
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
        gossip::rotate_key(&self.node).await.map_err(refused)?;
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

    type ReadShardStream = backup::Rows;

    async fn read_shard(&self, request: Request<ReadShardRequest>) -> Result<Response<backup::Rows>, Status> {
        self.admin(&request)?;
        let mut caller = caller(self, request.metadata())?;
        // A large shard may take longer than a token lasts. Only a revocation ends it.
        caller.claims.expires_s = u64::MAX;
        let rows = backup::read(&self.node, request.get_ref()).await.map_err(refused)?;
        Ok(Response::new(while_good(self, caller, rows)))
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
    fn local_shards(&self) -> Result<Vec<ShardStatus>, Status> {
        let view = self.node.meta.view().ok_or_else(|| because(Reason::Unavailable))?;
        let durable = |shard| self.node.store.position(shard).and_then(|position| position.durable);
        let all = self.node.replicas.all();
        Ok(all
            .iter()
            .map(|hosted| {
                shard_status(&self.node.links.parking, &view, hosted, durable(hosted.shard).map_or(0, |id| id.index))
            })
            .collect())
    }

    /// What a broker tells of its replicas, `None` when it cannot be asked; and by how many ms its clock is ahead of this one's.
    async fn shards_of(&self, peer: BrokerInfo, metadata: MetadataMap) -> (Told, Option<i64>) {
        if peer.broker == self.node.broker.0 {
            let shards = self.local_shards().ok();
            return ((peer, shards), Some(0));
        }
        let (asked_ms, asked) = (self.node.host.wall_ms(), tokio::time::Instant::now());
        let shards = async {
            let mut client = self.peer_api(&peer)?;
            let answer =
                client.shards(Request::from_parts(metadata, Default::default(), ShardsRequest {})).await.ok()?;
            Some(answer.into_inner())
        };
        let answer = tokio::time::timeout(PEER_PATIENCE, shards).await.ok().flatten();
        // It looked at its clock half-way. One of an older release does not say.
        let own_ms = asked_ms + asked.elapsed().as_millis() as u64 / 2;
        let its_ms = answer.as_ref().map(|answer| answer.time_ms).filter(|&time_ms| time_ms > 0);
        let ahead_ms = its_ms.map(|its_ms| its_ms as i64 - own_ms as i64);
        ((peer, answer.map(|answer| answer.shards)), ahead_ms)
    }

    fn peer_api(&self, peer: &BrokerInfo) -> Option<AdminClient<grpc::Channel>> {
        let addr: Address = peer.api.parse().ok()?;
        Some(AdminClient::new(self.node.host.channel(addr, &self.node.tls.api).ok()?))
    }

    fn api_of(&self, broker: BrokerId) -> Result<AdminClient<grpc::Channel>, Status> {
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

fn shard_status(parking: &Parking, view: &MetaView, hosted: &HostedShard, durable_checkpoint: u64) -> ShardStatus {
    let metrics = hosted.raft.metrics().borrow_watched().clone();
    let name = |id: &ReplicaId| view.broker_name(id.broker);
    let acked = hosted.is_confirmed() || !parking.lease_left(hosted.shard).is_zero();
    let known = hosted.leadership();
    let placement = view.slots.shard(hosted.shard);
    let voters: Vec<_> = metrics.membership_config.voter_ids().collect();
    let learners: Vec<_> = metrics.membership_config.membership().learner_ids().collect();
    ShardStatus {
        shard: hosted.shard.0,
        leader: known.leader.map(|leader| name(&leader)).unwrap_or_default(),
        term: known.term,
        last_log_index: metrics.last_log_index.unwrap_or(0),
        applied_index: metrics.last_applied.map_or(0, |id| id.index),
        quorum: if known.leads { acked } else { known.leader.is_some() },
        voters: voters.iter().map(name).collect(),
        learners: learners.iter().map(name).collect(),
        voter_ids: voters.iter().map(|id| id.broker.0).collect(),
        learner_ids: learners.iter().map(|id| id.broker.0).collect(),
        durable_checkpoint,
        first_slot: hosted.slots.start.into(),
        end_slot: hosted.slots.end.into(),
        initialized: placement.is_some_and(|p| p.initialized),
        settled: membership::is_settled(view, hosted),
    }
}

/// A broker, and its replicas if it could be asked.
type Told = (BrokerInfo, Option<Vec<ShardStatus>>);

/// One picture of what all brokers told. A shard is as its leader tells it; without one, as the replica of the highest
/// term does, and then it has no quorum.
fn merged(view: &MetaView, told: &[Told]) -> StatusResponse {
    let mut shards: BTreeMap<u32, ShardStatus> = BTreeMap::new();
    for (peer, statuses) in told {
        for status in statuses.iter().flatten() {
            let leads = status.leader == peer.name;
            let rank = |status: &ShardStatus, leads: bool| (leads, status.term);
            let known = shards.get(&status.shard);
            if known.is_none_or(|known| rank(status, leads) > rank(known, known.quorum)) {
                shards.insert(status.shard, ShardStatus { quorum: leads && status.quorum, ..status.clone() });
            }
        }
    }
    // Those of which nobody could tell anything: no quorum is known, and nothing against their members.
    for placement in &view.placement.shards {
        let placed = || placement.replicas.iter().map(|&id| ReplicaId::from_u64(id).broker);
        shards.entry(placement.shard).or_insert_with(|| ShardStatus {
            shard: placement.shard,
            voters: placed().map(|broker| view.broker_name(broker)).collect(),
            voter_ids: placed().map(|broker| broker.0).collect(),
            initialized: placement.initialized,
            first_slot: placement.first_slot,
            end_slot: placement.end_slot,
            settled: true,
            ..Default::default()
        });
    }
    let nodes = told.iter().map(|(peer, statuses)| {
        let of = |status: &ShardStatus| {
            let last = shards.get(&status.shard).map_or(0, |leader| leader.last_log_index);
            last.saturating_sub(status.applied_index)
        };
        let leaders = shards.values().filter(|shard| shard.leader == peer.name && shard.quorum).count();
        NodeStatus {
            name: peer.name.clone(),
            role: "broker".into(),
            state: if statuses.is_some() { "up" } else { "unreachable" }.into(),
            leaders: leaders as u32,
            lag: statuses.iter().flatten().map(of).max().unwrap_or(0),
            api: peer.api.clone(),
            zone: view.zone(BrokerId(peer.broker)).to_owned(),
            draining: view.state(BrokerId(peer.broker)) != BrokerState::Unspecified,
            ..Default::default()
        }
    });
    StatusResponse {
        backup_ms: view.backup_ms,
        cluster_id: view.cluster_id.clone(),
        placement_version: view.version(),
        nodes: nodes.collect(),
        shards: shards.values().cloned().collect(),
        ..Default::default()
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

#[cfg(test)]
#[path = "admin_tests.rs"]
mod tests;
