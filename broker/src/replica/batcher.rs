//! Batches a shard's commands into Raft entries and returns the outcomes in order. Its queue is bounded, and it
//! proposes only with this leader's term and stamps.
//!
//! A Raft entry costs an append, a round trip to the followers and an fsync on a majority, however little it holds, so
//! one entry per command would cap a shard's rate. The obvious cure, closing a batch on a fixed timer, adds that delay
//! to every message of a quiet shard, and most shards are quiet. `Batch::close` therefore proposes the open bundle at
//! once if the shard has no entry in flight. Otherwise commands gather until those entries are applied, the bundle
//! reaches `BUNDLE_CLOSE_BYTES`, or a linger ends that grows with the load of the whole broker. Batches thus grow with
//! the load, and a lone message waits for no timer. Only deferred commands, such as cursor moves, wait in an idle
//! shard, to share the entry of the next message.
//!
//! Up to `BUNDLES_IN_FLIGHT` bundles are pipelined. An entry's outcomes carry no ids: `answer` divides them among the
//! callers by position, so each caller must state exactly how many outcomes its command has.

mod deferred;
mod reply;
mod replying;

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt, stream::FuturesOrdered};
use openraft::{
    errors::{ClientWriteError, ForwardReason, ForwardToLeader},
    impls::ProgressResponder,
    raft::ClientWriteResult,
};
use stentor_api::overload::{Gate, Permit};
use stentor_control::{
    batch::{Admit, Batch, Close},
    overload::{MIN_COST, Owner, Policy, Shed},
    stamp::{StampClock, shown_ms},
};
use stentor_engine::effect::Outcome;
use stentor_flow::limits;
use stentor_proto::{
    Bytes,
    bundle::Builder,
    ids::{ApplyLevel, META_SHARD, ShardId, StampMs},
    reason::Reason,
};
use stentor_raft_store::{
    ShardReader, Store,
    types::{BundleBytes, TypeConfig},
};
use stentor_telemetry::{Hop, Traces};
use stentor_transport::{Host, request_context::child_trace};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::Instant,
};
use tokio_util::sync::CancellationToken;

pub(crate) use self::reply::{NotProposed, ProposalAnswer, Reply, not_leader};
use self::{
    deferred::{Deferral, DeferredCommands},
    replying::{Replying, conversation, record_stages, traced},
};
use super::{
    idle::{Idle, STALLED},
    leadership::Leadership,
};
use crate::base::{clocks::Clocks, levels::Levels, metrics::Metrics, raft::Raft};

/// How often the validation looks for rows that are being prefetched, and for how long.
const ROWS_POLL_INTERVAL: Duration = Duration::from_millis(5);
const ROWS_TIMEOUT: Duration = Duration::from_millis(50);

struct Waiting {
    /// The rules that its entry must have, if newer ones than the cluster's.
    level: ApplyLevel,
    command: Bytes,
    /// How many outcomes it will have.
    outcomes: usize,
    reply: Reply,
    permit: Permit,
    since: Instant,
    deferral: Option<Box<Deferral>>,
}

/// The end of a shard's batcher where commands are put in; cheap to clone.
#[derive(Clone)]
pub(crate) struct Proposer {
    pub(crate) deferred: Arc<DeferredCommands>,
    shard: ShardId,
    gate: Gate,
    sender: mpsc::Sender<Waiting>,
    waiting_bytes: Arc<AtomicUsize>,
    leadership: watch::Receiver<Leadership>,
    store: Arc<Store>,
    levels: Arc<Levels>,
    metrics: Arc<Metrics>,
    traces: Option<Traces>,
}

impl Proposer {
    /// Queues a command that was checked before and will have so many outcomes. Commands of one caller are proposed in
    /// the order of the calls. The reply is answered in any case.
    pub(crate) fn propose(&self, owner: Owner, command: Bytes, outcomes: usize, reply: Reply) {
        self.queue((ApplyLevel(0), None), owner, command, outcomes, reply);
    }

    /// The same for a command with one outcome that waits for another command's entry.
    pub(crate) fn defer(&self, deferral: Box<Deferral>, owner: Owner, command: Bytes, reply: Reply) {
        self.queue((ApplyLevel(0), Some(deferral)), owner, command, 1, reply);
    }

