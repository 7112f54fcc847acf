//! Rebuilds what sends record for the inbox: the last messages in the head, and each sender's last one in their row.

use std::collections::HashMap;

use stentor_proto::{
    Bytes, Message,
    ids::UserId,
    internal::{ConversationRow, ParticipantRow},
    v1::{CallChange, CallStep, EventHeader, EventKind, Relation},
};

/// Of the events so far. The numbers are the head's fields of the same names.
#[derive(Debug, Default)]
pub(super) struct Activity {
    last_ms: u64,
    last_seq: u64,
    run_seq: u64,
    prior_seq: u64,
    last_call_seq: u64,
    sent: HashMap<Bytes, u64>,
}

impl Activity {
    /// Notes the start or end of a call. Its other steps do not show in the inbox.
    pub(super) fn note_call(&mut self, event: &EventHeader, body: &[u8]) {
        if event.relation() != Relation::Call {
            return;
        }
        match CallChange::decode(body).unwrap_or_default().step() {
            CallStep::Started => (self.last_ms, self.last_call_seq) = (event.shown_ms(), event.seq),
            CallStep::Ended => self.last_call_seq = event.seq,
            _ => {}
        }
    }

    pub(super) fn note(&mut self, event: &EventHeader) {
        if !matches!(event.kind(), EventKind::Message | EventKind::Action) || event.silent {
            return;
        }
        if event.erased {
            // An import writes no `ErasedRow`, so the inbox would count it as a part of the run.
            (self.prior_seq, self.run_seq) = (event.seq, event.seq + 1);
        } else if event.seq != self.last_seq + 1 {
            (self.prior_seq, self.run_seq) = (self.last_seq, event.seq);
        }
        (self.last_ms, self.last_seq) = (event.shown_ms(), event.seq);
        self.sent.insert(event.sender.clone(), event.seq);
    }

    pub(super) fn complete_head(&self, head: &mut ConversationRow) {
        head.last_ms = if self.last_ms > 0 { self.last_ms } else { head.created_ms }.max(1);
        head.last_call_seq = self.last_call_seq;
        (head.last_seq, head.run_seq, head.prior_seq) = (self.last_seq, self.run_seq, self.prior_seq);
    }

    pub(super) fn complete_participant(&self, user: &UserId, row: &mut ParticipantRow) {
        if let Some(&seq) = self.sent.get(user.as_str().as_bytes()) {
            row.own.get_or_insert_default().sent_seq = seq;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deleted_message_ends_the_run() {
        let (mut activity, mut head) = (Activity::default(), ConversationRow::default());
        for seq in 2..=6 {
            activity.note(&EventHeader {
                seq,
                kind: EventKind::Message.into(),
                erased: seq == 4,
                ..Default::default()
            });
        }
        activity.complete_head(&mut head);
        assert_eq!((head.prior_seq, head.run_seq, head.last_seq), (4, 5, 6));
    }
}
