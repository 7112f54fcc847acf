//! The service `Feed`: named consumer groups (docs/features/feed.md). This file creates, lists, resets and deletes
//! them.

mod ack;
mod position;
mod pull;
pub(crate) mod token;

use std::{collections::BTreeMap, time::Duration};

use futures_util::{StreamExt, stream};
use stentor_proto::{
    ids::{AppId, ClientId, ShardId},
    internal::{ChangeGroup, ConsumerGroup, FeedConsumer, FeedProgress, FeedRead, GroupChange},
    reason::Reason,
    v1::{
        ConsumerStatus, DeleteGroupRequest, DeleteGroupResponse, FeedStart, GroupTokenRequest, GroupTokenResponse,
        ListGroupsRequest, ListGroupsResponse, Refusal, ResetGroupRequest, ResetGroupResponse,
    },
};
use stentor_transport::token::Claims;
use tokio::time::{Instant, sleep, timeout_at};

pub(crate) use self::ack::Acks;
use super::{Handlers, fresh_id};
use crate::decisions::consumer_groups::{self, KIND, check_name, consumer};

/// Requests to shards that one call has in flight.
const SHARDS_AT_ONCE: usize = 32;
/// How long a node may take to hear of a change that another node has made.
const ECHO: Duration = Duration::from_secs(1);
const ECHO_POLL: Duration = Duration::from_millis(20);
/// A shard that has not reported its lag by then counts as unavailable.
const LIST_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a reset tries a shard whose consumer keeps taking the lease.
const RESET_ATTEMPTS: usize = 8;
/// Each attempt to find the oldest entry passes one ancestor. Halving gives a shard 14 at most.
const OLDEST_ATTEMPTS: usize = 16;

/// The app of an admin.
pub(crate) fn app_of_admin(claims: &Claims) -> Result<&AppId, Refusal> {
    if claims.admin { Ok(&claims.app) } else { Err(Reason::AdminOnly.refusal()) }
}

fn is(refusal: &Refusal, reason: Reason) -> bool {
    refusal.reason == reason.code()
}

impl Handlers {
    /// Creates a group, which gets the entries from now on.
    pub(crate) async fn create_group(
        &self,
        claims: &Claims,
        request: GroupTokenRequest,
    ) -> Result<GroupTokenResponse, Refusal> {
        let name = consumer(&request.group);
        let created = self.issue_token(claims, GroupChange::Create, request).await?;
        self.open_consumer(&claims.app, &name).await?;
        Ok(created)
    }

    /// Gives a group a new token, and invalidates the old one.
    pub(crate) async fn replace_group_token(
        &self,
        claims: &Claims,
        request: GroupTokenRequest,
    ) -> Result<GroupTokenResponse, Refusal> {
        self.issue_token(claims, GroupChange::ReplaceToken, request).await
    }

    /// Deletes a group with its token and positions.
    pub(crate) async fn delete_group(
        &self,
        claims: &Claims,
        request: DeleteGroupRequest,
    ) -> Result<DeleteGroupResponse, Refusal> {
        let (app, name) = (app_of_admin(claims)?, consumer(&request.group));
        let group = ConsumerGroup { name: request.group, ..ConsumerGroup::default() };
        let existed = self.change_group(app, GroupChange::Delete, group).await?.is_some();
        self.close_consumer(app, &name).await?;
        Ok(DeleteGroupResponse { existed })
    }

    /// Moves a group to the oldest or the newest entry of every shard.
    pub(crate) async fn reset_group(
        &self,
        claims: &Claims,
        request: ResetGroupRequest,
    ) -> Result<ResetGroupResponse, Refusal> {
        let (app, to) = (app_of_admin(claims)?, request.to());
        if to == FeedStart::Unspecified {
            return Err(Reason::Malformed.invalid("to", request.to, "FEED_START_OLDEST or FEED_START_NEWEST"));
        }
        let name = consumer(&self.known_group(app, &request.group).await?.name);
        self.in_all_shards(|shard| self.reset_shard(app, shard, &name, to)).await?;
        // The leases stop readers of busy shards. The epoch also stops those that wait at an idle one.
        let group = ConsumerGroup { name: request.group, epoch: self.cluster.host().random(), ..Default::default() };
        self.change_group(app, GroupChange::Reset, group).await?;
        Ok(ResetGroupResponse {})
    }

    /// The groups and the built-in consumers with their lag. It wakes all shards.
    pub(crate) async fn list_groups(
        &self,
        claims: &Claims,
        _: ListGroupsRequest,
    ) -> Result<ListGroupsResponse, Refusal> {
        let (app, deadline) = (app_of_admin(claims)?, Instant::now() + LIST_TIMEOUT);
        let shards = self.feed_shards()?;
        let mut listed = ListGroupsResponse { shards: shards.len() as u32, ..Default::default() };
        let asked: Vec<_> = shards.into_iter().map(|it| timeout_at(deadline, self.list_consumers(app, it))).collect();
        let answers: Vec<_> = stream::iter(asked).buffer_unordered(SHARDS_AT_ONCE).collect().await;
        let mut all: BTreeMap<String, ConsumerStatus> = BTreeMap::new();
        for answer in answers {
            match answer {
                Ok(Ok(consumers)) => consumers.iter().for_each(|it| add(all.entry(it.name.clone()).or_default(), it)),
                _ => listed.unavailable_shards += 1,
            }
        }
        for group in &self.cluster.integrations(app).groups {
            let lag = all.remove(&consumer(&group.name)).unwrap_or_default();
            listed.groups.push(ConsumerStatus { name: group.name.clone(), created_ms: group.created_ms, ..lag });
        }
        let built_in = all.into_iter().filter(|(name, _)| name.split(':').next() != Some(KIND));
        listed.built_in = built_in.map(|(name, lag)| ConsumerStatus { name, ..lag }).collect();
        Ok(listed)
    }

