//! Runs the sink in one shard: reads where [`Cursors`] says, starts a write per partition, and saves the progress.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
    time::Duration,
};

use stentor_engine::integrations::webhook::{kafka, passes};
use stentor_proto::{
    Message,
    internal::{FeedItem, KafkaCheckpoint},
    reason::Reason,
    v1::{KafkaSink, Refusal},
};
use stentor_webhooks::export::Report;
use stentor_worker::ShardFeed;
use tokio::{
    task::{JoinError, JoinSet},
    time::{Instant, sleep, sleep_until, timeout_at},
};

use crate::{
    Kafka,
    cursors::{Cursors, RETRY},
    producer::{Producer, Write},
    records::{self, Item},
};

const CHECKPOINT_NOTE: &[u8] = b"k";
const READ_ENTRIES: u32 = 500;
/// How long the next read waits for the writes of the last one. A partition that takes longer needs its entries read again.
const WRITE_GRACE: Duration = Duration::from_millis(250);
/// Reading pauses while writes hold this many bytes of entries.
const MAX_BYTES_IN_FLIGHT: usize = 4 << 20;

type Finished = (Write, Result<(), String>);

struct Shard {
    kafka: Arc<Kafka>,
    feed: ShardFeed,
    report: Report,
    cursors: Cursors,
    /// The value of the note.
    checkpoint: Option<KafkaCheckpoint>,
    /// Keeps the connections open between writes.
    producer: Option<Arc<Producer>>,
    writes: JoinSet<Finished>,
    bytes_in_flight: usize,
    /// Failed attempts in a row to get the partition count, and the conversations that wait for it.
    lookup_failures: u32,
    unassigned_conversations: u32,
    /// The origin of the cursors' time.
    started: Instant,
}

pub(super) async fn run(kafka: Arc<Kafka>, mut feed: ShardFeed) -> Result<(), Refusal> {
    let report = Report::load(&feed).await?;
    let checkpoint = feed.notes(CHECKPOINT_NOTE).await?.pop().and_then(|note| KafkaCheckpoint::decode(note.value).ok());
    // The text is removed later, since the settings can change while a read waits.
    feed.with_content(true);
    feed.stop_when_idle(|_| true);
    let mut shard = Shard {
        cursors: Cursors::restore(feed.position(), checkpoint.as_ref()),
        kafka,
        feed,
        report,
        checkpoint,
        producer: None,
        writes: JoinSet::new(),
        bytes_in_flight: 0,
        lookup_failures: 0,
        unassigned_conversations: 0,
        started: Instant::now(),
    };
    loop {
        match Box::pin(shard.read()).await {
            Ok(None) => {}
            Ok(Some((range, items))) => {
                let integrations = shard.feed.cluster().integrations(shard.feed.app());
                let Some(sink) = &integrations.kafka else { return Ok(()) };
                Box::pin(shard.write(sink, range, items)).await?;
            }
            Err(refusal) if refusal.reason == Reason::FeedExpired.code() => {
                shard.feed.skip_expired(&shard.kafka.metrics.expirations).await?;
                shard.cursors.skip_to(shard.feed.position());
                shard.report.status().expired_ms = shard.wall_ms();
            }
            Err(refusal) => return Err(refusal),
        }
    }
}

fn conversations(items: &[Item]) -> u32 {
    items.iter().map(|(_, entry)| &entry.conversation).collect::<BTreeSet<_>>().len() as u32
}

fn bytes(items: &[Item]) -> usize {
    items.iter().map(|(_, entry)| entry.encoded_len()).sum()
}

fn wanted(items: Vec<FeedItem>, sink: &KafkaSink) -> Vec<Item> {
    let filter = sink.filter.clone().unwrap_or_default();
    let entries = items.into_iter().filter_map(|item| Some((item.position, item.entry?)));
    entries.filter(|(_, entry)| passes(&filter, entry)).collect()
}

impl Shard {
    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn wall_ms(&self) -> u64 {
        self.feed.cluster().host().wall_ms()
    }

    /// Waits for entries. Returns `None` if a write ends or a retry becomes due first.
    async fn read(&mut self) -> Result<Option<(Range<u64>, Vec<FeedItem>)>, Refusal> {
        while let Some(finished) = self.writes.try_join_next() {
            self.finish(finished)?;
        }
        self.save();
        let (has_room, now_ms, front) =
            (self.bytes_in_flight < MAX_BYTES_IN_FLIGHT, self.now_ms(), self.cursors.front());
        if has_room && let Some(start) = self.cursors.next_read(now_ms) {
            // Reading again keeps out the text that was deleted meanwhile.
            let batch = self.feed.read_after(start, READ_ENTRIES).await?;
            return Ok(Some((start..batch.next, batch.items)));
        }
        if self.feed.position() != front {
            self.feed.seek(front);
        }
        let due_ms = self.cursors.due_ms();
        let due = self.started + Duration::from_millis(due_ms.unwrap_or(0));
        tokio::select! {
            items = self.feed.next(READ_ENTRIES), if has_room => return Ok(Some((front..self.feed.position(), items?))),
            Some(finished) = self.writes.join_next() => self.finish(finished)?,
            () = sleep_until(due), if has_room && due_ms.is_some() => {}
        }
        // The cancelled read can have passed entries of other shards.
        Ok((self.feed.position() > front).then(|| (front..self.feed.position(), Vec::new())))
    }

