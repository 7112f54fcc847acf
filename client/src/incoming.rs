//! What a client receives, and where its streams start.

use crate::{
    ClientId, ConversationId, ConversationView, Event, Hidden, ReceivedPosition, Refusal, Sent, Seq, Signal,
    StoreError, UserPresence,
};

/// An item that [`Client::next`](crate::Client::next) returns. Within a conversation, `Event` and `Hidden` cover every seq
/// from the start of the subscription, in order and exactly once. Items that are marked as hints are dropped when the
/// application is far behind.
#[derive(Debug)]
#[non_exhaustive]
#[allow(clippy::large_enum_variant, reason = "events are the rule; a box would cost each of them an allocation")]
pub enum Incoming {
    /// The next event of a conversation.
    Event {
        /// The conversation.
        conversation: ConversationId,
        /// The event.
        event: Event,
    },
    /// The next range of a conversation is hidden from this reader.
    Hidden {
        /// The conversation.
        conversation: ConversationId,
        /// The range.
        hidden: Hidden,
    },
    /// The state of a conversation when its stream starts. A hint.
    State {
        /// The conversation.
        conversation: ConversationId,
        /// The last seq that the reader may see.
        head: Seq,
        /// The delivered cursor that the server stores for this device.
        delivered: Seq,
        /// The user's read cursor.
        read: Seq,
    },
    /// The server's response to cursor moves. A hint.
    CursorsMoved {
        /// The device's new delivered cursors.
        delivered: Vec<(ConversationId, Seq)>,
        /// The user's new read cursors.
        read: Vec<(ConversationId, Seq)>,
        /// The moves that were refused and had no effect.
        refused: Vec<(ConversationId, Refusal)>,
    },
    /// A signal from another device; see [`crate::Client::signal`]. A hint.
    Signal {
        /// The conversation.
        conversation: ConversationId,
        /// The signal and its sender.
        signal: Signal,
    },
    /// Delivery and read receipts of a followed conversation with at most 100 participants. A hint. Positions may arrive out
    /// of order, so keep the highest of each user.
    Received {
        /// The conversation.
        conversation: ConversationId,
        /// The participants whose positions moved.
        positions: Vec<ReceivedPosition>,
    },
    /// One of the user's devices called [`crate::Client::set_view`]. Only clients that follow all conversations receive it.
    /// A hint. After a reconnect, [`crate::Client::list`] returns the current views.
    ViewChanged {
        /// The conversation.
        conversation: ConversationId,
        /// The new view.
        view: ConversationView,
    },
    /// Retention has removed the events before `first`: drop their copies. A hint, which every start of the stream repeats.
    Expired {
        /// The conversation.
        conversation: ConversationId,
        /// The first event that stays.
        first: Seq,
    },
    /// The presence of the users that [`crate::Client::watch_presence`] selects: all of them at first and after a reconnect,
    /// and then those who changed.
    Presence {
        /// Their current presence.
        users: Vec<UserPresence>,
    },
    /// Profiles of [`crate::Client::watch_profiles`] have changed: read them again.
    ProfilesChanged {
        /// The ids of their users.
        users: Vec<String>,
    },
    /// The presence watch has ended.
    PresenceEnded {
        /// The reason.
        refusal: Refusal,
    },
    /// The client has received everything that happened while the device was offline. A new stream from the head can begin
    /// later: [`Self::State`] marks its start.
    UpToDate,
    /// [`Incoming::UpToDate`] waits for unavailable shards. Their streams continue by themselves, and all others work.
    #[non_exhaustive]
    StreamsDelayed {
        /// At most 100 of their conversations.
        conversations: Vec<ConversationId>,
        /// The number of all of them.
        count: u32,
    },
    /// A conversation's stream has ended, for example because the user was removed or the conversation does not exist.
    Ended {
        /// The conversation.
        conversation: ConversationId,
        /// The reason.
        refusal: Refusal,
    },
    /// A gateway accepted the session. No events were missed.
    Connected {
        /// The gateway's name.
        gateway: String,
    },
    /// The connection was lost. The client reconnects automatically.
    Disconnected {
        /// The reason.
        reason: String,
    },
    /// The cursor store or the device store failed. The client continues, but events may be delivered again after a restart.
    StoreFailed(StoreError),
    /// A signal for this user or device alone; see [`crate::Client::signal_with`]. A hint.
    #[non_exhaustive]
    AddressedSignal {
        /// The conversation.
        conversation: ConversationId,
        /// The signal and its sender.
        signal: Signal,
        /// False if it went to all devices of the user.
        only_this_device: bool,
    },
    /// A send in the outbox of a device store has its result, and no handle waits for it, as after a restart. A hint: a failed
    /// send stays in the outbox until it is cancelled.
    #[non_exhaustive]
    SendFinished {
        /// The conversation.
        conversation: ConversationId,
        /// The client id of the send.
        client_id: ClientId,
        /// As from [`crate::Client::send`].
        result: Result<Sent, crate::ClientError>,
    },
    /// The next item of a live room that the user has not joined; see [`crate::Client::live_room`].
    #[non_exhaustive]
    Viewed {
        /// The room.
        conversation: ConversationId,
        /// An event or a hidden range.
        item: crate::Item,
    },
    /// A viewer was too far behind. The events that were left out may have deleted any earlier message.
    #[non_exhaustive]
    Skipped {
        /// The room.
        conversation: ConversationId,
        /// The stream continues after this seq.
        upto: Seq,
    },
    /// A stream has started at its head, because of [`Builder::skip_history`](crate::Builder::skip_history) or
    /// [`Builder::max_backlog`](crate::Builder::max_backlog). History has the events that were left out. Pass `upto` to
    /// [`Client::delivered`](crate::Client::delivered), so that the next connection continues from here.
    #[non_exhaustive]
    HistorySkipped {
        /// The conversation.
        conversation: ConversationId,
        /// The stream continues after this seq.
        upto: Seq,
    },
    /// The audience of an open live room, at most once per second. A hint.
    #[non_exhaustive]
    Viewers {
        /// The room.
        conversation: ConversationId,
        /// About how many connections follow it; 0 if it is no longer live.
        count: u32,
        /// The applause since the previous item, by the number of the reaction.
        applause: Vec<u32>,
    },
    /// Something about this device's keys; see [`crate::encryption`].
    #[cfg(feature = "encryption")]
    Encryption(crate::encryption::Notice),
    /// A signal with an id was not passed on. A hint.
    #[non_exhaustive]
    SignalRefused {
        /// The conversation.
        conversation: ConversationId,
        /// The id of [`crate::SignalOptions`].
        id: u64,
        /// The reason.
        refusal: Refusal,
    },
}

/// Where a subscription starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum From {
    /// After the delivered cursor in the cursor store, or at the first event if there is none.
    Cursor,
    /// After this seq. `Seq(0)` starts at the first event.
    Seq(Seq),
    /// After the event that is the newest when the server accepts the subscription.
    Head,
}
