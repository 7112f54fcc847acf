//! Who may do what in a conversation, and who gets in.

use std::time::Duration;

use stentor_proto::{
    ids::{ConversationId, Seq, UserId, Version},
    v1::{
        self, CreateLinkResponse, ExplainResponse, JoinLink, JoinResponse, ListApplicantsResponse, ListBansResponse,
        Permissions, Restriction, request::Call, response,
    },
};

use crate::{
    Client, ClientError, Create, Sent,
    content::Content,
    requests::{Repeat, other_answer},
};

/// What a link is made with.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NewLink {
    /// It ends after this; `None`: it does not.
    pub lasts: Option<Duration>,
    /// So many users can join by it; 0: any number.
    pub max_uses: u32,
    /// Users who have it ask, and somebody lets them in.
    pub approval: bool,
}

impl Client {
    /// Changes which role is needed for what, and slow mode: only what `permissions` has. Refused if `expected` is not the
    /// conversation's version. The event that tells it; `None`: nothing has changed, here and in the calls below.
    pub async fn set_permissions(
        &self,
        conversation: &ConversationId,
        permissions: Permissions,
        expected: Option<Version>,
    ) -> Result<Option<Seq>, ClientError> {
        self.change_access(Call::SetPermissions(v1::SetPermissionsRequest {
            conversation: conversation.as_str().into(),
            permissions: Some(permissions),
            expect_version: expected.map(|version| version.0),
            client_id: self.own_key("permissions"),
        }))
        .await
    }

    /// Removes a user and lets him in no more, for so long or until [`Client::unban`].
    pub async fn ban(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        lasts: Option<Duration>,
    ) -> Result<Option<Seq>, ClientError> {
        self.restrict(conversation, user, Restriction::Ban, lasts, false).await
    }

    /// Lifts a ban. He is not let in by that.
    pub async fn unban(&self, conversation: &ConversationId, user: &UserId) -> Result<Option<Seq>, ClientError> {
        self.restrict(conversation, user, Restriction::Ban, None, true).await
    }

    /// Lets a participant only read, for so long or until [`Client::unmute`].
    pub async fn mute(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        lasts: Option<Duration>,
    ) -> Result<Option<Seq>, ClientError> {
        self.restrict(conversation, user, Restriction::Mute, lasts, false).await
    }

    /// Lets him write again.
    pub async fn unmute(&self, conversation: &ConversationId, user: &UserId) -> Result<Option<Seq>, ClientError> {
        self.restrict(conversation, user, Restriction::Mute, None, true).await
    }

    async fn restrict(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        restriction: Restriction,
        lasts: Option<Duration>,
        lift: bool,
    ) -> Result<Option<Seq>, ClientError> {
        self.change_access(Call::Restrict(v1::RestrictRequest {
            conversation: conversation.as_str().into(),
            user: user.as_str().into(),
            restriction: restriction.into(),
            for_ms: ms(lasts),
            lift,
            client_id: self.own_key("restrict"),
        }))
        .await
    }

