//! One `Attach` line to each broker, reconnected with back-off. Frames are sent in queue order, in batches. A link
//! never resends: `shard` retries what a broken line has lost.

use std::{collections::BTreeMap, sync::Arc, time::Duration, vec};

use arc_swap::ArcSwap;
use futures_util::{Stream, stream};
use parking_lot::Mutex;
use stentor_api::{Uplink, Uplinks};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    backoff::Backoff,
    ids::BrokerId,
    internal::{BrokerBatch, GatewayBatch, GatewayFrame, NodeReport, gateway_frame::Frame},
};
use stentor_transport::{Address, Host, line::LineError, tls::ClientTls};
use tokio::{
    sync::Notify,
    task::{AbortHandle, JoinSet},
    time::Instant,
};

use crate::core::Core;

/// A batch closes here: two of them fill a frame of the transport.
const BATCH_BYTES: usize = 64 * 1024;
const BATCH_FRAMES: usize = 512;
/// The largest batch that is accepted from a broker: a page with the largest record, with room.
const MAX_BATCH_BYTES: usize = 16 * 1024 * 1024;
/// Before a broken line is opened again.
const REOPEN: Backoff = Backoff { first_ms: 20, max_ms: 1_000 };

#[derive(Default)]
struct Queue {
    frames: Vec<GatewayFrame>,
    bytes: usize,
    up: bool,
    /// More waited than may: the line is given up.
    stuck: bool,
}

/// The outgoing side of one line.
#[derive(Default)]
struct Link {
    queue: Mutex<Queue>,
    notify: Notify,
}

impl Link {
    fn send(&self, frames: &mut Vec<GatewayFrame>) -> bool {
        let mut queue = self.queue.lock();
        let bytes: usize = frames.iter().map(frame_bytes).sum();
        if !queue.up {
            return false;
        }
        if queue.bytes + bytes > limits::LINK_QUEUE_BYTES {
            (queue.up, queue.stuck) = (false, true);
            drop(queue);
            self.notify.notify_one();
            return false;
        }
        queue.bytes += bytes;
        queue.frames.append(frames);
        drop(queue);
        self.notify.notify_one();
        true
    }

    fn set_up(&self, up: bool) {
        *self.queue.lock() = Queue { up, ..Queue::default() };
    }

    /// What waits, or `None` when the line was given up.
    fn take(&self) -> Option<Vec<GatewayFrame>> {
        let mut queue = self.queue.lock();
        queue.bytes = 0;
        (!queue.stuck).then(|| std::mem::take(&mut queue.frames))
    }
}

fn frame_bytes(frame: &GatewayFrame) -> usize {
    match &frame.frame {
        Some(Frame::Propose(propose)) => propose.command.len() + 32,
        _ => frame.encoded_len(),
    }
}

/// The lines to all brokers of the cluster.
pub(crate) struct Links {
    pub(crate) uplinks: Arc<Uplinks>,
    links: ArcSwap<BTreeMap<BrokerId, Arc<Link>>>,
}

impl Links {
    pub(crate) fn new(host: &Host, own: NodeReport, faults: stentor_api::FaultGauges) -> Self {
        let uplinks = Uplinks::new(host.clone(), own, faults);
        Self { uplinks, links: ArcSwap::default() }
    }

    /// Whether frames can be queued for this broker.
    pub(crate) fn is_up(&self, broker: BrokerId) -> bool {
        self.links.load().get(&broker).is_some_and(|link| link.queue.lock().up)
    }

    /// All that there are, ascending.
    pub(crate) fn brokers(&self) -> Vec<BrokerId> {
        self.links.load().keys().copied().collect()
    }

    fn change(&self, change: impl Fn(&mut BTreeMap<BrokerId, Arc<Link>>)) {
        self.links.rcu(|links| {
            let mut links = BTreeMap::clone(links);
            change(&mut links);
            links
        });
    }

    /// Queues frames in their order. False when the line is down: nothing was queued.
    pub(crate) fn send(&self, broker: BrokerId, frames: &mut Vec<GatewayFrame>) -> bool {
        self.links.load().get(&broker).is_some_and(|link| link.send(frames))
    }

    /// Bytes of frames that wait for the slowest broker.
    pub(crate) fn queue_bytes(&self) -> usize {
        self.links.load().values().map(|link| link.queue.lock().bytes).max().unwrap_or(0)
    }

