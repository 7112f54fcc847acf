//! The entries of a journal record, and the key ranges that they stand for. The journal outlives the erasure of a user,
//! so an entry holds a hash in place of a user's name, and never a device, a client id or a user's conversation.
//!
//! ```text
//! entry   u16 length of the scope, or 0 to repeat it │ scope │ u8 length of the item │ item
//! item    0 │ suffix                                      the row `scope ‖ suffix`
//!         1 │ suffix                                      the rows that begin with `scope ‖ suffix`
//!         2 │ u128 hash │ u8 n │ n bytes │ suffix         the rows that begin with `scope ‖ n bytes ‖ name ‖ suffix`
//!         3 │ u64 first seq │ u64 last seq                events of the conversation `scope`
//! ```

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use ring::digest::{SHA256, digest};
use stentor_engine::{
    key::{Class, Kind, META_AREA, Parts, prefix_end},
    kinds::{Backup, Sub},
    rows::Row,
};
use stentor_proto::internal::{ErasedRow, Stay};

use super::Span;
use crate::{
    cache::Layer,
    db::{Db, DbError, KeyRange, Snapshot},
};

const ROW: u8 = 0;
const PREFIX: u8 = 1;
const NAMED: u8 = 2;
const EVENTS: u8 = 3;

/// Users choose their names, and a collision would hide one user's changes from a backup.
fn hash(name: &[u8]) -> u128 {
    u128::from_be_bytes(digest(&SHA256, name).as_ref().first_chunk().copied().unwrap_or_default())
}

/// Where a key has a user's name, and where the part ends that an entry may keep.
fn name_in(key: &[u8], parts: &Parts<'_>) -> Option<(Range<usize>, usize)> {
    let sub = key.len() - parts.sub.len();
    if parts.kind.class() == Some(Class::User) {
        return Some((sub - 1 - parts.id.len()..sub - 1, sub));
    }
    match parts.kind.policy().sub {
        Sub::User | Sub::UserOrAll | Sub::Scope => Some((sub..key.len(), key.len())),
        Sub::UserAnd => {
            let end = (sub + 1 + usize::from(*parts.sub.first()?)).min(key.len());
            Some((sub + 1..end, if parts.kind == Kind::ClientOrder { key.len() } else { end }))
        }
        Sub::Empty | Sub::Seq | Sub::SeqAnd | Sub::Time | Sub::File | Sub::Id => None,
    }
}

/// The scope and the item for a changed row; `None` for a row that backups do not have.
fn of_row(key: &[u8]) -> Option<(&[u8], Vec<u8>)> {
    let parts = Parts::of(key).filter(|parts| parts.area < META_AREA && parts.kind.policy().backup == Backup::Rows)?;
    let kind = key.len() - parts.sub.len() - 1;
    if let Some((name, kept)) = name_in(key, &parts) {
        let (scope, between) = key[..name.start].split_at(kind.min(name.start));
        let named = hash(&key[name.clone()]).to_be_bytes();
        return Some((scope, [&[NAMED][..], &named, &[between.len() as u8], between, &key[name.end..kept]].concat()));
    }
    let (tag, end) = match parts.kind.policy().sub {
        // An outbox key has the user behind the seq.
        Sub::Id if parts.kind == Kind::Outbox => (PREFIX, key.len().min(kind + 1 + size_of::<u64>())),
        // Its id names nobody, and a backup should not read a whole archive for one part.
        Sub::Id if parts.kind == Kind::ArchiveData => (ROW, key.len()),
        Sub::Empty | Sub::Seq | Sub::SeqAnd | Sub::Time | Sub::File => (ROW, key.len()),
        _ => (PREFIX, kind + 1),
    };
    Some((&key[..kind], [&[tag][..], &key[kind..end]].concat()))
}

fn events(first: u64, last: u64) -> Vec<u8> {
    [&[EVENTS][..], &first.to_be_bytes(), &last.to_be_bytes()].concat()
}

