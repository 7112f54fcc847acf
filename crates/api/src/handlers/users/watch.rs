//! Streams presence changes. They are coalesced, so a burst delays updates instead of multiplying them.
//!
//! Visibility is checked again every minute, and within 10 s of a change to a watched conversation. That bounds how long a
//! caller misses a new participant, or hears of a user they may no longer see.

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::Pin,
    time::Duration,
};

use futures_util::{Stream, stream};
use stentor_gossip::{Watch, protocol::user_key};
use stentor_proto::{
    ids::UserId,
    v1::{GetPresenceRequest, GetPresenceResponse, Refusal, UserPresence},
};
use stentor_transport::token::Claims;
use tokio::time::{Instant, sleep_until};

use super::presence::MOST_CONVERSATIONS;
use crate::handlers::Handlers;

/// What is told at a time, and how long nothing more is told after it.
const USERS_AT_ONCE: usize = 50;
const PAUSE: Duration = Duration::from_millis(100);
/// How often it is looked whom the caller may see.
const LOOK_AGAIN: Duration = Duration::from_secs(60);

/// How often the versions of the watched conversations are compared.
const VERSION_POLL: Duration = Duration::from_secs(10);
/// The pause before the users of unavailable shards are read again.
const RETRY_DELAY: Duration = Duration::from_secs(3);

/// Everybody at first, then who has changed. It ends with the refusal that ended it.
pub type PresenceChanges = Pin<Box<dyn Stream<Item = Result<GetPresenceResponse, Refusal>> + Send>>;

struct Watching {
    handlers: Handlers,
    claims: Claims,
    request: GetPresenceRequest,
    watch: Watch,
    users: BTreeSet<UserId>,
    told: BTreeMap<String, UserPresence>,
    /// Who has changed, or may have.
    waiting: BTreeSet<UserId>,
    /// Users who wait for an unavailable shard until `retry_at`.
    deferred: BTreeSet<UserId>,
    retry_at: Option<Instant>,
    /// Whether the last check of visibility has skipped a shard.
    is_partial: bool,
    /// What users have set ends by itself.
    ends_ms: BTreeMap<String, u64>,
    look_at: Instant,
    /// Of the request's conversations, read before their participants. `None`: it was refused.
    versions: Vec<Option<u64>>,
    poll_at: Instant,
    tell_at: Instant,
}

impl Handlers {
    /// Begins to tell of changes.
    pub fn watch_presence(&self, claims: &Claims, request: GetPresenceRequest) -> PresenceChanges {
        let now = Instant::now();
        let watching = Watching {
            handlers: self.clone(),
            claims: claims.clone(),
            request,
            watch: self.cluster.gossip().watch(),
            users: BTreeSet::new(),
            told: BTreeMap::new(),
            waiting: BTreeSet::new(),
            deferred: BTreeSet::new(),
            retry_at: None,
            is_partial: false,
            ends_ms: BTreeMap::new(),
            look_at: now,
            versions: Vec::new(),
            poll_at: now,
            tell_at: now,
        };
        Box::pin(stream::unfold(Some((watching, true)), async |state: Option<(Watching, bool)>| {
            let (mut watching, is_first) = state?;
            let told = if is_first { watching.all().await } else { watching.next().await };
            let goes_on = told.is_ok();
            Some((told, goes_on.then_some((watching, false))))
        }))
    }
}

impl Watching {
    async fn all(&mut self) -> Result<GetPresenceResponse, Refusal> {
        self.has_changed().await;
        self.look().await?;
        self.watch.until_known().await?;
        self.waiting.clear();
        let users = self.tell(self.users.clone()).await?;
        Ok(self.response(users))
    }

    async fn next(&mut self) -> Result<GetPresenceResponse, Refusal> {
        loop {
            if self.waiting.is_empty() {
                self.wait().await?;
                continue;
            }
            sleep_until(self.tell_at).await;
            let some: BTreeSet<UserId> = (0..USERS_AT_ONCE).map_while(|_| self.waiting.pop_first()).collect();
            let users = self.tell(some).await?;
            if !users.is_empty() {
                self.tell_at = Instant::now() + PAUSE;
                return Ok(self.response(users));
            }
        }
    }

    fn response(&self, users: Vec<UserPresence>) -> GetPresenceResponse {
        GetPresenceResponse { users, partial: self.is_partial || !self.deferred.is_empty() }
    }

