//! The on-disk format of a conversation's events (docs/internals/storage.md, "Blocks"): those since the last
//! checkpoint, split at 32 KiB. An event block has no gaps: readers rely on n records being n consecutive seqs.
//!
//! ```text
//! u8 format = 1 │ u32 LE CRC32(key ‖ all that follows) │ u64 LE first seq │ u32 LE n │ n × u32 LE end │ records
//! ```

use std::borrow::Borrow;

use bytes::Bytes;
use stentor_engine::rows::row_crc;

/// The only format so far.
pub(crate) const FORMAT: u8 = 1;
/// A block closes before it would grow beyond this, unless it would be empty.
pub(crate) const MAX_BLOCK_BYTES: usize = 32 * 1024;

const PREFIX_BYTES: usize = 17;

/// Event records of one conversation, dense, in memory, parted as their blocks will be: while a busy conversation
/// grows, no more than one block has to move to a larger place.
#[derive(Debug, Clone, Default)]
pub(crate) struct EventRun {
    full: Vec<Part>,
    last: Part,
}

/// What makes one block.
#[derive(Debug, Clone, Default)]
struct Part {
    first: u64,
    ends: Vec<u32>,
    bytes: Vec<u8>,
}

impl Part {
    fn next(&self) -> u64 {
        self.first + self.ends.len() as u64
    }

    fn takes(&self, record: &[u8]) -> bool {
        self.ends.is_empty()
            || PREFIX_BYTES + 4 * (self.ends.len() + 1) + self.bytes.len() + record.len() <= MAX_BLOCK_BYTES
    }

    fn push(&mut self, record: &[u8]) {
        self.bytes.extend_from_slice(record);
        self.ends.push(self.bytes.len() as u32);
    }

    fn record(&self, seq: u64) -> Option<&[u8]> {
        let at = usize::try_from(seq.checked_sub(self.first)?).ok()?;
        let end = *self.ends.get(at)? as usize;
        let start = if at == 0 { 0 } else { self.ends[at - 1] as usize };
        self.bytes.get(start..end)
    }

    /// Puts the block into `value`.
    fn encode(&self, key: &[u8], value: &mut Vec<u8>) {
        value.clear();
        value.reserve(PREFIX_BYTES + 4 * self.ends.len() + self.bytes.len());
        value.extend_from_slice(&[FORMAT, 0, 0, 0, 0]);
        value.extend_from_slice(&self.first.to_le_bytes());
        value.extend_from_slice(&(self.ends.len() as u32).to_le_bytes());
        self.ends.iter().for_each(|end| value.extend_from_slice(&end.to_le_bytes()));
        value.extend_from_slice(&self.bytes);
        let crc = row_crc(key, &value[5..]);
        value[1..5].copy_from_slice(&crc.to_le_bytes());
    }
}

impl EventRun {
    /// A run that begins with `first`.
    pub(crate) fn new(first: u64) -> Self {
        Self { full: Vec::new(), last: Part { first, ..Part::default() } }
    }

    /// The seq of its first record.
    pub(crate) fn first(&self) -> u64 {
        self.full.first().unwrap_or(&self.last).first
    }

    /// The seq after its last record.
    pub(crate) fn next(&self) -> u64 {
        self.last.next()
    }

    /// Bytes of its records.
    pub(crate) fn bytes(&self) -> usize {
        self.parts().map(|part| part.bytes.len()).sum()
    }

    fn parts(&self) -> impl Iterator<Item = &Part> {
        self.full.iter().chain([&self.last])
    }

    /// Adds the record of [`Self::next`].
    pub(crate) fn push(&mut self, record: &[u8]) {
        if !self.last.takes(record) {
            let next = Part {
                first: self.next(),
                ends: Vec::with_capacity(self.last.ends.len()),
                bytes: Vec::with_capacity(MAX_BLOCK_BYTES.max(record.len())),
            };
            self.full.push(std::mem::replace(&mut self.last, next));
        }
        self.last.push(record);
    }

    /// Goes on with a later seq: what lies between has no event.
    pub(crate) fn skip_to(&mut self, seq: u64) {
        let last = std::mem::replace(&mut self.last, Part { first: seq, ..Part::default() });
        if !last.ends.is_empty() {
            self.full.push(last);
        }
    }

    /// Adds a later run.
    pub(crate) fn extend(&mut self, other: &Self) {
        for part in other.parts().filter(|part| !part.ends.is_empty()) {
            if part.first != self.next() {
                self.skip_to(part.first);
            }
            (part.first..part.next()).filter_map(|seq| part.record(seq)).for_each(|record| self.push(record));
        }
    }

