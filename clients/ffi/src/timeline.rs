//! A timeline that keeps itself current. One task owns the window, and each stream adds the pending sends, so that they
//! appear also while a load waits for the network.

use std::{
    collections::{HashMap, HashSet, VecDeque},
    sync::Arc,
    time::{Duration, SystemTime},
};

use stentor_client::{self as sdk, ClientError, ConversationId, Incoming, Seq, TimelineOptions};
use tokio::{
    sync::{broadcast, mpsc, oneshot, watch},
    time::{Instant, sleep, sleep_until},
};

use crate::{
    client::{NativeClient, Session, SyncMode, conversation_id},
    error::{Failure, Result, signed},
    event::Event,
    messages::{PendingSend, seq},
    pause::Current,
    queued::PendingChange,
    runtime::Task,
    stream::{NativeItem, NativeStream, Source},
};

/// The pause before a failed read is repeated, unless a connection comes first.
pub(crate) const RETRY_AFTER: Duration = Duration::from_secs(3);
/// How long an acknowledged send stays pending while its event has not arrived.
const ECHO_TIMEOUT: Duration = Duration::from_secs(5);
/// The most items that are applied between two states.
const BATCH: usize = 256;

/// What a screen shows of a conversation or a thread.
#[derive(Debug, Clone, Default, PartialEq, uniffi::Record)]
pub struct TimelineState {
    /// At most 150, the oldest first, with edits, deletions and reactions applied, also the user's queued ones.
    pub events: Vec<Event>,
    /// The user's sends that are not among the events yet. Show them last.
    pub pending: Vec<PendingSend>,
    /// False until the first page has been read.
    pub loaded: bool,
    pub has_older: bool,
    /// New events are not added while this is true.
    pub has_newer: bool,
    /// The seq to mark as read when the user has seen the last event.
    pub upto: i64,
    /// Why the events are missing or stale, such as `NOT_STORED`. The timeline tries again by itself.
    pub failure: Option<Failure>,
    /// Of a live room: about how many connections follow it.
    #[uniffi(default = 0)]
    pub viewers: i64,
    /// Of a live room: the applause since it was opened, by the number of the reaction.
    #[uniffi(default = [])]
    pub applause: Vec<i64>,
}

#[derive(Debug, Clone, Copy, uniffi::Enum)]
pub enum NativeLoad {
    Older,
    Newer,
    Latest,
    Around { seq: i64 },
}

type Request = (NativeLoad, oneshot::Sender<Result<()>>);

struct Window {
    conversation: ConversationId,
    timeline: sdk::Timeline,
    incoming: broadcast::Receiver<Arc<Incoming>>,
    current: watch::Receiver<Current>,
    /// That of the timeline's client.
    generation: u64,
    is_at_end: watch::Receiver<bool>,
    is_live_room: bool,
    loaded: bool,
    failure: Option<Failure>,
}

impl Window {
    async fn run(mut self, mut requests: mpsc::Receiver<Request>, states: &watch::Sender<TimelineState>) {
        loop {
            let read = self.read().await;
            self.loaded |= read.is_ok();
            if read.is_err() && self.current.has_changed().unwrap_or(false) {
                continue;
            }
            self.failure = read.err().map(Into::into);
            states.send_replace(self.state());
            let retries = self.failure.as_ref().is_some_and(is_temporary);
            let vanishes = self.timeline.vanishes_at().map(|at| until(at.0));
            let wait = vanishes.into_iter().chain(retries.then_some(RETRY_AFTER)).min();
            let mut current = self.current.clone();
            tokio::select! {
                Ok(()) = current.changed() => {}
                request = requests.recv() => {
                    let Some((load, reply)) = request else { return };
                    let result = self.load(load).await;
                    states.send_replace(self.state());
                    let _ = reply.send(result);
                }
                () = self.changed() => {}
                () = sleep(wait.unwrap_or_default()), if wait.is_some() => {}
            }
            // What was removed must not stay on the screen while the refresh waits.
            states.send_replace(self.state());
        }
    }

