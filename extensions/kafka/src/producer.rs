//! The producer that the shards of one sink share. It finds each partition's leader, and has one batch in flight per partition.
//! It resends only what Kafka has rejected. After any other failure the caller retries, with entries that it has read again.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesUnordered};
use kafka_protocol::{ResponseError, messages::MetadataResponse};
use parking_lot::Mutex;
use stentor_proto::v1::KafkaSink;
use stentor_transport::outbound::Outbound;
use tokio::{
    sync::Mutex as AsyncMutex,
    time::{Instant, sleep},
};

use crate::{
    Metrics,
    connection::Dialer,
    pool::{LastFailure, Pool},
    records::{self, Item},
};

/// Metadata is refreshed at this age, so that new partitions are used.
const METADATA_MAX_AGE: Duration = Duration::from_secs(300);
/// The result of a refresh holds for at least this long.
const METADATA_MIN_AGE: Duration = Duration::from_secs(1);
/// The delay before the next broker is also asked for metadata, and the most brokers that are asked.
const STAGGER: Duration = Duration::from_millis(250);
const MAX_ASKED: usize = 20;
/// Entries that have waited this long are read again, so that deletions and new settings apply to them.
const MAX_WAIT: Duration = Duration::from_secs(20);

pub(super) struct Producer {
    dialer: Dialer,
    metrics: Metrics,
    /// All brokers, by node id.
    pools: Mutex<BTreeMap<i32, Arc<Pool>>>,
    refreshes: AtomicUsize,
    /// Whether the last metadata had fewer partitions than `leaders`.
    was_smaller: AtomicBool,
    /// By partition. It is empty until a refresh has succeeded.
    leaders: Mutex<Vec<Option<Arc<Pool>>>>,
    /// The last refresh; locked while one runs.
    refreshed: AsyncMutex<Option<(Instant, Result<(), String>)>>,
    /// Each is locked while its partition is written.
    partitions: Mutex<BTreeMap<u32, Arc<AsyncMutex<LastFailure>>>>,
}

/// Entries for one partition.
pub(super) struct Write {
    pub(super) partition: u32,
    pub(super) items: Vec<Item>,
    /// How many of them Kafka has acknowledged, also after an error.
    pub(super) acknowledged: usize,
    /// Replaces timestamps that the topic rejects as too old.
    pub(super) now_ms: u64,
}

impl Producer {
    pub(super) fn new(sink: KafkaSink, outbound: Outbound, metrics: Metrics) -> Self {
        let dialer = Dialer::new(sink, outbound);
        Self {
            dialer,
            metrics,
            pools: Mutex::default(),
            refreshes: AtomicUsize::default(),
            was_smaller: AtomicBool::default(),
            leaders: Mutex::default(),
            refreshed: AsyncMutex::default(),
            partitions: Mutex::default(),
        }
    }

    pub(super) fn sink(&self) -> &KafkaSink {
        &self.dialer.sink
    }

    /// At least 1. It waits for Kafka only until the count is first known.
    pub(super) async fn partition_count(&self) -> Result<u32, String> {
        if self.leaders.lock().is_empty() {
            self.refresh().await?;
        }
        Ok(self.leaders.lock().len() as u32)
    }

    /// Can succeed without writing everything, after [`MAX_WAIT`].
    pub(super) async fn write(&self, write: &mut Write) -> Result<(), String> {
        let queued = Instant::now();
        let partition = self.partitions.lock().entry(write.partition).or_default().clone();
        let mut failure = partition.lock().await;
        failure.check(queued)?;
        let result = self.write_batches(write, failure.0.is_some(), queued + MAX_WAIT).await;
        if result.is_err() || write.acknowledged > 0 {
            failure.0 = result.clone().err().map(|error| (Instant::now(), error));
        }
        result
    }

    async fn write_batches(&self, write: &mut Write, is_retry: bool, expires: Instant) -> Result<(), String> {
        use ResponseError::{InvalidRecord, InvalidTimestamp, MessageTooLarge, RecordListTooLarge};
        if is_retry {
            self.refresh().await?;
        } else if self.is_stale() {
            // The known leader may still work.
            let _ = self.refresh().await;
        }
        let leader = self.leaders.lock().get(write.partition as usize).cloned().flatten().ok_or("it has no leader")?;
        // Halved while Kafka rejects a batch. At 0, the next record loses its content.
        let mut max_records = usize::MAX;
        let (mut is_restamped, mut was_rejected) = (false, false);
        while write.acknowledged < write.items.len() {
            let items = &write.items[write.acknowledged..];
            let mut records = records::fitting(self.sink(), &items[..max_records.min(items.len())])?;
            let is_truncated = records.is_empty();
            if is_truncated {
                records.push(records::truncated(&items[0].1)?);
            }
            if is_restamped {
                records.iter_mut().for_each(|record| record.timestamp = write.now_ms as i64);
            }
            let (count, batch) = (records.len(), records::encode(&records, self.sink().compression())?);
            drop(records);
            // The search for an acceptable batch must end, or it would start over forever.
            let sent =
                leader.produce(&self.dialer, write.partition, batch, is_retry, (!was_rejected).then_some(expires));
            let Some(response) = Box::pin(sent).await? else { break };
            self.metrics.throttled.inc_by(u64::from(response.throttle_time_ms > 0));
            let result = response.responses.first().and_then(|topic| topic.partition_responses.first());
            let result = result.filter(|it| it.index == write.partition as i32).ok_or("the response omits it")?;
            was_rejected = result.error_code != 0;
            match ResponseError::try_from_code(result.error_code) {
                None => {
                    write.acknowledged += count;
                    is_restamped = false;
                    self.metrics.records.inc_by(count as u64);
                    if is_truncated {
                        self.metrics.truncated.inc();
                        max_records = usize::MAX;
                    }
                }
                Some(MessageTooLarge | RecordListTooLarge | InvalidRecord) if !is_truncated => max_records = count / 2,
                Some(InvalidTimestamp) if !is_restamped => is_restamped = true,
                Some(error) => return Err(error.to_string()),
            }
        }
        Ok(())
    }

