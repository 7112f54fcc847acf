//! Presence watches. A watcher that does not read accumulates at most the names of the users it watches.

use std::{collections::BTreeSet, sync::Arc};

use hashbrown::HashMap;
use parking_lot::Mutex;
use stentor_engine::gossip;
use tokio::sync::Notify;

use crate::Gossip;

#[derive(Default)]
struct News {
    changed: Mutex<BTreeSet<Box<str>>>,
    notify: Notify,
}

/// By the key of who is watched.
#[derive(Default)]
pub(crate) struct Watchers(HashMap<Box<str>, Vec<Arc<News>>>);

impl Watchers {
    /// Hands on who has changed.
    pub(crate) fn tell(&self, changed: BTreeSet<Box<str>>) {
        for key in changed {
            let of_app = gossip::app_key(&key).and_then(|app| self.0.get(app));
            for news in self.0.get(&key).into_iter().chain(of_app).flatten() {
                news.changed.lock().insert(key.clone());
                news.notify.notify_one();
            }
        }
    }

    fn add(&mut self, gossip: &mut gossip::Gossip, key: &str, news: &Arc<News>) {
        gossip.watch(key);
        self.0.entry_ref(key).or_default().push(news.clone());
    }

    fn remove(&mut self, gossip: &mut gossip::Gossip, key: &str, news: &Arc<News>) {
        let Some(watchers) = self.0.get_mut(key) else { return };
        watchers.retain(|other| !Arc::ptr_eq(other, news));
        if watchers.is_empty() {
            self.0.remove(key);
            gossip.unwatch(key);
        }
    }
}

/// Tells when somebody of a set of users has changed.
pub struct Watch {
    gossip: Gossip,
    keys: BTreeSet<String>,
    news: Arc<News>,
}

impl Watch {
    pub(crate) fn new(gossip: Gossip) -> Self {
        Self { gossip, keys: BTreeSet::new(), news: Arc::default() }
    }

    /// From now on it is about these (`stentor_engine::gossip::user_key`).
    pub fn set(&mut self, keys: BTreeSet<String>) {
        let mut state = self.gossip.0.state.lock();
        let state = &mut *state;
        keys.difference(&self.keys).for_each(|key| state.watchers.add(&mut state.gossip, key, &self.news));
        self.keys.difference(&keys).for_each(|key| state.watchers.remove(&mut state.gossip, key, &self.news));
        self.keys = keys;
    }

    /// Watches all users of an app instead. Those who are known now count as changed.
    pub fn set_app(&mut self, app: &str) {
        self.set([gossip::user_key(app, "")].into());
        self.gossip.0.wake.notify_one();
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
    }
}
