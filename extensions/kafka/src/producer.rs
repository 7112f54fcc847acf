//! The connections of one sink. Each partition has one batch in flight, which keeps the order of a conversation's records.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use rskafka::{
    BackoffConfig,
    chrono::DateTime,
    client::{
        Client, ClientBuilder, Credentials, SaslConfig,
        error::{Error, ProtocolError},
        partition::{Compression, PartitionClient, UnknownTopicHandling},
    },
    record::Record,
};
use stentor_engine::webhook::{kafka, type_of};
use stentor_proto::v1::{FeedEntry, KafkaSink, SaslMechanism};
use stentor_transport::outbound::Outbound;
use tokio::{
    sync::Mutex,
    time::{Instant, timeout},
};

use super::Metrics;
use stentor_webhooks::export;

/// For connecting, and for writing one read of the feed to a partition.
const TIMEOUT: Duration = Duration::from_secs(15);
/// A connection is replaced at this age, so that new partitions are used.
const MAX_AGE: Duration = Duration::from_secs(300);
/// A failure to connect is the answer for all shards for this long.
const FAILURE_KEPT: Duration = Duration::from_secs(1);
/// The bytes of a record in a batch besides its key, headers and value, at most.
const RECORD_OVERHEAD: usize = 128;

/// An entry with its position.
pub(super) type Item = (u64, FeedEntry);

struct Connection {
    client: Client,
    partitions: Vec<Mutex<Option<PartitionClient>>>,
}

type Connected = Result<Arc<Connection>, String>;

pub(super) struct Producer {
    pub(super) sink: KafkaSink,
    outbound: Outbound,
    metrics: Metrics,
    /// The last attempt to connect, and until when it holds.
    connection: Mutex<Option<(Connected, Instant)>>,
}

fn key(entry: &FeedEntry) -> Vec<u8> {
    format!("{}/{}", entry.app, entry.conversation).into_bytes()
}

async fn in_time<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(TIMEOUT, work).await.unwrap_or_else(|_| Err(format!("no response within {} s", TIMEOUT.as_secs())))
}

impl Producer {
    pub(super) fn new(sink: KafkaSink, outbound: Outbound, metrics: Metrics) -> Self {
        Self { sink, outbound, metrics, connection: Mutex::default() }
    }

    /// Writes to all partitions at once, and adds the acknowledged positions to `written`, also after an error.
    pub(super) async fn write(&self, items: Vec<Item>, written: &mut BTreeSet<u64>) -> Result<(), String> {
        if items.is_empty() {
            return Ok(());
        }
        let connection = self.connection().await?;
        let mut by_partition: BTreeMap<usize, Vec<Item>> = BTreeMap::new();
        for item in items {
            by_partition.entry(kafka::partition(&key(&item.1), connection.partitions.len())).or_default().push(item);
        }
        let mut writes = Vec::new();
        for (partition, items) in by_partition {
            let connection = &*connection;
            writes.push(async move {
                let mut done = Vec::new();
                let result = in_time(Box::pin(self.write_partition(connection, partition, &items, &mut done))).await;
                (done, result)
            });
        }
        let mut outcome = Ok(());
        for (done, result) in join_all(writes).await {
            written.extend(done);
            outcome = outcome.and(result);
        }
        if outcome.is_err() {
            let is_same =
                |known: &mut (Connected, Instant)| known.0.as_ref().is_ok_and(|it| Arc::ptr_eq(it, &connection));
            self.connection.lock().await.take_if(is_same);
        }
        outcome
    }

