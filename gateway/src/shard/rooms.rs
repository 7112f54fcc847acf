//! Passes a leader's events and heads to the sessions that watch a conversation. A live room's events are combined, and its
//! viewers are reported. Events that many sessions have missed are read once, and then take the live path.

use std::sync::{Arc, atomic::Ordering::Relaxed};

use stentor_engine::{access::screen::header, slots};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    frame::ServerFrame,
    ids::{AppId, Seq},
    internal::{self, ViewersReport, ViewersTotal, gateway_frame::Frame, lookup, lookup_done},
    live_queries::Report,
    method::Method,
    reason::Reason,
    v1::{self, Refusal},
};
use stentor_session::live::{pending::Pending, viewers::Reporter};

use super::{Around, Shard, Ticket};
use crate::{
    fanout::{Named, Slot, Topic},
    inbox::{Inbox, Purpose, Reply},
    wakeups::Urgency,
};

/// From this many sessions on, the gateway reads missed events for all of them.
const SHARED_READ_SESSIONS: usize = 4;
/// The user in whose name the gateway reads. An admin's page is the same for all users.
const READER: &str = "gateway";

/// A conversation whose events do not go straight to its sessions.
pub(super) struct Room {
    pending: Pending,
    gap_read: InFlight,
    live: Option<LiveRoom>,
}

struct LiveRoom {
    /// The conversation was live at this seq, so an older response cannot say otherwise.
    since: Seq,
    reporter: Reporter,
    report: InFlight,
}

/// The gateway's own query, whose response is polled.
#[derive(Default)]
struct InFlight(Option<Arc<Inbox>>);

impl InFlight {
    fn is_idle(&self) -> bool {
        self.0.is_none()
    }

    fn ticket(&mut self, purpose: Purpose) -> Ticket {
        Ticket { inbox: self.0.insert(Arc::default()).clone(), purpose }
    }

    fn response(&mut self) -> Option<Result<Reply, Refusal>> {
        let answer = self.0.as_ref()?.take().answers.pop()?;
        self.0 = None;
        Some(answer.result)
    }
}

impl Shard {
    /// A live push.
    pub(super) fn live(&mut self, live: internal::Live, around: &Around<'_>) {
        let Some(slot) = self.fanout.find(&live.app, Topic::Conversation(&live.conversation)) else { return };
        let before = || live.records.first().and_then(|it| header(it).ok()).map_or(0, |it| it.seq.saturating_sub(1));
        let Some(room) = self.room(slot, || Seq(before())) else {
            let dense = self.fanout.told(slot).map(|told| Seq(told.0.saturating_add(live.records.len() as u64)));
            self.deliver(slot, &live, around);
            return self.check_setting(slot, self.fanout.told(slot) > dense, around);
        };
        if !room.pending.push(&live.records) {
            self.unusable(slot, "a record is damaged", around);
        }
        self.advance(slot, around);
    }

    /// A topic's head is at least this.
    pub(super) fn head(&mut self, hint: &internal::HeadHint, around: &Around<'_>) {
        let topic = match hint.user.as_str() {
            "" => Topic::Conversation(&hint.conversation),
            user => Topic::User(user),
        };
        let (Some(slot), head) = (self.fanout.find(&hint.app, topic), Seq(hint.head)) else { return };
        let Some(room) = self.room(slot, || head) else {
            let has_missed = Some(head) > self.fanout.told(slot);
            self.fanout.head(slot, head, &around.sessions.read());
            return self.check_setting(slot, has_missed, around);
        };
        room.pending.raise_head(head);
        self.advance(slot, around);
    }

    /// The leader has registered the interest in a topic.
    pub(super) fn registered(&mut self, slot: Slot, registered: &internal::Registered, around: &Around<'_>) {
        let head = Seq(registered.head);
        let is_held_back = self.room(slot, || head).map(|room| room.pending.raise_head(head)).is_some();
        let told = self.fanout.told(slot).filter(|_| is_held_back).unwrap_or(head);
        self.fanout.registered(slot, told, &around.sessions.read());
        if registered.is_live_room {
            self.make_live(slot, head);
        }
        self.advance(slot, around);
    }

