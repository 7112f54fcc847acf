//! How far each partition is in one shard's feed. A partition that fails or is slow falls behind with a cursor of its own, and
//! its entries are read again later, so none wait in memory. This module has no IO and no clock.

use std::{collections::BTreeMap, ops::Range};

use stentor_proto::{backoff::Backoff, internal::KafkaCheckpoint};

/// After a failure.
pub(super) const RETRY: Backoff = Backoff { first_ms: 250, max_ms: 5_000 };
/// So many cursors fit into one note.
const MAX_SAVED: usize = 50;

/// A partition with unacknowledged entries.
#[derive(Default)]
struct Cursor {
    /// Kafka has the partition's entries up to here.
    position: u64,
    /// The position of its last known entry.
    last: u64,
    /// The position that the write in flight will reach.
    writing_to: Option<u64>,
    due_ms: u64,
    failures: u32,
    failing_conversations: u32,
}

impl Cursor {
    fn is_ready(&self, now_ms: u64) -> bool {
        self.writing_to.is_none() && self.due_ms <= now_ms
    }
}

#[derive(Default)]
pub(super) struct Cursors {
    /// The topic's partition count; 0 until it is known.
    partitions: u32,
    /// The position of all partitions without a cursor.
    front: u64,
    lagging: BTreeMap<u32, Cursor>,
    turn: usize,
}

impl Cursors {
    /// Ignores a checkpoint that does not reach back to the saved position, as after a seek.
    pub(super) fn restore(saved: u64, checkpoint: Option<&KafkaCheckpoint>) -> Self {
        let mut cursors = Self { front: saved, ..Self::default() };
        if let Some(checkpoint) = checkpoint.filter(|it| it.lagging.values().any(|&position| position <= saved)) {
            (cursors.partitions, cursors.front) = (checkpoint.partitions, checkpoint.position);
            for (&partition, &position) in &checkpoint.lagging {
                cursors.lagging.insert(partition, Cursor { position, last: checkpoint.position, ..Cursor::default() });
            }
            cursors.skip_to(saved);
        }
        cursors
    }

    /// What the next worker needs so that it does not repeat the healthy partitions. With too many cursors it understates the progress.
    pub(super) fn checkpoint(&self) -> Option<KafkaCheckpoint> {
        let mut all: Vec<_> = self.lagging.iter().map(|(&partition, cursor)| (partition, cursor.position)).collect();
        all.sort_by_key(|&(_, position)| position);
        let position = all.get(MAX_SAVED).map_or(self.front, |&(_, position)| position);
        let lagging = all.into_iter().take(MAX_SAVED).collect();
        (position > self.done()).then_some(KafkaCheckpoint { partitions: self.partitions, position, lagging })
    }

    /// Kafka has all entries up to here.
    pub(super) fn done(&self) -> u64 {
        self.lagging.values().map(|cursor| cursor.position).min().unwrap_or(self.front)
    }

    pub(super) fn front(&self) -> u64 {
        self.front
    }

    pub(super) fn partitions(&self) -> u32 {
        self.partitions
    }

    pub(super) fn failing_conversations(&self) -> u32 {
        self.lagging.values().map(|cursor| cursor.failing_conversations).sum()
    }

    /// Whether a partition has a write in flight that is no retry.
    pub(super) fn is_first_attempt(&self, partition: u32) -> bool {
        self.lagging.get(&partition).is_some_and(|cursor| cursor.writing_to.is_some() && cursor.failures == 0)
    }

    /// When the next retry is due.
    pub(super) fn due_ms(&self) -> Option<u64> {
        self.lagging.values().filter(|cursor| cursor.writing_to.is_none()).map(|cursor| cursor.due_ms).min()
    }

    /// Another count moves conversations between partitions, so all go back to the lowest cursor. No write may be in flight.
    pub(super) fn repartition(&mut self, partitions: u32) {
        *self = Self { partitions, front: self.done(), ..Self::default() };
    }

