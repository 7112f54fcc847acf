//! Lets both halves of a split shard continue from the state that the index has for the whole.
//!
//! The consumer's saved position does not serve, since it can be ahead of what the index has committed. A shard instead keeps
//! a copy of its state before it narrows it, and a child finds that copy by a note that the split has copied. A child can
//! thus start at any time, on any node, and after further splits.

use std::ops::Range;

use crate::{Change, Epoch, Index, IndexError};
use stentor_engine::feed::split::is_own;
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{FeedNote, SearchLineage, SearchOwner, SearchShard},
};

use super::builds::{shard_key, stored};
use stentor_worker::ShardFeed;

/// The key of the note with the [`SearchLineage`].
const LINEAGE_NOTE: &[u8] = b"lineage";

/// The key of the state that a shard had while it ended at this slot.
fn kept_key(shard: u32, end_slot: u32) -> String {
    format!("{}/{end_slot}", shard_key(ShardId(shard)))
}

/// The owners of this shard's slots, the oldest first and itself last. The note must be saved before any state of the last.
pub(super) fn lineage(feed: &ShardFeed, notes: &[FeedNote]) -> Vec<SearchOwner> {
    let note = notes.iter().find(|note| note.key == LINEAGE_NOTE).cloned();
    let mut lineage = note.and_then(|note| SearchLineage::decode(note.value).ok()).unwrap_or_default();
    let own = SearchOwner { shard: feed.shard().0, end_slot: feed.slots().end.into() };
    if lineage.owners.last() != Some(&own) {
        lineage.owners.push(own);
        feed.progress().put_note(LINEAGE_NOTE, lineage.encode_to_vec());
    }
    lineage.owners
}

/// The latest state that covers the slots of the last owner, which may then overwrite its own.
pub(super) async fn find(
    index: &Index,
    epoch: Epoch,
    app: &AppId,
    lineage: &[SearchOwner],
) -> Result<Option<SearchShard>, IndexError> {
    let Some((own, earlier)) = lineage.split_last() else { return Ok(None) };
    if let Some(state) = stored::<SearchShard>(index, app, &shard_key(ShardId(own.shard))).await? {
        if state.end_slot > own.end_slot {
            let (key, value) = (kept_key(own.shard, state.end_slot), Some(state.encode_to_vec()));
            index.write(epoch, app, vec![Change::State { key, value }]).await?;
        }
        return Ok(Some(state));
    }
    for owner in earlier.iter().rev() {
        // In this order, since the owner writes the copy first.
        for key in [shard_key(ShardId(owner.shard)), kept_key(owner.shard, owner.end_slot)] {
            let state = stored::<SearchShard>(index, app, &key).await?;
            if let Some(state) = state.filter(|state| state.end_slot == owner.end_slot) {
                return Ok(Some(state));
            }
        }
    }
    Ok(None)
}

/// Drops the work for other shards. A scan goes by id, so its place holds in both halves.
pub(super) fn narrow(state: &mut SearchShard, app: &str, slots: &Range<u16>) {
    state.end_slot = slots.end.into();
    state.ranges.retain(|range| is_own(slots, app, range.conversation.as_bytes()));
    state.unreadable.retain(|range| is_own(slots, app, range.conversation.as_bytes()));
    if !is_own(slots, app, state.conversation.as_bytes()) {
        state.seq = None;
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::{ids::Slot, internal::SearchRange};

    use super::*;

    #[test]
    fn one_half_finishes_the_conversation_that_was_being_scanned() {
        let ranges = vec![SearchRange { conversation: "tea".into(), after_seq: 1, last_seq: 9 }];
        let whole = SearchShard { conversation: "tea".into(), seq: Some(4), ranges, position: 7, ..Default::default() };
        let slot = Slot::of("app", "tea").0;
        let [lower, upper] = [0..slot, slot..16_384].map(|slots| {
            let mut state = whole.clone();
            narrow(&mut state, "app", &slots);
            state
        });
        assert_eq!(upper, SearchShard { end_slot: 16_384, ..whole.clone() });
        assert_eq!(lower, SearchShard { end_slot: slot.into(), seq: None, ranges: Vec::new(), ..whole });
    }
}