    /// How many lines are up.
    pub(crate) fn up(&self) -> usize {
        self.links.load().values().filter(|link| link.queue.lock().up).count()
    }
}

/// Keeps a line to every broker that the placement names; all end when this is dropped.
pub(crate) struct Lines {
    tls: ClientTls,
    pub(crate) tasks: JoinSet<()>,
    open: BTreeMap<BrokerId, (Address, AbortHandle)>,
}

impl Lines {
    pub(crate) fn new(tls: ClientTls) -> Self {
        Self { tls, tasks: JoinSet::new(), open: BTreeMap::new() }
    }

    /// Begins and ends lines, so that there is one to each broker where it is now.
    pub(crate) fn follow(&mut self, core: &Arc<Core>) {
        let wanted = core.brokers();
        let gone =
            |broker: &BrokerId, addr: &Address| wanted.iter().all(|known| (known.id, &known.addr) != (*broker, addr));
        let ended = self.open.iter().filter(|(broker, (addr, _))| gone(broker, addr));
        let ended: Vec<BrokerId> = ended.map(|(broker, _)| *broker).collect();
        for broker in ended {
            if let Some((_, task)) = self.open.remove(&broker) {
                task.abort();
                core.links.change(|links| drop(links.remove(&broker)));
                core.link_down(broker);
            }
        }
        for known in wanted.iter() {
            if self.open.contains_key(&known.id) {
                continue;
            }
            let link = Arc::new(Link::default());
            core.links.change(|links| drop(links.insert(known.id, link.clone())));
            let uplink = core.links.uplinks.add(known.id, core.host.dialler(known.addr.clone(), &self.tls));
            let task = self.tasks.spawn(run(core.clone(), known.id, link, uplink));
            self.open.insert(known.id, (known.addr.clone(), task));
        }
    }
}

/// Keeps the line to one broker open until the task is dropped.
async fn run(core: Arc<Core>, broker: BrokerId, link: Arc<Link>, uplink: Uplink) {
    let mut failures = 0u32;
    loop {
        let began = Instant::now();
        match carry(&core, broker, &link, &uplink).await {
            // A line that lasted, or an attempt that timed out, needs no backoff.
            _ if began.elapsed() > Duration::from_millis(REOPEN.max_ms) => failures = 0,
            Ok(()) => {}
            Err(LineError::Broken(error)) if error.kind() == std::io::ErrorKind::Unsupported && failures == 0 => {
                tracing::error!(event = "broker_unusable", %broker, %error, "cannot talk to this broker");
            }
            Err(error) => tracing::debug!(%broker, %error, "cannot attach"),
        }
        // With jitter, gateways that lost the same broker do not come back at the same moment.
        let pause = REOPEN.equal_jitter_ms(failures, core.host.random());
        failures = failures.saturating_add(1);
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
}

async fn carry(core: &Core, broker: BrokerId, link: &Link, uplink: &Uplink) -> Result<(), LineError> {
    let mut welcome = false;
    let hear = |batch: BrokerBatch| {
        if std::mem::replace(&mut welcome, true) {
            core.take(broker, batch);
        } else {
            link.set_up(true);
            tracing::info!(%broker, "attached");
            core.link_up(broker);
        }
    };
    let ended = uplink.talk(core.cluster_id(), MAX_BATCH_BYTES, batches(link), hear).await;
    if welcome {
        link.set_up(false);
        tracing::info!(%broker, ?ended, "line ended");
        core.link_down(broker);
    }
    ended
}

/// What is queued, in batches, until the queue has overflowed.
fn batches(link: &Link) -> impl Stream<Item = GatewayBatch> {
    stream::unfold(Vec::new().into_iter(), async move |mut waiting: vec::IntoIter<GatewayFrame>| {
        while waiting.len() == 0 {
            link.notify.notified().await;
            let Some(frames) = link.take() else {
                tracing::warn!(event = "line_stuck", "a broker's line is stuck: its queue overflowed");
                return None;
            };
            waiting = frames.into_iter();
        }
        let (mut batch, mut bytes) = (GatewayBatch::default(), 0);
        while bytes < BATCH_BYTES
            && batch.frames.len() < BATCH_FRAMES
            && let Some(frame) = waiting.next()
        {
            bytes += frame_bytes(&frame);
            batch.frames.push(frame);
        }
        Some((batch, waiting))
    })
}