    /// Brings the window up to date. It waits for the end of a pause.
    async fn read(&mut self) -> std::result::Result<(), ClientError> {
        let (client, generation) = {
            let current = self.current.wait_for(|it| !it.is_paused()).await.map_err(|_| ClientError::Closed)?;
            (current.client.clone(), current.generation)
        };
        if generation != self.generation {
            self.timeline.set_client(&client).await?;
            self.generation = generation;
        }
        if self.loaded { self.timeline.refresh().await } else { self.timeline.latest().await }
    }

    /// Applies the session's items until one concerns this timeline, and then those that are waiting.
    async fn changed(&mut self) {
        loop {
            let incoming = self.incoming.recv().await.ok();
            if self.apply(incoming) {
                break;
            }
        }
        for _ in 0..self.incoming.len().min(BATCH) {
            let incoming = self.incoming.try_recv().ok();
            self.apply(incoming);
        }
    }

    /// `None` stands for lost items.
    fn apply(&mut self, incoming: Option<Arc<Incoming>>) -> bool {
        // After a change of the view, a timeline reads its whole window again.
        let stale =
            || Arc::new(Incoming::ViewChanged { conversation: self.conversation.clone(), view: <_>::default() });
        let incoming = incoming.unwrap_or_else(stale);
        self.timeline.set_follows(*self.is_at_end.borrow());
        // The next read fails with the cause.
        self.loaded &= !matches!(&*incoming, Incoming::Ended { conversation, .. } if self.is_live_room && *conversation == self.conversation);
        self.timeline.apply(&incoming) || self.failure.is_some() && matches!(*incoming, Incoming::Connected { .. })
    }

    async fn load(&mut self, load: NativeLoad) -> Result<()> {
        let loaded: std::result::Result<(), ClientError> = match load {
            NativeLoad::Older => return Ok(self.timeline.older().await?),
            NativeLoad::Newer => return Ok(self.timeline.newer().await?),
            NativeLoad::Latest => self.timeline.latest().await,
            NativeLoad::Around { seq: at } => self.timeline.around(seq(at)?).await,
        };
        self.loaded |= loaded.is_ok();
        Ok(loaded?)
    }

    fn state(&self) -> TimelineState {
        TimelineState {
            events: self.timeline.items().map(Into::into).collect(),
            pending: Vec::new(),
            loaded: self.loaded,
            has_older: self.timeline.has_older(),
            has_newer: self.timeline.has_newer(),
            upto: signed(self.timeline.upto().0),
            failure: self.failure.clone(),
            viewers: self.timeline.viewers().into(),
            applause: self.timeline.applause().iter().copied().map(signed).collect(),
        }
    }
}

/// Whether a read is worth repeating.
pub(crate) fn is_temporary(failure: &Failure) -> bool {
    failure.retryable || failure.outcome_unknown || failure.reason == "NOT_STORED"
}

/// The wait for a Unix time. It is at most a minute, because timers stand still while a phone sleeps.
pub(crate) fn until(time_ms: u64) -> Duration {
    Duration::from_millis(time_ms.saturating_sub(now_ms()).clamp(50, 60_000))
}

pub(crate) fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |now| now.as_millis() as u64)
}

struct States {
    of: Arc<NativeTimeline>,
    window: watch::Receiver<TimelineState>,
    outbox: watch::Receiver<VecDeque<String>>,
    enqueued: broadcast::Receiver<PendingSend>,
    /// The sends in their order. One that is not in the outbox waits for its event until a deadline.
    sends: Vec<(PendingSend, Option<Instant>)>,
    /// The changes in their order. One that has left the outbox is shown until the window changes, or until a deadline.
    changes: Vec<(PendingChange, Option<Instant>)>,
    last: Option<TimelineState>,
}

impl States {
    fn is_here(&self, send: &PendingSend) -> bool {
        let message = &send.message;
        let stays_in_thread =
            message.reply_to.is_some() && message.fields.get("stentor.thread").is_some_and(|value| value == "only");
        send.conversation == self.of.conversation.as_str()
            && match self.of.thread {
                Some(root) => message.reply_to == Some(signed(root.0)),
                None => !(self.of.without_thread_replies && stays_in_thread),
            }
    }

