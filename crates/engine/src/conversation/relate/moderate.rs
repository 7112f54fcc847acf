//! What a moderator does about an event: removing another user's reaction or vote, and unpinning a hidden message.

use bytes::Bytes;
use stentor_proto::{
    ids::{Seq, UserId},
    internal::{Relate, RelatedRow},
    reason::Reason,
    v1::{Refusal, Relation},
};

use crate::{
    apply::{ApplyError, Txn},
    key::Entity,
    rights::Rights,
    rows::Rows,
    rules::LEVEL_5,
    state,
};

/// A command can name a user only to remove something: nobody reacts or votes in another's name.
pub(super) fn check(relate: &Relate) -> Result<(), Refusal> {
    if relate.user.is_empty() {
        return Ok(());
    }
    UserId::check_field("user", &relate.user)?;
    match relate.relation() {
        Relation::ReactionRemoved => Ok(()),
        Relation::Voted if relate.choices.is_empty() => Ok(()),
        Relation::Voted => Err(Reason::Malformed.with("`user` and `choices` cannot be combined")),
        _ => Err(Reason::Malformed.with("`user` needs `remove`")),
    }
}

/// The user whose reaction or vote it is, unless that is the actor.
pub(super) fn other_user(relate: &Relate) -> Option<&Bytes> {
    let is_own = relate.user.is_empty() || relate.actor.as_ref().is_some_and(|actor| actor.user == relate.user);
    (!is_own).then_some(&relate.user)
}

/// The user whose reaction or vote it is.
pub(super) fn user(relate: &Relate) -> &[u8] {
    other_user(relate).or(relate.actor.as_ref().map(|actor| &actor.user)).map_or(&[][..], |user| &user[..])
}

/// Whether a moderator unpins a pinned message. Pins of hidden messages count towards the limit too.
pub(super) fn may_unpin_hidden<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    relate: &Relate,
    rights: &Rights,
) -> Result<bool, ApplyError> {
    if txn.ctx.level < LEVEL_5 || relate.relation() != Relation::Unpinned || !rights.moderates_pins() {
        return Ok(false);
    }
    Ok(state::read::<RelatedRow>(txn.rows, &entity.related(Seq(relate.seq)))?.is_some_and(|row| row.pinned_seq > 0))
}
