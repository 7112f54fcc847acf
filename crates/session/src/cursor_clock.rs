//! The clock by which all sessions of a gateway propose their cursor moves. Moves that are due together share the writes to the
//! brokers. No move waits longer than [`limits::CURSOR_COALESCE_MS`].

use stentor_flow::limits::{self, CURSOR_COALESCE_MS};

/// The open round. Times are in ms of a monotonic clock.
#[derive(Debug, Default)]
pub struct CursorClock {
    due_ms: u64,
    sessions: usize,
}

impl CursorClock {
    /// Adds a session to the open round, and returns when its moves are due.
    pub fn join(&mut self, now_ms: u64) -> u64 {
        let latest_ms = now_ms + CURSOR_COALESCE_MS;
        if now_ms >= self.due_ms {
            // Rounds keep their rhythm under load, so that receipts that had to wait for a second coincide with later ones.
            let next_ms = self.due_ms + CURSOR_COALESCE_MS;
            *self = Self { due_ms: if now_ms < next_ms { next_ms } else { latest_ms }, sessions: 0 };
        } else if self.sessions >= limits::CURSOR_ROUND_SESSIONS {
            *self = Self { due_ms: latest_ms, sessions: 0 };
        }
        self.sessions += 1;
        self.due_ms
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// The number of sessions in each round, when `per_s` sessions a second join for 10 s.
    fn rounds(per_s: u64) -> BTreeMap<u64, usize> {
        let (mut clock, mut rounds) = (CursorClock::default(), BTreeMap::new());
        for now_ms in (0..10 * per_s).map(|n| 7_003 + n * 1_000 / per_s) {
            let due_ms = clock.join(now_ms);
            assert!((now_ms + 1..=now_ms + CURSOR_COALESCE_MS).contains(&due_ms));
            *rounds.entry(due_ms).or_default() += 1;
        }
        rounds
    }

    #[test]
    fn a_steady_load_has_five_rounds_a_second() {
        for per_s in [20, 100, 1_000] {
            assert!(rounds(per_s).into_keys().eq((1..=50).map(|n| 7_003 + n * CURSOR_COALESCE_MS)));
        }
    }

    #[test]
    fn a_heavy_load_has_more_rounds_instead_of_larger_bursts() {
        assert_eq!(rounds(50_000).into_values().max(), Some(limits::CURSOR_ROUND_SESSIONS));
    }

    #[test]
    fn a_move_after_a_pause_has_the_whole_time_to_be_coalesced() {
        assert!(rounds(1).into_keys().eq((0..10).map(|n| 7_003 + n * 1_000 + CURSOR_COALESCE_MS)));
    }
}
