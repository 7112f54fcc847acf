//! Admits proposals and queries to a shard's queues, and drops those whose caller has gone before they are sent.

use stentor_api::overload::Permit;
use stentor_control::overload::{Owner, Shed};
use stentor_engine::slots;
use stentor_proto::{Bytes, internal::gateway_frame::Frame, reason::Reason};

use super::{Around, Query, Shard, Ticket};
use crate::inbox::Purpose;

impl Shard {
    /// Appends proposals in their order; what does not fit gets a retryable refusal.
    pub(crate) fn propose(&mut self, commands: impl Iterator<Item = (Bytes, Ticket)>, around: &Around<'_>) {
        commands.for_each(|(command, ticket)| self.push(command, ticket, around));
        self.flush(around);
    }

    fn push(&mut self, command: Bytes, ticket: Ticket, around: &Around<'_>) {
        if let Some(child) = self.child_for(|| slots::of_command(&command).map(|slots| slots.start)) {
            let mut child = child.lock();
            child.push(command, ticket, around);
            return child.flush(around);
        }
        let caller = ticket.inbox.caller();
        let of_session = caller.as_ref().map(|caller| Owner::caller(caller.app.as_str(), caller.user.as_str()));
        match self.proposal_gate.admit(of_session.unwrap_or_else(|| Owner::of_encoded(&command)), command.len()) {
            Ok(permit) if self.pipe.has_room(command.len()) => {
                // There is room, so the pipe takes it.
                let _ = self.pipe.push(command, (ticket, permit), around.now_ms);
            }
            _ => ticket.answer(Err(Reason::Overloaded.refusal())),
        }
    }

    /// Queues a query; its id and shard are filled in here. `WRONG_SHARD`: a split has divided its slots.
    pub(crate) fn ask(&mut self, frame: Frame, ticket: Ticket, around: &Around<'_>) {
        let slots = slots::of_read(&frame);
        match self.query_gate.admit(Owner::of_frame(&frame), frame.encoded_len()) {
            Ok(permit) => self.route_query(Query { frame, slots, ticket, permit, since_ms: around.now_ms }, around),
            Err(reason) => ticket.answer(Err(reason.refusal())),
        }
    }

    /// Drops the requests that wait to be sent or resent, and whose caller has gone.
    pub(super) fn drop_abandoned(&mut self) {
        self.pipe.retain_unsent(|(ticket, permit)| is_wanted(ticket, permit));
        self.waiting.retain(|query| is_wanted(&query.ticket, &query.permit));
    }
}

fn is_wanted(ticket: &Ticket, permit: &Permit) -> bool {
    // A session proposes its last cursor moves as it ends, and a script may send and exit without waiting.
    let is_wanted =
        matches!(ticket.purpose, Purpose::Cursors { .. } | Purpose::Sends { .. }) || !ticket.inbox.is_closed();
    if !is_wanted {
        permit.count_shed(Shed::Abandoned);
    }
    is_wanted
}
