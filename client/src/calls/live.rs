//! Live rooms: following one without joining it, its viewer count, and applause.

use stentor_flow::limits::APPLAUSE_COUNTERS;
use stentor_proto::{method::conversations, reason::Reason, v1};
use stentor_session::client::Step;
use tokio::sync::{mpsc, oneshot};

use crate::{
    Client, ClientError, ConversationId, Incoming, Item, Seq, Timeline, TimelineOptions, error::Result, shared::Command,
};

/// A live room that stays open until this is dropped.
#[derive(Debug)]
pub(crate) struct OpenRoom {
    conversation: ConversationId,
    commands: mpsc::Sender<Command>,
    runtime: tokio::runtime::Handle,
    pub(crate) viewers: u32,
    pub(crate) applause: [u64; APPLAUSE_COUNTERS],
}

impl Drop for OpenRoom {
    fn drop(&mut self) {
        if let Err(mpsc::error::TrySendError::Full(close)) =
            self.commands.try_send(Command::CloseRoom(self.conversation.clone()))
        {
            let commands = self.commands.clone();
            self.runtime.spawn(async move { commands.send(close).await.is_ok() });
        }
    }
}

impl Client {
    /// Opens a live room as an empty timeline, which [`Timeline::latest`] fills. The room closes with the timeline.
    ///
    /// A user who has not joined follows the room as a viewer: its items arrive as [`Incoming::Viewed`], move no cursor, and
    /// are not stored. A viewer who falls behind skips to the head. [`Client::send`] comments without joining.
    ///
    /// # Errors
    /// `NOT_A_PARTICIPANT` for a private conversation, and `BANNED`.
    pub async fn live_room(&self, conversation: &ConversationId, options: TimelineOptions) -> Result<Timeline> {
        Ok(self.timeline(conversation, options).of_room(self.open_room(conversation).await?))
    }

    pub(crate) async fn open_room(&self, conversation: &ConversationId) -> Result<OpenRoom> {
        let show = v1::ShowRequest { conversation: conversation.to_string(), linearizable: false };
        let shown = self.request::<conversations::Show>(show).await?;
        let view_after = (shown.role() == v1::Role::Unspecified).then_some(Seq(shown.head));
        let (reply, done) = oneshot::channel();
        self.command(Command::OpenRoom { conversation: conversation.clone(), view_after, reply }).await?;
        done.await.map_err(|_| self.over())??;
        Ok(OpenRoom {
            conversation: conversation.clone(),
            commands: self.commands.clone(),
            runtime: tokio::runtime::Handle::current(),
            viewers: shown.viewers,
            applause: [0; APPLAUSE_COUNTERS],
        })
    }

    /// Adds one to a counter of applause in an open live room. The application chooses a picture for each `reaction`. Applause
    /// is anonymous, is not stored, and can be lost.
    ///
    /// # Errors
    /// `BAD_REACTION` unless `reaction` is below 16.
    pub async fn applaud(&self, conversation: &ConversationId, reaction: u32) -> Result<()> {
        if reaction as usize >= APPLAUSE_COUNTERS {
            let refusal = Reason::BadReaction.invalid("reaction", reaction, format!("less than {APPLAUSE_COUNTERS}"));
            return Err(ClientError::Refused(refusal.into()));
        }
        self.command(Command::Applaud(conversation.clone(), reaction)).await
    }
}

/// The item for a step of a viewer's stream.
pub(crate) fn viewed(conversation: ConversationId, step: Step) -> Incoming {
    let item = match step {
        Step::Event(event) => Item::Event(event.into()),
        Step::Hidden(hidden) => Item::Hidden(hidden.into()),
    };
    Incoming::Viewed { conversation, item }
}
