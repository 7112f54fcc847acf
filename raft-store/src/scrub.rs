//! Removes erased data from the files: purges the log past it and compacts the tables that hold old versions. The work
//! is not complete while an older database snapshot still keeps the data.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use parking_lot::Mutex;
use stentor_engine::{
    key::{Kind, Parts, RowKey, SHARD_AREA, prefix_end},
    rows::Row,
};
use stentor_proto::{ids::ShardId, internal::ScrubRow};
use tokio::time::Instant;

use crate::{
    db::{Batch, Db, DbError, KeyRange},
    shard::key_range,
    store::{Store, StoreError},
    task_index::UNTIMED_AREA,
    types::RaftLogId,
    wire,
};

/// Blocks of one shard that are remembered one by one; beyond it all of its tables are written anew.
const BLOCKS: usize = 4_096;

/// What files of one replica may still have.
#[derive(Debug, Clone)]
struct Stale {
    slots: Range<u16>,
    /// The last entry of the log that may have some of it.
    log: Option<RaftLogId>,
    blocks: BTreeSet<Vec<u8>>,
    everything: bool,
    since: Instant,
    /// The last change that took something out of a block.
    sequence: u64,
}

impl Stale {
    fn new(slots: &Range<u16>) -> Self {
        let (slots, blocks) = (slots.clone(), BTreeSet::new());
        Self { slots, log: None, blocks, everything: false, since: Instant::now(), sequence: 0 }
    }

    fn add(&mut self, other: Self) {
        self.log = self.log.max(other.log);
        self.blocks.extend(other.blocks);
        self.everything |= other.everything || self.blocks.len() > BLOCKS;
        self.since = self.since.min(other.since);
        self.sequence = self.sequence.max(other.sequence);
        if self.everything {
            self.blocks.clear();
        }
    }

    fn to_row(&self) -> ScrubRow {
        ScrubRow {
            first_slot: self.slots.start.into(),
            end_slot: self.slots.end.into(),
            term: self.log.map_or(0, |id| id.leader_id.term),
            index: self.log.map_or(0, |id| id.index),
            blocks: self.blocks.iter().map(|key| key.clone().into()).collect(),
            everything: self.everything,
        }
    }

    fn from_row(row: ScrubRow) -> Self {
        let slot = |slot: u32| u16::try_from(slot).unwrap_or(u16::MAX);
        Self {
            log: (row.index > 0).then(|| wire::log_id(row.term, row.index)),
            blocks: row.blocks.into_iter().map(Vec::from).collect(),
            everything: row.everything,
            ..Self::new(&(slot(row.first_slot)..slot(row.end_slot)))
        }
    }
}

/// What files of one replica may still have, by how far it has come.
#[derive(Debug, Default)]
struct Stages {
    /// Of late: a log that is purged at once takes from slower replicas what they need.
    new: Option<Stale>,
    /// Nothing is added any more, and the log is to be purged.
    closed: Option<Stale>,
    /// Files are being written anew.
    at_work: Option<Stale>,
}

fn merge(into: &mut Option<Stale>, stale: Option<Stale>) {
    match (into, stale) {
        (Some(before), Some(stale)) => before.add(stale),
        (none, stale @ Some(_)) => *none = stale,
        (_, None) => {}
    }
}

impl Stages {
    fn each(&mut self) -> impl Iterator<Item = &mut Stale> {
        [&mut self.new, &mut self.closed, &mut self.at_work].into_iter().flatten()
    }

    /// Notes all of it, or that there is nothing.
    fn write(&self, shard: ShardId, batch: &mut Batch) {
        let (key, mut all) = (RowKey::scrub(shard), None);
        [&self.new, &self.closed, &self.at_work].into_iter().for_each(|stage| merge(&mut all, stage.clone()));
        match all {
            Some(all) => batch.put(key.as_bytes(), Row::from(all.to_row()).encode(&key)),
            None => batch.delete(key.as_bytes()),
        }
    }
}