/// The ranges of events that a row marks as erased and its stored version does not.
fn newly_erased(db: &Db, key: &[u8], row: &ErasedRow) -> Result<Vec<Stay>, DbError> {
    let stored = match db.get(key)?.map(|value| Row::decode(key, &value)) {
        Some(Ok(Row::Erased(stored))) => stored,
        _ => ErasedRow::default(),
    };
    let lists = [(&row.parts, &stored.parts), (&row.senders, &stored.senders), (&row.subjects, &stored.subjects)];
    let new = lists.into_iter().flat_map(|(now, before)| now.iter().filter(move |part| !before.contains(part)));
    Ok(new.copied().collect())
}

/// Appends the entries for what a checkpoint writes. Expired events need none: the head says where they end.
pub(super) fn encode(db: &Db, layer: &Layer, out: &mut Vec<u8>) -> Result<(), DbError> {
    let mut entries = Vec::with_capacity(layer.rows.len() + layer.events.len());
    for (key, row) in &layer.rows {
        let Some((scope, item)) = of_row(key.as_bytes()) else { continue };
        match row {
            Some(Row::Erased(row)) => {
                let erased = newly_erased(db, key.as_bytes(), row)?;
                entries.extend(erased.iter().map(|part| (scope, events(part.from, part.to))));
            }
            // The end of a legal hold strips everything that was deleted during it.
            None if key.kind() == Some(Kind::Hold) => entries.push((scope, events(0, u64::MAX))),
            _ => {}
        }
        entries.push((scope, item));
    }
    for (entity, run) in layer.events.iter().filter(|(_, run)| run.next() > run.first()) {
        entries.push((entity.as_bytes(), events(run.first(), run.next() - 1)));
    }
    entries.sort_unstable();
    entries.dedup();
    let mut previous = &[][..];
    for (scope, item) in entries {
        let written = if scope == previous { &[][..] } else { scope };
        out.extend_from_slice(&(written.len() as u16).to_be_bytes());
        out.extend_from_slice(written);
        out.push(item.len() as u8);
        out.extend_from_slice(&item);
        previous = scope;
    }
    Ok(())
}

/// Visits the scope and the item of each entry of a record; `None` if one cannot be parsed.
fn decode(mut bytes: &[u8], mut visit: impl FnMut(&[u8], &[u8]) -> Option<()>) -> Option<()> {
    let mut scope = &[][..];
    while let Some((length, rest)) = bytes.split_first_chunk() {
        let (written, rest) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        let (&length, rest) = rest.split_first()?;
        let (item, rest) = rest.split_at_checked(length.into())?;
        (scope, bytes) = (if written.is_empty() { scope } else { written }, rest);
        visit(scope, item)?;
    }
    bytes.is_empty().then_some(())
}

/// The changed rows of a record, for a kind whose entries have whole keys.
pub(super) fn keys_of(kind: Kind, bytes: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut keys = Vec::new();
    decode(bytes, |scope, item| {
        if item.starts_with(&[ROW, kind as u8]) {
            keys.push([scope, &item[1..]].concat());
        }
        Some(())
    })?;
    Some(keys)
}

/// For each hash of a name, the suffixes that follow the name.
type Names = BTreeMap<u128, BTreeSet<Vec<u8>>>;

/// The entries of several records that concern one class.
#[derive(Default)]
pub(super) struct Entries {
    ranges: BTreeSet<Span>,
    /// By the key prefix before the name.
    named: BTreeMap<Vec<u8>, Names>,
    /// The block prefix of a conversation, a first and a last seq.
    events: BTreeSet<(Vec<u8>, u64, u64)>,
    names: usize,
}

impl Entries {
    pub(super) fn len(&self) -> usize {
        self.ranges.len() + self.names + self.events.len()
    }

    pub(super) fn add_prefix(&mut self, prefix: Vec<u8>) {
        let end = prefix_end(&prefix);
        self.ranges.insert((prefix, end));
    }

