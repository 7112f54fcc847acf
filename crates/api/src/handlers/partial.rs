//! Partial results: a read that spans shards can skip those that do not respond (docs/sdks/api.md).
//!
//! Only handlers from [`Handlers::allowing_partial`] skip a shard, and their response must carry [`Handlers::is_partial`].

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use stentor_flow::limits;
use stentor_proto::{
    ids::{AppId, ShardId},
    reason::Reason,
    v1::Refusal,
};
use tokio::time::{Instant, sleep, timeout_at};

use super::Handlers;

const TIMEOUT: Duration = Duration::from_millis(limits::PARTIAL_AFTER_MS);
/// For the further shards of a call that has skipped one, so that the timeouts of many lost shards do not add up.
const FURTHER_TIMEOUT: Duration = Duration::from_secs(1);
/// For a shard that has timed out within [`OUTAGE_TTL`].
const OUTAGE_TIMEOUT: Duration = Duration::from_millis(250);
const OUTAGE_TTL: Duration = Duration::from_secs(30);
/// During an outage one read in this time gets [`FURTHER_TIMEOUT`], so that a distant shard can end it.
const PROBE_INTERVAL: Duration = Duration::from_secs(5);
/// An earlier `UNAVAILABLE` is retried: a new leader refuses some reads while it loads their data.
const RETRY_WITHIN: Duration = Duration::from_millis(limits::LOST_SHARD_MS);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// The shards whose reads have timed out at this node.
#[derive(Default)]
pub(crate) struct Outages(Mutex<BTreeMap<ShardId, Outage>>);

struct Outage {
    since: Instant,
    probed: Instant,
}

impl Outages {
    /// The timeout of the next read of a shard, if that has an outage.
    fn next_timeout(&self, shard: ShardId) -> Option<Duration> {
        let mut outages = self.0.lock();
        let outage = outages.get_mut(&shard).filter(|outage| outage.since.elapsed() < OUTAGE_TTL)?;
        if outage.probed.elapsed() < PROBE_INTERVAL {
            return Some(OUTAGE_TIMEOUT);
        }
        outage.probed = Instant::now();
        Some(FURTHER_TIMEOUT)
    }
}

/// Whether each shard that one call has asked was available.
#[derive(Default)]
pub(crate) struct Availability(Mutex<BTreeMap<ShardId, bool>>);

impl Availability {
    fn of(&self, shard: ShardId) -> Option<bool> {
        self.0.lock().get(&shard).copied()
    }

    fn is_partial(&self) -> bool {
        self.0.lock().values().any(|is_available| !is_available)
    }

    async fn read<T, F: Future<Output = Result<T, Refusal>>>(
        &self,
        outages: &Outages,
        shard: ShardId,
        read: impl Fn() -> F,
    ) -> Result<Option<T>, Refusal> {
        let known = self.of(shard);
        if known == Some(false) {
            return Ok(None);
        }
        let outage_timeout = outages.next_timeout(shard);
        let timeout = match (known, outage_timeout) {
            (None, Some(timeout)) => timeout,
            (None, None) if self.is_partial() => FURTHER_TIMEOUT,
            _ => TIMEOUT,
        };
        let started = Instant::now();
        loop {
            let attempt = Box::pin(read());
            match timeout_at(started + timeout, attempt).await {
                Ok(Err(refusal)) if refusal.reason == Reason::Unavailable.code() => {}
                Ok(result) => {
                    outages.0.lock().remove(&shard);
                    self.0.lock().entry(shard).or_insert(true);
                    return result.map(Some);
                }
                Err(_) => break,
            }
            if started.elapsed() + RETRY_DELAY >= timeout.min(RETRY_WITHIN) {
                break;
            }
            sleep(RETRY_DELAY).await;
        }
        // The short timeout must not prolong the outage, or a distant shard would never be used again.
        if outage_timeout.is_none() {
            outages.0.lock().insert(shard, Outage { since: Instant::now(), probed: Instant::now() });
        }
        self.0.lock().insert(shard, false);
        Ok(None)
    }
}

impl Handlers {
    /// The handlers for one call, which skips unavailable shards if that is allowed here or by an enclosing call.
    #[must_use]
    pub fn allowing_partial(&self, is_allowed: bool) -> Self {
        let mut handlers = self.clone();
        if is_allowed {
            handlers.availability.get_or_insert_with(Arc::default);
        }
        handlers
    }

