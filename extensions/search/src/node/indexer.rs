//! Indexes one shard of one app: follows its feed, and scans its history until the shard is built.
//!
//! One loop alternates between both, and writes what it has read before it takes anything else. The feed starts before the
//! scan does. A message that is deleted after the scan has read it is therefore removed by a later entry.

use std::{collections::VecDeque, pin::pin, sync::Arc, time::Duration};

use crate::{Change, Index, analyzer};
use futures_util::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use stentor_api::{Handlers, SearchablePage};
use stentor_proto::{
    Bytes, Message,
    ids::{ConversationId, ShardId},
    internal::{FeedItem, FeedNote, SearchRange, SearchShard},
    reason::Reason,
    v1::{FeedEntryKind, Refusal},
};
use stentor_transport::token::Claims;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until, timeout},
};

use super::{
    SearchNode,
    builds::{DAMAGE_KEY, Mark, shard_key},
    changes::{Plan, put, refresh},
    splits, unavailable,
    unreadable::{Damage, MAX_CONVERSATIONS, Next, read_next, read_seqs, readable, remember},
};
use stentor_control::health::NEWS;
use stentor_worker::{Progress, ShardFeed, retried};

/// Entries of the feed, and events of a changed range, that are written together.
const BATCH: u32 = 1_000;
/// How often new entries are read. The index commits less often.
const READ_INTERVAL: Duration = Duration::from_millis(250);
/// Conversations that are read at the same time for one batch.
const READS_AT_ONCE: usize = 16;
/// Long imports that wait for the pace of a scan. Further ones are read at once, and new messages wait for them.
const WAITING_RANGES: usize = 64;
/// The longest step of a scan, for which new messages wait.
const STEP: Duration = Duration::from_millis(100);
/// A read costs the brokers as much as this many events.
const READ_COST: u32 = 10;
/// How often a position is stored that has moved only past entries for other consumers. The indexer is not idle before.
const IDLE: Duration = Duration::from_secs(20);
/// The pause before the indexer continues after a transient failure.
const PAUSE: Duration = Duration::from_secs(1);
/// How often a running indexer retries the ranges that it has skipped.
const RETRY_INTERVAL: Duration = Duration::from_secs(60);
/// The key of the note that identifies this feed.
const TOKEN_NOTE: &[u8] = b"token";

/// Entries, and the position after them.
type Batch = (Vec<FeedItem>, u64);

/// Runs until the future is dropped, or until a failure needs the runtime's back-off or a new lease.
pub(super) async fn run(node: Arc<SearchNode>, mut feed: ShardFeed) -> Result<(), Refusal> {
    feed.with_content(true);
    feed.read_in_rounds(READ_INTERVAL);
    let mut opening = node.index.subscribe();
    let index =
        opening.wait_for(Option::is_some).await.ok().and_then(|index| (*index).clone()).ok_or(Reason::Internal)?;
    Box::pin(wait_until_used(&index, &mut feed)).await?;
    feed.expire_at_seq_floor();
    let known = node.app(feed.app());
    let mut marks = known.mark.subscribe();
    loop {
        let mut indexer = Indexer::open(&node, &index, &mut feed).await?;
        let (mark, (sender, receiver)) = (indexer.mark, mpsc::channel(1));
        let failure = tokio::select! {
            biased;
            () = replaced(&mut marks, mark) => continue,
            failure = read(&mut feed, sender) => failure,
            failure = indexer.write(receiver) => failure,
        };
        let is = |reason: Reason| failure.reason == reason.code();
        let is_transient = failure.retryable && !is(Reason::SearchUnavailable) && !is(Reason::FeedTaken);
        // A damaged or lost index gets a new build meanwhile.
        let is_replaced = timeout(PAUSE, replaced(&mut marks, mark)).await.is_ok();
        if !(is_transient || is_replaced || is(Reason::FeedExpired)) {
            return Err(failure);
        }
    }
}

