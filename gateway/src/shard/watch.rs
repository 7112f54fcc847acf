//! The watched topics of one shard: registers interest with its leader, and passes live events and receipts on to the
//! watching sessions.

use stentor_flow::limits;
use stentor_proto::{
    ids::{AppId, BrokerId, ConversationId, Seq, ShardId},
    internal::{self, GatewayFrame, gateway_frame::Frame, interest_state},
    v1,
};

use super::{Around, SHARD_SHIFT, Shard, frame};
use crate::{
    fanout::{Begun, Named, Place, Slot, Topic},
    inbox::Inbox,
    sessions::SessionPlace,
};

/// Of an interest's id: the low bits of the epoch stand here, the conversation's slot below.
const EPOCH_SHIFT: u32 = 32;
const EPOCH_MASK: u64 = 0xfff;

impl Shard {
    /// Lets a session watch a topic. Its inbox hears of the head once interest is registered. `None`: there is no place
    /// left.
    pub(crate) fn watch(
        &mut self,
        app: &AppId,
        topic: Topic<'_>,
        session: SessionPlace,
        inbox: &Inbox,
        around: &Around<'_>,
    ) -> Option<Place> {
        if let Some(child) = self.child_of(app, topic) {
            return child.lock().watch(app, topic, session, inbox, around);
        }
        if !self.fanout.has_watchers() {
            // The leader sends heartbeats only while a shard is watched, so their timeout starts now.
            self.beat_ms = around.now_ms;
        }
        let slot = match self.fanout.watch(app, topic, session, inbox) {
            Begun::New(slot) => {
                self.register_one(slot, around);
                slot
            }
            Begun::Joined(slot) => slot,
            Begun::Full => return None,
        };
        self.flush(around);
        Some(self.fanout.place(slot))
    }

    /// Ends what [`Self::watch`] began; nothing more of it comes to the inbox, nor is left there. True if the slot is free.
    pub(crate) fn unwatch(&mut self, slot: Slot, session: SessionPlace, inbox: &Inbox, around: &Around<'_>) -> bool {
        if let Some((child, there)) = self.moved_to(slot) {
            if !child.lock().unwatch(there, session, inbox, around) {
                return false;
            }
            self.moved.remove(&slot);
        }
        inbox.forget(self.fanout.place(slot));
        let unwatched = self.fanout.unwatch(slot, session);
        if !self.fanout.is_taken(slot) {
            self.rooms.remove(&slot);
        }
        if let Some(Named { app, conversation, user }) = unwatched.filter(|_| self.attached.is_some()) {
            let drop_interest = internal::DropInterest { shard: self.id.0, app, conversation, user };
            let mut frames = vec![frame(Frame::DropInterest(drop_interest))];
            self.out(&mut frames, around);
        }
        !self.fanout.is_taken(slot)
    }

    /// Whether a stream that stands at `at` may rest: no news told it otherwise, and none waits for it.
    pub(crate) fn may_rest(&self, slot: Slot, at: Seq, inbox: &Inbox) -> bool {
        self.fanout.told(slot) == Some(at) && inbox.before(self.fanout.place(slot)).is_none()
    }

    /// Whether the current leader has confirmed the interest in a topic.
    pub(crate) fn is_registered(&self, slot: Slot) -> bool {
        self.fanout.is_registered(slot)
    }

    /// Where a stream that rests stands.
    pub(crate) fn rests_at(&self, slot: Slot, inbox: &Inbox) -> Option<Seq> {
        inbox.before(self.fanout.place(slot)).or_else(|| self.fanout.told(slot))
    }

    /// The place of a conversation that is watched.
    pub(crate) fn find(&self, app: &AppId, conversation: &str) -> Option<Place> {
        let topic = Topic::Conversation(conversation);
        match self.child_of(app, topic) {
            Some(child) => child.lock().find(app, conversation),
            None => Some(self.fanout.place(self.fanout.find(app.as_str(), topic)?)),
        }
    }

    /// What is watched in a slot.
    pub(crate) fn watched(&self, slot: Slot) -> Option<(ShardId, ConversationId)> {
        Some((self.id, ConversationId::new(self.fanout.conversation(slot)?).ok()?))
    }

    /// How far participants of a conversation have come.
    pub(super) fn received(&self, received: internal::Received, around: &Around<'_>) {
        let internal::Received { app, received: Some(received), .. } = received else { return };
        if let Some(slot) = self.fanout.find(&app, Topic::Conversation(&received.conversation)) {
            self.fanout.hint(slot, None, &received.into(), around);
        }
    }

