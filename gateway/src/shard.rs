//! A gateway's state for one shard: the route to its leader, unanswered proposals and queries, and the sessions that
//! watch its conversations. Every request is kept until the broker responds, it times out, or its caller has gone.

mod admission;
mod rooms;
mod signals;
mod split;
mod ticket;
mod watch;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use hashbrown::HashMap;
use stentor_api::{
    Receipts,
    overload::{Gate, Permit},
};
use stentor_control::overload::{MIN_COST, Policy};
use stentor_engine::{
    effect::Outcome,
    slots::{Slots, is_wrong_shard},
};
use stentor_flow::limits;
use stentor_proto::{
    ids::{BrokerId, PlacementVersion, ShardId},
    internal::{
        self, BrokerFrame, GatewayFrame, NotLeader, broker_frame, gateway_frame::Frame, lookup_done, proposed,
        read_done,
    },
    reason::Reason,
    v1::Refusal,
};
use stentor_session::route::{Answered, Expired, Pipe, PipeLimits, Route};
use stentor_telemetry::Traces;

pub(crate) use self::ticket::Ticket;
use crate::{
    fanout::{Fanout, Slot},
    inbox::{Purpose, Reply},
    link::Links,
    metrics::Metrics,
    sessions::Sessions,
};

/// The shard's number stands in the high bits of every id, so that an answer finds its shard without a table.
const SHARD_SHIFT: u32 = 44;

/// The shard that an answer's id names.
pub(crate) fn shard_of(id: u64) -> ShardId {
    ShardId((id >> SHARD_SHIFT) as u32)
}

/// A question that changes nothing and may be asked anywhere, any number of times.
struct Query {
    frame: Frame,
    slots: Option<Slots>,
    ticket: Ticket,
    permit: Permit,
    since_ms: u64,
}

/// What a call into the shard needs of the gateway.
pub(crate) struct Around<'a> {
    pub(crate) links: &'a Links,
    pub(crate) metrics: &'a Metrics,
    pub(crate) traces: Option<&'a Traces>,
    pub(crate) sessions: &'a Sessions,
    pub(crate) receipts: &'a Receipts,
    pub(crate) feed_hints: &'a stentor_api::FeedHints,
    pub(crate) placement: PlacementVersion,
    pub(crate) now_ms: u64,
    /// The gateway's name.
    pub(crate) name: &'a str,
    /// Longest `Events` message.
    pub(crate) frame_bytes: usize,
}

/// One shard.
pub(crate) struct Shard {
    id: ShardId,
    /// The end of its slots.
    end_slot: u16,
    /// The shards that were split off since this state exists, by descending slots.
    children: Vec<split::Child>,
    /// The watched topics that went to them: the index in `children`, and the slot there.
    moved: HashMap<Slot, (u32, Slot)>,
    route: Route,
    pipe: Pipe<(Ticket, Permit)>,
    proposal_gate: Gate,
    query_gate: Gate,
    /// The most queries in flight; limited on a new route until its first response.
    query_window: usize,
    /// When the leader last served a proposal, and a query.
    proposed_ms: u64,
    queried_ms: u64,
    waiting: VecDeque<Query>,
    asked: BTreeMap<u64, Query>,
    /// Queries that the shard has refused after a split. They wait for the placement that lists the child.
    parked: Vec<Query>,
    /// Queries whose slots the latest split has divided, until they are refused.
    divided: Vec<Ticket>,
    next_query: u64,
    fanout: Fanout,
    /// The live rooms among the watched conversations, and those whose missed events are being read.
    rooms: BTreeMap<Slot, rooms::Room>,
    relayed: signals::Relayed,
    /// The broker whose stream carries this shard now.
    attached: Option<BrokerId>,
    /// Counts attachments and re-registrations, so that an answer to an older registration is known as such.
    epoch: u64,
    attached_ms: u64,
    beat_ms: u64,
    term: u64,
    not_before_ms: u64,
    /// Why nobody can answer, where this gateway knows it.
    lost: Option<Arc<str>>,
    /// Topics whose interest is still to be registered on this route, and how many registrations are under way: the first
    /// one finds out whether this broker leads, before it has to look at thousands.
    unregistered: VecDeque<Slot>,
    registering: usize,
    /// (when, slot), in order: registrations that got a retryable refusal, to be tried again. Each has a registration
    /// under way or stands here, so there are no more than slots.
    register_later: VecDeque<(u64, Slot)>,
}