    async fn write(&mut self, sink: &KafkaSink, range: Range<u64>, items: Vec<FeedItem>) -> Result<(), Refusal> {
        let (items, producer) = (wanted(items, sink), self.kafka.producer(&self.feed, sink));
        self.producer = Some(producer.clone());
        if !items.is_empty() {
            match producer.partition_count().await {
                Ok(count) if count == self.cursors.partitions() => {}
                Ok(count) => {
                    while let Some(finished) = self.writes.join_next().await {
                        self.finish(finished)?;
                    }
                    self.cursors.repartition(count);
                }
                Err(error) => {
                    self.back_off(&error, conversations(&items)).await;
                    return Ok(());
                }
            }
        }
        (self.lookup_failures, self.unassigned_conversations) = (0, 0);
        let mut entries = BTreeMap::<u32, Vec<Item>>::new();
        for item in items {
            let partition = kafka::partition(&records::key(&item.1), self.cursors.partitions() as usize);
            entries.entry(partition as u32).or_default().push(item);
        }
        let (now_ms, mut started) = (self.now_ms(), Vec::new());
        for (partition, items) in self.cursors.assign(range, entries, now_ms) {
            self.bytes_in_flight += bytes(&items);
            started.push(partition);
            let (producer, mut write) =
                (producer.clone(), Write { partition, items, acknowledged: 0, now_ms: self.wall_ms() });
            self.writes.spawn(async move {
                let result = producer.write(&mut write).await;
                (write, result)
            });
        }
        let deadline = Instant::now() + WRITE_GRACE;
        while started.iter().any(|&partition| self.cursors.is_first_attempt(partition)) {
            let Ok(Some(finished)) = timeout_at(deadline, self.writes.join_next()).await else { break };
            self.finish(finished)?;
        }
        Ok(())
    }

    /// Waits after a failure to get the partition count, without which nothing can be written.
    async fn back_off(&mut self, error: &str, conversations: u32) {
        self.note_failure(error);
        self.unassigned_conversations = conversations;
        self.save();
        let wait_ms = RETRY.equal_jitter_ms(self.lookup_failures, self.feed.cluster().host().random::<u64>());
        self.lookup_failures = self.lookup_failures.saturating_add(1);
        sleep(Duration::from_millis(wait_ms)).await;
    }

    fn finish(&mut self, finished: Result<Finished, JoinError>) -> Result<(), Refusal> {
        let (write, result) = finished.map_err(|_| Reason::Internal.with("a write to Kafka has panicked"))?;
        self.bytes_in_flight -= bytes(&write.items);
        let (acknowledged, rest) = write.items.split_at(write.acknowledged);
        if !acknowledged.is_empty() {
            self.report.status().last_success_ms = self.wall_ms();
        }
        let position = acknowledged.last().map_or(0, |(position, _)| *position);
        match result {
            Ok(()) => self.cursors.succeed(write.partition, (!rest.is_empty()).then_some(position)),
            Err(error) => {
                self.note_failure(&format!("partition {}: {error}", write.partition));
                let (now_ms, random) = (self.now_ms(), self.feed.cluster().host().random::<u64>());
                self.cursors.fail(write.partition, position, conversations(rest), now_ms, random);
            }
        }
        Ok(())
    }

    fn note_failure(&mut self, error: &str) {
        let now_ms = self.wall_ms();
        self.kafka.metrics.failures.inc();
        self.report.note_error(now_ms, error);
    }

    fn save(&mut self) {
        let (progress, checkpoint) = (self.feed.progress(), self.cursors.checkpoint());
        self.report.status().failing_conversations =
            self.cursors.failing_conversations().max(self.unassigned_conversations);
        self.report.save(&progress);
        // The position comes first: an older checkpoint is still true, but one that is ahead of the position is ignored.
        progress.done(self.cursors.done());
        if checkpoint != self.checkpoint {
            match &checkpoint {
                Some(checkpoint) => progress.put_note(CHECKPOINT_NOTE, checkpoint.encode_to_vec()),
                None => progress.remove_note(CHECKPOINT_NOTE),
            }
            self.checkpoint = checkpoint;
        }
    }
}
