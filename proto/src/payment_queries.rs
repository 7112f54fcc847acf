//! The query behind checkouts and bots' updates. The API's method table must never have it, since it checks no access.

use crate::{
    internal,
    method::{Method, Retry},
    v1,
};

/// Reads one payment.
#[derive(Debug, Clone, Copy)]
pub struct Find;

impl Method for Find {
    type Request = internal::FindPaymentRequest;
    type Response = v1::Payment;
    const PATH: &'static str = "/stentor.internal.v1.Payments/Find";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
