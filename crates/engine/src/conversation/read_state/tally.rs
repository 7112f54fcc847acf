//! Receipt counts, stored as deltas: a participant who moves adds one at the new position and subtracts one at the old.
//! One row thus gives the counts of every event, for any number of participants.

use stentor_proto::{
    internal::{ParticipantRow, TallyRow, TallyStep},
    seq_ranges,
    v1::ReceiptCount,
};

use crate::{access, conversation::encryption::waiting};

/// Positions that are told apart; older events have the counts of the oldest one. Frozen.
const STEPS: usize = 4_096;

/// A participant has moved; both positions are what he has received and what he has read.
pub(in crate::conversation) fn moved(row: &mut TallyRow, before: (u64, u64), now: (u64, u64)) {
    for (seq, delivered, read) in [(before.0, -1, 0), (now.0, 1, 0), (before.1, 0, -1), (now.1, 0, 1)] {
        if seq <= row.forgotten_upto {
            continue;
        }
        let at = row.steps.binary_search_by_key(&seq, |step| step.seq).unwrap_or_else(|at| {
            row.steps.insert(at, TallyStep { seq, delivered: 0, read: 0 });
            at
        });
        let step = &mut row.steps[at];
        (step.delivered, step.read) = (step.delivered.saturating_add(delivered), step.read.saturating_add(read));
        if (step.delivered, step.read) == (0, 0) {
            row.steps.remove(at);
        }
    }
    if let Some(last) = row.steps.drain(..row.steps.len().saturating_sub(STEPS)).next_back() {
        row.forgotten_upto = last.seq;
    }
}

/// The counts of an event in a channel.
pub fn count(row: &TallyRow, seq: u64) -> ReceiptCount {
    let steps = &row.steps[row.steps.partition_point(|step| step.seq < seq)..];
    let sum = |of: fn(&TallyStep) -> i32| {
        u32::try_from(steps.iter().map(|step| i64::from(of(step))).sum::<i64>()).unwrap_or_default()
    };
    ReceiptCount { seq, delivered: sum(|step| step.delivered), read: sum(|step| step.read) }
}

/// Adds one participant of any other conversation to the counts of an event.
pub fn add(count: &mut ReceiptCount, participant: &ParticipantRow) {
    let was_there =
        participant.stays.iter().any(|stay| stay.from < count.seq && (stay.to == 0 || count.seq <= stay.to));
    let is_waiting = seq_ranges::contains(waiting::seqs(participant), count.seq);
    if was_there && !is_waiting && access::role(participant).is_some() {
        // Not `position`: returning does not read what was left unread.
        let (delivered, read) = waiting::reported(participant);
        count.delivered += u32::from(delivered >= count.seq);
        count.read += u32::from(read >= count.seq);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use stentor_proto::internal::Stay;

    use super::*;
    use crate::conversation::read_state::receive::position;

    proptest! {
        #[test]
        fn the_tally_says_what_the_participants_say(moves in prop::collection::vec((0..8usize, 0..4u64, 0..4u64), 0..60)) {
            let joined = |from| ParticipantRow { stays: vec![Stay { from, to: 0 }], ..ParticipantRow::default() };
            let (mut all, mut row) = ((1..=8).map(joined).collect::<Vec<_>>(), TallyRow::default());
            for (who, delivered, read) in moves {
                let before = position(&all[who]);
                (all[who].delivered, all[who].read) = (before.0 + delivered, before.1 + read);
                moved(&mut row, before, position(&all[who]));
            }
            for seq in 1..50 {
                let mut wanted = ReceiptCount { seq, delivered: 0, read: 0 };
                all.iter().for_each(|participant| add(&mut wanted, participant));
                prop_assert_eq!(count(&row, seq), wanted);
            }
        }
    }

    #[test]
    fn the_row_is_bounded_and_new_events_stay_exact() {
        let mut row = TallyRow::default();
        (1..=10_000).for_each(|joined| moved(&mut row, (joined, joined), (20_002, 20_001)));
        assert_eq!(row.steps.len(), STEPS);
        assert_eq!(count(&row, 20_001), ReceiptCount { seq: 20_001, delivered: 10_000, read: 10_000 });
        assert_eq!(count(&row, 20_002), ReceiptCount { seq: 20_002, delivered: 10_000, read: 0 });
    }
}
