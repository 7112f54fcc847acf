//! The public and admin API on a broker. Every request is authenticated, then routed to the shard's leader.

mod acts;
mod admin;
mod app_config;
mod apps;
mod auto_split;
mod backup;
mod bots;
mod consumer_groups;
mod content_checks;
mod erase;
mod inspect;
mod integrations;
mod ledgers;
mod levels;
mod list_users;
mod meta;
mod operator;
mod payment_provider;
mod placement;
mod push;
mod push_providers;
mod remove_app;
mod reports;
mod revoke;
mod safeguards;
mod scrub;
mod search;
mod settings_budget;
mod status;
mod suspend;
mod token_rules;
mod url_password;
mod webhooks;

use std::{ops::RangeInclusive, sync::Arc};

use stentor_api::{Acks, Cluster, Handlers, RateLimiter, Receipts, Subscription, until_disowned};
use stentor_engine::{effect::Outcome, limits, slots::Slots};
use stentor_gossip::Gossip;
use stentor_proto::{
    Bytes,
    ids::{AppId, ApplyLevel, ShardId},
    internal::{ChangeGroup, GroupChanged, Heads, Integrations, Lookup, Read, lookup_done},
    reason::Reason,
    v1::{AppConfig, ConversationState, HistoryResponse, Refusal, Safeguards, SubscribeRequest},
};
use stentor_transport::{
    Host,
    for_app::ForApp,
    outbound::Outbound,
    token::{Caller, Claims},
};
use tokio::time::Instant;
use tonic::Status;

use crate::{
    node::{Node, router},
    status::from_refusal,
};

/// The cluster as this broker reaches it; cheap to clone.
#[derive(Clone)]
pub(crate) struct Api {
    node: Arc<Node>,
}

fn refused(refusal: Refusal) -> Status {
    from_refusal(&refusal)
}

fn because(reason: Reason) -> Status {
    refused(reason.refusal())
}

impl Api {
    pub(crate) fn new(node: Arc<Node>) -> Self {
        Self { node }
    }

    pub(crate) fn handlers(&self) -> Handlers {
        Handlers::new(Arc::new(self.clone()))
    }
}

#[tonic::async_trait]
impl Cluster for Api {
    fn host(&self) -> &Host {
        &self.node.host
    }

    fn time_ms(&self) -> u64 {
        self.node.wall_ms()
    }

    fn gossip(&self) -> &Gossip {
        &self.node.gossip
    }

    fn receipts(&self) -> &Receipts {
        &self.node.receipts
    }

    fn caller(&self, bearer: &str) -> Result<Caller, Refusal> {
        let view = self.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
        let (token, target) = ForApp::split(bearer)?;
        let mut caller = self.node.unknown_keys.verify(&view.keys, token, self.node.host.wall_ms())?;
        if let Some(target) = target {
            if target.app != caller.app {
                let has_operator_key = self.node.operator_keys.lock().iter().any(|key| caller.is_signed_by(key));
                operator::may_act_for(has_operator_key, &view.apps, &caller, &target)?;
            }
            caller = caller.act_for(target)?;
            view.keys.check(&caller, self.node.host.wall_ms() / 1_000)?;
        }
        Ok(caller)
    }

    fn check_suspension(&self, user: &Claims) -> Result<(), Refusal> {
        let view = self.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
        Ok(view.keys.check_suspension(user, self.node.host.wall_ms() / 1_000)?)
    }

    fn check_grant(&self, grant: &stentor_transport::token::grant::SignedGrant) -> Result<(), Refusal> {
        let view = self.node.meta.view().ok_or_else(|| Reason::Unavailable.refusal())?;
        Ok(view.keys.check_grant(grant, self.node.host.wall_ms() / 1_000)?)
    }

    fn has_suspensions(&self, app: &AppId) -> bool {
        self.node.meta.view().is_some_and(|view| view.keys.has_suspensions(app))
    }

    async fn record_sign_out(&self, sign_out: stentor_proto::internal::Revoke) -> Result<(), Refusal> {
        super::sign_out::record(&self.node, sign_out).await
    }

    async fn commit_group(&self, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
        Api::commit_group(self, change).await
    }

    async fn commit_bot_webhook(&self, change: stentor_proto::internal::ChangeBotWebhook) -> Result<u64, Refusal> {
        Api::commit_bot_webhook(self, change).await
    }

    fn bot_by_number(&self, number: u64) -> Option<(AppId, stentor_proto::ids::UserId)> {
        self.node.meta.view()?.keys.bot_by_number(number)
    }

    fn acks(&self) -> &Acks {
        &self.node.acks
    }

