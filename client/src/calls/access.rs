//! Calls about access to a conversation: permissions, bans, mutes, join links and join requests.

use std::time::Duration;

use stentor_proto::{
    method::{Method, conversations},
    v1::{self, Restriction},
};

use crate::{
    Client, ConversationId, Create, CreateLinkResponse, ExplainResponse, JoinLink, JoinResponse,
    ListApplicantsResponse, ListBansResponse, Permissions, Sent, Seq, UserId, Version, content::Content, convert::list,
    error::Result, rpc::default,
};

/// The settings of a new join link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NewLink {
    /// How long the link is valid. `None` means indefinitely.
    pub lasts: Option<Duration>,
    /// How many users can join by it. 0 means unlimited.
    pub max_uses: u32,
    /// Using the link creates a join request, which needs approval.
    pub approval: bool,
}

/// The methods that return `Option<Seq>` return the seq of the event that records the change, or `None` if nothing changed.
impl Client {
    /// Updates the fields that are set in `permissions`. Refused if `expected` differs from the conversation's version.
    pub async fn set_permissions(
        &self,
        conversation: &ConversationId,
        permissions: Permissions,
        expected: Option<Version>,
    ) -> Result<Option<Seq>> {
        let (conversation, permissions) = (conversation.to_string(), Some(permissions.into()));
        let expect_version = expected.map(|version| version.0);
        let request = v1::SetPermissionsRequest { conversation, permissions, expect_version, ..default() };
        self.change::<conversations::SetPermissions>(request).await
    }

    /// Removes a user and prevents rejoining, for `lasts` or until [`Client::unban`].
    pub async fn ban(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        lasts: Option<Duration>,
    ) -> Result<Option<Seq>> {
        self.change::<conversations::Restrict>(restrict(conversation, user, Restriction::Ban, lasts)).await
    }

    /// Lifts a ban. This does not add the user again.
    pub async fn unban(&self, conversation: &ConversationId, user: &UserId) -> Result<Option<Seq>> {
        self.change::<conversations::Restrict>(lift(conversation, user, Restriction::Ban)).await
    }

    /// Prevents a participant from writing, for `lasts` or until [`Client::unmute`].
    pub async fn mute(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        lasts: Option<Duration>,
    ) -> Result<Option<Seq>> {
        self.change::<conversations::Restrict>(restrict(conversation, user, Restriction::Mute, lasts)).await
    }

    /// Lifts a mute.
    pub async fn unmute(&self, conversation: &ConversationId, user: &UserId) -> Result<Option<Seq>> {
        self.change::<conversations::Restrict>(lift(conversation, user, Restriction::Mute)).await
    }

    /// Lists the banned users, paged like [`Client::list`].
    pub async fn bans(&self, conversation: &ConversationId, after: &str, limit: u32) -> Result<ListBansResponse> {
        let (conversation, after) = (conversation.to_string(), after.into());
        let request = v1::ListBansRequest { conversation, after, limit, ..default() };
        self.request::<conversations::ListBans>(request).await.map(Into::into)
    }

    /// Creates a join link. Its token cannot be read again later.
    pub async fn create_link(&self, conversation: &ConversationId, link: NewLink) -> Result<CreateLinkResponse> {
        let (conversation, NewLink { lasts, max_uses, approval }) = (conversation.to_string(), link);
        let request = v1::CreateLinkRequest { conversation, for_ms: ms(lasts), max_uses, approval, ..default() };
        self.request::<conversations::CreateLink>(request).await.map(Into::into)
    }

    /// Lists the join links of a conversation, without their tokens.
    pub async fn links(&self, conversation: &ConversationId) -> Result<Vec<JoinLink>> {
        let request = v1::ListLinksRequest { conversation: conversation.to_string(), ..default() };
        Ok(list(self.request::<conversations::ListLinks>(request).await?.links))
    }