/// Waits for the first entry if the app was never indexed in this shard and has no conversation there. Until then the indexer is
/// idle, and stores nothing.
async fn wait_until_used(index: &Index, feed: &mut ShardFeed) -> Result<(), Refusal> {
    let (handlers, claims, shard) = (feed.handlers().clone(), Handlers::indexer_claims(feed.app())?, feed.shard());
    // The child of a split can have only notes, and a rescued shard only a state.
    if index.state(&claims.app, &shard_key(shard)).await.map_err(unavailable)?.is_some()
        || !feed.notes(b"").await?.is_empty()
    {
        return Ok(());
    }
    // In this order, so that each conversation is listed or has an entry after `head`.
    let head = feed.positions().await?.head;
    if retried(|| handlers.conversations_in(&claims, shard, "")).await?.is_empty() {
        feed.seek(head);
        feed.progress().done(head);
        feed.stop_when_idle(|_| true);
        feed.next(1).await?;
        feed.stop_when_idle(|_| false);
    }
    Ok(())
}

async fn replaced(marks: &mut watch::Receiver<Option<Mark>>, mark: Mark) {
    // The sender lives as long as the caller.
    let _ = marks.wait_for(|now| *now != Some(mark)).await;
}

async fn read(feed: &mut ShardFeed, batches: mpsc::Sender<Batch>) -> Refusal {
    loop {
        let before = feed.position();
        let items = match timeout(IDLE, feed.next(BATCH)).await {
            Ok(Ok(items)) => items,
            Ok(Err(refusal)) => return refusal,
            Err(_) => Vec::new(),
        };
        if feed.position() != before && batches.send((items, feed.position())).await.is_err() {
            return Reason::Internal.refusal();
        }
    }
}

/// Tells this feed from that of an app that was removed and made again, whose positions may look the same.
fn token(feed: &ShardFeed, notes: &[FeedNote]) -> Bytes {
    if let Some(note) = notes.iter().find(|note| note.key == TOKEN_NOTE) {
        return note.value.clone();
    }
    let token = Bytes::copy_from_slice(&feed.cluster().host().random::<u64>().to_be_bytes());
    feed.progress().put_note(TOKEN_NOTE, token.clone());
    token
}

/// Scans the shard's history again. Its documents stay until they are replaced.
fn rescan(state: &mut SearchShard) {
    (state.built, state.conversation, state.seq) = (false, String::new(), None);
    (state.analyzer, state.more_unreadable) = (analyzer::VERSION, false);
}

fn refreshed(conversation: &ConversationId, page: &SearchablePage) -> Vec<Change> {
    page.events.iter().filter_map(|message| refresh(conversation, message, page.head)).collect()
}

struct Indexer<'a> {
    node: &'a SearchNode,
    index: &'a Index,
    handlers: Handlers,
    claims: Claims,
    shard: ShardId,
    progress: Progress,
    mark: Mark,
    state: SearchShard,
    /// The damage in `state` that searches know of.
    published: Damage,
    /// The conversations that the scan reads next.
    listed: VecDeque<String>,
    /// The head of the scanned conversation at its first read. Later events come by the feed.
    scan_upto: Option<u64>,
    /// The stored position, once no history is left to scan.
    complete_at: Arc<Mutex<Option<u64>>>,
}

