//! Decides when a gateway ends a session: on token expiry, on drain, or when either side closes it.

use stentor_flow::limits;
use stentor_proto::reason::Reason;

/// A session's end, from whatever side it comes. Times are in ms since any origin, but those of the wall clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lifetime {
    /// In seconds since the Unix epoch.
    token_ends_s: u64,
    /// The wall clock is looked at then: it may be set.
    check_token_ms: u64,
    /// The gateway drains and waits no longer for the device to leave.
    drained_ms: Option<u64>,
    /// Nothing is taken from the device any more; what waits for it is written until then.
    written_ms: Option<u64>,
}

impl Lifetime {
    /// For a token that ends then, in seconds since the Unix epoch.
    pub fn new(token_ends_s: u64) -> Self {
        Self { token_ends_s, check_token_ms: 0, drained_ms: None, written_ms: None }
    }

    /// When the token ends, in seconds since the Unix epoch.
    pub fn token_ends_s(&self) -> u64 {
        self.token_ends_s
    }

    /// The session's token now ends then, which can be earlier than before.
    pub fn renew(&mut self, token_ends_s: u64) {
        if std::mem::replace(&mut self.token_ends_s, token_ends_s) != token_ends_s {
            self.check_token_ms = 0;
        }
    }

    /// When to call [`Self::time`] again.
    pub fn due_ms(&self) -> u64 {
        [self.drained_ms, self.written_ms].into_iter().flatten().fold(self.check_token_ms, u64::min)
    }

    /// Time has passed: why the session has to end now, if it does. Each reason is told once.
    pub fn time(&mut self, now_ms: u64, wall_ms: u64) -> Option<Reason> {
        if self.drained_ms.take_if(|at| *at <= now_ms).is_some() {
            return Some(Reason::Draining);
        }
        if self.check_token_ms > now_ms {
            return None;
        }
        match self.token_ends_s.saturating_mul(1_000).saturating_sub(wall_ms) {
            0 => {
                self.check_token_ms = now_ms + limits::TOKEN_CHECK_MS;
                Some(Reason::TokenExpired)
            }
            left_ms => {
                self.check_token_ms = now_ms + left_ms.min(limits::TOKEN_CHECK_MS);
                None
            }
        }
    }

    /// The device was asked to go elsewhere, and has until then.
    pub fn drain(&mut self, until_ms: u64) {
        self.drained_ms = Some(until_ms);
    }

    /// The session ends. The device may read why.
    pub fn end(&mut self, now_ms: u64) {
        self.written_ms.get_or_insert(now_ms + limits::LAST_WORDS_MS);
    }

    /// Whether it has ended but for what is still written.
    pub fn is_ending(&self) -> bool {
        self.written_ms.is_some()
    }

    /// Whether nothing is left to do. `writes`: something is not written yet.
    pub fn is_over(&self, now_ms: u64, writes: bool) -> bool {
        self.written_ms.is_some_and(|until_ms| !writes || until_ms <= now_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_ends_with_its_token_whatever_becomes_of_the_clock() {
        let mut lifetime = Lifetime::new(100);
        assert_eq!(lifetime.time(5, 99_000), None);
        assert_eq!(lifetime.due_ms(), 1_005);
        assert_eq!(lifetime.time(1_005, 90_000), None, "the clock was set back");
        assert_eq!(lifetime.due_ms(), 11_005);
        assert_eq!(lifetime.time(11_005, 100_000), Some(Reason::TokenExpired));
        assert_eq!(lifetime.time(11_006, 100_001), None, "told once");
        let mut long = Lifetime::new(u64::MAX);
        assert_eq!((long.time(0, 0), long.due_ms()), (None, limits::TOKEN_CHECK_MS));
    }

    #[test]
    fn a_draining_gateway_waits_as_long_as_it_said() {
        let mut lifetime = Lifetime::new(u64::MAX);
        lifetime.time(0, 0);
        lifetime.drain(500);
        assert_eq!((lifetime.due_ms(), lifetime.time(499, 0)), (500, None));
        assert_eq!((lifetime.time(500, 0), lifetime.time(501, 0)), (Some(Reason::Draining), None));
    }

    #[test]
    fn the_last_words_are_written_for_a_moment_and_no_longer() {
        let mut lifetime = Lifetime::new(u64::MAX);
        assert!(!lifetime.is_ending() && !lifetime.is_over(0, false));
        lifetime.end(10);
        lifetime.end(900);
        assert!(lifetime.is_ending() && !lifetime.is_over(10, true) && lifetime.is_over(10, false));
        assert!(lifetime.is_over(10 + limits::LAST_WORDS_MS, true));
    }
}
