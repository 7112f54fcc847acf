//! Decides when a shard's open bundle is proposed: by size, by age, or at once if the shard is idle. Deferred commands
//! wait for any other command, until their deadline.

use std::time::Duration;

use stentor_engine::command;
use stentor_flow::limits;
use stentor_proto::bundle;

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
    /// At this moment, or earlier if the shard becomes idle or another command joins.
    At(Duration),
}

/// The size and age of a shard's open bundle. Moments are monotonic, since any origin that the caller keeps to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Batch {
    count: u32,
    bytes: usize,
    /// Since when it is to be proposed; `None` while all its commands are deferred.
    urgent_since: Option<Duration>,
    /// The earliest deadline of its deferred commands.
    deferred_until: Option<Duration>,
}

impl Batch {
    /// Whether a command of this encoded length may join.
    pub fn admit(&self, close_bytes: usize, command_bytes: usize) -> Admit {
        if command_bytes > command::MAX_COMMAND_BYTES {
            return Admit::TooLarge;
        }
        let full = self.count >= bundle::MAX_COMMANDS || self.bytes + 4 + command_bytes > close_bytes;
        if self.count > 0 && full { Admit::CloseFirst } else { Admit::Join }
    }

    /// A command has joined.
    pub fn joined(&mut self, now: Duration, command_bytes: usize) {
        self.add(command_bytes);
        self.flush(now);
    }

    /// A command has joined that may wait for `defer_ms`.
    pub fn joined_deferred(&mut self, now: Duration, command_bytes: usize, defer_ms: u64) {
        self.add(command_bytes);
        let latest_ms = now.as_millis() as u64 + defer_ms.min(limits::DEFER_MS);
        let until = Duration::from_millis(latest_ms - latest_ms % limits::DEFER_TICK_MS);
        self.deferred_until = Some(self.deferred_until.map_or(until, |earlier| earlier.min(until)));
        if self.bytes >= limits::DEFERRED_BYTES {
            self.flush(now);
        }
    }

    fn add(&mut self, command_bytes: usize) {
        self.count += 1;
        self.bytes = self.bytes.max(bundle::PREFIX_BYTES) + 4 + command_bytes;
    }

    /// Whether it has commands, and all of them wait.
    pub fn is_deferred(&self) -> bool {
        self.count > 0 && self.urgent_since.is_none()
    }

    /// Ends the wait of its deferred commands.
    pub fn flush(&mut self, now: Duration) {
        if self.count > 0 {
            self.urgent_since.get_or_insert(now);
        }
    }

    /// What to do with it now. `idle`: the shard has no proposed bundle that is not yet applied. `in_flight`: the number of
    /// such bundles in all shards of the broker.
    pub fn close(&self, close_bytes: usize, now: Duration, idle: bool, in_flight: u32) -> Close {
        let full = self.bytes >= close_bytes || self.count >= bundle::MAX_COMMANDS;
        let urgent_at = self.urgent_since.map(|since| if idle { now } else { since.saturating_add(linger(in_flight)) });
        match urgent_at.or(self.deferred_until) {
            None => Close::Empty,
            Some(deadline) if full || now >= deadline => Close::Now,
            Some(deadline) => Close::At(deadline),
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
    fn deferred_commands_wait_for_the_tick_before_their_earliest_deadline() {
        let (mut batch, ms) = (Batch::default(), Duration::from_millis);
        batch.flush(ms(1));
        batch.joined_deferred(ms(73), 10, u64::from(u32::MAX));
        batch.joined_deferred(ms(200), 10, 500);
        assert_eq!(batch.close(CLOSE_BYTES, ms(200), true, 0), Close::At(ms(550)));
        batch.joined_deferred(ms(210), 10, 100);
        assert_eq!(batch.close(CLOSE_BYTES, ms(210), true, 0), Close::At(ms(300)));
        assert_eq!(batch.close(CLOSE_BYTES, ms(300), false, 1), Close::Now);
    }

    #[test]
    fn a_command_a_read_or_their_size_ends_the_wait_of_deferred_commands() {
        let causes: [fn(&mut Batch); 3] =
            [|it| it.joined(NOW, 10), |it| it.flush(NOW), |it| it.joined_deferred(NOW, limits::DEFERRED_BYTES, 500)];
        for cause in causes {
            let mut batch = Batch::default();
            batch.joined_deferred(Duration::ZERO, 10, 500);
            cause(&mut batch);
            batch.joined_deferred(NOW, 10, 500);
            assert_eq!(batch.close(limits::BUNDLE_CLOSE_BYTES, NOW, true, 0), Close::Now);
            assert_eq!(batch.close(limits::BUNDLE_CLOSE_BYTES, NOW, false, 1), Close::At(NOW + limits::LINGER));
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
        assert_eq!(batch.admit(CLOSE_BYTES, command::MAX_COMMAND_BYTES), Admit::Join);
        assert_eq!(batch.admit(CLOSE_BYTES, command::MAX_COMMAND_BYTES + 1), Admit::TooLarge);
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