impl Shard {
    /// `place` is its own at this gateway, below [`stentor_engine::rules::MAX_SHARDS`]. Each `generation` has other request ids, so that a
    /// late response to a retired state of the same shard meets nobody.
    pub(crate) fn new(id: ShardId, place: u16, end_slot: u16, generation: u8, metrics: &Metrics) -> Self {
        let generation = u64::from(generation % 8);
        let first = u64::from(id.0) << SHARD_SHIFT | generation << (SHARD_SHIFT - 4) | 1;
        let limits = PipeLimits { entries: Policy::PIPE.capacity() / MIN_COST, bytes: Policy::PIPE.capacity() };
        Self {
            id,
            end_slot,
            children: Vec::new(),
            moved: HashMap::new(),
            route: Route::default(),
            pipe: Pipe::new(first, limits),
            proposal_gate: Gate::new(Policy::PIPE, "commands", &metrics.shed),
            query_gate: Gate::new(Policy::READS, "reads", &metrics.shed),
            query_window: usize::MAX,
            proposed_ms: 0,
            queried_ms: 0,
            waiting: VecDeque::new(),
            asked: BTreeMap::new(),
            parked: Vec::new(),
            divided: Vec::new(),
            next_query: first,
            fanout: Fanout::new(place),
            rooms: BTreeMap::new(),
            relayed: Default::default(),
            attached: None,
            epoch: generation << 8,
            attached_ms: 0,
            beat_ms: 0,
            term: 0,
            not_before_ms: 0,
            lost: None,
            unregistered: VecDeque::new(),
            registering: 0,
            register_later: VecDeque::new(),
        }
    }

    /// A new placement. An old leader's stream is left when it does not hold the shard any more.
    pub(crate) fn placed(&mut self, replicas: Vec<BrokerId>, leader: Option<BrokerId>, around: &Around<'_>) {
        self.refuse_divided();
        if self.route.placed(replicas, leader) {
            self.detach(0, around);
        }
        self.flush(around);
    }

    /// A frame of the shard from a broker.
    pub(crate) fn take(&mut self, from: BrokerId, frame: BrokerFrame, around: &Around<'_>) {
        use broker_frame::Frame as F;
        match frame.frame {
            Some(F::Live(live)) => self.live(live, around),
            Some(F::Proposed(done)) => self.proposed(from, done, around),
            Some(F::Validated(id)) => {
                self.pipe.tag_mut(id).into_iter().for_each(|it| it.0.send_receipts(around.receipts))
            }
            Some(F::Signal(signal) | F::AddressedSignal(signal)) => self.signaled(signal, around),
            Some(F::Received(received)) => self.received(received, around),
            Some(F::Expired(expired)) => self.expired(expired, around),
            Some(F::ReadMoved(moved)) => self.read_moved(moved, around),
            Some(F::FeedMoved(moved)) => around.feed_hints.moved(moved),
            Some(F::Beat(beat)) => self.beat(from, &beat, around),
            Some(F::Head(hint)) => self.head(&hint, around),
            Some(F::Interest(state)) => self.interest_state(from, state, around),
            Some(F::Read(done)) => {
                let result = done.result.map(|result| match result {
                    read_done::Result::Page(page) => Ok(Reply::Page(page)),
                    read_done::Result::NotLeader(not_leader) => Err(No::Leader(not_leader)),
                    read_done::Result::Refusal(refusal) => Err(No::Refused(refusal)),
                });
                self.queried(from, done.id, result, around);
            }
            Some(F::Heads(done)) => {
                let result = match (done.not_leader, done.refusal) {
                    (Some(not_leader), _) => Err(No::Leader(not_leader)),
                    (_, Some(refusal)) => Err(No::Refused(refusal)),
                    _ => Ok(Reply::Heads(done.states)),
                };
                self.queried(from, done.id, Some(result), around);
            }
            Some(F::Lookup(done)) => {
                let result = done.result.map(|result| match result {
                    lookup_done::Result::NotLeader(not_leader) => Err(No::Leader(not_leader)),
                    lookup_done::Result::Refusal(refusal) => Err(No::Refused(refusal)),
                    found => Ok(Reply::Lookup(found)),
                });
                self.queried(from, done.id, result, around);
            }
            Some(F::Pong(_)) | None => {}
        }
    }

