//! Implements the API's `Cluster` for a gateway, which forwards every command and read to the shard's leader.

use std::{ops::RangeInclusive, sync::Arc};

use stentor_api::{Acks, Cluster, Handlers, RateLimiter, Receipts, Subscription, until_disowned};
use stentor_engine::{effect::Outcome, slots::Slots};
use stentor_gossip::Gossip;
use stentor_proto::{
    Bytes,
    ids::{AppId, ApplyLevel, ShardId},
    internal::{
        ChangeGroup, GroupChanged, Heads, Integrations, Lookup, Outcomes, Read, gateway_frame::Frame, lookup_done,
    },
    reason::Reason,
    v1::{AppConfig, ConversationState, CopyFileRequest, File, HistoryResponse, Refusal, Safeguards, SubscribeRequest},
};
use stentor_transport::{
    Host,
    for_app::ForApp,
    outbound::Outbound,
    token::{Caller, Claims},
};
use tokio::time::Instant;

use crate::{
    core::Core,
    files::Files,
    inbox::{Reply, answer_to},
    session::subscription,
};

async fn ask(core: &Core, shard: u32, frame: Frame) -> Result<Reply, Refusal> {
    answer_to(|ticket| core.ask(ShardId(shard), frame, ticket)).await
}

fn unexpected<T>() -> Result<T, Refusal> {
    Err(Reason::Internal.refusal())
}

#[tonic::async_trait]
impl Cluster for Core {
    fn host(&self) -> &Host {
        &self.host
    }

    fn time_ms(&self) -> u64 {
        self.cluster_clock.correct(self.wall_ms())
    }

    fn gossip(&self) -> &Gossip {
        &self.gossip
    }

    fn receipts(&self) -> &Receipts {
        &self.receipts
    }

    fn caller(&self, bearer: &str) -> Result<Caller, Refusal> {
        if !self.knows_placement() {
            return Err(Reason::Unavailable.refusal());
        }
        let (token, target) = ForApp::split(bearer)?;
        let caller = self.verify(token)?;
        match target {
            None => Ok(caller),
            Some(target) if caller.admin && target.app != caller.app => {
                Err(Reason::WrongApp.with("a gateway lets an admin act only in the token's own app"))
            }
            Some(target) => caller.act_for(target).and_then(|acting| self.check_suspension(&acting).map(|()| acting)),
        }
    }

    fn check_suspension(&self, user: &Claims) -> Result<(), Refusal> {
        Ok(self.keys().check_suspension(user, self.wall_ms() / 1_000)?)
    }

    fn check_grant(&self, grant: &stentor_transport::token::grant::SignedGrant) -> Result<(), Refusal> {
        Ok(self.keys().check_grant(grant, self.wall_ms() / 1_000)?)
    }

    fn has_suspensions(&self, app: &AppId) -> bool {
        self.keys().has_suspensions(app)
    }

    async fn record_sign_out(&self, sign_out: stentor_proto::internal::Revoke) -> Result<(), Refusal> {
        crate::sign_out::record(self, sign_out).await
    }

    async fn commit_group(&self, change: ChangeGroup) -> Result<GroupChanged, Refusal> {
        crate::consumer_groups::commit(self, change).await
    }

    async fn commit_bot_webhook(&self, change: stentor_proto::internal::ChangeBotWebhook) -> Result<u64, Refusal> {
        crate::consumer_groups::commit_bot_webhook(self, change).await
    }

    fn bot_by_number(&self, number: u64) -> Option<(AppId, stentor_proto::ids::UserId)> {
        self.keys().bot_by_number(number)
    }

    fn acks(&self) -> &Acks {
        &self.acks
    }

    async fn enable_push(
        &self,
        request: stentor_proto::internal::EnablePushRequest,
    ) -> Result<stentor_proto::v1::GetPushKeyResponse, Refusal> {
        crate::enable_push::request(self, request).await
    }

    fn push_sender(&self) -> Option<&stentor_api::PushSender> {
        Some(&self.push_sender)
    }

    async fn disowned(&self, caller: &Caller) -> Refusal {
        let judge = |caller: &Caller, now_s| self.keys().check(caller, now_s);
        until_disowned(self.watch_keys(), (self.host(), caller), judge).await
    }

    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason> {
        Core::shard_of(self, app, id)
    }

    fn shards(&self) -> Vec<ShardId> {
        self.shard_ids()
    }