    fn queue(
        &self,
        (level, deferral): (ApplyLevel, Option<Box<Deferral>>),
        owner: Owner,
        command: Bytes,
        outcomes: usize,
        reply: Reply,
    ) {
        let leadership = *self.leadership.borrow();
        if !leadership.ready || !self.levels.is_supported() && level == ApplyLevel(0) {
            let leader = leadership.elsewhere();
            return reply.answer(Err(NotProposed::NotLeader { leader, retry_here: leadership.leads }));
        }
        let bytes = command.len();
        self.waiting_bytes.fetch_add(bytes, Ordering::Relaxed);
        let refused = match self.gate.admit(owner, bytes) {
            // The meta shard's commands are few and small, and the operator needs them to end an overload.
            Ok(permit) if self.shard != META_SHARD && self.store.overloaded() => {
                permit.count_shed(Shed::Full);
                Some(reply)
            }
            Ok(permit) => {
                let waiting = Waiting { level, command, outcomes, reply, permit, since: Instant::now(), deferral };
                self.sender.try_send(waiting).err().map(|error| error.into_inner().reply)
            }
            Err(_) => Some(reply),
        };
        if let Some(reply) = refused {
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
            self.metrics.overloads.inc();
            reply.answer(Err(NotProposed::Overloaded));
        }
    }

    /// What waits here: commands, and their bytes.
    pub(crate) fn waiting(&self) -> (usize, usize) {
        (self.sender.max_capacity() - self.sender.capacity(), self.waiting_bytes.load(Ordering::Relaxed))
    }

    /// Proposes a command of this broker's own, and waits for the outcomes.
    pub(crate) async fn call(&self, command: Bytes, outcomes: usize) -> ProposalAnswer {
        self.call_for(Owner::System, command, outcomes).await
    }

    /// The same for any owner.
    pub(crate) async fn call_for(&self, owner: Owner, command: Bytes, outcomes: usize) -> ProposalAnswer {
        let (sender, receiver) = oneshot::channel();
        let reply = Reply::Once(sender).traced(self.traces.as_ref(), child_trace(), self.shard.0);
        self.propose(owner, command, outcomes, reply);
        receiver.await.unwrap_or(Err(NotProposed::Unknown { leader: None }))
    }

    /// Proposes a command in an entry of at least this level, whichever level the cluster follows. It passes the gate
    /// of `Levels::is_supported`.
    pub(crate) async fn call_at(&self, level: ApplyLevel, command: Bytes) -> ProposalAnswer {
        let (sender, receiver) = oneshot::channel();
        self.queue((level, None), Owner::System, command, 1, Reply::Once(sender));
        receiver.await.unwrap_or(Err(NotProposed::Unknown { leader: None }))
    }
}

/// What a batcher works with.
pub(crate) struct Parts {
    pub(crate) shard: ShardId,
    pub(crate) raft: Raft,
    pub(crate) reader: ShardReader,
    pub(crate) store: Arc<Store>,
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) leadership: watch::Receiver<Leadership>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) host: Host,
    pub(crate) idle: Arc<Idle>,
    pub(crate) levels: Arc<Levels>,
    pub(crate) traces: Option<Traces>,
}

/// A shard's batcher, and the task that it is; it ends with `stop`.
pub(crate) fn start(parts: Parts, stop: CancellationToken) -> (Proposer, impl Future<Output = ()> + Send + 'static) {
    let (sender, receiver) = mpsc::channel(Policy::BATCHER.capacity() / MIN_COST);
    let waiting_bytes = Arc::new(AtomicUsize::new(0));
    let proposer = Proposer {
        deferred: Arc::default(),
        shard: parts.shard,
        gate: Gate::new(Policy::BATCHER, "commands", &parts.metrics.shed),
        sender,
        waiting_bytes: waiting_bytes.clone(),
        leadership: parts.leadership.clone(),
        store: parts.store.clone(),
        levels: parts.levels.clone(),
        metrics: parts.metrics.clone(),
        traces: parts.traces.clone(),
    };
    let batcher = Batcher {
        origin: parts.idle.broker_origin(),
        deferred: proposer.deferred.clone(),
        parts,
        receiver,
        waiting_bytes,
        batch: Batch::default(),
        builder: Builder::new(),
        replies: Vec::new(),
        validated: 0,
        joined: Vec::new(),
        level: ApplyLevel(0),
        held: None,
        in_flight: FuturesOrdered::new(),
        progressed: Instant::now(),
        stamps: None,
    };
    (proposer, batcher.run(stop))
}

