//! Messages that are deleted some time after they were sent. They are gathered in rows by that time, so that few rows say it of
//! many messages. Must never let one vanish too early, nor much too late.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::Seq,
    internal::{ConversationRow, DetailsRow, DueRow, ReplyRow, RunItem, Stay},
};

use crate::{
    apply::{ApplyError, Call},
    key::Entity,
    rows::Rows,
    state,
};

/// The shortest time that a message may stay, in ms. These are frozen: other values need a new apply level.
const SHORTEST_MS: u64 = 5_000;
/// The longest time.
const LONGEST_MS: u64 = 366 * 24 * 60 * 60 * 1_000;
/// A message stays longer by this part of its time at most, and by an hour.
const PART: u64 = 64;
const STEP_MS: [u64; 2] = [1_000, 60 * 60 * 1_000];

/// Whether messages may vanish after such a time.
pub(super) fn is_allowed(after_ms: u64) -> bool {
    (SHORTEST_MS..=LONGEST_MS).contains(&after_ms)
}

/// Messages of a run that vanish, by the times at which they do.
#[derive(Debug, Default)]
pub(super) struct Vanishing {
    /// When what says nothing of it vanishes.
    usual_ms: u64,
    now_ms: u64,
    rows: BTreeMap<u64, (DueRow, bool)>,
}

impl Vanishing {
    /// Costs nothing where nothing vanishes.
    pub(super) fn read<R: Rows>(
        call: &mut Call<'_, R>,
        entity: &Entity,
        head: Option<&ConversationRow>,
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        let usual = head.is_some_and(|head| head.vanishes);
        if !usual && items.iter().all(|item| item.vanish_after_ms == 0) {
            return Ok(Self::default());
        }
        let mut vanishing = Self { now_ms: call.ctx.shown().0, ..Self::default() };
        if usual {
            let row = state::read::<DetailsRow>(call.rows, &entity.details())?;
            let details = row.and_then(|row| row.details.as_ref());
            vanishing.usual_ms = details.and_then(|details| details.vanish_after_ms).unwrap_or_default();
        }
        for item in items {
            if let Some(at_ms) = vanishing.at_ms(item)
                && !vanishing.rows.contains_key(&at_ms)
            {
                let row = state::read::<DueRow>(call.rows, &entity.due(at_ms, 0))?.cloned().unwrap_or_default();
                vanishing.rows.insert(at_ms, (row, false));
            }
        }
        Ok(vanishing)
    }

    fn at_ms(&self, item: &RunItem) -> Option<u64> {
        let after_ms = if item.vanish_after_ms > 0 { item.vanish_after_ms } else { self.usual_ms };
        let [least, most] = STEP_MS;
        let step = (after_ms / PART).clamp(least, most);
        (after_ms > 0).then(|| self.now_ms.saturating_add(after_ms).div_ceil(step).saturating_mul(step))
    }

    /// The item becomes event `seq`. When that vanishes; 0: it stays.
    pub(super) fn count(&mut self, item: &RunItem, seq: Seq) -> u64 {
        let Some(at_ms) = self.at_ms(item) else { return 0 };
        let Some((row, has_changed)) = self.rows.get_mut(&at_ms) else { return 0 };
        *has_changed = true;
        match row.vanish.last_mut() {
            Some(last) if last.to + 1 == seq.0 => last.to = seq.0,
            _ => row.vanish.push(Stay { from: seq.0, to: seq.0 }),
        }
        if item.reply_to > 0 {
            row.replies.push(ReplyRow { seq: seq.0, to: item.reply_to });
        }
        at_ms
    }

    /// Writes the rows; whether there are any.
    pub(super) fn write<R: Rows>(self, call: &mut Call<'_, R>, entity: &Entity) -> bool {
        let mut is_any = false;
        for (at_ms, (row, _)) in self.rows.into_iter().filter(|(_, (_, has_changed))| *has_changed) {
            call.rows.put(entity.due(at_ms, 0), row.into());
            is_any = true;
        }
        is_any
    }
}
