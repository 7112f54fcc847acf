//! What a consumer of the change feed has got, and its invariant: it gets every acknowledged event at least once, and the first
//! deliveries of a conversation are in order and without a gap, from whichever shard they come.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::v1::{FeedEntry, FeedEntryKind};

use super::History;

/// Violations that are reported; more would say the same.
const TOLD: usize = 10;

/// The deliveries to one consumer.
#[derive(Debug, Default)]
pub struct Delivered {
    /// The highest seq of each conversation.
    heads: BTreeMap<String, u64>,
    ids: BTreeSet<String>,
    violations: Vec<String>,
}

impl Delivered {
    /// Records a delivery.
    pub fn add(&mut self, entry: &FeedEntry) {
        if !self.ids.insert(entry.id.clone()) {
            return;
        }
        let head = self.heads.entry(entry.conversation.clone()).or_default();
        if entry.kind() == FeedEntryKind::Event && entry.from_seq != *head + 1 {
            self.violations.push(format!("feed: {}: event {} follows {head}", entry.conversation, entry.from_seq));
        }
        // A deletion takes a seq that has no event.
        *head = entry.to_seq.max(*head);
    }

    /// Records a violation that the consumer has found itself.
    pub fn fail(&mut self, what: impl std::fmt::Display) {
        self.violations.push(format!("feed: {what}"));
    }

    /// How many different entries were delivered.
    pub fn entries(&self) -> usize {
        self.ids.len()
    }

    /// Names an acknowledged event that was not delivered.
    pub fn missing(&self, history: &History) -> Option<String> {
        history.operations.iter().find_map(|operation| {
            let (name, (seq, _)) = (&*operation.conversation, operation.event()?);
            let head = self.heads.get(name).copied().unwrap_or_default();
            (seq > head).then(|| format!("feed: {name}: event {seq} was acknowledged, and the feed ends at {head}"))
        })
    }

    /// All violations, at the end of a run.
    pub fn violations(&self, history: &History) -> Vec<String> {
        self.violations.iter().take(TOLD).cloned().chain(self.missing(history)).collect()
    }
}
