//! Drives one app's queue of notifications: calls the push services, removes dead tokens, and reports the attempts.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use crate::{Outcome, target_of};
use stentor_engine::push::{
    decide::Verdict,
    queue::{Finish, Key, Queue, Retried, Ticket},
};
use stentor_proto::{
    ids::{ShardId, UserId},
    internal::PushRecord,
    v1::{PushAttempt, PushProvider},
};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{app::App, decide::Notice};

/// A notice that has waited longer is decided again before it is sent.
const FRESH_MS: u64 = 10_000;
/// How often attempts are reported to a shard, and how many at once. Rounds take half of them at most.
const REPORT_MS: u64 = 250;
const REPORTED: usize = 64;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The shortest time between two warnings about an app's credentials.
const WARNING_MS: u64 = 60_000;

/// The handle of the task. Dropping it drops the notifications that still wait.
pub(super) struct Dispatcher {
    pub(super) app: Arc<App>,
    pub(super) queue: mpsc::Sender<Notice>,
    /// Whether notifications or reports wait or are in flight.
    pub(super) is_busy: Arc<AtomicBool>,
    _task: JoinSet<()>,
}

impl Dispatcher {
    pub(super) fn start(app: Arc<App>) -> Self {
        let ((queue, notices), mut task) = (mpsc::channel(256), JoinSet::new());
        let state = State {
            app: app.clone(),
            queue: Queue::default(),
            records: BTreeMap::new(),
            report_ms: None,
            warned_ms: 0,
            counted: 0,
        };
        let is_busy = Arc::new(AtomicBool::new(false));
        task.spawn(state.run(notices, is_busy.clone()));
        Self { app, queue, is_busy, _task: task }
    }
}

struct State {
    app: Arc<App>,
    queue: Queue<Notice>,
    records: BTreeMap<ShardId, Vec<PushRecord>>,
    report_ms: Option<u64>,
    warned_ms: u64,
    /// This app's part of the gauge.
    counted: i64,
}

impl Drop for State {
    fn drop(&mut self) {
        self.app.metrics.waiting.dec_by(self.counted);
    }
}

impl State {
    async fn run(mut self, mut notices: mpsc::Receiver<Notice>, is_busy: Arc<AtomicBool>) {
        let (mut attempts, mut reports) = (JoinSet::new(), JoinSet::new());
        loop {
            let now_ms = self.app.now_ms();
            while let Some((ticket, notice)) = self.queue.pop(now_ms) {
                attempts.spawn(attempt(self.app.clone(), ticket, notice));
            }
            if self.report_ms.take_if(|due_ms| *due_ms <= now_ms).is_some() {
                for records in std::mem::take(&mut self.records).into_values() {
                    reports.spawn(report(self.app.clone(), records));
                }
            }
            let waiting = self.queue.waiting() as i64;
            self.app.metrics.waiting.inc_by(waiting - std::mem::replace(&mut self.counted, waiting));
            let due_ms = self.queue.due_ms().into_iter().chain(self.report_ms).min();
            is_busy.store(waiting > 0 || due_ms.is_some() || !attempts.is_empty() || !reports.is_empty(), Relaxed);
            let wait = Duration::from_millis(due_ms.unwrap_or_default().saturating_sub(now_ms));
            tokio::select! {
                biased;
                Some(ended) = attempts.join_next() => {
                    // After a panic the lane's count would be wrong, so the shards start a new dispatcher.
                    let Ok((ticket, notice, outcome)) = ended else { return };
                    self.finish(ticket, notice, outcome);
                }
                Some(_) = reports.join_next() => {}
                notice = notices.recv() => {
                    let Some(notice) = notice else { return };
                    self.accept(notice);
                }
                () = sleep(wait), if due_ms.is_some() => {}
            }
        }
    }

    fn accept(&mut self, notice: Notice) {
        if notice.verdict != Verdict::Notify {
            return self.skip(&notice);
        }
        let target = notice.to.token.as_ref().and_then(|token| target_of(token).ok().flatten());
        let lane = target.map(|target| target.service()).unwrap_or_default();
        let (user, mut conversation) = (notice.payload.user.clone(), notice.payload.conversation.clone());
        // Calls and messages do not replace each other. No id has a line break.
        conversation += if notice.payload.call == 0 { "" } else { "\ncall" };
        let (key, is_bulk) = (Key { user, device: notice.to.device.clone(), conversation }, notice.is_bulk);
        for dropped in self.queue.push(&lane, key, is_bulk, notice) {
            self.count(&dropped, "DROPPED", "too many notifications wait for this push service");
        }
    }

