//! `stentor.v1.Admin`: status, leader transfers and verification. What is unreachable is never reported as healthy.

use std::{collections::BTreeMap, time::Duration};

use stentor_api::{caller, while_good};
use stentor_engine::rules::LEVEL_4;
use stentor_proto::{
    ids::{BrokerId, META_SHARD, ReplicaId, ShardId},
    internal::BrokerInfo,
    method::{Method, admin},
    reason::Reason,
    text::quoted,
    v1::{
        self, PreviewRequest, PreviewResponse, Problem, ReadShardRequest, Refusal, ReplicaReport, ShardPosition,
        TransferLeaderRequest, TransferLeaderResponse, UpgradeAction, VerifyLocalRequest, VerifyLocalResponse,
        admin_client::AdminClient, admin_server::Admin,
    },
};
use stentor_raft_store::ReadError;
use stentor_transport::{Address, grpc};
use tonic::{
    Request, Response, Status,
    metadata::{MetadataMap, MetadataValue},
};

use super::webhooks::{self, dead_letters, kafka};
use super::{Api, app_config, apps, backup, because, erase, inspect, placement, refused, scrub};
use super::{levels::Level, list_users, safeguards, suspend};
use crate::{
    cluster::{gossip_key, moves, parking, upgrade},
    node::Node,
    replica::shard::HostedShard,
    status,
};

/// How long a transfer may take before it is told as failed.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the meta shard's leader may take to list the apps before the own copy answers.
const LIST_TIMEOUT: Duration = Duration::from_secs(2);
/// Says that another broker has passed a call on: two that take each other for the leader must not pass it to and fro.
const FORWARDED: &str = "stentor-forwarded";
/// The longest that a verification waits for a position.
const VERIFY_WAIT: Duration = Duration::from_secs(60);

/// Implements the service from a table, so that every method checks the caller's [`Level`] first, and every change
/// reaches the audit log. With `via`, the request goes to the broker that the named function returns, if there is one.
macro_rules! admin_table {
    (|$api:ident, $node:ident, $admin:ident, $metadata:ident, $request:ident|
     $($name:ident($method:ident) for $level:ident $(via $other:ident)? => $handle:expr,)*) => {
        #[tonic::async_trait]
        #[allow(unused_variables, unused_mut, reason = "no method needs all of the arguments")]
        impl Admin for Api {
            $(async fn $name(
                &self,
                request: Request<<admin::$method as Method>::Request>,
            ) -> Result<Response<<admin::$method as Method>::Response>, Status> {
                let $admin = self.admin(request.metadata(), Level::$level, stringify!($method))?;
                let ($api, $node) = (self, &self.node);
                let (mut $metadata, _, $request) = request.into_parts();
                $(if let Some(mut other) = self.$other(&mut $metadata)? {
                    return other.$name(Request::from_parts($metadata, Default::default(), $request)).await;
                })?
                let call = self.begin_call::<admin::$method>(&$metadata, Level::$level, &$request);
                let result: Result<<admin::$method as Method>::Response, Status> = async {
                    let response: Result<_, Refusal> = $handle;
                    response.map_err(refused)
                }
                .await;
                call.finish(&result).await;
                result.map(Response::new)
            })*

            type ReadShardStream = backup::Rows;

            async fn read_shard(&self, request: Request<ReadShardRequest>) -> Result<Response<backup::Rows>, Status> {
                self.admin(request.metadata(), Level::Operator, "ReadShard")?;
                let mut caller = caller(self, request.metadata())?;
                // A large shard may take longer than a token lasts. Only a revocation ends it.
                caller.claims.expires_s = u64::MAX;
                let rows = backup::read(&self.node, request.get_ref()).await.map_err(refused)?;
                self.note_shard_read(request.metadata()).await;
                Ok(Response::new(while_good(&self.handlers(), caller, rows)))
            }
        }
    };
}

