//! The interface through which handlers reach the cluster. Brokers and gateways implement it.

use std::{ops::RangeInclusive, pin::Pin, sync::Arc, time::Duration};

use futures_util::Stream;
use stentor_engine::{effect::Outcome, placement::SlotMap};
use stentor_flow::limits;
use stentor_gossip::Gossip;
use stentor_proto::{
    Bytes,
    ids::{AppId, ShardId},
    internal::{
        ChangeBotWebhook, ChangeGroup, ConsumerGroup, EnablePushRequest, Heads, Integrations, Lookup, Read, Revoke,
        UserAccessRow, lookup_done,
    },
    reason::Reason,
    v1::{
        AppConfig, ConversationState, CopyFileRequest, File, HistoryResponse, Refusal, Safeguards, SubscribeRequest,
        SubscribeResponse,
    },
};
use stentor_telemetry::Traces;
use stentor_transport::{
    Host,
    token::{BadToken, Caller, Claims, Keys},
};
use tokio::{sync::watch, time::Instant};

use crate::{Handlers, Services, screening::Checks};

/// Events as they happen. It ends with the refusal that ended it.
pub type Subscription = Pin<Box<dyn Stream<Item = Result<SubscribeResponse, Refusal>> + Send>>;

/// A change of the meta shard that a caller without admin rights there can cause. The handler has checked the caller.
#[derive(Debug, Clone)]
pub enum MetaChange {
    /// Revokes the token of a device that signs out, or the tokens of a device that its user signs out.
    SignOut(Revoke),
    /// Switches an app's push notifications on, or creates its VAPID key.
    EnablePush(EnablePushRequest),
    /// Changes a consumer group.
    Group(ChangeGroup),
    /// Changes a bot's webhook.
    BotWebhook(ChangeBotWebhook),
}

/// The result of a [`MetaChange`]. Fields that it does not concern are empty.
#[derive(Debug, Clone, Default)]
pub struct MetaChanged {
    /// The version of the app's integrations that has the group or the webhook.
    pub version: u64,
    /// The consumer group.
    pub group: Option<ConsumerGroup>,
    /// The public VAPID key.
    pub vapid_key: String,
}