    async fn connection(&self) -> Connected {
        let mut known = self.connection.lock().await;
        if let Some((connected, _)) = known.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return connected.clone();
        }
        let connected = in_time(Box::pin(self.connect())).await.map(Arc::new);
        *known = Some((connected.clone(), Instant::now() + if connected.is_ok() { MAX_AGE } else { FAILURE_KEPT }));
        connected
    }

    async fn connect(&self) -> Result<Connection, String> {
        // The caller retries, with entries that it has read again.
        let backoff = BackoffConfig { deadline: Some(Duration::from_secs(1)), ..BackoffConfig::default() };
        let mut builder = ClientBuilder::new(self.sink.brokers.clone()).client_id("stentor").backoff_config(backoff);
        if self.sink.tls {
            builder = builder.tls_config(self.outbound.tls().map_err(|error| error.to_string())?);
        }
        let credentials = Credentials::new(self.sink.username.clone(), self.sink.password.clone());
        let builder = match self.sink.sasl() {
            SaslMechanism::Unspecified => builder,
            SaslMechanism::Plain => builder.sasl_config(SaslConfig::Plain(credentials)),
            SaslMechanism::ScramSha256 => builder.sasl_config(SaslConfig::ScramSha256(credentials)),
            SaslMechanism::ScramSha512 => builder.sasl_config(SaslConfig::ScramSha512(credentials)),
        };
        let client = builder.build().await.map_err(|error| error.to_string())?;
        let topics = client.list_topics().await.map_err(|error| error.to_string())?;
        let count = topics.iter().find(|topic| topic.name == self.sink.topic).map_or(0, |topic| topic.partitions.len());
        if count == 0 {
            return Err(format!("the topic {} does not exist, or this user cannot see it", self.sink.topic));
        }
        Ok(Connection { client, partitions: (0..count).map(|_| Mutex::default()).collect() })
    }

    async fn write_partition(
        &self,
        connection: &Connection,
        partition: usize,
        mut items: &[Item],
        done: &mut Vec<u64>,
    ) -> Result<(), String> {
        let mut slot = connection.partitions[partition].lock().await;
        let client = match slot.take() {
            Some(client) => client,
            None => {
                let (topic, unknown) = (self.sink.topic.clone(), UnknownTopicHandling::Error);
                connection
                    .client
                    .partition_client(topic, partition as i32, unknown)
                    .await
                    .map_err(|it| it.to_string())?
            }
        };
        // Halved while the topic's own limit refuses a batch. At 0, the next record loses its content.
        let mut max_records = items.len();
        while !items.is_empty() {
            let mut records = self.batch(&items[..max_records.min(items.len())])?;
            let is_truncated = records.is_empty();
            if is_truncated {
                records.push(self.record(&items[0].1, true)?);
            }
            let count = records.len();
            match client.produce(records, Compression::NoCompression).await {
                Ok(_) => {
                    done.extend(items[..count].iter().map(|(position, _)| *position));
                    items = &items[count..];
                    max_records = max_records.max(1);
                    self.metrics.records.inc_by(count as u64);
                    self.metrics.truncated.inc_by(u64::from(is_truncated));
                }
                Err(Error::ServerError {
                    protocol_error: ProtocolError::MessageTooLarge | ProtocolError::RecordListTooLarge,
                    ..
                }) if !is_truncated => max_records = count / 2,
                Err(error) => return Err(error.to_string()),
            }
        }
        *slot = Some(client);
        Ok(())
    }

    /// The first records that fit into one batch.
    fn batch(&self, items: &[Item]) -> Result<Vec<Record>, String> {
        let (mut records, mut bytes) = (Vec::new(), 0);
        for (_, entry) in items {
            let record = self.record(entry, false)?;
            bytes += record.approximate_size() + RECORD_OVERHEAD;
            if bytes > kafka::batch_bytes(&self.sink) {
                break;
            }
            records.push(record);
        }
        Ok(records)
    }

    fn record(&self, entry: &FeedEntry, is_truncated: bool) -> Result<Record, String> {
        let value = export::body(entry, self.sink.with_text && !is_truncated).map_err(|refusal| refusal.message)?;
        let headers = [("id", entry.id.as_str()), ("type", type_of(entry).unwrap_or_default())];
        let headers = headers.into_iter().chain(is_truncated.then_some(("truncated", "true")));
        Ok(Record {
            key: Some(key(entry)),
            value: Some(value.into_bytes()),
            headers: headers.map(|(name, value)| (name.to_owned(), value.as_bytes().to_vec())).collect(),
            timestamp: DateTime::from_timestamp_millis(entry.time_ms as i64).unwrap_or_default(),
        })
    }
}
