//! Checks the send permission, mutes, slow mode and a live room's budget for each message. This is on the send path: a conversation without
//! such settings must not need an extra row read.

use stentor_proto::{
    Message,
    ids::{Seq, StampMs},
    internal::{Actor, ConversationRow, ParticipantRow, RequestSide, RunItem},
    reason::Reason,
    v1::Role,
};

use crate::{
    access,
    apply::{ApplyError, Txn},
    command,
    conversation::{
        extras,
        live::{self, Budget},
        message_request::Acceptance,
    },
    key::Entity,
    rights::{Denied, Rights},
    rows::Rows,
    state,
};

/// Of one sender, while a run of his sends is decided.
pub(in crate::conversation) struct Voice {
    role: Option<Role>,
    /// Only where something was set, or he was muted.
    rights: Option<Rights>,
    /// His row has to say when he has sent last.
    has_sent: bool,
    /// A reply accepts a message request.
    acceptance: Option<Acceptance>,
    budget: Option<Budget>,
}

impl Voice {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        actor: &Actor,
        head: Option<&ConversationRow>,
    ) -> Result<Self, ApplyError> {
        if actor.admin {
            return Ok(Self { role: Some(Role::Owner), rights: None, has_sent: false, acceptance: None, budget: None });
        }
        let row = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&actor.user)))?;
        let (role, was_muted) = (row.and_then(access::role), row.is_some_and(|row| row.muted_until_ms > 0));
        let side = row.map_or(RequestSide::None, |row| row.request());
        let acceptance =
            (side == RequestSide::Recipient).then(|| Acceptance::read(txn, entity, &actor.user)).transpose()?;
        let ruled = head.filter(|head| head.ruled || head.blocked || was_muted || side == RequestSide::Sender);
        let rights = ruled.map(|head| live::rights_of(txn, entity, actor, head)).transpose()?;
        let budget = rights.map_or(Ok(None), |rights| Budget::read(txn, entity, &rights))?;
        Ok(Self { role, rights, has_sent: false, acceptance, budget })
    }

    pub(in crate::conversation) fn may_send(&self, now: StampMs) -> Result<(), Denied> {
        match &self.rights {
            Some(rights) => rights.may_send(now),
            None => Ok(access::may_send(self.role)?),
        }
    }

    /// Whether the sender may use the item's flags and its mention of everybody.
    pub(in crate::conversation) fn may_use(
        &self,
        item: &RunItem,
        actor: &Actor,
        head: Option<&ConversationRow>,
    ) -> Result<(), Denied> {
        // A silent message has no number, so it would not count against the messages of a request.
        if item.silent && self.rights.as_ref().is_some_and(Rights::awaits_acceptance) {
            return Err(Reason::MessageRequestPending.into());
        }
        Ok(head.map_or(Ok(()), |head| extras::authorize(item, actor, self.role, head))?)
    }

    /// Counts a message that has passed all other checks.
    ///
    /// # Errors
    /// `ROOM_BUSY`.
    pub(in crate::conversation) fn charge(&mut self, item: &RunItem, now: StampMs) -> Result<(), Denied> {
        self.budget.as_mut().map_or(Ok(()), |budget| budget.take(item.encoded_len()))?;
        self.has_sent |= self.rights.as_mut().is_some_and(|rights| rights.has_sent(now));
        Ok(())
    }

    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        user: &str,
    ) -> Result<(), ApplyError> {
        if let Some(acceptance) = self.acceptance {
            let last = state::change::<ConversationRow>(txn.rows, &entity.head())?.next_seq.saturating_sub(1);
            acceptance.write(txn, entity, Seq(last));
        }
        self.budget.into_iter().for_each(|budget| budget.write(txn, entity));
        if self.rights.is_some_and(|rights| rights.is_viewer()) {
            live::note_viewer(txn, entity, user, self.has_sent.then(|| txn.ctx.shown()))?;
        } else if self.has_sent {
            state::change::<ParticipantRow>(txn.rows, &entity.participant(user))?.sent_ms = txn.ctx.shown().0;
        }
        Ok(())
    }
}
