//! Waits for the brokers' deferred checkpoint writes after a load, so that they count towards its cost and do not
//! disturb the next measurement.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tokio::time::sleep;

use super::PeerError;
use crate::{
    BenchError, Outcome, Target, Timing,
    measure::{Cost, Snapshot, metric},
};

/// Log of a broker that no durable checkpoint covers, in bytes.
const UNDURABLE: &str = "stentor_store_undurable_log_bytes";
/// Less than that in each shard is not worth a checkpoint before its time, and not worth waiting for.
const LEFT_BYTES: f64 = (256 << 10) as f64;
/// A cluster that uses less than this part of a core has nothing left to merge.
const REST: f64 = 0.1;
const LOOK_EVERY: Duration = Duration::from_millis(300);
/// Users hear of a million new conversations for minutes.
const WITHIN: Duration = Duration::from_secs(600);
/// The threads that write state, by kind. All others would count what an idle cluster needs.
const WRITERS: [&str; 4] = ["checkpoint", "flush", "rocksdb_low", "rocksdb_high"];

/// Waits until the brokers have written what they had put off, and returns what that took. So many shards may have kept a
/// little; with none, everything is on disk.
pub(super) async fn settle(target: &Target, shards: u32) -> Result<Cost, PeerError> {
    let (began, first) = (Instant::now(), Snapshot::take(target).await);
    let mut last = first.clone();
    loop {
        sleep(LOOK_EVERY).await;
        let now = Snapshot::take(target).await;
        let cost = now.since(&last);
        let used: u64 = cost.servers.values().map(|spent| spent.cpu_us()).sum();
        if (used as f64) < cost.elapsed.as_micros() as f64 * REST
            && undurable(target).await <= LEFT_BYTES * f64::from(shards)
        {
            return Ok(now.since(&first));
        }
        if began.elapsed() > WITHIN {
            return Err(BenchError::Late("the end of our brokers' checkpoints".into()).into());
        }
        last = now;
    }
}

/// Of the broker that has most; one that does not say may have any amount.
async fn undurable(target: &Target) -> f64 {
    let brokers = target.nodes().iter().filter(|node| node.role == "broker");
    let asked = brokers.map(|node| async { metric(node.http?, UNDURABLE).await });
    join_all(asked).await.into_iter().map(|bytes| bytes.unwrap_or(f64::INFINITY)).fold(0.0, f64::max)
}

/// Adds what was written afterwards to what a message cost: the part of it that belongs to the measured ones, since those of
/// the warm-up left theirs too.
pub(super) fn charge(outcome: &mut Outcome, timing: Timing, cost: &Cost) {
    let writers = cost.threads.iter().filter(|(kind, _)| WRITERS.contains(&kind.as_str()));
    let us: u64 = writers.map(|(_, us)| us).sum();
    let measured = us as f64 * timing.seconds / (timing.warm_up_s + timing.seconds).max(f64::MIN_POSITIVE);
    if let (Some(server), Some(later)) = (outcome.server_cpu_us, outcome.per_unit(measured)) {
        outcome.server_cpu_us = Some(server + later);
        outcome.figures.insert(LATER.into(), later);
    }
}

/// CPU after the last message, in µs for each: the name of the figure.
const LATER: &str = "written_later_cpu_us";

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::Histogram;

    #[test]
    fn a_message_pays_for_what_is_written_later_and_for_nothing_else() {
        let timing = Timing { warm_up_s: 1.0, seconds: 3.0, repeats: 1 };
        let mut outcome = Outcome::counted(3.0, 300, 0, &Histogram::default());
        outcome.server_cpu_us = Some(10.0);
        let threads = [("flush", 1_000), ("checkpoint", 3_000), ("tokio_rt_worker", 50_000)];
        let threads = threads.map(|(kind, us)| (kind.to_owned(), us));
        charge(&mut outcome, timing, &Cost { threads: BTreeMap::from(threads), ..Cost::default() });
        assert_eq!((outcome.server_cpu_us, outcome.figures[LATER]), (Some(20.0), 10.0));
    }
}