    /// Dense stretches of it: the first seq, and the one after the last.
    pub(crate) fn stretches(&self) -> impl Iterator<Item = (u64, u64)> {
        self.parts().filter(|part| !part.ends.is_empty()).map(|part| (part.first, part.next()))
    }

    /// The same with the records that `change` gives for some.
    pub(crate) fn with<E>(&self, mut change: impl FnMut(u64, &[u8]) -> Result<Option<Vec<u8>>, E>) -> Result<Self, E> {
        let mut changed = Self::new(self.first());
        for (first, next) in self.stretches() {
            if changed.next() != first {
                changed.skip_to(first);
            }
            for (seq, record) in (first..next).filter_map(|seq| Some((seq, self.record(seq)?))) {
                changed.push(change(seq, record)?.as_deref().unwrap_or(record));
            }
        }
        Ok(changed)
    }

    /// The same without the records before `first`.
    pub(crate) fn since(&self, first: u64) -> Self {
        let mut left = Self::new(first);
        for (from, next) in self.stretches().filter(|&(_, next)| next > first) {
            left.skip_to(from.max(first));
            (left.next()..next).filter_map(|seq| self.record(seq)).for_each(|record| left.push(record));
        }
        left
    }

    /// The record of a seq.
    pub(crate) fn record(&self, seq: u64) -> Option<&[u8]> {
        if seq >= self.last.first {
            return self.last.record(seq);
        }
        let after = self.full.partition_point(|part| part.first <= seq);
        self.full.get(after.checked_sub(1)?)?.record(seq)
    }

    /// Its blocks: first seq and value, for keys made by `key`.
    pub(crate) fn blocks<K: Borrow<[u8]>>(&self, key: impl Fn(u64) -> K, mut put: impl FnMut(K, &[u8])) {
        let mut value = Vec::new();
        for part in self.parts().filter(|part| !part.ends.is_empty()) {
            let key = key(part.first);
            part.encode(key.borrow(), &mut value);
            put(key, &value);
        }
    }
}

/// A block whose format, checksum and offsets were checked.
#[derive(Debug, Clone)]
pub(crate) struct EventBlock {
    first: u64,
    count: u32,
    value: Bytes,
}

impl EventBlock {
    /// Checks everything but the records themselves, which carry checksums of their own.
    pub(crate) fn parse(key: &[u8], value: &[u8]) -> Result<Self, String> {
        let bad = |what: &str| format!("block {}: {what}", key.escape_ascii());
        if value.len() < PREFIX_BYTES {
            return Err(bad("is cut short"));
        }
        if value[0] != FORMAT {
            return Err(bad(&format!("has the unknown format {}", value[0])));
        }
        let crc = u32::from_le_bytes([value[1], value[2], value[3], value[4]]);
        if crc != row_crc(key, &value[5..]) {
            return Err(bad("its checksum does not match"));
        }
        let mut first = [0; 8];
        first.copy_from_slice(&value[5..13]);
        let count = u32::from_le_bytes([value[13], value[14], value[15], value[16]]);
        let block = Self { first: u64::from_le_bytes(first), count, value: Bytes::copy_from_slice(value) };
        block.check().map_err(bad)?;
        Ok(block)
    }