impl<'a> Indexer<'a> {
    /// Continues from the stored state. If that does not fit the feed, removals are lost, and the whole app starts over.
    async fn open(node: &'a SearchNode, index: &'a Index, feed: &mut ShardFeed) -> Result<Self, Refusal> {
        let (cluster, app, shard) = (feed.cluster().clone(), feed.app().clone(), feed.shard());
        let notes = feed.notes(b"").await?;
        let (token, lineage) = (token(feed, &notes), splits::lineage(feed, &notes));
        feed.progress().flush().await?;
        let positions = feed.positions().await?;
        let mut mark = node.mark(index, &*cluster, &app, None).await.map_err(unavailable)?;
        let mut before = splits::find(index, mark.epoch, &app, &lineage).await.map_err(unavailable)?;
        // At a position below the floor, the index can have changes that a rescue has lost.
        let first = positions.first.max(positions.seq_floor);
        let readable = first..=positions.head;
        if before.take_if(|state| state.token != token || !readable.contains(&state.position)).is_some() {
            mark = node.mark(index, &*cluster, &app, Some(mark.build)).await.map_err(unavailable)?;
        }
        let stored = before.clone();
        if let Some(state) = &mut before {
            splits::narrow(state, app.as_str(), &feed.slots());
        }
        let state = match before {
            Some(mut state) if state.build == mark.build => {
                if state.analyzer != analyzer::VERSION {
                    tracing::info!(target: NEWS, event = "search_upgrading", app = app.as_str(), shard = shard.0, "upgrading the search index");
                    rescan(&mut state);
                }
                state
            }
            before => {
                // Documents of an earlier build may have been written late, so no entry after them may be skipped.
                let position = before.map_or(positions.saved.max(first), |state| state.position);
                let (end_slot, analyzer) = (feed.slots().end.into(), analyzer::VERSION);
                SearchShard { build: mark.build, token, position, end_slot, analyzer, ..SearchShard::default() }
            }
        };
        feed.seek(state.position);
        let (handlers, claims, progress) = (feed.handlers().clone(), Handlers::indexer_claims(&app)?, feed.progress());
        let mut indexer = Self {
            node,
            index,
            handlers,
            claims,
            shard,
            progress,
            mark,
            state,
            published: Damage::default(),
            listed: VecDeque::new(),
            scan_upto: None,
            complete_at: Arc::default(),
        };
        if stored.as_ref() != Some(&indexer.state) || lineage.len() > 1 || !indexer.damage().is_empty() {
            indexer.store(Vec::new()).await?;
        }
        if !indexer.state.built {
            node.watch_scans(&app);
        }
        indexer.progress.done(indexer.state.position);
        let complete_at = Arc::downgrade(&indexer.complete_at);
        feed.stop_when_idle(move |head| complete_at.upgrade().is_some_and(|position| *position.lock() >= Some(head)));
        Ok(indexer)
    }

    async fn write(&mut self, mut batches: mpsc::Receiver<Batch>) -> Refusal {
        let node = self.node;
        // It keeps its place in the queue while entries are written.
        let mut turn = pin!(node.pace.turn());
        let mut retry_at = Instant::now();
        loop {
            let is_built = self.state.built && self.state.ranges.is_empty();
            let is_damaged = !self.published.is_empty();
            let is_retry_due = is_damaged && retry_at <= Instant::now();
            *self.complete_at.lock() = (is_built && !is_retry_due).then_some(self.state.position);
            let written = tokio::select! {
                Some(batch) = batches.recv() => self.follow(batch).await,
                granted = &mut turn, if !is_built => {
                    let scanned = self.scan().await;
                    granted.spend(*scanned.as_ref().unwrap_or(&0));
                    turn.set(node.pace.turn());
                    scanned.map(drop)
                }
                () = sleep_until(retry_at), if is_built && is_damaged => {
                    retry_at = Instant::now() + RETRY_INTERVAL;
                    self.retry_skipped().await
                }
                else => Err(Reason::Internal.refusal()),
            };
            if let Err(refusal) = written {
                return refusal;
            }
        }
    }

    fn damage(&self) -> Damage {
        let mut damage = Damage::default();
        damage.add(&self.state);
        damage
    }

    /// Writes changes together with the state.
    async fn store(&mut self, mut changes: Vec<Change>) -> Result<(), Refusal> {
        changes.push(Change::State { key: shard_key(self.shard), value: Some(self.state.encode_to_vec()) });
        self.write_changes(changes).await?;
        let damage = self.damage();
        if damage != self.published {
            // A write of its own, since OpenSearch keeps no order within one.
            let value = Some(self.handlers.cluster().host().random::<u64>().to_be_bytes().to_vec());
            self.write_changes(vec![Change::State { key: DAMAGE_KEY.to_owned(), value }]).await?;
            self.published = damage;
        }
        Ok(())
    }