    fn finish(&mut self, ticket: Ticket, notice: Notice, outcome: Option<Outcome>) {
        let now_ms = self.app.now_ms();
        match &outcome {
            Some(outcome) => self.count(&notice, outcome.result(), outcome.reason()),
            None if notice.verdict == Verdict::Notify => {
                self.count(&notice, "DROPPED", "the message or the token is gone, or the ring is over")
            }
            None => self.skip(&notice),
        }
        if let Some(Outcome::BadCredentials(cause)) = &outcome
            && now_ms >= self.warned_ms + WARNING_MS
        {
            self.warned_ms = now_ms;
            tracing::warn!(event = "push_credentials_refused", app = %self.app.id, %cause, "a push service refuses the app");
        }
        let finish = match outcome {
            Some(Outcome::RetryAfter { wait, .. }) => {
                Finish::Retry(notice, wait.map_or(0, |wait| wait.as_millis() as u64))
            }
            Some(_) => Finish::Answered,
            None => Finish::Skipped,
        };
        let jitter = self.app.cluster.host().random::<u64>();
        if let Some(Retried::Dropped(notice)) = self.queue.finish(ticket, finish, now_ms, jitter) {
            self.count(&notice, "DROPPED", "all attempts have failed");
        }
    }

    fn skip(&mut self, notice: &Notice) {
        self.app.metrics.skipped.get_or_create(&[("reason", notice.verdict.code())]).inc();
        self.record(notice, notice.verdict.code(), notice.verdict.text());
    }

    fn count(&mut self, notice: &Notice, result: &'static str, message: &str) {
        let provider = match notice.provider() {
            PushProvider::Web => "web_push",
            PushProvider::Apns => "apns",
            PushProvider::Fcm => "fcm",
            PushProvider::Custom | PushProvider::Unspecified => "custom",
        };
        self.app.metrics.attempts.get_or_create(&[("provider", provider), ("result", result)]).inc();
        self.record(notice, result, message);
    }

    fn record(&mut self, Notice { payload, to, is_bulk, .. }: &Notice, result: &str, message: &str) {
        let Ok(shard) = self.app.cluster.shard_of(&self.app.id, &payload.conversation) else { return };
        let (records, time_ms) = (self.records.entry(shard).or_default(), self.app.now_ms());
        if records.len() >= if *is_bulk { REPORTED / 2 } else { REPORTED } {
            return;
        }
        let message = stentor_engine::push::message::clip(message, 256);
        let attempt =
            Some(PushAttempt { device: to.device.clone(), seq: payload.seq, time_ms, result: result.into(), message });
        records.push(PushRecord { user: payload.user.clone(), conversation: payload.conversation.clone(), attempt });
        self.report_ms = self.report_ms.or(Some(time_ms + REPORT_MS));
    }
}

/// Without an outcome, the push service was not called.
async fn attempt(app: Arc<App>, ticket: Ticket, mut notice: Notice) -> (Ticket, Notice, Option<Outcome>) {
    let _unsent = notice.unsent.take();
    let is_over = (1..=app.now_ms()).contains(&notice.payload.ring_until_ms);
    if ticket.attempts > 0 || is_over || app.now_ms().saturating_sub(notice.decided_ms) > FRESH_MS {
        match Box::pin(app.decide_again(&notice)).await {
            Some(fresh) if fresh.verdict == Verdict::Notify => notice = fresh,
            other => return (ticket, other.unwrap_or(notice), None),
        }
    }
    let integrations = app.integrations();
    let outcome = app.sender.send(&integrations, &notice.to, &notice.payload, app.now_ms()).await;
    if matches!(outcome, Outcome::DeadToken(_))
        && let Ok(user) = UserId::new(&notice.payload.user)
    {
        // If this fails, the next notification finds the token dead again.
        let _ = timeout(REQUEST_TIMEOUT, app.handlers.remove_dead_push_token(&app.id, &user, notice.to.id)).await;
    }
    (ticket, notice, Some(outcome))
}

/// Attempts only explain, so a failed report is not repeated.
async fn report(app: Arc<App>, records: Vec<PushRecord>) {
    let _ = timeout(REQUEST_TIMEOUT, app.handlers.note_push_attempts(&app.id, records)).await;
}
