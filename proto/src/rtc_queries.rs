//! The query behind calls. It travels in `Lookup.query` like public reads. The API's method table must never have it, since its
//! result names the room of the media server.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Reads the row of a conversation's running call, whoever the lookup's user is.
#[derive(Debug, Clone, Copy)]
pub struct Row;

impl Method for Row {
    type Request = internal::CallRowRequest;
    type Response = internal::CallRowResponse;
    const PATH: &'static str = "/stentor.internal.v1.Calls/Row";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
