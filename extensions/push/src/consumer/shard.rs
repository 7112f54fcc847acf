//! Follows one shard's feed, and runs its jobs, rounds and rings when `decisions` says that they are due.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::{
    StreamExt,
    future::BoxFuture,
    stream::{self, FuturesUnordered},
};
use parking_lot::Mutex;
use stentor_api::decisions::push::{decide::MAX_AGE_MS, rtc::Task};
use stentor_engine::integrations::push::round_ms;
use stentor_proto::{
    Message,
    internal::{FeedItem, FeedNote, PushJob, PushJobKind, PushRound},
    reason::Reason,
    v1::{FeedEntry, FeedEntryKind, Refusal},
};
use stentor_worker::{Progress, ShardFeed};
use tokio::time::{sleep, timeout};

use super::{
    app::App,
    dispatch::Dispatcher,
    notice::{Run, Sink},
    rtc,
};
use crate::decisions::{
    job,
    pending::{Pending, Recipient, Recipients},
    rings::Rings,
    rounds::{Rounds, Step},
    schedule::{Batch, Schedule},
};

const READ_ENTRIES: u32 = 1_024;
/// The longest wait for first attempts before a call's next task. A slow service delays the stops of other devices by this much.
const RING_TIMEOUT: Duration = Duration::from_secs(1);
const USER_JOB_TIMEOUT: Duration = Duration::from_secs(3);
/// How often pending notifications are checked for notes and reruns.
const CHECKPOINT_MS: u64 = 500;

type JobOf = fn(&FeedEntry) -> Option<PushJob>;
/// The jobs of each schedule, and whether they wait for the app's delay.
const SCHEDULES: [(JobOf, bool); 3] = [(job::of_message, true), (job::of_reminder, false), (job::follow_up, true)];

/// The end of a job.
enum Done {
    /// With the schedule's index, and whether the batch needs a round.
    Decided(usize, Batch, bool),
    Reran(PushJob),
    /// With the conversation, and where its scan continues.
    Stepped(String, String),
    Rang(Box<Task>),
}

struct Shard {
    dispatcher: Arc<Dispatcher>,
    progress: Progress,
    schedules: [Schedule; 3],
    rounds: Rounds,
    rings: Rings,
    pending: Arc<Mutex<Pending>>,
    checkpoint_ms: u64,
    jobs: FuturesUnordered<BoxFuture<'static, Done>>,
}

/// The runtime saves the progress after a run, so an orderly stop repeats only what is in flight.
impl Drop for Shard {
    fn drop(&mut self) {
        self.checkpoint(u64::MAX);
    }
}

pub(super) async fn run(dispatcher: Arc<Dispatcher>, feed: ShardFeed) -> Result<(), Refusal> {
    let (app, slots) = (dispatcher.app.clone(), feed.slots());
    let notes = feed.own_notes(b"", |key| std::str::from_utf8(key).ok()).await?;
    let mut shard = Shard {
        dispatcher: dispatcher.clone(),
        progress: feed.progress(),
        schedules: SCHEDULES.map(|_| Schedule::new(feed.position())),
        pending: Arc::new(Mutex::new(Pending::new(&notes, |it| slots.contains(&job::slot(app.id.as_str(), it).0)))),
        rounds: Rounds::new(notes.into_iter().filter_map(saved_round).collect()),
        rings: Rings::default(),
        checkpoint_ms: 0,
        jobs: FuturesUnordered::new(),
    };
    let is_busy = Arc::new(AtomicBool::new(true));
    let flags = [is_busy.clone(), dispatcher.is_busy.clone()];
    feed.stop_when_idle(move |_| !flags.iter().any(|is_busy| is_busy.load(Relaxed)));
    // As a stream, a read goes on while other branches complete.
    let mut reads = stream::unfold(feed, read).boxed();
    loop {
        let now_ms = app.now_ms();
        shard.start_due(&app, now_ms);
        let (due_ms, has_room) = (shard.due_ms(), shard.has_room());
        is_busy.store(due_ms.is_some() || !shard.jobs.is_empty(), Relaxed);
        let wait = Duration::from_millis(due_ms.unwrap_or_default().saturating_sub(now_ms));
        tokio::select! {
            biased;
            () = dispatcher.queue.closed() => return Err(Reason::Internal.with("the push dispatcher has stopped")),
            Some(done) = shard.jobs.next() => shard.finish(&app, done),
            Some(items) = reads.next(), if has_room => shard.add(items?, app.now_ms(), app.delay_ms()),
            () = sleep(wait), if due_ms.is_some() => {}
        }
    }
}

