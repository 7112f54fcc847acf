//! Timers of vanishing messages. Deadlines are rounded up, never down, so that many messages share one row.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    ids::Seq,
    internal::{ConversationRow, DetailsRow, DueRow, ReplyRow, RunItem, Stay, Unopened, UnopenedRow},
    reason::Reason,
    v1::Refusal,
};

use super::opened;
use crate::{
    apply::{ApplyError, Txn},
    key::Entity,
    rows::Rows,
    state,
};

/// The shortest time that a message may stay, in ms. These are frozen: other values need a new apply level.
const SHORTEST_MS: u64 = 5_000;
/// The longest time.
const LONGEST_MS: u64 = 366 * 24 * 60 * 60 * 1_000;
/// What nobody reads counts as read after this time.
const UNREAD_MS: u64 = 30 * 24 * 60 * 60 * 1_000;
/// A message stays longer by this part of its time at most, and by an hour.
const PART: u64 = 64;
const STEP_MS: [u64; 2] = [1_000, 60 * 60 * 1_000];

/// Checks after how long messages vanish. 0 means that they stay, and is refused if a time `is_required`.
pub(in crate::conversation) fn check(reason: Reason, after_ms: u64, is_required: bool) -> Result<(), Refusal> {
    let is_valid = (SHORTEST_MS..=LONGEST_MS).contains(&after_ms) || after_ms == 0 && !is_required;
    let invalid = || reason.invalid("vanishAfterMs", after_ms, format!("{SHORTEST_MS} to {LONGEST_MS} (366 days)"));
    if is_valid { Ok(()) } else { Err(invalid()) }
}

/// When something vanishes that stays so long from now on.
pub(in crate::conversation) fn at_ms(now_ms: u64, after_ms: u64) -> u64 {
    let [least, most] = STEP_MS;
    let step = (after_ms / PART).clamp(least, most);
    now_ms.saturating_add(after_ms).div_ceil(step).saturating_mul(step)
}

/// Adds messages to those of a row. A reply comes alone.
pub(in crate::conversation) fn add(row: &mut DueRow, part: Stay, reply_to: u64) {
    match row.vanish.last_mut() {
        Some(last) if last.to + 1 == part.from => last.to = part.to,
        _ => row.vanish.push(part),
    }
    if reply_to > 0 {
        row.replies.push(ReplyRow { seq: part.from, to: reply_to });
    }
}

/// When a message vanishes, as its header says it.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::conversation) struct Vanishes {
    pub(in crate::conversation) at_ms: u64,
    pub(in crate::conversation) after_read_ms: u64,
}

/// Messages of a run that vanish, by the times at which they do.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Vanishing {
    /// After what time a message vanishes that says nothing of it, and whether that counts from when it is read.
    usual: (u64, bool),
    now_ms: u64,
    rows: BTreeMap<u64, (DueRow, bool)>,
    unopened: Option<UnopenedRow>,
}

impl Vanishing {
    /// Costs nothing where nothing vanishes.
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: Option<&ConversationRow>,
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        let mut vanishing = Self { now_ms: txn.ctx.shown().0, ..Self::default() };
        if head.is_some_and(|head| head.vanishes) {
            let row = state::read::<DetailsRow>(txn.rows, &entity.details())?;
            let details = row.and_then(|row| row.details.as_ref());
            vanishing.usual = details.map(|set| (set.vanish_after_ms(), set.vanish_from_read())).unwrap_or_default();
        }
        for vanishes in items.iter().filter_map(|item| vanishing.of(item)) {
            txn.rows.expect(&entity.due(vanishes.at_ms, 0));
        }
        for item in items {
            let Some(Vanishes { at_ms, after_read_ms }) = vanishing.of(item) else { continue };
            let row = state::read::<DueRow>(txn.rows, &entity.due(at_ms, 0))?;
            vanishing.rows.entry(at_ms).or_insert_with(|| (row.cloned().unwrap_or_default(), false));
            if after_read_ms > 0 {
                let row = state::read::<UnopenedRow>(txn.rows, &entity.unopened())?;
                vanishing.unopened.get_or_insert_with(|| row.cloned().unwrap_or_default());
            }
        }
        Ok(vanishing)
    }

    fn of(&self, item: &RunItem) -> Option<Vanishes> {
        let wanted = if item.vanish_after_ms > 0 { (item.vanish_after_ms, item.vanish_from_read) } else { self.usual };
        match wanted {
            (0, _) => None,
            (ms, false) => Some(Vanishes { at_ms: at_ms(self.now_ms, ms), after_read_ms: 0 }),
            (ms, true) => Some(Vanishes { at_ms: at_ms(self.now_ms, ms.saturating_add(UNREAD_MS)), after_read_ms: ms }),
        }
    }

    /// The item becomes event `seq`.
    pub(in crate::conversation) fn count(&mut self, item: &RunItem, sender: &Bytes, Seq(seq): Seq) -> Vanishes {
        let Some(vanishes) = self.of(item) else { return Vanishes::default() };
        let (after_ms, reply_to) = (vanishes.after_read_ms, item.reply_to);
        if let Some((row, has_changed)) = self.rows.get_mut(&vanishes.at_ms) {
            add(row, Stay { from: seq, to: seq }, reply_to);
            *has_changed = true;
        }
        if let Some(row) = self.unopened.as_mut().filter(|_| after_ms > 0) {
            opened::wait(row, Unopened { from: seq, to: seq, sender: state::own(sender), after_ms, reply_to });
        }
        vanishes
    }

    /// Writes the rows; the head says that they are there.
    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: &mut ConversationRow,
    ) {
        for (at_ms, (row, _)) in self.rows.into_iter().filter(|(_, (_, has_changed))| *has_changed) {
            txn.rows.put(entity.due(at_ms, 0), row.into());
            head.due = true;
        }
        if let Some(row) = self.unopened.filter(|row| !row.parts.is_empty()) {
            txn.rows.put(entity.unopened(), row.into());
            head.unopened = true;
        }
    }
}
