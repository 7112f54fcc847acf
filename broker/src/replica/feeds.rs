//! What a replica keeps in memory about its feeds: who waits for an entry or for a bot's update, the leases of consumers, and their lag.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use parking_lot::Mutex;
use stentor_api::FeedHints;
use stentor_control::feed::{
    Leases,
    wakeups::{self, Wakeups},
};
use stentor_engine::{effect::Effect, feed::Changed};
use stentor_proto::{
    ids::{AppId, ShardId},
    internal::{FeedConsumer, FeedMoved, FeedWakeups, broker_frame::Frame},
};
use tokio::time::Instant;

use super::interest::Attached;
use crate::base::text;

/// Feeds with waiters in one shard, and as many inboxes. A wait beyond that is answered only when it is repeated.
const MAX_WAITING_APPS: usize = 100_000;

/// A node that waits for a feed to move.
pub(crate) enum Waiter {
    /// A gateway or another broker.
    Remote(Arc<Attached>),
    /// This broker.
    Local(Arc<FeedHints>),
}

impl Waiter {
    /// Streams count from 1.
    fn id(&self) -> u64 {
        match self {
            Self::Remote(stream) => stream.id,
            Self::Local(_) => 0,
        }
    }

    fn hint(&self, moved: FeedMoved) {
        match self {
            Self::Remote(stream) => {
                let bytes = moved.app.len() + moved.inbox.len();
                stream.answer(Frame::FeedMoved(moved), bytes);
            }
            Self::Local(hints) => hints.moved(moved),
        }
    }
}

/// One feed as its leader last read it.
#[derive(Clone)]
pub(crate) struct Survey {
    pub(crate) consumers: Vec<FeedConsumer>,
    /// See `feed::oldest_ms`; also 0 while notes of closed consumers remain.
    pub(crate) oldest_ms: Option<u64>,
    pub(crate) read_at: Instant,
}

/// The feeds of a shard that is led here.
#[derive(Default)]
pub(crate) struct Surveys {
    /// The term in which the shard was searched for feeds.
    pub(crate) term: u64,
    /// The end of its slots then. A split changes the lag of every feed.
    pub(crate) end_slot: u16,
    /// Without the feeds that have nothing to report or to remove.
    pub(crate) apps: BTreeMap<AppId, Survey>,
    /// A lower bound of their `oldest_ms`.
    pub(crate) oldest_ms: u64,
}

impl Surveys {
    /// Whether the shard was searched in this term and with these slots.
    pub(crate) fn is_of(&self, term: u64, end_slot: u16) -> bool {
        (self.term, self.end_slot) == (term, end_slot)
    }
}

type Waiters = BTreeMap<u64, Waiter>;

#[derive(Default)]
struct State {
    /// By app, and by [`Waiter::id`]. A follower keeps them until it leads.
    waiters: BTreeMap<Vec<u8>, BTreeMap<u64, Waiter>>,
    /// The same by app and bot.
    inboxes: BTreeMap<(Vec<u8>, Vec<u8>), Waiters>,
    /// The apps whose feeds have changed since their survey.
    changed: BTreeSet<Vec<u8>>,
    /// `None` until a worker has asked this leader.
    wakeups: Option<Wakeups>,
}

/// The feeds of one replica.
pub(crate) struct ShardFeeds {
    shard: ShardId,
    state: Mutex<State>,
    pub(crate) leases: Mutex<Leases>,
    pub(crate) surveys: Mutex<Surveys>,
}

impl ShardFeeds {
    pub(crate) fn new(shard: ShardId) -> Self {
        Self { shard, state: Mutex::default(), leases: Mutex::default(), surveys: Mutex::default() }
    }

    /// The waiter gets one hint: when this replica leads and the head moves, or when its leadership changes. The head is
    /// that of a bot's inbox, or without a bot that of the feed.
    pub(crate) fn wait(&self, (app, inbox): (&AppId, &str), waiter: Waiter) {
        let state = &mut *self.state.lock();
        if inbox.is_empty() && state.waiters.len() < MAX_WAITING_APPS {
            state.waiters.entry(app.as_str().into()).or_default().insert(waiter.id(), waiter);
        } else if !inbox.is_empty() && state.inboxes.len() < MAX_WAITING_APPS {
            state.inboxes.entry((app.as_str().into(), inbox.into())).or_default().insert(waiter.id(), waiter);
        }
    }