impl Shard {
    fn add(&mut self, items: Vec<FeedItem>, now_ms: u64, delay_ms: u64) {
        for FeedItem { position, entry } in items {
            let entry = entry.filter(|it| now_ms.saturating_sub(it.time_ms) <= MAX_AGE_MS).unwrap_or_default();
            if let (FeedEntryKind::Event, Some(event)) = (entry.kind(), &entry.event) {
                self.dispatcher.app.remember_user(&event.sender);
                self.rings.add(self.schedules[0].position(), &entry.conversation, event, now_ms);
            }
            for (schedule, (job_of, is_delayed)) in self.schedules.iter_mut().zip(SCHEDULES) {
                let due_ms = entry.time_ms.min(now_ms) + if is_delayed { delay_ms } else { 0 };
                match job_of(&entry) {
                    // Follow-ups that wait for an unavailable shard must not stop new messages.
                    Some(job) if !schedule.has_room() && job::is_follow_up(&job) => {
                        let mut pending = self.pending.lock();
                        pending.add(&job, Some(schedule.position()), Recipient::ALL);
                        pending.remove(&job, Recipient::ALL, false);
                        schedule.skip(position);
                    }
                    Some(job) => schedule.add(position, job, due_ms),
                    None => schedule.skip(position),
                }
            }
        }
    }

    fn start_due(&mut self, app: &Arc<App>, now_ms: u64) {
        while let Some(task) = self.rings.poll(now_ms) {
            let sink = self.sink(rtc::job(&task), None, None);
            self.jobs.push(Box::pin(ring(app.clone(), task, sink)));
        }
        for at in 0..SCHEDULES.len() {
            while let Some(batch) = self.schedules[at].poll(now_ms) {
                let running = run_job(app.clone(), self.sink(batch.job.clone(), Some(batch.hold), None));
                self.jobs.push(Box::pin(async move { Done::Decided(at, batch, running.await) }));
            }
        }
        while let Some(Step { conversation, after_seq, upto_seq, after }) =
            self.rounds.poll(now_ms, round_ms(&app.integrations()).into())
        {
            let (kind, user) = (PushJobKind::Round.into(), 0);
            let job = PushJob { kind, conversation, user, after_seq, upto_seq, time_ms: now_ms };
            self.jobs.push(Box::pin(step(app.clone(), after, self.sink(job, None, None))));
        }
        if now_ms.abs_diff(self.checkpoint_ms) >= CHECKPOINT_MS || self.pending.lock().is_empty() {
            self.pending.lock().unpark(&app.integrations(), now_ms);
            let reruns = self.pending.lock().reruns(now_ms);
            for (job, hold, recipients) in reruns {
                let running = run_job(app.clone(), self.sink(job.clone(), hold, Some(recipients)));
                self.jobs.push(Box::pin(async move {
                    running.await;
                    Done::Reran(job)
                }));
            }
            self.checkpoint(now_ms);
        }
    }

    fn finish(&mut self, app: &App, done: Done) {
        match done {
            Done::Decided(at, batch, needs_round) => {
                if needs_round {
                    self.rounds.add(&batch.job.conversation, batch.job.after_seq, batch.job.upto_seq);
                }
                self.schedules[at].decided(&batch, app.now_ms(), app.delay_ms());
            }
            Done::Reran(job) => self.pending.lock().finish_rerun(&job),
            Done::Stepped(conversation, next) => self.rounds.stepped(&conversation, next),
            Done::Rang(task) => self.rings.finish(*task),
        }
    }

