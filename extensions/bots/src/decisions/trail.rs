//! The position that the feed's consumer of bots may save. A worker hears of a new bot some seconds after others have begun to
//! write to it. So the saved position trails behind, and the consumer reads the entries after it again when a bot appears.
//!
//! A worker whose settings are older than that delay misses messages for a new bot. Events from before the bot's
//! creation are left out, since an earlier bot with the same user id may have handled them.

use std::collections::VecDeque;

/// How long handled entries stay unsaved: twice the time within which all nodes hear of new settings.
const DELAY_MS: u64 = 10_000;
/// Positions within this time share one entry.
const STEP_MS: u64 = 500;

/// The positions that were handled lately.
#[derive(Debug)]
pub struct Trail {
    settled: u64,
    /// When each position settles, ascending.
    recent: VecDeque<(u64, u64)>,
}

impl Trail {
    /// Starts at a saved position.
    pub fn new(settled: u64) -> Self {
        Self { settled, recent: VecDeque::new() }
    }

    /// The entries up to `position` are handled.
    pub fn handled(&mut self, now_ms: u64, position: u64) {
        let due_ms = (now_ms + DELAY_MS).next_multiple_of(STEP_MS);
        match self.recent.back_mut() {
            Some(last) if last.0 == due_ms => last.1 = position,
            _ => self.recent.push_back((due_ms, position)),
        }
    }

    /// Whether a handled position has not settled yet.
    pub fn is_behind(&self) -> bool {
        !self.recent.is_empty()
    }

    /// The position that may be saved now.
    pub fn advance(&mut self, now_ms: u64) -> u64 {
        while let Some(&(_, position)) = self.recent.front().filter(|(due_ms, _)| *due_ms <= now_ms) {
            self.settled = position;
            self.recent.pop_front();
        }
        self.settled
    }

    /// Forgets what has not settled, and returns the position from which to read again.
    pub fn rewind(&mut self) -> u64 {
        self.recent.clear();
        self.settled
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_position_settles_after_the_delay_and_a_rewind_returns_to_it() {
        let mut trail = Trail::new(3);
        for (now_ms, position) in [(100, 4), (200, 5), (5_000, 9)] {
            trail.handled(now_ms, position);
        }
        assert_eq!([DELAY_MS + 199, DELAY_MS + STEP_MS].map(|now_ms| trail.advance(now_ms)), [3, 5]);
        assert!(trail.is_behind());
        assert_eq!((trail.rewind(), trail.is_behind(), trail.advance(u64::MAX)), (5, false, 5));
    }
}