    /// Takes over the waits that arrived before the replica was open.
    pub(crate) fn take_waiters(&self, early: Self) {
        let (early, mut state) = (early.state.into_inner(), self.state.lock());
        for (app, waiters) in early.waiters {
            state.waiters.entry(app).or_default().extend(waiters);
        }
        for (inbox, waiters) in early.inboxes {
            state.inboxes.entry(inbox).or_default().extend(waiters);
        }
    }

    /// A stream has ended.
    pub(crate) fn forget(&self, stream: &Attached) {
        let state = &mut *self.state.lock();
        let has_others = |waiters: &mut BTreeMap<u64, Waiter>| {
            waiters.remove(&stream.id);
            !waiters.is_empty()
        };
        state.waiters.retain(|_, waiters| has_others(waiters));
        state.inboxes.retain(|_, waiters| has_others(waiters));
    }

    /// Takes the effects of an entry that this replica has applied as the leader.
    pub(crate) fn applied(&self, effects: &[Effect]) {
        let mut locked = None;
        // The last command has the newest head.
        for effect in effects.iter().rev() {
            if let Effect::Queued { app, bot, last } = effect {
                let state = locked.get_or_insert_with(|| self.state.lock());
                self.wake(state, app);
                if let Some(waiters) = state.inboxes.remove(&(app.to_vec(), bot.to_vec())) {
                    self.hint((&app[..], &bot[..]), &waiters, Some(*last));
                }
            }
            let Effect::Feed { app, change } = effect else { continue };
            let state = locked.get_or_insert_with(|| self.state.lock());
            if !state.changed.contains(&app[..]) {
                state.changed.insert(app.to_vec());
            }
            let head = match change {
                Changed::Appended { head } => Some(*head),
                Changed::Closed => None,
                Changed::Other => continue,
            };
            self.wake(state, app);
            if let Some(waiters) = state.waiters.remove(&app[..]) {
                self.hint((&app[..], &[]), &waiters, head);
            }
        }
    }

    fn wake(&self, state: &mut State, app: &[u8]) {
        let Some(head) = state.wakeups.as_mut().and_then(|wakeups| wakeups.record(app)) else { return };
        let topic = (wakeups::TOPIC.0.as_bytes(), wakeups::TOPIC.1.as_bytes());
        if let Some(waiters) = state.inboxes.remove(&(topic.0.to_vec(), topic.1.to_vec())) {
            self.hint(topic, &waiters, Some(head));
        }
    }

    /// The apps that have become active after a position. The first call of a term starts the list.
    pub(crate) fn wakeups(&self, term: u64, now_ms: u64, after: u64) -> FeedWakeups {
        let wakeups = &mut self.state.lock().wakeups;
        wakeups.take_if(|wakeups| wakeups.term < term);
        wakeups.get_or_insert_with(|| Wakeups::new(term, now_ms)).after(after)
    }

    /// The head of that list; 0 if this term has none.
    pub(crate) fn wakeups_head(&self, term: u64) -> u64 {
        self.state.lock().wakeups.as_ref().filter(|wakeups| wakeups.term == term).map_or(0, Wakeups::head)
    }

    /// Makes the app's next change a wake-up.
    pub(crate) fn rearm(&self, app: &AppId) {
        if let Some(wakeups) = &mut self.state.lock().wakeups {
            wakeups.rearm(app);
        }
    }

    /// This replica has begun or ceased to lead: entries may have been applied without a hint.
    pub(crate) fn leadership_changed(&self) {
        self.state.lock().wakeups = None;
        let waiters = std::mem::take(&mut self.state.lock().waiters);
        waiters.iter().for_each(|(app, waiters)| self.hint((app, &[]), waiters, None));
        let inboxes = std::mem::take(&mut self.state.lock().inboxes);
        inboxes.iter().for_each(|((app, bot), waiters)| self.hint((app, bot), waiters, None));
    }

    fn hint(&self, (app, inbox): (&[u8], &[u8]), waiters: &BTreeMap<u64, Waiter>, head: Option<u64>) {
        let moved = || FeedMoved { shard: self.shard.0, app: text(app), head, inbox: text(inbox) };
        waiters.values().for_each(|waiter| waiter.hint(moved()));
    }

    /// Returns the apps whose feeds have changed, and forgets them.
    pub(crate) fn take_changed(&self) -> BTreeSet<Vec<u8>> {
        std::mem::take(&mut self.state.lock().changed)
    }

    /// Marks a feed for the next survey.
    pub(crate) fn mark_changed(&self, app: &AppId) {
        self.state.lock().changed.insert(app.as_str().into());
    }
}
