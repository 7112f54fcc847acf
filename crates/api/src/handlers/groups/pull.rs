//! Serves `Feed/Pull`: waits for entries in the shards of one part, and reads those shards in turn.
//!
//! A shard is read only if the position says that it has more, or its leader has hinted so. Idle shards therefore park.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
    time::Duration,
};

use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use stentor_proto::{
    Message,
    ids::{AppId, ShardId},
    internal::{FeedBatch, FeedRead, GroupPosition, ShardCursor},
    reason::Reason,
    v1::{PullRequest, PullResponse, Refusal},
};
use tokio::time::{Instant, sleep, sleep_until};

use super::{SHARDS_AT_ONCE, is, position};
use crate::{
    Handlers,
    decisions::consumer_groups::{self, consumer, is_in_part},
};

const DEFAULT_ENTRIES: u32 = 100;
const MAX_ENTRIES: u32 = 1_000;
const MAX_WAIT_MS: u32 = 30_000;
/// A shorter wait may end before a leader's hint arrives, so its call reads every shard.
const MIN_HINTED_WAIT_MS: u32 = 250;
const MAX_PARTS: u32 = 4_096;
/// The bytes of a response's entries. Its first entry is returned whatever its size.
const MAX_BYTES: usize = 1024 * 1024;
/// After the first hint, other shards get this long to join the response.
const LINGER: Duration = Duration::from_millis(10);
/// How long a response that has entries waits for slower shards.
const STRAGGLERS: Duration = Duration::from_millis(500);
/// How long a read may take, even if `wait_ms` is shorter.
const READ_TIMEOUT: Duration = Duration::from_secs(5);
/// The wait before a shard that has failed is read again.
const RETRY: Duration = Duration::from_millis(250);
/// How often a waiting call checks whether the group was reset or the node drains.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// A batch, and the position to which its read has skipped after `FEED_EXPIRED`.
type Read = Result<(FeedBatch, Option<u64>), Refusal>;

/// One call.
struct Pull<'a> {
    handlers: &'a Handlers,
    app: &'a AppId,
    request: &'a PullRequest,
    /// Without its shards, which are in `cursors`.
    position: GroupPosition,
    /// A holder of 0 means that the lease is still to be claimed.
    cursors: BTreeMap<u32, ShardCursor>,
    /// The placement when the call began.
    placed: BTreeMap<ShardId, Range<u16>>,
    /// Each placed shard is in one of these three: to be read, being read, or waiting.
    due: VecDeque<u32>,
    reads: FuturesUnordered<BoxFuture<'a, (u32, Read)>>,
    hints: FuturesUnordered<BoxFuture<'a, u32>>,
    response: PullResponse,
    entries_left: usize,
    bytes_left: usize,
}

impl Handlers {
    /// Returns the next entries of a part. The caller may act for the app.
    pub(crate) async fn pull(&self, app: &AppId, request: &PullRequest) -> Result<PullResponse, Refusal> {
        let (part, parts) = (request.part, request.parts.max(1));
        let limits = [
            ("maxEntries", request.max_entries, MAX_ENTRIES),
            ("waitMs", request.wait_ms, MAX_WAIT_MS),
            ("parts", parts, MAX_PARTS),
            ("part", part, parts - 1),
        ];
        if let Some((field, value, max)) = limits.into_iter().find(|(_, value, max)| value > max) {
            return Err(Reason::Malformed.invalid(field, value, format!("at most {max}")));
        }
        let (group, instance) = (self.known_group(app, &request.group).await?, self.feed_instance()?);
        let position = match request.position.as_str() {
            "" => GroupPosition { instance, epoch: group.epoch, part, parts, ..GroupPosition::default() },
            text => position::decode(text, instance, &group)?,
        };
        if (position.part, position.parts) != (part, parts) {
            return Err(Reason::Malformed.with("`position` is for another `part` or `parts`; pull without it"));
        }
        let mut pull = Pull::new(self, app, request, position)?;
        pull.run().await.map_err(for_caller)?;
        Ok(pull.finish())
    }

    /// Opens a consumer that the shard lacks, as it does after a restore.
    async fn read_for_group(&self, app: &AppId, shard: ShardId, mut read: FeedRead, skip_expired: bool) -> Read {
        let mut skipped_to = None;
        for _ in 0..3 {
            match self.read_feed(app, shard, read.clone()).await {
                Err(refusal) if is(&refusal, Reason::UnknownConsumer) && read.claim => {
                    self.open_consumer_in(app, shard, &read.consumer).await?;
                }
                Err(refusal) if is(&refusal, Reason::FeedExpired) && skip_expired => {
                    let positions = FeedRead { consumer: read.consumer.clone(), ..FeedRead::default() };
                    skipped_to = Some(self.read_feed(app, shard, positions).await?.first);
                    read.after = skipped_to;
                }
                batch => return batch.map(|batch| (batch, skipped_to)),
            }
        }
        Err(Reason::Unavailable.refusal())
    }
}

