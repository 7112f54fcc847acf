//! Orders and retries the deliveries of one webhook in one shard. Each conversation has one request in flight at most.
//!
//! The driver adds entries with [`Lanes::push`], asks [`Lanes::take`] for work, and reports each action's result. The notes
//! of [`Lanes::take_notes`] cover every pushed entry that is not delivered, so the feed's position can be saved after them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use stentor_proto::{
    Message,
    internal::{FeedNote, WebhookBacklog},
    v1::{FeedEntry, FeedEntryKind},
};
use twox_hash::XxHash3_64;

use super::{
    MAX_RETRY_AFTER_MS,
    job::{Job, Next},
    notes, short_error,
};

/// Reading waits while this many conversations that are not failing have work.
const MAX_WAITING: usize = 256;
/// Reading waits while the entries in memory take this much.
const MAX_CACHED_BYTES: usize = 1 << 20;
/// At this many dead letters and replays, entries are retried instead of given up. A shard takes 10,000 notes.
const MAX_DEAD_LETTERS: usize = 5_000;
/// A dead letter is closed when it spans this many seqs.
const DEAD_LETTER_SEQS: u64 = 1_000;
/// The first and the longest wait before a retry, in ms.
const BACKOFF_MS: (u64, u64) = (1_000, 900_000);
/// The rank of a backlog, which comes after the conversation's replays.
const BACKLOG_RANK: u64 = u64::MAX;

/// Names a backlog or a replay.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId {
    /// The conversation.
    pub conversation: String,
    rank: u64,
    key: Bytes,
}

impl JobId {
    fn is_replay(&self) -> bool {
        self.rank != BACKLOG_RANK
    }
}

/// Work for the driver. The conversation gets no other until the result is reported.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Send the entry; then call `delivered`, `failed` or `postpone`.
    Send(JobId, Box<FeedEntry>),
    /// Read events of this range of seqs; then call `loaded` or `postpone`.
    Load(JobId, u64, u64),
}

/// A failed attempt.
#[derive(Debug, Clone, Default)]
pub struct Failure {
    /// For admins.
    pub error: String,
    /// The wait that the receiver has asked for; 0: none.
    pub retry_after_ms: u64,
}

/// When an entry is given up.
#[derive(Debug, Clone, Copy)]
pub struct RetryRules {
    /// The entry must be this old, and its conversation must have failed for this long.
    pub retry_for_ms: u64,
    /// Failures before this time do not count.
    pub resumed_ms: u64,
}

/// Figures for status and metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Conversations with undelivered entries.
    pub pending: usize,
    /// Conversations whose last attempt failed.
    pub failing: usize,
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
    replays: usize,
    dead_letters: usize,
    cached_bytes: usize,
    last_serial: u64,
}

impl Lanes {
    /// No work yet. The seed is for jitter.
    pub fn new(app: &str, seed: u64) -> Self {
        Self { app: app.into(), seed, ..Self::default() }
    }