    /// Retention has removed events of a conversation.
    pub(super) fn expired(&self, expired: internal::Expired, around: &Around<'_>) {
        let internal::Expired { app, expired: Some(expired), .. } = expired else { return };
        if let Some(slot) = self.fanout.find(&app, Topic::Conversation(&expired.conversation)) {
            self.fanout.hint(slot, None, &expired.into(), around);
        }
    }

    /// A user's read cursors have moved.
    pub(super) fn read_moved(&self, moved: internal::ReadMoved, around: &Around<'_>) {
        if let Some(slot) = self.fanout.find(&moved.app, Topic::User(&moved.user)) {
            self.fanout.hint(slot, None, &v1::CursorsMoved { read: moved.read, ..Default::default() }.into(), around);
        }
    }

    pub(super) fn register_all(&mut self, around: &Around<'_>) {
        self.epoch += 1;
        self.register_later.clear();
        self.fanout.unregister();
        self.unregistered = self.fanout.slots().collect();
        self.registering = 0;
        self.register_more(1, around);
    }

    /// Registers interest in up to `count` topics that have none yet.
    fn register_more(&mut self, count: usize, around: &Around<'_>) {
        let mut frames = Vec::new();
        while frames.len() < count
            && let Some(slot) = self.unregistered.pop_front()
        {
            if self.fanout.lacks_interest(slot) {
                frames.push(self.interest(slot));
            }
        }
        self.registering += frames.len();
        self.out(&mut frames, around);
    }

    pub(super) fn register_again(&mut self, around: &Around<'_>) {
        let mut frames = Vec::new();
        while self.register_later.front().is_some_and(|&(at_ms, _)| at_ms <= around.now_ms) {
            let Some((_, slot)) = self.register_later.pop_front() else { break };
            if self.fanout.lacks_interest(slot) {
                frames.push(self.interest(slot));
            }
        }
        self.out(&mut frames, around);
    }

    pub(super) fn register_one(&mut self, slot: Slot, around: &Around<'_>) {
        if self.attached.is_some() {
            let mut frames = vec![self.interest(slot)];
            self.out(&mut frames, around);
        }
    }

    fn interest(&mut self, slot: Slot) -> GatewayFrame {
        self.fanout.asks(slot);
        let Named { app, conversation, user } = self.fanout.name(slot);
        let id = u64::from(self.id.0) << SHARD_SHIFT | (self.epoch & EPOCH_MASK) << EPOCH_SHIFT | u64::from(slot);
        frame(Frame::Interest(internal::Interest { id, shard: self.id.0, app, conversation, user }))
    }

    pub(super) fn interest_state(&mut self, from: BrokerId, state: internal::InterestState, around: &Around<'_>) {
        let current = state.id >> EPOCH_SHIFT & EPOCH_MASK == self.epoch & EPOCH_MASK;
        if self.attached != Some(from) || !current {
            return;
        }
        let slot = state.id as Slot;
        self.fanout.answered(slot);
        self.registering = self.registering.saturating_sub(1);
        match state.result {
            Some(interest_state::Result::Registered(registered)) => {
                self.route.confirmed();
                self.term = self.term.max(registered.term);
                self.registered(slot, &registered, around);
            }
            Some(interest_state::Result::NotLeader(not_leader)) => self.not_leader(from, &not_leader, around),
            Some(interest_state::Result::Refusal(refusal)) if !refusal.retryable => {
                self.rooms.remove(&slot);
                self.fanout.refused(slot, &refusal, &around.sessions.read());
            }
            _ => self.register_later.push_back((around.now_ms + limits::RETRY_MS, slot)),
        }
        if self.registering == 0 {
            self.register_more(limits::REGISTERED_AT_ONCE, around);
        }
    }

    pub(super) fn beat(&mut self, from: BrokerId, beat: &internal::ShardBeat, around: &Around<'_>) {
        // Heads are news whoever tells them: they only make a stream look.
        beat.heads.iter().for_each(|hint| self.head(hint, around));
        if self.attached != Some(from) {
            return;
        }
        if beat.closing {
            self.lost(from, around);
            return self.flush(around);
        }
        self.beat_ms = around.now_ms;
        if self.term != 0 && beat.term > self.term {
            // The broker led, lost and won again: what it applied in between was not sent as live.
            self.register_all(around);
        }
        self.term = self.term.max(beat.term);
    }
}
