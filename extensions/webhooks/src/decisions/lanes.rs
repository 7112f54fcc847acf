//! Orders and retries the deliveries of one webhook in one shard. Each conversation has one request in flight at most.
//!
//! The driver adds entries with [`Lanes::push`], asks [`Lanes::take`] for work, and reports each action's result. The notes
//! of [`Lanes::take_notes`] cover every pushed entry that is not delivered, so the feed's position can be saved after them.

pub(super) mod retries;

use std::collections::{BTreeMap, BTreeSet, btree_map::Range};

use bytes::Bytes;
use stentor_api::decisions::webhook::notes;
use stentor_proto::{
    Message,
    internal::{FeedNote, WebhookBacklog},
    v1::{FeedEntry, FeedEntryKind},
};
use stentor_worker::decisions::Health;

use super::job::{Job, Next};

/// Reading waits while this many conversations that are not failing have work.
const MAX_WAITING: usize = 256;
/// Reading waits while the entries in memory take this much.
const MAX_CACHED_BYTES: usize = 1 << 20;
/// The rank of a backlog, which comes after the conversation's replays.
const BACKLOG_RANK: u64 = u64::MAX;
/// The rank of deferred entries, between the replays and the backlog.
const DEFERRED_RANK: u64 = u64::MAX - 1;

/// Names a backlog, deferred entries or a replay.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId {
    /// The conversation.
    pub conversation: String,
    rank: u64,
    key: Bytes,
}

impl JobId {
    fn backlog(conversation: &str) -> Self {
        Self { conversation: conversation.into(), rank: BACKLOG_RANK, key: notes::backlog_key(conversation) }
    }

    fn is_backlog(&self) -> bool {
        self.rank == BACKLOG_RANK
    }

    fn is_deferred(&self) -> bool {
        self.rank == DEFERRED_RANK
    }

    fn is_replay(&self) -> bool {
        self.rank < DEFERRED_RANK
    }
}

/// Work for the driver. The conversation gets no other until the result is reported.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Send the entries, or the first of them, in one request; then call `delivered`, `failed` or `postpone`.
    Send(JobId, Vec<FeedEntry>),
    /// Read events of this range of seqs; then call `loaded` or `postpone`.
    Load(JobId, u64, u64),
}

/// When an entry is given up.
#[derive(Debug, Clone, Copy)]
pub struct RetryRules {
    /// The entry must be this old, and its conversation must have failed for this long.
    pub retry_for_ms: u64,
    /// Failures before this time do not count.
    pub resumed_ms: u64,
    /// Whether later entries may overtake one that the receiver refuses.
    pub may_defer: bool,
}

/// Figures for status and metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Conversations with undelivered entries.
    pub pending: usize,
    /// Conversations whose last attempt failed.
    pub failing: usize,
    /// Those among them whose backlog waits for a retry. Deferred entries do not count, since any user can cause them.
    pub blocked: usize,
    /// Notes with deferred entries.
    pub deferred: usize,
    /// Stored dead letters.
    pub dead_letters: usize,
}

/// See the module.
#[derive(Default)]
pub struct Lanes {
    app: String,
    seed: u64,
    jobs: BTreeMap<JobId, Job>,
    /// Each conversation with a job: when it is due, or `None` while an action is under way.
    turns: BTreeMap<String, Option<u64>>,
    queue: BTreeSet<(u64, String)>,
    /// Dead letters and removals that were not handed out yet.
    changes: BTreeMap<Bytes, Bytes>,
    failing: usize,
    blocked: usize,
    deferred: usize,
    replays: usize,
    dead_letters: usize,
    cached_bytes: usize,
    last_serial: u64,
    max_batch: usize,
    health: Health,
    /// When a retry was last brought forward.
    rechecked_ms: u64,
    /// A job that was failing has reached the receiver since.
    has_recovered: bool,
}

impl Lanes {
    /// No work yet. The seed is for jitter.
    pub fn new(app: &str, seed: u64) -> Self {
        Self { app: app.into(), seed, ..Self::default() }
    }

    /// Shares the receiver's health with the webhook's other shards.
    pub fn set_health(&mut self, health: Health) {
        self.health = health;
    }

    /// Sets the most entries of an [`Action::Send`]. Up to 1, there are no batches.
    pub fn set_max_batch(&mut self, max_batch: u32) {
        self.max_batch = max_batch as usize;
    }

