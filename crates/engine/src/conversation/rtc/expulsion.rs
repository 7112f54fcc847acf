//! Removes users from a call in the command that takes their right to send. An operation reads an [`Expulsion`] before its
//! first write, and writes it after its last, so the call's events follow its own.

use stentor_proto::{
    internal::{Actor, ConversationRow, ParticipantRow},
    v1::{CallReason, Role},
};

use super::Running;
use crate::{
    access,
    apply::{ApplyError, Txn},
    key::Entity,
    rows::Rows,
    state,
};

/// The users who must leave a conversation's call, if it has one.
#[derive(Default)]
pub(in crate::conversation) struct Expulsion {
    call: Option<Running>,
    users: Vec<String>,
    cause: Cause,
    ends: bool,
}

/// What happens to the users in the conversation.
#[derive(Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    #[default]
    MayNotSend,
    Removed,
    Erased,
}

impl Expulsion {
    /// Expels nobody yet. Writing it ends a direct call after a block or an erasure.
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: &ConversationRow,
        actor: &Actor,
    ) -> Result<Self, ApplyError> {
        Ok(Self { call: Running::read(txn, entity, head, actor)?, ..Self::default() })
    }

    /// Ends the call, whose devices have set it up without encryption.
    pub(in crate::conversation) fn of_all(self) -> Self {
        Self { ends: true, ..self }
    }

    /// For a user who remains a participant.
    pub(in crate::conversation) fn of_silenced(self, user: &str) -> Self {
        self.of(user, Cause::MayNotSend)
    }

    /// For a user who leaves the conversation.
    pub(in crate::conversation) fn of_removed(self, user: &str) -> Self {
        self.of(user, Cause::Removed)
    }

    /// For a user whom the call must no longer name.
    pub(in crate::conversation) fn of_erased(self, user: &str) -> Self {
        self.of(user, Cause::Erased)
    }

    fn of(self, user: &str, cause: Cause) -> Self {
        Self { users: self.call.iter().map(|_| user.to_owned()).collect(), cause, ..self }
    }

    /// For all whose role is below the one that sending needs from now on.
    pub(in crate::conversation) fn of_roles_below<R: Rows>(
        mut self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        needed: Role,
    ) -> Result<Self, ApplyError> {
        let Some(Running { row, .. }) = &self.call else { return Ok(self) };
        let users = row.devices.iter().map(|lease| &lease.user).chain(&row.admitted);
        users.clone().for_each(|user| txn.rows.expect(&entity.participant(user)));
        for user in users {
            if state::read::<ParticipantRow>(txn.rows, &entity.participant(user))?.and_then(access::role) < Some(needed)
            {
                self.users.push(user.clone());
            }
        }
        Ok(self)
    }

    /// The operation must have written its head.
    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
    ) -> Result<(), ApplyError> {
        let Self { call: Some(mut call), users, cause, ends } = self else { return Ok(()) };
        call.head = *state::change::<ConversationRow>(txn.rows, &entity.head())?;
        if cause == Cause::Erased && users.contains(&call.row.started_by) {
            call.row.started_by.clear();
        }
        if ends {
            call.end(txn, if call.is_answered() { CallReason::HungUp } else { CallReason::Cancelled });
        }
        if call.is_direct() && (call.head.blocked || call.head.participants < 2) {
            call.end(txn, CallReason::Removed);
        }
        call.remove(txn, CallReason::Removed, |lease| users.contains(&lease.user));
        if cause >= Cause::Removed {
            call.row.silenced.retain(|user| !users.contains(user));
            if call.has_rung_out() {
                call.finish_ringing(txn, CallReason::Removed);
            }
        }
        call.lock_out(txn, &users);
        call.write(txn);
        Ok(())
    }
}
