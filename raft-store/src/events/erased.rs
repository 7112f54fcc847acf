//! Strips erased content and names from events. `Erased` rows say which: reads strip them at once, and the next
//! checkpoint rewrites their event blocks unless a legal hold applies. Other events are not changed.

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet, btree_map::Entry},
    ops::Bound,
};

use stentor_engine::{
    conversation::deletion::erase::stretch_of,
    key::{Entity, Kind, RowKey, prefix_end},
    rows::Row,
};
use stentor_proto::{Bytes, ids::Seq, internal::ErasedRow, record};

use crate::{
    cache::Layer,
    db::{Batch, Db, DbError, KeyRange},
    events::event_blocks::{EventBlock, EventRun},
    reader::{ReadError, ShardReader, decode_row, io_error, scan},
    shard::entity_prefix,
};

/// Bytes of blocks that are written at a time.
const PART_BYTES: usize = 4 << 20;

/// Stretches of events by their first seqs, with their last ones.
type Stretches = BTreeMap<u64, u64>;

/// Which events of a conversation have lost their content, their sender, and their subject.
#[derive(Debug, Clone, Default)]
pub(crate) struct Erased([Stretches; 3]);

impl Erased {
    pub(crate) fn add(&mut self, row: &ErasedRow) {
        for (known, parts) in self.0.iter_mut().zip([&row.parts, &row.senders, &row.subjects]) {
            known.extend(parts.iter().map(|part| (part.from, part.to)));
        }
    }

    /// Those that have lost anything, ascending; they may overlap.
    fn stretches(&self) -> BTreeSet<(u64, u64)> {
        self.0.iter().flatten().map(|(from, to)| (*from, *to)).collect()
    }

    /// The event without what is erased, if it still has some of that.
    pub(crate) fn without(&self, seq: u64, event: &[u8]) -> Result<Option<Vec<u8>>, String> {
        let bad = |bad: record::BadRecord| format!("event {seq}: {bad}");
        let has = |known: &Stretches| known.range(..=seq).next_back().is_some_and(|(_, to)| *to >= seq);
        let ([content, sender, subject], mut left) = (self.0.each_ref().map(has), None);
        if content && !record::is_erased(event).map_err(bad)? {
            left = Some(record::without_content(event).map_err(bad)?);
        }
        if sender || subject {
            left = Some(record::without_names(left.as_deref().unwrap_or(event), sender, subject).map_err(bad)?);
        }
        Ok(left.filter(|left| left != event))
    }

    /// The event as readers get it.
    pub(crate) fn shown<'e>(&self, seq: u64, event: &'e [u8]) -> Result<Cow<'e, [u8]>, String> {
        Ok(self.without(seq, event)?.map_or(Cow::Borrowed(event), Cow::Owned))
    }
}

fn rows_of(entity: &[u8]) -> Vec<u8> {
    [entity, &[Kind::Erased as u8]].concat()
}

impl ShardReader {
    /// Events of a conversation, dense and ascending, as readers get them.
    pub(crate) async fn shown(&self, conversation: &Entity, events: Vec<Bytes>) -> Result<Vec<Bytes>, ReadError> {
        let Some(first) = events.first() else { return Ok(events) };
        if !matches!(self.row(&conversation.head()).await?, Some(Row::Conversation(head)) if head.erased) {
            return Ok(events);
        }
        let damaged = |bad: record::BadRecord| ReadError::Damaged(bad.to_string());
        let first = record::header(first).map_err(damaged)?.seq;
        let last = first + events.len() as u64 - 1;
        let (prefix, from) = (rows_of(conversation.as_bytes()), conversation.erased(stretch_of(Seq(first))));
        let end = conversation.erased(stretch_of(Seq(last)));
        let stretches = (last - first) as usize / 1_000 + 2;
        let read = move |core: &_, db: &Db| scan(core, db, &prefix, from.as_bytes().to_vec(), stretches);
        let mut erased = Erased::default();
        for (key, row) in self.blocking(read).await? {
            match row {
                Row::Erased(row) if key <= end => erased.add(&row),
                _ => {}
            }
        }
        let shown = |(seq, event): (u64, Bytes)| match erased.without(seq, &event) {
            Ok(without) => Ok(without.map_or(event, Bytes::from)),
            Err(what) => Err(ReadError::Damaged(what)),
        };
        (first..).zip(events).map(shown).collect()
    }
}

/// What one checkpoint takes out of blocks.
pub(crate) struct Erasing(BTreeMap<Vec<u8>, Erased>);

impl Erasing {
    /// Looks through what has changed.
    pub(crate) fn of(db: &Db, layer: &Layer) -> Result<Self, DbError> {
        let (mut found, mut released) = (BTreeMap::<Vec<u8>, Erased>::new(), Vec::new());
        for (key, row) in &layer.rows {
            let entity = || entity_prefix(key.as_bytes()).unwrap_or_default().to_vec();
            match row {
                Some(Row::Erased(row)) => found.entry(entity()).or_default().add(row),
                None if key.kind() == Some(Kind::Hold) => released.push(entity()),
                _ => {}
            }
        }
        for entity in released {
            let erased = found.entry(entity.clone()).or_default();
            for (key, row) in stored(db, &entity)? {
                if !layer.rows.contains_key(&key) {
                    erased.add(&row);
                }
            }
        }
        let mut erasing = Self(BTreeMap::new());
        for (entity, erased) in found.into_iter().filter(|(_, erased)| erased.0.iter().any(|known| !known.is_empty())) {
            if let (false, Entry::Vacant(place)) = (is_held(db, layer, &entity)?, erasing.0.entry(entity)) {
                place.insert(erased);
            }
        }
        Ok(erasing)
    }

