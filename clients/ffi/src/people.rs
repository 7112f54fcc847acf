//! Profiles, presence and push registration.

use std::collections::HashMap;

use stentor_client::{self as sdk, UserId, rpc};

use crate::{
    client::{NativeClient, conversation_id},
    error::{Result, signed},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum PresenceState {
    Online,
    Away,
    Busy,
    Offline,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Presence {
    pub user: String,
    pub state: PresenceState,
    pub text: String,
    /// Unset if the user hides it or has never connected.
    pub last_seen_ms: Option<i64>,
}

impl From<&sdk::UserPresence> for Presence {
    fn from(presence: &sdk::UserPresence) -> Self {
        let state = match presence.state() {
            sdk::PresenceState::Online => PresenceState::Online,
            sdk::PresenceState::Away => PresenceState::Away,
            sdk::PresenceState::Busy => PresenceState::Busy,
            _ => PresenceState::Offline,
        };
        let last_seen_ms = (presence.last_seen_ms > 0).then(|| signed(presence.last_seen_ms));
        Self { user: presence.user.clone(), state, text: presence.text.clone(), last_seen_ms }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum PushProvider {
    Fcm,
    Apns,
    /// APNs for a development build.
    ApnsSandbox,
    /// The app's push webhook.
    Custom,
}

#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]
pub struct Profile {
    pub user: String,
    /// Empty if the user has set none.
    pub name: String,
    /// A URL, or `avatar:` and a hash for an image that `Users/GetAvatar` returns.
    pub picture: String,
    pub fields: HashMap<String, String>,
}

impl From<sdk::UserProfile> for Profile {
    fn from(it: sdk::UserProfile) -> Self {
        let sdk::Profile { name, picture, fields, .. } = it.profile.unwrap_or_default();
        let (name, picture) = (name.unwrap_or_default(), picture.unwrap_or_default());
        Self { user: it.user, name, picture, fields: fields.into_iter().collect() }
    }
}

pub(crate) fn user_id(user: &str) -> Result<UserId> {
    Ok(UserId::from_field("user", user)?)
}

#[uniffi::export]
impl NativeClient {
    pub async fn watch_presence(&self, conversations: Vec<String>, users: Vec<String>) -> Result<()> {
        let conversations = conversations.iter().map(|id| conversation_id(id)).collect::<Result<Vec<_>>>()?;
        let users = users.iter().map(|user| user_id(user)).collect::<Result<Vec<_>>>()?;
        self.core().check_open()?;
        self.core().update_current(|current| current.watched = Some((conversations.clone(), users.clone())));
        self.run(|client| async move { Ok(client.watch_presence(&conversations, &users).await?) }).await
    }

    pub async fn profiles(&self, users: Vec<String>) -> Result<Vec<Profile>> {
        let users = users.iter().map(|user| user_id(user)).collect::<Result<Vec<_>>>()?;
        self.run(|client| async move { Ok(client.profiles(&users).await?.into_iter().map(Into::into).collect()) }).await
    }

    pub async fn update_profile(
        &self,
        name: Option<String>,
        picture: Option<String>,
        fields: HashMap<String, String>,
    ) -> Result<()> {
        let mut profile = sdk::Profile::default();
        (profile.name, profile.picture, profile.fields) = (name, picture, fields.into_iter().collect());
        self.run(|client| async move { Ok(client.update_profile(profile).await?) }).await
    }

    pub async fn set_presence(&self, state: PresenceState, text: String) -> Result<()> {
        let state = match state {
            PresenceState::Online => sdk::PresenceState::Online,
            PresenceState::Away => sdk::PresenceState::Away,
            PresenceState::Busy => sdk::PresenceState::Busy,
            PresenceState::Offline => sdk::PresenceState::Offline,
        };
        let status = sdk::Status { state, text, ..Default::default() };
        self.run(|client| async move { Ok(client.set_presence(status).await?) }).await
    }

    /// `credentials` is the project of an FCM token, or the bundle id of an APNs token.
    #[allow(clippy::too_many_arguments)]
    pub async fn register_push(
        &self,
        provider: PushProvider,
        token: String,
        voip_token: String,
        time_zone: String,
        language: String,
        credentials: String,
        data_only: bool,
    ) -> Result<()> {
        let mut push = rpc::PushToken::default();
        (push.token, push.voip_token, push.sandbox) = (token, voip_token, provider == PushProvider::ApnsSandbox);
        (push.language, push.data_only) = (language, data_only);
        match provider {
            PushProvider::Fcm => push.project_id = credentials,
            _ => push.bundle_id = credentials,
        }
        push.set_provider(match provider {
            PushProvider::Fcm => rpc::PushProvider::Fcm,
            PushProvider::Apns | PushProvider::ApnsSandbox => rpc::PushProvider::Apns,
            PushProvider::Custom => rpc::PushProvider::Custom,
        });
        self.run(|client| async move { Ok(client.register_push(push, &time_zone).await.map(drop)?) }).await
    }

    pub async fn unregister_push(&self) -> Result<()> {
        self.run(|client| async move { Ok(client.unregister_push().await.map(drop)?) }).await
    }
}