/// A shard's refusal as a consumer gets it. After `FEED_TAKEN` it pulls without a position.
pub(super) fn for_caller(refusal: Refusal) -> Refusal {
    match Reason::from_code(&refusal.reason) {
        Some(Reason::CursorBeyondHead | Reason::UnknownConsumer) => {
            Reason::FeedTaken.with("a shard does not have this `position`; pull without it")
        }
        Some(Reason::FeedExpired) => Reason::FeedExpired
            .with("entries have expired before the group read them; pull with `skipExpired`, or reset the group"),
        _ => refusal,
    }
}

impl<'a> Pull<'a> {
    fn new(
        handlers: &'a Handlers,
        app: &'a AppId,
        request: &'a PullRequest,
        mut position: GroupPosition,
    ) -> Result<Self, Refusal> {
        let placed = Some(handlers.feed_slots()).filter(|placed| !placed.is_empty()).ok_or(Reason::Unavailable)?;
        let mut cursors = position::divide(&std::mem::take(&mut position.shards), &placed);
        // This keeps the cursor of a child that only other nodes know yet.
        cursors.retain(|shard, _| is_in_part(ShardId(*shard), position.part, position.parts));
        let mut shards: Vec<ShardId> = placed.keys().copied().collect();
        shards.retain(|shard| is_in_part(*shard, position.part, position.parts));
        // The shards after the one that was read last come first.
        shards.sort_by_key(|shard| shard.0 <= position.turn);
        let entries = if request.max_entries == 0 { DEFAULT_ENTRIES } else { request.max_entries };
        let mut pull = Self {
            handlers,
            app,
            request,
            position,
            cursors,
            placed,
            due: VecDeque::new(),
            reads: FuturesUnordered::new(),
            hints: FuturesUnordered::new(),
            response: PullResponse::default(),
            entries_left: entries as usize,
            bytes_left: MAX_BYTES,
        };
        for ShardId(shard) in shards {
            let mut cursor =
                pull.cursors.remove(&shard).unwrap_or(ShardCursor { shard, behind: true, ..Default::default() });
            cursor.behind |= request.wait_ms < MIN_HINTED_WAIT_MS;
            match cursor.behind {
                true => pull.due.push_back(shard),
                false => pull.watch(shard, cursor.position, Duration::ZERO),
            }
            pull.cursors.insert(shard, cursor);
        }
        Ok(pull)
    }

    async fn run(&mut self) -> Result<(), Refusal> {
        let began = Instant::now();
        let deadline = began + Duration::from_millis(self.request.wait_ms.into());
        let mut filled_at: Option<Instant> = None;
        loop {
            while let Some(Some(shard)) = self.hints.next().now_or_never() {
                self.hinted(shard);
            }
            if filled_at.is_none() || self.reads.is_empty() {
                self.start_reads();
            }
            let end = match (filled_at, self.reads.is_empty()) {
                // The other shards' hints must get into the position, or a backlog would starve those shards.
                (Some(_), true) => began + LINGER,
                (Some(filled_at), false) => filled_at + STRAGGLERS,
                (None, true) => deadline,
                (None, false) => deadline.max(began + READ_TIMEOUT),
            };
            if Instant::now() >= end {
                return Ok(());
            }
            tokio::select! {
                biased;
                Some((shard, read)) = self.reads.next() => self.take(shard, read)?,
                Some(shard) = self.hints.next() => {
                    self.hinted(shard);
                    // Retries would otherwise keep the check below from running.
                    if self.reads.is_empty() && self.is_split() {
                        return Ok(());
                    }
                    if self.reads.is_empty() {
                        sleep(LINGER).await;
                    }
                }
                () = sleep_until(end.min(Instant::now() + CHECK_EVERY)) => {
                    if self.must_end() {
                        return Ok(());
                    }
                }
            }
            if !self.response.entries.is_empty() {
                filled_at.get_or_insert_with(Instant::now);
            }
        }
    }