    /// Gives up the entries up to a position.
    pub(super) fn skip_to(&mut self, position: u64) {
        self.front = self.front.max(position);
        self.lagging.values_mut().for_each(|cursor| cursor.position = cursor.position.max(position));
        self.remove_caught_up();
    }

    /// Where to read now; `None` if only new entries bring work. Three positions take turns: the lowest cursor, which picks up the
    /// others on its way, the highest, which should not wait for a long backlog, and the front.
    pub(super) fn next_read(&mut self, now_ms: u64) -> Option<u64> {
        let ready = self.lagging.values().filter(|cursor| cursor.is_ready(now_ms)).map(|cursor| cursor.position);
        let positions = [self.front, ready.clone().min()?, ready.max()?];
        self.turn = (self.turn + 1) % positions.len();
        Some(positions[self.turn])
    }

    /// Takes all entries of a read by partition, and returns those to write now. Each write must end in [`Self::succeed`] or [`Self::fail`].
    pub(super) fn assign<T>(
        &mut self,
        read: Range<u64>,
        mut entries: BTreeMap<u32, Vec<(u64, T)>>,
        now_ms: u64,
    ) -> Vec<(u32, Vec<(u64, T)>)> {
        if read.start > self.front {
            return Vec::new();
        }
        for (&partition, items) in &entries {
            if let Some(&(last, _)) = items.last().filter(|(last, _)| *last > self.front) {
                self.lagging.entry(partition).or_insert(Cursor { position: self.front, ..Cursor::default() }).last =
                    last;
            }
        }
        self.front = self.front.max(read.end);
        let mut writes = Vec::new();
        for (&partition, cursor) in &mut self.lagging {
            if cursor.is_ready(now_ms) && read.contains(&cursor.position) {
                let mut items = entries.remove(&partition).unwrap_or_default();
                items.retain(|(position, _)| *position > cursor.position);
                if items.is_empty() {
                    cursor.position = read.end;
                } else {
                    cursor.writing_to = Some(read.end);
                    writes.push((partition, items));
                }
            }
        }
        self.remove_caught_up();
        writes
    }

    /// `stopped_at` is set if the write has left its entries after this position for another read.
    pub(super) fn succeed(&mut self, partition: u32, stopped_at: Option<u64>) {
        let Some(cursor) = self.lagging.get_mut(&partition) else { return };
        let position = cursor.position.max(stopped_at.or(cursor.writing_to).unwrap_or(0));
        *cursor = Cursor { position, last: cursor.last, ..Cursor::default() };
        self.remove_caught_up();
    }

    /// `acknowledged` is the position of the last entry that Kafka took before the failure, or 0.
    pub(super) fn fail(&mut self, partition: u32, acknowledged: u64, conversations: u32, now_ms: u64, random: u64) {
        let Some(cursor) = self.lagging.get_mut(&partition) else { return };
        (cursor.position, cursor.writing_to) = (cursor.position.max(acknowledged), None);
        cursor.due_ms = now_ms + RETRY.equal_jitter_ms(cursor.failures, random);
        (cursor.failures, cursor.failing_conversations) = (cursor.failures.saturating_add(1), conversations);
        self.remove_caught_up();
    }

    fn remove_caught_up(&mut self) {
        self.lagging.retain(|_, cursor| cursor.writing_to.is_some() || cursor.position < cursor.last);
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};
    use stentor_engine::feed::MAX_NOTE_VALUE_BYTES;
    use stentor_proto::Message;

    use super::*;

    const ENTRIES: u64 = 200;
    const PARTITIONS: u32 = 5;

    struct Model {
        random: StdRng,
        /// The partition of each entry.
        feed: Vec<u32>,
        cursors: Cursors,
        in_flight: Vec<(u32, Vec<(u64, ())>)>,
        stored: BTreeMap<u32, Vec<(u64, ())>>,
        now_ms: u64,
    }

    impl Model {
        fn read(&self, range: Range<u64>) -> BTreeMap<u32, Vec<(u64, ())>> {
            let mut entries = BTreeMap::<_, Vec<_>>::new();
            range.for_each(|at| entries.entry(self.feed[at as usize]).or_default().push((at + 1, ())));
            entries
        }

