//! Records a conversation's last messages in its head, and the sender's last one in their row. The inbox sorts and counts
//! by these without reading events (`access::inbox`).

use stentor_proto::{
    ids::Seq,
    internal::{Actor, ConversationRow, command::Op},
};

use crate::{
    apply::{ApplyError, Txn},
    command,
    key::{Entity, RowKey},
    rows::{Row, Rows},
    rules::LEVEL_5,
};

/// The fields of the same names in the head, while a run of sends is decided.
#[derive(Default)]
pub(super) struct Activity {
    last_seq: u64,
    run_seq: u64,
    prior_seq: u64,
    /// False for a head from below level 5, which says nothing about earlier messages.
    is_recorded: bool,
    /// It is scheduled or imported. Its sender may be away, so it does not count as reading.
    is_scheduled: bool,
    has_message: bool,
    /// The sender's row, if there is one.
    sender: Option<RowKey>,
}

impl Activity {
    pub(super) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        actor: &Actor,
        head: Option<&ConversationRow>,
    ) -> Result<Self, ApplyError> {
        let Some(head) = head.filter(|_| txn.ctx.level >= LEVEL_5) else { return Ok(Self::default()) };
        let key = entity.participant(command::text(&actor.user));
        Ok(Self {
            last_seq: head.last_seq,
            run_seq: head.run_seq,
            prior_seq: head.prior_seq,
            is_recorded: head.last_ms > 0,
            is_scheduled: matches!(txn.command.op, Some(Op::Due(_) | Op::AppendImported(_))),
            has_message: false,
            sender: txn.rows.get(&key)?.is_some().then_some(key),
        })
    }

    /// Event `seq` is a message that moves the conversation up and is unread for the others.
    pub(super) fn count(&mut self, Seq(seq): Seq) {
        if self.is_scheduled {
            (self.prior_seq, self.run_seq) = (seq, seq + 1);
        } else if !self.is_recorded {
            (self.prior_seq, self.run_seq) = (seq.saturating_sub(1), seq);
        } else if seq != self.last_seq + 1 {
            (self.prior_seq, self.run_seq) = (self.last_seq, seq);
        }
        (self.last_seq, self.is_recorded, self.has_message) = (seq, true, true);
    }

    pub(super) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, head: &mut ConversationRow) {
        if !self.has_message || txn.ctx.level < LEVEL_5 {
            return;
        }
        (head.last_seq, head.run_seq, head.prior_seq) = (self.last_seq, self.run_seq, self.prior_seq);
        head.last_ms = txn.ctx.shown().0.max(1);
        if let Some(key) = self.sender.filter(|_| !self.is_scheduled)
            && let Some(Row::Participant(row)) = txn.rows.get_mut(&key)
        {
            row.own.get_or_insert_default().sent_seq = self.last_seq;
        }
    }
}
