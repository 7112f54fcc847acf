//! The state machine that streams one conversation to one session: live while events arrive without a gap, otherwise
//! catching up by reading pages (docs/internals/architecture.md, "Delivery"). It buffers no events and skips no seq: a
//! dropped event only raises the known head, and is read again later.
//!
//! A device must get every seq once and in order, although it may read slowly, and pushes are lost in elections and at
//! full queues. A queue of events per session would let one slow reader fill the gateway's memory, and would still need
//! a second path for what was missed. So a push is only a shortcut, and the conversation's history is the queue.
//! `Delivery` keeps two numbers: the `next` seq and the highest known `head`. `Delivery::live` passes a push on only if
//! it continues at `next` and the session has room. Otherwise the step is `Next::Hungry`, and the driver calls
//! `Delivery::pull` and `Delivery::page` until the stream is live again. If the lost push was the last one, no later
//! push reveals the gap, so the leader's heartbeats carry heads to `Delivery::head`. The driver must register its
//! interest before it reads the head for `Delivery::start`: in the other order, an event between the two would be
//! neither pushed nor known.

use stentor_engine::access::screen::{Restricted, body, header};
use stentor_proto::{
    Bytes, Message,
    ids::Seq,
    reason::Reason,
    record::{self, BadRecord},
    v1::{AccessChange, EventHeader, EventKind, Item, Relation, item},
};

/// What to do with what was just put in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Deliver {
    /// Not for this session now; what matters of it is remembered.
    Nothing,
    /// All of it.
    All,
    /// Only what has a seq up to here.
    UpTo(Seq),
    /// Only what has a seq from here on.
    From(Seq),
}

/// What comes next for this stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Nothing until something is put in.
    Wait,
    /// It wants a page: queue it, and call [`Delivery::pull`] when there is room for one.
    Hungry,
    /// Call [`Delivery::retry`] after a pause: who answers for the conversation could not help right now.
    Rest,
    /// The stream has ended for this reason; nothing else comes of it.
    Stop(Reason),
}

/// The answer to one input: first deliver, then the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// What to hand to the device, before anything else.
    pub deliver: Deliver,
    /// What comes then.
    pub next: Next,
}

impl Step {
    const NOTHING: Self = Self { deliver: Deliver::Nothing, next: Next::Wait };

    fn next(next: Next) -> Self {
        Self { deliver: Deliver::Nothing, next }
    }
}

/// A granted page: read after `after_seq`, at most `max_bytes` of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Pull {
    /// Exclusive.
    pub after_seq: Seq,
    /// What the session's queue has room for.
    pub max_bytes: usize,
}

/// What a run of dense events holds, as far as a stream cares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Run {
    /// The first seq.
    pub first: Seq,
    /// The last seq.
    pub last: Seq,
    /// The reader's own removal, unless a later event of the run added him again.
    pub removed_at: Option<Seq>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum DeliveryState {
    /// Interest and access are not confirmed yet.
    #[default]
    Starting,
    /// At the head.
    Live,
    /// Behind, waiting for room.
    Hungry,
    /// Behind, a page was asked for when the head was known to be `asked_head`.
    Pulling { asked_head: u64 },
    /// Behind, waiting for a pause to end.
    Resting,
    /// Over.
    Ended,
}

/// One stream. Order of use: [`Delivery::default`], interest registered, heads read, [`Delivery::start`]; live events
/// and heads may be put in from the first moment on.
#[derive(Debug, Clone, Default)]
pub struct Delivery {
    next: u64,
    head: u64,
    state: DeliveryState,
}

impl Delivery {
    /// A stream that wakes: live, with everything up to `at` handed on. What [`Self::rests_at`] is undone with.
    pub fn live_at(at: Seq) -> Self {
        Self { next: at.0.saturating_add(1), head: at.0, state: DeliveryState::Live }
    }

    /// Where it stands, if it is live: then nothing else of it needs to be remembered, and that only until something
    /// is put in.
    pub fn rests_at(&self) -> Option<Seq> {
        (self.state == DeliveryState::Live).then(|| self.delivered())
    }

