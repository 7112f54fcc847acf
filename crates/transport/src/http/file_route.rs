//! The path, headers and refusals of the route `/files`. The gateway implements its protocol.

use axum::http::{HeaderName, HeaderValue, Response, header};
use stentor_proto::v1::Refusal;

pub use super::prefix_route::{FILES as PATH, RequestBody, ResponseBody};
use crate::{connect::Refused, status::from_refusal};

/// The reason of a refusal, which a response to `HEAD` cannot have in its body.
pub(crate) const REASON: &str = "stentor-reason";

/// What pages of other origins may send.
pub(crate) const REQUEST_HEADERS: [&str; 9] = [
    "tus-resumable",
    "upload-length",
    "upload-metadata",
    "upload-offset",
    "upload-defer-length",
    "x-http-method-override",
    "range",
    "if-range",
    "if-none-match",
];

/// What they may read.
pub(crate) const RESPONSE_HEADERS: [&str; 13] = [
    crate::request_context::REQUEST_ID,
    "location",
    "tus-resumable",
    "upload-offset",
    "upload-length",
    "upload-metadata",
    "upload-expires",
    REASON,
    "retry-after",
    "accept-ranges",
    "content-range",
    "content-disposition",
    "etag",
];

/// A refusal with the API's status and JSON body, and with its reason in the header `Stentor-Reason`.
pub fn refused(refusal: &Refusal) -> Response<ResponseBody> {
    let mut response = Refused::from(&from_refusal(refusal)).into_response().map(ResponseBody);
    let headers = response.headers_mut();
    headers.extend(HeaderValue::from_str(&refusal.reason).ok().map(|it| (HeaderName::from_static(REASON), it)));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
