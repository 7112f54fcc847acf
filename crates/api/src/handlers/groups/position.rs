//! The opaque position of `Pull` and `Ack`. It holds all state of a consumer between calls, so any node can serve the next.
//!
//! It lists shards by number. A shard that it lacks is read from the saved position, unless it was split off a listed one.

use std::{collections::BTreeMap, ops::Range};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use stentor_proto::{
    Message,
    ids::ShardId,
    internal::{ConsumerGroup, GroupPosition, ShardCursor},
    reason::Reason,
    v1::Refusal,
};

/// Enough for 4,096 shards.
const MAX_BYTES: usize = 256 * 1024;
/// The first character, which names the format.
const FORMAT: &str = "1";

pub(super) fn encode(position: &GroupPosition) -> String {
    format!("{FORMAT}{}", BASE64_URL_SAFE_NO_PAD.encode(position.encode_to_vec()))
}

/// Refuses a position of another group, or from before a reset. One from before a restore loses its cursors: it
/// acknowledges nothing, and a pull continues at the saved position.
pub(super) fn decode(text: &str, instance: u64, group: &ConsumerGroup) -> Result<GroupPosition, Refusal> {
    Reason::Malformed.at_most("position", text.len(), MAX_BYTES, "bytes")?;
    let bytes = text.strip_prefix(FORMAT).and_then(|text| BASE64_URL_SAFE_NO_PAD.decode(text).ok());
    let position = bytes.and_then(|bytes| GroupPosition::decode(&bytes[..]).ok()).filter(|it| {
        let is_ordered = it.shards.is_sorted_by(|one, next| one.shard < next.shard);
        it.part < it.parts && is_ordered && it.shards.iter().all(|shard| shard.holder != 0)
    });
    let position = position.ok_or_else(|| Reason::Malformed.with("`position` is not one that `Pull` has returned"))?;
    check_epoch(&position, group)?;
    if position.instance == instance {
        return Ok(position);
    }
    let GroupPosition { epoch, part, parts, .. } = position;
    Ok(GroupPosition { instance, epoch, part, parts, ..GroupPosition::default() })
}

pub(super) fn check_epoch(position: &GroupPosition, group: &ConsumerGroup) -> Result<(), Refusal> {
    match position.epoch == group.epoch {
        true => Ok(()),
        false => Err(Reason::FeedTaken.with("`position` is from another group, or from before a reset")),
    }
}

/// The cursors by shard, with one for each shard that was split off since they were read. A child continues its parent's
/// positions, and accepts the parent's holder until somebody claims its lease.
pub(super) fn divide(cursors: &[ShardCursor], placed: &BTreeMap<ShardId, Range<u16>>) -> BTreeMap<u32, ShardCursor> {
    let mut all: BTreeMap<_, _> = cursors.iter().map(|cursor| (cursor.shard, *cursor)).collect();
    for cursor in cursors {
        let Some(own) = placed.get(&ShardId(cursor.shard)).filter(|own| u32::from(own.end) < cursor.end_slot) else {
            continue;
        };
        all.insert(cursor.shard, ShardCursor { end_slot: own.end.into(), behind: true, ..*cursor });
        for (shard, slots) in
            placed.iter().filter(|(_, it)| own.end <= it.start && u32::from(it.end) <= cursor.end_slot)
        {
            let child = ShardCursor { shard: shard.0, end_slot: slots.end.into(), behind: true, ..*cursor };
            all.entry(shard.0).or_insert(child);
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cursor_holds_for_the_shards_that_were_split_off_since_its_read() {
        let placed = [(1, 0..2), (5, 2..4), (3, 4..6), (4, 6..8), (2, 8..16)].map(|(id, slots)| (ShardId(id), slots));
        let divided = |cursors: &[(u32, u32, u64)]| {
            let cursor = |&(shard, end_slot, position): &(u32, u32, u64)| ShardCursor {
                shard,
                end_slot,
                position,
                ..ShardCursor::default()
            };
            let all = divide(&cursors.iter().map(cursor).collect::<Vec<_>>(), &placed.clone().into());
            all.into_values().map(|it| (it.shard, it.end_slot, it.position)).collect::<Vec<_>>()
        };
        assert_eq!(divided(&[(1, 8, 70), (2, 16, 9)]), [(1, 2, 70), (2, 16, 9), (3, 6, 70), (4, 8, 70), (5, 4, 70)]);
        assert_eq!(divided(&[(1, 4, 90)]), [(1, 2, 90), (5, 4, 90)], "90 says nothing of the slots from 4 on");
        assert_eq!(divided(&[(2, 12, 9), (6, 16, 9)]), [(2, 12, 9), (6, 16, 9)], "the placement is older");
    }

    #[test]
    fn a_position_needs_its_epoch_and_starts_over_after_a_restore() {
        let (holder, start, end_slot) = (u64::MAX, u64::MAX, 16_384);
        let cursor = |shard| ShardCursor { shard, holder, position: u64::MAX, start, behind: true, end_slot };
        let shards = (1..=4_096).map(cursor).collect();
        let position = GroupPosition { instance: 7, epoch: 9, parts: 1, shards, ..Default::default() };
        let reason = |text: &str, instance, epoch| {
            decode(text, instance, &ConsumerGroup { epoch, ..Default::default() }).map_err(|it| it.reason)
        };
        let text = encode(&position);
        assert_eq!(reason(&text, 7, 9), Ok(position.clone()));
        assert_eq!(reason(&text, 8, 9), Ok(GroupPosition { instance: 8, shards: Vec::new(), ..position.clone() }));
        assert_eq!(reason(&text, 8, 10), Err("FEED_TAKEN".into()));
        assert_eq!(reason(&text, 7, 10), Err("FEED_TAKEN".into()));
        let no_lease = encode(&GroupPosition { shards: vec![ShardCursor::default()], ..position.clone() });
        let twice = encode(&GroupPosition { shards: vec![cursor(1), cursor(1)], ..position });
        for bad in ["", "1", "1!", "\u{e9}", &text[1..], &no_lease, &twice] {
            assert_eq!(reason(bad, 7, 9), Err("MALFORMED".into()), "{bad:.20}");
        }
    }
}