    /// A broker's stream began: the shard moves there if that is where its leader should be.
    pub(crate) fn link_up(&mut self, broker: BrokerId, around: &Around<'_>) {
        if self.route.target() == Some(broker) {
            self.not_before_ms = around.now_ms;
            self.flush(around);
        }
    }

    /// A broker's stream broke.
    pub(crate) fn link_down(&mut self, broker: BrokerId, around: &Around<'_>) {
        if self.attached == Some(broker) {
            self.lost(broker, around);
        }
    }

    /// Takes why the shard is lost, if it is.
    pub(crate) fn lose(&mut self, why: impl Fn(ShardId) -> Option<String>) {
        self.lost = why(self.id).map(Into::into);
    }

    /// Time passes: silent leaders are left, what waited too long gets a retryable refusal.
    pub(crate) fn tick(&mut self, around: &Around<'_>) {
        self.relayed = Default::default();
        self.drop_abandoned();
        let lost = self.lost.clone();
        let patience_ms = if lost.is_some() { limits::LOST_SHARD_MS } else { limits::ANSWER_WITHIN_MS };
        let before_ms = around.now_ms.saturating_sub(patience_ms);
        let refused = |reason: Reason| match &lost {
            Some(why) => Err(reason.with(format!("{}: {why}", reason.text()))),
            None => Err(reason.refusal()),
        };
        let unavailable = || refused(Reason::Unavailable);
        self.pipe.expire(before_ms, |(ticket, _), expired| match expired {
            Expired::Unsent => ticket.answer(unavailable()),
            Expired::Unknown => ticket.answer(refused(Reason::OutcomeUnknown)),
        });
        while self.waiting.front().is_some_and(|query| query.since_ms <= before_ms) {
            let Some(query) = self.waiting.pop_front() else { break };
            query.ticket.answer(unavailable());
        }
        let expired = self.parked.extract_if(.., |query| query.since_ms <= before_ms);
        expired.for_each(|query| query.ticket.answer(unavailable()));
        while let Some(oldest) = self.asked.first_entry().filter(|entry| entry.get().since_ms <= before_ms) {
            oldest.remove().ticket.answer(unavailable());
        }
        if let Some(broker) = self.attached {
            let allowance_ms =
                || self.route.allowance_ms(broker, around.links.uplinks.round_trip_ms(broker), around.now_ms);
            if self.is_silent(around.now_ms) && self.is_silent(around.now_ms.saturating_sub(allowance_ms())) {
                tracing::info!(shard = %self.id, %broker, "the leader is silent; looking elsewhere");
                self.route.timed_out(broker, around.now_ms);
                self.lost(broker, around);
            } else {
                self.register_again(around);
            }
        }
        self.tick_rooms(around);
        self.flush(around);
    }

    /// Bytes of the proposals that have no answer.
    pub(crate) fn waiting_bytes(&self) -> usize {
        self.pipe.bytes()
    }

    /// Whether nothing waits for an answer that a caller stored nowhere else.
    pub(crate) fn is_idle(&self) -> bool {
        self.pipe.is_empty()
    }

