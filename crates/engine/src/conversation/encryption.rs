//! End-to-end encrypted conversations: what they accept, and the switch that makes one. The server orders commits by epoch
//! and parses no MLS.
//!
//! An encrypted id stays encrypted, and its epoch never goes back. Where commits may be lost, the group ends and the next
//! sender starts a new one.

pub(crate) mod annotate;
pub(crate) mod commit;
pub(crate) mod enable;
pub mod expired;
pub mod resend;
#[cfg(test)]
mod tests;
pub mod waiting;
pub mod welcomes;

use stentor_content::entities;
use stentor_proto::{
    encryption::{FILE_TYPE, MESSAGE_TYPE},
    ids::UserId,
    internal::{ConversationRow, Relate, RunItem},
    reason::Reason,
    v1::{EntityKind, File, Refusal, Relation, TextEntity},
};

/// Participants of an encrypted conversation, and devices that one commit adds. Frozen: another value needs a new apply
/// level.
pub const MEMBERS: u32 = 500;

/// Whether the messages of a conversation are encrypted, or were before its deletion.
pub fn is_encrypted(head: &ConversationRow) -> bool {
    head.encrypted_seq > 0
}

/// The participants or their devices have changed, so the next sender must commit first.
pub(crate) fn note_change(head: &mut ConversationRow) {
    if is_encrypted(head) {
        (head.changes, head.needs_commit) = (head.changes + 1, true);
    }
}

/// Some devices can no longer read all commits, so the next sender must start a new group.
pub(crate) fn end_group(head: &mut ConversationRow) {
    if is_encrypted(head) {
        (head.group_epoch, head.needs_commit) = (0, true);
    }
}

/// The head has skipped the seqs that a lost log may have assigned. Each commit takes a seq, so this skips its epochs too.
pub(crate) fn skip_lost_epochs(head: &mut ConversationRow) {
    if is_encrypted(head) {
        (head.epoch, head.changes) = (head.epoch.max(head.next_seq), head.changes.max(head.next_seq));
        end_group(head);
    }
}

/// Whether the entities stand beside ciphertext and have no place in a text. Such entities exist since level 5.
pub(crate) fn has_bare_entities(content_type: &[u8], entities: &[TextEntity]) -> bool {
    let is_bare = |entity: &TextEntity| entity.start == 0 && entity.length == 0;
    !entities.is_empty() && content_type == MESSAGE_TYPE.as_bytes() && entities.iter().all(is_bare)
}

/// As [`entities::check`], but ciphertext may list whom it mentions.
///
/// # Errors
/// [`Reason::BadEntity`].
pub fn check_entities(content_type: &[u8], entities: &[TextEntity], body: &[u8]) -> Result<(), Refusal> {
    if !has_bare_entities(content_type, entities) {
        return entities::check(entities, body);
    }
    entities::check_size(entities)?;
    let is_mention = |entity: &TextEntity| match entity.kind() {
        EntityKind::Mention => UserId::check(entity.value.as_bytes()).is_ok(),
        EntityKind::MentionAll => entity.value.is_empty(),
        _ => false,
    };
    match entities.iter().all(is_mention) {
        true => Ok(()),
        false => Err(Reason::BadEntity.with("the `entities` of ciphertext can only be mentions")),
    }
}

/// Refuses plain text in an encrypted conversation. `is_ciphertext` is false if anything else in the request is plain.
fn check_content(
    head: &ConversationRow,
    (content_type, entities): (&[u8], &[TextEntity]),
    is_ciphertext: bool,
) -> Result<(), Reason> {
    let is_bare = has_bare_entities(content_type, entities);
    if !is_encrypted(head) {
        return if is_bare { Err(Reason::BadEntity) } else { Ok(()) };
    }
    let is_ciphertext = is_ciphertext && content_type == MESSAGE_TYPE.as_bytes() && (entities.is_empty() || is_bare);
    if is_ciphertext { Ok(()) } else { Err(Reason::EncryptionRequired) }
}

/// Refuses ciphertext that not exactly the present participants' devices could decrypt.
fn check_epoch(head: &ConversationRow, expected: Option<u64>) -> Result<(), Reason> {
    match expected {
        Some(epoch) if epoch != head.epoch => Err(Reason::WrongEpoch),
        None if is_encrypted(head) => Err(Reason::WrongEpoch),
        _ if head.needs_commit => Err(Reason::CommitNeeded),
        _ => Ok(()),
    }
}

/// Whether the conversation takes this message now.
pub(super) fn check_send(head: &ConversationRow, item: &RunItem) -> Result<(), Reason> {
    let is_ciphertext = item.fields.is_empty() && !item.system && !item.body.is_empty();
    check_content(head, (&item.content_type, &item.entities), is_ciphertext)?;
    check_epoch(head, item.expect_epoch)
}

/// Whether the conversation takes this relation now. A plain reaction from before the switch can still be removed.
pub(super) fn check_relate(head: &ConversationRow, relate: &Relate) -> Result<(), Reason> {
    match relate.relation() {
        Relation::Edit => {
            let is_ciphertext = relate.fields.is_empty() && relate.files.is_empty() && !relate.body.is_empty();
            check_content(head, (&relate.content_type, &relate.entities), is_ciphertext)?;
            check_epoch(head, relate.expect_epoch)
        }
        Relation::ReactionAdded | Relation::Voted | Relation::PollEnded | Relation::Card => check_plain(head),
        _ => Ok(()),
    }
}

/// Refuses what works only with plain text.
pub(super) fn check_plain(head: &ConversationRow) -> Result<(), Reason> {
    if is_encrypted(head) { Err(Reason::EncryptionRequired) } else { Ok(()) }
}

/// An encrypted conversation takes only encrypted files, and no other conversation does: they are not inspected.
pub(super) fn check_file(head: &ConversationRow, file: &File) -> Result<(), Reason> {
    match (is_encrypted(head), file.content_type == FILE_TYPE) {
        (true, false) => Err(Reason::EncryptionRequired),
        (false, true) => Err(Reason::NotEncrypted),
        _ => Ok(()),
    }
}
