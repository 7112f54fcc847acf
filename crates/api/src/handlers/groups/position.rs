//! The opaque position of `Pull` and `Ack`. It holds all state of a consumer between calls, so any node can serve the next.
//!
//! It lists shards by number. A shard that it lacks is read from the saved position, which leaves room for shard splits.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use stentor_proto::{
    Message,
    internal::{ConsumerGroup, GroupPosition},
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

/// Refuses a position of another group or cluster, or from before a reset.
pub(super) fn decode(text: &str, instance: u64, group: &ConsumerGroup) -> Result<GroupPosition, Refusal> {
    Reason::Malformed.at_most("position", text.len(), MAX_BYTES, "bytes")?;
    let bytes = text.strip_prefix(FORMAT).and_then(|text| BASE64_URL_SAFE_NO_PAD.decode(text).ok());
    let position = bytes.and_then(|bytes| GroupPosition::decode(&bytes[..]).ok()).filter(|it| {
        let is_ordered = it.shards.is_sorted_by(|one, next| one.shard < next.shard);
        it.part < it.parts && is_ordered && it.shards.iter().all(|shard| shard.holder != 0)
    });
    let position = position.ok_or_else(|| Reason::Malformed.with("`position` is not one that `Pull` has returned"))?;
    if position.instance != instance {
        return Err(Reason::FeedTaken.with("`position` is from another cluster, or from before a restore"));
    }
    check_epoch(&position, group).map(|()| position)
}

pub(super) fn check_epoch(position: &GroupPosition, group: &ConsumerGroup) -> Result<(), Refusal> {
    match position.epoch == group.epoch {
        true => Ok(()),
        false => Err(Reason::FeedTaken.with("`position` is from another group, or from before a reset")),
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::ShardCursor;

    use super::*;

    #[test]
    fn a_position_is_good_only_for_its_cluster_and_epoch() {
        let cursor = |shard| ShardCursor { shard, holder: u64::MAX, position: u64::MAX, start: u64::MAX, behind: true };
        let shards = (1..=4_096).map(cursor).collect();
        let position = GroupPosition { instance: 7, epoch: 9, parts: 1, shards, ..Default::default() };
        let reason = |text: &str, instance, epoch| {
            decode(text, instance, &ConsumerGroup { epoch, ..Default::default() }).map_err(|it| it.reason)
        };
        let text = encode(&position);
        assert_eq!(reason(&text, 7, 9), Ok(position.clone()));
        assert_eq!(reason(&text, 8, 9), Err("FEED_TAKEN".into()));
        assert_eq!(reason(&text, 7, 10), Err("FEED_TAKEN".into()));
        let no_lease = encode(&GroupPosition { shards: vec![ShardCursor::default()], ..position.clone() });
        let twice = encode(&GroupPosition { shards: vec![cursor(1), cursor(1)], ..position });
        for bad in ["", "1", "1!", "\u{e9}", &text[1..], &no_lease, &twice] {
            assert_eq!(reason(bad, 7, 9), Err("MALFORMED".into()), "{bad:.20}");
        }
    }
}