    fn check(&self) -> Result<(), &'static str> {
        let records = self.records_at().filter(|&at| at <= self.value.len()).ok_or("has more offsets than bytes")?;
        let mut last = 0;
        for at in 0..self.count as usize {
            let end = self.end(at);
            if end < last {
                return Err("has offsets that go back");
            }
            last = end;
        }
        if self.count == 0 || records + last as usize != self.value.len() {
            return Err("has a wrong length");
        }
        self.first.checked_add(u64::from(self.count)).map(drop).ok_or("has a first seq beyond all")
    }

    /// Its value with the records that `change` gives for some; `None`: for none.
    pub(crate) fn with<E>(
        &self,
        key: &[u8],
        mut change: impl FnMut(u64, &[u8]) -> Result<Option<Vec<u8>>, E>,
    ) -> Result<Option<Vec<u8>>, E> {
        let (mut part, mut is_changed) = (Part { first: self.first, ..Part::default() }, false);
        for (seq, record) in (self.first..self.next()).zip(self.records()) {
            let other = change(seq, &record)?;
            is_changed |= other.is_some();
            part.push(other.as_deref().unwrap_or(&record));
        }
        Ok(is_changed.then(|| {
            let mut value = Vec::new();
            part.encode(key, &mut value);
            value
        }))
    }

    fn records_at(&self) -> Option<usize> {
        (self.count as usize).checked_mul(4)?.checked_add(PREFIX_BYTES)
    }

    fn end(&self, at: usize) -> u32 {
        let at = PREFIX_BYTES + 4 * at;
        let v = &self.value;
        u32::from_le_bytes([v[at], v[at + 1], v[at + 2], v[at + 3]])
    }

    /// The seq of its first record.
    pub(crate) fn first(&self) -> u64 {
        self.first
    }

    /// The seq after its last record.
    pub(crate) fn next(&self) -> u64 {
        self.first + u64::from(self.count)
    }

    /// Its records; they share the block's memory.
    pub(crate) fn records(&self) -> impl Iterator<Item = Bytes> {
        (self.first..self.next()).filter_map(|seq| self.record(seq))
    }

    /// The record of a seq; shares the block's memory.
    pub(crate) fn record(&self, seq: u64) -> Option<Bytes> {
        let at = usize::try_from(seq.checked_sub(self.first)?).ok().filter(|&at| at < self.count as usize)?;
        let records = self.records_at()?;
        let start = if at == 0 { 0 } else { self.end(at - 1) as usize };
        Some(self.value.slice(records + start..records + self.end(at) as usize))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn blocks_of(run: &EventRun) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut out = Vec::new();
        run.blocks(|seq| seq.to_be_bytes().to_vec(), |key, value| out.push((key, value.to_vec())));
        out
    }

    proptest! {
        #[test]
        fn runs_come_back_from_blocks(first in 1u64..1 << 40, lens in prop::collection::vec(0usize..40_000, 1..20)) {
            let records: Vec<_> = lens.iter().enumerate().map(|(i, len)| vec![i as u8; *len]).collect();
            let (below, above) = records.split_at(records.len() / 2);
            let mut run = EventRun::new(first);
            below.iter().for_each(|record| run.push(record));
            let mut rest = EventRun::new(run.next());
            above.iter().for_each(|record| rest.push(record));
            run.extend(&rest);
            let mut seq = first;
            for (key, value) in blocks_of(&run) {
                let block = EventBlock::parse(&key, &value).unwrap();
                prop_assert_eq!(block.first(), seq);
                prop_assert!(value.len() <= MAX_BLOCK_BYTES || block.next() == block.first() + 1);
                while seq < block.next() {
                    let record = &records[(seq - first) as usize];
                    prop_assert_eq!(&block.record(seq).unwrap()[..], &record[..]);
                    prop_assert_eq!(run.record(seq).unwrap(), &record[..]);
                    seq += 1;
                }
            }
            prop_assert_eq!((seq, run.first(), run.next()), (first + records.len() as u64, first, seq));
            prop_assert_eq!((run.record(first - 1), run.record(seq)), (None, None));
        }

        #[test]
        fn a_run_that_skips_seqs_has_no_block_across_them(below in 1usize..9, above in 1usize..9, rest in 0usize..9) {
            let later = 1 << 32;
            let mut run = EventRun::new(7);
            (0..below).for_each(|_| run.push(b"below"));
            run.skip_to(later);
            (0..above).for_each(|_| run.push(b"above"));
            let mut more = EventRun::new(later + above as u64);
            (0..rest).for_each(|_| more.push(b"above"));
            run.extend(&more);
            let (below, all) = (7 + below as u64, later + (above + rest) as u64);
            prop_assert_eq!(run.stretches().collect::<Vec<_>>(), [(7, below), (later, all)]);
            let blocks: Vec<_> = blocks_of(&run).iter().map(|(key, value)| EventBlock::parse(key, value).unwrap()).collect();
            let spans: Vec<_> = blocks.iter().map(|block| (block.first(), block.next())).collect();
            prop_assert_eq!(spans, [(7, below), (later, all)]);
            prop_assert_eq!((run.record(below), run.record(later - 1)), (None, None));
            prop_assert_eq!((run.record(7), run.record(later)), (Some(&b"below"[..]), Some(&b"above"[..])));
        }

        #[test]
        fn any_bytes_are_answered_without_a_panic(bytes: Vec<u8>) {
            let _ = EventBlock::parse(b"key", &bytes);
        }

        #[test]
        fn any_bytes_behind_a_right_checksum_do_not_panic(rest in prop::collection::vec(any::<u8>(), 12..80)) {
            let mut value = vec![FORMAT];
            value.extend_from_slice(&row_crc(b"key", &rest).to_le_bytes());
            value.extend_from_slice(&rest);
            if let Ok(block) = EventBlock::parse(b"key", &value) {
                prop_assert!(block.record(block.first()).is_some());
            }
        }
    }

    #[test]
    fn every_flipped_bit_is_found() {
        let mut run = EventRun::new(5);
        run.push(b"one");
        run.push(b"two");
        let (key, value) = blocks_of(&run).remove(0);
        for bit in 0..value.len() * 8 {
            let mut bytes = value.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(EventBlock::parse(&key, &bytes).is_err(), "bit {bit}");
        }
        assert!(EventBlock::parse(b"other", &value).is_err());
    }
}