    /// Adds the new sends, and returns those in the outbox by client id.
    fn read_outbox(&mut self, mut queued: Vec<PendingSend>) -> HashMap<String, PendingSend> {
        queued.retain(|send| self.is_here(send));
        let mut enqueued: Vec<_> = (0..self.enqueued.len()).filter_map(|_| self.enqueued.try_recv().ok()).collect();
        enqueued.retain(|send| self.is_here(send));

        let announced: HashSet<_> = enqueued.iter().map(|send| &send.client_id).collect();
        let older = queued.iter().filter(|send| !announced.contains(&send.client_id));
        let mut known: HashSet<_> = self.sends.iter().map(|(send, _)| send.client_id.clone()).collect();
        let new = older.chain(&enqueued).filter(|send| known.insert(send.client_id.clone()));
        self.sends.extend(new.map(|send| (send.clone(), None)));
        queued.into_iter().map(|send| (send.client_id.clone(), send)).collect()
    }

    /// Applies the queued changes, and those whose event is on its way.
    fn apply_changes(&mut self, queued: Vec<PendingChange>, withdrawn: &VecDeque<String>, state: &mut TimelineState) {
        let (now, has_moved) = (Instant::now(), self.last.as_ref().is_some_and(|last| last.upto != state.upto));
        let ids: HashSet<_> = queued.iter().map(|it| it.client_id.clone()).collect();
        self.changes.retain_mut(|(change, deadline)| {
            let has_left = !ids.contains(&change.client_id) && !withdrawn.contains(&change.client_id);
            has_left && !has_moved && *deadline.get_or_insert(now + ECHO_TIMEOUT) > now
        });
        let is_here = |it: &PendingChange| it.conversation == self.of.conversation.as_str() && it.failure.is_none();
        self.changes.extend(queued.into_iter().filter(is_here).map(|change| (change, None)));
        self.changes.iter().for_each(|(change, _)| change.apply(&mut state.events));
    }

    fn current(&mut self) -> TimelineState {
        let withdrawn = self.outbox.borrow_and_update().clone();
        let (outbox, client) = (self.of.session.0.outbox_now(), self.of.session.0.client());
        let mut queued = self.read_outbox(outbox.sends);
        let mut state = self.window.borrow_and_update().clone();
        self.apply_changes(outbox.changes, &withdrawn, &mut state);
        let me = client.identity().map_or("", |me| me.user.as_str());
        let has_event = |id: &str| state.events.iter().any(|event| event.client_id == id && event.sender == me);

        // The outbox is in order, so an event of a later send means that the window has moved past the earlier ones.
        let arrived = self.sends.iter().rposition(|(send, _)| has_event(&send.client_id)).map_or(0, |last| last + 1);
        let (now, mut position) = (Instant::now(), 0);
        self.sends.retain_mut(|(send, deadline)| {
            position += 1;
            if let Some(stored) = queued.remove(&send.client_id) {
                (*send, *deadline) = (stored, None);
                return true;
            }
            let expects_event = position > arrived && send.failure.is_none() && !withdrawn.contains(&send.client_id);
            expects_event && !state.has_newer && *deadline.get_or_insert(now + ECHO_TIMEOUT) > now
        });
        let pending = self.sends.iter().map(|(send, _)| send).filter(|send| !has_event(&send.client_id));
        state.pending = pending.cloned().collect();
        state
    }
}

impl Source for States {
    async fn next(&mut self) -> Result<Option<NativeItem>> {
        while self.window.has_changed().is_ok() {
            let state = self.current();
            if self.last.as_ref() != Some(&state) {
                self.last = Some(state.clone());
                return Ok(Some(NativeItem::OfTimeline { state }));
            }
            let expires =
                self.sends.iter().filter_map(|it| it.1).chain(self.changes.iter().filter_map(|it| it.1)).min();
            tokio::select! {
                _ = self.window.changed() => {}
                _ = self.outbox.changed() => {}
                () = sleep_until(expires.unwrap_or_else(Instant::now)), if expires.is_some() => {}
            }
        }
        Ok(None)
    }
}