    async fn enable_push(
        &self,
        request: stentor_proto::internal::EnablePushRequest,
    ) -> Result<stentor_proto::v1::GetPushKeyResponse, Refusal> {
        push::enable(self, request).await
    }

    async fn disowned(&self, caller: &Caller) -> Refusal {
        let judge =
            |caller: &Caller, now_s| self.node.meta.view().map_or(Ok(()), |view| view.keys.check(caller, now_s));
        until_disowned(self.node.meta.watch(), (self.host(), caller), judge).await
    }

    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason> {
        let view = self.node.meta.view().ok_or(Reason::Unavailable)?;
        view.slots.shard_of_id(app.as_str(), id).ok_or(Reason::Unavailable)
    }

    fn shards(&self) -> Vec<ShardId> {
        self.node.meta.view().map(|view| view.slots.shards().map(|(shard, _)| shard).collect()).unwrap_or_default()
    }

    fn shard_slots(&self) -> Vec<(ShardId, std::ops::Range<u16>)> {
        self.node.meta.view().map(|view| view.slots.shard_slots()).unwrap_or_default()
    }

    fn cover(&self, slots: Slots) -> Vec<(ShardId, Slots)> {
        self.node.meta.view().map(|view| view.slots.cover(slots)).unwrap_or_default()
    }

    fn origin(&self, slot: u16) -> Slots {
        self.node.meta.view().map(|view| view.slots.origin(slot)).unwrap_or_default()
    }

    fn level(&self) -> ApplyLevel {
        self.node.levels.active()
    }

    fn instance(&self) -> u64 {
        self.node.meta.view().filter(|view| view.restoring == 0).map_or(0, |view| view.instance)
    }

    fn app_config(&self, app: &AppId) -> Arc<AppConfig> {
        self.node.meta.view().map(|view| view.keys.config(app)).unwrap_or_default()
    }

    fn apps(&self) -> Vec<AppId> {
        self.node.meta.view().map(|view| view.keys.apps()).unwrap_or_default()
    }

    fn integrations(&self, app: &AppId) -> Arc<Integrations> {
        self.node.meta.view().map(|view| view.keys.integrations(app)).unwrap_or_default()
    }

    fn search_route(&self) -> &stentor_api::SearchRoute {
        &self.node.search
    }

    fn outbound(&self) -> &Outbound {
        &self.node.outbound
    }

    fn media_servers(&self) -> &stentor_transport::rtc::MediaServers {
        &self.node.media_servers
    }

    fn rtc_counters(&self) -> stentor_api::RtcCounters {
        self.node.metrics.rtc.clone()
    }

    fn content_checks(&self, app: &AppId) -> Option<Arc<stentor_api::screening::Checks>> {
        self.node.screener.checks(app, self.integrations(app))
    }

    fn safeguards(&self) -> Safeguards {
        self.node.meta.view().map(|view| view.safeguards).unwrap_or_default()
    }

    fn rate_limiter(&self) -> &RateLimiter {
        &self.node.rates
    }

    fn audit_queue(&self) -> &stentor_api::AuditQueue {
        &self.node.audit
    }

    fn audit_records_lost(&self, count: u64) {
        self.node.metrics.audit_records_lost.inc_by(count);
    }

    fn max_body_bytes(&self) -> usize {
        limits::DEFAULT_MAX_BODY_BYTES
    }

    async fn propose(&self, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal> {
        router::propose_run(&self.node, shard, command).await
    }

    fn sent(&self, app: &AppId, conversation: &str, seqs: RangeInclusive<u64>, since: Instant) {
        self.node.hook.traces.iter().for_each(|traces| traces.sent(app.as_str(), conversation, seqs.clone(), since));
    }

    async fn read(&self, read: Read) -> Result<HistoryResponse, Refusal> {
        router::read(&self.node, read).await
    }

    async fn heads(&self, heads: Heads) -> Result<Vec<ConversationState>, Refusal> {
        router::heads(&self.node, heads).await
    }

    async fn lookup(&self, lookup: Lookup) -> Result<lookup_done::Result, Refusal> {
        router::lookup(&self.node, lookup).await
    }

    async fn feed_moved(&self, app: &AppId, shard: ShardId, after: u64) {
        crate::node::feed_waits::moved(&self.node, (app, ""), shard, after).await;
    }

    async fn inbox_moved(&self, app: &AppId, shard: ShardId, bot: &str, after: u64) {
        crate::node::feed_waits::moved(&self.node, (app, bot), shard, after).await;
    }

    /// Streams end where devices' connections do.
    fn subscribe(self: Arc<Self>, _: &Caller, _: &SubscribeRequest) -> Result<Subscription, Refusal> {
        Err(Reason::NotBuilt.with("a broker has no live events: ask a gateway"))
    }
}
