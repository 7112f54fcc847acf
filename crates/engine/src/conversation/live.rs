//! Live rooms: public channels in which viewers write without joining, and whose events have a budget. A viewer who has
//! written has a row, which holds slow mode and leads an erasure to the room.

use stentor_proto::{
    ids::{ApplyLevel, StampMs},
    internal::{AccessRow, Actor, BanRow, ConversationRow, RoomBudgetRow, ViewerRow},
    reason::Reason,
    v1::{ConversationKind, Permissions, Refusal, Role},
};

use super::{guard, public, relate};
use crate::{
    access::View,
    apply::{ApplyError, Txn},
    command,
    key::{Entity, Kind, RowKey},
    rights::Rights,
    rows::{Row, Rows},
    rules::LEVEL_6,
    state,
};

/// The first level that has live rooms. The numbers below are frozen with it.
pub const SINCE: ApplyLevel = LEVEL_6;
/// The default budget.
pub const EVENTS_PER_S: u32 = 20;
const MAX_EVENTS_PER_S: usize = 1_000;
/// The bytes that each event of the budget brings: 8 KiB per second by default.
const BYTES_PER_EVENT: u64 = 410;
/// What an event is charged beside its content.
const HEADER_BYTES: u64 = 64;
/// The burst of bytes fits the largest message of the default configuration. The burst of events is that of one second.
const BURST_BYTES: u64 = 64 * 1024;
/// The row counts thousandths, so that a rate per second is what leaves it per millisecond.
const SCALE: u64 = 1_000;

/// Whether a conversation with this `Access` row is a live room.
pub fn is_live(access: Option<&Row>) -> bool {
    matches!(access, Some(Row::Access(AccessRow { permissions: Some(set), .. })) if set.live())
}

/// Whether a change of permissions needs [`SINCE`].
pub(super) fn is_used(set: &Permissions) -> bool {
    set.live.is_some() || set.live_events_per_s > 0
}

pub(super) fn check(set: &Permissions) -> Result<(), Refusal> {
    Reason::Malformed.at_most("liveEventsPerS", set.live_events_per_s as usize, MAX_EVENTS_PER_S, "events")
}

/// Refuses a change that asks for `live`, unless the conversation is a public channel with it.
pub(super) fn check_kind(asked: &Permissions, kind: ConversationKind, is_public: bool) -> Result<(), Reason> {
    let is_possible = is_public && kind == ConversationKind::Channel;
    if asked.live() && !is_possible { Err(Reason::NotAPublicChannel) } else { Ok(()) }
}

/// The actor's rights, which are a viewer's for an outsider of a live room.
pub(super) fn rights_of<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    actor: &Actor,
    head: &ConversationRow,
) -> Result<Rights, ApplyError> {
    let rights = guard::rights_of(txn, entity, actor, head)?;
    if !rights.is_live() || rights.role().is_some() {
        return Ok(rights);
    }
    let user = command::text(&actor.user);
    txn.rows.expect(&viewer_key(entity, user));
    let ban =
        if head.gated { state::read::<BanRow>(txn.rows, &entity.ban(user))?.map(|ban| ban.until_ms) } else { None };
    let viewer = state::read::<ViewerRow>(txn.rows, &viewer_key(entity, user))?;
    Ok(rights.as_viewer(ban.unwrap_or(0), viewer.map_or(0, |row| row.sent_ms)))
}

/// What the actor sees, also as an outsider of a live room. The caller checks bans.
pub(super) fn view<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    actor: &Actor,
    head: &ConversationRow,
) -> Result<View, ApplyError> {
    let view = relate::view(txn, entity, actor, head)?;
    if !head.ruled || view.may_read().is_ok() {
        return Ok(view);
    }
    let access = txn.rows.get(&entity.access())?;
    Ok(match public::since(access).filter(|_| is_live(access)) {
        Some(from) => view.into_outsider(from),
        None => view,
    })
}

/// As [`view`], for a deletion. A viewer who has written can delete for as long as the channel is public.
pub(super) fn view_to_delete<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    actor: &Actor,
    head: &ConversationRow,
) -> Result<View, ApplyError> {
    let view = view(txn, entity, actor, head)?;
    if !head.ruled || view.may_read().is_ok() || txn.ctx.level < SINCE {
        return Ok(view);
    }
    let Some(from) = public::since(txn.rows.get(&entity.access())?) else { return Ok(view) };
    let has_written = txn.rows.get(&viewer_key(entity, command::text(&actor.user)))?.is_some();
    Ok(if has_written { view.into_outsider(from) } else { view })
}

/// The key of a user's `Viewer` row.
pub fn viewer_key(entity: &Entity, user: &str) -> RowKey {
    entity.key(Kind::Viewer, &[user.as_bytes()])
}

