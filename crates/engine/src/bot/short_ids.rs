//! Short ids for protocols with 32-bit integers. Seqs and the numbers of updates jump by 2²⁴ per second at a restore or
//! a rescue. Their short forms jump much less, and equal them until the first jump.
//!
//! Bots store these ids, so the constants never change.

use stentor_proto::internal::{BotInboxRow, BotStay, ConversationRow, Stay};

/// The lowest seq floor. No smaller seq or number has jumped.
pub const FIRST_LONG: u64 = 1 << 32;
/// The message ids that each gap keeps for lost events. No smaller id has jumped.
pub const GAP_IDS: u64 = 250_000;
/// A gap also keeps these for each of its seconds, so that two restores of one backup differ. They reach 2³⁰ in 2042.
const GAP_IDS_PER_SECOND: u64 = 2;
/// The floor's growth per second.
const SECOND: u64 = 1 << 24;
/// The floor's growth for each short number that an inbox skips. Ten times their sum is below 2³¹ in 2042.
const FLOOR_PER_UPDATE: u64 = 4 * SECOND;
/// A bot's offset from here to [`FIRST_LONG`] would leave too few ids, and is ignored.
const MAX_SEEN: u64 = 200_000_000;

/// A conversation's gaps, including the seqs before its creation.
pub fn skipped_seqs(head: &ConversationRow, gaps: &[Stay]) -> Vec<BotStay> {
    // Below apply level 6 the floor was not recorded. The oldest known seq gives it until 2²⁴ events have expired.
    let oldest = gaps.first().map_or(head.first_seq, |gap| gap.from.min(head.first_seq));
    let floor = if head.created_floor > 0 { head.created_floor } else { oldest - oldest % SECOND };
    let before = (floor >= FIRST_LONG).then(|| BotStay { from: 1, to: floor - 1 });
    before.into_iter().chain(gaps.iter().map(|gap| BotStay { from: gap.from, to: gap.to })).collect()
}

/// Maps the seqs of one conversation to message ids and back. The default maps each to itself.
#[derive(Debug, Default)]
pub struct MessageIds {
    /// The first seq and the first id after each gap.
    starts: Vec<(u64, u64)>,
}

impl MessageIds {
    /// From the result of [`skipped_seqs`].
    pub fn new(gaps: &[BotStay]) -> Self {
        let mut ids = Self::default();
        for gap in gaps.iter().filter(|gap| gap.to >= FIRST_LONG - 1) {
            let next = gap.to.saturating_add(1);
            let length = next.saturating_sub(gap.from);
            let kept = length.min(GAP_IDS + length.div_ceil(SECOND) * GAP_IDS_PER_SECOND);
            let id = ids.id(gap.from).saturating_add(kept);
            ids.starts.push((next, id));
        }
        ids
    }

    /// The id of an event.
    pub fn id(&self, seq: u64) -> u64 {
        self.starts.iter().rfind(|start| start.0 <= seq).map_or(seq, |start| start.1.saturating_add(seq - start.0))
    }

    /// The seq of an id. That of a lost event lies in a gap.
    pub fn seq(&self, id: u64) -> u64 {
        self.starts.iter().rfind(|start| start.1 <= id).map_or(id, |start| start.0.saturating_add(id - start.1))
    }
}

/// Maps the numbers of an inbox to short numbers and back, under one floor. The default maps each to itself.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct UpdateIds {
    /// The seq floor of the inbox.
    pub floor: u64,
    /// The short number of the index 0.
    pub base: u64,
}

impl UpdateIds {
    /// The short number of an update; `None` if its number is from an earlier floor.
    pub fn short(self, number: u64) -> Option<u64> {
        number.checked_sub(self.floor)?.checked_add(self.base)
    }

    /// The number of a short one. One from an earlier floor confirms nothing.
    pub fn number(self, short: u64) -> u64 {
        short.saturating_sub(self.base).saturating_add(self.floor)
    }
}

