//! The rules of level 5 that keep a group from losing its last acting owner. A conversation that an admin token fills is the
//! backend's to run, so no user ever becomes its owner without being named.

use stentor_proto::{
    internal::{ConversationRow, DetailsRow, Join},
    reason::Reason,
    v1::{ConversationKind, Role},
};

use super::Change;
use crate::{apply::Txn, operation::Stop, rights::Rights, rows::Rows, rules::LEVEL_5, state};

/// Whether a group or channel has participants but no owner.
pub fn is_ownerless(head: &ConversationRow) -> bool {
    let has_roles = matches!(head.kind(), ConversationKind::Group | ConversationKind::Channel);
    has_roles && head.participants > 0 && head.owners == 0
}

/// Whether the actor may name another owner and lift the mutes of others even while muted. Without this, a group whose
/// owners are all muted could never change again.
pub(in crate::conversation) fn hands_over<R>(txn: &Txn<'_, R>, rights: &Rights) -> bool {
    txn.ctx.level >= LEVEL_5 && rights.role() == Some(Role::Owner)
}

/// Whether the user becomes the owner by joining an empty conversation from its space.
pub(super) fn takes_over<R: Rows>(txn: &mut Txn<'_, R>, change: &Change<'_>, join: &Join) -> Result<bool, Stop> {
    #[cfg(feature = "planted")]
    if crate::planted::is_planted(crate::planted::Bug::NoOwnerForEmptyGroup) {
        return Ok(false);
    }
    let is_from_space = join.hash.is_empty() && join.user.is_empty() && !join.space.is_empty();
    if txn.ctx.level < LEVEL_5 || !is_from_space || change.head.participants > 0 {
        return Ok(false);
    }
    match state::read::<DetailsRow>(txn.rows, &change.entity.details())?.and_then(|row| row.opened_by_admin) {
        Some(by_admin) => Ok(!by_admin),
        // It was opened at level 4, perhaps by a backend that wants no owner.
        None => Err(Reason::PermissionDenied.into()),
    }
}
