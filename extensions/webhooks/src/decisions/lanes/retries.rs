//! What follows a failed request: a smaller batch, a retry, a deferral or a dead letter.
//!
//! Only an entry whose own failures have reached the score [`REFUSED`] can be overtaken. It is *deferred* to a job of its own,
//! which keeps its place in the order. Right after each refusal of that job, the backlog's next entries are sent as *probes*.
//! A refused probe joins the job. An accepted one *overtakes* it, and it is then retried beside the backlog. Without a
//! backlog, one of the job's own later events is the probe.

use stentor_api::decisions::webhook::notes;
use stentor_proto::{backoff::Backoff, internal::WebhookBacklog, v1::FeedEntry};
use stentor_worker::decisions::{Cause, Failure, MAX_RETRY_AFTER_MS, REFUSED, short_error};
use twox_hash::XxHash3_64;

use super::{DEFERRED_RANK, JobId, Lanes, RetryRules};
use crate::decisions::job::Job;

/// At this many dead letters and replays, entries are retried instead of given up. A shard takes 10,000 notes.
const MAX_DEAD_LETTERS: usize = 5_000;
/// At this many deferred jobs, a refused entry is retried in place.
const MAX_DEFERRED_IN_SHARD: usize = 2_000;
/// Deferred jobs of one conversation. Beyond them, an overtaken entry that is refused again is given up.
const MAX_DEFERRED: usize = 32;
/// A dead letter is closed when it spans this many seqs.
const DEAD_LETTER_SEQS: u64 = 1_000;
const RETRY: Backoff = Backoff { first_ms: 1_000, max_ms: 900_000 };
/// Probes after one refusal of the deferred job.
const PROBES: u32 = 64;
/// How often a failing receiver is tried in spite of the backoff, in ms. With the default timeout, a recovery shows within 30 s.
const RECHECK_MS: u64 = 8_000;

fn is_refused(job: &Job) -> bool {
    job.note.refusals >= REFUSED
}

/// The earliest time to which a retry is brought forward.
fn recheck_ms(job: &Job) -> u64 {
    (job.note.failed_ms + RECHECK_MS).max(job.note.not_before_ms)
}

impl Lanes {
    /// The request with these entries has failed. Returns true if the first is given up; the next is then tried without a wait.
    pub fn failed(
        &mut self,
        now_ms: u64,
        id: &JobId,
        sent: &[FeedEntry],
        failure: &Failure,
        rules: RetryRules,
    ) -> bool {
        self.record_health(id, Err(failure.cause));
        let (mut is_given_up, was_probe) = (false, self.edit(id, |job| job.end_probe(false)));
        match (sent, failure.cause) {
            ([], _) => {}
            _ if was_probe => self.change(id, |job| {
                job.note.not_before_ms = now_ms + failure.retry_after_ms.min(MAX_RETRY_AFTER_MS);
                job.note.due_ms = job.note.due_ms.max(job.note.not_before_ms);
            }),
            ([first], _) | ([first, ..], Cause::Receiver) => {
                let probes = self.back_off(now_ms, id, first, failure, rules);
                is_given_up = self.settle(now_ms, id, first, probes, rules);
            }
            (_, Cause::Body) => self.edit(id, |job| {
                job.batch_limit = Some(sent.len() / 2);
                job.note.not_before_ms = now_ms + failure.retry_after_ms.min(MAX_RETRY_AFTER_MS);
                job.note.due_ms = job.note.not_before_ms;
            }),
            // Each failure of this kind costs a wait, so a bisection would be slow.
            ([first, ..], _) => {
                self.back_off(now_ms, id, first, failure, rules);
                self.edit(id, |job| (job.batch_limit, job.note.refusals) = (Some(1), 0));
            }
        }
        self.release(now_ms, id);
        is_given_up
    }

    pub(super) fn record_health(&self, id: &JobId, result: Result<(), Cause>) {
        if id.is_backlog() && self.jobs.get(id).is_some_and(|job| job.note.attempts == 0) {
            self.health.record(result);
        }
    }