/// What files of all replicas here may still have. Each has a row, so that a restart forgets none.
#[derive(Debug, Default)]
pub(crate) struct Scrubs(Mutex<BTreeMap<ShardId, Stages>>);

impl Scrubs {
    /// As the last process has left it.
    pub(crate) fn load(db: &Db) -> Result<Self, DbError> {
        let mut found = BTreeMap::new();
        let mut iter = db.iter(KeyRange::new(SHARD_AREA.to_be_bytes(), (SHARD_AREA + 1).to_be_bytes()));
        iter.seek_to_first();
        while let Some((key, value)) = iter.item() {
            if Parts::of(key).is_some_and(|parts| parts.kind == Kind::Scrub)
                && let Some(shard) = key.get(2..6).and_then(|shard| shard.try_into().ok())
            {
                let row = Row::decode(key, value).map_err(|error| DbError::Corrupt(error.to_string()))?;
                if let Row::Scrub(row) = row {
                    let stages = Stages { new: Some(Stale::from_row(row)), ..Stages::default() };
                    found.insert(ShardId(u32::from_be_bytes(shard)), stages);
                }
            }
            iter.next();
        }
        iter.status()?;
        Ok(Self(Mutex::new(found)))
    }

    fn note(&self, shard: ShardId, stale: Stale, batch: &mut Batch) {
        let mut all = self.0.lock();
        let stages = all.entry(shard).or_default();
        merge(&mut stages.new, Some(stale));
        stages.write(shard, batch);
    }

    /// A checkpoint up to `log` takes something out of these blocks; `batch` is to be written with it.
    pub(crate) fn erased(
        &self,
        (shard, slots): (ShardId, &Range<u16>),
        log: Option<RaftLogId>,
        blocks: Vec<Vec<u8>>,
        batch: &mut Batch,
    ) {
        self.note(shard, Stale { log, blocks: blocks.into_iter().collect(), ..Stale::new(slots) }, batch);
    }

    /// All rows of a replica were removed, with what may have been erased elsewhere since.
    pub(crate) fn removed(&self, db: &Db, shard: ShardId, slots: &Range<u16>) -> Result<(), DbError> {
        let mut batch = db.batch();
        self.note(shard, Stale { everything: true, sequence: db.sequence(), ..Stale::new(slots) }, &mut batch);
        db.write(batch)
    }

    /// The batch is written: pictures from before keep what was in the blocks.
    pub(crate) fn written(&self, shard: ShardId, sequence: u64) {
        if let Some(stages) = self.0.lock().get_mut(&shard) {
            stages.each().for_each(|stale| stale.sequence = sequence);
        }
    }

    /// Up to where a shard's log should be purged, though there is room: once slower replicas had so long to get it.
    pub(crate) fn purgeable(&self, shard: ShardId, after: Duration) -> Option<RaftLogId> {
        let mut all = self.0.lock();
        let stages = all.get_mut(&shard)?;
        if stages.closed.is_none() {
            stages.closed = stages.new.take_if(|stale| stale.since.elapsed() >= after);
        }
        stages.closed.as_ref()?.log
    }

    pub(crate) fn is_pending(&self, shard: ShardId) -> bool {
        self.0.lock().contains_key(&shard)
    }

    /// What can leave the files now, with what an earlier attempt has left.
    fn take(&self, is_purged: impl Fn(ShardId, Option<RaftLogId>) -> bool) -> BTreeMap<ShardId, Stale> {
        let mut all = self.0.lock();
        let taken = all.iter_mut().filter_map(|(&shard, stages)| {
            for stage in [&mut stages.closed, &mut stages.new] {
                merge(&mut stages.at_work, stage.take_if(|stale| is_purged(shard, stale.log)));
            }
            Some((shard, stages.at_work.clone()?))
        });
        taken.collect()
    }

