//! The state that a user's contacts and invitations share: their counters, and the effect of a block on both.

use stentor_proto::{
    ids::{ConversationId, UserId},
    internal::{BlockedRow, SocialRow, UserConversationRow, UserRow},
};

use super::{blocked_key, contact::Side, conversation_key, decline_request::decline, invitations::Index, user_key};
use crate::{
    apply::{ApplyError, Txn},
    key::{Entity, Kind, RowKey},
    rows::Rows,
    state,
};

/// The counters of a user's contacts and invitations.
pub fn social_key(user: &Entity) -> RowKey {
    user.key(Kind::Social, &[])
}

/// The counters of the command's user while the command changes them.
pub(super) struct Social {
    pub(super) entity: Entity,
    pub(super) row: SocialRow,
    before: SocialRow,
    /// The user's devices are told of these.
    pub(super) contacts_changed: bool,
    pub(super) invitations_changed: bool,
}

impl Social {
    pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>) -> Result<Self, ApplyError> {
        let entity = Entity::user(txn.app(), txn.target());
        // `commit` reads it after other rows were written.
        txn.rows.get(&user_key(&entity))?;
        let row = state::read::<SocialRow>(txn.rows, &social_key(&entity))?.copied().unwrap_or_default();
        Ok(Self { entity, row, before: row, contacts_changed: false, invitations_changed: false })
    }

    pub(super) fn blocks<R: Rows>(&self, txn: &mut Txn<'_, R>, other: &str) -> Result<bool, ApplyError> {
        Ok(state::read::<BlockedRow>(txn.rows, &blocked_key(&self.entity, other))?.is_some_and(|row| !row.lifted))
    }

    /// Writes the counters, and the user's row if devices have to be told.
    pub(super) fn commit<R: Rows>(self, txn: &mut Txn<'_, R>) -> Result<(), ApplyError> {
        let key = user_key(&self.entity);
        let mut user = state::read::<UserRow>(txn.rows, &key)?.cloned().unwrap_or_default();
        if self.write(txn, &mut user) {
            txn.rows.put(key, user.into());
        }
        Ok(())
    }

    /// Writes the counters. Returns whether it has changed `user`, which the caller then has to write.
    fn write<R: Rows>(mut self, txn: &mut Txn<'_, R>, user: &mut UserRow) -> bool {
        if self.contacts_changed {
            self.row.contacts_seq = super::change_list(txn, user).0;
        }
        if self.invitations_changed {
            self.row.invitations_seq = super::change_list(txn, user).0;
        }
        if self.row != self.before {
            txn.rows.put(social_key(&self.entity), self.row.into());
        }
        self.contacts_changed || self.invitations_changed
    }
}

/// Ends the contact with a user who is being blocked, drops that user's invitations and declines that user's message
/// request. Nothing may be read afterwards.
pub(super) fn sever<R: Rows>(txn: &mut Txn<'_, R>, user: &mut UserRow, other: &str) -> Result<(), ApplyError> {
    let mut social = Social::read(txn)?;
    let (mut side, mut index) = (Side::read(txn, &social, other)?, Index::read(txn, &social)?);
    if let (Ok(own), Ok(other)) = (UserId::new(txn.target()), UserId::new(other)) {
        let key = conversation_key(&social.entity, ConversationId::direct(&own, &other).as_str());
        if let Some(row) = state::read::<UserConversationRow>(txn.rows, &key)?.cloned() {
            decline(txn, user, key, row);
        }
    }
    side.end();
    side.write(txn, &mut social);
    index.remove_inviter(other);
    index.write(txn, &mut social);
    social.write(txn, user);
    Ok(())
}
