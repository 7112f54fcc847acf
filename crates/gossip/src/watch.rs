//! Presence watches. A watcher that does not read accumulates at most the names of the users it watches.

use std::{collections::BTreeSet, ops::Range, sync::Arc, time::Duration};

use hashbrown::HashMap;
use parking_lot::Mutex;
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::{
    sync::Notify,
    time::{Instant, timeout},
};

use crate::{Gossip, protocol};

/// How long a reader waits for a home. A dead one is replaced sooner.
const KNOWN_WITHIN: Duration = Duration::from_secs(8);
/// A user can also become known without a change, when the last node has greeted this one.
const LOOK_AGAIN: Duration = Duration::from_millis(50);

#[derive(Default)]
struct News {
    changed: Mutex<BTreeSet<Box<str>>>,
    notify: Notify,
}

impl News {
    fn tell(&self, key: &str) {
        self.changed.lock().insert(key.into());
        self.notify.notify_one();
    }
}

/// The slots that a watch follows.
type Follower = (Range<u16>, Arc<News>);

#[derive(Default)]
pub(crate) struct Watchers {
    /// By the key of who is watched; ordered by address, since one user can have very many.
    users: HashMap<Box<str>, Vec<Arc<News>>>,
    apps: HashMap<Box<str>, Vec<Follower>>,
}

impl Watchers {
    /// Hands on who has changed.
    pub(crate) fn tell(&self, changed: BTreeSet<Box<str>>) {
        for key in changed {
            self.users.get(&key).into_iter().flatten().for_each(|news| news.tell(&key));
            if let Some(followers) = self.apps.get(protocol::app_of(&key)) {
                let slot = protocol::slot_of(&key).0;
                followers.iter().filter(|(slots, _)| slots.contains(&slot)).for_each(|(_, news)| news.tell(&key));
            }
        }
    }

    fn add(&mut self, gossip: &mut protocol::Gossip, key: &str, news: &Arc<News>) {
        gossip.watch(key);
        let watchers = protocol::map::get_or_insert_with(&mut self.users, key, Vec::new);
        if let Err(at) = watchers.binary_search_by_key(&Arc::as_ptr(news), Arc::as_ptr) {
            watchers.insert(at, news.clone());
        }
    }

    fn remove(&mut self, gossip: &mut protocol::Gossip, key: &str, news: &Arc<News>) {
        let Some(watchers) = self.users.get_mut(key) else { return };
        if let Ok(at) = watchers.binary_search_by_key(&Arc::as_ptr(news), Arc::as_ptr) {
            watchers.remove(at);
        }
        if watchers.is_empty() {
            self.users.remove(key);
            gossip.unwatch(key);
        }
    }

    fn unfollow(&mut self, gossip: &mut protocol::Gossip, app: &str, slots: &Range<u16>, news: &Arc<News>) {
        gossip.unfollow(app, slots);
        let Some(followers) = self.apps.get_mut(app) else { return };
        if let Some(at) = followers.iter().position(|(of, other)| of == slots && Arc::ptr_eq(other, news)) {
            followers.swap_remove(at);
        }
        if followers.is_empty() {
            self.apps.remove(app);
        }
    }
}

/// Tells when somebody of a set of users has changed.
pub struct Watch {
    gossip: Gossip,
    keys: BTreeSet<String>,
    followed: Option<Box<(String, Range<u16>)>>,
    news: Arc<News>,
}

impl Watch {
    pub(crate) fn new(gossip: Gossip) -> Self {
        Self { gossip, keys: BTreeSet::new(), followed: None, news: Arc::default() }
    }

    /// From now on it is about these (`crate::protocol::user_key`).
    pub fn set(&mut self, keys: BTreeSet<String>) {
        if keys == self.keys {
            return;
        }
        let mut state = self.gossip.0.state.lock();
        let state = &mut *state;
        keys.difference(&self.keys).for_each(|key| state.watchers.add(&mut state.gossip, key, &self.news));
        self.keys.difference(&keys).for_each(|key| state.watchers.remove(&mut state.gossip, key, &self.news));
        self.keys = keys;
        self.gossip.0.wake.notify_one();
    }

    /// Watches all users of an app in these slots, instead of those followed before. The connected ones count as changed.
    pub fn follow(&mut self, app: &str, slots: Range<u16>) {
        {
            let mut state = self.gossip.0.state.lock();
            state.gossip.follow(app, slots.clone());
            protocol::map::get_or_insert_with(&mut state.watchers.apps, app, Vec::new)
                .push((slots.clone(), self.news.clone()));
        }
        self.unfollow();
        self.followed = Some(Box::new((app.to_owned(), slots)));
        self.gossip.0.wake.notify_one();
    }

    fn unfollow(&mut self) {
        let Some(followed) = self.followed.take() else { return };
        let mut state = self.gossip.0.state.lock();
        let state = &mut *state;
        state.watchers.unfollow(&mut state.gossip, &followed.0, &followed.1, &self.news);
        self.gossip.0.wake.notify_one();
    }

    /// Waits until this node knows the presence of all watched users. It discards their changes so far: read them afterwards.
    ///
    /// # Errors
    /// `UNAVAILABLE` if a home has not answered in time.
    pub async fn until_known(&self) -> Result<(), Refusal> {
        let deadline = Instant::now() + KNOWN_WITHIN;
        let mut unknown: Vec<&String> = self.keys.iter().collect();
        loop {
            self.news.changed.lock().clear();
            {
                let state = self.gossip.0.state.lock();
                unknown.retain(|key| !state.gossip.knows(key));
            }
            if unknown.is_empty() {
                return Ok(());
            }
            if Instant::now() >= deadline {
                return Err(Reason::Unavailable.with("presence is unknown at the moment: a node does not answer"));
            }
            let _ = timeout(LOOK_AGAIN, self.news.notify.notified()).await;
        }
    }

    /// Who has changed since this was last asked, at least one. Cancel-safe.
    pub async fn changed(&self) -> BTreeSet<Box<str>> {
        loop {
            let changed = std::mem::take(&mut *self.news.changed.lock());
            if !changed.is_empty() {
                return changed;
            }
            self.news.notify.notified().await;
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.set(BTreeSet::new());
        self.unfollow();
    }
}