    /// Takes a stored job, unless it is known. One whose last attempt was before `woken_ms` is due at once.
    pub fn restore(&mut self, now_ms: u64, woken_ms: u64, FeedNote { key, value }: FeedNote) {
        let (Some(conversation), Ok(mut note)) = (notes::conversation(&key), WebhookBacklog::decode(value)) else {
            return;
        };
        let rank = match key.starts_with(notes::BACKLOG) {
            true => BACKLOG_RANK,
            false if key.starts_with(notes::DEFERRED) => DEFERRED_RANK,
            false => note.markers.first().map_or(note.to_seq, |marker| marker.to_seq).min(DEFERRED_RANK - 1),
        };
        let id = JobId { conversation: conversation.into(), rank, key: key.clone() };
        if self.jobs.contains_key(&id) || self.changes.contains_key(&key) {
            return;
        }
        if note.failed_ms <= woken_ms {
            (note.due_ms, note.not_before_ms) = (0, 0);
        }
        if id.is_deferred() {
            self.last_serial = self.last_serial.max(notes::serial(&key).unwrap_or(0));
        }
        self.edit(&id, |job| *job = Job::saved(note));
        self.close_if_finished(now_ms, &id);
        self.schedule(now_ms, &id.conversation);
    }

    /// The keys of the replays that are under way.
    pub fn replay_keys(&self) -> BTreeSet<Bytes> {
        self.jobs.keys().filter(|id| id.is_replay()).map(|id| id.key.clone()).collect()
    }

    /// Takes the stored dead letters, which admins remove. `known` is their count here when their read began.
    pub fn recount_dead_letters(&mut self, known: usize, stored: &[FeedNote]) {
        self.dead_letters = self.dead_letters.saturating_sub(known) + stored.len();
        let last = stored.last().and_then(|note| notes::serial(&note.key));
        self.last_serial = self.last_serial.max(last.unwrap_or(0));
    }

    /// Whether the driver should read more of the feed.
    pub fn has_room(&self) -> bool {
        self.jobs.len() - self.replays - self.deferred - self.blocked < MAX_WAITING
            && self.cached_bytes < MAX_CACHED_BYTES
    }

    /// Adds an entry that has passed the filter.
    pub fn push(&mut self, now_ms: u64, position: u64, entry: FeedEntry) {
        let id = JobId::backlog(&entry.conversation);
        let is_new = !self.jobs.contains_key(&id);
        self.change(&id, |job| job.push(now_ms, position, entry));
        if is_new {
            self.schedule(now_ms, &id.conversation);
        }
    }

    /// When [`Self::take`] has work.
    pub fn due_ms(&self) -> Option<u64> {
        self.queue.first().map(|(due_ms, _)| *due_ms)
    }

    /// The work that has waited longest, if any is due.
    pub fn take(&mut self, now_ms: u64) -> Option<Action> {
        self.due_ms().filter(|&due_ms| due_ms <= now_ms)?;
        let (_, conversation) = self.queue.pop_first()?;
        let id = self.next_job(now_ms, &conversation)?.0.clone();
        self.turns.insert(conversation, None);
        Some(self.next(now_ms, id))
    }

    /// Takes the events of an [`Action::Load`] that pass the filter; the read covered the seqs up to `upto`. The action that
    /// it returns should follow at once, while the events are fresh.
    pub fn loaded(&mut self, now_ms: u64, id: JobId, entries: Vec<FeedEntry>, upto: u64) -> Option<Action> {
        let has_entries = !entries.is_empty();
        self.change(&id, |job| job.loaded(now_ms, entries, upto));
        if has_entries {
            return Some(self.next(now_ms, id));
        }
        self.release(now_ms, &id);
        None
    }

    /// The receiver has accepted the entries.
    pub fn delivered(&mut self, now_ms: u64, id: &JobId, sent: &[FeedEntry]) {
        self.record_health(id, Ok(()));
        if self.edit(id, |job| job.end_probe(true)) {
            self.overtake(&id.conversation);
            return self.release(now_ms, id);
        }
        let (dead, was_failing) = self.change(id, |job| {
            let before = (job.take_dead(), job.note.attempts > 0);
            for entry in sent {
                job.advance(entry);
            }
            job.clear_failures();
            (job.probes, job.batch_limit) = (0, job.batch_limit.and_then(|limit| limit.checked_mul(2)));
            before
        });
        self.has_recovered |= was_failing;
        if id.is_backlog() {
            self.overtake(&id.conversation);
        }
        self.bury(now_ms, id, dead);
        self.release(now_ms, id);
    }

    /// The action was not carried out, through no fault of the receiver.
    pub fn postpone(&mut self, until_ms: u64, id: &JobId) {
        self.edit(id, Job::clear_cache);
        self.release(until_ms, id);
    }

    /// Makes all retries due.
    pub fn wake(&mut self, now_ms: u64) {
        self.jobs.values_mut().for_each(|job| (job.note.due_ms, job.note.not_before_ms) = (0, 0));
        for (_, conversation) in self.queue.split_off(&(now_ms + 1, String::new())) {
            self.schedule(now_ms, &conversation);
        }
    }

    /// Drops the events in memory that are no longer fresh. With `all`, as after a change of the filter, it drops all.
    pub fn expire(&mut self, now_ms: u64, all: bool) {
        for job in self.jobs.values_mut().filter(|job| all || job.is_stale(now_ms)) {
            self.cached_bytes -= job.cached_bytes;
            job.clear_cache();
        }
    }