    /// Revokes the join link with this name.
    pub async fn revoke_link(&self, conversation: &ConversationId, link: &str) -> Result<Option<Seq>> {
        let request = v1::RevokeLinkRequest { conversation: conversation.to_string(), link: link.into(), ..default() };
        self.change::<conversations::RevokeLink>(request).await
    }

    /// Joins a conversation with a link's token, or asks to join if the link needs approval.
    pub async fn join(&self, token: &str) -> Result<JoinResponse> {
        self.request::<conversations::Join>(v1::JoinRequest { token: token.into(), ..default() }).await.map(Into::into)
    }

    /// Sends a single-use join link to a user, in the direct conversation with that user.
    pub async fn invite(&self, conversation: &ConversationId, user: &UserId, lasts: Duration) -> Result<Sent> {
        let title = self.show(conversation).await?.details.and_then(|details| details.title);
        let direct = self.create_conversation(Create::direct(user.clone())).await?.conversation;
        let token =
            self.create_link(conversation, NewLink { lasts: Some(lasts), max_uses: 1, approval: false }).await?.token;
        let invitation = Content::Invitation { token, title: title.unwrap_or_else(|| conversation.to_string()) };
        self.send(&direct, invitation.message()?).await
    }

    /// Joins a conversation that is open to a space of which the user is a participant.
    pub async fn join_from_space(&self, space: &ConversationId, conversation: &ConversationId) -> Result<JoinResponse> {
        let request = v1::JoinRequest { conversation: conversation.to_string(), space: space.to_string(), ..default() };
        self.request::<conversations::Join>(request).await.map(Into::into)
    }

    /// Lists the pending join requests, paged like [`Client::list`].
    pub async fn applicants(
        &self,
        conversation: &ConversationId,
        after: &str,
        limit: u32,
    ) -> Result<ListApplicantsResponse> {
        let (conversation, after) = (conversation.to_string(), after.into());
        let request = v1::ListApplicantsRequest { conversation, after, limit, ..default() };
        self.request::<conversations::ListApplicants>(request).await.map(Into::into)
    }

    /// Approves or refuses a join request.
    pub async fn answer_applicant(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        is_let_in: bool,
    ) -> Result<Option<Seq>> {
        let (conversation, user) = (conversation.to_string(), user.to_string());
        let request = v1::AnswerApplicantRequest { conversation, user, refuse: !is_let_in, ..default() };
        self.change::<conversations::AnswerApplicant>(request).await
    }

    /// Reports what the user may do in a conversation, with the reason for each denial. Admins and owners can ask about
    /// another user.
    pub async fn explain(&self, conversation: &ConversationId, user: Option<&UserId>) -> Result<ExplainResponse> {
        let user = user.map(ToString::to_string).unwrap_or_default();
        let request = v1::ExplainRequest { conversation: conversation.to_string(), user, ..default() };
        self.request::<conversations::Explain>(request).await.map(Into::into)
    }

    async fn change<M: Method<Response = v1::UpdateResponse>>(&self, it: M::Request) -> Result<Option<Seq>> {
        self.request::<M>(it).await.map(|response| (response.seq > 0).then_some(Seq(response.seq)))
    }
}

fn restrict(id: &ConversationId, user: &UserId, kind: Restriction, lasts: Option<Duration>) -> v1::RestrictRequest {
    let (conversation, user) = (id.to_string(), user.to_string());
    v1::RestrictRequest { conversation, user, restriction: kind.into(), for_ms: ms(lasts), ..default() }
}

fn lift(conversation: &ConversationId, user: &UserId, kind: Restriction) -> v1::RestrictRequest {
    v1::RestrictRequest { lift: true, ..restrict(conversation, user, kind, None) }
}

/// A duration on the wire, where 0 means none. Shorter durations therefore become 1 ms.
pub(crate) fn ms(lasts: Option<Duration>) -> u64 {
    lasts.map_or(0, |lasts| lasts.as_millis().max(1) as u64)
}