    /// Begins after `after`; access was checked and `head` read *after* the interest was registered, so that every
    /// removal of the reader lies beyond it.
    pub fn start(&mut self, after: Seq, head: Seq) -> Step {
        if self.state != DeliveryState::Starting {
            return Step::NOTHING;
        }
        self.next = after.0.saturating_add(1);
        self.head = self.head.max(head.0);
        self.settle()
    }

    /// A live push. `has_room` says whether the session's queue and credit can take it; without room it is not kept.
    pub fn live(&mut self, run: Run, has_room: bool) -> Step {
        self.head = self.head.max(run.last.0);
        if self.state != DeliveryState::Live || run.last.0 < self.next {
            return Step::NOTHING;
        }
        let overlaps = run.first.0 < self.next;
        if run.first.0 > self.next || !has_room || overlaps && run.removed_at.is_some() {
            return self.settle();
        }
        // A page or a start has taken the stream into events that the gateway still held back.
        let deliver = if overlaps { Deliver::From(Seq(self.next)) } else { Deliver::All };
        if let Some(at) = run.removed_at {
            self.next = at.0 + 1;
            self.state = DeliveryState::Ended;
            return Step { deliver: Deliver::UpTo(at), next: Next::Stop(Reason::NotAParticipant) };
        }
        self.next = run.last.0.saturating_add(1);
        Step { deliver, next: Next::Wait }
    }

    /// The conversation's head is at least this: from a beat, from a new registration, or from a push that was
    /// dropped on the way.
    pub fn head(&mut self, head: Seq) -> Step {
        self.head = self.head.max(head.0);
        if self.state == DeliveryState::Live { self.settle() } else { Step::NOTHING }
    }

    /// Leaves out a backlog of more than `max_events`, and returns its last seq. The head's event is still read as a page,
    /// for which the broker checks access.
    pub fn skip(&mut self, max_events: u64) -> Option<Seq> {
        let is_far_behind = self.state == DeliveryState::Hungry && self.head.saturating_sub(self.next) >= max_events;
        is_far_behind.then(|| {
            self.next = self.head;
            self.delivered()
        })
    }

    /// There is room for a page of `max_bytes`. `None` when none is wanted (any more).
    pub fn pull(&mut self, max_bytes: usize) -> Option<Pull> {
        if self.state != DeliveryState::Hungry {
            return None;
        }
        self.state = DeliveryState::Pulling { asked_head: self.head };
        Some(Pull { after_seq: Seq(self.next - 1), max_bytes })
    }

    /// The page that was asked for: its events (`None` for an empty one), and whether it was cut short.
    pub fn page(&mut self, run: Option<Run>, head: Seq, more: bool) -> Step {
        let DeliveryState::Pulling { asked_head } = self.state else { return Step::NOTHING };
        self.head = self.head.max(head.0);
        let Some(run) = run else { return self.empty_page(asked_head, more) };
        if run.first.0 != self.next || run.last < run.first {
            // Not what was asked for: the broker's fault. Nothing was delivered, so asking again is safe.
            return self.rest();
        }
        self.next = run.last.0 + 1;
        if run.removed_at.is_some() && !more {
            self.state = DeliveryState::Ended;
            return Step { deliver: Deliver::All, next: Next::Stop(Reason::NotAParticipant) };
        }
        self.state = DeliveryState::Live;
        Step { deliver: Deliver::All, next: if more { self.hungry() } else { self.settle().next } }
    }

    /// The page was refused.
    pub fn refused(&mut self, reason: Reason) -> Step {
        if self.state == DeliveryState::Ended {
            return Step::NOTHING;
        }
        if reason.retryable() {
            return if matches!(self.state, DeliveryState::Pulling { .. }) { self.rest() } else { Step::NOTHING };
        }
        self.state = DeliveryState::Ended;
        Step::next(Next::Stop(reason))
    }