    /// A few sessions read the missed events by themselves. A registration tells the gateway whether one made the room live.
    fn check_setting(&mut self, slot: Slot, has_missed: bool, around: &Around<'_>) {
        if has_missed && self.fanout.is_registered(slot) && self.fanout.conversation(slot).is_some() {
            self.register_one(slot, around);
        }
    }

    /// Counts a session's applause.
    pub(crate) fn applaud(&mut self, app: &AppId, applaud: &v1::Applaud) {
        let topic = Topic::Conversation(&applaud.conversation);
        if let Some(child) = self.child_of(app, topic) {
            return child.lock().applaud(app, applaud);
        }
        let room = self.fanout.find(app.as_str(), topic).and_then(|slot| self.rooms.get_mut(&slot));
        if let Some(live) = room.and_then(|room| room.live.as_mut()) {
            live.reporter.applaud(applaud.reaction);
        }
    }

    pub(super) fn tick_rooms(&mut self, around: &Around<'_>) {
        for slot in self.rooms.keys().copied().collect::<Vec<_>>() {
            self.advance(slot, around);
            self.report(slot, around);
        }
    }

    /// The page for this read of a gap has arrived.
    pub(super) fn continue_gap(&mut self, read: &Frame, around: &Around<'_>) {
        let Frame::Read(internal::Read { app, request: Some(request), .. }) = read else { return };
        if let Some(slot) = self.fanout.find(app, Topic::Conversation(&request.conversation)) {
            self.advance(slot, around);
        }
    }

    /// The room of a slot. One is opened if many sessions lack events up to `head`.
    fn room(&mut self, slot: Slot, head: impl FnOnce() -> Seq) -> Option<&mut Room> {
        let is_shared = self.fanout.watchers(slot).len() >= SHARED_READ_SESSIONS;
        let told = self.fanout.told(slot).filter(|told| is_shared && *told > Seq(0));
        if told.is_some_and(|told| head() > told) && self.fanout.conversation(slot).is_some() {
            return self.open_room(slot);
        }
        self.rooms.get_mut(&slot)
    }

    fn open_room(&mut self, slot: Slot) -> Option<&mut Room> {
        let pending = Pending::new(self.fanout.told(slot)?);
        Some(self.rooms.entry(slot).or_insert(Room { pending, gap_read: InFlight::default(), live: None }))
    }

    fn make_live(&mut self, slot: Slot, seq: Seq) {
        if let Some(room) = self.open_room(slot) {
            let new = || LiveRoom { since: seq, reporter: Reporter::default(), report: InFlight::default() };
            let live = room.live.get_or_insert_with(new);
            live.since = live.since.max(seq);
        }
    }

    fn deliver(&mut self, slot: Slot, live: &internal::Live, around: &Around<'_>) {
        match self.fanout.live(slot, live, around) {
            Ok(live_at) => live_at.into_iter().for_each(|seq| self.make_live(slot, seq)),
            Err(error) => self.unusable(slot, error, around),
        }
    }

    /// A new registration tells the head, from which the events are read again.
    fn unusable(&mut self, slot: Slot, error: impl std::fmt::Display, around: &Around<'_>) {
        tracing::warn!(event = "events_unusable", shard = %self.id, %error, "unusable live events");
        self.rooms.remove(&slot);
        self.register_one(slot, around);
    }

    /// Delivers what is due in a room, and reads what is missing. A room that needs neither is closed.
    fn advance(&mut self, slot: Slot, around: &Around<'_>) {
        let Some(room) = self.rooms.get_mut(&slot) else { return };
        let can_fill = match room.gap_read.response() {
            Some(Ok(Reply::Page(page))) => room.pending.fill(&page.items),
            Some(Err(refusal)) if room.live.is_some() && refusal.reason == Reason::UnknownConversation.code() => {
                let records = room.pending.take(around.now_ms);
                self.deliver_records(slot, records, around);
                self.rooms.remove(&slot);
                return self.fanout.refused(slot, &refusal, &around.sessions.read());
            }
            Some(other) => other.is_err_and(|refusal| refusal.retryable),
            None => true,
        };
        let is_due = room.live.is_none() || !can_fill || room.pending.is_due(around.now_ms);
        let records = if is_due { room.pending.take(around.now_ms) } else { Vec::new() };
        self.deliver_records(slot, records, around);

        let Some(room) = self.rooms.get_mut(&slot) else { return };
        match room.pending.gap() {
            Some(_) if !can_fill => self.fanout.head(slot, room.pending.skip_gap(), &around.sessions.read()),
            Some(after) if room.gap_read.is_idle() => {
                let ticket = room.gap_read.ticket(Purpose::Gap);
                self.ask(gap_read(self.fanout.name(slot), after), ticket, around);
            }
            None if room.live.is_none() => drop(self.rooms.remove(&slot)),
            _ => {}
        }
    }

