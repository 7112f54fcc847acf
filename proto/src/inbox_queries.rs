//! The queries from which a node assembles an inbox. They travel in `Lookup.query` like public reads, but the API's method
//! table does not have them.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Reads the caller's list in large pages, on the caller's shard.
#[derive(Debug, Clone, Copy)]
pub struct List;

impl Method for List {
    type Request = internal::InboxListRequest;
    type Response = internal::InboxListResponse;
    const PATH: &'static str = "/stentor.internal.v1.Inbox/List";
    const RETRY: Retry = Retry::Read;
}

/// Reads the last activity and the unread count of many conversations of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Activity;

impl Activity {
    /// Conversations per request. With the longest ids, it stays below the 64 KiB of a query.
    pub const CONVERSATIONS: usize = 200;
}

impl Method for Activity {
    type Request = internal::ActivityRequest;
    type Response = internal::ActivityResponse;
    const PATH: &'static str = "/stentor.internal.v1.Inbox/Activity";
    const RETRY: Retry = Retry::Read;
}

/// Describes one conversation with its last message.
#[derive(Debug, Clone, Copy)]
pub struct Entry;

impl Method for Entry {
    type Request = internal::InboxEntryRequest;
    type Response = internal::InboxEntryResponse;
    const PATH: &'static str = "/stentor.internal.v1.Inbox/Entry";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
