//! Checks the send permission, mutes and slow mode for each message. This is on the send path: a conversation without
//! such settings must not need an extra row read.

use stentor_proto::{
    ids::StampMs,
    internal::{Actor, ConversationRow, ParticipantRow, RunItem},
    v1::Role,
};

use super::rights_of;
use crate::{
    access,
    apply::{ApplyError, Txn},
    command,
    conversation::extras,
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
}

impl Voice {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        actor: &Actor,
        head: Option<&ConversationRow>,
    ) -> Result<Self, ApplyError> {
        if actor.admin {
            return Ok(Self { role: Some(Role::Owner), rights: None, has_sent: false });
        }
        let row = state::read::<ParticipantRow>(txn.rows, &entity.participant(command::text(&actor.user)))?;
        let (role, was_muted) = (row.and_then(access::role), row.is_some_and(|row| row.muted_until_ms > 0));
        let ruled = head.filter(|head| head.ruled || head.blocked || was_muted);
        let rights = ruled.map(|head| rights_of(txn, entity, actor, head)).transpose()?;
        Ok(Self { role, rights, has_sent: false })
    }

    pub(in crate::conversation) fn may_send(&self, now: StampMs) -> Result<(), Denied> {
        match &self.rights {
            Some(rights) => rights.may_send(now),
            None => Ok(access::may_send(self.role)?),
        }
    }

    /// Whether the sender may use the item's system flag and its mention of everybody.
    pub(in crate::conversation) fn may_use(
        &self,
        item: &RunItem,
        actor: &Actor,
        head: Option<&ConversationRow>,
    ) -> Result<(), Denied> {
        Ok(head.map_or(Ok(()), |head| extras::authorize(item, actor, self.role, head))?)
    }

    pub(in crate::conversation) fn has_sent(&mut self, now: StampMs) {
        self.has_sent |= self.rights.as_mut().is_some_and(|rights| rights.has_sent(now));
    }

    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        user: &str,
    ) -> Result<(), ApplyError> {
        if self.has_sent {
            state::change::<ParticipantRow>(txn.rows, &entity.participant(user))?.sent_ms = txn.ctx.shown().0;
        }
        Ok(())
    }
}