    /// Hands notes and position to the runtime. It saves the highest keys first, so the note of a round's unsent
    /// notifications precedes the round's own.
    fn checkpoint(&mut self, now_ms: u64) {
        let (notes, hold) = self.pending.lock().checkpoint(now_ms);
        notes.into_iter().for_each(|note| self.progress.put_note(note.key, note.value));
        for (conversation, round) in self.rounds.take_changes() {
            match round {
                Some(round) => self.progress.put_note(conversation, round.encode_to_vec()),
                None => self.progress.remove_note(conversation),
            }
        }
        self.progress.done(self.schedules.iter().map(Schedule::done).chain(self.rings.hold()).fold(hold, u64::min));
        self.checkpoint_ms = now_ms;
    }

    fn due_ms(&self) -> Option<u64> {
        let checkpoint_ms = (!self.pending.lock().is_empty()).then_some(self.checkpoint_ms + CHECKPOINT_MS);
        let others = [self.rounds.due_ms(), self.rings.due_ms(), checkpoint_ms];
        self.schedules.iter().map(Schedule::due_ms).chain(others).flatten().min()
    }

    fn has_room(&self) -> bool {
        let [messages, reminders, _] = &self.schedules;
        messages.has_room() && reminders.has_room() && self.rings.has_room() && self.pending.lock().has_room()
    }

    /// Only a rerun has `recipients`.
    fn sink(&self, job: PushJob, hold: Option<u64>, recipients: Option<Recipients>) -> Sink {
        let (is_rerun, pending) = (recipients.is_some(), Arc::downgrade(&self.pending));
        let run = Run { job, hold, recipients: recipients.unwrap_or_else(Recipients::all), is_rerun, pending };
        Sink::new(Arc::new(run), self.dispatcher.queue.clone())
    }
}

fn saved_round(note: FeedNote) -> Option<(String, PushRound)> {
    Some((String::from_utf8(note.key.to_vec()).ok()?, PushRound::decode(note.value).ok()?))
}

/// What has expired from the feed is too old to notify anybody.
async fn read(mut feed: ShardFeed) -> Option<(Result<Vec<FeedItem>, Refusal>, ShardFeed)> {
    let items = match feed.next(READ_ENTRIES).await {
        Err(refusal) if refusal.reason == Reason::FeedExpired.code() => feed.positions().await.map(|positions| {
            feed.seek(positions.first);
            vec![FeedItem { position: positions.first, entry: None }]
        }),
        items => items,
    };
    Some((items, feed))
}

/// After a failed read, the whole job runs again.
fn or_postponed<T: Default>(result: Option<T>, sink: &Sink) -> T {
    if result.is_none() {
        sink.run.postpone(sink.run.recipients.0.iter().copied());
    }
    result.unwrap_or_default()
}

async fn run_job(app: Arc<App>, sink: Sink) -> bool {
    // A user's job reads other shards. If one is down, such jobs must not fill the schedule.
    let limit = if sink.run.job.user == 0 { Duration::MAX } else { USER_JOB_TIMEOUT };
    let result = timeout(limit, Box::pin(app.run_job(&sink))).await;
    or_postponed(result.ok().flatten(), &sink)
}

async fn step(app: Arc<App>, after: String, sink: Sink) -> Done {
    let next = or_postponed(app.step(after, &sink).await, &sink);
    Done::Stepped(sink.run.job.conversation.clone(), next)
}

async fn ring(app: Arc<App>, mut task: Task, sink: Sink) -> Done {
    Box::pin(app.run_call_task(&mut task, &sink)).await;
    sink.attempted(RING_TIMEOUT).await;
    Done::Rang(Box::new(task))
}
