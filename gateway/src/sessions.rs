//! Gives each session a small number, so that a conversation needs four bytes per watcher. Shards take the read lock on
//! the fan-out path, so the write lock must stay rare and short.

use std::{collections::HashMap, sync::Arc};

use parking_lot::{RwLock, RwLockReadGuard};
use stentor_proto::{ids::SessionNo, reason::Reason};

use crate::{core::Who, fanout::grow, inbox::Inbox, wakeups::Wakeups};

/// A session's place at this gateway, its own until it has left.
pub(crate) type SessionPlace = u32;

/// The places of all sessions.
#[derive(Default)]
pub(crate) struct Places {
    inboxes: Vec<Option<Arc<Inbox>>>,
    free: Vec<SessionPlace>,
}

impl Places {
    /// The inboxes of these sessions, as far as they are here.
    pub(crate) fn all<'a>(&'a self, sessions: &'a [SessionPlace]) -> impl Iterator<Item = &'a Arc<Inbox>> {
        sessions.iter().filter_map(|&session| self.get(session))
    }

    /// The inboxes of all sessions.
    pub(crate) fn everybody(&self) -> Vec<Arc<Inbox>> {
        self.inboxes.iter().flatten().cloned().collect()
    }

    /// The inboxes of the sessions that meet a condition.
    pub(crate) fn matching(&self, is_wanted: impl Fn(&Inbox) -> bool) -> Vec<Arc<Inbox>> {
        self.inboxes.iter().flatten().filter(|inbox| is_wanted(inbox)).cloned().collect()
    }

    /// The inbox of a session, if it is here.
    pub(crate) fn get(&self, session: SessionPlace) -> Option<&Arc<Inbox>> {
        self.inboxes.get(session as usize)?.as_ref()
    }
}

#[derive(Default)]
pub(crate) struct Sessions {
    places: RwLock<Places>,
    pub(crate) wakeups: Wakeups,
}

impl Sessions {
    /// A session comes. It must leave, and watch nothing any more when it does.
    pub(crate) fn enter(&self, inbox: &Arc<Inbox>) -> SessionPlace {
        let mut places = self.places.write();
        let place = places.free.pop().unwrap_or_else(|| {
            grow(&mut places.inboxes);
            places.inboxes.push(None);
            (places.inboxes.len() - 1) as SessionPlace
        });
        if let Some(inbox_place) = places.inboxes.get_mut(place as usize) {
            *inbox_place = Some(inbox.clone());
        }
        place
    }

    /// A session has left.
    pub(crate) fn leave(&self, place: SessionPlace) {
        let mut places = self.places.write();
        if places.inboxes.get_mut(place as usize).and_then(Option::take).is_some() {
            places.free.push(place);
        }
    }

    /// For telling several at once.
    pub(crate) fn read(&self) -> RwLockReadGuard<'_, Places> {
        self.places.read()
    }
}

/// The connections of each device at this gateway, the newest last. Only a shared session has several.
#[derive(Default)]
pub(crate) struct DeviceSessions(HashMap<Who, (SessionNo, Vec<Arc<Inbox>>)>);

impl DeviceSessions {
    /// Adds a connection, which ends the device's others unless it `shares` their session. An older session is refused.
    pub(crate) fn enter(&mut self, who: &Who, new: SessionNo, inbox: &Arc<Inbox>, shares: bool) -> Result<(), Reason> {
        let (current, inboxes) = self.0.entry(who.clone()).or_insert_with(|| (new, Vec::with_capacity(1)));
        if *current > new {
            return Err(Reason::SessionSuperseded);
        }
        if std::mem::replace(current, new) < new || !shares {
            inboxes.drain(..).for_each(|old| old.supersede());
        }
        inboxes.push(inbox.clone());
        Ok(())
    }

    pub(crate) fn newest(&self, who: &Who) -> Option<&Arc<Inbox>> {
        self.0.get(who)?.1.last()
    }

    pub(crate) fn leave(&mut self, who: &Who, inbox: &Arc<Inbox>) {
        let Some((_, inboxes)) = self.0.get_mut(who) else { return };
        inboxes.retain(|other| !Arc::ptr_eq(other, inbox));
        if inboxes.is_empty() {
            self.0.remove(who);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_its_sessions_alone_until_it_has_left() {
        let sessions = Sessions::default();
        let inboxes = [0; 3].map(|_| Arc::new(Inbox::default()));
        assert_eq!(inboxes.each_ref().map(|inbox| sessions.enter(inbox)), [0, 1, 2]);
        sessions.leave(1);
        sessions.leave(1);
        assert_eq!(sessions.read().all(&[0, 1, 2, 9]).count(), 2);
        let next = Arc::new(Inbox::default());
        assert_eq!((sessions.enter(&next), sessions.enter(&next)), (1, 3), "given once");
        assert!(Arc::ptr_eq(sessions.read().all(&[1]).next().unwrap(), &next));
    }
}