    /// Takes a stored backlog or replay, unless it is known. One whose last attempt was before `woken_ms` is due at once.
    pub fn restore(&mut self, now_ms: u64, woken_ms: u64, FeedNote { key, value }: FeedNote) {
        let (Some(conversation), Ok(mut note)) = (notes::conversation(&key), WebhookBacklog::decode(value)) else {
            return;
        };
        let rank = match key.starts_with(notes::BACKLOG) {
            true => BACKLOG_RANK,
            false => note.markers.first().map_or(note.to_seq, |marker| marker.to_seq).min(BACKLOG_RANK - 1),
        };
        let id = JobId { conversation: conversation.into(), rank, key: key.clone() };
        if self.jobs.contains_key(&id) || self.changes.contains_key(&key) {
            return;
        }
        if note.failed_ms <= woken_ms {
            note.due_ms = 0;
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
        self.jobs.len() - self.replays - self.failing < MAX_WAITING && self.cached_bytes < MAX_CACHED_BYTES
    }

    /// Adds an entry that has passed the filter.
    pub fn push(&mut self, now_ms: u64, position: u64, entry: FeedEntry) {
        let key = notes::backlog_key(&entry.conversation);
        let id = JobId { conversation: entry.conversation.clone(), rank: BACKLOG_RANK, key };
        self.change(&id, |job| job.push(now_ms, position, entry));
        if !self.turns.contains_key(&id.conversation) {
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
        let id = self.first_job(&conversation)?.0.clone();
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

    /// The receiver has accepted the entry.
    pub fn delivered(&mut self, now_ms: u64, id: &JobId, sent: &FeedEntry) {
        let dead = self.change(id, |job| {
            let dead = job.take_dead();
            job.advance(sent);
            (job.note.attempts, job.note.failing_since_ms, job.note.due_ms) = (0, 0, 0);
            job.note.error.clear();
            dead
        });
        self.bury(now_ms, id, dead);
        self.release(now_ms, id);
    }

    /// The attempt has failed. Returns true if the entry is given up; the next one is then tried without a wait.
    pub fn failed(&mut self, now_ms: u64, id: &JobId, sent: &FeedEntry, failure: &Failure, rules: RetryRules) -> bool {
        self.seed = XxHash3_64::oneshot(&self.seed.to_le_bytes());
        let (jitter, is_replay) = (self.seed, id.is_replay());
        // A replay must be able to end, so it has some more room.
        let limit = if is_replay { MAX_DEAD_LETTERS + 1_000 } else { MAX_DEAD_LETTERS };
        let has_room = self.dead_letters + self.replays < limit;
        let (is_given_up, dead) = self.change(id, |job| {
            let note = &mut job.note;
            if note.attempts == 0 {
                note.failing_since_ms = now_ms;
            }
            (note.attempts, note.failed_ms) = (note.attempts.saturating_add(1), now_ms);
            (note.error, note.oldest_ms) = (short_error(&failure.error), sent.time_ms);
            let deadline_ms = note.failing_since_ms.max(rules.resumed_ms).max(sent.time_ms) + rules.retry_for_ms;
            let retry_after_ms = failure.retry_after_ms.min(MAX_RETRY_AFTER_MS);
            if has_room && (is_replay || deadline_ms <= now_ms) {
                note.due_ms = now_ms + retry_after_ms;
                return (true, give_up(job, sent));
            }
            note.due_ms = now_ms + backoff_ms(note.attempts, rules.retry_for_ms, jitter).max(retry_after_ms);
            job.clear_cache();
            (false, job.take_dead().into_iter().collect())
        });
        self.bury(now_ms, id, dead);
        self.release(now_ms, id);
        is_given_up
    }

    /// The action was not carried out, through no fault of the receiver.
    pub fn postpone(&mut self, until_ms: u64, id: &JobId) {
        self.edit(id, Job::clear_cache);
        self.release(until_ms, id);
    }

    /// Makes all retries due.
    pub fn wake(&mut self, now_ms: u64) {
        self.jobs.values_mut().for_each(|job| job.note.due_ms = 0);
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
        Counts { pending: self.turns.len(), failing: self.failing, dead_letters: self.dead_letters }
    }

    /// The time of the oldest entry in a backlog.
    pub fn oldest_ms(&self) -> Option<u64> {
        self.jobs.iter().filter(|(id, _)| !id.is_replay()).map(|(_, job)| job.note.oldest_ms).min()
    }

    fn next(&mut self, now_ms: u64, id: JobId) -> Action {
        match self.edit(&id, |job| job.next(now_ms)) {
            Next::Load(from_seq, to_seq) => Action::Load(id, from_seq, to_seq),
            Next::Send(mut entry) => {
                if entry.kind() != FeedEntryKind::Event {
                    (entry.app, entry.conversation) = (self.app.clone(), id.conversation.clone());
                }
                Action::Send(id, entry)
            }
        }
    }

    fn first_job(&self, conversation: &str) -> Option<(&JobId, &Job)> {
        let start = JobId { conversation: conversation.into(), rank: 0, key: Bytes::new() };
        self.jobs.range(start..).next().filter(|(id, _)| id.conversation == conversation)
    }

    /// Runs `edit` on a job, which it creates if necessary, and keeps the totals right.
    fn edit<T>(&mut self, id: &JobId, edit: impl FnOnce(&mut Job) -> T) -> T {
        let (job, is_replay) = (self.jobs.entry(id.clone()), id.is_replay());
        let job = job.or_insert_with(|| {
            self.replays += usize::from(is_replay);
            Job::default()
        });
        let failing = |job: &Job| usize::from(!is_replay && job.note.attempts > 0);
        self.failing -= failing(job);
        self.cached_bytes -= job.cached_bytes;
        let result = edit(job);
        self.failing += failing(job);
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

    fn bury(&mut self, now_ms: u64, id: &JobId, letters: impl IntoIterator<Item = WebhookBacklog>) {
        for letter in letters {
            self.last_serial = (self.last_serial + 1).max(now_ms * 1_000);
            self.dead_letters += 1;
            self.changes.insert(notes::dead_key(self.last_serial, &id.conversation), letter.encode_to_vec().into());
        }
    }

    fn close_if_finished(&mut self, now_ms: u64, id: &JobId) {
        if !self.jobs.get(id).is_some_and(Job::is_finished) {
            return;
        }
        let mut job = self.edit(id, std::mem::take);
        self.jobs.remove(id);
        self.replays -= usize::from(id.is_replay());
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

    /// Queues the conversation's first job, unless an action is under way.
    fn schedule(&mut self, now_ms: u64, conversation: &str) {
        match self.turns.get(conversation) {
            Some(None) => return,
            Some(&Some(due_ms)) => {
                self.queue.remove(&(due_ms, conversation.into()));
            }
            None => {}
        }
        if let Some(due_ms) = self.first_job(conversation).map(|(_, job)| job.note.due_ms.max(now_ms)) {
            self.turns.insert(conversation.into(), Some(due_ms));
            self.queue.insert((due_ms, conversation.into()));
        }
    }
}

/// Moves past an entry without delivering it. Consecutive events share a dead letter. Returns those that are complete.
fn give_up(job: &mut Job, sent: &FeedEntry) -> Vec<WebhookBacklog> {
    if let Some(marker) = job.advance(sent) {
        let own = WebhookBacklog { markers: vec![marker], ..job.empty_dead_letter() };
        return job.take_dead().into_iter().chain([own]).collect();
    }
    if job.note.dead_from_seq == 0 {
        job.note.dead_from_seq = sent.from_seq;
    }
    job.note.dead_to_seq = sent.from_seq;
    let is_full = job.note.dead_from_seq + DEAD_LETTER_SEQS <= sent.from_seq + 1;
    if is_full { job.take_dead().into_iter().collect() } else { Vec::new() }
}

/// Doubles with each attempt, up to an eighth of the retry period. Jitter takes off up to a half.
pub(super) fn backoff_ms(attempts: u32, retry_for_ms: u64, jitter: u64) -> u64 {
    let full = (BACKOFF_MS.0 << attempts.saturating_sub(1).min(20)).min(BACKOFF_MS.1).min(retry_for_ms / 8);
    full - jitter % (full / 2 + 1)
}