admin_table! { |api, node, admin, metadata, request|
    status(Status) for Operator => Ok(api.cluster_status(&metadata).await?),
    shards(Shards) for Operator => Ok(api.local_report().await?),
    transfer_leader(TransferLeader) for Operator => Ok(api.transfer(metadata, request).await?),
    verify_local(VerifyLocal) for Operator => Ok(api.verify(request).await),
    scrub(Scrub) for Operator => Ok(scrub::all(api, (&admin, &metadata), request).await?),
    upgrade(Upgrade) for Operator => change_upgrade(node, request.action()).await,
    list_apps(ListApps) for AppAdmin => {
        let is_confined = api.is_confined(&metadata);
        let mut listed = api.apps(metadata).await.map_err(refused)?;
        listed.apps.retain(|known| !is_confined || known.app == admin.app.as_str());
        Ok(listed)
    },
    put_app(PutApp) for AppAdmin via other_meta_leader =>
        apps::put(node, &admin, api.is_confined(&metadata), request.app.unwrap_or_default()).await.map(|()| v1::PutAppResponse {}),
    remove_app(RemoveApp) for AppAdmin => super::remove_app::run(api, &admin, api.is_operator(&metadata), request).await,
    revoke(Revoke) for AppAdmin => super::push::revoke(api, &admin, request).await,
    rotate_gossip_key(RotateGossipKey) for Operator =>
        gossip_key::rotate_key(node, &request.client_id).await.map(|()| v1::RotateGossipKeyResponse {}),
    rebalance(Rebalance) for Operator via other_meta_leader => placement::rebalance(node, &request).await,
    move_replica(MoveReplica) for Operator via other_meta_leader =>
        moves::move_one(node, ShardId(request.shard), &request.from, &request.to).await.map(|()| v1::MoveReplicaResponse {}),
    split_shard(SplitShard) for Operator via other_meta_leader =>
        crate::cluster::split_planner::split_one(node, &request).await,
    get_auto_split(GetAutoSplit) for Operator via other_meta_leader => super::auto_split::get(node).await,
    set_auto_split(SetAutoSplit) for Operator via other_meta_leader => super::auto_split::set(api, request).await,
    change_broker(ChangeBroker) for Operator via other_meta_leader => placement::change_broker(node, &request).await,
    rescue(Rescue) for Operator => crate::cluster::rescue::run(node, &request).await,
    preview(Preview) for Operator => Ok(api.preview_at_leader(metadata, request).await?),
    restore(Restore) for Operator => backup::restore(node, request.parts).await.map(|taken| v1::RestoreResponse { taken }),
    note_backup(NoteBackup) for Operator => backup::note(node, request).await.map(|()| v1::NoteBackupResponse {}),
    get_backup_state(GetBackupState) for Operator => backup::state::get(node),
    set_restore_state(SetRestoreState) for Operator => backup::state::set_restore(api, &admin, request).await,
    restore_settings(RestoreSettings) for Operator via other_meta_leader =>
        backup::state::restore_settings(api, &admin, &metadata, request.settings.unwrap_or_default()).await,
    hold(Hold) for AppAdmin => api.handlers().hold(&admin, request).await,
    retention(Retention) for AppAdmin => {
        api.handlers().check_level(LEVEL_4).map_err(refused)?;
        apps::retention(node, &admin.app, request.retention_ms).await.map(|ms| v1::RetentionResponse { retention_ms: ms })
    },
    erase_user(EraseUser) for AppAdmin => {
        api.handlers().check_level(LEVEL_4).map_err(refused)?;
        super::bots::forget(api, &admin.app, &request.user).await.map_err(refused)?;
        erase::user_and_updates(api, &admin, request).await
    },
    find_conversations(FindConversations) for AppAdmin => inspect::find(api, &admin, request).await,
    inspect_conversation(InspectConversation) for Operator => inspect::conversation(api, &admin, &metadata, &request).await,
    inspect_user(InspectUser) for AppAdmin => {
        let user = inspect::user(api, &admin, request).await;
        if api.is_confined(&metadata) { user.map(inspect::without_topology) } else { user }
    },
    get_safeguards(GetSafeguards) for Operator via other_meta_leader => safeguards::get(node).await,
    set_safeguards(SetSafeguards) for Operator via other_meta_leader => safeguards::set(api, request).await,
    suspend_user(SuspendUser) for AppAdmin => suspend::set(api, &metadata, &admin, request).await,
    list_suspensions(ListSuspensions) for AppAdmin via other_meta_leader => suspend::list(node, &admin.app, request).await,
    list_users(ListUsers) for AppAdmin => list_users::page(api, &admin, request).await,
    list_reports(ListReports) for AppAdmin => super::reports::list(api, &admin, request).await,
    count_reports(CountReports) for AppAdmin => super::reports::count(api, &admin).await,
    get_report(GetReport) for AppAdmin => Box::pin(super::reports::get(api, &admin, request.id)).await,
    resolve_report(ResolveReport) for AppAdmin => Box::pin(super::reports::resolve(api, &metadata, &admin, request)).await,
    list_audit_records(ListAuditRecords) for AppAdmin => super::ledgers::list_records(api, &metadata, &admin, request).await,
    set_audit_retention(SetAuditRetention) for AppAdmin via other_meta_leader =>
        super::ledgers::set_retention(api, &metadata, &admin.app, request).await,
    get_hold(GetHold) for AppAdmin => inspect::hold(api, &admin, request).await,
    get_app_config(GetAppConfig) for AppAdmin via other_meta_leader => app_config::get(node, &admin.app).await,
    set_app_config(SetAppConfig) for AppAdmin via other_meta_leader =>
        app_config::set(api, &metadata, &admin.app, request.config.unwrap_or_default()).await,
    get_push_delivery(GetPushDelivery) for AppAdmin via other_meta_leader => super::push::get(api, &admin.app).await,
    set_push_delivery(SetPushDelivery) for AppAdmin via other_meta_leader => super::push::set(api, &admin.app, request).await,
    get_push_providers(GetPushProviders) for AppAdmin via other_meta_leader => super::push_providers::get(api, &admin.app).await,
    set_push_providers(SetPushProviders) for AppAdmin via other_meta_leader =>
        super::push_providers::set(api, &admin.app, request).await,
    get_content_checks(GetContentChecks) for AppAdmin via other_meta_leader => super::content_checks::get(api, &admin.app).await,
    put_word_filter(PutWordFilter) for AppAdmin via other_meta_leader =>
        super::content_checks::put_filter(api, &admin.app, request).await,
    set_send_hook(SetSendHook) for AppAdmin via other_meta_leader =>
        super::content_checks::set_hook(api, &admin.app, request).await,
    get_payment_provider(GetPaymentProvider) for AppAdmin via other_meta_leader => super::payment_provider::get(api, &admin.app).await,
    set_payment_provider(SetPaymentProvider) for AppAdmin via other_meta_leader =>
        super::payment_provider::set(api, &admin.app, request).await,
    create_webhook(CreateWebhook) for AppAdmin via other_meta_leader => webhooks::create(api, &admin.app, request).await,
    list_webhooks(ListWebhooks) for AppAdmin via other_meta_leader => webhooks::list(api, &admin.app, request).await,
    update_webhook(UpdateWebhook) for AppAdmin via other_meta_leader => webhooks::update(api, &admin.app, request).await,
    remove_webhook(RemoveWebhook) for AppAdmin via other_meta_leader =>
        webhooks::remove(api, &admin.app, &request.webhook).await,
    rotate_webhook_secret(RotateWebhookSecret) for AppAdmin via other_meta_leader =>
        webhooks::rotate(api, &admin.app, request).await,
    test_webhook(TestWebhook) for AppAdmin via other_meta_leader => webhooks::test(api, &admin.app, &request.webhook).await,
    list_dead_letters(ListDeadLetters) for AppAdmin via other_meta_leader => dead_letters::list(api, &admin.app, request).await,
    resolve_dead_letters(ResolveDeadLetters) for AppAdmin via other_meta_leader =>
        dead_letters::resolve(api, &admin.app, request).await,
    get_kafka_sink(GetKafkaSink) for AppAdmin via other_meta_leader => kafka::get(api, &admin.app, request).await,
    set_kafka_sink(SetKafkaSink) for AppAdmin via other_meta_leader => kafka::set(api, &metadata, &admin.app, request).await,
    get_app_usage(GetAppUsage) for AppAdmin => {
        api.handlers().check_level(stentor_engine::rules::LEVEL_5).map_err(refused)?;
        crate::cluster::quota::usage(node, &admin.app).await
    },
    get_search_status(GetSearchStatus) for AppAdmin via other_meta_leader =>
        super::search::status(api, &admin, api.is_confined(&metadata)).await,
    change_search(ChangeSearch) for AppAdmin via other_meta_leader => super::search::change(api, &admin.app, &request).await,
    create_bot(CreateBot) for AppAdmin via other_meta_leader => Box::pin(super::bots::create(api, &admin, request)).await,
    list_bots(ListBots) for AppAdmin via other_meta_leader => super::bots::list(api, &admin.app, request).await,
    update_bot(UpdateBot) for AppAdmin via other_meta_leader => super::bots::update(api, &admin.app, request).await,
    replace_bot_token(ReplaceBotToken) for AppAdmin via other_meta_leader =>
        super::bots::replace_token(api, &admin.app, request).await,
    get_bot_address(GetBotAddress) for AppAdmin via other_meta_leader =>
        Box::pin(super::bots::address(api, &admin.app, request)).await,
    remove_bot(RemoveBot) for AppAdmin via other_meta_leader => super::bots::remove(api, &admin.app, &request.user).await,
    list_connected(ListConnected) for AppAdmin => Ok(inspect::connected(api, &admin).await),
}