    /// The pause is over.
    pub fn retry(&mut self) -> Step {
        if self.state == DeliveryState::Resting { Step::next(self.hungry()) } else { Step::NOTHING }
    }

    /// The highest seq that was handed on.
    pub fn delivered(&self) -> Seq {
        Seq(self.next.saturating_sub(1))
    }

    /// Whether it stands at the head as far as it knows.
    pub fn is_live(&self) -> bool {
        self.state == DeliveryState::Live
    }

    /// Whether it was started and has not ended.
    pub fn is_running(&self) -> bool {
        !matches!(self.state, DeliveryState::Starting | DeliveryState::Ended)
    }

    fn empty_page(&mut self, asked_head: u64, more: bool) -> Step {
        if more || self.next <= asked_head {
            // The head that made it ask is not readable where it asked (a reader that is behind): ask again, slowly.
            return self.rest();
        }
        self.settle()
    }

    fn settle(&mut self) -> Step {
        if self.next > self.head {
            self.state = DeliveryState::Live;
            return Step::NOTHING;
        }
        Step::next(self.hungry())
    }

    fn hungry(&mut self) -> Next {
        self.state = DeliveryState::Hungry;
        Next::Hungry
    }

    fn rest(&mut self) -> Step {
        self.state = DeliveryState::Resting;
        Step::next(Next::Rest)
    }
}

/// Up to where everything that is known of a conversation was told to all of its streams at a gateway. Where a resting
/// stream stands is told to it with the next news, so that it needs no number of its own: it may rest only where
/// [`Told::upto`] is at that moment, and with nothing told that it has not taken.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Told {
    upto: Seq,
}

impl Told {
    /// Where a stream may rest.
    pub fn upto(self) -> Seq {
        self.upto
    }

    /// Everything up to `last` is told now. Returns up to where it was told before: where the resting ones stand.
    pub fn tell(&mut self, last: Seq) -> Seq {
        let before = self.upto;
        self.upto = before.max(last);
        before
    }
}

/// What one stream has not taken yet of what is known of its conversation's head. Whoever queues pushes for it must
/// add a later push here instead, as long as [`Self::holds_back`]: the stream takes its pushes first.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct HeadNews {
    /// The head is at least this.
    pub head: Seq,
    /// Where the stream stands if it rests.
    pub before: Seq,
    /// Interest was registered (again).
    pub registered: bool,
}

impl HeadNews {
    /// The first news.
    pub fn new(head: Seq, before: Seq, registered: bool) -> Self {
        Self { head, before, registered }
    }

    /// More of it, before the first was taken. As long as there was nothing to pull, the stream went on with pushes.
    pub fn raise(&mut self, more: Self) {
        if !self.holds_back() {
            self.before = more.before;
        }
        self.head = self.head.max(more.head);
        self.registered |= more.registered;
    }

    /// Whether there is something to pull before anything later can be delivered.
    pub fn holds_back(&self) -> bool {
        self.head > self.before
    }
}

/// Items or records that are no dense run: their sender's fault; nothing may be delivered of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadRun {
    /// A record that cannot be decoded.
    #[error(transparent)]
    Record(#[from] BadRecord),
    /// A step over a seq, or backwards.
    #[error("events are not dense after seq {0}")]
    NotDense(Seq),
    /// An item that is neither a record nor a hidden stretch.
    #[error("an item is empty")]
    Empty,
}

/// Reads a page for `user`: checks that it is dense and looks for his removal.
pub fn run_of_items(items: &[Item], user: &str) -> Result<Option<Run>, BadRun> {
    let mut run: Option<Run> = None;
    for item in items {
        let (first, last, removed) = match &item.item {
            Some(item::Item::Hidden(hidden)) if hidden.from <= hidden.to => (hidden.from, hidden.to, None),
            Some(item::Item::Record(record)) => {
                let header = header(record)?;
                (header.seq, header.seq, removal(&header).filter(|(subject, _)| subject == user.as_bytes()))
            }
            _ => return Err(BadRun::Empty),
        };
        let run = run.get_or_insert(Run { first: Seq(first), last: Seq(first.saturating_sub(1)), removed_at: None });
        if first == 0 || first != run.last.0 + 1 || last == u64::MAX {
            return Err(BadRun::NotDense(run.last));
        }
        run.last = Seq(last);
        if let Some((_, out)) = removed {
            run.removed_at = out.then_some(Seq(last));
        }
    }
    Ok(run)
}

