//! Follows the list of a user who has more conversations than a session can hold. Each round over the list first
//! selects, and then begins the streams. The device is told of every conversation that is not followed.

use std::collections::{BTreeMap, VecDeque};

use stentor_flow::limits::SESSION_SUBSCRIPTIONS;
use stentor_proto::{
    ids::ConversationId,
    internal::{UserConversationState, UserState},
    reason::Reason,
};
use stentor_session::{listing::Ask, selection::Selection};

use super::{Session, Streams, refused_state};

/// Only sessions at their limit have it.
#[derive(Debug)]
pub(super) struct Crowd {
    selection: Selection,
    /// Selected in this round; their streams begin at its end.
    waiting: BTreeMap<ConversationId, UserConversationState>,
    /// The next page, which is read when the device has taken the refusals of the last one.
    deferred: Option<Ask>,
    /// Streams that need a page, of adders beyond their share. They get one when no other stream does.
    backlog: VecDeque<u32>,
}

impl Streams {
    /// A stream needs a page.
    pub(super) fn wants_page(&mut self, id: u32) {
        let bound = self.queue_bound();
        match (&mut self.crowd, self.streams.get(&id)) {
            (Some(crowd), Some(stream)) if !crowd.selection.is_within_share(&stream.conversation) => {
                if crowd.backlog.len() >= bound {
                    crowd.backlog.retain(|id| self.streams.contains_key(id));
                }
                crowd.backlog.push_back(id);
            }
            _ => self.push_hungry(id),
        }
    }

    /// The stream that gets the next page.
    pub(super) fn next_for_page(&mut self) -> Option<u32> {
        self.hungry.pop_front().or_else(|| self.crowd.as_mut()?.backlog.pop_front())
    }
}

impl Session {
    /// Starts to select if the list may not fit. True if it did: the whole list must then be read again.
    pub(in crate::session) fn becomes_crowded(&mut self, page: &UserState) -> bool {
        let most = (self.streams.count() + page.conversations.len()).max(page.total as usize);
        if self.streams.crowd.is_some() || most <= SESSION_SUBSCRIPTIONS {
            return false;
        }
        let selection = Selection::new(SESSION_SUBSCRIPTIONS);
        self.streams.crowd =
            Some(Box::new(Crowd { selection, waiting: BTreeMap::new(), deferred: None, backlog: VecDeque::new() }));
        true
    }

    /// Follows the conversations of a page. False: not all could begin now.
    pub(in crate::session) fn follow_page(&mut self, page: &UserState, resuming: bool) -> bool {
        if self.streams.crowd.is_none() {
            let present = page.conversations.iter().filter(|listed| !listed.removed);
            return present.filter(|listed| !self.follow(listed, resuming)).count() == 0;
        }
        page.conversations.iter().for_each(|listed| self.select(listed));
        !page.next.is_empty() || self.begin_selected(resuming)
    }

    fn select(&mut self, listed: &UserConversationState) {
        let (Some(crowd), Ok(id)) = (&mut self.streams.crowd, ConversationId::new(&listed.conversation)) else {
            return;
        };
        if listed.removed {
            crowd.waiting.remove(&id);
            return crowd.selection.remove(&id);
        }
        let dropped = crowd.selection.offer(&id, listed);
        crowd.waiting.insert(id, UserConversationState { view: None, ..listed.clone() });
        dropped.iter().for_each(|id| self.displace(id));
    }

    fn begin_selected(&mut self, resuming: bool) -> bool {
        let Some(crowd) = &mut self.streams.crowd else { return true };
        let mut ids: Vec<_> = crowd.waiting.keys().cloned().collect();
        ids.sort_by_cached_key(|id| crowd.selection.start_order(id));
        let mut all = true;
        for id in ids {
            if self.followed(id.as_str()).is_none() {
                self.make_room();
            }
            // It may have been displaced itself.
            if let Some(listed) = self.streams.crowd.as_mut().and_then(|crowd| crowd.waiting.remove(&id)) {
                all &= self.follow(&listed, resuming);
            }
        }
        all
    }

    /// A conversation that the device subscribes to by name displaces one from the list.
    pub(super) fn make_room_for(&mut self, conversation: &str) {
        let (Some(crowd), Ok(id)) = (&mut self.streams.crowd, ConversationId::new(conversation)) else { return };
        let dropped = crowd.selection.pin(&id);
        dropped.iter().filter(|dropped| **dropped != id).for_each(|dropped| self.displace(dropped));
        self.make_room();
    }

    /// Streams that are not in the list take places too.
    fn make_room(&mut self) {
        while self.streams.count() >= SESSION_SUBSCRIPTIONS {
            let Some(id) = self.streams.crowd.as_mut().and_then(|crowd| crowd.selection.pop()) else { return };
            self.displace(&id);
        }
    }

    /// Tells the device that a conversation is not followed, and ends its stream if it has one.
    fn displace(&mut self, id: &ConversationId) {
        if let Some(crowd) = &mut self.streams.crowd {
            crowd.waiting.remove(id);
        }
        let refusal = Reason::TooManySubscriptions
            .with(format!("not followed: a session can follow at most {SESSION_SUBSCRIPTIONS} conversations"));
        match self.core.find(&self.who.app, id.as_str()).filter(|&place| self.streams.at(place).is_some()) {
            Some(place) => self.place_refused(place, refusal),
            None => self.out.push(refused_state(id.as_str(), refusal)),
        }
    }

    /// Asks for the next page; in a crowded session, only when the device's queue has room.
    pub(in crate::session) fn ask_next_page(&mut self, ask: Ask) {
        match &mut self.streams.crowd {
            Some(crowd) => crowd.deferred = Some(ask),
            None => self.ask_list(ask),
        }
    }

    pub(in crate::session) fn ask_deferred_page(&mut self) {
        let has_room = !self.is_full();
        if let Some(ask) = self.streams.crowd.as_mut().and_then(|crowd| crowd.deferred.take_if(|_| has_room)) {
            self.ask_list(ask);
        }
    }
}
