//! Limits a client's retries while the server is overloaded (docs/sdks/api.md, "Retry budget"). The budget only delays: a
//! retry that it denies asks again later. The SDKs for TypeScript, Go and Python have the same rules.

use stentor_proto::{backoff::Draws, reason::Reason, v1::Refusal};

/// The credit that a retry takes. Each millisecond adds 1, so that a client without new calls still probes the server.
const RETRY_COST: u64 = 1_000;
const FIRST_ATTEMPT_CREDIT: u64 = RETRY_COST / 10;
const MAX_CREDIT: u64 = 10 * RETRY_COST;
/// Any other result ends the overload, if it comes this long after the last sign of it.
const RECOVERY_MS: u64 = 1_000;
/// An attempt that fails after this long counts as a timeout. An election is shorter.
const TIMEOUT_MS: u64 = 5_000;
/// A retry time depends on two clocks, and an admin can raise a rate meanwhile.
const MAX_RETRY_AFTER_MS: u64 = 10_000;

/// A token bucket for retries. All times are in ms of one monotonic clock.
#[derive(Debug, Clone, Default)]
pub struct RetryBudget {
    /// The credit that is missing from a full bucket.
    spent: u64,
    refilled_ms: u64,
    /// The last sign of an overload that has not ended.
    overloaded_ms: Option<u64>,
}

impl RetryBudget {
    /// Adds the credit of a new call or message.
    pub fn first_attempt(&mut self) {
        self.spent = self.spent.saturating_sub(FIRST_ATTEMPT_CREDIT);
    }

    /// Records the result of an attempt that took `elapsed_ms`.
    pub fn record(&mut self, now: u64, refusal: Option<&Refusal>, elapsed_ms: u64) {
        if refusal.is_some_and(|it| it.reason == Reason::Overloaded.code() || it.retryable && elapsed_ms >= TIMEOUT_MS)
        {
            self.overloaded_ms = Some(now);
        } else {
            self.overloaded_ms.take_if(|at| now >= *at + RECOVERY_MS);
        }
    }

    /// Admits a retry that is due, or returns the delay before it may ask again.
    pub fn delay_ms(&mut self, now: u64, draws: &mut Draws) -> Option<u64> {
        self.overloaded_ms?;
        self.spent = self.spent.saturating_sub(now.saturating_sub(self.refilled_ms));
        self.refilled_ms = self.refilled_ms.max(now);
        if self.spent + RETRY_COST > MAX_CREDIT {
            return Some(250 + draws.below(500));
        }
        self.spent += RETRY_COST;
        None
    }
}

/// How long a refusal asks the client to wait, when the server's clock shows `server_ms`.
pub fn retry_after_ms(refusal: &Refusal, server_ms: u64) -> u64 {
    refusal.until_ms.saturating_sub(server_ms).min(MAX_RETRY_AFTER_MS)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The retries that are admitted in 10 s, in which each of 10,000 calls fails.
    fn admitted(budget: &mut RetryBudget, reason: Reason, elapsed_ms: u64) -> usize {
        let is_admitted = |&now: &u64| {
            budget.first_attempt();
            budget.record(now, Some(&reason.refusal()), elapsed_ms);
            budget.delay_ms(now, &mut Draws::new(now)).is_none()
        };
        (0..10_000).filter(is_admitted).count()
    }

    #[test]
    fn only_overload_and_timeouts_limit_retries() {
        for (reason, elapsed_ms, expected) in [
            (Reason::Overloaded, 0, 1_019),
            (Reason::OutcomeUnknown, 10_000, 1_019),
            (Reason::OutcomeUnknown, 3_000, 10_000),
            (Reason::Unavailable, 0, 10_000),
            (Reason::Draining, 0, 10_000),
        ] {
            assert_eq!(admitted(&mut RetryBudget::default(), reason, elapsed_ms), expected, "{reason:?}");
        }
    }

    #[test]
    fn a_success_ends_the_overload_only_after_a_second_without_a_sign_of_it() {
        let mut budget = RetryBudget::default();
        admitted(&mut budget, Reason::Overloaded, 0);
        for (now, is_free) in [(10_500, false), (11_000, true)] {
            budget.record(now, None, 0);
            assert_eq!((0..100).all(|_| budget.delay_ms(now, &mut Draws::new(1)).is_none()), is_free);
        }
    }
}