    fn shard_slots(&self) -> Vec<(ShardId, std::ops::Range<u16>)> {
        self.with_slots(|map| map.shard_slots())
    }

    fn cover(&self, slots: Slots) -> Vec<(ShardId, Slots)> {
        self.with_slots(|map| map.cover(slots))
    }

    fn origin(&self, slot: u16) -> Slots {
        self.with_slots(|map| map.origin(slot))
    }

    fn level(&self) -> ApplyLevel {
        Core::level(self)
    }

    fn instance(&self) -> u64 {
        self.instance_number()
    }

    fn app_config(&self, app: &AppId) -> Arc<AppConfig> {
        self.keys().config(app)
    }

    fn apps(&self) -> Vec<AppId> {
        self.keys().apps()
    }

    fn integrations(&self, app: &AppId) -> Arc<Integrations> {
        self.keys().integrations(app)
    }

    fn search_route(&self) -> &stentor_api::SearchRoute {
        &self.search_route
    }

    fn outbound(&self) -> &Outbound {
        &self.outbound
    }

    fn media_servers(&self) -> &stentor_transport::rtc::MediaServers {
        &self.media_servers
    }

    fn rtc_counters(&self) -> stentor_api::RtcCounters {
        self.metrics.rtc()
    }

    fn content_checks(&self, app: &AppId) -> Option<Arc<stentor_api::screening::Checks>> {
        self.screener.checks(app, self.keys().integrations(app))
    }

    fn safeguards(&self) -> Safeguards {
        Core::safeguards(self)
    }

    fn rate_limiter(&self) -> &RateLimiter {
        &self.rates
    }

    fn rate_limited(&self) {
        self.metrics.rate_limited.inc();
    }

    fn audit_queue(&self) -> &stentor_api::AuditQueue {
        &self.audit
    }

    fn audit_records_lost(&self, count: u64) {
        self.metrics.audit_records_lost.inc_by(count);
    }

    fn max_body_bytes(&self) -> usize {
        self.config.limits.max_body_bytes
    }

    async fn propose(&self, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal> {
        match answer_to(|ticket| Core::propose(self, &mut vec![(shard, command, ticket)])).await? {
            Reply::Outcome(outcome) => Ok(vec![outcome]),
            Reply::Outcomes(spans) => {
                Outcome::from_spans(&Outcomes { spans }).ok_or_else(|| Reason::OutcomeUnknown.refusal())
            }
            _ => unexpected(),
        }
    }

    fn sent(&self, app: &AppId, conversation: &str, seqs: RangeInclusive<u64>, since: Instant) {
        self.traces.iter().for_each(|traces| traces.sent(app.as_str(), conversation, seqs.clone(), since));
    }

    async fn read(&self, read: Read) -> Result<HistoryResponse, Refusal> {
        match ask(self, read.shard, Frame::Read(read)).await? {
            Reply::Page(page) => Ok(page),
            _ => unexpected(),
        }
    }

    async fn heads(&self, heads: Heads) -> Result<Vec<ConversationState>, Refusal> {
        match ask(self, heads.shard, Frame::Heads(heads)).await? {
            Reply::Heads(states) => Ok(states),
            _ => unexpected(),
        }
    }

    async fn lookup(&self, lookup: Lookup) -> Result<lookup_done::Result, Refusal> {
        match ask(self, lookup.shard, Frame::Lookup(lookup)).await? {
            Reply::Lookup(found) => Ok(found),
            _ => unexpected(),
        }
    }

    async fn feed_moved(&self, app: &AppId, shard: ShardId, after: u64) {
        self.feed_hints.wait((app, ""), shard, after, |wait| async move { self.register_feed_wait(&wait) }).await;
    }

    async fn inbox_moved(&self, app: &AppId, shard: ShardId, bot: &str, after: u64) {
        self.feed_hints.wait((app, bot), shard, after, |wait| async move { self.register_feed_wait(&wait) }).await;
    }

    async fn copy_file(&self, handlers: &Handlers, claims: &Claims, request: CopyFileRequest) -> Result<File, Refusal> {
        Files::of(self)?.copy(handlers, claims, request).await
    }

    fn subscribe(self: Arc<Self>, caller: &Caller, request: &SubscribeRequest) -> Result<Subscription, Refusal> {
        Ok(Box::pin(subscription::subscribe(&self, caller, request)?))
    }
}
