//! Marks events as erased, in one row per range of seqs. The store hides their content on reads and later removes it
//! from its files, so a mark must not be dropped while the event exists.

use std::collections::BTreeMap;

use stentor_proto::{
    ids::Seq,
    internal::{ConversationRow, DetailsRow, ErasedRow, ForgetEvents, RelatedRow, Stay},
};

use crate::{
    apply::{ApplyError, Txn},
    conversation::{
        files::removal::Removal,
        relate::{deletion, is_empty},
    },
    key::Entity,
    rows::Rows,
    state,
};

/// Seqs for which one row speaks. Frozen.
const STRETCH: u64 = 1_024;

/// The seq whose row speaks for this one.
pub fn stretch_of(seq: Seq) -> Seq {
    Seq(seq.0 - seq.0 % STRETCH)
}

/// Whether an event has lost its content.
pub(in crate::conversation) fn is_erased<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    seq: Seq,
) -> Result<bool, ApplyError> {
    let row = state::read::<ErasedRow>(txn.rows, &entity.erased(stretch_of(seq)))?;
    Ok(row.is_some_and(|row| has(row, seq)))
}

/// Whether this row says that an event has lost its content.
pub fn has(row: &ErasedRow, seq: Seq) -> bool {
    row.parts.iter().any(|part| part.from <= seq.0 && seq.0 <= part.to)
}

/// Rows to which events were added, before they are written.
#[derive(Debug, Default)]
pub(in crate::conversation) struct Erasing(BTreeMap<Seq, ErasedRow>);

impl Erasing {
    pub(in crate::conversation) fn read<R: Rows>(
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        seqs: &[u64],
    ) -> Result<Self, ApplyError> {
        let mut erasing = Self::default();
        erasing.mark(txn, entity, seqs, |row| &mut row.parts)?;
        Ok(erasing)
    }

    /// Adds events to one of the lists of their rows.
    fn mark<R: Rows>(
        &mut self,
        txn: &mut Txn<'_, R>,
        entity: &Entity,
        seqs: &[u64],
        list: fn(&mut ErasedRow) -> &mut Vec<Stay>,
    ) -> Result<(), ApplyError> {
        for &seq in seqs {
            let first = stretch_of(Seq(seq));
            let row = state::read::<ErasedRow>(txn.rows, &entity.erased(first))?;
            add(list(self.0.entry(first).or_insert_with(|| row.cloned().unwrap_or_default())), seq);
        }
        Ok(())
    }

    /// Writes them; whether there are any.
    pub(in crate::conversation) fn write<R: Rows>(self, txn: &mut Txn<'_, R>, entity: &Entity) -> bool {
        let is_any = !self.0.is_empty();
        self.0.into_iter().for_each(|(first, row)| txn.rows.put(entity.erased(first), row.into()));
        is_any
    }
}

/// Erases many events with all that is said of them, and appends no event. Nothing may be read afterwards.
pub(in crate::conversation) fn many<R: Rows>(
    txn: &mut Txn<'_, R>,
    entity: &Entity,
    head: &ConversationRow,
    events: &ForgetEvents,
) -> Result<(), ApplyError> {
    let mut related = BTreeMap::new();
    if head.related {
        let all = events.contents.iter().copied().chain(events.replies.iter().map(|reply| reply.to));
        all.clone().for_each(|seq| txn.rows.expect(&entity.related(Seq(seq))));
        for seq in all {
            if let Some(row) = state::read::<RelatedRow>(txn.rows, &entity.related(Seq(seq)))? {
                related.entry(seq).or_insert_with(|| row.clone());
            }
        }
    }
    let (mut erased, mut unpinned) = (events.contents.clone(), Vec::new());
    for &seq in &events.contents {
        let Some(also) = related.get_mut(&seq).map(|row| deletion::erase(row, seq)) else { continue };
        erased.extend(also.erase);
        unpinned.extend(also.pinned.map(|_| seq));
    }
    for reply in &events.replies {
        related.entry(reply.to).and_modify(|row| row.replies.retain(|&seq| seq != reply.seq));
    }
    let files = Removal::of_erased(txn, entity, head, &events.contents)?;
    let mut erasing = Erasing::read(txn, entity, &erased)?;
    erasing.mark(txn, entity, &events.senders, |row| &mut row.senders)?;
    erasing.mark(txn, entity, &events.subjects, |row| &mut row.subjects)?;
    if !unpinned.is_empty() && txn.rows.get(&entity.details())?.is_some() {
        state::change::<DetailsRow>(txn.rows, &entity.details())?.pinned.retain(|seq| !unpinned.contains(seq));
    }
    for (seq, row) in related {
        let key = entity.related(Seq(seq));
        if is_empty(&row) { txn.rows.remove(&key) } else { txn.rows.put(key, row.into()) }
    }
    files.write(txn, entity);
    txn.record_erased(&[&erased, &events.senders, &events.subjects]);
    let is_any = erasing.write(txn, entity);
    state::change::<ConversationRow>(txn.rows, &entity.head())?.erased |= is_any;
    Ok(())
}

/// Adds a seq to ascending stretches, and joins those that it closes up.
pub(in crate::conversation) fn add(parts: &mut Vec<Stay>, seq: u64) {
    let at = parts.partition_point(|part| part.to < seq);
    if parts.get(at).is_some_and(|part| part.from <= seq) {
        return;
    }
    parts.insert(at, Stay { from: seq, to: seq });
    parts.dedup_by(|next, part| {
        let joins = part.to + 1 == next.from;
        if joins {
            part.to = next.to;
        }
        joins
    });
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn stretches_have_what_was_added_and_nothing_else(seqs in prop::collection::vec(1u64..40, 0..60)) {
            let mut parts = Vec::new();
            seqs.iter().for_each(|&seq| add(&mut parts, seq));
            let told: Vec<u64> = parts.iter().flat_map(|part| part.from..=part.to).collect();
            prop_assert_eq!(told, seqs.into_iter().collect::<BTreeSet<_>>().into_iter().collect::<Vec<_>>());
            prop_assert!(parts.windows(2).all(|two| two[0].to + 1 < two[1].from), "{:?}", parts);
        }
    }
}