    async fn write_changes(&self, mut changes: Vec<Change>) -> Result<(), Refusal> {
        let mut documents = 0;
        for change in &mut changes {
            if let Change::Put(document) = change {
                document.languages = self.mark.languages;
                documents += 1;
            }
        }
        self.index.write(self.mark.epoch, &self.claims.app, changes).await.map_err(unavailable)?;
        self.node.check_soon(&self.claims.app);
        self.node.metrics.indexed.inc_by(documents);
        Ok(())
    }

    async fn follow(&mut self, (items, position): Batch) -> Result<(), Refusal> {
        let mut plan = Plan::default();
        for entry in items.into_iter().filter_map(|item| item.entry) {
            plan.add(entry);
        }
        let Plan { mut changes, seqs, ranges, removed_ms } = plan;
        let mut reads = Vec::new();
        for (conversation, seqs) in seqs {
            reads.push(self.reread(conversation, seqs.into_iter().collect()));
        }
        let reread: Vec<_> = stream::iter(reads).buffer_unordered(READS_AT_ONCE).try_collect().await?;
        for (refreshed, damaged) in reread {
            changes.extend(refreshed);
            changes.extend(damaged.into_iter().filter_map(|range| self.skip(range)));
        }
        for (kind, mut range) in ranges {
            let is_long = range.last_seq.saturating_sub(range.after_seq) > u64::from(BATCH);
            if kind == FeedEntryKind::Restored && is_long && self.state.ranges.len() < WAITING_RANGES {
                self.state.ranges.push(range);
                continue;
            }
            while range.after_seq < range.last_seq {
                changes.extend(self.reread_page(&mut range, BATCH).await?);
                if changes.len() >= BATCH as usize {
                    self.store(std::mem::take(&mut changes)).await?;
                }
            }
        }
        changes.extend(removed_ms.map(|removed_ms| Change::PurgeBy(self.node.purge_deadline_ms(removed_ms))));
        self.state.position = position;
        self.store(changes).await?;
        self.progress.done(position);
        Ok(())
    }

    /// Returns the changes, and the events that are damaged.
    async fn reread(
        &self,
        conversation: ConversationId,
        seqs: Vec<u64>,
    ) -> Result<(Vec<Change>, Vec<SearchRange>), Refusal> {
        let id = conversation.as_str();
        let (pages, damaged) = read_seqs(seqs, |seqs| self.handlers.searchable_seqs(&self.claims, id, seqs)).await?;
        let range = |seq: u64| SearchRange { conversation: id.into(), after_seq: seq.saturating_sub(1), last_seq: seq };
        let changes = pages.iter().flat_map(|page| refreshed(&conversation, page)).collect();
        Ok((changes, damaged.into_iter().map(range).collect()))
    }

    async fn read_next(&self, range: &SearchRange, limit: u32) -> Result<Next<SearchablePage>, Refusal> {
        let read =
            |after: u64, limit: u32| self.handlers.searchable_after(&self.claims, &range.conversation, after, limit);
        Box::pin(read_next((range.after_seq, range.last_seq), limit, read)).await
    }

    /// Reads up to `limit` events of a range or skips damaged ones, and moves its start past them.
    async fn reread_page(&mut self, range: &mut SearchRange, limit: u32) -> Result<Vec<Change>, Refusal> {
        let (next, after_seq) = (self.read_next(range, limit).await?, range.after_seq);
        match next {
            Next::Page(page) => {
                let last = page.events.last().map(|it| it.event.seq);
                range.after_seq = last.filter(|&seq| seq > after_seq).unwrap_or(u64::MAX);
                Ok(refreshed(&ConversationId::from_field("conversation", &range.conversation)?, &page))
            }
            Next::Gap(last_seq) => {
                let removal = self.skip(SearchRange { last_seq, ..range.clone() });
                range.after_seq = last_seq;
                Ok(removal.into_iter().collect())
            }
        }
    }

