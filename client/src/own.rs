//! What belongs to a user and not to a conversation: his profile, how he keeps conversations in his list, whom he blocks. Each may
//! be repeated without being done twice.

use std::time::Duration;

use stentor_proto::{
    ids::{ConversationId, Seq, UserId},
    v1::{self, ListBlockedResponse, Profile, UserProfile, request::Call, response},
};

use crate::{
    Client, ClientError, access,
    requests::{Repeat, other_answer},
    shared::Command,
};

/// Users of one call.
const PROFILES: usize = 100;

/// What changes of how this user keeps a conversation in his list. `None` stays as it is.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Whether it is archived, also when new messages come.
    pub archived: Option<bool>,
    /// Its place among his favourites, the lowest first; 0: it is none.
    pub favourite: Option<u32>,
    /// Whether it is muted.
    pub muted: Option<bool>,
    /// With `muted`: it ends after this; `None`: never.
    pub mute_lasts: Option<Duration>,
    /// Whether it is marked as unread. [`Client::read`] ends that.
    pub unread: Option<bool>,
    /// What he has begun to write, 4 KiB at most; an empty text removes it.
    pub draft: Option<String>,
    /// A message that he saves, one of 500 at most.
    pub save: Option<Seq>,
    /// One that he saves no more.
    pub unsave: Option<Seq>,
}

impl Client {
    /// Changes what this user tells everybody of himself: only what `profile` has. An empty text removes a value.
    pub async fn update_profile(&self, profile: Profile) -> Result<(), ClientError> {
        let call = Call::UpdateProfile(v1::UpdateProfileRequest { user: String::new(), profile: Some(profile) });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::ProfileUpdated(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// What users tell of themselves.
    pub async fn profiles(&self, users: &[UserId]) -> Result<Vec<UserProfile>, ClientError> {
        let mut told = Vec::with_capacity(users.len());
        for users in users.chunks(PROFILES) {
            let mut left: Vec<String> = users.iter().map(|user| user.as_str().to_owned()).collect();
            while !left.is_empty() {
                let asked = left.len();
                let call = Call::GetProfiles(v1::GetProfilesRequest { users: left });
                let response::Result::Profiles(page) = self.call(call, Repeat::Read).await? else {
                    return Err(other_answer());
                };
                if page.left.len() >= asked {
                    return Err(ClientError::Damaged("an answer without a profile".into()));
                }
                told.extend(page.profiles);
                left = page.left;
            }
        }
        Ok(told)
    }

    /// Changes how this user keeps a conversation in his list. Those of his devices that follow all conversations hear of it by
    /// [`Incoming::ViewChanged`](crate::Incoming::ViewChanged).
    pub async fn set_view(&self, conversation: &ConversationId, view: View) -> Result<(), ClientError> {
        let call = Call::SetView(v1::SetViewRequest {
            conversation: conversation.as_str().into(),
            archived: view.archived,
            favourite: view.favourite,
            muted: view.muted,
            mute_for_ms: access::ms(view.mute_lasts),
            unread: view.unread,
            draft: view.draft,
            save: view.save.map_or(0, |seq| seq.0),
            unsave: view.unsave.map_or(0, |seq| seq.0),
        });
        let is_marked = view.unread == Some(true);
        match self.call(call, Repeat::Harmless).await? {
            response::Result::ViewSet(_) if is_marked => self.command(Command::ReadAgain(conversation.clone())).await,
            response::Result::ViewSet(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// Blocks a user: they cannot write to each other in a direct conversation, and he sees this user as offline.
    pub async fn block(&self, user: &UserId) -> Result<(), ClientError> {
        self.change_block(user, false).await
    }

    /// Lifts that.
    pub async fn unblock(&self, user: &UserId) -> Result<(), ClientError> {
        self.change_block(user, true).await
    }

    async fn change_block(&self, user: &UserId, remove: bool) -> Result<(), ClientError> {
        let call = Call::Block(v1::BlockRequest { user: user.as_str().into(), remove });
        match self.call(call, Repeat::Harmless).await? {
            response::Result::BlockSet(_) => Ok(()),
            _ => Err(other_answer()),
        }
    }

    /// Whom this user blocks; a page at a time, as of [`Client::list`].
    pub async fn blocked(&self, after: &str, limit: u32) -> Result<ListBlockedResponse, ClientError> {
        let call = Call::ListBlocked(v1::ListBlockedRequest { after: after.into(), limit });
        match self.call(call, Repeat::Read).await? {
            response::Result::Blocked(page) => Ok(page),
            _ => Err(other_answer()),
        }
    }
}