/// A live push, read once for all sessions: its ends, and who was removed in it (users who were added again included:
/// what lies between is not theirs to see).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PushRun {
    /// The first seq.
    pub first: Seq,
    /// The last seq.
    pub last: Seq,
    /// (user, seq of his removal); nearly always empty.
    pub removals: Vec<(Bytes, Seq)>,
    /// Users who were added or restricted; nearly always empty.
    pub access_changes: Vec<Bytes>,
    /// The first event that made the conversation private.
    pub closed_at: Option<Seq>,
    /// The last event that made it a live room.
    pub live_at: Option<Seq>,
    /// Some event has lost its content. Only a push that was read from the history can have one.
    pub has_erased: bool,
    /// Some event has a header that released devices cannot read.
    pub has_large_header: bool,
    /// The events that are no messages, which some readers may not get.
    pub restricted: Vec<Restricted>,
}

impl PushRun {
    /// Whether the push is about this outsider of a public conversation, whose access only the broker can then tell.
    pub fn changes_access_of(&self, user: &str) -> bool {
        self.access_changes.iter().any(|subject| subject == user.as_bytes()) || self.for_user(user).removed_at.is_some()
    }

    /// The push as the stream of an outsider sees it, which ends where the conversation becomes private.
    pub fn for_outsider(&self) -> Run {
        Run { first: self.first, last: self.last, removed_at: self.closed_at }
    }

    /// The push as one reader's stream sees it.
    pub fn for_user(&self, user: &str) -> Run {
        let removed_at = self.removals.iter().find(|(who, _)| who == user.as_bytes()).map(|&(_, at)| at);
        Run { first: self.first, last: self.last, removed_at }
    }
}

/// Reads the records of a live push; they must be dense.
pub fn run_of_records(records: &[Bytes]) -> Result<PushRun, BadRun> {
    let mut run: Option<PushRun> = None;
    for record in records {
        let header = header(record)?;
        let seq = Seq(header.seq);
        let run =
            run.get_or_insert_with(|| PushRun { first: seq, last: Seq(seq.0.saturating_sub(1)), ..PushRun::default() });
        if seq.0 == 0 || seq.0 == u64::MAX || seq.0 != run.last.0 + 1 {
            return Err(BadRun::NotDense(run.last));
        }
        run.last = seq;
        run.has_erased |= header.erased;
        run.has_large_header |= record::has_large_header(record);
        if header.relation() == Relation::Restricted || header.kind() == EventKind::ParticipantAdded {
            run.access_changes.push(header.subject.clone());
        }
        if header.relation() == Relation::Permissions {
            let set = AccessChange::decode(body(record)).unwrap_or_default().permissions.unwrap_or_default();
            run.closed_at = run.closed_at.or((set.public == Some(false)).then_some(seq));
            run.live_at = set.live().then_some(seq).or(run.live_at);
        }
        run.restricted.extend(Restricted::of(&header, record));
        if let Some((user, true)) = removal(&header) {
            run.removals.push((user, seq));
        }
    }
    run.ok_or(BadRun::Empty)
}

/// Whose participation an event changes: (user, true when he was removed).
fn removal(header: &EventHeader) -> Option<(Bytes, bool)> {
    match header.kind() {
        EventKind::ParticipantRemoved => Some((header.subject.clone(), true)),
        EventKind::ParticipantAdded => Some((header.subject.clone(), false)),
        _ => None,
    }
}

#[cfg(test)]
#[path = "delivery_tests.rs"]
mod tests;