    /// Lists a damaged range for a retry. Returns its removal, since it may have words that were erased.
    fn skip(&mut self, range: SearchRange) -> Option<Change> {
        let (app, conversation) = (self.claims.app.as_str(), range.conversation.as_str());
        let (from, to) = (range.after_seq.saturating_add(1), range.last_seq);
        tracing::warn!(event = "search_skipped", app, conversation, from, to, "damaged events are not indexed");
        self.node.metrics.skipped_ranges.inc();
        remember(&mut self.state, range.clone());
        Some(Change::RemoveRange {
            conversation: ConversationId::new(conversation).ok()?,
            seqs: from..=to,
            sender: None,
        })
    }

    /// Hands the skipped ranges whose first event can be read now to the scan.
    async fn retry_skipped(&mut self) -> Result<(), Refusal> {
        for range in self.state.unreadable.clone() {
            let read = self.handlers.searchable_after(&self.claims, &range.conversation, range.after_seq, 1).await;
            if readable(read)?.is_some() {
                self.state.unreadable.retain(|known| *known != range);
                self.state.ranges.push(range);
            }
        }
        if self.state.more_unreadable && self.state.unreadable.len() < MAX_CONVERSATIONS {
            rescan(&mut self.state);
        }
        self.store(Vec::new()).await
    }

    /// One step through history. Returns its cost in events.
    async fn scan(&mut self) -> Result<u32, Refusal> {
        let (began, budget) = (Instant::now(), self.node.pace.step_events());
        if let Some(mut range) = self.state.ranges.pop() {
            let changes = self.reread_page(&mut range, budget).await?;
            self.state.ranges.extend(Some(range).filter(|range| range.after_seq < range.last_seq));
            return self.store(changes).await.map(|()| budget);
        }
        let (mut changes, mut cost, is_resumed) = (Vec::new(), 0, !self.state.conversation.is_empty());
        while cost < budget && began.elapsed() < STEP {
            let Some(after) = self.state.seq else {
                if self.next_conversation().await? {
                    continue;
                }
                break;
            };
            let rest =
                SearchRange { conversation: self.state.conversation.clone(), after_seq: after, last_seq: u64::MAX };
            let next = self.read_next(&rest, budget).await?;
            let page = match next {
                Next::Page(page) => page,
                Next::Gap(last_seq) => {
                    changes.extend(self.skip(SearchRange { last_seq, ..rest }));
                    (self.state.seq, cost) = (Some(last_seq).filter(|&seq| seq < u64::MAX), budget);
                    break;
                }
            };
            let conversation = ConversationId::from_field("conversation", &self.state.conversation)?;
            changes.extend(page.events.iter().filter_map(|message| put(&conversation, message)));
            cost += READ_COST.max(page.events.len() as u32);
            let upto = *self.scan_upto.get_or_insert(page.head);
            self.state.seq = page.events.last().map(|it| it.event.seq).filter(|&seq| seq > after && seq < upto);
        }
        if self.state.built && (cost > 0 || is_resumed) {
            // The shard counts as built only when its messages can be found.
            self.write_changes(std::mem::take(&mut changes)).await?;
            self.index.flush().await.map_err(unavailable)?;
        }
        self.store(changes).await?;
        Ok(cost)
    }

    /// Moves the scan on. False: the shard is built.
    async fn next_conversation(&mut self) -> Result<bool, Refusal> {
        if self.listed.is_empty() {
            let page = self.handlers.conversations_in(&self.claims, self.shard, &self.state.conversation).await?;
            self.progress.check_slots().await?;
            self.listed = page.into();
        }
        let next = self.listed.pop_front();
        (self.state.built, self.state.seq, self.scan_upto) = (next.is_none(), next.as_ref().map(|_| 0), None);
        self.state.conversation = next.unwrap_or_default();
        Ok(!self.state.built)
    }
}
