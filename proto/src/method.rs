//! A marker type for each unary method of `stentor.v1`, such as [`messages::ListScheduled`]. `build.rs` generates them
//! from the `rpc` lines. Servers and clients are generic over [`Method`], so no other code lists the methods.

use std::fmt::Debug;

pub use crate::v1::Retry;
use crate::{
    Message,
    v1::{self, request::Call, response},
};

/// A request's `client_id`, and its `first_try_ms` if it has that field.
pub type Key<'a> = (&'a mut String, Option<&'a mut u64>);

/// A unary method of the public API.
pub trait Method: 'static {
    /// The request message.
    type Request: Message + Default + Clone + Debug + 'static;
    /// The response message.
    type Response: Message + Default + Clone + Debug + 'static;
    /// The gRPC and HTTP path.
    const PATH: &'static str;
    /// Whether a call with an unknown outcome may be repeated.
    const RETRY: Retry;

    /// The request's idempotency key, if the method is [`Retry::Keyed`].
    fn key(_request: &mut Self::Request) -> Option<Key<'_>> {
        None
    }

    /// Sets the key fields that the caller left empty. Call it once, before the first attempt, and repeat the same
    /// request afterwards. It does nothing unless the method is [`Retry::Keyed`].
    fn fill_key(request: &mut Self::Request, new_id: impl FnOnce() -> String, now_ms: u64) {
        let Some((client_id, first_try_ms)) = Self::key(request) else { return };
        if client_id.is_empty() {
            *client_id = new_id();
        }
        if let Some(first_try_ms @ 0) = first_try_ms {
            *first_try_ms = now_ms;
        }
    }

    /// The request's `conversation` field, if it has one.
    fn conversation(_request: &Self::Request) -> Option<&str> {
        None
    }

    /// The request as a device sends it: in the method's own field of `Request.call`, or else in `rpc`.
    fn into_call(request: Self::Request) -> Call {
        Call::Rpc(v1::Rpc { method: Self::PATH.into(), request: request.encode_to_vec().into() })
    }

    /// The request in the method's own field of `Request.call`; `None` for any other field, including `rpc`.
    fn from_call(_call: Call) -> Option<Self::Request> {
        None
    }

    /// The response as a gateway sends it for [`Method::into_call`].
    fn into_result(response: Self::Response) -> response::Result {
        response::Result::Rpc(response.encode_to_vec().into())
    }

    /// The inverse of [`Method::into_result`]; `None` for a refusal, another field, or bytes that do not decode.
    fn from_result(result: response::Result) -> Option<Self::Response> {
        match result {
            response::Result::Rpc(bytes) => Self::Response::decode(bytes).ok(),
            _ => None,
        }
    }
}

/// An operation on each method, for [`visit_all`].
pub trait Visitor {
    /// Visits one method.
    fn visit<M: Method>(&mut self);
}

/// The conversions of a method that has its own fields in `Request.call` and `Response.result`.
macro_rules! frame_fields {
    ($call:ident, $result:ident) => {
        fn into_call(request: Self::Request) -> Call {
            Call::$call(request)
        }

        fn from_call(call: Call) -> Option<Self::Request> {
            if let Call::$call(request) = call { Some(request) } else { None }
        }

        fn into_result(response: Self::Response) -> response::Result {
            response::Result::$result(response)
        }

        fn from_result(result: response::Result) -> Option<Self::Response> {
            if let response::Result::$result(response) = result { Some(response) } else { None }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/methods.rs"));

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_method_is_found_by_its_frame_and_reads_its_own_result() {
        struct Check(usize);
        impl Visitor for Check {
            fn visit<M: Method>(&mut self) {
                let call = M::into_call(M::Request::default());
                assert_eq!(path_of(&call), Some(M::PATH));
                assert_eq!(matches!(call, Call::Rpc(_)), M::from_call(call).is_none(), "{}", M::PATH);
                assert!(M::from_result(M::into_result(M::Response::default())).is_some(), "{}", M::PATH);
                assert!(M::from_result(response::Result::Refusal(v1::Refusal::default())).is_none());
                self.0 += 1;
            }
        }
        let mut check = Check(0);
        visit_all(&mut check);
        assert!(check.0 > 60, "{}", check.0);
    }

    #[test]
    fn every_method_can_be_retried_safely() {
        struct Check;
        impl Visitor for Check {
            fn visit<M: Method>(&mut self) {
                assert_ne!(M::RETRY, Retry::Unspecified, "make {} idempotent, or give it a `client_id`", M::PATH);
            }
        }
        visit_all(&mut Check);
    }

    #[test]
    fn methods_that_share_a_request_type_keep_their_released_fields() {
        let request = v1::ParticipantRequest::default;
        assert!(matches!(conversations::AddParticipant::into_call(request()), Call::Add(_)));
        assert!(matches!(conversations::RemoveParticipant::into_call(request()), Call::Remove(_)));
        assert!(matches!(conversations::ChangeRole::into_call(request()), Call::ChangeRole(_)));
        assert!(matches!(presence::Get::into_call(v1::GetPresenceRequest::default()), Call::GetPresence(_)));
    }

    #[test]
    fn a_key_is_filled_once() {
        let mut request = v1::CreateRequest::default();
        conversations::Create::fill_key(&mut request, || "first".into(), 7);
        conversations::Create::fill_key(&mut request, || "second".into(), 8);
        assert_eq!((request.client_id.as_str(), request.first_try_ms), ("first", 7));
    }
}