    /// The notes that have changed since the last call, the highest key first. An empty value removes the note.
    pub fn take_notes(&mut self) -> Vec<FeedNote> {
        let mut changes = std::mem::take(&mut self.changes);
        for (id, job) in self.jobs.iter_mut().filter(|(_, job)| job.is_dirty) {
            (job.is_dirty, job.is_saved) = (false, true);
            changes.insert(id.key.clone(), job.note.encode_to_vec().into());
        }
        changes.into_iter().rev().map(|(key, value)| FeedNote { key, value }).collect()
    }

    /// The current figures.
    pub fn counts(&self) -> Counts {
        let Self { failing, blocked, deferred, dead_letters, .. } = *self;
        Counts { pending: self.turns.len(), failing: failing.min(self.turns.len()), blocked, deferred, dead_letters }
    }

    /// The time of the oldest entry that is neither replayed nor overtaken.
    pub fn oldest_ms(&self) -> Option<u64> {
        self.jobs
            .iter()
            .filter(|(id, job)| !id.is_replay() && !job.note.overtaken)
            .map(|(_, job)| job.note.oldest_ms)
            .min()
    }

    fn next(&mut self, now_ms: u64, id: JobId) -> Action {
        let max_batch = self.max_batch;
        match self.edit(&id, |job| job.next(now_ms, max_batch)) {
            Next::Load(from_seq, to_seq) => Action::Load(id, from_seq, to_seq),
            Next::Send(mut entries) => {
                for entry in entries.iter_mut().filter(|entry| entry.kind() != FeedEntryKind::Event) {
                    (entry.app, entry.conversation) = (self.app.clone(), id.conversation.clone());
                }
                Action::Send(id, entries)
            }
        }
    }

    /// The jobs of a conversation, from this rank on.
    fn jobs_of(&self, conversation: &str, rank: u64) -> Range<'_, JobId, Job> {
        let start = JobId { conversation: conversation.into(), rank, key: Bytes::new() };
        self.jobs.range(start..=JobId::backlog(conversation))
    }

    /// Runs `edit` on a job, which it creates if necessary, and keeps the totals right.
    fn edit<T>(&mut self, id: &JobId, edit: impl FnOnce(&mut Job) -> T) -> T {
        let (job, is_replay) = (self.jobs.entry(id.clone()), id.is_replay());
        let job = job.or_insert_with(|| {
            self.replays += usize::from(is_replay);
            self.deferred += usize::from(id.is_deferred());
            Job::default()
        });
        let failing = |job: &Job| usize::from(!is_replay && !job.note.overtaken && job.note.attempts > 0);
        let before = failing(job);
        self.cached_bytes -= job.cached_bytes;
        let result = edit(job);
        self.failing = self.failing + failing(job) - before;
        if id.is_backlog() {
            self.blocked = self.blocked + failing(job) - before;
        }
        self.cached_bytes += job.cached_bytes;
        result
    }

    /// An [`Self::edit`] that changes the note.
    fn change<T>(&mut self, id: &JobId, edit: impl FnOnce(&mut Job) -> T) -> T {
        self.edit(id, |job| {
            job.is_dirty = true;
            edit(job)
        })
    }

    fn next_serial(&mut self, now_ms: u64) -> u64 {
        self.last_serial = (self.last_serial + 1).max(now_ms * 1_000);
        self.last_serial
    }

    fn bury(&mut self, now_ms: u64, id: &JobId, letters: impl IntoIterator<Item = WebhookBacklog>) {
        for letter in letters {
            let serial = self.next_serial(now_ms);
            self.dead_letters += 1;
            self.changes.insert(notes::dead_key(serial, &id.conversation), letter.encode_to_vec().into());
        }
    }

    fn close_if_finished(&mut self, now_ms: u64, id: &JobId) {
        if !self.jobs.get(id).is_some_and(Job::is_finished) {
            return;
        }
        let mut job = self.edit(id, std::mem::take);
        self.jobs.remove(id);
        self.replays -= usize::from(id.is_replay());
        self.deferred -= usize::from(id.is_deferred());
        self.bury(now_ms, id, job.take_dead());
        if job.is_saved {
            self.changes.insert(id.key.clone(), Bytes::new());
        }
    }

    /// Ends the conversation's action.
    fn release(&mut self, now_ms: u64, id: &JobId) {
        self.close_if_finished(now_ms, id);
        self.turns.remove(&id.conversation);
        self.schedule(now_ms, &id.conversation);
    }

    /// Queues the conversation's next job, unless an action is under way.
    fn schedule(&mut self, now_ms: u64, conversation: &str) {
        match self.turns.get(conversation) {
            Some(None) => return,
            Some(&Some(due_ms)) => {
                self.queue.remove(&(due_ms, conversation.into()));
            }
            None => {}
        }
        if let Some((_, due_ms)) = self.next_job(now_ms, conversation) {
            self.turns.insert(conversation.into(), Some(due_ms));
            self.queue.insert((due_ms, conversation.into()));
        }
    }
}