    pub(crate) fn is_any(&self) -> bool {
        !self.0.is_empty()
    }

    /// A run of new events as its blocks have them.
    pub(crate) fn run<'r>(&self, entity: &Entity, run: &'r EventRun) -> Result<Cow<'r, EventRun>, DbError> {
        let Some(erased) = self.0.get(entity.as_bytes()) else { return Ok(Cow::Borrowed(run)) };
        run.with(|seq, event| erased.without(seq, event)).map(Cow::Owned).map_err(DbError::Corrupt)
    }

    /// Gives blocks anew that were stored before, with their keys, some at a time: the end of a legal hold may change a whole
    /// conversation.
    pub(crate) fn blocks(
        &self,
        db: &Db,
        mut write: impl FnMut(Batch, Vec<Vec<u8>>) -> Result<(), DbError>,
    ) -> Result<(), DbError> {
        let (mut batch, mut keys) = (db.batch(), Vec::new());
        for (entity, erased) in &self.0 {
            let prefix = [entity, &[Kind::EventBlock as u8][..]].concat();
            let mut iter = db.iter(KeyRange::new(prefix.clone(), prefix_end(&prefix)));
            let mut done = 0;
            for (from, to) in erased.stretches() {
                if to < done {
                    continue;
                }
                let first = [&prefix[..], &from.max(done).to_be_bytes()].concat();
                iter.seek_for_prev(&first);
                if iter.key().is_none() {
                    iter.seek(&first);
                }
                while let Some((key, value)) = iter.item() {
                    let block = EventBlock::parse(key, value).map_err(DbError::Corrupt)?;
                    if block.first() > to {
                        break;
                    }
                    let without = block.with(key, |seq, event| erased.without(seq, event)).map_err(DbError::Corrupt)?;
                    if let Some(value) = without {
                        batch.put(key, value);
                        keys.push(key.to_vec());
                    }
                    if batch.size_in_bytes() > PART_BYTES {
                        write(std::mem::replace(&mut batch, db.batch()), std::mem::take(&mut keys))?;
                    }
                    done = block.next();
                    iter.next();
                }
            }
            iter.status()?;
        }
        if keys.is_empty() { Ok(()) } else { write(batch, keys) }
    }
}

/// The rows of a conversation that say what is erased.
fn stored(db: &Db, entity: &[u8]) -> Result<Vec<(RowKey, ErasedRow)>, DbError> {
    let (prefix, mut rows) = (rows_of(entity), Vec::new());
    let mut iter = db.iter(KeyRange::new(prefix.clone(), prefix_end(&prefix)));
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        match Row::decode(key, value) {
            Ok(Row::Erased(row)) => rows.push((RowKey::from_bytes(key), row)),
            _ => return Err(DbError::Corrupt(format!("row {} is damaged", key.escape_ascii()))),
        }
        iter.next();
    }
    iter.status()?;
    Ok(rows)
}

fn is_held(db: &Db, layer: &Layer, entity: &[u8]) -> Result<bool, DbError> {
    let key = RowKey::from_bytes(&[entity, &[Kind::Hold as u8]].concat());
    match layer.rows.get(&key) {
        Some(row) => Ok(row.is_some()),
        None => Ok(db.get(key.as_bytes())?.is_some()),
    }
}

/// What a whole read of a replica knows of one conversation: the rows on disk, but for those that memory has over them.
pub(crate) fn known(
    snapshot: &crate::db::Snapshot<'_>,
    entity: &[u8],
    memory: &BTreeMap<RowKey, Option<Row>>,
) -> Result<Erased, ReadError> {
    let (prefix, mut erased) = (rows_of(entity), Erased::default());
    let mut iter = snapshot.iter(KeyRange::new(prefix.clone(), prefix_end(&prefix)).once());
    iter.seek_to_first();
    while let Some((key, value)) = iter.item() {
        if let (false, Row::Erased(row)) = (memory.contains_key(key), decode_row(key, value)?) {
            erased.add(&row);
        }
        iter.next();
    }
    iter.status().map_err(io_error)?;
    let end = prefix_end(&prefix);
    for (_, row) in memory.range::<[u8], _>((Bound::Included(&prefix[..]), Bound::Excluded(&end[..]))) {
        if let Some(Row::Erased(row)) = row {
            erased.add(row);
        }
    }
    Ok(erased)
}

#[cfg(test)]
mod tests {
    use stentor_proto::internal::Stay;

    use super::*;

    #[test]
    fn only_what_is_erased_loses_its_content() {
        let mut erased = Erased::default();
        for (from, to) in [(9, 12), (3, 3)] {
            erased.add(&ErasedRow { parts: vec![Stay { from, to }], ..ErasedRow::default() });
        }
        let has: Vec<u64> = (0..20).filter(|&seq| erased.without(seq, b"").is_err()).collect();
        assert_eq!(has, [3, 9, 10, 11, 12]);
        assert!(erased.without(2, b"no record").is_ok_and(|without| without.is_none()));
        assert!(erased.without(3, b"no record").is_err());
    }
}