/// A bundle that was proposed, and when.
struct Proposal {
    replies: Vec<Replying>,
    at: Instant,
    result: Option<ClientWriteResult<TypeConfig>>,
}

type Ending = std::pin::Pin<Box<dyn Future<Output = Proposal> + Send>>;

struct Batcher {
    parts: Parts,
    receiver: mpsc::Receiver<Waiting>,
    waiting_bytes: Arc<AtomicUsize>,
    batch: Batch,
    builder: Builder,
    replies: Vec<Replying>,
    /// So many of them are known to be allowed to wait.
    validated: usize,
    /// What has joined since rows were last asked for: once for all, since `apply` holds their lock for a whole entry.
    joined: Vec<Bytes>,
    /// The open bundle needs these rules at least.
    level: ApplyLevel,
    /// Did not fit into the open bundle; begins the next one.
    held: Option<Waiting>,
    in_flight: FuturesOrdered<Ending>,
    /// Since when the oldest bundle in flight is awaited.
    progressed: Instant,
    /// The stamps of the term in which they began.
    stamps: Option<(u64, StampClock)>,
    /// Shared by all shards of the broker, so that the deadlines of their deferred commands coincide.
    origin: Instant,
    deferred: Arc<DeferredCommands>,
}

impl Drop for Batcher {
    fn drop(&mut self) {
        self.parts.metrics.bundles_in_flight.dec_by(self.in_flight.len() as i64);
    }
}

impl Batcher {
    async fn run(mut self, stop: CancellationToken) {
        let mut stopped = std::pin::pin!(stop.cancelled());
        loop {
            self.fill();
            self.prefetch();
            let room = self.in_flight.len() < limits::BUNDLES_IN_FLIGHT;
            let mut deadline = self.validate_deferred();
            if room {
                match self.decide() {
                    Close::Now => {
                        self.propose().await;
                        continue;
                    }
                    Close::At(at) => deadline = deadline.into_iter().chain([self.origin + at]).min(),
                    Close::Empty => {}
                }
            }
            tokio::select! {
                biased;
                Some(proposal) = self.in_flight.next(), if !self.in_flight.is_empty() => {
                    self.progressed = Instant::now();
                    self.parts.metrics.bundles_in_flight.dec();
                    self.answer(proposal);
                }
                waiting = self.receiver.recv(), if self.held.is_none() => match waiting {
                    Some(waiting) => self.admit(waiting),
                    None => return,
                },
                () = self.deferred.flush_requested.notified(), if self.held.is_none() => self.flush_deferred(),
                Ok(()) = self.parts.leadership.changed(), if self.batch.is_deferred() => {
                    if !self.parts.leadership.borrow().ready {
                        self.flush_deferred();
                    }
                }
                () = tokio::time::sleep_until(deadline.unwrap_or(self.origin)), if deadline.is_some() => {}
                () = tokio::time::sleep_until(self.progressed + STALLED), if !self.in_flight.is_empty() => {
                    self.progressed = Instant::now();
                    self.parts.idle.wake();
                }
                () = &mut stopped => return,
            }
        }
    }

    fn prefetch(&mut self) {
        match self.replies.last().filter(|_| !self.joined.is_empty()) {
            // The message that takes deferred commands with it must not wait for their rows.
            Some(last) if last.deferral.is_some() => self.parts.reader.prefetch_always(&self.joined),
            Some(_) => self.parts.reader.prefetch(&self.joined),
            None => {}
        }
        self.joined.clear();
    }

