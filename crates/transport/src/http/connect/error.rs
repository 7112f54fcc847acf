//! Refusals in the Connect protocol: a named code, the matching HTTP status, and the stable reason in the details.

use axum::{
    body::Body,
    http::{HeaderName, HeaderValue, Response, StatusCode, header},
};
use base64::{Engine, prelude::BASE64_STANDARD_NO_PAD};
use serde_json::{Value, json};
use stentor_proto::v1::Refusal;
use tonic::{Code, Status};

use crate::status;

/// An answer that is an error as a whole.
#[derive(Debug)]
pub(crate) struct Refused(Box<Response<Body>>);

impl Refused {
    /// Of a request that never became a call.
    pub(crate) fn new(http: StatusCode, refusal: Refusal) -> Self {
        let mut refused = Self::from(&status::from_refusal(&refusal));
        *refused.0.status_mut() = http;
        refused
    }

    pub(super) fn with_header(mut self, name: HeaderName, value: HeaderValue) -> Self {
        self.0.headers_mut().insert(name, value);
        self
    }

    pub(crate) fn into_response(self) -> Response<Body> {
        *self.0
    }
}

impl From<&Status> for Refused {
    fn from(status: &Status) -> Self {
        let mut response = Response::new(Body::from(json(status).to_string()));
        *response.status_mut() = name(status.code()).1;
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        if let Some(seconds) = retry_after_s(status) {
            response.headers_mut().insert(header::RETRY_AFTER, seconds.into());
        } else if status::to_refusal(status).is_some_and(|refusal| refusal.retryable) {
            super::response::add_retry_time(&mut response);
        }
        Self(Box::new(response))
    }
}

/// The seconds until the cause of a retryable refusal ends, rounded up.
fn retry_after_s(status: &Status) -> Option<u64> {
    let refusal = status::to_refusal(status).filter(|refusal| refusal.retryable && refusal.until_ms > 0)?;
    let now_ms = std::time::UNIX_EPOCH.elapsed().ok()?.as_millis() as u64;
    Some(refusal.until_ms.saturating_sub(now_ms).div_ceil(1_000).max(1))
}

/// The last message of a stream.
pub(super) fn end_of_stream(status: Option<&Status>) -> Vec<u8> {
    status.map_or_else(|| json!({}), |status| json!({ "error": json(status) })).to_string().into_bytes()
}

fn json(status: &Status) -> Value {
    let details = status::details(status).into_iter().map(|detail| {
        let mut told = json!({ "type": detail.name, "value": BASE64_STANDARD_NO_PAD.encode(&detail.value) });
        if let Some(info) = detail.error_info {
            told["debug"] = json!({ "reason": info.reason, "domain": info.domain, "metadata": info.metadata });
        }
        told
    });
    let details: Vec<Value> = details.collect();
    json!({ "code": name(status.code()).0, "message": status.message(), "details": details })
}

/// A code's name and HTTP status, as the protocol has them.
fn name(code: Code) -> (&'static str, StatusCode) {
    match code {
        // Connect has no word for success among its errors.
        Code::Ok | Code::Unknown => ("unknown", StatusCode::INTERNAL_SERVER_ERROR),
        Code::Cancelled => ("canceled", StatusCode::from_u16(499).unwrap_or(StatusCode::BAD_REQUEST)),
        Code::InvalidArgument => ("invalid_argument", StatusCode::BAD_REQUEST),
        Code::DeadlineExceeded => ("deadline_exceeded", StatusCode::GATEWAY_TIMEOUT),
        Code::NotFound => ("not_found", StatusCode::NOT_FOUND),
        Code::AlreadyExists => ("already_exists", StatusCode::CONFLICT),
        Code::PermissionDenied => ("permission_denied", StatusCode::FORBIDDEN),
        Code::ResourceExhausted => ("resource_exhausted", StatusCode::TOO_MANY_REQUESTS),
        Code::FailedPrecondition => ("failed_precondition", StatusCode::BAD_REQUEST),
        Code::Aborted => ("aborted", StatusCode::CONFLICT),
        Code::OutOfRange => ("out_of_range", StatusCode::BAD_REQUEST),
        Code::Unimplemented => ("unimplemented", StatusCode::NOT_IMPLEMENTED),
        Code::Internal => ("internal", StatusCode::INTERNAL_SERVER_ERROR),
        Code::Unavailable => ("unavailable", StatusCode::SERVICE_UNAVAILABLE),
        Code::DataLoss => ("data_loss", StatusCode::INTERNAL_SERVER_ERROR),
        Code::Unauthenticated => ("unauthenticated", StatusCode::UNAUTHORIZED),
    }
}

#[cfg(test)]
mod tests {
    use stentor_proto::reason::Reason;

    use super::*;

    #[test]
    fn the_proto_file_has_the_code_and_the_status_of_every_reason() {
        let (comment, _) =
            include_str!("../../../../../proto/proto/stentor/v1/api.proto").split_once("syntax").unwrap();
        for reason in Reason::ALL {
            let (code, http) = name(status::from_refusal(&reason.refusal()).code());
            let listed = comment.split("// - ").find(|it| it.starts_with(&format!("{code}, {}:", http.as_u16())));
            assert!(listed.is_some_and(|it| it.split_whitespace().any(|word| word == reason.code())), "{reason:?}");
        }
    }
}
