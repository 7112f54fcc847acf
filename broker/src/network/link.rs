//! The connection to one peer on one lane, shared by all shards. When it breaks, all pending requests fail at once.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use futures_util::{FutureExt, Stream, StreamExt};
use parking_lot::Mutex;
use rand::RngExt;
use stentor_flow::limits;
use stentor_proto::{
    Message as _,
    backoff::{Backoff, Draws},
    ids::{BrokerId, Incarnation, ReplicaId, ShardId},
    internal::{self, PeerBatch, PeerFrame, peer_frame::Message},
    line,
};
use stentor_transport::{Host, line::Dialler};
use thiserror::Error;
use tokio::{
    sync::{mpsc, oneshot},
    time::Instant,
};

use super::{
    replaced::{FENCED, REPLACED, Replaced},
    traffic::Remote,
};
use crate::base::{
    clocks::Clocks,
    metrics::Metrics,
    queue::{Batches, FrameQueue, Refused},
};

/// Which of the lines of a pair of brokers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    /// Heartbeats, votes, transfers: never behind a large append.
    Control,
    /// Log entries.
    Append,
}

const RECONNECT: Backoff = Backoff { first_ms: 20, max_ms: 500 };
/// A wall clock rides along when the last one is older than this; stamps want one of the last 2 s.
const BEAT_EVERY: Duration = Duration::from_millis(300);

/// Why a request has no answer. Whether the peer has acted on it is unknown, but for `NotConnected`.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub(crate) enum LinkError {
    /// There is no line: nothing was sent.
    #[error("not connected to broker {0}")]
    NotConnected(BrokerId),
    /// The line ended before the answer came.
    #[error("the line to broker {0} broke")]
    Broken(BrokerId),
    /// The peer refused.
    #[error("broker {0} refused: {1}")]
    Refused(BrokerId, String),
}

/// A peer's answer.
pub(crate) type PeerAnswer = Result<Message, LinkError>;

enum Waiter {
    Once(oneshot::Sender<PeerAnswer>),
    Replication(mpsc::UnboundedSender<(u64, PeerAnswer)>),
}

/// The outgoing line; connects, and connects again, by itself.
pub(crate) struct Link {
    peer: BrokerId,
    next_id: AtomicU64,
    state: Mutex<LinkState>,
    replaced: Arc<Replaced>,
}

#[derive(Default)]
struct LinkState {
    queue: Option<Arc<FrameQueue<PeerFrame>>>,
    /// In the order in which they were asked: that is the order in which they fail.
    pending: BTreeMap<u64, Waiter>,
}

/// Whom a request is from and to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Route {
    pub(crate) shard: ShardId,
    pub(crate) from: ReplicaId,
    pub(crate) to: ReplicaId,
}

impl Link {
    pub(crate) fn new(peer: BrokerId, replaced: &Arc<Replaced>) -> Arc<Self> {
        Arc::new(Self { peer, next_id: AtomicU64::new(1), state: Mutex::default(), replaced: replaced.clone() })
    }

    fn frame(&self, route: Route, id: u64, message: Message) -> PeerFrame {
        let (from, to) = (route.from.to_u64(), route.to.to_u64());
        PeerFrame { id, shard: route.shard.0, from, to, message: Some(message) }
    }

    /// One question, one answer.
    pub(crate) async fn ask(&self, route: Route, message: Message) -> PeerAnswer {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let (sender, receiver) = oneshot::channel();
        let queue = self.register(id, Waiter::Once(sender))?;
        // A caller that gives up (its timeout) must leave nothing behind.
        let _forget = Forget { link: self, ids: [id] };
        if !queue.push(self.frame(route, id, message), limits::PEER_SMALL_FRAME_BYTES) {
            return Err(LinkError::Broken(self.peer));
        }
        receiver.await.unwrap_or(Err(LinkError::Broken(self.peer)))
    }

    /// Sends a message that has no response, if there is a line with room for it.
    pub(crate) fn notify(&self, route: Route, message: Message) {
        let (frame, queue) = (self.frame(route, 0, message), self.state.lock().queue.clone());
        let bytes = frame.encoded_len();
        if let Some(queue) = queue {
            let _ = queue.try_push(frame, bytes);
        }
    }

