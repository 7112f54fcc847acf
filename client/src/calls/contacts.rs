//! Calls about contacts, invitations and message requests.

use crate::{
    Client, ConversationId, UserId,
    error::Result,
    rpc::{self, conversations, default, users},
};

impl Client {
    /// Asks a user to become a contact. If that user has asked too, the two are contacts.
    pub async fn request_contact(&self, user: &UserId) -> Result<()> {
        let request = rpc::RequestContactRequest { user: user.to_string(), ..default() };
        self.call::<users::RequestContact>(request).await.map(drop)
    }

    /// Accepts or declines a contact request.
    pub async fn answer_contact(&self, user: &UserId, accept: bool) -> Result<()> {
        let request = rpc::AnswerContactRequest { user: user.to_string(), decline: !accept, ..default() };
        self.call::<users::AnswerContact>(request).await.map(drop)
    }

    /// Ends a contact for both users, or withdraws a request.
    pub async fn remove_contact(&self, user: &UserId) -> Result<()> {
        let request = rpc::RemoveContactRequest { user: user.to_string(), ..default() };
        self.call::<users::RemoveContact>(request).await.map(drop)
    }

    /// Lists contacts and pending requests, paged like [`Client::list`].
    pub async fn contacts(&self, after: &str, limit: u32) -> Result<rpc::ListContactsResponse> {
        self.call::<users::ListContacts>(rpc::ListContactsRequest { after: after.into(), limit, ..default() }).await
    }

    /// Lists the user's invitations to groups and channels, paged like [`Client::list`].
    pub async fn invitations(&self, after: &str, limit: u32) -> Result<rpc::ListInvitationsResponse> {
        self.call::<users::ListInvitations>(rpc::ListInvitationsRequest {
            after: after.into(),
            limit,
            allow_partial: false,
        })
        .await
    }

    /// Accepts or declines an invitation.
    pub async fn answer_invitation(&self, conversation: &ConversationId, accept: bool) -> Result<()> {
        let request = rpc::AnswerInvitationRequest { conversation: conversation.to_string(), decline: !accept };
        self.call::<conversations::AnswerInvitation>(request).await.map(drop)
    }

    /// Accepts or declines a message request. A reply accepts it too.
    pub async fn answer_message_request(&self, conversation: &ConversationId, accept: bool) -> Result<()> {
        let request = rpc::AnswerMessageRequestRequest { conversation: conversation.to_string(), decline: !accept };
        self.call::<conversations::AnswerMessageRequest>(request).await.map(drop)
    }
}