    /// False while a refresh runs, so that only one healthy partition waits for it.
    fn is_stale(&self) -> bool {
        self.refreshed.try_lock().is_ok_and(|last| last.as_ref().is_none_or(|(at, _)| at.elapsed() > METADATA_MAX_AGE))
    }

    async fn refresh(&self) -> Result<(), String> {
        let mut last = self.refreshed.lock().await;
        if let Some((_, result)) = last.as_ref().filter(|(at, _)| at.elapsed() < METADATA_MIN_AGE) {
            return result.clone();
        }
        let result = self.metadata().await.and_then(|metadata| self.set_leaders(&metadata));
        *last = Some((Instant::now(), result.clone()));
        result
    }

    /// The bootstrap addresses and the other known brokers. Each call begins with the next one, since a broker can have stale metadata.
    fn addresses(&self) -> Vec<String> {
        let known: Vec<_> = self.pools.lock().values().map(|pool| pool.address.clone()).collect();
        let bootstrap = &self.sink().brokers;
        let others = known.into_iter().filter(|it| !bootstrap.contains(it));
        let mut all: Vec<_> = bootstrap.iter().cloned().chain(others).take(MAX_ASKED).collect();
        let first = self.refreshes.fetch_add(1, Ordering::Relaxed) % all.len().max(1);
        all.rotate_left(first);
        all
    }

    /// The first response of any broker.
    async fn metadata(&self) -> Result<MetadataResponse, String> {
        let (mut requests, mut first_error) = (FuturesUnordered::new(), None);
        for (index, address) in (0_u32..).zip(self.addresses()) {
            requests.push(async move {
                sleep(STAGGER * index).await;
                let named = |error: String| format!("{address}: {error}");
                let mut connection = self.dialer.connect(&address).await.map_err(named)?;
                connection.metadata().await.map_err(named)
            });
        }
        while let Some(result) = requests.next().await {
            match result {
                Ok(metadata) => return Ok(metadata),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        Err(first_error.unwrap_or_default())
    }

    fn set_leaders(&self, metadata: &MetadataResponse) -> Result<(), String> {
        let Some(topic) = metadata.topics.first().filter(|topic| !topic.partitions.is_empty()) else {
            let name = &self.sink().topic;
            return Err(
                match metadata.topics.first().and_then(|topic| ResponseError::try_from_code(topic.error_code)) {
                    None | Some(ResponseError::UnknownTopicOrPartition) => format!("the topic {name} does not exist"),
                    Some(error) => format!("the topic {name}: {error}"),
                },
            );
        };
        let (mut pools, mut leaders) = (self.pools.lock(), self.leaders.lock());
        // Only a recreated topic shrinks. A second response must confirm it, since a wrong count reorders conversations.
        if topic.partitions.len() < leaders.len() && !self.was_smaller.swap(true, Ordering::Relaxed) {
            return Err("a broker reports fewer partitions than before".to_owned());
        }
        self.was_smaller.store(false, Ordering::Relaxed);
        let known: BTreeMap<_, _> =
            std::mem::take(&mut *pools).into_values().map(|pool| (pool.address.clone(), pool)).collect();
        for broker in &metadata.brokers {
            let address = format!("{}:{}", broker.host.as_str(), broker.port);
            pools
                .insert(broker.node_id.0, known.get(&address).cloned().unwrap_or_else(|| Arc::new(Pool::new(address))));
        }
        *leaders = vec![None; topic.partitions.len()];
        for partition in &topic.partitions {
            if let Some(leader) = leaders.get_mut(partition.partition_index as usize) {
                *leader = pools.get(&partition.leader_id.0).cloned();
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
    use stentor_transport::outbound::OutboundConfig;

    use super::*;

    #[tokio::test]
    async fn one_stale_broker_cannot_lower_the_partition_count() {
        let outbound = Outbound::new(&OutboundConfig::default(), true);
        let producer = Producer::new(KafkaSink::default(), outbound, Metrics::default());
        for (reported, expected) in [(4, 4), (8, 8), (4, 8), (8, 8), (4, 8), (4, 4)] {
            let topic =
                MetadataResponseTopic::default().with_partitions(vec![MetadataResponsePartition::default(); reported]);
            let _ = producer.set_leaders(&MetadataResponse::default().with_topics(vec![topic]));
            assert_eq!(producer.partition_count().await, Ok(expected));
        }
    }
}
