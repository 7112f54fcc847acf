//! The live rooms that a device has open. A viewer's stream has outputs of its own: it moves no cursor, reaches no store, and
//! may skip events.

use stentor_flow::limits;
use stentor_proto::{
    frame::ClientFrame,
    ids::{ConversationId, Seq},
    v1::{self, EventKind},
};

use super::{DeviceSession, Full, Output, Phase, Start, Step};

#[derive(Debug, Default)]
pub(super) struct Room {
    /// How often it is open.
    users: u32,
    /// The stream was begun for the room, and the user has not joined since.
    pub(super) is_viewer: bool,
}

impl Room {
    fn frame(&self, id: &ConversationId) -> ClientFrame {
        v1::WatchRoom { conversation: id.as_str().into(), stop: self.users == 0, skips: self.is_viewer }.into()
    }

    /// Whether a step is a viewer's. From the event that adds the user, the stream is a participant's.
    pub(super) fn views(&mut self, step: &Step, user: &str) -> bool {
        let adds_user = |it: &v1::EventHeader| it.kind() == EventKind::ParticipantAdded && it.subject == user;
        self.is_viewer &= !matches!(step, Step::Event(event) if adds_user(&event.header));
        self.is_viewer
    }
}

impl<S, R> DeviceSession<S, R> {
    /// Opens a live room. For an outsider, `view_after` begins a viewer's stream, unless the conversation has a stream.
    pub fn open_room(&mut self, id: &ConversationId, view_after: Option<Seq>) -> Result<(), Full> {
        let has_stream = self.conversations.get(id.as_str()).is_some_and(|it| it.stream.is_some());
        let after = view_after.filter(|_| !has_stream);
        after.map_or(Ok(()), |after| self.subscribe(id, Start::After(after)))?;
        let room = self.rooms.entry(id.clone()).or_default();
        (room.users, room.is_viewer) = (room.users + 1, room.is_viewer || after.is_some());
        self.tell_room(id);
        Ok(())
    }

    /// Undoes one [`Self::open_room`].
    pub fn close_room(&mut self, id: &ConversationId) {
        let Some(room) = self.rooms.get_mut(id) else { return };
        room.users -= 1;
        if room.users == 0 {
            self.tell_room(id);
            if self.rooms.remove(id).is_some_and(|room| room.is_viewer) {
                self.unsubscribe(id);
            }
        }
    }

    /// Applauds in a live room. It is dropped without a connection.
    pub fn applaud(&mut self, id: &ConversationId, reaction: u32) {
        if self.phase == Phase::Open && self.control.len() < limits::SIGNALS_WAITING {
            self.control.push_back(v1::Applaud { conversation: id.as_str().into(), reaction }.into());
        }
    }

    /// The conversation's stream is an ordinary one from now on.
    pub(super) fn stop_viewing(&mut self, id: &ConversationId) {
        if self.rooms.get_mut(id).is_some_and(|room| std::mem::take(&mut room.is_viewer)) {
            self.tell_room(id);
        }
    }

    pub(super) fn is_viewer(&self, id: &str) -> bool {
        self.rooms.get(id).is_some_and(|room| room.is_viewer)
    }

    pub(super) fn resume_rooms(&mut self) {
        self.control.extend(self.rooms.iter().map(|(id, room)| room.frame(id)));
    }

    fn tell_room(&mut self, id: &ConversationId) {
        self.control.extend(self.rooms.get(id).filter(|_| self.phase == Phase::Open).map(|room| room.frame(id)));
    }

    pub(super) fn viewers(&mut self, v1::Viewers { conversation, count, applause }: v1::Viewers) {
        let conversation = ConversationId::new(&conversation);
        self.outputs.extend(conversation.map(|conversation| Output::Viewers { conversation, count, applause }));
    }

    pub(super) fn skipped(&mut self, skipped: &v1::Skipped) {
        let Some(conversation) = self.conversations.get_mut(skipped.conversation.as_str()) else { return };
        let upto = Seq(skipped.upto_seq);
        if conversation.stream.as_mut().is_some_and(|stream| stream.skip(upto)) {
            self.outputs.push_back(Output::Skipped { conversation: conversation.id.clone(), upto });
        }
    }
}