    /// Whether this call has skipped a shard.
    pub fn is_partial(&self) -> bool {
        self.availability.as_ref().is_some_and(|shards| shards.is_partial())
    }

    /// Whether this call has skipped the shard of a conversation or a user.
    pub(super) fn has_skipped(&self, app: &AppId, id: &str) -> bool {
        let Some(shards) = &self.availability else { return false };
        self.shard_of(app, id).is_ok_and(|shard| shards.of(shard) == Some(false))
    }

    /// The concurrency of reads. A call that may skip shards uses more, so that their timeouts overlap.
    pub fn concurrency(&self, usual: usize) -> usize {
        if self.availability.is_some() { 4 * usual } else { usual }
    }

    /// Runs a read of one shard, possibly more than once. `None`: the shard is unavailable, and this call may skip it.
    pub async fn if_available<T, F: Future<Output = Result<T, Refusal>>>(
        &self,
        shard: ShardId,
        read: impl Fn() -> F,
    ) -> Result<Option<T>, Refusal> {
        if let Some(shards) = &self.availability {
            return shards.read(&self.cluster.services().outages, shard, read).await;
        }
        let attempt = Box::pin(read());
        attempt.await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER: u64 = 60_000;

    /// Reads a shard that responds after `delay_ms`. Returns whether it was used, and the milliseconds of waiting.
    async fn read(call: &Availability, outages: &Outages, shard: u32, delay_ms: u64) -> (bool, u128) {
        let started = Instant::now();
        let respond = move || async move {
            sleep(Duration::from_millis(delay_ms)).await;
            Ok::<(), Refusal>(())
        };
        let found = call.read(outages, ShardId(shard), respond).await.unwrap();
        (found.is_some(), started.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_waits_for_an_election_and_only_once_for_an_outage() {
        let (call, outages) = (Availability::default(), Outages::default());
        assert_eq!(read(&call, &outages, 1, 3_000).await, (true, 3_000));
        assert!(!call.is_partial());
        assert_eq!(read(&call, &outages, 2, NEVER).await, (false, 4_000));
        assert_eq!(read(&call, &outages, 2, NEVER).await, (false, 0));
        assert_eq!(read(&call, &outages, 3, NEVER).await, (false, 1_000));
        assert_eq!(read(&call, &outages, 1, 3_000).await, (true, 3_000));
        assert!(call.is_partial());
    }

    #[tokio::test(start_paused = true)]
    async fn an_outage_ends_with_a_response_or_expires() {
        let outages = Outages::default();
        for (delay_ms, expected) in [(NEVER, (false, 4_000)), (10, (true, 10)), (NEVER, (false, 4_000))] {
            assert_eq!(read(&Availability::default(), &outages, 1, delay_ms).await, expected);
        }
        for _ in 0..20 {
            assert_eq!(read(&Availability::default(), &outages, 1, 600).await, (false, 250));
        }
        assert_eq!(read(&Availability::default(), &outages, 1, 600).await, (true, 600));
        assert_eq!(read(&Availability::default(), &outages, 1, NEVER).await, (false, 4_000));
        sleep(OUTAGE_TTL - FURTHER_TIMEOUT).await;
        assert_eq!(read(&Availability::default(), &outages, 1, 2_000).await, (false, 1_000));
        assert_eq!(read(&Availability::default(), &outages, 1, 2_000).await, (true, 2_000));
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_lasting_unavailable_skips_a_shard() {
        for (reason, for_ms, expected) in [
            (Reason::Unavailable, 1_000, Ok(Some(()))),
            (Reason::Unavailable, NEVER, Ok(None)),
            (Reason::Overloaded, NEVER, Err(Reason::Overloaded.refusal())),
            (Reason::WrongShard, NEVER, Err(Reason::WrongShard.refusal())),
        ] {
            let until = Instant::now() + Duration::from_millis(for_ms);
            let respond = || std::future::ready(if Instant::now() < until { Err(reason.refusal()) } else { Ok(()) });
            assert_eq!(Availability::default().read(&Outages::default(), ShardId(1), respond).await, expected);
        }
    }
}
