//! A session task's inbox: broker responses, live pushes and heads. It stays bounded however slow the device is: beyond
//! a byte budget, pushes are dropped and only their head is kept, so that the session reads them later.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, atomic::AtomicBool},
};

use arc_swap::ArcSwapOption;
use parking_lot::Mutex;
use stentor_engine::{access::sight::Sight, effect::Outcome};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    frame::PREFIX_BYTES,
    ids::{ConversationId, Seq, ShardId},
    internal, v1,
};
use stentor_session::{
    delivery::{HeadNews, PushRun},
    server::{CursorKind, Moves},
};
use stentor_telemetry::Delivery;
use stentor_transport::token::Caller;
use tokio::{sync::Notify, time::Instant};

use crate::{
    fanout::Place,
    shard::Ticket,
    wakeups::{Urgency, Wakeups},
};

/// So many hints and answers wake a session at once, which leaves room for further hints.
const MAX_DELAYED: usize = limits::SIGNALS_WAITING / 8;

/// A live push of one conversation, encoded once for all sessions.
#[derive(Debug, Default)]
pub(crate) struct Push {
    /// The whole `Events` frame.
    pub(crate) frame: Bytes,
    /// What it costs of a device's credit.
    pub(crate) credit_bytes: u64,
    /// What devices get for which that frame is too long; `None` where it is for nobody.
    pub(crate) short: Option<Bytes>,
    /// What is in it.
    pub(crate) run: PushRun,
    /// Where streams that rest stand when they get it.
    pub(crate) before: Seq,
    /// The records, kept only when some are no messages: a reader may get just a part of them.
    pub(crate) records: Vec<Bytes>,
    /// The push as outsiders get it whom it does not name, without and with erasures. The first such session makes it.
    pub(crate) for_outsiders: [OnceLock<Screened>; 2],
    /// Of the messages in it that are traced; they end with it.
    pub(crate) _traced: Vec<Delivery>,
}

/// A push for all readers with one sight.
#[derive(Debug)]
pub(crate) struct Screened {
    pub(crate) sight: Sight,
    /// The frame and its cost in credit; `None` if each session must decide.
    pub(crate) frame: Option<(Bytes, u64)>,
}

impl Push {
    /// Its items, which share the memory of its frame.
    pub(crate) fn items(&self) -> Vec<v1::Item> {
        v1::Events::decode(self.frame.slice(PREFIX_BYTES..)).unwrap_or_default().items
    }

    /// The frame for a device that takes so many bytes, and what it costs of its credit.
    pub(crate) fn for_device(&self, frame_bytes: usize) -> (&Bytes, u64) {
        match &self.short {
            Some(short) if self.frame.len() > frame_bytes => (short, 0),
            _ => (&self.frame, self.credit_bytes),
        }
    }
}

/// What a question or a proposal was for.
#[derive(Debug)]
pub(crate) enum Purpose {
    /// The only question of whoever waits for its answer.
    Alone,
    /// The same for a command of a traced call.
    Traced(internal::TraceContext),
    /// The same for a command that may wait at the leader until this time.
    Deferred { until_ms: u64 },
    /// So many sends in a row, the first with this number. `invalid` has the refusals of invalid ones, by place.
    Sends {
        shard: ShardId,
        conversation: String,
        send_no: u64,
        count: usize,
        invalid: Vec<(usize, v1::Refusal)>,
        since: Instant,
    },
    /// Cursor moves, to be confirmed to the device. They may wait at the leader until `until_ms`.
    Cursors { moves: Moves, until_ms: u64, has_receipts: bool },
    /// Heads for cursor moves in conversations that have no stream here.
    CursorHeads { moves: Vec<(CursorKind, ConversationId, Seq)> },
    /// A page for a stream.
    Pull { stream: u32 },
    /// A page of the events that this gateway has missed, for all its sessions.
    Gap,
    /// Heads for streams that begin.
    Start { shard: ShardId, streams: Vec<u32> },
    /// The user's rights in a conversation, for which signals wait.
    Signals { conversation: Box<str> },
    /// Whether the device is still signed in.
    SignIn,
    /// A page of the user's conversations, for a resume.
    Conversations,
}

impl Purpose {
    /// The trace context that goes with each attempt of the command.
    pub(crate) fn trace(&self) -> Option<Box<internal::TraceContext>> {
        if let Self::Traced(trace) = self { Some(Box::new(*trace)) } else { None }
    }

