//! Lists heads and send states, which the cache keeps unordered because every send changes them. Each call scans the
//! whole cache, so it is meant for rare work.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::{
    key::{Kind, Parts, RowKey, prefix_end},
    rows::Row,
};
use stentor_proto::internal::ConversationRow;

use crate::{
    db::KeyRange,
    reader::{ReadError, ShardReader, io_error},
};

impl ShardReader {
    /// The first `limit` wanted heads behind `after`, ascending. Asks no disk.
    pub fn heads(
        &self,
        after: Option<&RowKey>,
        limit: usize,
        is_wanted: impl Fn(&Parts<'_>, &ConversationRow) -> bool,
    ) -> Vec<(RowKey, ConversationRow)> {
        let (state, mut found) = (self.core.state.lock(), BTreeMap::new());
        for key in state.cache.head_keys().filter(|&key| Some(key) > after) {
            let has_room = found.len() < limit || found.last_key_value().is_some_and(|(&last, _)| key < last);
            if has_room
                && let Some(Some(Row::Conversation(head))) = state.cache.peek(key)
                // One that is just being restored has no kind yet.
                && head.kind != 0
                && Parts::of(key.as_bytes()).is_some_and(|parts| is_wanted(&parts, head))
            {
                found.insert(key, head);
                if found.len() > limit {
                    found.pop_last();
                }
            }
        }
        found.into_iter().map(|(key, head)| (key.clone(), *head)).collect()
    }

    /// The keys of up to `limit` send states under the first of these prefixes that have any, ascending.
    pub async fn send_states(&self, prefixes: BTreeSet<RowKey>, limit: usize) -> Result<Vec<RowKey>, ReadError> {
        self.blocking(move |core, db| {
            let is_wanted = |key: &&RowKey| {
                let prefix = prefixes.range::<RowKey, _>(..=*key).next_back();
                key.kind() == Some(Kind::SendState)
                    && prefix.is_some_and(|it| key.as_bytes().starts_with(it.as_bytes()))
            };
            let state = core.state.lock();
            let changed = state.cache.changed_keys().filter(is_wanted);
            let mut exists: BTreeMap<_, _> =
                changed.map(|key| (key.clone(), state.cache.peek(key).flatten().is_some())).collect();
            let (snapshot, most) = (db.snapshot(), exists.len() + limit);
            drop(state);
            for prefix in prefixes.iter().map(RowKey::as_bytes) {
                let mut iter = snapshot.iter(KeyRange::new(prefix, prefix_end(prefix)).once());
                iter.seek_to_first();
                while let Some(key) = iter.key().filter(|_| exists.len() < most) {
                    exists.entry(RowKey::from_bytes(key)).or_insert(true);
                    iter.next();
                }
                iter.status().map_err(io_error)?;
            }
            Ok(exists.into_iter().filter_map(|(key, exists)| exists.then_some(key)).take(limit).collect())
        })
        .await
    }
}
