//! A lock-free latency histogram: an observation is two atomic additions. (The histogram of `prometheus-client` takes a
//! lock for each.)

use std::{
    fmt,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

use prometheus_client::{
    encoding::{EncodeMetric, MetricEncoder, NoLabelSet},
    metrics::{MetricType, TypedMetric},
};

/// Upper ends of the buckets, in µs: from a fsync of the best disks to the patience of callers.
const BOUNDS_US: [u64; 16] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000, 1_000_000, 2_500_000,
    5_000_000, 10_000_000,
];

/// A histogram in seconds; clones count together.
#[derive(Debug, Clone, Default)]
pub struct Latency(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    /// The last one is for what took longer than every bound.
    buckets: [AtomicU64; BOUNDS_US.len() + 1],
    sum_us: AtomicU64,
}

impl Latency {
    /// It took so long once.
    pub fn observe(&self, took: Duration) {
        self.observe_for(took, 1);
    }

    /// It took so long for each of so many that went together.
    pub fn observe_for(&self, took: Duration, count: usize) {
        let (nanos, count) = (u64::try_from(took.as_nanos()).unwrap_or(u64::MAX), count as u64);
        let place = BOUNDS_US.partition_point(|bound| bound * 1_000 < nanos);
        if let Some(bucket) = self.0.buckets.get(place) {
            bucket.fetch_add(count, Relaxed);
        }
        self.0.sum_us.fetch_add(nanos.saturating_mul(count) / 1_000, Relaxed);
    }

    /// How often something was observed.
    pub fn count(&self) -> u64 {
        self.0.buckets.iter().map(|bucket| bucket.load(Relaxed)).sum()
    }
}

impl TypedMetric for Latency {
    const TYPE: MetricType = MetricType::Histogram;
}

impl EncodeMetric for Latency {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> Result<(), fmt::Error> {
        let bounds = BOUNDS_US.iter().map(|&bound| bound as f64 / 1e6).chain([f64::INFINITY]);
        let buckets: Vec<(f64, u64)> = bounds.zip(self.0.buckets.iter().map(|bucket| bucket.load(Relaxed))).collect();
        // Of these very counts: whoever observes meanwhile must not make the sum and the last bucket differ.
        let count = buckets.iter().map(|(_, count)| count).sum();
        encoder.encode_histogram::<NoLabelSet>(self.0.sum_us.load(Relaxed) as f64 / 1e6, count, &buckets, None)
    }

    fn metric_type(&self) -> MetricType {
        Self::TYPE
    }
}

#[cfg(test)]
mod tests {
    use prometheus_client::{encoding::text::encode, registry::Registry};

    use super::*;

    #[test]
    fn a_time_lies_in_the_first_bucket_that_holds_it() {
        let latency = Latency::default();
        latency.observe(Duration::from_micros(250));
        latency.observe(Duration::from_nanos(250_001));
        latency.observe_for(Duration::from_millis(20), 3);
        latency.observe(Duration::from_secs(60));
        let mut registry = Registry::default();
        registry.register("took_seconds", "Time", latency.clone());
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        for line in [
            "took_seconds_bucket{le=\"0.0001\"} 0",
            "took_seconds_bucket{le=\"0.00025\"} 1",
            "took_seconds_bucket{le=\"0.0005\"} 2",
            "took_seconds_bucket{le=\"0.01\"} 2",
            "took_seconds_bucket{le=\"0.025\"} 5",
            "took_seconds_bucket{le=\"10.0\"} 5",
            "took_seconds_bucket{le=\"+Inf\"} 6",
            "took_seconds_count 6",
            "took_seconds_sum 60.0605",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} in {text}");
        }
        assert_eq!(latency.count(), 6);
    }
}
