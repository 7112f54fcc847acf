//! Follows one shard's feed, and runs its batches, rounds and rings when the engine says that they are due.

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
use stentor_engine::push::{
    MAX_AGE_MS, delay_ms,
    message::may_notify,
    rings::Rings,
    round_ms,
    rounds::{Rounds, Step},
    rtc::Task,
    schedule::{Batch, Schedule},
};
use stentor_proto::{
    Message,
    internal::{FeedItem, FeedNote, PushRound},
    reason::Reason,
    v1::{FeedEntry, FeedEntryKind, Refusal},
};
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};

use super::{decide::Sink, dispatch::Dispatcher, reminders};
use stentor_worker::ShardFeed;

const READ_ENTRIES: u32 = 1_024;
/// The longest wait for first attempts, before the feed's position moves on or a round takes its next step.
const SEND_TIMEOUT: Duration = Duration::from_secs(10);
/// The same before a call's next task. A slow service for one device delays the stops of the others by this much.
const RING_TIMEOUT: Duration = Duration::from_secs(1);

/// The end of a job.
enum Done {
    /// A batch is queued. The receiver closes when all its notifications have had an attempt.
    Decided(Batch, bool, mpsc::Receiver<()>),
    Sent(Batch),
    Stepped(Step, String),
    Rang(Box<Task>),
    Reminded(Batch),
}

