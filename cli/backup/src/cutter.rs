//! Content-defined chunking: the rows decide where a chunk ends, so adding or removing a row changes only its own
//! chunk, and backups share the unchanged ones.

use stentor_raft_store::snapshot::put_row;
use twox_hash::XxHash3_64;

/// No chunk but the last of a run is smaller…
const LEAST_BYTES: usize = 512 * 1024;
/// …it grows by so much on average…
const FURTHER_BYTES: u64 = 1024 * 1024;
/// …and no chunk is larger, unless it is a single row.
pub(crate) const MOST_BYTES: usize = 4 * 1024 * 1024;
/// Rows other than events change often, and a change rewrites its chunk, so their chunks are smaller by this factor.
const SMALLER: usize = 4;

/// Rows in order, as a snapshot's chunk has them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Rows {
    pub(crate) bytes: Vec<u8>,
    pub(crate) count: u64,
}

impl Rows {
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) {
        put_row(key, value, &mut self.bytes);
        self.count += 1;
    }
}

/// Takes rows and gives chunks.
#[derive(Debug, Default)]
pub(crate) struct Cutter {
    rows: Rows,
    is_small: bool,
}

impl Cutter {
    pub(crate) fn new(is_small: bool) -> Self {
        Self { rows: Rows::default(), is_small }
    }

    /// Takes a row; gives the chunk before it, if one ends there.
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) -> Option<Rows> {
        let (row, scale) = (8 + key.len() + value.len(), if self.is_small { SMALLER } else { 1 });
        let full = self.rows.bytes.len() + row > MOST_BYTES && self.rows.count > 0;
        let done = full || self.rows.bytes.len() * scale >= LEAST_BYTES && ends_before(key, row * scale);
        let chunk = done.then(|| std::mem::take(&mut self.rows));
        self.rows.push(key, value);
        chunk
    }

    /// Takes what is left.
    pub(crate) fn finish(&mut self) -> Option<Rows> {
        Some(std::mem::take(&mut self.rows)).filter(|rows| rows.count > 0)
    }
}

/// The more bytes a row has, the likelier: chunks of many small rows are as long as those of a few large ones.
fn ends_before(key: &[u8], row: usize) -> bool {
    let draw = u128::from(XxHash3_64::oneshot(key));
    draw * u128::from(FURTHER_BYTES) < (row as u128) << 64
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn chunks(keys: impl Iterator<Item = u32>) -> Vec<Rows> {
        let mut cutter = Cutter::default();
        let mut chunks: Vec<Rows> = keys.filter_map(|key| cutter.push(&key.to_be_bytes(), &[7; 300])).collect();
        chunks.extend(cutter.finish());
        chunks
    }

    #[test]
    fn a_row_more_changes_one_chunk() {
        let before = chunks((0..100_000).map(|n| 2 * n));
        let with_one_more = (0..100_000).flat_map(|n| if n == 40_000 { vec![2 * n, 2 * n + 1] } else { vec![2 * n] });
        let after = chunks(with_one_more);
        assert!(before.len() > 10, "{}", before.len());
        assert_eq!(before.iter().map(|rows| rows.count).sum::<u64>(), 100_000);
        let known: BTreeSet<&[u8]> = before.iter().map(|rows| &rows.bytes[..]).collect();
        let new = after.iter().filter(|rows| !known.contains(&rows.bytes[..])).count();
        // One that ends elsewhere may take its neighbour with it.
        assert!((1..=2).contains(&new), "{new} of {}", after.len());
    }

    #[test]
    fn chunks_have_a_size_that_can_be_held() {
        let all = chunks(0..100_000);
        let (last, others) = all.split_last().unwrap();
        assert!(others.iter().all(|rows| (LEAST_BYTES..=MOST_BYTES).contains(&rows.bytes.len())));
        assert!(last.count > 0);
        let mut cutter = Cutter::default();
        assert_eq!(cutter.push(b"a", &vec![0; 2 * MOST_BYTES]), None, "a single row is a chunk however long it is");
        assert_eq!(cutter.push(b"b", b"").map(|rows| rows.count), Some(1));
    }
}