    /// Forgets what was taken, in memory and on disk.
    fn done(&self, db: &Db) -> Result<(), DbError> {
        let (mut all, mut batch) = (self.0.lock(), db.batch());
        for (&shard, stages) in all.iter_mut().filter(|(_, stages)| stages.at_work.is_some()) {
            stages.at_work = None;
            stages.write(shard, &mut batch);
        }
        all.retain(|_, stages| stages.each().next().is_some());
        db.write(batch)
    }
}

impl Store {
    /// Writes files anew that have something which was erased, as far as the logs are purged past it. Takes as long as reading and
    /// writing those files; one call at a time. Whether any was written.
    ///
    /// # Errors
    /// The disk refuses, and the broker must stop.
    pub async fn scrub(&self) -> Result<bool, StoreError> {
        let scrubs = &self.parts.scrubs;
        let stale = scrubs.take(|shard, log| self.core(shard).is_none_or(|core| core.log.purged() >= log));
        if stale.is_empty() {
            return Ok(false);
        }
        for core in stale.keys().filter_map(|&shard| self.core(shard)) {
            // The purge may still wait to be written.
            core.log.wait_synced(core.log.queued()).await?;
        }
        let (log_db, state_db, asked) = (self.log_db.clone(), self.parts.state_db.clone(), stale.clone());
        let written = self.parts.disk.exec().run(move || write_anew(&log_db, &state_db, &asked)).await;
        let refused = |error| self.parts.refused(ShardId(0), "writing files anew", error);
        if written.map_err(|_| StoreError::Closed)?.map_err(refused)? {
            scrubs.done(&self.parts.state_db).map_err(refused)?;
            return Ok(true);
        }
        // It comes again.
        Ok(false)
    }
}

/// False: somebody reads an older picture.
fn write_anew(log_db: &Db, state_db: &Db, stale: &BTreeMap<ShardId, Stale>) -> Result<bool, DbError> {
    let newest = stale.values().map(|stale| stale.sequence).max().unwrap_or_default();
    if state_db.is_read_before(newest)? || log_db.is_read_before(log_db.sequence())? {
        return Ok(false);
    }
    if stale.values().any(|stale| stale.log.is_some() || stale.everything) {
        // Entries die young, so that there is little to copy. The files of the WAL go with what is written out.
        log_db.flush_now()?;
        log_db.rewrite(None, None);
    }
    let mut spans = spans(&stale_keys(stale), &state_db.tables()?);
    spans.extend(stale.values().filter(|stale| stale.everything).map(|stale| key_range(&stale.slots)));
    for (from, to) in spans {
        state_db.rewrite(Some(&from), Some(&to));
    }
    Ok(true)
}

/// The keys and slots to rewrite. A name that must leave a slot can also be in the keys of the task index.
fn stale_keys(stale: &BTreeMap<ShardId, Stale>) -> BTreeSet<&[u8]> {
    let mut keys: BTreeSet<_> = stale.values().flat_map(|stale| &stale.blocks).map(Vec::as_slice).collect();
    if stale.values().any(|stale| stale.everything) || keys.iter().any(|key| key.len() == UNTIMED_AREA.len()) {
        keys.insert(&UNTIMED_AREA);
    }
    keys
}

