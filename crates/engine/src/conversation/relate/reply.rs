//! Threads. A reply is an ordinary message; the event it replies to records its seq and users' read positions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_proto::{
    ids::Seq,
    internal::{Actor, ConversationRow, RelatedRow, RunItem, ThreadReader},
};

use crate::{
    apply::{ApplyError, Txn},
    key::Entity,
    rows::Rows,
    state,
};

/// Replies to one event. This and the next are frozen: another value needs a new apply level.
const REPLIES: usize = 10_000;
/// Users whose positions one thread keeps: those who moved last.
const READERS: usize = 5_000;

/// The events that a run of sends answers, by their seqs.
pub(in crate::conversation) struct Answered {
    rows: BTreeMap<u64, Counted>,
    /// Those that the sender does not see.
    hidden: BTreeSet<u64>,
}

struct Counted {
    row: RelatedRow,
    has_changed: bool,
}

impl Answered {
    /// Reads what is known of them, which nearly always are none.
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        (actor, head): (&Actor, Option<&ConversationRow>),
        items: &[RunItem],
    ) -> Result<Self, ApplyError> {
        let (mut answered, mut hidden) = (BTreeMap::new(), BTreeSet::new());
        let mut seqs = items.iter().map(|item| item.reply_to).filter(|&seq| seq > 0).peekable();
        let view = match head.filter(|_| seqs.peek().is_some()) {
            Some(head) => Some(crate::conversation::live::view(txn, entity, actor, head)?),
            None => None,
        };
        for seq in seqs {
            // What comes before it in the run is his own.
            let is_there = head.is_some_and(|head| seq < head.next_seq);
            let row = state::read::<RelatedRow>(txn.rows, &entity.related(Seq(seq)))?;
            let replies = row.filter(|_| txn.ctx.level >= crate::rules::LEVEL_5).map_or(&[][..], |row| &row.replies);
            hidden.extend(view.as_ref().is_some_and(|view| is_there && !view.sees_thread(seq, replies)).then_some(seq));
            answered
                .entry(seq)
                .or_insert_with(|| Counted { row: row.cloned().unwrap_or_default(), has_changed: false });
        }
        Ok(Self { rows: answered, hidden })
    }

    /// Whether the sender does not see what he answers.
    pub(in crate::conversation) fn hides(&self, reply_to: u64) -> bool {
        self.hidden.contains(&reply_to)
    }

    /// Whether an event takes no further reply.
    pub(in crate::conversation) fn is_full(&self, reply_to: u64) -> bool {
        self.rows.get(&reply_to).is_some_and(|answered| answered.row.replies.len() >= REPLIES)
    }

    /// Counts the item, which becomes event `seq`, if it is a reply.
    pub(in crate::conversation) fn count(&mut self, item: &RunItem, sender: &Bytes, seq: Seq) {
        if let Some(answered) = self.rows.get_mut(&item.reply_to) {
            count(&mut answered.row, sender, seq.0, item.silent);
            answered.has_changed = true;
        }
    }

    /// Writes the counts; whether there are any.
    pub(in crate::conversation) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) -> bool {
        let mut is_any = false;
        for (seq, Counted { row, .. }) in self.rows.into_iter().filter(|(_, counted)| counted.has_changed) {
            txn.rows.put(entity.related(Seq(seq)), row.into());
            is_any = true;
        }
        is_any
    }
}

/// Who answers has read what came before.
pub(super) fn count(row: &mut RelatedRow, sender: &Bytes, seq: u64, is_silent: bool) {
    row.replies.push(seq);
    if is_silent {
        row.silent_replies.retain(|reply| row.replies.binary_search(reply).is_ok());
        row.silent_replies.push(seq);
    }
    has_read(row, sender, seq);
}

/// A user has read the thread up to this reply.
pub(in crate::conversation) fn has_read(row: &mut RelatedRow, user: &Bytes, seq: u64) {
    row.readers.retain(|reader| reader.user != user);
    row.readers.push(ThreadReader { user: state::own(user), seq });
    row.readers.drain(..row.readers.len().saturating_sub(READERS));
}
