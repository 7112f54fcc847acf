//! Finds the seq of a message by its id in another product, in bounded memory. Ids nearly always ascend, so they are
//! appended to a temporary file and found by binary search.

use std::{collections::HashMap, fs::File, io, os::unix::fs::FileExt};

/// Entries that stay in memory before they are written, and entries that may arrive out of order.
const BUFFERED: usize = 64 * 1024;
const UNORDERED: usize = 1024 * 1024;
const ENTRY_BYTES: u64 = 16;

#[derive(Debug, Default)]
pub(super) struct Index {
    file: Option<File>,
    written: u64,
    /// The newest ascending entries; never empty once an id was added.
    recent: Vec<(i64, u64)>,
    unordered: HashMap<i64, u64>,
}

impl Index {
    /// Adds an id. Beyond the bound for unordered ids it is forgotten, and replies to it are reported as orphans.
    pub(super) fn insert(&mut self, id: i64, seq: u64) -> io::Result<()> {
        if self.recent.last().is_some_and(|&(last, _)| id <= last) {
            if self.unordered.len() < UNORDERED {
                self.unordered.insert(id, seq);
            }
            return Ok(());
        }
        if self.recent.len() == BUFFERED {
            let file = match &self.file {
                Some(file) => file,
                None => self.file.insert(tempfile::tempfile()?),
            };
            let entries = self.recent.drain(..).flat_map(|(id, seq)| [id.to_le_bytes(), seq.to_le_bytes()]);
            file.write_all_at(&entries.flatten().collect::<Vec<u8>>(), self.written * ENTRY_BYTES)?;
            self.written += BUFFERED as u64;
        }
        self.recent.push((id, seq));
        Ok(())
    }

    pub(super) fn get(&self, id: i64) -> io::Result<Option<u64>> {
        if let Some(&seq) = self.unordered.get(&id) {
            return Ok(Some(seq));
        }
        let is_older = self.recent.first().is_some_and(|&(first, _)| id < first);
        let Some(file) = self.file.as_ref().filter(|_| is_older) else {
            return Ok(self.recent.binary_search_by_key(&id, |&(id, _)| id).ok().map(|at| self.recent[at].1));
        };
        let (mut low, mut high) = (0, self.written);
        while low < high {
            let (middle, mut entry) = (low.midpoint(high), [[0; 8]; 2]);
            file.read_exact_at(entry.as_flattened_mut(), middle * ENTRY_BYTES)?;
            match i64::from_le_bytes(entry[0]).cmp(&id) {
                std::cmp::Ordering::Equal => return Ok(Some(u64::from_le_bytes(entry[1]))),
                std::cmp::Ordering::Less => low = middle + 1,
                std::cmp::Ordering::Greater => high = middle,
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_found_on_disk_in_memory_and_out_of_order() {
        let (mut index, count) = (Index::default(), 2 * BUFFERED as i64 + 5);
        (0..count).for_each(|n| index.insert(2 * n - 100, n as u64).unwrap());
        index.insert(7, 999).unwrap();
        assert_eq!(index.recent.len(), 5);
        for n in [0, 1, BUFFERED as i64 - 1, BUFFERED as i64, count - 6, count - 5, count - 1] {
            assert_eq!([index.get(2 * n - 100).unwrap(), index.get(2 * n - 99).unwrap()], [Some(n as u64), None]);
        }
        assert_eq!([index.get(7).unwrap(), index.get(-101).unwrap()], [Some(999), None]);
    }
}