/// Chooses an inbox's short numbers, once for each floor. They continue above `seen`, the last one that the bot has had.
pub(super) fn rebase(head: &mut BotInboxRow, floor: u64, seen: u64) {
    if head.short_floor == floor {
        return;
    }
    let by_bot = match seen.checked_sub(floor) {
        // The bot has had long numbers from 0.3.0, and may ignore lower ones.
        Some(index) if index <= head.last => floor,
        None if !(MAX_SEEN..FIRST_LONG).contains(&seen) => seen.saturating_sub(head.confirmed),
        _ => 0,
    };
    let skipped = floor.saturating_sub(head.short_floor).div_ceil(FLOOR_PER_UPDATE);
    (head.short_base, head.short_floor) = (head.short_base.saturating_add(skipped).max(by_bot), floor);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rescue::floor::for_restore;

    const IN_2027_MS: u64 = 1_800_000_000_000;
    const IN_2042_MS: u64 = 2_280_000_000_000;

    fn ids(first_seq: u64, created_floor: u64, gaps: &[(u64, u64)]) -> MessageIds {
        let gaps: Vec<_> = gaps.iter().map(|&(from, next)| Stay { from, to: next - 1 }).collect();
        MessageIds::new(&skipped_seqs(&ConversationRow { first_seq, created_floor, ..Default::default() }, &gaps))
    }

    #[test]
    fn message_ids_ascend_within_31_bits_and_survive_restores_and_retention() {
        let (first, second, busy) = (for_restore(IN_2027_MS), for_restore(IN_2042_MS), 3 * SECOND);
        let (once, twice) = (ids(1, 0, &[(10, first)]), ids(second, 0, &[(10, first), (first + busy, second)]));
        // The second and the fifth are lost.
        let seqs = [9, 200_000, first, first + busy - 1, first + busy + 200_000, second];
        let short = seqs.map(|seq| twice.id(seq));
        assert!(short.is_sorted_by(|a, b| a < b) && short[0] == 9 && short[5] < 1 << 31, "{short:?}");
        assert_eq!(short.map(|id| twice.seq(id)), seqs);
        assert_eq!(short[..5], seqs.map(|seq| once.id(seq))[..5]);
        let a_minute_later = for_restore(IN_2027_MS + 60_000);
        assert_eq!(ids(1, 0, &[(10, a_minute_later)]).id(a_minute_later), once.id(first) + 120);
    }

    #[test]
    fn a_conversation_that_began_at_a_floor_keeps_its_ids_when_events_expire() {
        let floor = for_restore(IN_2027_MS);
        let seq = floor + 2 * SECOND;
        let id = ids(floor, floor, &[]).id(seq);
        assert!((GAP_IDS..1 << 31).contains(&id));
        assert_eq!([ids(seq, floor, &[]).id(seq), ids(floor + 9, 0, &[]).id(seq)], [id; 2]);
    }

    #[test]
    fn update_ids_continue_above_the_offset_which_confirms_nothing() {
        let floor = for_restore(IN_2042_MS);
        let rebased = |seen| {
            let mut head = BotInboxRow { confirmed: 5, last: 7, ..BotInboxRow::default() };
            rebase(&mut head, floor, seen);
            rebase(&mut head, floor, MAX_SEEN - 1);
            UpdateIds { floor, base: head.short_base }
        };
        for seen in [0, 7, 150_000_000] {
            let (ids, next) = (rebased(seen), floor + 6);
            let short = ids.short(next).unwrap();
            assert!(seen < short && short * 10 < 1 << 31 && ids.number(seen) < next && ids.number(short) == next);
        }
        assert_eq!([MAX_SEEN, u64::MAX].map(rebased), [rebased(0); 2]);
        assert_eq!(rebased(floor + 6).short(floor + 7), Some(floor + 7), "a bot with long ids keeps them");
        assert_eq!(rebased(FIRST_LONG).short(floor + 6), Some(FIRST_LONG + 1));
    }
}