    /// Ends the open bundle's wait unless all its commands may wait. Returns when to look again for their rows.
    fn validate_deferred(&mut self) -> Option<Instant> {
        // An entry in flight may still change the rows, and so may another leader once the lease has ended.
        while self.batch.is_deferred() && self.in_flight.is_empty() {
            let Replying { reply, deferral, since, .. } = self.replies.get(self.validated)?;
            let leads = self.parts.leadership.borrow().ready && self.parts.idle.has_lease();
            match deferral.as_ref().filter(|_| leads).map_or(Some(false), |it| it.validate(&self.parts.reader, reply)) {
                Some(true) => self.validated += 1,
                None if since.elapsed() < ROWS_TIMEOUT => return Some(Instant::now() + ROWS_POLL_INTERVAL),
                _ => self.batch.flush(self.origin.elapsed()),
            }
        }
        None
    }

    /// Ends the wait of all commands that have arrived.
    fn flush_deferred(&mut self) {
        self.fill();
        self.batch.flush(self.origin.elapsed());
        if self.held.is_some() {
            // Further commands are still in the queue.
            self.deferred.flush_requested.notify_one();
        }
    }

    /// Whether the open bundle leaves.
    fn decide(&self) -> Close {
        if self.held.is_some() {
            return Close::Now;
        }
        let of_broker = u32::try_from(self.parts.metrics.bundles_in_flight.get()).unwrap_or_default();
        self.batch.close(limits::BUNDLE_CLOSE_BYTES, self.origin.elapsed(), self.in_flight.is_empty(), of_broker)
    }

    /// Takes what waits already, as far as it fits.
    fn fill(&mut self) {
        if let Some(held) = self.held.take() {
            self.admit(held);
        }
        while self.held.is_none() {
            let Ok(waiting) = self.receiver.try_recv() else { return };
            self.admit(waiting);
        }
    }

    fn admit(&mut self, waiting: Waiting) {
        let bytes = waiting.command.len();
        let is_abandoned = waiting.reply.is_abandoned();
        if is_abandoned || waiting.permit.is_stale() {
            self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
            waiting.permit.count_shed(if is_abandoned { Shed::Abandoned } else { Shed::Age });
            self.parts.metrics.overloads.inc_by(u64::from(!is_abandoned));
            return waiting.reply.answer(Err(NotProposed::Overloaded));
        }
        match self.batch.admit(limits::BUNDLE_CLOSE_BYTES, bytes) {
            Admit::Join => {
                let Waiting { level, command, outcomes, reply, permit, since, deferral } = waiting;
                self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
                let now = self.origin.elapsed();
                match &deferral {
                    Some(deferral) => self.batch.joined_deferred(now, bytes, deferral.wait_ms),
                    None => self.batch.joined(now, bytes),
                }
                self.level = self.level.max(level);
                self.builder.push(&command);
                let traced = self.parts.traces.as_ref().and_then(|_| conversation(&command));
                self.joined.push(command);
                self.replies.push(Replying { permit, reply, outcomes, since, traced, deferral });
            }
            Admit::CloseFirst => self.held = Some(waiting),
            Admit::TooLarge => {
                self.waiting_bytes.fetch_sub(bytes, Ordering::Relaxed);
                let refused = vec![Outcome::refused(Reason::BodyTooLarge); waiting.outcomes];
                waiting.reply.answer(Ok(&refused));
            }
        }
    }

    async fn propose(&mut self) {
        let builder = std::mem::take(&mut self.builder);
        let replies = std::mem::take(&mut self.replies);
        let level = std::mem::take(&mut self.level).max(self.parts.levels.active());
        // Nothing is in it; what it grew to in one bundle is not kept by every shard for ever.
        self.joined = Vec::new();
        self.validated = 0;
        self.batch.closed();
        let leadership = *self.parts.leadership.borrow();
        let not_leader = NotProposed::NotLeader { leader: leadership.elsewhere(), retry_here: leadership.leads };
        if !leadership.ready {
            return refuse(replies, not_leader);
        }
        self.parts.idle.note_use();
        self.parts.idle.renew_lease().await;
        let wall_ms = self.parts.clocks.wall_ms(self.parts.host.machine_ms(), Instant::now());
        let stamp = self.stamp(leadership.term, wall_ms);
        let (metrics, at) = (&self.parts.metrics, Instant::now());
        metrics.bundles.inc();
        let sends: usize = replies.iter().map(|waiting| waiting.outcomes).sum();
        metrics.proposals.inc_by(sends as u64);
        let urgent = replies.iter().filter(|waiting| waiting.deferral.is_none());
        urgent.for_each(|waiting| metrics.ack.bundle.observe_for(at - waiting.since, waiting.outcomes));
        metrics.commands_per_bundle.0.observe(sends as f64);
        let (responder, result) = ProgressResponder::complete_only();
        let bundle = BundleBytes::new(builder.finish_at(level, stamp, shown_ms(level, stamp, wall_ms)));
        let write = self.parts.raft.write(bundle).responder(responder).with_leader(leadership.term);
        if write.await.is_err() {
            return refuse(replies, NotProposed::Unknown { leader: None });
        }
        if self.in_flight.is_empty() {
            self.progressed = at;
        }
        self.parts.metrics.bundles_in_flight.inc();
        self.in_flight.push_back(Box::pin(async move { Proposal { replies, at, result: result.await.ok() } }));
    }

