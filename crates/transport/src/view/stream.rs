//! Both ends of `WatchPlacement`. Each message is the difference from the stream's previous snapshot, and a stream starts from an
//! empty one. The receiver sees only complete snapshots, so it can choose the newest of several brokers.

use std::{collections::BTreeMap, mem::take, sync::Arc};

use stentor_proto::{
    Message,
    internal::{LeaderHint, PlacementRow, PlacementView, ViewChange},
};

use super::Settings;

/// A message is closed before its settings exceed this. A larger part has a message to itself.
const BATCH_BYTES: usize = 256 * 1024;

/// The cluster as one broker sees it.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// The brokers, and all fields that do not grow with shards or apps.
    pub head: PlacementView,
    /// The same `Arc` while it is unchanged.
    pub placement: Arc<PlacementRow>,
    /// The leaders of the shards that the broker has. The decoder keeps the `Arc` while they are unchanged.
    pub leaders: Arc<Vec<LeaderHint>>,
    /// The apps.
    pub settings: Settings,
}

/// The broker's end of one stream.
#[derive(Debug, Default)]
pub struct Encoder(Snapshot);

impl Encoder {
    /// The messages that bring the receiver to `now`; none if nothing has changed.
    pub fn encode(&mut self, now: Snapshot) -> Vec<PlacementView> {
        let before = std::mem::replace(&mut self.0, now);
        let now = &self.0;
        let mut view = PlacementView { version: now.placement.version, ..now.head.clone() };
        let mut change = ViewChange::default();
        if !Arc::ptr_eq(&before.placement, &now.placement) {
            (view.shards, change.removed_shards) = diff(&before.placement.shards, &now.placement.shards, |it| it.shard);
        }
        (view.brokers, change.removed_brokers) = diff(&before.head.brokers, &now.head.brokers, |it| it.broker);
        (view.leaders, change.removed_leaders) = diff(&before.leaders[..], &now.leaders[..], |it| it.shard);
        let (mut messages, mut bytes) = (Vec::new(), 0);
        for app in now.settings.changes_since(&before.settings) {
            if bytes > 0 && bytes + app.encoded_len() > BATCH_BYTES {
                let batch = ViewChange { apps: take(&mut change.apps), more: true, ..ViewChange::default() };
                messages.push(PlacementView { change: Some(batch), ..PlacementView::default() });
                bytes = 0;
            }
            bytes += app.encoded_len();
            change.apps.push(app);
        }
        let has_same_lists = view.shards.is_empty() && view.leaders.is_empty() && change == ViewChange::default();
        if !has_same_lists || before.head != now.head || before.placement.version != view.version {
            messages.push(PlacementView { change: Some(change), ..view });
        }
        messages
    }
}

/// The entries that are new or changed, and the ids of those that are gone.
fn diff<T: PartialEq + Clone>(before: &[T], now: &[T], id: impl Fn(&T) -> u32) -> (Vec<T>, Vec<u32>) {
    // Most entries keep their index.
    let displaced = before.iter().enumerate().filter(|&(at, old)| now.get(at) != Some(old));
    let mut gone: BTreeMap<u32, &T> = displaced.map(|(_, old)| (id(old), old)).collect();
    let mut changed = Vec::new();
    for (at, new) in now.iter().enumerate() {
        if before.get(at) != Some(new) && gone.remove(&id(new)) != Some(new) {
            changed.push(new.clone());
        }
    }
    (changed, gone.into_keys().collect())
}

/// The inverse of [`diff`]. The result is ordered by id.
fn patch<T: Clone>(before: &[T], changed: Vec<T>, removed: &[u32], id: impl Fn(&T) -> u32) -> Vec<T> {
    let mut all: BTreeMap<u32, T> = before.iter().map(|old| (id(old), old.clone())).collect();
    all.extend(changed.into_iter().map(|new| (id(&new), new)));
    for gone in removed {
        all.remove(gone);
    }
    all.into_values().collect()
}

/// The gateway's end of one stream.
#[derive(Debug, Default)]
pub struct Decoder(Snapshot);

impl Decoder {
    /// Returns the snapshot that a message completes. It shares memory with `current`, the settings that are in use, so
    /// that several streams hold one copy. A message without a `change` is ignored.
    pub fn decode(&mut self, mut head: PlacementView, current: &Settings) -> Option<Snapshot> {
        let (state, change) = (&mut self.0, head.change.take()?);
        for app in change.apps {
            state.settings.apply(app, current);
        }
        if change.more {
            return None;
        }
        let (version, shards, leaders) = (take(&mut head.version), take(&mut head.shards), take(&mut head.leaders));
        if version != state.placement.version || !shards.is_empty() || !change.removed_shards.is_empty() {
            let shards = patch(&state.placement.shards, shards, &change.removed_shards, |it| it.shard);
            state.placement = Arc::new(PlacementRow { version, shards });
        }
        if !leaders.is_empty() || !change.removed_leaders.is_empty() {
            state.leaders = Arc::new(patch(&state.leaders[..], leaders, &change.removed_leaders, |it| it.shard));
        }
        head.brokers = patch(&state.head.brokers, take(&mut head.brokers), &change.removed_brokers, |it| it.broker);
        state.head = head;
        state.settings.0.deduplicate(&current.0);
        Some(state.clone())
    }
}