/// Ranges that have all of these keys, one for those that lie in one table. A key of 2 bytes stands for its whole slot.
fn spans(keys: &BTreeSet<&[u8]>, tables: &[(Vec<u8>, Vec<u8>)]) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut spans: Vec<(Vec<u8>, Vec<u8>)> = Vec::new();
    let mut end: &[u8] = &[];
    for &key in keys {
        match spans.last_mut() {
            Some((_, to)) if key <= end => *to = key.to_vec(),
            _ => {
                let at = tables.partition_point(|(_, last)| last.as_slice() < key);
                end = tables.get(at).filter(|(first, _)| first.as_slice() <= key).map_or(key, |(_, last)| last);
                spans.push((key.to_vec(), key.to_vec()));
            }
        }
    }
    for (_, to) in &mut spans {
        if let Some(slot) = to.get(..2).filter(|slot| keys.contains(slot)) {
            *to = prefix_end(slot);
        }
    }
    spans
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_erased_while_files_are_written_has_its_own_time() {
        let (scrubs, shard) = (Scrubs::default(), ShardId(1));
        let note = |index, block: &str| {
            let (log, blocks) = (Some(wire::log_id(1, index)), [block.as_bytes().to_vec()].into());
            let stale = Stale { log, blocks, ..Stale::new(&(0..1)) };
            merge(&mut scrubs.0.lock().entry(shard).or_default().new, Some(stale));
        };
        let index = |log: Option<RaftLogId>| log.map(|log| log.index);
        note(5, "a");
        assert_eq!(index(scrubs.purgeable(shard, Duration::from_secs(60))), None, "slower replicas may need it");
        assert_eq!(index(scrubs.purgeable(shard, Duration::ZERO)), Some(5));
        note(9, "b");
        assert_eq!(index(scrubs.purgeable(shard, Duration::ZERO)), Some(5), "the other one waits for its turn");
        let taken = || scrubs.take(|_, log| index(log) <= Some(5)).remove(&shard).unwrap().blocks;
        assert_eq!((taken().len(), taken().len()), (1, 1), "again, as it was not done");
        let mut stages = scrubs.0.lock();
        let left: Vec<_> = stages.get_mut(&shard).unwrap().each().flat_map(|stale| stale.blocks.clone()).collect();
        assert_eq!(left, [b"b", b"a"], "a crash forgets neither");
    }

    #[test]
    fn what_lies_in_one_table_is_written_once() {
        let table = |from: &str, to: &str| (from.as_bytes().to_vec(), to.as_bytes().to_vec());
        let tables = [table("b", "f"), table("h", "m")];
        let spans_of = |keys: &[&str]| -> Vec<String> {
            let text = |key: Vec<u8>| String::from_utf8(key).unwrap();
            let keys = keys.iter().map(|key| key.as_bytes()).collect();
            spans(&keys, &tables).into_iter().map(|(from, to)| text(from) + "-" + &text(to)).collect()
        };
        assert_eq!(
            spans_of(&["a", "b", "c", "f", "g", "i", "l", "x", "y"]),
            ["a-a", "b-f", "g-g", "i-l", "x-x", "y-y"]
        );
        assert!(spans_of(&[]).is_empty());
    }

    #[test]
    fn the_task_index_is_rewritten_with_a_slot_but_not_with_a_block() {
        let has_index = |key: &[u8], everything| {
            let stale = Stale { blocks: [key.to_vec()].into(), everything, ..Stale::new(&(0..9)) };
            spans(&stale_keys(&[(ShardId(1), stale)].into()), &[]).contains(&(vec![0x80, 1], vec![0x80, 2]))
        };
        assert!(has_index(&[0, 7], false) && has_index(b"block", true) && !has_index(b"block", false));
    }

    #[test]
    fn a_restart_forgets_nothing() {
        let slots = 3..9;
        let mut stale = Stale { log: Some(wire::log_id(2, 7)), blocks: [b"a".to_vec()].into(), ..Stale::new(&slots) };
        stale.add(Stale { log: Some(wire::log_id(3, 5)), blocks: [b"b".to_vec()].into(), ..Stale::new(&slots) });
        let again = Stale::from_row(stale.to_row());
        assert_eq!((again.log, &again.blocks, &again.slots), (Some(wire::log_id(3, 5)), &stale.blocks, &slots));
        let many = (0..=BLOCKS).map(|n| n.to_be_bytes().to_vec()).collect();
        stale.add(Stale { blocks: many, ..Stale::new(&slots) });
        assert!(stale.everything && stale.blocks.is_empty());
    }
}
