//! Calls about the directory, live profiles and avatars.

use crate::{
    Client, UserId,
    error::Result,
    rpc::{self, default, users},
};

impl Client {
    /// Finds users by name or id, paged like [`Client::list`].
    pub async fn search_users(&self, query: &str, after: &str, limit: u32) -> Result<rpc::SearchUsersResponse> {
        self.call::<users::Search>(rpc::SearchUsersRequest {
            query: query.into(),
            after: after.into(),
            limit,
            allow_partial: false,
        })
        .await
    }

    /// Reads up to 100 profiles. Their later changes arrive as [`crate::Incoming::ProfilesChanged`] until the connection
    /// ends: call it again after each [`crate::Incoming::Connected`].
    pub async fn watch_profiles(&self, users: &[UserId]) -> Result<rpc::WatchProfilesResponse> {
        let request =
            rpc::WatchProfilesRequest { users: users.iter().map(ToString::to_string).collect(), allow_partial: false };
        self.call::<users::WatchProfiles>(request).await
    }

    /// Sets the user's picture to a JPEG, PNG or WebP of at most 32 KiB, and returns the profile's new `picture`. An empty
    /// image removes it.
    pub async fn set_avatar(&self, image: Vec<u8>) -> Result<String> {
        let request = rpc::SetUserAvatarRequest { image: image.into(), ..default() };
        Ok(self.call::<users::SetAvatar>(request).await?.picture)
    }

    /// Reads the image of a user whose `picture` begins with `avatar:`.
    pub async fn avatar(&self, user: &UserId) -> Result<rpc::Avatar> {
        self.call::<users::GetAvatar>(rpc::GetUserAvatarRequest { user: user.to_string() }).await
    }
}
