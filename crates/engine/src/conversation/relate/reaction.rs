//! Adds and removes reactions. A user counts at most once per reaction.

use stentor_proto::{
    internal::{ReactionRow, Relate, RelatedRow},
    reason::Reason,
    text::quoted,
    v1::{Permission, Refusal},
};

use super::{Also, Kind, moderate::user};
use crate::{rules::Rules, state};

/// Bytes of a reaction. These three are frozen: another value needs a new apply level.
const BYTES: usize = 64;
/// Different reactions to one event: history brings all of them with it.
pub(super) const KINDS: usize = 50;
/// Reactions to one event, of all users together: each stands with its user's name in one row.
const REACTIONS: usize = 1_000;

pub(super) struct Added;
pub(super) struct Removed;

impl Kind for Added {
    fn check(&self, relate: &Relate, _: &Rules) -> Result<(), Refusal> {
        check(relate)
    }

    fn needs(&self) -> Option<Permission> {
        Some(Permission::React)
    }

    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        let user = user(relate);
        let at = row.reactions.iter().position(|known| known.reaction == relate.reaction).unwrap_or_else(|| {
            row.reactions.push(ReactionRow { reaction: state::own(&relate.reaction), users: Vec::new() });
            row.reactions.len() - 1
        });
        let users = &mut row.reactions[at].users;
        if users.iter().any(|known| known == user) {
            return Ok(None);
        }
        users.push(bytes::Bytes::copy_from_slice(user));
        row.reactions_seq = seq;
        let all: usize = row.reactions.iter().map(|reaction| reaction.users.len()).sum();
        let fits = all <= REACTIONS && row.reactions.len() <= KINDS;
        if fits { Ok(Some(Also::default())) } else { Err(Reason::TooManyReactions) }
    }
}

impl Kind for Removed {
    fn check(&self, relate: &Relate, _: &Rules) -> Result<(), Refusal> {
        check(relate)
    }

    fn needs(&self) -> Option<Permission> {
        None
    }

    fn count(&self, row: &mut RelatedRow, relate: &Relate, seq: u64) -> Result<Option<Also>, Reason> {
        let Some(at) = row.reactions.iter().position(|known| known.reaction == relate.reaction) else {
            return Ok(None);
        };
        let users = &mut row.reactions[at].users;
        let before = users.len();
        users.retain(|known| known != user(relate));
        let left = users.len();
        if left == 0 {
            row.reactions.remove(at);
        }
        if left == before {
            return Ok(None);
        }
        row.reactions_seq = seq;
        Ok(Some(Also::default()))
    }
}

fn check(relate: &Relate) -> Result<(), Refusal> {
    let text = std::str::from_utf8(&relate.reaction).unwrap_or_default();
    let good = !text.is_empty() && text.len() <= BYTES && !text.chars().any(char::is_control);
    let expected = || format!("1 to {BYTES} bytes without control characters");
    if good { Ok(()) } else { Err(Reason::BadReaction.invalid("reaction", quoted(&relate.reaction), expected())) }
}