    /// Until somebody has changed, or may have.
    async fn wait(&mut self) -> Result<(), Refusal> {
        let now_ms = self.handlers.cluster.host().wall_ms();
        let end = self
            .ends_ms
            .values()
            .min()
            .map(|end| Instant::now() + Duration::from_millis(end.saturating_sub(now_ms) + 1));
        let due = end.into_iter().chain(self.retry_at).fold(self.poll_at, Instant::min);
        let changed = tokio::select! {
            changed = self.watch.changed() => changed,
            () = sleep_until(due) => BTreeSet::new(),
        };
        if self.retry_at.take_if(|at| *at <= Instant::now()).is_some() {
            self.waiting.append(&mut self.deferred);
        }
        let own = |key: &str| UserId::new(key.split_once('/')?.1).ok();
        self.waiting.extend(changed.iter().filter_map(|key| own(key)));
        let now_ms = self.handlers.cluster.host().wall_ms();
        let ended: Vec<String> =
            self.ends_ms.iter().filter(|(_, end)| **end <= now_ms).map(|(user, _)| user.clone()).collect();
        for user in ended {
            self.ends_ms.remove(&user);
            self.waiting.extend(UserId::new(user));
        }
        if Instant::now() >= self.poll_at && (self.has_changed().await || Instant::now() >= self.look_at) {
            self.look().await?;
        }
        Ok(())
    }

    /// Whether a watched conversation has another version than at the last call.
    async fn has_changed(&mut self) -> bool {
        self.poll_at = Instant::now() + VERSION_POLL;
        let (handlers, mut versions) = (self.handlers.allowing_partial(true), Vec::new());
        for conversation in self.request.conversations.iter().take(MOST_CONVERSATIONS) {
            let shown = handlers.describe_if_available(&self.claims, conversation.clone(), None).await;
            versions.push(shown.ok().flatten().map(|shown| shown.version));
        }
        std::mem::replace(&mut self.versions, versions) != self.versions
    }

    /// Finds out whom the request is about now.
    async fn look(&mut self) -> Result<(), Refusal> {
        self.look_at = Instant::now() + LOOK_AGAIN;
        let handlers = self.handlers.allowing_partial(true);
        let users = match handlers.visible(&self.claims, &self.request).await {
            Ok(users) => users,
            // For now it stays as it was, unless it has not begun.
            Err(refusal) if refusal.retryable && !self.users.is_empty() => {
                self.look_at = Instant::now();
                return Ok(());
            }
            Err(refusal) => return Err(refusal),
        };
        self.is_partial = handlers.is_partial();
        if self.is_partial {
            // The next poll adds the users whom the skipped shards allow.
            self.look_at = Instant::now();
        }
        self.watch.set(users.iter().map(|user| user_key(self.claims.app.as_str(), user.as_str())).collect());
        self.waiting.extend(users.difference(&self.users).cloned());
        self.told.retain(|told, _| users.contains(told.as_str()));
        self.ends_ms.retain(|user, _| users.contains(user.as_str()));
        self.users = users;
        Ok(())
    }

    /// Those of these users who appear otherwise than they were told.
    async fn tell(&mut self, users: BTreeSet<UserId>) -> Result<Vec<UserPresence>, Refusal> {
        let users = users.into_iter().filter(|user| self.users.contains(user)).collect::<Vec<_>>();
        let handlers = self.handlers.allowing_partial(true);
        let shown = match handlers.look_at(&self.claims, users.iter().cloned()).await {
            Ok(shown) => shown,
            Err(refusal) if refusal.retryable && !self.told.is_empty() => {
                self.waiting.extend(users);
                self.tell_at = Instant::now() + PAUSE;
                return Ok(Vec::new());
            }
            Err(refusal) => return Err(refusal),
        };
        if handlers.is_partial() {
            self.deferred.extend(users);
            self.retry_at.get_or_insert(Instant::now() + RETRY_DELAY);
        }
        let mut changed = Vec::new();
        for (user, ends_ms) in shown {
            self.deferred.remove(user.user.as_str());
            match ends_ms {
                Some(ends_ms) => drop(self.ends_ms.insert(user.user.clone(), ends_ms)),
                None => drop(self.ends_ms.remove(&user.user)),
            }
            let told = self.told.insert(user.user.clone(), user.clone());
            if told.is_none_or(|told| !is_same(&told, &user)) {
                changed.push(user);
            }
        }
        Ok(changed)
    }
}

/// While somebody is connected, when he was seen last is always now.
fn is_same(told: &UserPresence, now: &UserPresence) -> bool {
    let is_offline = now.state() == stentor_proto::v1::PresenceState::Offline;
    told.state == now.state && told.text == now.text && (!is_offline || told.last_seen_ms == now.last_seen_ms)
}
