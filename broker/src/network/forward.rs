//! Forwards commands and reads to another broker. A request that may have been sent is never reported as not sent.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use futures_util::StreamExt;
use parking_lot::Mutex;
use stentor_api::{
    FeedHints, Uplink,
    overload::{Gate, ShedCounters},
};
use stentor_control::overload::{Owner, Policy};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::BrokerId,
    internal::{
        BrokerBatch, BrokerFrame, GatewayBatch, GatewayFrame, broker_frame::Frame as In, gateway_frame::Frame as Out,
    },
};
use stentor_raft_store::Store;
use stentor_transport::{Host, line::LineError};
use tokio::{sync::oneshot, time::Instant};

use super::link::wait_to_reconnect;
use crate::base::{
    queue::{Batches, FrameQueue},
    reports::Reports,
};

/// Why a call has no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoAnswer {
    /// Nothing was sent.
    NotSent,
    /// Nothing was sent, because too much waits for this peer.
    Overloaded,
    /// It was sent, and what became of it is unknown.
    Unknown,
}

/// The calls to one peer.
pub(crate) struct Forwarder {
    peer: BrokerId,
    feed_hints: Arc<FeedHints>,
    reports: Arc<Reports>,
    gate: Gate,
    next_id: AtomicU64,
    state: Mutex<ForwarderState>,
}

#[derive(Default)]
struct ForwarderState {
    queue: Option<Arc<FrameQueue<GatewayFrame>>>,
    /// In the order of the calls: that is the order in which their callers hear of a broken line.
    pending: BTreeMap<u64, oneshot::Sender<In>>,
}

impl Forwarder {
    pub(crate) fn new(
        peer: BrokerId,
        feed_hints: Arc<FeedHints>,
        reports: Arc<Reports>,
        shed: &ShedCounters,
    ) -> Arc<Self> {
        let gate = Gate::new(Policy::FORWARDED, "forwarded", shed);
        Arc::new(Self { peer, feed_hints, reports, gate, next_id: AtomicU64::new(1), state: Mutex::default() })
    }

    /// Sends a frame that has no id. It is lost if the line is down or full.
    pub(crate) fn send(&self, frame: Out) {
        let (frame, queue) = (GatewayFrame { frame: Some(frame) }, self.state.lock().queue.clone());
        if let Some(queue) = queue {
            let bytes = frame.encoded_len();
            let _ = queue.try_push(frame, bytes);
        }
    }

    /// Sends the frame that `make` gives for an id, and waits for its answer.
    pub(crate) async fn call(&self, make: impl FnOnce(u64) -> Out) -> Result<In, NoAnswer> {
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let frame = make(id);
        let bytes = frame.encoded_len();
        let mut permit = self.gate.admit(Owner::of_frame(&frame), bytes).map_err(|_| NoAnswer::Overloaded)?;
        let frame = GatewayFrame { frame: Some(frame) };
        let (sender, receiver) = oneshot::channel();
        let queue = {
            let mut state = self.state.lock();
            let queue = state.queue.clone().ok_or(NoAnswer::NotSent)?;
            state.pending.insert(id, sender);
            queue
        };
        let _forget = Forget(self, id);
        if queue.try_push(frame, bytes).is_err() {
            return Err(NoAnswer::NotSent);
        }
        receiver.await.inspect(|_| permit.mark_served()).map_err(|_| NoAnswer::Unknown)
    }

    fn received(&self, frame: BrokerFrame) {
        let Some(frame) = frame.frame else { return };
        let id = match &frame {
            In::Proposed(done) => done.id,
            In::Read(done) => done.id,
            In::Heads(done) => done.id,
            In::Lookup(done) => done.id,
            In::FeedMoved(moved) => return self.feed_hints.moved(moved.clone()),
            In::Pong(pong) => return self.reports.keep(pong.report.clone()),
            In::Interest(_)
            | In::Live(_)
            | In::Beat(_)
            | In::Head(_)
            | In::Signal(_)
            | In::AddressedSignal(_)
            | In::Received(_)
            | In::ReadMoved(_)
            | In::Validated(_)
            | In::Expired(_) => return,
        };
        let waiting = self.state.lock().pending.remove(&id);
        if let Some(waiting) = waiting {
            drop(waiting.send(frame));
        }
    }

    /// The line is gone, and with it every answer.
    pub(crate) fn broken(&self) {
        let mut state = self.state.lock();
        if let Some(queue) = state.queue.take() {
            queue.close();
            self.feed_hints.renew();
        }
        // Dropping the senders tells the callers.
        state.pending.clear();
    }
}

struct Forget<'a>(&'a Forwarder, u64);

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.0.state.lock().pending.remove(&self.1);
    }
}

/// Keeps the line open until the task is dropped.
pub(crate) async fn run(forwarder: Arc<Forwarder>, uplink: Uplink, store: Arc<Store>, host: Host) {
    let mut failures = 0;
    loop {
        let started = Instant::now();
        if let Err(error) = attached(&forwarder, &uplink, &store).await {
            tracing::debug!(peer = %forwarder.peer, %error, "not attached");
        }
        forwarder.broken();
        wait_to_reconnect(&host, started, &mut failures).await;
    }
}

async fn attached(forwarder: &Forwarder, uplink: &Uplink, store: &Store) -> Result<(), LineError> {
    let queue = FrameQueue::new(Policy::FORWARDED.capacity());
    let cluster_id = store.identity().map(|identity| identity.cluster_id).unwrap_or_default();
    let outgoing = Batches::of(queue.clone()).map(|frames| GatewayBatch { frames });
    let mut welcome = false;
    let hear = |batch: BrokerBatch| {
        if std::mem::replace(&mut welcome, true) {
            batch.frames.into_iter().for_each(|frame| forwarder.received(frame));
        } else {
            forwarder.state.lock().queue = Some(queue.clone());
            forwarder.feed_hints.renew();
        }
    };
    uplink.talk(cluster_id, limits::PEER_MESSAGE_BYTES, outgoing, hear).await
}