        /// A restart, a read, or the end of a write, which can fail halfway.
        fn step(&mut self, broken: Option<u32>) {
            self.now_ms += 100;
            if self.random.random_ratio(1, 50) {
                self.in_flight.clear();
                self.cursors = Cursors::restore(self.cursors.done(), self.cursors.checkpoint().as_ref());
            } else if self.in_flight.is_empty() || self.random.random_bool(0.5) {
                let start = self.cursors.next_read(self.now_ms).unwrap_or(self.cursors.front());
                let range = start..ENTRIES.min(start + self.random.random_range(1..30_u64));
                let entries = self.read(range.clone());
                self.in_flight.extend(self.cursors.assign(range, entries, self.now_ms));
            } else {
                let (partition, mut items) = self.in_flight.remove(self.random.random_range(0..self.in_flight.len()));
                let taken = if broken == Some(partition) { 0 } else { self.random.random_range(0..items.len() * 3) };
                if taken < items.len() {
                    items.truncate(taken);
                    let position = items.last().map_or(0, |it| it.0);
                    match self.random.random_ratio(1, 4) {
                        true => self.cursors.succeed(partition, Some(position)),
                        false => self.cursors.fail(partition, position, 1, self.now_ms, 7),
                    }
                } else {
                    self.cursors.succeed(partition, None);
                }
                self.stored.entry(partition).or_default().extend(items);
            }
        }
    }

    #[test]
    fn each_entry_is_written_once_in_order_and_a_broken_partition_blocks_no_other() {
        for seed in 0..50 {
            let mut random = StdRng::seed_from_u64(seed);
            let feed = (0..ENTRIES).map(|_| random.random_range(0..PARTITIONS)).collect();
            let (cursors, in_flight, stored, now_ms) = Default::default();
            let mut model = Model { random, feed, cursors, in_flight, stored, now_ms };
            let expected = model.read(0..ENTRIES);
            (0..1_500).for_each(|_| model.step(Some(0)));
            assert!(model.stored.range(1..).eq(expected.range(1..)), "seed {seed}");
            assert!(model.cursors.done() < expected[&0][0].0, "seed {seed}");
            (0..1_500).for_each(|_| model.step(None));
            assert_eq!(model.stored, expected, "seed {seed}");
            assert_eq!((model.cursors.done(), model.cursors.checkpoint()), (ENTRIES, None), "seed {seed}");
        }
    }

    /// Partition `n` has an unacknowledged entry after position `start + n`.
    fn staggered(start: u64, partitions: u32) -> Cursors {
        let mut cursors = Cursors::restore(start, None);
        for (partition, at) in (0..partitions).zip(start..) {
            cursors.assign(at..at + 1, BTreeMap::from([(partition, vec![(at + 1, ())])]), 0);
            cursors.fail(partition, 0, 1, 0, 0);
        }
        cursors
    }

    #[test]
    fn a_checkpoint_of_many_cursors_fits_a_note_and_skips_nothing() {
        let checkpoint = staggered(1 << 63, 200).checkpoint().unwrap();
        assert!(checkpoint.encoded_len() <= MAX_NOTE_VALUE_BYTES);
        assert_eq!(checkpoint.position, (1 << 63) + MAX_SAVED as u64);
    }

    #[test]
    fn a_position_that_was_saved_without_the_checkpoint_wins() {
        let checkpoint = staggered(10, 4).checkpoint();
        for (saved, front) in [(5, 5), (12, 14), (20, 20)] {
            let cursors = Cursors::restore(saved, checkpoint.as_ref());
            assert_eq!((cursors.done(), cursors.front()), (saved, front));
        }
    }

    #[test]
    fn a_new_partition_count_goes_back_to_the_lowest_cursor() {
        let mut cursors = staggered(10, 4);
        cursors.repartition(8);
        assert!(cursors.assign(14..15, BTreeMap::from([(7, vec![(15, ())])]), 0).is_empty());
        assert_eq!(cursors.front(), 10);
    }
}
