//! Derives a lower bound for seqs from the wall clock, so that a later restore or rescue assigns higher seqs than an
//! earlier one, without knowing of it.

/// The Unix time in seconds at which the floor is 0.
const EPOCH_S: u64 = 1_760_000_000;

/// The floor at a time: 2²⁴ seqs per second. It stays below 2⁵³ until the year 2042.
pub fn at(unix_ms: u64) -> u64 {
    (unix_ms / 1_000).saturating_sub(EPOCH_S).saturating_mul(1 << 24)
}
