//! The reminder of a calendar event. It is a timed task while somebody has accepted the event, and ends as an event of
//! `RELATION_CARD` without a sender. The card's row decides: a timer that it does not name is only removed.

use stentor_proto::{
    Message,
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, CardRow, CardRules, Command, ConversationRow, RelatedRow, Remind, ReminderRow, command::Op},
    v1::{Attendance, CardChange, EventHeader, Relation},
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{encryption, next_header, send::crc_of},
    effect::Outcome,
    key::{Entity, Kind, RowKey},
    operation::{Operation, Scope},
    rows::Rows,
    rules::LEVEL_5,
    state,
};

/// After an outage or a restore, an event that began longer ago than this gets no reminder. Frozen.
const LATE_MS: u64 = 15 * 60_000;

/// Fires the timer of the calendar event `seq`.
pub fn remind(app: &AppId, conversation: &ConversationId, at_ms: u64, seq: u64) -> Command {
    command::of(app, conversation.as_str(), Op::Remind(Remind { at_ms, seq }))
}

fn key(entity: &Entity, at_ms: u64, seq: u64) -> RowKey {
    entity.key(Kind::Reminder, &[&at_ms.to_be_bytes(), &seq.to_be_bytes()])
}

fn is_accepted(card: &CardRow) -> bool {
    card.attendees.iter().any(|attendee| attendee.attendance() == Attendance::Accepted)
}

/// When the reminder of a message is due; 0: it has none.
pub(in crate::conversation) fn due_ms(row: &RelatedRow) -> u64 {
    row.card.as_ref().map_or(0, |card| card.remind_ms)
}

/// Sets the reminder's time after a response or an edit. A time that has passed sets none, but one that is due stays.
pub(in crate::conversation) fn plan(card: &mut CardRow, rules: &CardRules, now_ms: u64) {
    let is_ahead = rules.remind_ms > now_ms && rules.remind_ms != card.reminded_ms;
    let is_wanted = is_accepted(card) && (is_ahead || rules.remind_ms > 0 && rules.remind_ms == card.remind_ms);
    (card.remind_ms, card.start_ms) = if is_wanted { (rules.remind_ms, rules.start_ms) } else { (0, 0) };
}

/// Moves the timer of the calendar event `seq`; 0 stands for none.
pub(in crate::conversation) fn move_timer<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    seq: u64,
    (from_ms, to_ms): (u64, u64),
) {
    if from_ms != to_ms && from_ms > 0 {
        txn.rows.remove(&key(entity, from_ms, seq));
    }
    if from_ms != to_ms && to_ms > 0 {
        txn.rows.put(key(entity, to_ms, seq), ReminderRow {}.into());
    }
}

impl Operation for Remind {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        [entity.head(), entity.related(Seq(self.seq)), key(entity, self.at_ms, self.seq)].into_iter().for_each(visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let (entity, now_ms) = (Entity::conversation(txn.app(), txn.target()), txn.ctx.shown().0);
        let (timer, related) = (key(&entity, self.at_ms, self.seq), entity.related(Seq(self.seq)));
        if txn.rows.get(&timer)?.is_none() || self.at_ms > now_ms {
            return Ok(Outcome::Done);
        }
        let head = crate::conversation::head(txn, &entity.head())?;
        let row = state::read::<RelatedRow>(txn.rows, &related)?.filter(|row| due_ms(row) == self.at_ms).cloned();
        txn.rows.remove(&timer);
        // The rows of cleared events stay until their purge.
        let head = head.filter(|head| self.seq >= head.first_seq);
        let (Some(head), Some(mut row)) = (head, row) else { return Ok(Outcome::Done) };
        let card = row.card.get_or_insert_default();
        let is_late = now_ms > card.start_ms.saturating_add(LATE_MS);
        let is_wanted = is_accepted(card) && !is_late && !encryption::is_encrypted(&head);
        (card.remind_ms, card.start_ms, card.reminded_ms) = (0, 0, self.at_ms);
        txn.rows.put(related, row.into());
        if is_wanted {
            let body = CardChange { reminder: true, ..CardChange::default() }.encode_to_vec();
            let (relation, about_seq) = (Relation::Card as i32, self.seq);
            let header = EventHeader { relation, about_seq, ..next_header(txn, &head, &Actor::default()) };
            let record_bytes = txn.append(&entity, &header, (&body, crc_of(&body)));
            let head = state::change::<ConversationRow>(txn.rows, &entity.head())?;
            head.next_seq += 1;
            head.event_bytes += record_bytes as u64;
        }
        Ok(Outcome::Done)
    }
}
