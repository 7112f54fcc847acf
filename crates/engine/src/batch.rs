//! Decides when a shard's open bundle is proposed: by size, by age, or at once if the shard is idle.

use std::time::Duration;

use stentor_proto::bundle;

use crate::limits;

/// Whether a command may join the open bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admit {
    /// It may.
    Join,
    /// Close what is open first; then the command begins the next one.
    CloseFirst,
    /// No bundle can ever hold it: refuse it.
    TooLarge,
}

/// Whether the open bundle should be proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Close {
    /// There is nothing in it.
    Empty,
    /// Now.
    Now,
    /// At this moment, or when the shard becomes idle or another command fills it.
    At(Duration),
}

/// The size and age of a shard's open bundle. Moments are monotonic, since any origin that the caller keeps to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Batch {
    count: u32,
    bytes: usize,
    opened: Duration,
}

impl Batch {
    /// Whether a command of this encoded length may join.
    pub fn admit(&self, close_bytes: usize, command_bytes: usize) -> Admit {
        if command_bytes > limits::MAX_COMMAND_BYTES {
            return Admit::TooLarge;
        }
        let full = self.count >= bundle::MAX_COMMANDS || self.bytes + 4 + command_bytes > close_bytes;
        if self.count > 0 && full { Admit::CloseFirst } else { Admit::Join }
    }

    /// A command has joined.
    pub fn joined(&mut self, now: Duration, command_bytes: usize) {
        if self.count == 0 {
            *self = Self { count: 0, bytes: bundle::PREFIX_BYTES, opened: now };
        }
        self.count += 1;
        self.bytes += 4 + command_bytes;
    }

    /// What to do with it now. `idle`: the shard has no proposed bundle that is not yet applied. `in_flight`: the number of
    /// such bundles in all shards of the broker.
    pub fn close(&self, close_bytes: usize, now: Duration, idle: bool, in_flight: u32) -> Close {
        let full = self.bytes >= close_bytes || self.count >= bundle::MAX_COMMANDS;
        let deadline = self.opened.saturating_add(linger(in_flight));
        match self.count {
            0 => Close::Empty,
            _ if idle || full || now >= deadline => Close::Now,
            _ => Close::At(deadline),
        }
    }

    /// It was proposed: the next one is empty.
    pub fn closed(&mut self) {
        *self = Self::default();
    }
}

/// How long a bundle waits for the one before it. On a busy broker it would wait for the CPU anyway, and fewer, larger entries
/// shorten that wait.
fn linger(in_flight: u32) -> Duration {
    limits::LINGER_PER_BUNDLE.saturating_mul(in_flight).clamp(limits::LINGER, limits::LINGER_MOST)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const CLOSE_BYTES: usize = 1_000;
    const NOW: Duration = Duration::from_millis(50);

    #[test]
    fn a_bundle_lingers_unless_the_shard_is_idle_or_it_is_full() {
        let (mut batch, deadline) = (Batch::default(), NOW + limits::LINGER);
        assert_eq!(batch.close(CLOSE_BYTES, NOW, true, 1), Close::Empty);
        batch.joined(NOW, 10);
        assert_eq!(batch.close(CLOSE_BYTES, NOW, true, 1), Close::Now);
        assert_eq!(batch.close(CLOSE_BYTES, NOW, false, 1), Close::At(deadline));
        assert_eq!(batch.close(CLOSE_BYTES, deadline, false, 1), Close::Now);
        batch.joined(NOW, CLOSE_BYTES);
        assert_eq!(batch.close(CLOSE_BYTES, NOW, false, 1), Close::Now);
    }

    #[test]
    fn a_busy_broker_lingers_longer_but_never_in_an_idle_shard() {
        let mut batch = Batch::default();
        batch.joined(NOW, 10);
        for (in_flight, ms) in [(4, 2), (20, 10), (100, 50), (u32::MAX, 50)] {
            assert_eq!(batch.close(CLOSE_BYTES, NOW, false, in_flight), Close::At(NOW + Duration::from_millis(ms)));
            assert_eq!(batch.close(CLOSE_BYTES, NOW, true, in_flight), Close::Now);
        }
    }

    #[test]
    fn a_large_command_travels_alone() {
        let mut batch = Batch::default();
        assert_eq!(batch.admit(CLOSE_BYTES, 5_000), Admit::Join);
        batch.joined(NOW, 5_000);
        assert_eq!(batch.close(CLOSE_BYTES, NOW, false, 1), Close::Now);
        assert_eq!(batch.admit(CLOSE_BYTES, 1), Admit::CloseFirst);
        batch.closed();
        assert_eq!(batch.admit(CLOSE_BYTES, limits::MAX_COMMAND_BYTES), Admit::Join);
        assert_eq!(batch.admit(CLOSE_BYTES, limits::MAX_COMMAND_BYTES + 1), Admit::TooLarge);
    }

    proptest! {
        #[test]
        fn sizes_are_those_of_the_real_bundle(lengths in prop::collection::vec(0usize..400, 1..200)) {
            let (mut batch, mut builder) = (Batch::default(), bundle::Builder::new());
            for length in lengths {
                if batch.admit(CLOSE_BYTES, length) == Admit::CloseFirst {
                    prop_assert!(builder.bytes() <= CLOSE_BYTES);
                    (batch, builder) = (Batch::default(), bundle::Builder::new());
                }
                prop_assert!(builder.fits(length));
                builder.push(&vec![0; length]);
                batch.joined(NOW, length);
                prop_assert_eq!((batch.bytes, batch.count), (builder.bytes(), builder.count()));
            }
        }
    }
}