#[derive(uniffi::Object)]
pub struct NativeTimeline {
    session: Arc<Session>,
    conversation: ConversationId,
    thread: Option<Seq>,
    without_thread_replies: bool,
    requests: mpsc::Sender<Request>,
    is_at_end: watch::Sender<bool>,
    window: watch::Receiver<TimelineState>,
    task: Task<()>,
}

#[uniffi::export]
impl NativeClient {
    pub fn timeline(
        &self,
        conversation: String,
        thread: Option<i64>,
        without_thread_replies: bool,
    ) -> Result<Arc<NativeTimeline>> {
        let (conversation, generation) = (conversation_id(&conversation)?, self.core().generation());
        self.core().check_not_ended()?;
        let (thread, mut options) = (thread.map(seq).transpose()?, TimelineOptions::default());
        (options.thread, options.without_thread_replies) = (thread, without_thread_replies);
        options.folded = without_thread_replies || self.core().settings.mode == SyncMode::OnDemand;
        let timeline = self.core().client().timeline(&conversation, options);
        self.start_timeline(conversation, (thread, without_thread_replies), (timeline, generation), false)
    }

    pub async fn live_room(&self, conversation: String) -> Result<Arc<NativeTimeline>> {
        let conversation = conversation_id(&conversation)?;
        let (id, generation) = (conversation.clone(), self.core().generation());
        let timeline = self.run(|client| async move { Ok(client.live_room(&id, <_>::default()).await?) }).await?;
        self.start_timeline(conversation, (None, false), (timeline, generation), true)
    }

    pub async fn applaud(&self, conversation: String, reaction: i32) -> Result<()> {
        let conversation = conversation_id(&conversation)?;
        self.run(|client| async move { Ok(client.applaud(&conversation, reaction.cast_unsigned()).await?) }).await
    }
}

impl NativeClient {
    fn start_timeline(
        &self,
        conversation: ConversationId,
        (thread, without_thread_replies): (Option<Seq>, bool),
        (timeline, generation): (sdk::Timeline, u64),
        is_live_room: bool,
    ) -> Result<Arc<NativeTimeline>> {
        let core = Arc::clone(self.core());
        let ((requests, requested), (states, window)) = (mpsc::channel(1), watch::channel(TimelineState::default()));
        let is_at_end = watch::Sender::new(true);
        let owner = Window {
            conversation: conversation.clone(),
            timeline,
            incoming: core.timelines.subscribe(),
            current: core.current.subscribe(),
            generation,
            is_at_end: is_at_end.subscribe(),
            is_live_room,
            loaded: false,
            failure: None,
        };
        let task = Task::spawn(async move {
            tokio::select! {
                () = Box::pin(owner.run(requested, &states)) => {}
                () = core.ended() => {}
            }
            Ok(())
        })?;
        let session = Arc::clone(&self.session);
        Ok(Arc::new(NativeTimeline {
            session,
            conversation,
            thread,
            without_thread_replies,
            requests,
            is_at_end,
            window,
            task,
        }))
    }
}

#[uniffi::export]
impl NativeTimeline {
    pub fn states(self: Arc<Self>) -> Arc<NativeStream> {
        let states = States {
            of: Arc::clone(&self),
            window: self.window.clone(),
            outbox: self.session.0.outbox.subscribe(),
            enqueued: self.session.0.enqueued.subscribe(),
            sends: Vec::new(),
            changes: Vec::new(),
            last: None,
        };
        NativeStream::new(&self.session, states)
    }

    pub async fn load(&self, load: NativeLoad) -> Result<()> {
        let (reply, replied) = oneshot::channel();
        let _ = self.requests.send((load, reply)).await;
        replied.await.unwrap_or_else(|_| Err(Failure::local("CLOSED", "the timeline is closed").into()))
    }

    pub fn set_at_end(&self, is_at_end: bool) {
        self.is_at_end.send_replace(is_at_end);
    }

    pub fn stop(&self) {
        self.task.cancel();
    }
}
