//! Controls voice and video calls: starts, answers, declines and ends them. The media needs a WebRTC or LiveKit library, which
//! takes the credentials of [`JoinCallResponse`].

use crate::{
    Client, ConversationId, UserId,
    error::Result,
    rpc::{
        CallResponse, DeclineCallRequest, EndCallRequest, GetCallRequest, JoinCallRequest, JoinCallResponse,
        LeaveCallRequest, RenewCallRequest, StartCallRequest, calls, default,
    },
};

/// The options of [`Client::start_call`]. Start from `default()` and assign the fields that you need.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CallOptions {
    /// The call begins with video.
    pub video: bool,
    /// All media goes through TURN, which hides the devices' addresses from each other.
    pub relay_only: bool,
    /// A group call is peer to peer also where LiveKit is configured.
    pub peer_to_peer: bool,
    /// The call does not ring.
    pub silent: bool,
}

impl Client {
    /// Starts a call with this device in it, or joins the one that is running. The device leaves by itself unless
    /// [`Client::renew_call`] follows every `renew_after_ms`.
    pub async fn start_call(&self, conversation: &ConversationId, options: CallOptions) -> Result<JoinCallResponse> {
        let CallOptions { video, relay_only, peer_to_peer, silent } = options;
        let conversation = conversation.to_string();
        let request = StartCallRequest { conversation, video, relay_only, peer_to_peer, silent, ..default() };
        self.call::<calls::Start>(request).await
    }

    /// Answers a call, or joins it late. It is refused with `CALL_ENDED`, `CALL_FULL` or `CALL_ANSWERED`.
    pub async fn join_call(&self, conversation: &ConversationId, call: u64) -> Result<JoinCallResponse> {
        self.call::<calls::Join>(JoinCallRequest { conversation: conversation.to_string(), call, ..default() }).await
    }

    /// Extends the lease of the joining that `joined` describes, and returns new credentials. Call it also after each
    /// [`Incoming::Connected`](crate::Incoming::Connected). `CALL_ENDED` and `NOT_IN_CALL` mean that the media must stop.
    pub async fn renew_call(
        &self,
        conversation: &ConversationId,
        joined: &JoinCallResponse,
    ) -> Result<JoinCallResponse> {
        let (conversation, call, joined_seq) = (conversation.to_string(), call_of(joined), joined.joined_seq);
        self.call::<calls::Renew>(RenewCallRequest { conversation, call, joined_seq, ..default() }).await
    }

    /// Stops the ringing on all devices of the user. `busy` tells the caller that the user is in another call.
    pub async fn decline_call(&self, conversation: &ConversationId, call: u64, busy: bool) -> Result<CallResponse> {
        let conversation = conversation.to_string();
        self.call::<calls::Decline>(DeclineCallRequest { conversation, call, busy, ..default() }).await
    }

    /// Hangs up. If the device has joined again since `joined`, it stays.
    pub async fn leave_call(&self, conversation: &ConversationId, joined: &JoinCallResponse) -> Result<CallResponse> {
        let (conversation, call, joined_seq) = (conversation.to_string(), call_of(joined), joined.joined_seq);
        self.call::<calls::Leave>(LeaveCallRequest { conversation, call, joined_seq, ..default() }).await
    }

    /// Removes all devices of a user from a call. It needs the same rights as [`Client::end_call`].
    pub async fn remove_from_call(
        &self,
        conversation: &ConversationId,
        call: u64,
        user: &UserId,
    ) -> Result<CallResponse> {
        let (conversation, user) = (conversation.to_string(), user.to_string());
        self.call::<calls::Leave>(LeaveCallRequest { conversation, call, user, ..default() }).await
    }

    /// Ends a call for everybody. Admins, owners and both users of a direct conversation may.
    pub async fn end_call(&self, conversation: &ConversationId, call: u64) -> Result<CallResponse> {
        self.call::<calls::End>(EndCallRequest { conversation: conversation.to_string(), call, ..default() }).await
    }

    /// Reads the running call of a conversation. Ring only for its `rings_for_ms`, never because of an
    /// [`About::Call`](crate::About::Call), which can be old.
    pub async fn running_call(&self, conversation: &ConversationId) -> Result<CallResponse> {
        self.call::<calls::Get>(GetCallRequest { conversation: conversation.to_string(), ..default() }).await
    }
}

fn call_of(joined: &JoinCallResponse) -> u64 {
    joined.call.as_ref().map_or(0, |state| state.call)
}