    fn deliver_records(&mut self, slot: Slot, records: Vec<Bytes>, around: &Around<'_>) {
        if !records.is_empty() {
            let Named { app, conversation, .. } = self.fanout.name(slot);
            self.deliver(slot, &internal::Live { shard: self.id.0, app, conversation, records }, around);
        }
    }

    /// Passes on the response to a live room's last report, and sends the next one when it is due.
    fn report(&mut self, slot: Slot, around: &Around<'_>) {
        let Some(room) = self.rooms.get_mut(&slot) else { return };
        let Some(live) = &mut room.live else { return };
        let frame = match live.report.response().and_then(total_of) {
            Some(total) if total.is_live_room => live.reporter.response(total, around.now_ms),
            Some(total) if Seq(total.head) >= live.since => room.live.take().map(|_| v1::Viewers::default()),
            _ => None,
        };
        let live = room.live.as_mut().filter(|live| live.report.is_idle());
        let next =
            live.and_then(|live| Some((live.reporter.report(around.now_ms)?, live.report.ticket(Purpose::Alone))));
        if let Some(frame) = frame {
            self.announce(slot, frame, around);
        }
        if let Some((report, ticket)) = next {
            let Named { app, conversation, .. } = self.fanout.name(slot);
            let (gateway, viewers) = (around.name.into(), self.fanout.watchers(slot).len() as u32);
            self.ask(lookup_of(app, &ViewersReport { conversation, gateway, viewers, ..report }), ticket, around);
        }
    }

    /// The frame waits for the room's next events, if they come soon.
    fn announce(&self, slot: Slot, viewers: v1::Viewers, around: &Around<'_>) {
        let (place, conversation) = (self.fanout.place(slot), self.fanout.name(slot).conversation);
        let frame = ServerFrame::from(v1::Viewers { conversation, ..viewers }).to_bytes();
        let sessions = around.sessions.read();
        let inboxes = self.fanout.watchers(slot).iter().filter_map(|&session| sessions.get(session));
        for inbox in inboxes.filter(|inbox| inbox.watches_viewers.load(Relaxed)) {
            inbox.hint(place, &frame, Urgency::Background, &around.sessions.wakeups);
        }
    }
}

/// Reads events as a live push has them: unscreened, since each session screens them.
fn gap_read(Named { app, conversation, .. }: Named, after: Seq) -> Frame {
    let request = v1::HistoryRequest {
        conversation,
        after_seq: Some(after.0),
        with_deleted: true,
        with_erasures: true,
        ..Default::default()
    };
    let (user, max_bytes) = (READER.into(), limits::SESSION_PAGE_BYTES as u32);
    Frame::Read(internal::Read { app, user, admin: true, request: Some(request), max_bytes, ..Default::default() })
}

fn lookup_of(app: String, report: &ViewersReport) -> Frame {
    let rpc = v1::Rpc { method: Report::PATH.into(), request: report.encode_to_vec().into() };
    let (slots, what) = (slots::stated(&slots::of_id(&app, &report.conversation)), Some(lookup::What::Query(rpc)));
    Frame::Lookup(internal::Lookup { app, user: READER.into(), slots, what, ..Default::default() })
}

fn total_of(response: Result<Reply, Refusal>) -> Option<ViewersTotal> {
    let Ok(Reply::Lookup(lookup_done::Result::Query(total))) = response else { return None };
    ViewersTotal::decode(total).ok()
}