/// Writes a viewer's row if it is missing, or if slow mode has counted a message. [`rights_of`] has read it.
pub(super) fn note_viewer<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &str,
    sent: Option<StampMs>,
) -> Result<(), ApplyError> {
    let key = viewer_key(entity, user);
    if sent.is_some() || txn.rows.get(&key)?.is_none() {
        txn.rows.put(key, ViewerRow { sent_ms: sent.map_or(0, |sent| sent.0) }.into());
    }
    Ok(())
}

/// Two leaky buckets, of events and of bytes, at the stamp of the entry.
#[derive(Debug, Clone, Copy)]
pub(super) struct Budget {
    used: RoomBudgetRow,
    events_per_s: u64,
}

impl Budget {
    /// `None` outside a live room, and for moderators and admin tokens.
    pub(super) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        rights: &Rights,
    ) -> Result<Option<Self>, ApplyError> {
        if !rights.is_live() || rights.role() >= Some(Role::Admin) {
            return Ok(None);
        }
        let row = state::read::<RoomBudgetRow>(txn.rows, &key(entity))?.copied().unwrap_or_default();
        Ok(Some(Self::at(row, rights.live_events_per_s(), txn.ctx.stamp)))
    }

    fn at(row: RoomBudgetRow, events_per_s: u32, StampMs(stamp_ms): StampMs) -> Self {
        let events_per_s = u64::from(events_per_s);
        let leaked = stamp_ms.saturating_sub(row.stamp_ms).saturating_mul(events_per_s);
        // The budget may have been lowered since.
        let events = row.events.saturating_sub(leaked).min(events_per_s * SCALE);
        let bytes = row.bytes.saturating_sub(leaked.saturating_mul(BYTES_PER_EVENT));
        Self { used: RoomBudgetRow { stamp_ms, events, bytes }, events_per_s }
    }

    /// Charges an event with so many bytes of content. One that exceeds the burst needs an idle room.
    pub(super) fn take(&mut self, content_bytes: usize) -> Result<(), Reason> {
        let events = self.used.events + SCALE;
        let bytes = self.used.bytes.saturating_add((content_bytes as u64 + HEADER_BYTES) * SCALE);
        let burst_bytes = BURST_BYTES.max(self.events_per_s * BYTES_PER_EVENT);
        if events > self.events_per_s * SCALE || bytes > burst_bytes * SCALE && self.used.bytes > 0 {
            return Err(Reason::RoomBusy);
        }
        (self.used.events, self.used.bytes) = (events, bytes);
        Ok(())
    }

    /// Reads the budget and charges one event. The caller writes it.
    pub(super) fn charge<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        rights: &Rights,
        content_bytes: usize,
    ) -> Result<Option<Self>, crate::operation::Stop> {
        let mut budget = Self::read(txn, entity, rights)?;
        budget.as_mut().map_or(Ok(()), |budget| budget.take(content_bytes))?;
        Ok(budget)
    }

    pub(super) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) {
        txn.rows.put(key(entity), self.used.into());
    }
}

fn key(entity: &Entity) -> RowKey {
    entity.key(Kind::RoomBudget, &[])
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn take(row: &mut RoomBudgetRow, now_ms: u64, bytes: usize) -> bool {
        let mut budget = Budget::at(*row, EVENTS_PER_S, StampMs(now_ms));
        budget.take(bytes).inspect(|()| *row = budget.used).is_ok()
    }

    #[test]
    fn a_user_who_floods_with_the_largest_messages_keeps_no_comment_out() {
        let row = &mut RoomBudgetRow::default();
        for now_ms in (1_000..60_000).step_by(200) {
            take(row, now_ms, stentor_flow::limits::DEFAULT_MAX_BODY_BYTES);
            assert!(take(row, now_ms + 100, 100), "at {now_ms} ms");
        }
        assert!(
            !take(row, 60_000, stentor_flow::limits::MAX_BODY_BYTES)
                && take(row, 70_000, stentor_flow::limits::MAX_BODY_BYTES)
        );
    }

    proptest! {
        #[test]
        fn the_budget_holds_beyond_one_burst(attempts in prop::collection::vec((0..40u64, 0..3_000usize), 1..2_000)) {
            let (row, mut now_ms, mut events, mut bytes) = (&mut RoomBudgetRow::default(), 0, 0, 0);
            for (pause_ms, size) in attempts {
                now_ms += pause_ms;
                if take(row, now_ms, size) {
                    (events, bytes) = (events + 1, bytes + size as u64);
                }
            }
            prop_assert!((1..=20 + now_ms / 50).contains(&events));
            prop_assert!(bytes <= BURST_BYTES + now_ms * 8_200 / 1_000);
        }
    }
}