    /// How long the command may still wait at the leader.
    pub(crate) fn defer_ms(&self, now_ms: u64) -> u32 {
        match self {
            Self::Deferred { until_ms } | Self::Cursors { until_ms, .. } => until_ms.saturating_sub(now_ms) as u32,
            _ => 0,
        }
    }

    /// Whether its answer makes the session follow conversations.
    pub(crate) fn begins_streams(&self) -> bool {
        matches!(self, Self::Conversations)
    }
}

/// What a broker said.
#[derive(Debug)]
pub(crate) enum Reply {
    Outcome(Outcome),
    /// Of a run.
    Outcomes(Vec<internal::OutcomeSpan>),
    Page(v1::HistoryResponse),
    Heads(Vec<v1::ConversationState>),
    /// Neither `NotLeader` nor `Refusal`.
    Lookup(internal::lookup_done::Result),
}

/// An answer for the session.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) purpose: Purpose,
    pub(crate) result: Result<Reply, v1::Refusal>,
}

/// A frame that may be lost.
#[derive(Debug)]
pub(crate) struct Hint {
    pub(crate) place: Place,
    pub(crate) frame: Bytes,
    /// It came before the other news of conversations, as a typing indicator precedes its message.
    pub(crate) is_early: bool,
}

/// All that came since the session's task looked last.
#[derive(Debug, Default)]
pub(crate) struct News {
    pub(crate) answers: Vec<Answer>,
    pub(crate) pushes: Vec<(Place, Arc<Push>)>,
    /// By conversation, to be looked at after the pushes.
    pub(crate) heads: BTreeMap<Place, HeadNews>,
    /// Conversations whose interest was refused for good.
    pub(crate) refused: Vec<(Place, v1::Refusal)>,
    /// Signals of other devices and how far participants have come, as whole frames.
    pub(crate) hints: Vec<Hint>,
    /// Signals that are addressed to the session, as whole frames. They have their own room.
    pub(crate) addressed: Vec<(Place, Bytes)>,
    /// A newer session of the same device took over on this gateway.
    pub(crate) superseded: bool,
    /// The session must end with this refusal, mostly because of its token.
    pub(crate) disowned: Option<Box<v1::Refusal>>,
    push_bytes: usize,
    /// Ticks until the session is woken for news that can wait.
    ticks_left: Option<u8>,
    /// [`Wakeups`] has this inbox.
    is_scheduled: bool,
    closed: bool,
}

/// Asks something with a ticket that nobody else has, and waits for the answer. There is one in the end, if only that nobody
/// can be reached.
pub(crate) async fn answer_to(ask: impl FnOnce(Ticket) + Send) -> Result<Reply, v1::Refusal> {
    let inbox = Arc::new(Inbox::default());
    let _closing = CloseOnDrop(&inbox);
    ask(Ticket { inbox: inbox.clone(), purpose: Purpose::Alone });
    loop {
        inbox.changed().await;
        if let Some(Answer { result, .. }) = inbox.take().answers.pop() {
            return result;
        }
    }
}

/// Marks the request of a cancelled call as abandoned.
struct CloseOnDrop<'a>(&'a Inbox);

impl Drop for CloseOnDrop<'_> {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// One session's inbox.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    news: Mutex<News>,
    notify: Notify,
    /// The owner of the session's latest token; nobody where one answer is waited for.
    caller: ArcSwapOption<Caller>,
    /// The tags of the rows that can revoke or suspend that caller.
    pub(crate) access_tags: Mutex<Box<[u32]>>,
    /// The session has asked for the viewers of some live room.
    pub(crate) watches_viewers: AtomicBool,
}

impl Inbox {
    /// That of a session.
    pub(crate) fn of(caller: Caller) -> Self {
        let inbox = Self::default();
        inbox.set_caller(caller);
        inbox
    }

    /// The owner of the session's latest token.
    pub(crate) fn caller(&self) -> Option<Arc<Caller>> {
        self.caller.load_full()
    }

    pub(crate) fn set_caller(&self, caller: Caller) {
        let mut tags = self.access_tags.lock();
        *tags = stentor_api::access::tags_of(&caller);
        self.caller.store(Some(Arc::new(caller)));
    }

    /// Something for which there is always room: every answer was asked for, and questions are bounded.
    pub(crate) fn answer(&self, answer: Answer) {
        self.tell(|news| news.answers.push(answer));
    }

