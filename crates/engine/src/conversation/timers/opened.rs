//! Messages that vanish after being read: the first reader's receipt starts the timer, and an event announces it. The
//! author's receipt does not count, nor does that of a user who cannot see the message.

use std::collections::BTreeMap;

use bytes::Bytes;
use stentor_proto::{
    internal::{Actor, ConversationRow, DueRow, Stay, Unopened, UnopenedRow},
    v1::{EventHeader, Relation},
};

use super::vanish;
use crate::{
    apply::{ApplyError, Txn},
    conversation::next_header,
    key::Entity,
    rows::Rows,
    state,
};

/// Stretches of messages that wait for a reader; older ones vanish as unread ones do. Frozen.
const WAITING: usize = 1_000;

/// One more message waits for its reader.
pub(in crate::conversation) fn wait(row: &mut UnopenedRow, next: Unopened) {
    let goes_on = |last: &&mut Unopened| {
        let is_alike = last.sender == next.sender && last.after_ms == next.after_ms;
        is_alike && last.to + 1 == next.from && [last.reply_to, next.reply_to] == [0; 2]
    };
    match row.parts.last_mut().filter(goes_on) {
        Some(last) => last.to = next.to,
        None => row.parts.push(next),
    }
    row.parts.drain(..row.parts.len().saturating_sub(WAITING));
}

/// Takes out the messages of others that a reader passes on his way from `after` to `upto`.
pub(in crate::conversation) fn take(row: &mut UnopenedRow, reader: &[u8], (after, upto): (u64, u64)) -> Vec<Unopened> {
    let mut taken = Vec::new();
    row.parts.retain_mut(|part| {
        if after < part.from && part.from <= upto && part.sender != reader {
            let to = part.to.min(upto);
            taken.push(Unopened { to, ..part.clone() });
            part.from = to + 1;
        }
        part.from <= part.to
    });
    taken
}

/// What receipts have opened, before it is written.
#[derive(Default)]
pub(in crate::conversation) struct Opening {
    left: UnopenedRow,
    due: BTreeMap<u64, DueRow>,
    /// Who has read what, and when that vanishes.
    told: Vec<(Bytes, Stay, u64)>,
}

impl Opening {
    /// Readers come with their positions before and now.
    pub(in crate::conversation) fn read<'a, R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        head: &ConversationRow,
        readers: impl Iterator<Item = (&'a Bytes, (u64, u64))>,
    ) -> Result<Self, ApplyError> {
        let mut opening = Self::default();
        if !head.unopened {
            return Ok(opening);
        }
        opening.left = state::read::<UnopenedRow>(txn.rows, &entity.unopened())?.cloned().unwrap_or_default();
        for (reader, way) in readers {
            let parts = take(&mut opening.left, reader, way);
            for part in &parts {
                txn.rows.expect(&entity.due(vanish::at_ms(txn.ctx.shown().0, part.after_ms), 0));
            }
            for Unopened { from, to, after_ms, reply_to, .. } in parts {
                let at_ms = vanish::at_ms(txn.ctx.shown().0, after_ms);
                let row = state::read::<DueRow>(txn.rows, &entity.due(at_ms, 0))?;
                let row = opening.due.entry(at_ms).or_insert_with(|| row.cloned().unwrap_or_default());
                vanish::add(row, Stay { from, to }, reply_to);
                opening.told.push((reader.clone(), Stay { from, to }, at_ms));
            }
        }
        Ok(opening)
    }

    pub(in crate::conversation) fn write<R: Rows>(
        self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        mut head: ConversationRow,
    ) {
        if self.told.is_empty() {
            return;
        }
        for (sender, part, vanishes_ms) in self.told {
            let header = EventHeader {
                sender,
                relation: Relation::Opened as i32,
                from_seq: part.from,
                about_seq: part.to,
                vanishes_ms,
                ..next_header(txn, &head, &Actor::default())
            };
            head.event_bytes += txn.append(entity, &header, (&[], 0)) as u64;
            head.next_seq += 1;
        }
        self.due.into_iter().for_each(|(at_ms, row)| txn.rows.put(entity.due(at_ms, 0), row.into()));
        (head.due, head.unopened) = (true, !self.left.parts.is_empty());
        match head.unopened {
            true => txn.rows.put(entity.unopened(), self.left.into()),
            false => txn.rows.remove(&entity.unopened()),
        }
        txn.rows.put(entity.head(), head.into());
    }
}
