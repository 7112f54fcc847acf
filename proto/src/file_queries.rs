//! The query by which nodes read the rows of files. It travels in `Lookup.query` like a public read. The API's method table
//! must never have it, since its result contains the files' keys.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Reads files of one conversation.
#[derive(Debug, Clone, Copy)]
pub struct Find;

impl Find {
    /// Ids per request, which keeps it below the 64 KiB of a query.
    pub const IDS: usize = 500;
}

impl Method for Find {
    type Request = internal::FileQuery;
    type Response = internal::FoundFiles;
    const PATH: &'static str = "/stentor.internal.v1.Files/Find";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