    /// A request of a session. Its answer goes to `answers` under the id returned; `None`: there is no room for it, and
    /// nothing was done.
    pub(crate) fn send(
        &self,
        route: Route,
        message: Message,
        bytes: usize,
        answers: &mpsc::UnboundedSender<(u64, PeerAnswer)>,
    ) -> Result<Option<u64>, LinkError> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let queue = self.register(id, Waiter::Replication(answers.clone()))?;
        let refused = match queue.try_push(self.frame(route, id, message), bytes) {
            Ok(()) => return Ok(Some(id)),
            Err(refused) => refused,
        };
        self.forget(&[id]);
        match refused {
            Refused::Full => Ok(None),
            Refused::Closed => Err(LinkError::Broken(self.peer)),
        }
    }

    /// Returns when there is room for so many bytes, or no line.
    pub(crate) async fn room_for(&self, bytes: usize) {
        let queue = self.state.lock().queue.clone();
        if let Some(queue) = queue {
            queue.room_for(bytes).await;
        }
    }

    fn register(&self, id: u64, waiter: Waiter) -> Result<Arc<FrameQueue<PeerFrame>>, LinkError> {
        let mut state = self.state.lock();
        let queue = state.queue.clone().ok_or(LinkError::NotConnected(self.peer))?;
        state.pending.insert(id, waiter);
        Ok(queue)
    }

    /// Nobody waits for these answers any more.
    pub(crate) fn forget(&self, ids: &[u64]) {
        let mut state = self.state.lock();
        ids.iter().for_each(|id| {
            state.pending.remove(id);
        });
    }

    fn answered(&self, id: u64, answer: PeerAnswer) {
        let waiter = self.state.lock().pending.remove(&id);
        match waiter {
            Some(Waiter::Once(sender)) => drop(sender.send(answer)),
            Some(Waiter::Replication(sender)) => drop(sender.send((id, answer))),
            None => {}
        }
    }

    pub(super) fn connected(&self, queue: Arc<FrameQueue<PeerFrame>>) {
        self.state.lock().queue = Some(queue);
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.state.lock().queue.is_some()
    }

    /// The line is gone: everything pending fails.
    pub(crate) fn broken(&self) {
        let pending = {
            let mut state = self.state.lock();
            if let Some(queue) = state.queue.take() {
                queue.close();
            }
            std::mem::take(&mut state.pending)
        };
        for (id, waiter) in pending {
            let answer = Err(LinkError::Broken(self.peer));
            match waiter {
                Waiter::Once(sender) => drop(sender.send(answer)),
                Waiter::Replication(sender) => drop(sender.send((id, answer))),
            }
        }
    }

    pub(super) fn received(&self, frame: PeerFrame, clocks: &Clocks) {
        match frame.message {
            Some(Message::Beat(beat)) => clocks.heard(self.peer, beat.wall_ms, Instant::now()),
            Some(Message::Error(error)) => {
                if error.reason == REPLACED {
                    self.replaced.note(ShardId(frame.shard));
                } else if error.reason == FENCED {
                    self.replaced.note_fenced();
                }
                let refused = LinkError::Refused(self.peer, format!("{}: {}", error.reason, error.message));
                self.answered(frame.id, Err(refused));
            }
            Some(message) => self.answered(frame.id, Ok(message)),
            None => {}
        }
    }
}

struct Forget<'a> {
    link: &'a Link,
    ids: [u64; 1],
}

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.link.forget(&self.ids);
    }
}

impl Lane {
    /// The protocol of its line.
    pub(crate) fn protocol(self) -> line::Protocol {
        match self {
            Self::Control => line::CONTROL,
            Self::Append => line::APPEND,
        }
    }

    /// How often what else is ready may run before a batch is closed: the heartbeats of all shards, their entries, and the
    /// answers to both are made by as many tasks at the same moment. Each time costs a system call, so appends that come one at a
    /// time go at once.
    fn gathers(self, are_many: bool) -> usize {
        match self {
            Self::Control => 2,
            Self::Append => usize::from(are_many),
        }
    }
}