pub(super) async fn run(dispatcher: Arc<Dispatcher>, feed: ShardFeed) -> Result<(), Refusal> {
    let (app, progress) = (dispatcher.app.clone(), feed.progress());
    let notes = feed.own_notes(b"", |key| std::str::from_utf8(key).ok()).await?;
    let mut rounds = Rounds::new(notes.into_iter().filter_map(saved_round).collect());
    let (mut schedule, mut rings) = (Schedule::new(feed.position()), Rings::default());
    let mut reminders = Schedule::new(feed.position());
    let is_busy = Arc::new(AtomicBool::new(true));
    let flags = [is_busy.clone(), dispatcher.is_busy.clone()];
    feed.stop_when_idle(move |_| !flags.iter().any(|is_busy| is_busy.load(Relaxed)));
    // As a stream, a read goes on while other branches complete.
    let mut reads = stream::unfold(feed, read).boxed();
    let mut jobs: FuturesUnordered<BoxFuture<'static, Done>> = FuturesUnordered::new();
    loop {
        let (now_ms, integrations) = (app.now_ms(), app.integrations());
        while let Some(task) = rings.poll(now_ms) {
            jobs.push(Box::pin(ring(dispatcher.clone(), task)));
        }
        while let Some(batch) = schedule.poll(now_ms) {
            jobs.push(Box::pin(notify(dispatcher.clone(), batch)));
        }
        while let Some(batch) = reminders.poll(now_ms) {
            jobs.push(Box::pin(remind(dispatcher.clone(), batch)));
        }
        while let Some(due) = rounds.poll(now_ms, round_ms(&integrations).into()) {
            jobs.push(Box::pin(step(dispatcher.clone(), due)));
        }
        for (conversation, round) in rounds.take_changes() {
            match round {
                Some(round) => progress.put_note(conversation, round.encode_to_vec()),
                None => progress.remove_note(conversation),
            }
        }
        progress.done(schedule.done().min(reminders.done()).min(rings.hold().unwrap_or(u64::MAX)));
        let due_ms =
            [schedule.due_ms(), reminders.due_ms(), rounds.due_ms(), rings.due_ms()].into_iter().flatten().min();
        is_busy.store(due_ms.is_some() || !jobs.is_empty(), Relaxed);
        let wait = Duration::from_millis(due_ms.unwrap_or_default().saturating_sub(now_ms));
        tokio::select! {
            biased;
            () = dispatcher.queue.closed() => return Err(Reason::Internal.with("the push dispatcher has stopped")),
            Some(done) = jobs.next() => match done {
                Done::Decided(batch, needs_round, unsent) => {
                    if needs_round {
                        rounds.add(&batch.conversation, batch.after_seq, batch.upto_seq);
                    }
                    schedule.decided(&batch, app.now_ms(), delay_ms(&integrations).into());
                    jobs.push(Box::pin(sent(unsent, Done::Sent(batch))));
                }
                Done::Sent(batch) => schedule.release(batch.hold),
                Done::Stepped(step, next) => rounds.stepped(&step.conversation, next),
                Done::Rang(task) => rings.finish(*task),
                Done::Reminded(batch) => {
                    reminders.decided(&batch, app.now_ms(), 0);
                    reminders.release(batch.hold);
                }
            },
            Some(items) = reads.next(), if schedule.has_room() && rings.has_room() && reminders.has_room() => {
                let items = items?;
                add_reminders(&mut reminders, &items, app.now_ms());
                add(&mut schedule, &mut rings, items, app.now_ms(), delay_ms(&app.integrations()).into());
            }
            () = sleep(wait), if due_ms.is_some() => {}
        }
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

fn add(schedule: &mut Schedule, rings: &mut Rings, items: Vec<FeedItem>, now_ms: u64, delay_ms: u64) {
    for FeedItem { position, entry } in items {
        // Restored and imported history has another kind.
        let entry =
            entry.filter(|it| it.kind() == FeedEntryKind::Event && now_ms.saturating_sub(it.time_ms) <= MAX_AGE_MS);
        if let Some(FeedEntry { conversation, event: Some(event), .. }) = &entry {
            rings.add(schedule.position(), conversation, event, now_ms);
        }
        match entry.filter(|it| it.event.as_ref().is_some_and(may_notify)) {
            Some(entry) => {
                schedule.add(position, entry.conversation, entry.to_seq, entry.time_ms.min(now_ms) + delay_ms)
            }
            None => schedule.skip(position),
        }
    }
}

/// Reminders do not wait for the delay.
fn add_reminders(schedule: &mut Schedule, items: &[FeedItem], now_ms: u64) {
    for FeedItem { position, entry } in items {
        let is_new =
            |it: &&FeedEntry| it.kind() == FeedEntryKind::Event && now_ms.saturating_sub(it.time_ms) <= MAX_AGE_MS;
        match entry.as_ref().filter(is_new).and_then(|it| reminders::name(&it.conversation, it.event.as_ref()?)) {
            Some(name) => schedule.add(*position, name, 0, now_ms),
            None => schedule.skip(*position),
        }
    }
}

fn sink(dispatcher: &Dispatcher) -> (Sink, mpsc::Receiver<()>) {
    let (unsent, all_sent) = mpsc::channel(1);
    (Sink { queue: dispatcher.queue.clone(), unsent }, all_sent)
}

async fn notify(dispatcher: Arc<Dispatcher>, batch: Batch) -> Done {
    let (sink, unsent) = sink(&dispatcher);
    let needs_round = dispatcher.app.notify(&batch, &sink).await;
    Done::Decided(batch, needs_round, unsent)
}

async fn ring(dispatcher: Arc<Dispatcher>, mut task: Task) -> Done {
    let (sink, mut unsent) = sink(&dispatcher);
    dispatcher.app.run_call_task(&mut task, &sink).await;
    drop(sink);
    let _ = timeout(RING_TIMEOUT, unsent.recv()).await;
    Done::Rang(Box::new(task))
}

async fn remind(dispatcher: Arc<Dispatcher>, batch: Batch) -> Done {
    let (sink, unsent) = sink(&dispatcher);
    dispatcher.app.remind(&batch, &sink).await;
    drop(sink);
    sent(unsent, Done::Reminded(batch)).await
}

/// The wait for the attempts paces a channel.
async fn step(dispatcher: Arc<Dispatcher>, step: Step) -> Done {
    let (sink, unsent) = sink(&dispatcher);
    let next = dispatcher.app.step(&step, &sink).await;
    drop(sink);
    sent(unsent, Done::Stepped(step, next)).await
}

async fn sent(mut unsent: mpsc::Receiver<()>, done: Done) -> Done {
    let _ = timeout(SEND_TIMEOUT, unsent.recv()).await;
    done
}
