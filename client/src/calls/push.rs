//! Push notifications: this device's token, and the user's preferences (docs/features/push.md).

use crate::{
    Client, ConversationId,
    error::Result,
    rpc::{self, PushLevel, PushPreferences, PushSettings, PushToken, default, push},
};

impl Client {
    /// Sets this device's push token. Call it at each start. `time_zone` is an IANA name, for quiet hours.
    pub async fn register_push(&self, token: PushToken, time_zone: &str) -> Result<PushSettings> {
        let request = rpc::RegisterPushRequest { token: Some(token), time_zone: time_zone.into(), ..default() };
        self.call::<push::Register>(request).await
    }

    /// Removes this device's push token.
    pub async fn unregister_push(&self) -> Result<PushSettings> {
        self.call::<push::Unregister>(default()).await
    }

    /// The user's push preferences and devices.
    pub async fn push_settings(&self) -> Result<PushSettings> {
        self.call::<push::GetSettings>(default()).await
    }

    /// Replaces the user's push preferences.
    pub async fn set_push_preferences(&self, preferences: PushPreferences) -> Result<PushSettings> {
        let request = rpc::SetPushPreferencesRequest { preferences: Some(preferences), ..default() };
        self.call::<push::SetPreferences>(request).await
    }

    /// Sets which messages of a conversation notify the user. `Unspecified` restores the user's own level.
    pub async fn set_push_level(&self, conversation: &ConversationId, level: PushLevel) -> Result<PushSettings> {
        let preferences = Some(PushPreferences { level: level.into(), ..default() });
        let request =
            rpc::SetPushPreferencesRequest { conversation: conversation.to_string(), preferences, ..default() };
        self.call::<push::SetPreferences>(request).await
    }
}