    /// A live push. False when it was dropped and only its head is kept.
    pub(crate) fn push(&self, place: Place, push: &Arc<Push>) -> bool {
        let mut kept = true;
        self.tell(|news| {
            let fits = news.push_bytes + push.frame.len() <= limits::INBOX_PUSH_BYTES || news.pushes.is_empty();
            // Pushes are taken first: behind news of a head this one would come too early.
            kept = fits && !news.heads.get(&place).is_some_and(HeadNews::holds_back);
            if kept {
                news.push_bytes += push.frame.len();
                news.pushes.push((place, push.clone()));
            } else {
                raise(&mut news.heads, place, HeadNews::new(push.run.last, push.before, false));
            }
        });
        kept
    }

    /// News of a conversation's head.
    pub(crate) fn head(&self, place: Place, head: HeadNews) {
        self.tell(|news| raise(&mut news.heads, place, head));
    }

    /// A frame that may be lost. False: there is no room.
    pub(crate) fn hint(self: &Arc<Self>, place: Place, frame: &Bytes, urgency: Urgency, wakeups: &Wakeups) -> bool {
        let mut kept = false;
        self.tell_by(urgency, wakeups, |news| {
            kept = news.hints.len() < limits::SIGNALS_WAITING;
            if kept {
                let is_early = news.pushes.is_empty() && news.heads.is_empty() && news.refused.is_empty();
                news.hints.push(Hint { place, frame: frame.clone(), is_early });
            }
        });
        kept
    }

    /// Adds news that may wait for the session's next wake-up.
    pub(crate) fn tell_by(self: &Arc<Self>, urgency: Urgency, wakeups: &Wakeups, what: impl FnOnce(&mut News)) {
        let mut news = self.news.lock();
        if news.closed {
            return;
        }
        what(&mut news);
        let Some(ticks) = urgency.ticks().filter(|_| news.hints.len() + news.answers.len() < MAX_DELAYED) else {
            drop(news);
            return self.wake();
        };
        news.ticks_left = Some(news.ticks_left.map_or(ticks, |left| left.min(ticks)));
        if !std::mem::replace(&mut news.is_scheduled, true) {
            drop(news);
            wakeups.schedule(self.clone());
        }
    }

    /// Counts a tick, and returns those that are left: at 0 the session is due. `None`: it has taken its news.
    pub(crate) fn count_tick(&self) -> Option<u8> {
        let mut news = self.news.lock();
        let left = news.ticks_left.map(|left| left.saturating_sub(1));
        (news.ticks_left, news.is_scheduled) = (left, left.is_some_and(|left| left > 0));
        left
    }

    /// A signal that is addressed to the session. False: there is no room.
    pub(crate) fn addressed(&self, place: Place, frame: &Bytes) -> bool {
        let mut kept = false;
        self.tell(|news| {
            kept = news.addressed.len() < limits::SIGNALS_WAITING;
            if kept {
                news.addressed.push((place, frame.clone()));
            }
        });
        kept
    }

    /// A conversation's interest was refused for good.
    pub(crate) fn refused(&self, place: Place, refusal: v1::Refusal) {
        self.tell(|news| news.refused.push((place, refusal)));
    }

    /// Takes the refusals only; they say nothing of what came before them.
    pub(crate) fn take_refused(&self) -> Vec<(Place, v1::Refusal)> {
        std::mem::take(&mut self.news.lock().refused)
    }

    /// Where a stream that rests stands, if there is news for it that was not taken.
    pub(crate) fn before(&self, place: Place) -> Option<Seq> {
        let news = self.news.lock();
        let push = news.pushes.iter().find(|(of, _)| *of == place).map(|(_, push)| push.before);
        push.or_else(|| news.heads.get(&place).map(|head| head.before))
    }

    /// The session follows this conversation no more: its place may be another one's from now on.
    pub(crate) fn forget(&self, place: Place) {
        let mut news = self.news.lock();
        news.pushes.retain(|(of, _)| *of != place);
        news.push_bytes = news.pushes.iter().map(|(_, push)| push.frame.len()).sum();
        news.heads.remove(&place);
        news.refused.retain(|(of, _)| *of != place);
        news.hints.retain(|hint| hint.place != place);
        news.addressed.retain(|(of, _)| *of != place);
    }

    /// A newer session took over.
    pub(crate) fn supersede(&self) {
        self.tell(|news| news.superseded = true);
    }

