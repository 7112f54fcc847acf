//! Records the encrypted messages that no device of a participant can read. They count as neither delivered nor read: the
//! participant's receipt stops before them. It passes them after a week, since their sender may never return.

use stentor_proto::{
    encryption::MISSING_RANGES,
    ids::{AppId, ApplyLevel, ConversationId},
    internal::{Command, ConversationRow, ParticipantRow, ReportMissing, WaitingMessages, command::Op},
    reason::Reason,
    seq_ranges,
    v1::{Refusal, SeqRange},
};

use super::is_encrypted;
use crate::{
    access,
    apply::Txn,
    command,
    conversation::{load, prefetch_actor, read_state::receive::position},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor},
    rows::Rows,
    rules::{LEVEL_6, Rules},
    state,
};

/// How long a waiting message holds a receipt back. Frozen: another value needs a new apply level.
pub(super) const HOLD_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

/// Reports what a device cannot decrypt. The next `Receive` of its user moves the receipt.
pub fn report_missing(app: &AppId, conversation: &ConversationId, report: ReportMissing) -> Command {
    command::of(app, conversation.as_str(), Op::ReportMissing(report))
}

pub(in crate::conversation) fn of(row: &ParticipantRow) -> Option<&WaitingMessages> {
    row.own.as_ref()?.waiting.as_deref()
}

/// The messages that wait for a participant.
pub fn seqs(row: &ParticipantRow) -> &[SeqRange] {
    of(row).map_or(&[], |waiting| &waiting.seqs)
}

/// The receipt as the participant's devices have reported it: delivered, and read.
pub fn reported(row: &ParticipantRow) -> (u64, u64) {
    let (delivered, read) = of(row).map_or((0, 0), |waiting| (waiting.delivered, waiting.read));
    (row.delivered.max(delivered), row.read.max(read))
}

/// The first waiting message after the receipt.
fn holding(row: &ParticipantRow) -> Option<u64> {
    seq_ranges::first_from(seqs(row), position(row).0.saturating_add(1))
}

/// Takes a reported receipt. Returns the part of it that counts now, and what is to be stored of the waiting messages.
pub(in crate::conversation) fn hold(
    row: &ParticipantRow,
    head: &ConversationRow,
    (delivered, read): (u64, u64),
    now_ms: u64,
) -> ((u64, u64), Option<Box<WaitingMessages>>) {
    let Some(waiting) = of(row) else { return ((delivered, read), None) };
    let (delivered, read) = (delivered.max(waiting.delivered).max(read), read.max(waiting.read));
    let seqs = seq_ranges::intersection(&waiting.seqs, &seq_ranges::of(head.first_seq, u64::MAX));
    // A receipt would start the timer of a message that vanishes after reading.
    let is_held = head.unopened || now_ms < waiting.since_ms.saturating_add(HOLD_MS);
    let first = seq_ranges::first_from(&seqs, position(row).0.saturating_add(1)).filter(|_| is_held);
    let last = first.map_or(u64::MAX, |seq| seq - 1);
    let rest = (!seqs.is_empty()).then(|| Box::new(WaitingMessages { seqs, delivered, read, ..*waiting }));
    ((delivered.min(last), read.min(last)), rest)
}

impl Operation for ReportMissing {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_6;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        check_actor(self.actor.as_ref())?;
        Reason::Malformed.at_most("missing", self.missing.len(), MISSING_RANGES, "ranges")?;
        check_ranges("missing", &self.missing)
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        prefetch_actor(entity, self.actor.as_ref(), None, visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let actor = self.actor.as_ref().ok_or(Reason::Malformed)?;
        let (entity, head) = load(txn)?;
        let key = entity.participant(command::text(&actor.user));
        let row = state::read::<ParticipantRow>(txn.rows, &key)?.filter(|row| access::role(row).is_some());
        let mut row = row.cloned().ok_or(Reason::NotAParticipant)?;
        if !is_encrypted(&head) {
            return Err(Reason::NotEncrypted.into());
        }
        let upto = self.upto_seq.min(head.next_seq.saturating_sub(1));
        let after = self.after_seq.max(reported(&row).0).max(position(&row).0);
        let unread = seq_ranges::union(self.missing.iter().copied().chain(seq_ranges::of(upto + 1, u64::MAX)));
        let kept = seq_ranges::intersection(seqs(&row), &unread);
        let added = seq_ranges::intersection(&self.missing, &seq_ranges::of(after.saturating_add(1), upto));
        let next = seq_ranges::coarsen(seq_ranges::union(kept.into_iter().chain(added)), MISSING_RANGES);
        if next == seqs(&row) {
            return Ok(Outcome::Done);
        }
        let before = holding(&row);
        row.own.get_or_insert_default().waiting.get_or_insert_default().seqs = next;
        if holding(&row) != before {
            row.own.get_or_insert_default().waiting.get_or_insert_default().since_ms = txn.ctx.stamp.0;
        }
        txn.rows.put(key, row.into());
        Ok(Outcome::Done)
    }
}

pub(super) fn check_ranges(field: &str, ranges: &[SeqRange]) -> Result<(), Refusal> {
    match seq_ranges::is_valid(ranges) {
        true => Ok(()),
        false => Err(Reason::Malformed.with(format!("the ranges of `{field}` must be ascending and must not overlap"))),
    }
}