    /// Hands the answers of a bundle over, and notes how long they took.
    fn answer(&self, Proposal { replies, at, result }: Proposal) {
        if !matches!(result, Some(Ok(_))) {
            self.parts.idle.wake();
        }
        let committed = result.as_ref().and_then(|result| result.as_ref().ok()?.data.committed);
        let sends = replies.iter().map(|waiting| waiting.outcomes).sum();
        let traces = self.parts.traces.as_ref();
        let traced = traces.map(|traces| traced(traces, &replies, result.as_ref())).unwrap_or_default();
        if let (Some(_), Some(committed)) = (traces, committed) {
            record_stages(&replies, at, committed);
        }
        answer(replies, result);
        if let Some(committed) = committed {
            for (trace, since) in traced {
                traces.iter().for_each(|traces| {
                    traces.record(trace, Hop::Bundle, since, at);
                    traces.record(trace, Hop::Commit, at, committed);
                    traces.passed(trace, Hop::Apply, committed);
                });
            }
            let ack = &self.parts.metrics.ack;
            ack.commit.observe_for(committed.saturating_duration_since(at), sends);
            ack.apply.observe_for(committed.elapsed(), sends);
        }
    }

    /// The stamp of the next entry.
    fn stamp(&mut self, term: u64, wall: u64) -> StampMs {
        let now = self.origin.elapsed();
        match &mut self.stamps {
            Some((of, clock)) if *of == term => clock.stamp(now, wall),
            _ => {
                // The first entry of the term is applied, so everything before it is, and this is the log's last.
                let last = self.parts.reader.last_stamp();
                let clocks = self.parts.clocks.for_new_term(wall, Instant::now());
                let mut clock = StampClock::begin(last, &clocks, now);
                let stamp = clock.stamp(now, wall);
                self.stamps = Some((term, clock));
                stamp
            }
        }
    }
}

fn refuse(replies: Vec<Replying>, why: NotProposed) {
    replies.into_iter().for_each(|waiting| waiting.reply.answer(Err(why)));
}

fn answer(replies: Vec<Replying>, result: Option<ClientWriteResult<TypeConfig>>) {
    let unknown = |leader| NotProposed::Unknown { leader };
    match result {
        Some(Ok(written)) => {
            let mut outcomes = &written.data.outcomes[..];
            for mut waiting in replies {
                waiting.permit.mark_served();
                let own;
                waiting.reply.answer(match outcomes.split_at_checked(waiting.outcomes) {
                    Some(split) => {
                        (own, outcomes) = split;
                        Ok(own)
                    }
                    None => {
                        // What is left belongs to nobody that could be told apart.
                        outcomes = &[];
                        Err(unknown(None))
                    }
                });
            }
        }
        Some(Err(ClientWriteError::ForwardToLeader(forward))) => refuse(replies, forwarded(&forward)),
        Some(Err(ClientWriteError::LogEntryDiscarded(forward))) => {
            refuse(replies, unknown(forward.leader_id.map(|l| l.broker)));
        }
        Some(Err(_)) | None => refuse(replies, unknown(None)),
    }
}

/// openraft says where to go; an expired lease names nobody and is no reason to go anywhere.
pub(crate) fn forwarded(forward: &ForwardToLeader<TypeConfig>) -> NotProposed {
    NotProposed::NotLeader {
        leader: forward.leader_id.map(|l| l.broker),
        retry_here: forward.reason == ForwardReason::LeaseExpired,
    }
}