    /// Ends the session with a refusal.
    pub(crate) fn disown(&self, why: impl Into<v1::Refusal>) {
        self.tell(|news| news.disowned = Some(Box::new(why.into())));
    }

    /// Wakes the session without news.
    pub(crate) fn wake(&self) {
        self.notify.notify_one();
    }

    /// Nobody looks here any more: whatever comes is dropped.
    pub(crate) fn close(&self) {
        let mut news = self.news.lock();
        *news = News { closed: true, ..News::default() };
    }

    /// Whether its session or call has ended.
    pub(crate) fn is_closed(&self) -> bool {
        self.news.lock().closed
    }

    /// Takes everything that came.
    pub(crate) fn take(&self) -> News {
        let news = &mut *self.news.lock();
        std::mem::replace(news, News { is_scheduled: news.is_scheduled, ..News::default() })
    }

    /// Ready when something came since the last [`Self::take`] (or a little earlier).
    pub(crate) async fn changed(&self) {
        self.notify.notified().await;
    }

    fn tell(&self, what: impl FnOnce(&mut News)) {
        let mut news = self.news.lock();
        if !news.closed {
            what(&mut news);
            drop(news);
            self.notify.notify_one();
        }
    }
}

fn raise(heads: &mut BTreeMap<Place, HeadNews>, place: Place, head: HeadNews) {
    heads.entry(place).or_insert(head).raise(head);
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: Place = Place::new(0, 1);
    const OTHER: Place = Place::new(0, 2);

    fn push(last: u64, bytes: usize) -> Arc<Push> {
        let run = PushRun { first: Seq(last), last: Seq(last), ..PushRun::default() };
        let (frame, before) = (vec![0; bytes].into(), Seq(last - 1));
        Arc::new(Push { frame, credit_bytes: bytes as u64, run, before, ..Push::default() })
    }

    #[test]
    fn pushes_beyond_the_budget_leave_only_their_head() {
        let inbox = Inbox::default();
        assert!(inbox.push(ONE, &push(1, limits::INBOX_PUSH_BYTES + 1)), "one is always taken");
        for seq in 2..1_000 {
            assert!(!inbox.push(ONE, &push(seq, 1_000)));
        }
        let news = inbox.take();
        assert_eq!((news.pushes.len(), news.heads.len()), (1, 1));
        assert_eq!(news.heads[&ONE], HeadNews::new(Seq(999), Seq(1), false));
        assert!(inbox.push(ONE, &push(1_000, 10)), "room again");
    }

    #[test]
    fn no_push_overtakes_news_of_its_conversations_head() {
        let inbox = Inbox::default();
        inbox.head(ONE, HeadNews::new(Seq(4), Seq(4), true));
        assert!(inbox.push(ONE, &push(5, 10)), "a registration says nothing new of the head");
        inbox.head(ONE, HeadNews::new(Seq(7), Seq(5), false));
        assert!(!inbox.push(ONE, &push(8, 10)));
        assert!(inbox.push(OTHER, &push(8, 10)));
        let news = inbox.take();
        assert_eq!(news.pushes.iter().map(|(place, _)| *place).collect::<Vec<_>>(), [ONE, OTHER]);
        assert_eq!(news.heads[&ONE], HeadNews::new(Seq(8), Seq(5), true));
    }

    #[test]
    fn what_a_conversation_left_is_forgotten() {
        let inbox = Inbox::default();
        for place in [ONE, OTHER] {
            inbox.push(place, &push(6, limits::INBOX_PUSH_BYTES / 2));
            inbox.head(place, HeadNews::new(Seq(9), Seq(6), false));
            inbox.refused(place, v1::Refusal::default());
        }
        assert_eq!(inbox.before(ONE), Some(Seq(5)), "the oldest news says where it stood");
        inbox.forget(ONE);
        assert_eq!((inbox.before(ONE), inbox.before(OTHER)), (None, Some(Seq(5))));
        assert!(inbox.push(ONE, &push(7, limits::INBOX_PUSH_BYTES / 2)), "its bytes are free");
        let news = inbox.take();
        assert_eq!((news.pushes.len(), news.heads.len(), news.refused.len()), (2, 1, 1));
        assert_eq!(inbox.before(OTHER), None);
    }

    #[test]
    fn a_closed_inbox_takes_nothing() {
        let inbox = Inbox::default();
        inbox.close();
        inbox.head(ONE, HeadNews::new(Seq(5), Seq(4), true));
        assert!(inbox.take().heads.is_empty());
    }
}
