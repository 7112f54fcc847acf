//! Implements the API's `Cluster` for a gateway, which forwards every command and read to the shard's leader.

use std::{ops::RangeInclusive, sync::Arc};

use stentor_api::{Cluster, Handlers, MetaChange, MetaChanged, Services, Subscription, until_disowned};
use stentor_engine::{effect::Outcome, placement::SlotMap};
use stentor_gossip::Gossip;
use stentor_proto::{
    Bytes,
    ids::{AppId, ShardId},
    internal::{Heads, Lookup, Outcomes, Read, UserAccessRow, gateway_frame::Frame, lookup_done},
    reason::Reason,
    v1::{ConversationState, CopyFileRequest, File, HistoryResponse, Refusal, Safeguards, SubscribeRequest},
};
use stentor_telemetry::Traces;
use stentor_transport::{
    Host,
    for_app::ForApp,
    request_context::child_trace,
    token::{Caller, Claims, Keys},
};
use tokio::time::Instant;

use crate::{
    core::Core,
    files::Files,
    inbox::{Purpose, Reply, answer_to},
    session::subscription,
    shard::Ticket,
};

async fn ask(core: &Core, shard: u32, frame: Frame) -> Result<Reply, Refusal> {
    answer_to(|ticket| core.ask(ShardId(shard), frame, ticket)).await
}

async fn propose(core: &Core, shard: ShardId, command: Bytes, purpose: Purpose) -> Result<Vec<Outcome>, Refusal> {
    match answer_to(|ticket| core.propose(&mut vec![(shard, command, Ticket { purpose, ..ticket })])).await? {
        Reply::Outcome(outcome) => Ok(vec![outcome]),
        Reply::Outcomes(spans) => {
            Outcome::from_spans(&Outcomes { spans }).ok_or_else(|| Reason::OutcomeUnknown.refusal())
        }
        _ => unexpected(),
    }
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
        self.wall_ms()
    }

    fn gossip(&self) -> &Gossip {
        &self.gossip
    }

    fn services(&self) -> &Services {
        &self.services
    }

    fn keys(&self) -> Arc<Keys> {
        Core::keys(self)
    }

    fn verify_token(&self, bearer: &str) -> Result<Caller, Refusal> {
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
            Some(target) => caller.act_for(target).and_then(|acting| {
                self.keys().check_suspension(&acting, self.wall_ms() / 1_000)?;
                Ok(acting)
            }),
        }
    }

    async fn read_access(&self, keys: Vec<Bytes>, min_head: u64) -> Result<Vec<UserAccessRow>, Refusal> {
        crate::access::read(self, keys, min_head).await
    }

    async fn commit_meta(&self, change: MetaChange) -> Result<MetaChanged, Refusal> {
        crate::meta::commit(self, change).await
    }

    async fn disowned(&self, caller: &Caller) -> Refusal {
        let judge = |caller: &Caller, now_s| self.keys().check(caller, now_s);
        until_disowned(self.watch_keys(), (self.cluster(), caller), judge).await
    }

    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason> {
        Core::shard_of(self, app, id)
    }

    fn slots(&self) -> Arc<SlotMap> {
        self.slot_map()
    }

    fn instance(&self) -> u64 {
        self.instance_number()
    }

    fn safeguards(&self) -> Safeguards {
        Core::safeguards(self)
    }

    async fn propose(&self, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal> {
        propose(self, shard, command, child_trace().map_or(Purpose::Alone, Purpose::Traced)).await
    }

    async fn propose_deferred(&self, shard: ShardId, command: Bytes, defer_ms: u64) -> Result<Vec<Outcome>, Refusal> {
        propose(self, shard, command, Purpose::Deferred { until_ms: self.now_ms() + defer_ms }).await
    }

    fn traces(&self) -> Option<&Traces> {
        self.traces.as_ref()
    }

    fn sent(&self, app: &AppId, conversation: &str, seqs: RangeInclusive<u64>, since: Instant) {
        self.traces.iter().for_each(|traces| traces.sent(app.as_str(), conversation, seqs.clone(), since));
    }

    async fn read(&self, read: Read) -> Result<HistoryResponse, Refusal> {
        match ask(self, read.shard, Frame::Read(Read { trace: child_trace().map(Box::new), ..read })).await? {
            Reply::Page(page) => Ok(page),
            _ => unexpected(),
        }
    }

    async fn heads(&self, heads: Heads) -> Result<Vec<ConversationState>, Refusal> {
        match ask(self, heads.shard, Frame::Heads(Heads { trace: child_trace().map(Box::new), ..heads })).await? {
            Reply::Heads(states) => Ok(states),
            _ => unexpected(),
        }
    }

    async fn lookup(&self, lookup: Lookup) -> Result<lookup_done::Result, Refusal> {
        match ask(self, lookup.shard, Frame::Lookup(Lookup { trace: child_trace().map(Box::new), ..lookup })).await? {
            Reply::Lookup(found) => Ok(found),
            _ => unexpected(),
        }
    }

    async fn head_moved(&self, app: &AppId, bot: Option<&str>, shard: ShardId, after: u64) {
        let register = |wait| async move { self.register_feed_wait(&wait) };
        self.feed_hints.wait((app, bot.unwrap_or_default()), shard, after, register).await;
    }

    async fn copy_file(&self, handlers: &Handlers, claims: &Claims, request: CopyFileRequest) -> Result<File, Refusal> {
        Files::of(self)?.copy(handlers, claims, request).await
    }

    fn subscribe(self: Arc<Self>, caller: &Caller, request: &SubscribeRequest) -> Result<Subscription, Refusal> {
        Ok(Box::pin(subscription::subscribe(&self, caller, request)?))
    }
}