    /// Whether the node drains, a shard was split, or the group was reset or deleted. The next call deals with it.
    fn must_end(&self) -> bool {
        let group = self.handlers.group(self.app, &self.request.group);
        let group = group.ok_or_else(|| consumer_groups::unknown(&self.request.group));
        let is_draining = *self.handlers.cluster.services().draining.borrow();
        is_draining || self.is_split() || group.and_then(|group| position::check_epoch(&self.position, &group)).is_err()
    }

    fn is_split(&self) -> bool {
        self.handlers.feed_shards().is_ok_and(|shards| shards.len() != self.placed.len())
    }

    fn watch(&mut self, shard: u32, after: u64, pause: Duration) {
        let (handlers, app) = (self.handlers, self.app);
        self.hints.push(Box::pin(async move {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            handlers.feed_moved(app, ShardId(shard), after).await;
            shard
        }));
    }

    /// Once the response has entries, a hint is left to the next call.
    fn hinted(&mut self, shard: u32) {
        self.cursors.entry(shard).or_default().behind = true;
        if self.response.entries.is_empty() {
            self.due.push_back(shard);
        }
    }

    /// Divides what is left of the response among the shards that are due.
    fn start_reads(&mut self) {
        let count = self.due.len().min(self.entries_left).min(SHARDS_AT_ONCE.saturating_sub(self.reads.len()));
        for shard in self.due.drain(..count) {
            let cursor = self.cursors.entry(shard).or_default();
            let read = FeedRead {
                consumer: consumer(&self.request.group),
                claim: cursor.holder == 0,
                holder: cursor.holder,
                after: (cursor.holder != 0).then_some(cursor.position),
                max_entries: (self.entries_left / count) as u32,
                max_bytes: (self.bytes_left / count).max(1) as u32,
                with_content: !self.request.without_content,
            };
            let (handlers, app, skip_expired) = (self.handlers, self.app, self.request.skip_expired);
            self.reads.push(Box::pin(async move {
                (shard, handlers.read_for_group(app, ShardId(shard), read, skip_expired).await)
            }));
            self.position.turn = shard;
        }
    }

    /// Adds as much of a batch as fits. A shard that is unavailable does not hold up the others.
    fn take(&mut self, shard: u32, read: Read) -> Result<(), Refusal> {
        let (batch, skipped_to) = match read {
            Ok(read) => read,
            Err(refusal) if refusal.retryable => {
                self.retry(shard);
                return Ok(());
            }
            Err(refusal) => return Err(refusal),
        };
        // The shard was split. Its cursor must not move on before a later call has copied it for the child.
        if self.cursors.get(&shard).is_some_and(|cursor| cursor.holder != 0 && batch.end_slot < cursor.end_slot) {
            self.retry(shard);
            return Ok(());
        }
        let mut cursor = self.cursors.remove(&shard).unwrap_or_default();
        if cursor.holder == 0 {
            (cursor.holder, cursor.start, cursor.position) = (batch.holder, batch.saved, batch.saved);
            cursor.end_slot = batch.end_slot;
        }
        self.response.missed |= skipped_to.is_some();
        cursor.position = skipped_to.unwrap_or(cursor.position);
        let (before, mut next) = (cursor.position, Some(batch.next));
        for item in batch.items {
            let bytes = item.encoded_len();
            if self.entries_left == 0 || (bytes > self.bytes_left && !self.response.entries.is_empty()) {
                (self.entries_left, next) = (0, None);
                break;
            }
            (self.entries_left, self.bytes_left) = (self.entries_left - 1, self.bytes_left.saturating_sub(bytes));
            self.response.entries.extend(item.entry);
            cursor.position = item.position;
        }
        cursor.position = cursor.position.max(next.unwrap_or(0));
        cursor.behind = cursor.position < batch.head;
        match (cursor.behind, cursor.position > before) {
            (true, true) => self.due.push_back(shard),
            (true, false) => self.retry(shard),
            (false, _) => self.watch(shard, cursor.position, LINGER),
        }
        self.cursors.insert(shard, cursor);
        Ok(())
    }

    fn retry(&mut self, shard: u32) {
        self.hints.push(Box::pin(sleep(RETRY).map(move |()| shard)));
    }

    fn finish(self) -> PullResponse {
        let is_placed = |it: &ShardCursor| {
            self.placed.get(&ShardId(it.shard)).is_some_and(|slots| u32::from(slots.end) == it.end_slot)
        };
        let caught_up = self.cursors.values().all(|cursor| !cursor.behind && is_placed(cursor)) && !self.is_split();
        let shards = self.cursors.into_values().filter(|cursor| cursor.holder != 0).collect();
        let position = position::encode(&GroupPosition { shards, ..self.position });
        PullResponse { position, caught_up, ..self.response }
    }
}