    async fn issue_token(
        &self,
        claims: &Claims,
        change: GroupChange,
        GroupTokenRequest { group: name, client_id }: GroupTokenRequest,
    ) -> Result<GroupTokenResponse, Refusal> {
        let (app, host) = (app_of_admin(claims)?, self.cluster.host());
        check_name(&name)?;
        let client_id = if client_id.is_empty() { fresh_id(host) } else { client_id };
        ClientId::check_field("clientId", client_id.as_bytes())?;
        let salt = host.random::<u128>().to_le_bytes();
        let group = ConsumerGroup {
            token_hash: token::hash(&token::make(app, &name, &salt, &client_id)),
            key_hash: token::hash(&client_id),
            salt: salt.to_vec().into(),
            name,
            created_ms: host.wall_ms(),
            epoch: host.random(),
        };
        let stored = self.change_group(app, change, group).await?.ok_or(Reason::Internal)?;
        Ok(GroupTokenResponse { token: token::make(app, &stored.name, &stored.salt, &client_id) })
    }

    /// Commits a change. As a rule, this node knows it when the method returns.
    async fn change_group(
        &self,
        app: &AppId,
        change: GroupChange,
        group: ConsumerGroup,
    ) -> Result<Option<ConsumerGroup>, Refusal> {
        check_name(&group.name)?;
        self.feed_instance()?;
        let change = ChangeGroup { app: app.to_string(), change: change.into(), group: Some(group) };
        let changed = self.cluster.commit_meta(crate::MetaChange::Group(change)).await?;
        once_heard(|| (self.cluster.integrations(app).version >= changed.version).then_some(())).await;
        Ok(changed.group)
    }

    async fn reset_shard(&self, app: &AppId, shard: ShardId, name: &str, to: FeedStart) -> Result<(), Refusal> {
        self.open_consumer_in(app, shard, name).await?;
        for _ in 0..RESET_ATTEMPTS {
            let claim = FeedRead { consumer: name.into(), claim: true, ..FeedRead::default() };
            let batch = self.read_feed(app, shard, claim).await?;
            let position =
                Some(if to == FeedStart::Oldest { self.oldest(app, shard, name).await? } else { batch.head });
            let progress = FeedProgress { consumer: name.into(), position, rewind: true, ..Default::default() };
            match self.save_progress(app, shard, batch.holder, vec![progress]).await {
                Err(refusal) if is(&refusal, Reason::FeedTaken) => {}
                saved => return saved,
            }
        }
        Err(Reason::Overloaded.with("the group's consumers keep taking the lease; stop them, and reset it again"))
    }

    /// The lowest position that can be read. A child learns only by a read that its ancestor's entries have expired.
    async fn oldest(&self, app: &AppId, shard: ShardId, name: &str) -> Result<u64, Refusal> {
        let positions = FeedRead { consumer: name.into(), ..FeedRead::default() };
        for _ in 0..OLDEST_ATTEMPTS {
            let first = self.read_feed(app, shard, positions.clone()).await?.first;
            match self.read_feed(app, shard, FeedRead { after: Some(first), max_entries: 1, ..positions.clone() }).await
            {
                Err(refusal) if is(&refusal, Reason::FeedExpired) => {}
                read => return read.map(|_| first),
            }
        }
        Err(Reason::Unavailable.refusal())
    }

    /// The cluster's instance. Groups are unavailable during a restore.
    fn feed_instance(&self) -> Result<u64, Refusal> {
        match self.cluster.instance() {
            0 => Err(Reason::Unavailable.with("the feed is unavailable until the restore has ended")),
            instance => Ok(instance),
        }
    }

    /// A group, as this node last heard of it.
    fn group(&self, app: &AppId, name: &str) -> Option<ConsumerGroup> {
        self.cluster.integrations(app).groups.iter().find(|group| group.name == name).cloned()
    }

    /// The same, after a short wait for a group that another node has just created.
    async fn known_group(&self, app: &AppId, name: &str) -> Result<ConsumerGroup, Refusal> {
        check_name(name)?;
        self.feed_instance()?;
        once_heard(|| self.group(app, name)).await.ok_or_else(|| consumer_groups::unknown(name))
    }
}

/// Looks at this node's copy of the settings until `find` succeeds, for at most [`ECHO`].
pub(super) async fn once_heard<T>(find: impl Fn() -> Option<T>) -> Option<T> {
    let deadline = Instant::now() + ECHO;
    loop {
        let found = find();
        if found.is_some() || Instant::now() >= deadline {
            return found;
        }
        sleep(ECHO_POLL).await;
    }
}

/// Adds one shard's lag.
fn add(status: &mut ConsumerStatus, shard: &FeedConsumer) {
    status.lag_entries += shard.lag_entries;
    status.lag_ms = status.lag_ms.max(shard.lag_ms);
    status.expired_shards += u32::from(shard.saved < shard.first);
}
