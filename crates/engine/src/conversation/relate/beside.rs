//! The rows that a relation changes besides the event's `RelatedRow`. All of them are read before any is written.

use stentor_proto::{
    ids::Seq,
    internal::{DetailsRow, RelatedRow},
    reason::Reason,
};

use crate::{apply::Txn, conversation::deletion::erase::Erasing, key::Entity, operation::Stop, rows::Rows, state};

/// Pinned messages of a conversation. Frozen: another value needs a new apply level.
const PINS: usize = 100;

/// What a kind of relation wants changed.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Also {
    /// Events that lose their content.
    pub(in crate::conversation) erase: Vec<u64>,
    /// The event that has a reply less; 0: none.
    pub(in crate::conversation) unanswered: u64,
    /// Whether the event is among the pinned ones from now on.
    pub(in crate::conversation) pinned: Option<bool>,
}

/// The rows that it changes.
#[derive(Debug)]
pub(super) struct Beside {
    erasing: Erasing,
    unanswered: Option<(Seq, RelatedRow)>,
    details: Option<DetailsRow>,
}

impl Beside {
    /// Reads them and changes the copies; refuses a pin beyond the limit.
    pub(super) fn read<R: Rows>(txn: &mut Txn<'_, R>, entity: &Entity, also: Also, seq: u64) -> Result<Self, Stop> {
        let erasing = Erasing::read(txn, entity, &also.erase)?;
        let unanswered = match also.unanswered {
            0 => None,
            answered => state::read::<RelatedRow>(txn.rows, &entity.related(Seq(answered)))?.cloned().map(|mut row| {
                row.replies.retain(|&reply| reply != seq);
                (Seq(answered), row)
            }),
        };
        let details = match also.pinned {
            None => None,
            Some(is_pinned) => {
                let mut row = state::read::<DetailsRow>(txn.rows, &entity.details())?.cloned().unwrap_or_default();
                row.pinned.retain(|&pinned| pinned != seq);
                if is_pinned {
                    row.pinned.push(seq);
                }
                if row.pinned.len() > PINS {
                    return Err(Reason::TooManyPins.into());
                }
                Some(row)
            }
        };
        Ok(Self { erasing, unanswered, details })
    }

    /// Writes them; whether something was erased, and whether there are details.
    pub(super) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) -> (bool, bool) {
        if let Some((seq, row)) = self.unanswered {
            let key = entity.related(seq);
            if super::is_empty(&row) { txn.rows.remove(&key) } else { txn.rows.put(key, row.into()) }
        }
        let has_details = self.details.is_some();
        if let Some(row) = self.details {
            txn.rows.put(entity.details(), row.into());
        }
        (self.erasing.write(txn, entity), has_details)
    }
}
