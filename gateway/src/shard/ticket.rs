//! Returns a broker's response to the session or call that waits for it.

use std::sync::Arc;

use stentor_api::Receipts;
use stentor_engine::effect::Outcome;
use stentor_proto::v1::Refusal;

use super::Around;
use crate::{
    inbox::{Answer, Inbox, Purpose, Reply},
    wakeups::Urgency,
};

/// Whom an answer is for, and for what.
#[derive(Debug)]
pub(crate) struct Ticket {
    pub(crate) inbox: Arc<Inbox>,
    pub(crate) purpose: Purpose,
}

impl Ticket {
    pub(crate) fn answer(self, result: Result<Reply, Refusal>) {
        self.inbox.answer(Answer { purpose: self.purpose, result });
    }

    /// As [`Self::answer`]. The confirmation of cursor moves waits for other frames to the device.
    pub(super) fn answer_proposal(mut self, result: Result<Reply, Refusal>, around: &Around<'_>) {
        let (Purpose::Cursors { moves, .. }, Ok(Reply::Outcome(Outcome::Done))) = (&self.purpose, &result) else {
            return self.answer(result);
        };
        let urgency = if moves.read.is_empty() { Urgency::Background } else { Urgency::Soon };
        self.send_receipts(around.receipts);
        let answer = Answer { purpose: self.purpose, result };
        self.inbox.tell_by(urgency, &around.sessions.wakeups, |news| news.answers.push(answer));
    }

    /// Turns validated or applied cursor moves into receipts, once. Their session may be gone: many read a message and leave.
    pub(super) fn send_receipts(&mut self, receipts: &Receipts) {
        if let (Purpose::Cursors { moves, has_receipts, .. }, Some(caller)) = (&mut self.purpose, self.inbox.caller())
            && !std::mem::replace(has_receipts, true)
        {
            receipts.moved(&caller.app, &caller.user, &moves.delivered, &moves.read);
        }
    }
}
