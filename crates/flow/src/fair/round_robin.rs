//! Orders items of equal cost: apps take turns, and so do the users of an app.

use std::collections::{BTreeMap, VecDeque};

use stentor_proto::ids::{AppId, UserId};

/// A queue in which apps and users take turns. No list in the maps is empty.
#[derive(Debug)]
pub struct RoundRobin<T> {
    apps: VecDeque<AppId>,
    users: BTreeMap<AppId, VecDeque<UserId>>,
    items: BTreeMap<(AppId, UserId), VecDeque<T>>,
}

impl<T> Default for RoundRobin<T> {
    fn default() -> Self {
        Self { apps: VecDeque::new(), users: BTreeMap::new(), items: BTreeMap::new() }
    }
}

impl<T> RoundRobin<T> {
    /// Whether no item waits.
    pub fn is_empty(&self) -> bool {
        self.apps.is_empty()
    }

    /// Adds an item behind the user's others.
    pub fn push(&mut self, app: AppId, user: UserId, item: T) {
        let items = self.items.entry((app.clone(), user.clone())).or_default();
        if items.is_empty() {
            let users = self.users.entry(app.clone()).or_default();
            if users.is_empty() {
                self.apps.push_back(app);
            }
            users.push_back(user);
        }
        items.push_back(item);
    }

    /// Takes the item whose turn it is.
    pub fn pop(&mut self) -> Option<T> {
        let app = self.apps.pop_front()?;
        let users = self.users.get_mut(&app)?;
        let key = (app, users.pop_front()?);
        let items = self.items.get_mut(&key)?;
        let item = items.pop_front();
        if items.is_empty() {
            self.items.remove(&key);
        } else {
            users.push_back(key.1);
        }
        if users.is_empty() {
            self.users.remove(&key.0);
        } else {
            self.apps.push_back(key.0);
        }
        item
    }
}