    /// A slow leader is not silent. Served reads excuse no proposal, since a leader with a hung disk still serves them.
    fn is_silent(&self, now_ms: u64) -> bool {
        let silent = |since_ms: u64, limit_ms: u64| now_ms.saturating_sub(since_ms.max(self.attached_ms)) > limit_ms;
        let oldest_query = self.asked.values().next().map(|query| query.since_ms.max(self.queried_ms));
        let oldest = [self.pipe.oldest_ms(), oldest_query].into_iter().flatten().min();
        self.fanout.has_watchers() && silent(self.beat_ms, limits::MISSED_BEATS_MS)
            || oldest.is_some_and(|since_ms| silent(since_ms.max(self.proposed_ms), limits::SILENT_LEADER_MS))
    }

    /// Sends what waits, on the stream of whoever should lead, when there is one and the pause is over.
    fn flush(&mut self, around: &Around<'_>) {
        if self.attached.is_none() && !self.attach(around) {
            return;
        }
        let mut frames = Vec::new();
        while self.asked.len() < self.query_window
            && let Some(mut query) = self.waiting.pop_front()
        {
            let id = self.next_query;
            self.next_query += 1;
            address(&mut query.frame, id, self.id.0);
            frames.push(frame(query.frame.clone()));
            self.asked.insert(id, query);
        }
        let (shard, placement_version) = (self.id.0, around.placement.0);
        // On a new route, sends wait behind the first proposals until one of those is answered.
        let may_defer = !self.pipe.is_limited();
        self.pipe.send(|id, command, tag| {
            let trace = tag.and_then(|(ticket, _)| ticket.purpose.trace());
            let defer_ms = tag.filter(|_| may_defer).map_or(0, |(ticket, _)| ticket.purpose.defer_ms(around.now_ms));
            let propose = internal::Propose { id, shard, placement_version, command: command.clone(), defer_ms, trace };
            frames.push(frame(Frame::Propose(propose)));
        });
        self.out(&mut frames, around);
    }

    fn attach(&mut self, around: &Around<'_>) -> bool {
        let wanted = self.fanout.has_watchers() || !self.pipe.is_empty() || !self.waiting.is_empty();
        if !wanted || around.now_ms < self.not_before_ms {
            return false;
        }
        let Some(target) = self.route.target() else { return false };
        if !around.links.is_up(target) {
            let pause_ms = self.route.lost(target).unwrap_or_default();
            self.not_before_ms = around.now_ms + pause_ms;
            return false;
        }
        self.attached = Some(target);
        (self.attached_ms, self.beat_ms, self.term) = (around.now_ms, around.now_ms, 0);
        self.register_all(around);
        self.attached.is_some()
    }

    fn out(&mut self, frames: &mut Vec<GatewayFrame>, around: &Around<'_>) {
        let Some(broker) = self.attached else { return };
        if !frames.is_empty() && !around.links.send(broker, frames) {
            self.lost(broker, around);
        }
    }

    fn lost(&mut self, broker: BrokerId, around: &Around<'_>) {
        let pause_ms = self.route.lost(broker).unwrap_or_default();
        self.detach(pause_ms, around);
    }

    /// Leaves the stream: everything without an answer waits to be sent again, in order.
    fn detach(&mut self, pause_ms: u64, around: &Around<'_>) {
        if self.attached.take().is_some() {
            around.metrics.reroutes.inc();
        }
        self.not_before_ms = around.now_ms + pause_ms;
        self.pipe.reset();
        let asked = std::mem::take(&mut self.asked);
        asked.into_values().rev().for_each(|query| self.waiting.push_front(query));
        self.drop_abandoned();
        // The next broker may not lead either, or be the same slow one.
        self.pipe.limit_window(limits::RETRY_WINDOW);
        self.query_window = limits::RETRY_WINDOW;
        self.epoch += 1;
        self.unregistered.clear();
        self.register_later.clear();
        self.fanout.unregister();
    }

    fn not_leader(&mut self, from: BrokerId, not_leader: &NotLeader, around: &Around<'_>) {
        let leader = Some(BrokerId(not_leader.leader)).filter(|leader| leader.0 != 0);
        let leader = if not_leader.retry_here { Some(from) } else { leader };
        let Some(pause_ms) = self.route.not_leader(from, leader) else { return };
        tracing::debug!(shard = %self.id, broker = %from, ?not_leader, "not the leader");
        self.detach(pause_ms, around);
        self.flush(around);
    }

