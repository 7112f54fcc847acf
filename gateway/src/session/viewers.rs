//! A session's part in the viewer count and the applause of live rooms.

use std::sync::atomic::Ordering::Relaxed;

use stentor_control::rate_limit::Cost;
use stentor_proto::{
    Bytes, Message,
    frame::PREFIX_BYTES,
    ids::ConversationId,
    v1::{Applaud, Viewers, WatchRoom},
};

use super::Session;

/// Rooms whose viewers one session can ask for.
const WATCHED_ROOMS: usize = 16;

impl Session {
    pub(super) fn watch_room(&mut self, watch: &WatchRoom) {
        self.watched_rooms.retain(|(room, _)| room.as_str() != watch.conversation);
        let room = ConversationId::new(&watch.conversation).ok().filter(|_| !watch.stop);
        self.watched_rooms.extend(room.map(|room| (room, watch.skips)));
        if self.watched_rooms.len() > WATCHED_ROOMS {
            self.watched_rooms.remove(0);
        }
        self.inbox.watches_viewers.store(!self.watched_rooms.is_empty(), Relaxed);
    }

    /// Whether the session has asked for this whole `Viewers` frame.
    pub(super) fn wants_viewers(&self, frame: &Bytes) -> bool {
        let viewers = Viewers::decode(frame.slice(PREFIX_BYTES..)).unwrap_or_default();
        self.watched_rooms.iter().any(|(room, _)| room.as_str() == viewers.conversation)
    }

    /// Applause costs a user as much as a signal. It is dropped unless the session is at the room's head.
    pub(super) fn applaud(&mut self, applaud: &Applaud) {
        if self.charge(Cost::signal(0)).is_ok() && self.reads(&applaud.conversation).is_some() {
            self.core.applaud(&self.who.app, applaud);
        } else {
            self.core.metrics.dropped_signals.inc();
        }
    }
}