/// A cluster as one of its nodes reaches it: identity, routing, proposals and reads. The implementation finds the shards'
/// leaders.
#[tonic::async_trait]
pub trait Cluster: Send + Sync + 'static {
    /// The machine: its clock and its randomness.
    fn host(&self) -> &Host;

    /// The best estimate of the cluster's time, for deadlines that a wrong clock must not cut short.
    fn time_ms(&self) -> u64;

    /// Membership and presence.
    fn gossip(&self) -> &Gossip;

    /// The clients, counters and queues of this node's handlers.
    fn services(&self) -> &Services;

    /// The signing keys, revocations and settings of all apps, as this node last heard them.
    fn keys(&self) -> Arc<Keys>;

    /// The owner of a token that the keys accept. It may be revoked or suspended: requests are authenticated by `caller`.
    fn verify_token(&self, token: &str) -> Result<Caller, Refusal>;

    /// The access row of each key, from a copy of the meta shard that has the change `min_head`.
    async fn read_access(&self, keys: Vec<Bytes>, min_head: u64) -> Result<Vec<UserAccessRow>, Refusal>;

    /// Waits until a caller's token expires or is revoked.
    async fn disowned(&self, caller: &Caller) -> Refusal;

    /// The shard of a conversation or a user.
    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason>;

    /// The slots of all shards; empty while the placement is unknown.
    fn slots(&self) -> Arc<SlotMap>;

    /// Tells this cluster from one that is restored from its backups. It is 0 during a restore.
    fn instance(&self) -> u64;

    /// The stricter rules that are on in this cluster.
    fn safeguards(&self) -> Safeguards;

    /// Commits a change in the meta shard, possibly more than once.
    async fn commit_meta(&self, change: MetaChange) -> Result<MetaChanged, Refusal>;

    /// Proposes a command and waits for its outcomes. It may be proposed more than once, so it needs a number or a key, or
    /// must change nothing the second time. Refusals of `apply` are outcomes here.
    async fn propose(&self, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal>;

    /// As [`Self::propose`], for a command that may wait at the leader for another command's entry.
    async fn propose_deferred(&self, shard: ShardId, command: Bytes, _defer_ms: u64) -> Result<Vec<Outcome>, Refusal> {
        self.propose(shard, command).await
    }

    /// The exporter of spans, if the node has one.
    fn traces(&self) -> Option<&Traces>;

    /// These events of a conversation were sent by a call that began then, and are acknowledged now.
    fn sent(&self, app: &AppId, conversation: &str, seqs: RangeInclusive<u64>, since: Instant);

    /// A page of a conversation.
    async fn read(&self, read: Read) -> Result<HistoryResponse, Refusal>;

    /// Where conversations stand for somebody. `WRONG_SHARD`: a split has divided them, and this node knows it now.
    async fn heads(&self, heads: Heads) -> Result<Vec<ConversationState>, Refusal>;

    /// Something of a user's shard, or one conversation's description. It follows its slots into the child of a split, and is
    /// refused like [`Self::heads`] if they were divided.
    async fn lookup(&self, lookup: Lookup) -> Result<lookup_done::Result, Refusal>;

    /// Waits until the head of an app's feed in a shard may differ from `after`. With a `bot`, it is the head of its inbox.
    async fn head_moved(&self, app: &AppId, bot: Option<&str>, shard: ShardId, after: u64);

    /// Serves `Files/Copy`, which needs the file store.
    async fn copy_file(&self, _: &Handlers, _: &Claims, _: CopyFileRequest) -> Result<File, Refusal> {
        Err(Reason::NoFileStore.with("only gateways serve `Files/Copy`"))
    }

    /// Begins a stream of events.
    fn subscribe(self: Arc<Self>, caller: &Caller, request: &SubscribeRequest) -> Result<Subscription, Refusal>;
}

impl dyn Cluster {
    /// All shards in ascending order, the meta shard included.
    pub fn shards(&self) -> Vec<ShardId> {
        self.slots().shards().map(|(shard, _)| shard).collect()
    }

    /// The policy, token rules and limits of an app.
    pub fn app_config(&self, app: &AppId) -> Arc<AppConfig> {
        self.keys().config(app)
    }

    /// The consumer groups, webhooks, push credentials and bots of an app, without its word filters.
    pub fn integrations(&self, app: &AppId) -> Arc<Integrations> {
        self.keys().integrations(app)
    }

    /// The word filters and the hook of an app, if it has any.
    pub fn content_checks(&self, app: &AppId) -> Option<Arc<Checks>> {
        self.services().screener.checks(app, self.keys().content_checks(app))
    }
}

/// See [`Cluster::disowned`]: judges with each change of what tokens are judged by, and looks at the clock.
pub async fn until_disowned<T>(
    mut changes: watch::Receiver<T>,
    (cluster, caller): (&dyn Cluster, &Caller),
    judge: impl Fn(&Caller, u64) -> Result<(), BadToken>,
) -> Refusal {
    let mut access_lost = std::pin::pin!(cluster.access_lost(caller));
    loop {
        changes.mark_unchanged();
        let now_ms = cluster.host().wall_ms();
        if let Err(bad) = judge(caller, now_ms / 1_000) {
            return bad.into();
        }
        // The clock may be set.
        let left_ms = caller.expires_s.saturating_mul(1_000).saturating_sub(now_ms).min(limits::TOKEN_CHECK_MS);
        let later = tokio::time::sleep(Duration::from_millis(left_ms));
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return Reason::Unavailable.refusal() },
            why = &mut access_lost => return why.into(),
            () = later => {}
        }
    }
}
