//! The queries behind push notifications. They travel in `Lookup.query` like public reads. The API's method table must never
//! have them, since their results contain push tokens and blocks.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Users per request. With the longest ids, it stays below the 64 KiB of a query.
pub const USERS: usize = 256;
/// Senders per request, and messages per decision.
pub const SENDERS: usize = 100;

/// Reads the participants who have unread messages, on the conversation's shard.
#[derive(Debug, Clone, Copy)]
pub struct Audience;

impl Method for Audience {
    type Request = internal::PushAudienceRequest;
    type Response = internal::PushAudience;
    const PATH: &'static str = "/stentor.internal.v1.Push/Audience";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}

/// Reads tokens, preferences, blocks and the read cursor of many users of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Users;

impl Method for Users {
    type Request = internal::PushUsersRequest;
    type Response = internal::PushUsers;
    const PATH: &'static str = "/stentor.internal.v1.Push/Users";
    const RETRY: Retry = Retry::Read;
}

/// Finds a user by [`crate::ids::id_hash`], on the shard of that hash.
#[derive(Debug, Clone, Copy)]
pub struct FindUser;

impl Method for FindUser {
    type Request = internal::PushFindUserRequest;
    type Response = internal::PushFoundUser;
    const PATH: &'static str = "/stentor.internal.v1.Push/FindUser";
    const RETRY: Retry = Retry::Read;
}

/// Reads one bucket of the tokens' owners. The lookup's user is the bucket.
#[derive(Debug, Clone, Copy)]
pub struct Owners;

impl Method for Owners {
    type Request = internal::PushOwnersRequest;
    type Response = internal::PushOwnersRow;
    const PATH: &'static str = "/stentor.internal.v1.Push/Owners";
    const RETRY: Retry = Retry::Read;
}

/// Adds or reads recent attempts, in the memory of the leader of the conversation's shard.
#[derive(Debug, Clone, Copy)]
pub struct Attempts;

impl Method for Attempts {
    type Request = internal::PushAttemptsRequest;
    type Response = internal::PushAttempts;
    const PATH: &'static str = "/stentor.internal.v1.Push/Attempts";
    const RETRY: Retry = Retry::Read;
}
