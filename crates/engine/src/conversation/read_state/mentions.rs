//! Indexes the messages that mention a participant. Rows hold seqs; unread mentions follow from the read cursor.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::Seq,
    internal::{ConversationRow, MentionsRow, ParticipantRow, Relate, RunItem, Stay},
    v1::EntityKind,
};

use crate::{
    access,
    apply::{ApplyError, Txn},
    key::Entity,
    rows::Rows,
    rules::LEVEL_5,
    state,
};

/// Mentions that are kept of one user, and of everybody. Frozen: another value needs a new apply level.
const KEPT: usize = 100;

/// A user's first stay begins with the conversation's next event. If it includes earlier history, the mentions of everybody
/// in that history are not for this user.
pub(in crate::conversation) fn joined<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    user: &str,
    (head, stay): (&ConversationRow, Stay),
) {
    if txn.ctx.level >= LEVEL_5 && head.mentions && stay.from < head.next_seq {
        txn.rows.put(entity.mentions(user), MentionsRow { joined_seq: head.next_seq, ..MentionsRow::default() }.into());
    }
}

/// The rows of those whom a run of sends mentions, by name, with whether they have changed.
pub(in crate::conversation) struct Mentioned(BTreeMap<String, (MentionsRow, bool)>);

/// Everybody has the empty name.
fn names(item: &RunItem) -> impl Iterator<Item = &str> {
    let mentions = item.entities.iter().filter(|it| matches!(it.kind(), EntityKind::Mention | EntityKind::MentionAll));
    mentions.filter(|_| !item.silent).map(|mention| mention.value.as_str())
}

impl Mentioned {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        for user in items.iter().flat_map(names) {
            txn.rows.expect(&entity.participant(user));
            txn.rows.expect(&entity.mentions(user));
        }
        let mut rows = BTreeMap::new();
        for user in items.iter().flat_map(names) {
            let role = state::read::<ParticipantRow>(txn.rows, &entity.participant(user))?.and_then(access::role);
            if user.is_empty() || role.is_some() {
                let row = state::read::<MentionsRow>(txn.rows, &entity.mentions(user))?;
                rows.insert(user.to_owned(), (row.cloned().unwrap_or_default(), false));
            }
        }
        Ok(Self(rows))
    }

    /// Counts the mentions that an edit adds to its message, from level 5 on. Readers drop those that it removes.
    pub(in crate::conversation) fn of_edit<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        edit: &Relate,
    ) -> Result<Self, ApplyError> {
        if txn.ctx.level < LEVEL_5 || edit.entities.is_empty() {
            return Ok(Self(BTreeMap::new()));
        }
        let mut mentioned =
            Self::read(txn, entity, &[RunItem { entities: edit.entities.clone(), ..RunItem::default() }])?;
        for (row, has_changed) in mentioned.0.values_mut() {
            if let Err(at) = row.seqs.binary_search(&edit.seq) {
                row.seqs.insert(at, edit.seq);
                row.seqs.drain(..row.seqs.len().saturating_sub(KEPT));
                *has_changed = true;
            }
        }
        Ok(mentioned)
    }

    /// The item becomes event `seq`.
    pub(in crate::conversation) fn count(&mut self, item: &RunItem, seq: Seq) {
        for user in names(item) {
            if let Some((row, has_changed)) = self.0.get_mut(user).filter(|(row, _)| row.seqs.last() != Some(&seq.0)) {
                row.seqs.push(seq.0);
                row.seqs.drain(..row.seqs.len().saturating_sub(KEPT));
                *has_changed = true;
            }
        }
    }

    /// Writes the rows; whether there are any.
    pub(in crate::conversation) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) -> bool {
        let mut is_any = false;
        for (user, (row, _)) in self.0.into_iter().filter(|(_, (_, has_changed))| *has_changed) {
            txn.rows.put(entity.mentions(&user), row.into());
            is_any = true;
        }
        is_any
    }
}