    /// Who is banned; a page at a time, as of [`Client::list`].
    pub async fn bans(
        &self,
        conversation: &ConversationId,
        after: &str,
        limit: u32,
    ) -> Result<ListBansResponse, ClientError> {
        let call = v1::ListBansRequest { conversation: conversation.as_str().into(), after: after.into(), limit };
        match self.call(Call::ListBans(call), Repeat::Read).await? {
            response::Result::Bans(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }

    /// Makes a link by which users join. Its token is told once.
    pub async fn create_link(
        &self,
        conversation: &ConversationId,
        link: NewLink,
    ) -> Result<CreateLinkResponse, ClientError> {
        let NewLink { lasts, max_uses, approval } = link;
        let conversation = conversation.as_str().into();
        let call = v1::CreateLinkRequest { conversation, for_ms: ms(lasts), max_uses, approval, ..Default::default() };
        match self.call(Call::CreateLink(call), Repeat::Never).await? {
            response::Result::Link(made) => Ok(made),
            _ => Err(other_answer()),
        }
    }

    /// The links of a conversation, without their tokens.
    pub async fn links(&self, conversation: &ConversationId) -> Result<Vec<JoinLink>, ClientError> {
        let call = v1::ListLinksRequest { conversation: conversation.as_str().into() };
        match self.call(Call::ListLinks(call), Repeat::Read).await? {
            response::Result::Links(told) => Ok(told.links),
            _ => Err(other_answer()),
        }
    }

    /// Nobody joins any more by the link of this name.
    pub async fn revoke_link(&self, conversation: &ConversationId, link: &str) -> Result<Option<Seq>, ClientError> {
        let conversation = conversation.as_str().into();
        self.change_access(Call::RevokeLink(v1::RevokeLinkRequest {
            conversation,
            link: link.into(),
            ..Default::default()
        }))
        .await
    }

    /// Joins the conversation that a link's token names, or asks to be let in.
    pub async fn join(&self, token: &str) -> Result<JoinResponse, ClientError> {
        self.enter(v1::JoinRequest { token: token.into(), ..v1::JoinRequest::default() }).await
    }

    /// Sends a user a link for one use, in the direct conversation with him. He joins by it, or does not.
    pub async fn invite(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        lasts: Duration,
    ) -> Result<Sent, ClientError> {
        let title = self.show(conversation).await?.details.and_then(|details| details.title);
        let direct = self.create_conversation(Create::direct(user.clone())).await?.conversation;
        let token =
            self.create_link(conversation, NewLink { lasts: Some(lasts), max_uses: 1, approval: false }).await?.token;
        let invitation = Content::Invitation { token, title: title.unwrap_or_else(|| conversation.to_string()) };
        self.send(&direct, invitation.message()?).await
    }

    /// Joins a conversation that is open to a space in which this user takes part.
    pub async fn join_from_space(
        &self,
        space: &ConversationId,
        conversation: &ConversationId,
    ) -> Result<JoinResponse, ClientError> {
        let (space, conversation) = (space.to_string(), conversation.to_string());
        self.enter(v1::JoinRequest { conversation, space, ..Default::default() }).await
    }

    async fn enter(&self, request: v1::JoinRequest) -> Result<JoinResponse, ClientError> {
        match self.call(Call::Join(request), Repeat::Harmless).await? {
            response::Result::Joined(joined) => Ok(joined),
            _ => Err(other_answer()),
        }
    }

    /// Who has asked to join; a page at a time, as of [`Client::list`].
    pub async fn applicants(
        &self,
        conversation: &ConversationId,
        after: &str,
        limit: u32,
    ) -> Result<ListApplicantsResponse, ClientError> {
        let conversation = conversation.as_str().into();
        let call = v1::ListApplicantsRequest { conversation, after: after.into(), limit };
        match self.call(Call::ListApplicants(call), Repeat::Read).await? {
            response::Result::Applicants(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }

    /// Lets somebody in who has asked, or does not.
    pub async fn answer_applicant(
        &self,
        conversation: &ConversationId,
        user: &UserId,
        is_let_in: bool,
    ) -> Result<Option<Seq>, ClientError> {
        let (conversation, user) = (conversation.as_str().into(), user.as_str().into());
        let answer = v1::AnswerApplicantRequest { conversation, user, refuse: !is_let_in, ..Default::default() };
        self.change_access(Call::AnswerApplicant(answer)).await
    }

    /// What this user may do in a conversation, and why not; for admins and owners also what another one may.
    pub async fn explain(
        &self,
        conversation: &ConversationId,
        user: Option<&UserId>,
    ) -> Result<ExplainResponse, ClientError> {
        let user = user.map(|user| user.as_str().to_owned()).unwrap_or_default();
        let call = v1::ExplainRequest { conversation: conversation.as_str().into(), user };
        match self.call(Call::Explain(call), Repeat::Read).await? {
            response::Result::Explained(explained) => Ok(explained),
            _ => Err(other_answer()),
        }
    }

    async fn change_access(&self, call: Call) -> Result<Option<Seq>, ClientError> {
        match self.call(call, Repeat::Harmless).await? {
            response::Result::Updated(told) => Ok((told.seq > 0).then_some(Seq(told.seq))),
            _ => Err(other_answer()),
        }
    }
}

/// 0 stands for no time, and none is as short.
pub(crate) fn ms(lasts: Option<Duration>) -> u64 {
    lasts.map_or(0, |lasts| lasts.as_millis().max(1) as u64)
}
