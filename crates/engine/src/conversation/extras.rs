//! What apply level 5 adds to a message: files, custom fields, the silent and system flags, the role that a mention of
//! everybody needs, and the predecessor that orders the sends of a batch.

use std::collections::BTreeMap;

use stentor_content::fields;
use stentor_proto::{
    ids::{ClientId, UserId},
    internal::{Actor, ConversationRow, RunItem},
    reason::Reason,
    v1::{ConversationKind, EntityKind, Policy, Refusal, Role, TextEntity},
};
use twox_hash::XxHash3_64;

use crate::{dedup::send_no::hash_words, operation::id, rules::Rules};

/// The value for `needs_role` of a user's message with these entities. The proposer sets it, since `apply` cannot see the
/// policy.
pub fn needed_role(policy: Option<&Policy>, entities: &[TextEntity]) -> i32 {
    let mentions_all = entities.iter().any(|entity| entity.kind() == EntityKind::MentionAll);
    policy.filter(|_| mentions_all).map_or(0, |policy| policy.mention_everybody)
}

/// Whether the item needs apply level 5.
pub(crate) fn are_used(item: &RunItem) -> bool {
    let is_bare = super::encryption::has_bare_entities(&item.content_type, &item.entities);
    let has_content = !item.fields.is_empty() || !item.files.is_empty() || is_bare;
    has_content || item.silent || item.system || item.needs_role != 0 || item.after.is_some() || item.screened.is_some()
}

/// Validates an item's files, fields and predecessor.
pub(super) fn check(item: &RunItem, rules: &Rules) -> Result<(), Refusal> {
    if let Some(after) = &item.after {
        id(UserId::check(&after.user))?;
        id(ClientId::check(&after.client_id))?;
    }
    super::files::check_ids(&item.files)?;
    fields::check_within(&item.fields, &item.entities, rules.bytes_with_buttons)
}

/// Whether an actor with this role may send the item.
pub(super) fn authorize(
    item: &RunItem,
    actor: &Actor,
    role: Option<Role>,
    head: &ConversationRow,
) -> Result<(), Reason> {
    if item.system && !actor.admin {
        return Err(Reason::AdminOnly);
    }
    may_mention(item.needs_role, role, head)
}

/// Both users of a direct conversation may mention everybody.
pub(super) fn may_mention(needs_role: i32, role: Option<Role>, head: &ConversationRow) -> Result<(), Reason> {
    let may = needs_role <= role.map_or(0, |role| role as i32) || head.kind() == ConversationKind::Direct;
    if may { Ok(()) } else { Err(Reason::MentionDenied) }
}

/// Extends a deduplication hash by an item's files, fields and flags. Without them it stays the hash of released levels.
/// `needs_role` and `after` are left out, since they can differ in a retry.
pub(crate) fn hash_item(hash: u64, item: &RunItem) -> u64 {
    let hash = item.files.iter().fold(hash, |hash, id| hash_words([hash, XxHash3_64::oneshot(id.as_bytes())]));
    let hash = hash_fields(hash, &item.fields);
    if item.silent || item.system { hash_words([hash, item.silent.into(), item.system.into()]) } else { hash }
}

/// As [`hash_item`], for fields alone.
pub(crate) fn hash_fields(hash: u64, fields: &BTreeMap<String, String>) -> u64 {
    let of = |text: &String| XxHash3_64::oneshot(text.as_bytes());
    fields.iter().fold(hash, |hash, (name, value)| hash_words([hash, of(name), of(value)]))
}

#[cfg(test)]
#[path = "extras_tests.rs"]
mod tests;
