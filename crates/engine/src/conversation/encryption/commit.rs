//! Orders the commits of a conversation's MLS group: of those that expect the same epoch, the first one counts. Also notes
//! that a participant's devices have changed.

use stentor_proto::{
    Message,
    encryption::MEMBER_ID_BYTES,
    ids::{AppId, ApplyLevel, ConversationId, Seq},
    internal::{Actor, Command, CommitGroup, ConversationRow, GroupInfoRow, GroupRow, NoteKeyChange, command::Op},
    reason::Reason,
    v1::{CommitEvent, EventHeader, Permission, Refusal, Relation},
};

use super::{MEMBERS, is_encrypted, note_change, welcomes};
use crate::{
    apply::{ApplyError, Txn},
    command,
    conversation::{accepted, client_id, guard::rights_of, head, load, next_header, prefetch_actor, send::crc_of},
    dedup::client_id::{self as keys, Known},
    effect::Outcome,
    key::{Entity, RowKey},
    operation::{Operation, Scope, Stop, check_actor, check_client_key},
    rights::Denied,
    rows::Rows,
    rules::{LEVEL_5, Rules},
    state,
};

/// Bytes of a commit, its Welcome and its GroupInfo together. This and the next two are frozen: another value needs a new
/// apply level.
pub(super) const BYTES: usize = 1024 * 1024;
/// The time for which a new group cannot be replaced.
pub(super) const RESET_MS: u64 = 5_000;
/// The latest commits that a participant still gets after clearing the history.
pub(super) const KEPT_COMMITS: usize = 256;

/// Begins the next epoch.
pub fn commit_group(app: &AppId, conversation: &ConversationId, commit: CommitGroup) -> Command {
    command::of(app, conversation.as_str(), Op::CommitGroup(commit))
}

/// Demands a commit before the next message. It changes nothing unless the conversation is encrypted.
pub fn note_key_change(app: &AppId, conversation: &ConversationId) -> Command {
    command::of(app, conversation.as_str(), Op::NoteKeyChange(NoteKeyChange {}))
}

impl Operation for CommitGroup {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn check(&self, _: &Command, _: &Rules) -> Result<(), Refusal> {
        if check_actor(self.actor.as_ref())?.device.is_empty() {
            return Err(Reason::UnknownDevice.with("the token names no device"));
        }
        check_client_key(self.client_key.as_ref())?;
        let commit = self.commit.as_ref().ok_or_else(|| Reason::Malformed.with("`commit` is missing"))?;
        Reason::TooManyDevices.at_most("commit.added", commit.added.len(), MEMBERS as usize, "entries")?;
        let bytes = commit.encoded_len() + self.welcome.len() + self.group_info.len();
        Reason::BodyTooLarge.at_most("commit` with `welcome` and `groupInfo", bytes, BYTES, "bytes")?;
        let problem = match commit {
            CommitEvent { added, .. } if added.iter().any(|member| member.len() != MEMBER_ID_BYTES) => {
                "each entry of `commit.added` must have 16 bytes"
            }
            CommitEvent { message, reset: false, .. } if message.is_empty() => "`commit.message` is missing",
            CommitEvent { added, .. } if added.is_empty() != self.welcome.is_empty() => {
                "`welcome` is required exactly if `commit.added` has entries"
            }
            _ if self.group_info.is_empty() => "`groupInfo` is missing",
            _ => return Ok(()),
        };
        Err(Reason::Malformed.with(problem))
    }

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
        visit(entity.group());
        prefetch_actor(entity, self.actor.as_ref(), self.client_key.as_ref(), visit);
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, Stop> {
        let (actor, commit) = self.actor.as_ref().zip(self.commit.as_ref()).ok_or(Reason::Malformed)?;
        let (entity, mut head) = load(txn)?;
        let hash = keys::hash_of_access(521, &Self { actor: None, client_key: None, ..self.clone() });
        let key = keys::find(txn, &entity, actor, self.client_key.as_ref(), hash)?;
        match key.known {
            Known::First { .. } => return Ok(key.repeat(head.version)),
            Known::Reused => return Err(Reason::ClientIdReused.into()),
            Known::Absent | Known::NoKey => {}
        }
        let now_ms = txn.ctx.shown().0;
        // An admin token is not exempt: only participants are members.
        let rights = rights_of(txn, &entity, &Actor { admin: false, ..actor.clone() }, &head)?;
        rights.role().ok_or(Reason::NotAParticipant)?;
        // Otherwise an unwanted user could reach the other one with commits and resets.
        if head.blocked || rights.awaits_acceptance() {
            rights.may(Permission::Send, txn.ctx.shown())?;
        }
        let mut group = state::read::<GroupRow>(txn.rows, &entity.group())?.cloned().unwrap_or_default();
        judge(self, commit.reset, (&head, &group), now_ms)?;
        let insert = keys::admit(txn, &entity, actor, key, hash)??;
        // From here on nothing is read.
        let seq = Seq(head.next_seq);
        head.epoch += 1;
        if commit.reset {
            (head.group_epoch, head.needs_commit, group.reset_ms) = (head.epoch, true, now_ms);
        }
        head.needs_commit &= self.expect_changes.is_none();
        let (relation, client_id) = (Relation::Commit as i32, client_id(self.client_key.as_ref()));
        let header = EventHeader { relation, client_id, ..next_header(txn, &head, actor) };
        let body = commit.encode_to_vec();
        head.event_bytes += txn.append(&entity, &header, (&body, crc_of(&body))) as u64;
        head.next_seq += 1;
        group.commits.push(seq.0);
        group.commits.drain(..group.commits.len().saturating_sub(KEPT_COMMITS));
        welcomes::add(txn, &entity, &mut group, (head.epoch, seq), (&self.welcome, &commit.added));
        txn.rows.put(entity.group(), group.into());
        txn.rows.put(entity.group_info(), GroupInfoRow { group_info: state::own(&self.group_info) }.into());
        txn.rows.put(entity.head(), head.into());
        if let Some(insert) = insert {
            insert.write_change(txn, seq, head.version, None);
        }
        Ok(accepted(txn, seq, head.version))
    }