async fn change_upgrade(node: &Node, action: UpgradeAction) -> Result<v1::UpgradeResponse, Refusal> {
    match action {
        UpgradeAction::Unspecified => {}
        UpgradeAction::Hold => upgrade::hold(node).await?,
        UpgradeAction::Finalize => upgrade::finalize(node).await?,
    }
    Ok(upgrade::status(node).await)
}

impl Api {
    async fn transfer(
        &self,
        metadata: MetadataMap,
        asked: TransferLeaderRequest,
    ) -> Result<TransferLeaderResponse, Status> {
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
        let unknown =
            || refused(Reason::Malformed.invalid("broker", quoted(&asked.broker), format!("a voter of shard {shard}")));
        let target = hosted.raft.voter_ids().find(|id| view.broker_name(id.broker) == asked.broker);
        transfer(&self.node, &hosted, target.ok_or_else(unknown)?).await?;
        Ok(TransferLeaderResponse { leader: asked.broker })
    }

    async fn verify(&self, asked: VerifyLocalRequest) -> VerifyLocalResponse {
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
        response
    }

    /// Prefers the meta leader's list: key changes start from it, and a stale copy would bring a removed key back.
    async fn apps(&self, mut metadata: MetadataMap) -> Result<v1::ListAppsResponse, Refusal> {
        if let Ok(Some(mut leader)) = self.other_meta_leader(&mut metadata) {
            let asking = leader.list_apps(Request::from_parts(metadata, Default::default(), v1::ListAppsRequest {}));
            if let Ok(Ok(answer)) = tokio::time::timeout(LIST_TIMEOUT, asking).await {
                return Ok(answer.into_inner());
            }
        }
        let view = self.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
        Ok(v1::ListAppsResponse { apps: view.apps.iter().map(apps::told).collect() })
    }

