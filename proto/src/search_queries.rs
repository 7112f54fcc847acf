//! The query by which a message search learns what its caller can see. It travels in `Lookup.query` like a public read, but
//! the API's method table does not have it.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Reads the visible seqs of many conversations of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Visible;

impl Visible {
    /// Conversations per request. With the longest ids, it stays below the 64 KiB of a query.
    pub const CONVERSATIONS: usize = 200;
}

impl Method for Visible {
    type Request = internal::VisibleRequest;
    type Response = internal::VisibleResponse;
    const PATH: &'static str = "/stentor.internal.v1.Search/Visible";
    const RETRY: Retry = Retry::Read;
}
