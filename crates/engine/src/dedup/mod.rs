//! Exactly-once sends. A retry is recognised by `send_no`, the device's counter, or by `client_id`, the caller's
//! idempotency key. A retry that is too old to be recognised is refused, never given a second `seq`.
//!
//! A sender whose answer is lost cannot know whether its send was committed, so it must retry, perhaps through another
//! gateway and to a new leader. A cache of recent ids in either of them would miss exactly that retry, and a check
//! before proposing would miss a first attempt that is still in flight. The check is therefore part of `apply`: it
//! reads replicated rows, and writes them in the same entry as the event. A request hash beside each result tells a
//! retry from a different request under the same key, which is refused.
//!
//! The hard part is forgetting, since an expired key looks like a new one. A device avoids that by counting:
//! `SendStateRow` has the `last` number, `send_no::judge` accepts only the next one, and results are dropped only up to
//! the `done_no` that the device has confirmed. This also keeps its sends in order. Client ids cannot be counted, so
//! they are evicted by age, count and size. Each eviction raises the scope's `forgotten_upto_ms` to the key's
//! `first_try_ms`, and `client_id::admit` refuses an unknown key whose first try is not later with
//! `DEDUP_WINDOW_PASSED`. Only a caller that omits `first_try_ms` can get a second `seq`, by a retry after the
//! eviction.

pub mod client_id;
pub mod expiry;
pub(crate) mod request;
pub mod screened;
pub mod send_no;