    async fn preview_at_leader(
        &self,
        mut metadata: MetadataMap,
        asked: PreviewRequest,
    ) -> Result<PreviewResponse, Status> {
        let Some(mut leader) = self.other_meta_leader(&mut metadata)? else {
            return placement::preview(&self.node, &asked).await.map_err(refused);
        };
        let answer = leader.preview(Request::from_parts(metadata, Default::default(), asked)).await;
        answer.map(Response::into_inner).map_err(|status| match status::to_refusal(&status) {
            Some(refusal) => refused(refusal),
            None if status.code() == tonic::Code::Unimplemented => status,
            None => because(Reason::Unavailable),
        })
    }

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
        mut metadata: MetadataMap,
    ) -> Result<TransferLeaderResponse, Status> {
        let unavailable = || because(Reason::Unavailable);
        if metadata.insert(FORWARDED, MetadataValue::from_static("1")).is_some() {
            return Err(unavailable());
        }
        let mut client = self.api_of(leader)?;
        let answer = client.transfer_leader(Request::from_parts(metadata, Default::default(), asked)).await;
        answer.map(Response::into_inner).map_err(|status| match status::to_refusal(&status) {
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
    parking::settle(&node.links.parking, &[hosted]).await;
    hosted.raft.trigger().transfer_leader(target).await.map_err(|_| because(Reason::Unavailable))?;
    let mut leadership = hosted.leadership.clone();
    let moved = leadership.wait_for(|known| known.leader == Some(target));
    match tokio::time::timeout(TRANSFER_TIMEOUT, moved).await {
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
    // A replica that is removed meanwhile never gets there.
    if !matches!(hosted.end.run_until_cancelled(tokio::time::timeout_at(deadline, reached)).await, Some(Ok(_))) {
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