    fn proposed(&mut self, from: BrokerId, done: internal::Proposed, around: &Around<'_>) {
        if self.attached != Some(from) || !self.pipe.awaits(done.id) {
            return;
        }
        let result = match done.result {
            Some(proposed::Result::NotLeader(not_leader)) => {
                if !not_leader.unknown {
                    self.pipe.not_proposed(done.id);
                }
                return self.not_leader(from, &not_leader, around);
            }
            Some(proposed::Result::Outcome(outcome)) => {
                self.route.confirmed();
                Ok(Reply::Outcome(Outcome::from_proto(&outcome)))
            }
            Some(proposed::Result::Outcomes(outcomes)) => {
                self.route.confirmed();
                Ok(Reply::Outcomes(outcomes.spans))
            }
            Some(proposed::Result::Refusal(refusal)) if is_wrong_shard(&refusal) => {
                self.pipe.park(done.id);
                return self.open_proposal_window(around);
            }
            Some(proposed::Result::Refusal(refusal)) => Err(refusal),
            // An answer that this version does not know is none.
            None => Err(Reason::OutcomeUnknown.refusal()),
        };
        if let Some(Answered { tag: (ticket, mut permit), doubt }) = self.pipe.answered(done.id) {
            if result.is_ok() {
                permit.mark_served();
                self.proposed_ms = around.now_ms;
            }
            let result = result.map_err(|refusal| if doubt { Reason::OutcomeUnknown.refusal() } else { refusal });
            ticket.answer_proposal(result, around);
        }
        self.open_proposal_window(around);
    }

    fn open_proposal_window(&mut self, around: &Around<'_>) {
        if self.pipe.open_window() {
            self.flush(around);
        }
    }

    fn queried(&mut self, from: BrokerId, id: u64, result: Option<Result<Reply, No>>, around: &Around<'_>) {
        if self.attached != Some(from) || !self.asked.contains_key(&id) {
            return;
        }
        let result = match result {
            Some(Err(No::Leader(not_leader))) => return self.not_leader(from, &not_leader, around),
            Some(Ok(reply)) => {
                self.route.confirmed();
                Ok(reply)
            }
            Some(Err(No::Refused(refusal))) if is_wrong_shard(&refusal) => {
                self.parked.extend(self.asked.remove(&id));
                return self.flush(around);
            }
            Some(Err(No::Refused(refusal))) => Err(refusal),
            None => Err(Reason::Internal.refusal()),
        };
        if let Some(mut query) = self.asked.remove(&id) {
            if !result.as_ref().is_err_and(|refusal| refusal.retryable) {
                query.permit.mark_served();
                (self.queried_ms, self.query_window) = (around.now_ms, usize::MAX);
            }
            let continues_gap = matches!(query.ticket.purpose, Purpose::Gap) && result.is_ok();
            query.ticket.answer(result);
            if continues_gap {
                self.continue_gap(&query.frame, around);
            }
        }
        if !self.waiting.is_empty() {
            self.flush(around);
        }
    }
}

/// Why a question has no answer.
enum No {
    Leader(NotLeader),
    Refused(Refusal),
}

fn frame(frame: Frame) -> GatewayFrame {
    GatewayFrame { frame: Some(frame) }
}

fn address(frame: &mut Frame, id: u64, shard: u32) {
    match frame {
        Frame::Read(read) => (read.id, read.shard) = (id, shard),
        Frame::Heads(heads) => (heads.id, heads.shard) = (id, shard),
        Frame::Lookup(lookup) => (lookup.id, lookup.shard) = (id, shard),
        Frame::Hello(_)
        | Frame::Ping(_)
        | Frame::Propose(_)
        | Frame::Interest(_)
        | Frame::DropInterest(_)
        | Frame::Signal(_)
        | Frame::FeedWait(_) => {}
    }
}
