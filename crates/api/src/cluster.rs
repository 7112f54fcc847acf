//! The interface through which handlers reach the cluster. Brokers and gateways implement it.

use std::{ops::RangeInclusive, pin::Pin, sync::Arc, time::Duration};

use futures_util::Stream;
use stentor_engine::{effect::Outcome, limits, slots::Slots};
use stentor_gossip::Gossip;
use stentor_proto::{
    Bytes,
    ids::{AppId, ApplyLevel, ShardId},
    internal::{ChangeGroup, GroupChanged, Heads, Integrations, Lookup, Read, lookup_done},
    reason::Reason,
    v1::{
        AppConfig, ConversationState, CopyFileRequest, File, HistoryResponse, Refusal, Safeguards, SubscribeRequest,
        SubscribeResponse,
    },
};
use stentor_transport::{
    Host,
    outbound::Outbound,
    token::{BadToken, Caller, Claims, grant::SignedGrant},
};
use tokio::{sync::watch, time::Instant};

use crate::{Acks, AuditQueue, Handlers, RateLimiter, Receipts};

/// Events as they happen. It ends with the refusal that ended it.
pub type Subscription = Pin<Box<dyn Stream<Item = Result<SubscribeResponse, Refusal>> + Send>>;

/// A cluster as one of its nodes reaches it. The implementation finds the shards' leaders.
#[tonic::async_trait]
pub trait Cluster: Send + Sync + 'static {
    /// The machine: its clock and its randomness.
    fn host(&self) -> &Host;

    /// The best estimate of the cluster's time, for deadlines that a wrong clock must not cut short.
    fn time_ms(&self) -> u64;

    /// What all nodes tell each other.
    fn gossip(&self) -> &Gossip;

    /// How far participants have come, for their conversations to hear; [`crate::tell_receipts`] tells them.
    fn receipts(&self) -> &Receipts;

    /// Whose token this is, if he may call now.
    fn caller(&self, token: &str) -> Result<Caller, Refusal>;

    /// Refuses a suspended user, in whose name an admin wants to act.
    fn check_suspension(&self, user: &Claims) -> Result<(), Refusal>;

    /// Refuses the verified grant of a file's address if the token that it was made from is no longer accepted.
    fn check_grant(&self, grant: &SignedGrant) -> Result<(), Refusal>;

    /// Whether any user of the app may be suspended.
    fn has_suspensions(&self, app: &AppId) -> bool;

    /// Commits a sign-out in the meta shard. It may be committed more than once.
    async fn record_sign_out(&self, sign_out: stentor_proto::internal::Revoke) -> Result<(), Refusal>;

    /// Commits a change of a consumer group in the meta shard. It may be committed more than once.
    async fn commit_group(&self, change: ChangeGroup) -> Result<GroupChanged, Refusal>;

    /// Commits a change of a bot's webhook in the meta shard, and returns the version of the app's integrations.
    async fn commit_bot_webhook(&self, change: stentor_proto::internal::ChangeBotWebhook) -> Result<u64, Refusal>;

    /// The app and the user id of the bot with this number, as this node last heard them.
    fn bot_by_number(&self, number: u64) -> Option<(AppId, stentor_proto::ids::UserId)>;

    /// The acknowledgements of consumer groups that this node has saved lately.
    fn acks(&self) -> &Acks;

    /// Switches an app's push notifications on, or creates its VAPID key, in the meta shard. It is idempotent.
    async fn enable_push(
        &self,
        request: stentor_proto::internal::EnablePushRequest,
    ) -> Result<stentor_proto::v1::GetPushKeyResponse, Refusal>;

    /// The client of the push services. Brokers have none: they call no server that a user names.
    fn push_sender(&self) -> Option<&stentor_push::Sender> {
        None
    }

    /// Waits until a caller's token is good no longer: it has expired, or was revoked.
    async fn disowned(&self, caller: &Caller) -> Refusal;

    /// The shard of a conversation or a user.
    fn shard_of(&self, app: &AppId, id: &str) -> Result<ShardId, Reason>;

    /// All shards in ascending order, the meta shard included; empty while the placement is unknown.
    fn shards(&self) -> Vec<ShardId>;

    /// The shards that have some of these slots, each with its part, in the order of the slots.
    fn cover(&self, slots: Slots) -> Vec<(ShardId, Slots)>;

    /// The slots that a slot's shard had at the cluster's creation.
    fn origin(&self, slot: u16) -> Slots;

    /// The data shards with their slots, in the order of the slots; empty while the placement is unknown.
    fn shard_slots(&self) -> Vec<(ShardId, std::ops::Range<u16>)>;

    /// The rules that the cluster follows: a newer command is proposed to nobody.
    fn level(&self) -> ApplyLevel;

    /// Tells this cluster from one that is restored from its backups. It is 0 below apply level 5 and during a restore.
    fn instance(&self) -> u64;

    /// The policy, token rules and limits of an app, as this node last heard them.
    fn app_config(&self, app: &AppId) -> Arc<AppConfig>;

    /// All apps, as this node last heard of them.
    fn apps(&self) -> Vec<AppId>;

    /// The consumer groups, webhooks, push credentials and filters of an app, as this node last heard them.
    fn integrations(&self, app: &AppId) -> Arc<Integrations>;

    /// The client for the addresses in an app's integrations.
    fn outbound(&self) -> &Outbound;

    /// The STUN, TURN and LiveKit servers of this node's configuration.
    fn media_servers(&self) -> &stentor_transport::rtc::MediaServers;

    /// This node's metrics of voice and video calls.
    fn rtc_counters(&self) -> crate::RtcCounters;

    /// The word filters and the hook of an app, if it has any.
    fn content_checks(&self, app: &AppId) -> Option<Arc<crate::screening::Checks>>;

    /// The way to the search index.
    fn search_route(&self) -> &crate::SearchRoute;

    /// The stricter rules that are on in this cluster.
    fn safeguards(&self) -> Safeguards;

    /// The token buckets of this node.
    fn rate_limiter(&self) -> &RateLimiter;

    /// A request was over a rate.
    fn rate_limited(&self) {}

    /// This node's audit records that are not stored yet.
    fn audit_queue(&self) -> &AuditQueue;

    /// This many audit records were given up.
    fn audit_records_lost(&self, count: u64);

    /// The longest body of a send.
    fn max_body_bytes(&self) -> usize;

    /// Proposes a command and waits for its outcomes. It may be proposed more than once, so it needs a number or a key, or
    /// must change nothing the second time. Refusals of `apply` are outcomes here.
    async fn propose(&self, shard: ShardId, command: Bytes) -> Result<Vec<Outcome>, Refusal>;

    /// These events of a conversation were sent by a call that began then, and are acknowledged now.
    fn sent(&self, _app: &AppId, _conversation: &str, _seqs: RangeInclusive<u64>, _since: Instant) {}

    /// A page of a conversation.
    async fn read(&self, read: Read) -> Result<HistoryResponse, Refusal>;

    /// Where conversations stand for somebody. `WRONG_SHARD`: a split has divided them, and this node knows it now.
    async fn heads(&self, heads: Heads) -> Result<Vec<ConversationState>, Refusal>;

    /// Something of a user's shard, or one conversation's description. It follows its slots into the child of a split, and is
    /// refused like [`Self::heads`] if they were divided.
    async fn lookup(&self, lookup: Lookup) -> Result<lookup_done::Result, Refusal>;

    /// Waits until the head of an app's feed in a shard may differ from `after`.
    async fn feed_moved(&self, app: &AppId, shard: ShardId, after: u64);

    /// Waits until the number of a bot's newest update may differ from `after`.
    async fn inbox_moved(&self, app: &AppId, shard: ShardId, bot: &str, after: u64);

    /// Serves `Files/Copy`, which needs the file store.
    async fn copy_file(&self, _: &Handlers, _: &Claims, _: CopyFileRequest) -> Result<File, Refusal> {
        Err(Reason::NoFileStore.with("only gateways serve `Files/Copy`"))
    }

    /// Begins a stream of events.
    fn subscribe(self: Arc<Self>, caller: &Caller, request: &SubscribeRequest) -> Result<Subscription, Refusal>;
}

/// See [`Cluster::disowned`]: judges with each change of what tokens are judged by, and looks at the clock.
pub async fn until_disowned<T>(
    mut changes: watch::Receiver<T>,
    (host, caller): (&Host, &Caller),
    judge: impl Fn(&Caller, u64) -> Result<(), BadToken>,
) -> Refusal {
    loop {
        changes.mark_unchanged();
        let now_ms = host.wall_ms();
        if let Err(bad) = judge(caller, now_ms / 1_000) {
            return bad.into();
        }
        // The clock may be set.
        let left_ms = caller.expires_s.saturating_mul(1_000).saturating_sub(now_ms).min(limits::TOKEN_CHECK_MS);
        let later = tokio::time::sleep(Duration::from_millis(left_ms));
        tokio::select! {
            changed = changes.changed() => if changed.is_err() { return Reason::Unavailable.refusal() },
            () = later => {}
        }
    }
}
