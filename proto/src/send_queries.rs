//! The query behind a pipelined `SendStream`.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Finds the client ids that the caller has used in a conversation.
#[derive(Debug, Clone, Copy)]
pub struct UsedIds;

impl Method for UsedIds {
    type Request = internal::UsedIdsRequest;
    type Response = internal::UsedIdsResponse;
    const PATH: &'static str = "/stentor.internal.v1.Sends/UsedIds";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