/// The batches of a queue, a little larger and fewer.
fn gathered(queue: Arc<FrameQueue<PeerFrame>>, lane: Lane) -> impl Stream<Item = Vec<PeerFrame>> + Send + 'static {
    futures_util::stream::unfold((Batches::of(queue), false), move |(mut batches, were_many)| async move {
        let mut frames = batches.next().await?;
        for _ in 0..lane.gathers(were_many || frames.len() > 1) {
            tokio::task::yield_now().await;
            if let Some(more) = batches.next().now_or_never().flatten() {
                frames.extend(more);
            }
        }
        let are_many = frames.len() > 1;
        Some((frames, (batches, are_many)))
    })
}

/// Frames of a queue as messages; on the control lane this process's wall clock rides along now and then, but
/// never alone: a silent leader must stay silent.
pub(crate) fn batches(
    queue: Arc<FrameQueue<PeerFrame>>,
    lane: Lane,
    own: BrokerId,
    host: Host,
) -> impl Stream<Item = PeerBatch> + Send + 'static {
    let from = ReplicaId { broker: own, incarnation: Incarnation(0) }.to_u64();
    let mut last_beat: Option<Instant> = None;
    gathered(queue, lane).map(move |mut frames| {
        let due = last_beat.is_none_or(|at| at.elapsed() >= BEAT_EVERY);
        if lane == Lane::Control && due {
            last_beat = Some(Instant::now());
            let beat = internal::Beat { wall_ms: host.machine_ms() };
            frames.push(PeerFrame { from, message: Some(Message::Beat(beat)), ..Default::default() });
        }
        PeerBatch { frames, ..Default::default() }
    })
}

/// Whose link, and how it gets to its peer.
pub(crate) struct Way {
    pub(crate) link: Arc<Link>,
    pub(crate) own: BrokerId,
    pub(crate) lane: Lane,
    pub(crate) dialler: Dialler,
    pub(crate) host: Host,
    pub(crate) remote: Remote,
}

/// Keeps a link connected until the task is dropped. `on_connect` runs after every successful attempt.
pub(crate) async fn run(
    way: Way,
    clocks: Arc<Clocks>,
    metrics: Arc<Metrics>,
    on_connect: impl Fn(BrokerId, Lane) + Send,
) {
    let (link, lane) = (&way.link, way.lane);
    let (mut failures, mut strange) = (0, false);
    loop {
        let started = Instant::now();
        match way.dialler.dial(lane.protocol()).await {
            Ok(line) => {
                strange = false;
                metrics.peer_connects.inc();
                let queue = FrameQueue::new(limits::PEER_QUEUE_BYTES);
                link.connected(queue.clone());
                on_connect(link.peer, lane);
                let outgoing = batches(queue, lane, way.own, way.host.clone()).map(|batch| match &*way.remote.load() {
                    Some(traffic) => traffic.outgoing(batch),
                    None => batch,
                });
                let hear = |batch: PeerBatch| {
                    if let Some(traffic) = &*way.remote.load() {
                        traffic.raft.inc_by(batch.encoded_len() as u64);
                    }
                    batch.frames.into_iter().for_each(|frame| link.received(frame, &clocks));
                };
                let ended = line.talk(limits::PEER_MESSAGE_BYTES, outgoing, hear).await;
                tracing::debug!(peer = %link.peer, ?lane, ?ended, "a line ended");
            }
            Err(error) => {
                // Not at each attempt.
                if error.kind() == std::io::ErrorKind::Unsupported && !std::mem::replace(&mut strange, true) {
                    tracing::error!(event = "broker_unusable", peer = %link.peer, %error, "cannot talk to this broker");
                }
                tracing::debug!(peer = %link.peer, ?lane, %error, "cannot connect");
            }
        }
        link.broken();
        wait_to_reconnect(&way.host, started, &mut failures).await;
    }
}

/// Backs off after an attempt to connect. One that lasted longer than the longest delay resets the backoff.
pub(super) async fn wait_to_reconnect(host: &Host, started: Instant, failures: &mut u32) {
    let attempt = if started.elapsed() > Duration::from_millis(RECONNECT.max_ms) { 0 } else { *failures };
    *failures = attempt.saturating_add(1);
    let wait_ms = RECONNECT.wait_ms(attempt, &mut Draws::new(host.rng().random()));
    tokio::time::sleep(Duration::from_millis(wait_ms)).await;
}

#[cfg(test)]
mod tests {
    use super::*;

