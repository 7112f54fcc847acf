//! What a device session reports to its driver: outputs and errors.

use stentor_flow::limits;
use stentor_proto::{
    frame::BadFrame,
    ids::{ConversationId, Seq},
    v1,
};
use thiserror::Error;

use super::{BadStream, SendAnswer, Step};

/// The gateway's fault: this connection must end, and the next one goes on from what is known.
#[derive(Debug, Clone, PartialEq, Error)]
pub enum Violation {
    /// Its stream of a conversation is not what it must be.
    #[error("conversation {conversation}: {source}")]
    Stream {
        /// Which.
        conversation: ConversationId,
        /// How.
        source: BadStream,
    },
    /// Bytes that are no frame of the protocol.
    #[error(transparent)]
    Frame(#[from] BadFrame),
    /// A frame that cannot come in this state.
    #[error("the gateway sent a frame of kind {0} that cannot come now")]
    UnexpectedFrame(u8),
    /// A protocol version that was not offered.
    #[error("the gateway answered with the unknown version {0}")]
    Version(u32),
    /// Nothing came for too long.
    #[error("the gateway is silent")]
    Silent,
    /// Sends stay without an answer.
    #[error("the gateway does not answer sends")]
    NoAnswer,
    /// It ended the connection for a reason that may pass.
    #[error("the gateway ended the connection: {0}")]
    Ended(String),
}

/// A call that cannot be taken: the caller's fault, nothing changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum Full {
    /// [`limits::SESSION_SUBSCRIPTIONS`] are in use.
    #[error("the session has {} conversations in use", limits::SESSION_SUBSCRIPTIONS)]
    Conversations,
    /// [`limits::DEVICE_REQUESTS`] are unanswered.
    #[error("the session has {} unanswered requests", limits::DEVICE_REQUESTS)]
    Requests,
}

/// What happened, in order. `S` and `R` are the caller's own tickets for sends and requests.
#[derive(Debug, Clone, PartialEq)]
pub enum Output<S, R> {
    /// The gateway took the session.
    Welcome(v1::Welcome),
    /// The next of a conversation's stream.
    Step {
        /// Which conversation.
        conversation: ConversationId,
        /// What comes next in it.
        step: Step,
        /// To be given to `DeviceSession::consumed` when the application has taken it.
        credit_bytes: u64,
    },
    /// The next of a viewer's stream.
    Viewed {
        /// Which live room.
        conversation: ConversationId,
        /// What comes next in it.
        step: Step,
        /// As in [`Self::Step`].
        credit_bytes: u64,
    },
    /// A viewer's stream has left events out.
    Skipped {
        /// Which live room.
        conversation: ConversationId,
        /// The stream continues after this seq.
        upto: Seq,
    },
    /// A resumed stream has started at its head, as `skip_history` or `max_backlog` has asked.
    HistorySkipped {
        /// Which conversation.
        conversation: ConversationId,
        /// The stream continues after this seq.
        upto: Seq,
    },
    /// The audience of an open live room.
    Viewers {
        /// Which live room.
        conversation: ConversationId,
        /// About how many connections follow it.
        count: u32,
        /// The applause since the last time, by reaction.
        applause: Vec<u32>,
    },
    /// Where a conversation's stream stands.
    State {
        /// Which conversation.
        conversation: ConversationId,
        /// The last seq that the reader may see.
        head: Seq,
        /// The cursor that the server keeps for this device.
        delivered: Seq,
        /// The user's read cursor.
        read: Seq,
    },
    /// Everything that moved while the device was away has come.
    UpToDate,
    /// Some streams wait for unavailable shards, and the others are up to date.
    Delayed(v1::StreamsDelayed),
    /// No more of this conversation, and why.
    Ended {
        /// Which conversation.
        conversation: ConversationId,
        /// Why.
        refusal: v1::Refusal,
    },
    /// The server has these cursor moves now, or refuses them.
    CursorsMoved(v1::CursorsMoved),
    /// Another device signals to whoever follows the conversation now.
    Signaled {
        /// Which conversation.
        conversation: ConversationId,
        /// Who, and what.
        signaled: v1::Signaled,
    },
    /// A signal with an id was not passed on.
    SignalRefused {
        /// Which conversation.
        conversation: ConversationId,
        /// The signal's id.
        id: u64,
        /// Why.
        refusal: v1::Refusal,
    },
    /// Participants have received or read more of a conversation than before.
    Received {
        /// Which conversation.
        conversation: ConversationId,
        /// Who, and up to where.
        positions: Vec<v1::ReceivedPosition>,
    },
    /// The user has changed how he keeps a conversation.
    ViewChanged {
        /// Which conversation.
        conversation: ConversationId,
        /// How he keeps it from now on.
        view: v1::ConversationView,
    },
    /// Retention has removed events.
    Expired {
        /// Which conversation.
        conversation: ConversationId,
        /// The first event that stays.
        first: Seq,
    },
    /// Watched users: everybody at first, then who has changed.
    Presence(Vec<v1::UserPresence>),
    /// They are watched no more, and why.
    PresenceEnded(v1::Refusal),
    /// Watched users whose profiles have changed.
    Profiles(Vec<String>),
    /// The versions of the user's contacts and invitations: at first, then after each change.
    Contacts(v1::ContactsChanged),
    /// A send is decided.
    Answered {
        /// Whose.
        ticket: S,
        /// How.
        answer: SendAnswer,
    },
    /// The session is over and this send has no answer.
    Abandoned {
        /// Whose.
        ticket: S,
        /// It was transmitted, so it may have been accepted.
        maybe_accepted: bool,
    },
    /// A request's answer.
    Response {
        /// Whose.
        ticket: R,
        /// What was found or done.
        result: Result<v1::response::Result, v1::Refusal>,
    },
    /// A request that was transmitted and whose connection ended before its answer, or one that waited when the
    /// session ended.
    Lost {
        /// Whose.
        ticket: R,
        /// It was transmitted, so it may have been carried out.
        maybe_done: bool,
    },
    /// Other gateways of the cluster, the best first.
    Gateways(Vec<String>),
    /// The gateway is draining: connect to another one. The session continues here until `DeviceSession::leave`.
    GoAway,
    /// All answers have come that will: the connection may end.
    Leave,
    /// The session is refused for good.
    Final(v1::Refusal),
}
