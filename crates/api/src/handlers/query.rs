//! Sends reads to the `Query` that answers them on a shard's leader. Request and response stay encoded on the way.

use stentor_proto::{
    Bytes, Message,
    internal::{Lookup, lookup::What, lookup_done},
    method::Method,
    reason::Reason,
    v1::{Refusal, Rpc},
};
use stentor_transport::token::Claims;

use super::{Handlers, conversation_id};

/// Longest encoded request. It shares a connection with all sessions of a gateway; valid ones stay below 16 KiB.
const MAX_REQUEST_BYTES: usize = 64 * 1024;

impl Handlers {
    /// Forwards a request unchanged to the shard of its `conversation`, or without that field to the caller's shard.
    pub(crate) async fn forward<M: Method>(&self, claims: &Claims, request: Bytes) -> Result<Bytes, Refusal> {
        let decoded: M::Request = decode_request(request.clone())?;
        let conversation = M::conversation(&decoded).map(conversation_id).transpose()?;
        let target = conversation.as_ref().map_or(claims.user.as_str(), |id| id.as_str());
        self.run_query(self.query_lookup(claims, target, M::PATH, request)?).await
    }

    /// Runs a query on the shard of a conversation or a user.
    pub(super) async fn query<M: Method>(
        &self,
        claims: &Claims,
        target: &str,
        request: &M::Request,
    ) -> Result<M::Response, Refusal> {
        decode_response(
            self.run_query(self.query_lookup(claims, target, M::PATH, request.encode_to_vec().into())?).await?,
        )
    }

    pub(super) fn query_lookup(
        &self,
        claims: &Claims,
        target: &str,
        path: &str,
        request: Bytes,
    ) -> Result<Lookup, Refusal> {
        if request.len() > MAX_REQUEST_BYTES {
            let problem = format!("the request has {} bytes; the limit is {MAX_REQUEST_BYTES}", request.len());
            return Err(Reason::Malformed.with(problem));
        }
        self.question(claims, target, What::Query(Rpc { method: path.into(), request }))
    }

    pub(super) async fn run_query(&self, lookup: Lookup) -> Result<Bytes, Refusal> {
        match self.cluster.lookup(lookup).await? {
            lookup_done::Result::Query(response) => Ok(response),
            _ => Err(Reason::Internal.refusal()),
        }
    }
}

/// Decodes a caller's request.
pub(crate) fn decode_request<T: Message + Default>(request: Bytes) -> Result<T, Refusal> {
    T::decode(request).map_err(|error| Reason::Malformed.with(error.to_string()))
}

/// Decodes a broker's response.
pub(crate) fn decode_response<T: Message + Default>(response: Bytes) -> Result<T, Refusal> {
    T::decode(response).map_err(|error| Reason::Internal.with(error.to_string()))
}