    /// Adds the entries of a record; `None` if they cannot be parsed.
    pub(super) fn add(&mut self, class: Class, bytes: &[u8]) -> Option<()> {
        decode(bytes, |scope, item| {
            if class.is_read_with(*scope.get(3 + usize::from(*scope.get(2)?))?) {
                self.add_item(scope, item)?;
            }
            Some(())
        })
    }

    fn add_item(&mut self, scope: &[u8], item: &[u8]) -> Option<()> {
        match item.split_first()? {
            (&ROW, suffix) => {
                self.ranges.insert(([scope, suffix].concat(), [scope, suffix, &[0]].concat()));
            }
            (&PREFIX, suffix) => self.add_prefix([scope, suffix].concat()),
            (&NAMED, rest) => {
                let (hash, rest) = rest.split_first_chunk()?;
                let (&length, rest) = rest.split_first()?;
                let (between, suffix) = rest.split_at_checked(length.into())?;
                let names = self.named.entry([scope, between].concat()).or_default();
                self.names += usize::from(names.entry(u128::from_be_bytes(*hash)).or_default().insert(suffix.to_vec()));
            }
            (&EVENTS, seqs) => {
                let ([first, last], []) = seqs.as_chunks() else { return None };
                let blocks = [scope, &[Kind::EventBlock as u8]].concat();
                self.events.insert((blocks, u64::from_be_bytes(*first), u64::from_be_bytes(*last)));
            }
            _ => return None,
        }
        Some(())
    }

    /// The key ranges that hold every changed row: ascending and disjoint.
    pub(super) fn resolve(mut self, snapshot: &Snapshot<'_>) -> Result<Vec<Span>, DbError> {
        for (prefix, names) in std::mem::take(&mut self.named) {
            self.find_names(snapshot, prefix, names)?;
        }
        for (blocks, first, last) in std::mem::take(&mut self.events) {
            let at = |seq: u64| [&blocks[..], &seq.to_be_bytes()].concat();
            let mut iter = snapshot.iter(KeyRange::new(blocks.clone(), prefix_end(&blocks)).once());
            iter.seek_for_prev(at(first));
            iter.status()?;
            self.ranges.insert((iter.key().map_or_else(|| at(first), <[u8]>::to_vec), at(last.saturating_add(1))));
        }
        let mut ranges: Vec<Span> = self.ranges.into_iter().collect();
        ranges.dedup_by(|next, range| {
            let overlaps = next.0 <= range.1;
            if overlaps && next.1 > range.1 {
                range.1 = std::mem::take(&mut next.1);
            }
            overlaps
        });
        Ok(ranges)
    }

    /// Visits one row of each name behind `prefix` until all hashes are found. A name whose rows are all gone cannot be
    /// recovered from its hash, so the whole prefix counts as changed then.
    fn find_names(&mut self, snapshot: &Snapshot<'_>, prefix: Vec<u8>, mut names: Names) -> Result<(), DbError> {
        let mut iter = snapshot.iter(KeyRange::new(prefix.clone(), prefix_end(&prefix)).once());
        iter.seek_to_first();
        while let Some(key) = iter.key().filter(|_| !names.is_empty()) {
            let Some((name, _)) = Parts::of(key).and_then(|parts| name_in(key, &parts)) else { break };
            // A name at the end of a key has no length byte, so other names can begin with it.
            let (named, is_whole_key) = (key[..name.end].to_vec(), name.end == key.len());
            for suffix in names.remove(&hash(&key[name])).unwrap_or_default() {
                if is_whole_key {
                    self.ranges.insert((named.clone(), [&named[..], &[0]].concat()));
                } else {
                    self.add_prefix([&named[..], &suffix].concat());
                }
            }
            iter.next();
            if !is_whole_key && iter.key().is_some_and(|key| key.starts_with(&named)) {
                iter.seek(prefix_end(&named));
            }
        }
        iter.status()?;
        if !names.is_empty() {
            self.add_prefix(prefix);
        }
        Ok(())
    }
}