    /// Call it about once a second. While the receiver fails, it brings one retry forward every 8 s, as a health check. After a
    /// recovery it does so for all.
    pub fn recheck(&mut self, now_ms: u64) {
        let has_recovered = std::mem::take(&mut self.has_recovered);
        if !has_recovered && now_ms < self.rechecked_ms + RECHECK_MS {
            return;
        }
        let waiting = self.jobs.iter().filter(|(_, job)| {
            let keeps_backoff = job.note.overtaken && (is_refused(job) || !has_recovered);
            !keeps_backoff && job.note.due_ms > recheck_ms(job).max(now_ms)
        });
        let chosen: Vec<JobId> = if has_recovered {
            waiting.map(|(id, _)| id.clone()).collect()
        } else {
            let first = waiting.min_by_key(|(_, job)| (is_refused(job), recheck_ms(job)));
            first.map(|(id, _)| id.clone()).into_iter().collect()
        };
        for id in chosen {
            self.rechecked_ms = now_ms;
            self.edit(&id, |job| job.note.due_ms = recheck_ms(job));
            self.schedule(now_ms, &id.conversation);
        }
    }

    /// The conversation's next job, and when it is due.
    pub(super) fn next_job(&self, now_ms: u64, conversation: &str) -> Option<(&JobId, u64)> {
        let mut jobs = self.jobs_of(conversation, 0);
        let (first_id, first) = jobs.next()?;
        if !first_id.is_deferred() {
            return Some((first_id, first.note.due_ms.max(now_ms)));
        }
        let in_order = match (self.deferred_in_order(conversation), jobs.next_back().filter(|(id, _)| id.is_backlog()))
        {
            (Some((id, job)), _) if job.probe_seq.is_some() => Some((id, job.note.not_before_ms)),
            (Some(_), Some((id, backlog))) if backlog.probes > 0 => Some((id, backlog.note.not_before_ms)),
            (Some((id, job)), Some((_, backlog))) if is_refused(job) => {
                Some((id, job.note.due_ms.min(recheck_ms(job)).max(backlog.note.not_before_ms)))
            }
            (deferred, backlog) => deferred.or(backlog).map(|(id, job)| (id, job.note.due_ms)),
        };
        let overtaken = self.jobs_of(conversation, DEFERRED_RANK).filter(|(_, job)| job.note.overtaken);
        let all = overtaken.map(|(id, job)| (id, job.note.due_ms)).chain(in_order);
        all.map(|(id, due_ms)| (id, due_ms.max(now_ms))).min_by_key(|(_, due_ms)| *due_ms)
    }

    /// The receiver has accepted a later entry. It may just have recovered, so the deferred ones are due at once.
    pub(super) fn overtake(&mut self, conversation: &str) {
        while let Some(id) = self.deferred_in_order(conversation).map(|(id, _)| id.clone()) {
            self.change(&id, |job| (job.note.overtaken, job.note.due_ms) = (true, job.note.not_before_ms));
        }
    }

    /// The deferred job that the backlog waits for.
    fn deferred_in_order(&self, conversation: &str) -> Option<(&JobId, &Job)> {
        self.jobs_of(conversation, DEFERRED_RANK).find(|(id, job)| id.is_deferred() && !job.note.overtaken)
    }

    /// Records the failure and the time of the retry. Returns how many probes were left; a wait ends them.
    fn back_off(&mut self, now_ms: u64, id: &JobId, sent: &FeedEntry, failure: &Failure, rules: RetryRules) -> u32 {
        self.seed = XxHash3_64::oneshot(&self.seed.to_le_bytes());
        let (jitter, health, blames_body) = (self.seed, self.health.clone(), failure.cause == Cause::Body);
        let has_deferred = self.jobs_of(&id.conversation, DEFERRED_RANK).any(|(id, _)| id.is_deferred());
        let (probes, has_recovered) = self.change(id, |job| {
            let (note, probes) = (&mut job.note, std::mem::take(&mut job.probes));
            let (was_down, before) = (note.attempts > 0 && note.refusals == 0, note.refusals);
            let score = failure.cause.score(before, health.trend(&mut job.seen_health));
            let stays_refused = blames_body || (before >= REFUSED && failure.cause == Cause::Unclear);
            note.refusals = if stays_refused && id.is_deferred() { REFUSED } else { score };
            if note.attempts == 0 {
                note.failing_since_ms = now_ms;
            }
            (note.attempts, note.failed_ms) = (note.attempts.saturating_add(1), now_ms);
            (note.error, note.oldest_ms) = (short_error(&failure.error), sent.time_ms);
            note.not_before_ms = now_ms + failure.retry_after_ms.min(MAX_RETRY_AFTER_MS);
            let mut wait_ms = backoff_ms(note.attempts, rules.retry_for_ms, jitter);
            if rules.may_defer && !note.overtaken && (before + 1..REFUSED).contains(&note.refusals) {
                wait_ms = wait_ms.min(RECHECK_MS);
                // Otherwise each entry of a flood would delay its conversation by seconds.
                if blames_body && has_deferred {
                    (wait_ms, job.probes) = (0, probes);
                }
            }
            note.due_ms = note.not_before_ms.max(now_ms + wait_ms);
            (probes, was_down && blames_body)
        });
        self.has_recovered |= has_recovered;
        probes
    }

