//! Follows the user's conversation list: reads it at resume and again when the user's own stream advances, so that new
//! conversations start streaming by themselves. `stentor_session::listing` decides what to read and when.

use stentor_engine::rescue::floor;
use stentor_flow::limits;
use stentor_proto::{
    ids::ShardId,
    internal::{self, gateway_frame::Frame, lookup, lookup_done::Result::Conversations},
    reason::Reason,
    v1::{self, Refusal},
};
use stentor_session::listing::{Ask, Listed};

use super::{Session, unexpected};
use crate::{
    fanout::Topic,
    inbox::{Purpose, Reply},
};

impl Session {
    /// Reads the list and watches its head. Both begin at once: what changes before the head is registered shows by it.
    pub(super) fn follow_user(&mut self) {
        // The list belongs to the user of that id.
        if self.is_guest() {
            return self.listed();
        }
        self.watch_user();
        let ask = self.streams.list.begin();
        self.ask_list(ask);
    }

    /// Watches the head of the user's own stream, unless the session already does.
    pub(super) fn watch_user(&mut self) {
        if let (None, Ok(shard)) = (self.streams.user, self.core.shard_of(&self.who.app, self.who.user.as_str())) {
            let topic = Topic::User(self.who.user.as_str());
            // Without a place the list is only read once: the session lives on.
            self.streams.user = self.core.watch(shard, &self.who.app, topic, self.place, &self.inbox);
        }
    }

    pub(super) fn unfollow_user(&mut self) {
        if let Some(place) = self.streams.user.take() {
            self.core.unwatch(place, self.place, &self.inbox);
        }
    }

    /// The head of the user's own stream was heard of.
    pub(super) fn user_head(&mut self, head: u64) {
        self.sign_in_head(head);
        if let Some(ask) = self.streams.list.head(head) {
            self.ask_list(ask);
        }
    }

    pub(super) fn ask_list(&mut self, ask: Ask) {
        let Ok(shard) = self.core.shard_of(&self.who.app, self.who.user.as_str()) else {
            return self.streams.list.failed(self.core.now_ms());
        };
        let page = v1::ListRequest { after: ask.after, limit: limits::LIST_PAGE, ..v1::ListRequest::default() };
        let what = lookup::What::Conversations(page);
        let with_contacts = self.streams.contacts.is_some();
        let lookup = internal::Lookup { changed_after: ask.changed_after, with_contacts, ..self.lookup(shard, what) };
        let ticket = self.ticket(Purpose::Conversations);
        self.core.ask(shard, Frame::Lookup(lookup), ticket);
    }

    /// Why this session is over, if the newest one of its device is another; 0: the user has removed the device.
    pub(super) fn is_over(&self, state: &internal::UserState) -> Option<Reason> {
        match (state.session_no?, self.server.session_no().0) {
            // A caller without a device.
            (_, 0) => None,
            (newest, own) if newest > own => Some(Reason::SessionSuperseded),
            // Retryable: the device reconnects, which opens its session again.
            (newest, own) if newest < own && floor::is_lost(state.lost_sessions, own) => Some(Reason::Unavailable),
            (0, _) => Some(Reason::UnknownDevice),
            _ if state.signed_out => Some(Reason::DeviceSignedOut),
            _ => None,
        }
    }

    pub(super) fn lookup(&self, shard: ShardId, what: lookup::What) -> internal::Lookup {
        internal::Lookup {
            shard: shard.0,
            app: self.who.app.as_str().into(),
            user: self.who.user.as_str().into(),
            device: self.who.device.as_str().into(),
            what: Some(what),
            ..internal::Lookup::default()
        }
    }

    /// Whether the device can be told of all changes of a page now.
    fn has_room_for(&self, page: &internal::UserState) -> bool {
        let resuming = !self.streams.list.is_whole();
        let has_news = page.conversations.iter().any(|it| it.view.is_some() || it.has_resend_notice)
            || self.new_contacts(page).is_some();
        resuming || !self.is_full() || !has_news
    }

    /// The versions of the user's contacts and invitations, if the caller wants them and does not have them.
    fn new_contacts(&self, page: &internal::UserState) -> Option<v1::ContactsChanged> {
        page.contacts.filter(|_| self.streams.contacts.is_some_and(|sent| sent != page.contacts))
    }

    pub(super) fn is_full(&self) -> bool {
        self.out.bytes() >= limits::SESSION_QUEUE_BYTES
    }

    /// How the user keeps a conversation. At the beginning the device reads the list itself; then it only has to know of marks
    /// that reading ends, as far as there is room, and of declined requests, which XMPP holds back.
    fn tell_view(&mut self, listed: &internal::UserConversationState, resuming: bool) {
        let is_wanted = |view: &v1::ConversationView| {
            !resuming || view.request && view.declined || (view.unread || view.request) && !self.is_full()
        };
        // The frame also makes a device look for resend notices.
        let view = listed.view.clone().or_else(|| listed.has_resend_notice.then(Default::default));
        if let Some(view) = view.filter(is_wanted) {
            let conversation = listed.conversation.clone();
            self.out.push(v1::ViewChanged { conversation, view: Some(view) });
        }
    }

    /// A page of the list. Conversations that the device listed keep its own cursor. Where he was removed nothing is to
    /// be done: that conversation's stream ends at the event. What cannot begin right now is looked for again.
    pub(super) fn conversations(&mut self, result: Result<Reply, Refusal>) {
        let now_ms = self.core.now_ms();
        match result {
            // The device takes what waits for it first: nothing that changed is left out, and no more is held.
            Ok(Reply::Lookup(Conversations(state))) if !self.has_room_for(&state) => self.streams.list.failed(now_ms),
            Ok(Reply::Lookup(Conversations(state))) => {
                if let Some(reason) = self.is_over(&state) {
                    return self.fatal(reason.refusal());
                }
                if let Some(contacts) = self.new_contacts(&state) {
                    self.streams.contacts = Some(Some(contacts));
                    self.out.push(contacts);
                }
                if self.becomes_crowded(&state) {
                    let ask = self.streams.list.restart();
                    return self.ask_list(ask);
                }
                let resuming = !self.streams.list.is_whole();
                let all = self.follow_page(&state, resuming);
                for listed in state.conversations.iter().filter(|listed| !listed.removed) {
                    self.tell_view(listed, resuming);
                }
                if !all {
                    self.streams.list.failed(now_ms);
                } else if let Listed::Ask(ask) = self.streams.list.page(state.head, &state.next, now_ms) {
                    self.ask_next_page(ask);
                }
            }
            // Whatever the reason: without its list the session is not up to date.
            other => {
                let refusal = unexpected(other);
                tracing::debug!(user = %self.who.user, reason = refusal.reason, "no list of conversations yet");
                self.streams.list.failed(now_ms);
            }
        }
        if self.streams.list.is_whole() {
            self.listed();
        }
    }
}
