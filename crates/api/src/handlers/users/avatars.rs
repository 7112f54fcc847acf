//! Stores and reads the avatars of users and conversations.

use stentor_engine::{avatar, command};
use stentor_proto::{
    Message,
    internal::{Audience, ChangeDetails, Lookup},
    method::{Method, conversations, users},
    reason::Reason,
    v1::{
        Avatar, Details, GetConversationAvatarRequest, GetUserAvatarRequest, Profile, Refusal, SetAvatarResponse,
        SetConversationAvatarRequest, SetUserAvatarRequest,
    },
};
use stentor_transport::token::Claims;

use crate::{
    handlers::{Handlers, actor, client_key, conversation_id, query::decode_response, user_id},
    image,
};

impl Handlers {
    pub(crate) async fn set_user_avatar(
        &self,
        claims: &Claims,
        request: SetUserAvatarRequest,
    ) -> Result<SetAvatarResponse, Refusal> {
        let image = image::prepare(&request.image)?;
        let picture = avatar::picture(&image);
        let profile = Profile { picture: Some(picture.clone()), ..Profile::default() };
        self.change_profile(claims, &request.user, profile, image).await?;
        Ok(SetAvatarResponse { picture })
    }

    pub(crate) async fn user_avatar(&self, claims: &Claims, request: GetUserAvatarRequest) -> Result<Avatar, Refusal> {
        let user = if request.user.is_empty() { claims.user.clone() } else { user_id(&request.user)? };
        if self.hides_field(claims, "@picture") {
            return Err(Reason::UnknownAvatar.refusal());
        }
        let request = GetUserAvatarRequest { user: user.to_string() };
        self.query::<users::GetAvatar>(claims, user.as_str(), &request).await.map(described)
    }

    pub(crate) async fn set_conversation_avatar(
        &self,
        claims: &Claims,
        request: SetConversationAvatarRequest,
    ) -> Result<SetAvatarResponse, Refusal> {
        let conversation = conversation_id(&request.conversation)?;
        if conversation.direct_users().is_some() {
            return Err(Reason::DirectIsFixed.with("a direct conversation shows the avatars of its users"));
        }
        let image = image::prepare(&request.image)?;
        let picture = avatar::picture(&image);
        let change = ChangeDetails {
            actor: Some(actor(claims)),
            details: Some(Details { picture: Some(picture.clone()), ..Details::default() }),
            client_key: Some(client_key(self.cluster.host(), &request.client_id, 0)),
            avatar: image,
            ..ChangeDetails::default()
        };
        self.change_settings(claims, &conversation, command::change_details(&claims.app, &conversation, change))
            .await?;
        Ok(SetAvatarResponse { picture })
    }

    /// For participants, and for all users of the app if the conversation is public.
    pub(crate) async fn conversation_avatar(
        &self,
        claims: &Claims,
        request: GetConversationAvatarRequest,
    ) -> Result<Avatar, Refusal> {
        let (conversation, path) = (conversation_id(&request.conversation)?, conversations::GetAvatar::PATH);
        let lookup = self.query_lookup(claims, conversation.as_str(), path, request.encode_to_vec().into())?;
        decode_response(self.run_query(Lookup { audience: Audience::Public as i32, ..lookup }).await?).map(described)
    }
}

/// A shard returns only the image.
fn described(Avatar { image, .. }: Avatar) -> Avatar {
    let content_type = image::header(&image).map_or("application/octet-stream", |(kind, _)| kind).to_owned();
    Avatar { picture: avatar::picture(&image), content_type, image }
}