    fn route() -> Route {
        Route { shard: ShardId(1), from: ReplicaId::default(), to: ReplicaId::default() }
    }

    #[tokio::test]
    async fn what_waits_on_a_broken_line_fails_at_once() {
        let link = Link::new(BrokerId(2), &Arc::default());
        let vote = || Message::Vote(internal::VoteRequest::default());
        assert_eq!(link.ask(route(), vote()).await, Err(LinkError::NotConnected(BrokerId(2))));
        link.connected(FrameQueue::new(1000));
        let asking = tokio::spawn({
            let link = link.clone();
            async move { link.ask(route(), vote()).await }
        });
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let id = link.send(route(), vote(), 10, &sender).unwrap().unwrap();
        while link.state.lock().pending.len() < 2 {
            tokio::task::yield_now().await;
        }
        link.broken();
        assert_eq!(asking.await.unwrap(), Err(LinkError::Broken(BrokerId(2))));
        assert_eq!(receiver.recv().await, Some((id, Err(LinkError::Broken(BrokerId(2))))));
    }

    #[test]
    fn whoever_is_refused_as_replaced_notes_the_shard() {
        let replaced = Arc::<Replaced>::default();
        let link = Link::new(BrokerId(2), &replaced);
        let error = |reason: &str| PeerFrame {
            shard: 7,
            message: Some(Message::Error(internal::PeerError { reason: reason.into(), ..Default::default() })),
            ..Default::default()
        };
        link.received(error("NO_REPLICA"), &Clocks::default());
        assert!(!replaced.has(ShardId(7)));
        link.received(error(REPLACED), &Clocks::default());
        assert!(replaced.has(ShardId(7)) && !replaced.has(ShardId(8)));
    }

    #[tokio::test]
    async fn a_caller_that_gave_up_leaves_nothing_behind() {
        let link = Link::new(BrokerId(2), &Arc::default());
        link.connected(FrameQueue::new(1000));
        let asking = tokio::spawn({
            let link = link.clone();
            async move { link.ask(route(), Message::Vote(internal::VoteRequest::default())).await }
        });
        while link.state.lock().pending.is_empty() {
            tokio::task::yield_now().await;
        }
        asking.abort();
        let _ = asking.await;
        assert!(link.state.lock().pending.is_empty());
    }

    #[tokio::test]
    async fn wall_clocks_ride_along_but_never_alone() {
        let queue = FrameQueue::new(1000);
        let mut control = batches(queue.clone(), Lane::Control, BrokerId(1), Host::real()).boxed();
        assert!(futures_util::poll!(control.next()).is_pending());
        queue.push(PeerFrame { id: 1, ..Default::default() }, 1);
        queue.push(PeerFrame { id: 2, ..Default::default() }, 1);
        let batch = control.next().await.unwrap();
        assert_eq!(batch.frames.len(), 3);
        assert!(matches!(batch.frames[2].message, Some(Message::Beat(_))));
    }

    #[tokio::test]
    async fn a_lone_append_leaves_at_once_and_several_wait_for_more() {
        let queue = FrameQueue::new(1000);
        let mut append = batches(queue.clone(), Lane::Append, BrokerId(1), Host::real()).boxed();
        for (frames, waits) in [(1, false), (2, true), (1, true), (1, false)] {
            (0..frames).for_each(|id| assert!(queue.push(PeerFrame { id, ..Default::default() }, 1)));
            assert_eq!(futures_util::poll!(append.next()).is_pending(), waits);
            if waits {
                assert_eq!(append.next().await.unwrap().frames.len() as u64, frames);
            }
        }
    }

    #[tokio::test]
    async fn what_many_tasks_send_at_one_moment_is_one_batch_of_the_control_lane() {
        let queue = FrameQueue::new(1000);
        let control = batches(queue.clone(), Lane::Control, BrokerId(1), Host::real());
        let first = tokio::spawn(async move { Box::pin(control).next().await });
        tokio::task::yield_now().await;
        for id in 1..=5 {
            let queue = queue.clone();
            tokio::spawn(async move { queue.push(PeerFrame { id, ..Default::default() }, 1) });
        }
        // Five heartbeats and a clock.
        assert_eq!(first.await.unwrap().unwrap().frames.len(), 6);
    }
}
