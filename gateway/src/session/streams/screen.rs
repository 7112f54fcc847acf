//! Keeps the sight of each stream, and applies the engine's screen to live pushes and hints. A push of messages alone never
//! gets here.

use stentor_engine::access::{
    screen::{Live, Screen},
    sight::Sight,
};
use stentor_flow::limits;
use stentor_proto::{
    Bytes, Message,
    frame::{PREFIX_BYTES, ServerFrame},
    v1::{self, Role},
};
use stentor_session::client::credit_cost;

use super::{Followed, Session};
use crate::{
    fanout::{Place, grow},
    inbox::{Push, Screened},
};

/// The sights of a session's streams, sorted by place. [`Sight::PLAIN`] takes no entry, any other 12 bytes.
#[derive(Debug, Default)]
pub(super) struct Sights(Vec<(Place, Sight)>);

impl Sights {
    fn find(&self, place: Place) -> Result<usize, usize> {
        self.0.binary_search_by_key(&place, |entry| entry.0)
    }

    pub(super) fn get(&self, place: Place) -> Sight {
        self.find(place).map_or(Sight::PLAIN, |at| self.0[at].1)
    }

    pub(super) fn set(&mut self, place: Place, sight: Sight) {
        match (self.find(place), sight == Sight::PLAIN) {
            (Ok(at), true) => _ = self.0.remove(at),
            (Ok(at), false) => self.0[at].1 = sight,
            (Err(_), true) => {}
            (Err(at), false) => {
                grow(&mut self.0);
                self.0.insert(at, (place, sight));
            }
        }
    }

    pub(super) fn forget(&mut self, place: Place) {
        self.set(place, Sight::PLAIN);
    }
}

impl Session {
    fn sight(&self, place: Place) -> Sight {
        let sight = self.streams.sights.get(place);
        if self.admin { sight.of_admin() } else { sight }
    }

    /// The frame of a push that has withheld events, and its cost in credit. All outsiders whom it does not name share it.
    pub(super) fn outsiders_frame<'p>(&self, place: Place, push: &'p Push) -> Option<&'p (Bytes, u64)> {
        let is_named = push.run.restricted.iter().any(|event| event.names(self.name()));
        let depends_on_device = push.run.has_erased || push.run.has_large_header || push.short.is_some();
        if push.run.restricted.is_empty() || depends_on_device || is_named {
            return None;
        }
        let sight = self.sight(place);
        let screened = push.for_outsiders[usize::from(self.with_erasures)].get_or_init(|| {
            let Live::Own(items) = self.screen_push(place, push) else { return Screened { sight, frame: None } };
            let credit_bytes = items.iter().map(credit_cost).sum();
            let events = v1::Events::decode(push.frame.slice(PREFIX_BYTES..)).unwrap_or_default();
            let frame = ServerFrame::Events(v1::Events { items, ..events }).to_bytes();
            Screened { sight, frame: Some((frame, credit_bytes)) }
        });
        screened.frame.as_ref().filter(|_| screened.sight == sight)
    }

    /// How this session gets a push.
    pub(super) fn screen_push(&self, place: Place, push: &Push) -> Live {
        if push.run.has_erased && !self.with_deleted || push.run.has_large_header && !self.with_large_headers {
            return Live::Pull;
        }
        if push.run.restricted.is_empty() {
            return Live::Shared;
        }
        let sight = self.sight(place);
        let (user, list_subscribers) = (self.name(), self.list_subscribers(sight));
        let screen = Screen { user, sight, list_subscribers, with_erasures: self.with_erasures };
        screen.live(push.run.first, &push.records, &push.run.restricted)
    }

    fn list_subscribers(&self, sight: Sight) -> Role {
        let config = sight.may_be_channel().then(|| self.core.keys().config(&self.who.app));
        config.and_then(|config| Some(config.policy.as_ref()?.list_subscribers())).unwrap_or_default()
    }

    /// Handles the hints that not every reader gets: expiry, viewers, and receipts in a channel. False for all others.
    pub(in crate::session) fn screen_hint(&mut self, place: Place, frame: &Bytes) -> bool {
        let is = |like: ServerFrame| frame.get(PREFIX_BYTES - 1) == Some(&like.kind());
        if is(v1::Expired::default().into()) {
            let has_room = self.out.bytes() < 2 * limits::SESSION_QUEUE_BYTES;
            if self.with_erasures && has_room && self.is_running(place) {
                self.out.push_shared(frame.clone());
            }
            return true;
        }
        if is(v1::Viewers::default().into()) {
            if self.wants_viewers(frame) && self.out.bytes() < limits::SESSION_QUEUE_BYTES && self.is_running(place) {
                self.out.push_shared(frame.clone());
            }
            return true;
        }
        let sight = self.sight(place);
        is(v1::Received::default().into()) && sight.conceals(self.list_subscribers(sight))
    }

    /// Whether the stream has passed the check of access.
    fn is_running(&self, place: Place) -> bool {
        match self.streams.at(place) {
            Some(Followed::Awake(id)) => self.streams.streams.get(&id).is_some_and(|it| it.delivery.is_running()),
            followed => followed.is_some(),
        }
    }
}