    /// Gives the failed entry up, defers it, or leaves it to its retry. Returns true if it is given up.
    fn settle(&mut self, now_ms: u64, id: &JobId, sent: &FeedEntry, probes: u32, rules: RetryRules) -> bool {
        let Some(job) = self.jobs.get(id) else { return false };
        let (is_refused, is_overtaken, has_several) = (is_refused(job), job.note.overtaken, job.has_several());
        let deadline_ms = job.note.failing_since_ms.max(rules.resumed_ms).max(sent.time_ms) + rules.retry_for_ms;
        let deferred = self.jobs_of(&id.conversation, DEFERRED_RANK).filter(|(id, _)| id.is_deferred()).count();
        let is_surplus = is_refused && is_overtaken && deferred > MAX_DEFERRED;
        // The other jobs must be able to end, so they have some more room.
        let limit = if id.is_backlog() { MAX_DEAD_LETTERS } else { MAX_DEAD_LETTERS + 1_000 };
        let has_room = self.deferred < MAX_DEFERRED_IN_SHARD && deferred < 2 * MAX_DEFERRED;
        let is_given_up =
            self.dead_letters + self.replays < limit && (id.is_replay() || is_surplus || deadline_ms <= now_ms);
        let dead = self.change(id, |job| {
            if is_given_up {
                (job.note.due_ms, job.note.refusals) = (job.note.not_before_ms, 0);
                return give_up(job, sent);
            }
            job.clear_cache();
            job.take_dead().into_iter().collect()
        });
        self.bury(now_ms, id, dead);
        if is_given_up || !is_refused || !rules.may_defer || id.is_replay() {
            return is_given_up;
        }
        if id.is_deferred() && !is_overtaken {
            self.allow_probes(&id.conversation, PROBES);
            if !self.jobs.contains_key(&JobId::backlog(&id.conversation)) {
                self.edit(id, Job::begin_probe);
            }
        } else if id.is_backlog()
            && let Some(target) = self.deferred_in_order(&id.conversation).map(|(id, _)| id.clone())
        {
            self.move_entry(id, &target, sent);
            self.allow_probes(&id.conversation, probes.saturating_sub(1));
        } else if has_room && (id.is_backlog() || has_several) {
            let key = notes::deferred_key(self.next_serial(now_ms), &id.conversation);
            self.move_entry(id, &JobId { conversation: id.conversation.clone(), rank: DEFERRED_RANK, key }, sent);
            if id.is_backlog() {
                self.allow_probes(&id.conversation, PROBES);
            }
        }
        false
    }

    fn allow_probes(&mut self, conversation: &str, probes: u32) {
        if let Some(backlog) = self.jobs.get_mut(&JobId::backlog(conversation)) {
            backlog.probes = probes;
        }
    }

    /// Moves a job's first entry to a deferred job. A new one inherits the failures.
    fn move_entry(&mut self, from: &JobId, to: &JobId, sent: &FeedEntry) {
        let failures = self.change(from, |job| {
            let failures = WebhookBacklog { from_seq: 0, to_seq: 0, markers: Vec::new(), ..job.note.clone() };
            job.advance(sent);
            job.clear_failures();
            (job.note.due_ms, job.note.not_before_ms) = (failures.not_before_ms, failures.not_before_ms);
            failures
        });
        self.change(to, |job| {
            if job.is_finished() {
                (job.note, job.batch_limit) = (failures, Some(1));
            }
            job.adopt(sent);
        });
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
pub(crate) fn backoff_ms(attempts: u32, retry_for_ms: u64, jitter: u64) -> u64 {
    Backoff { max_ms: RETRY.max_ms.min(retry_for_ms / 8), ..RETRY }.equal_jitter_ms(attempts.saturating_sub(1), jitter)
}