    fn body_crc(&self) -> u32 {
        let mut hasher = crc32fast::Hasher::new();
        hasher.update(&self.commit.as_ref().map(Message::encode_to_vec).unwrap_or_default());
        hasher.update(&self.welcome);
        hasher.update(&self.group_info);
        hasher.finalize()
    }
}

fn judge(
    commit: &CommitGroup,
    is_reset: bool,
    (head, group): (&ConversationRow, &GroupRow),
    now_ms: u64,
) -> Result<(), Denied> {
    if !is_encrypted(head) {
        return Err(Reason::NotEncrypted.into());
    }
    let has_group = head.group_epoch > 0;
    if commit.expect_epoch != head.epoch || !(has_group || is_reset) {
        return Err(Reason::WrongEpoch.into());
    }
    if commit.expect_changes.is_some_and(|changes| changes != head.changes) {
        return Err(Reason::CommitNeeded.into());
    }
    // A clock may have been ahead at the last reset.
    let next_reset_ms = group.reset_ms.saturating_add(RESET_MS);
    let is_too_early = is_reset && has_group && (group.reset_ms..next_reset_ms).contains(&now_ms);
    if is_too_early { Err(Denied::until(Reason::RateLimited, next_reset_ms)) } else { Ok(()) }
}

/// The commits that clearing must not hide from a participant, whose other devices may not have read them yet.
pub(in crate::conversation) fn kept<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &ConversationRow,
) -> Result<Vec<u64>, ApplyError> {
    if !is_encrypted(head) {
        return Ok(Vec::new());
    }
    Ok(state::read::<GroupRow>(txn.rows, &entity.group())?.map(|row| row.commits.clone()).unwrap_or_default())
}

impl Operation for NoteKeyChange {
    const SCOPE: Scope = Scope::Conversation;
    const SINCE: ApplyLevel = LEVEL_5;

    fn prefetch(&self, entity: &Entity, visit: &mut dyn FnMut(RowKey)) {
        visit(entity.head());
    }

    fn apply<R: Rows>(&self, txn: &mut Txn<'_, R>) -> Result<Outcome, ApplyError> {
        let key = Entity::conversation(txn.app(), txn.target()).head();
        if head(txn, &key)?.is_some_and(|head| is_encrypted(&head)) {
            note_change(state::change::<ConversationRow>(txn.rows, &key)?);
        }
        Ok(Outcome::Done)
    }
}
