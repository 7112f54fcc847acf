//! Repairs users' lists of conversations after a rescue. Shards lose different tails, so a change of participants can
//! survive in the conversation's shard and not in the user's, or the reverse.

use std::ops::RangeInclusive;

use stentor_proto::{
    ids::{META_SHARD, Seq, ShardId},
    internal::{LostChanges, UserConversationRow},
};

use super::Plan;

/// How long a change may have waited in its outbox before the entry that was lost.
const OUTBOX_DELAY_MS: u64 = 10 * 60_000;
/// How far the stamps of lost entries may be ahead of the rescuer's clock.
const CLOCK_SKEW_MS: u64 = 60_000;
/// The loss that is assumed for the shards that an interrupted attempt has taken over.
const RESUMED_LOSS_MS: u64 = 24 * 3_600_000;
/// For so long after a rescue, each new leader repeats the repair. Its end is not recorded.
const REPEAT_FOR_MS: u64 = 6 * 3_600_000;

/// What the data shards of a plan may lose; `None` if it rescues none.
///
/// Also `None` if a shard starts empty, or may have in an interrupted attempt. A restore brings its conversations and
/// users back, and would skip the rows that a repair has changed.
pub fn lost_changes(plan: &Plan, is_resumed: bool, allows_empty: bool, now_ms: u64) -> Option<LostChanges> {
    let data = plan.shards.iter().filter(|it| ShardId(it.takeover.shard) != META_SHARD);
    if (is_resumed && allows_empty) || data.clone().any(|it| it.takeover.last.is_none()) {
        return None;
    }
    let earlier = is_resumed.then(|| now_ms.saturating_sub(RESUMED_LOSS_MS));
    Some(LostChanges { from_ms: data.map(|it| it.complete_until_ms).chain(earlier).min()?, to_ms: now_ms })
}

/// The times of the changes to check; `None` once the repair is over.
pub fn suspect(lost: LostChanges, now_ms: u64) -> Option<RangeInclusive<u64>> {
    let times = lost.from_ms.saturating_sub(OUTBOX_DELAY_MS)..=lost.to_ms.saturating_add(CLOCK_SKEW_MS);
    (now_ms.saturating_sub(lost.to_ms) < REPEAT_FOR_MS).then_some(times)
}

/// The seq and the `removed` of the outbox item that corrects a list's row. `is_participant` must be newer than the row.
///
/// If the row is only outdated, the next real change is the same one, with at least this seq. If the row's own change was
/// lost, all later ones are above the seq floor. So the item never overrides a newer change.
pub fn correction(row: &UserConversationRow, is_participant: bool) -> Option<(Seq, bool)> {
    (row.removed == is_participant).then(|| (Seq(row.seq).next(), !is_participant))
}

#[cfg(test)]
mod tests {
    use stentor_engine::{
        apply::LEVEL,
        command::user_conversation,
        key::Entity,
        rows::{MemoryRows, Row},
        user::conversation_key,
    };
    use stentor_proto::ids::{AppId, ConversationId, UserId};

    use super::*;

    #[test]
    fn a_correction_undoes_a_lost_change_and_yields_to_a_later_one_in_any_order() {
        let (app, ann, tea) =
            (AppId::new("app").unwrap(), UserId::new("ann").unwrap(), ConversationId::new("tea").unwrap());
        let listed = |items: &[(Seq, bool)]| {
            let mut rows = MemoryRows::default();
            for &(seq, removed) in items {
                rows.applied(5, LEVEL, &user_conversation(&app, &ann, &tea, seq, removed));
            }
            let row = rows.rows.remove(&conversation_key(&Entity::user("app", "ann"), "tea"));
            if let Some(Row::UserConversation(row)) = row { *row } else { panic!("not listed") }
        };
        let (lost_removal, later_removal) = ((Seq(9), true), (Seq(1 << 32), true));
        assert_eq!(correction(&listed(&[lost_removal]), false), None);
        let undo = correction(&listed(&[lost_removal]), true).unwrap();
        assert!(!listed(&[lost_removal, undo]).removed);
        assert!(
            listed(&[lost_removal, undo, later_removal]).removed
                && listed(&[lost_removal, later_removal, undo]).removed
        );
    }

    #[test]
    fn the_repair_covers_the_outbox_delay_and_ends() {
        let lost = LostChanges { from_ms: 700_000, to_ms: 800_000 };
        assert_eq!(suspect(lost, 800_000), Some(100_000..=860_000));
        assert_eq!(suspect(lost, 800_000 + REPEAT_FOR_MS), None);
    }
}
