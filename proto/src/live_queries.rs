//! The query behind the viewer count of live rooms. It travels in `Lookup.query` like public reads. The API's method table must
//! never have it, since it checks no access.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Reports the viewers of one gateway, and returns those of all.
#[derive(Debug, Clone, Copy)]
pub struct Report;

impl Method for Report {
    type Request = internal::ViewersReport;
    type Response = internal::ViewersTotal;
    const PATH: &'static str = "/stentor.internal.v1.Live/Report";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}
