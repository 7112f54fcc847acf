//! Calls about the user: profile, presence, per-conversation views and blocked users.

use std::time::Duration;

use stentor_proto::{
    method::{presence, users},
    v1,
};

use crate::{
    Client, ClientError, ConversationId, DeviceId, ListBlockedResponse, PresenceState, Profile, Seq, UserId,
    UserPresence, UserProfile,
    calls::access::ms,
    convert::list,
    error::Result,
    rpc::{self, default},
    shared::Command,
};

/// The most users in one `GetProfiles` request.
const MAX_PROFILES: usize = 100;

/// A change to the user's private settings for a conversation. `None` keeps the current value.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Archives the conversation. New messages do not undo this.
    pub archived: Option<bool>,
    /// The position among the user's favourites, lowest first. 0 removes it from them.
    pub favourite: Option<u32>,
    /// Mutes the conversation.
    pub muted: Option<bool>,
    /// With `muted`: how long the mute lasts. `None` means indefinitely.
    pub mute_lasts: Option<Duration>,
    /// Marks the conversation as unread, until [`Client::read`] is called.
    pub unread: Option<bool>,
    /// An unsent text of at most 4 KiB. An empty text removes the draft.
    pub draft: Option<String>,
    /// A message to save. A user can save 500 per conversation.
    pub save: Option<Seq>,
    /// A message to remove from the saved ones.
    pub unsave: Option<Seq>,
}

/// The presence that a user shows to others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Status {
    /// `Away`, `Busy` and `Offline` override the state of the user's devices. Other values do not.
    pub state: PresenceState,
    /// A status text of at most 140 characters.
    pub text: String,
    /// How long state and text last. `None` means indefinitely.
    pub lasts: Option<Duration>,
    /// Always shows the user as offline. `None` keeps the current setting.
    pub hidden: Option<bool>,
    /// Hides when the user was last seen. `None` keeps the current setting.
    pub last_seen_hidden: Option<bool>,
}

impl Client {
    /// Updates the fields of the user's profile that are set in `profile`. An empty text removes a value.
    pub async fn update_profile(&self, profile: Profile) -> Result<()> {
        let request = v1::UpdateProfileRequest { profile: Some(profile.into()), ..default() };
        self.request::<users::UpdateProfile>(request).await.map(drop)
    }

    /// Creates a device with a password, with which an XMPP client signs in, or replaces the password of such a device.
    /// The cluster keeps only its hash.
    pub async fn create_device_password(&self, device: &DeviceId) -> Result<rpc::CreateDevicePasswordResponse> {
        self.call::<rpc::users::CreateDevicePassword>(rpc::CreateDevicePasswordRequest { device: device.to_string() })
            .await
    }

    /// Reads the profiles of any number of users.
    pub async fn profiles(&self, users: &[UserId]) -> Result<Vec<UserProfile>> {
        let mut profiles = Vec::with_capacity(users.len());
        for users in users.chunks(MAX_PROFILES) {
            let mut left = strings(users);
            while !left.is_empty() {
                let requested = left.len();
                let page =
                    self.request::<users::GetProfiles>(v1::GetProfilesRequest { users: left, ..default() }).await?;
                if page.left.len() >= requested {
                    return Err(ClientError::Damaged("an answer without a profile".into()));
                }
                profiles.extend(page.profiles);
                left = page.left;
            }
        }
        Ok(list(profiles))
    }

    /// Changes the user's private settings for a conversation. The user's devices that follow all conversations receive
    /// [`Incoming::ViewChanged`](crate::Incoming::ViewChanged).
    pub async fn set_view(&self, conversation: &ConversationId, view: View) -> Result<()> {
        let request = v1::SetViewRequest {
            conversation: conversation.to_string(),
            archived: view.archived,
            favourite: view.favourite,
            muted: view.muted,
            mute_for_ms: ms(view.mute_lasts),
            unread: view.unread,
            draft: view.draft,
            save: view.save.map_or(0, |seq| seq.0),
            unsave: view.unsave.map_or(0, |seq| seq.0),
            ..default()
        };
        self.request::<users::SetView>(request).await?;
        if view.unread == Some(true) { self.command(Command::ReadAgain(conversation.clone())).await } else { Ok(()) }
    }

    /// Blocks a user. Neither can write in their direct conversation, and the blocked user sees this one as offline.
    pub async fn block(&self, user: &UserId) -> Result<()> {
        self.request::<users::Block>(v1::BlockRequest { user: user.to_string(), ..default() }).await.map(drop)
    }

    /// Unblocks a user.
    pub async fn unblock(&self, user: &UserId) -> Result<()> {
        let request = v1::BlockRequest { user: user.to_string(), remove: true, ..default() };
        self.request::<users::Block>(request).await.map(drop)
    }

    /// Lists the users whom this user blocks, paged like [`Client::list`].
    pub async fn blocked(&self, after: &str, limit: u32) -> Result<ListBlockedResponse> {
        let request = v1::ListBlockedRequest { after: after.into(), limit, ..default() };
        self.request::<users::ListBlocked>(request).await.map(Into::into)
    }

    /// Reads the presence of `users` and of the participants of `conversations`. Each of `users` must be in one of these
    /// conversations or have a direct one with the caller. Of a conversation with more than 500 participants, only those
    /// in `users` are reported.
    pub async fn presence(&self, conversations: &[ConversationId], users: &[UserId]) -> Result<Vec<UserPresence>> {
        Ok(list(self.request::<presence::Get>(presence_of(conversations, users)).await?.users))
    }

    /// Like [`Client::presence`], but delivers the result and later changes as [`crate::Incoming::Presence`]. The watch
    /// replaces the previous one and survives reconnects. Empty lists end it.
    pub async fn watch_presence(&self, conversations: &[ConversationId], users: &[UserId]) -> Result<()> {
        self.command(Command::WatchPresence(Box::new(presence_of(conversations, users)))).await
    }

    /// Sets the user's presence, for all of the user's devices.
    pub async fn set_presence(&self, status: Status) -> Result<()> {
        let Status { state, text, lasts, hidden, last_seen_hidden } = status;
        let (state, for_ms) = (state.into(), ms(lasts));
        let request = v1::SetPresenceRequest { state, text, for_ms, hidden, last_seen_hidden, ..default() };
        self.request::<presence::Set>(request).await.map(drop)
    }
}

fn presence_of(conversations: &[ConversationId], users: &[UserId]) -> v1::GetPresenceRequest {
    v1::GetPresenceRequest { conversations: strings(conversations), users: strings(users), ..default() }
}

pub(crate) fn strings(ids: &[impl ToString]) -> Vec<String> {
    ids.iter().map(ToString::to_string).collect()
}
