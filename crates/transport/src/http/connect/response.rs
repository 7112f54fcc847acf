//! Completes the responses of gRPC services: every refusal gets a reason and a retry time, and a call stays charged until its
//! response is written.

use std::{
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use axum::{
    body::Body,
    http::{HeaderMap, HeaderValue, Response, header},
};
use bytes::Bytes;
use hyper::body::Frame;
use stentor_proto::reason::Reason;
use tonic::{Code, Status};

use super::{CallKind, because};
use crate::{
    http::connection::Unpaced,
    memory::Reservation,
    request_context::{self, RequestContext},
    status,
};

/// A smaller response is covered by its call's fixed cost.
const SMALL_BYTES: usize = 4 * 1024;
/// No response is charged more, so that any can be served.
const MAX_CHARGE_BYTES: usize = 16 * 1024 * 1024;

/// What a call holds until its response ends.
pub(super) struct OpenCall {
    pub(super) memory: Reservation,
    pub(super) kind: CallKind,
    /// Delays the end of a graceful stop.
    pub(super) write: Option<Arc<()>>,
}

impl OpenCall {
    /// Charges the response of a read until the connection has written it.
    pub(super) fn charge(&self, response: Bytes) -> Result<Bytes, Status> {
        if self.kind != CallKind::Read || response.len() <= SMALL_BYTES {
            return Ok(response);
        }
        let mut memory = self.memory.sibling();
        memory.grow(response.len().min(MAX_CHARGE_BYTES)).map_err(because)?;
        Ok(memory.attach(response))
    }

    /// Moves the call into the body of its gRPC response.
    pub(super) fn finish(mut self, response: Response<Body>) -> Result<Response<Body>, Status> {
        if let Some(status) = error_in(response.headers()) {
            return Err(status);
        }
        if self.kind == CallKind::Session {
            self.memory.release();
        }
        let request = request_context::with_current(|request| Some(request.clone()));
        Ok(response.map(|body| Body::new(ResponseBody { body, call: self, request })))
    }
}

struct ResponseBody {
    body: Body,
    call: OpenCall,
    request: Option<Arc<RequestContext>>,
}

impl hyper::body::Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let Self { body, request, .. } = &mut *self;
        let polled = match request {
            Some(request) => request.enter(|| Pin::new(body).poll_frame(context)),
            None => Pin::new(body).poll_frame(context),
        };
        let Some(frame) = ready!(polled) else { return Poll::Ready(None) };
        let frame = match frame.map(Frame::into_data) {
            Ok(Ok(data)) => self.call.charge(data).map(Frame::data),
            Ok(Err(frame)) => frame.trailers_ref().and_then(error_in).map_or(Ok(frame), Err),
            Err(_) => Err(because(Reason::OutcomeUnknown.with("the connection of a forwarded call has broken"))),
        };
        Poll::Ready(Some(Ok(frame.unwrap_or_else(|status| {
            self.body = Body::empty();
            if let Some(request) = &self.request {
                request.fail(&status);
            }
            let mut trailers = refused(status).into_parts().0.headers;
            trailers.remove(header::CONTENT_TYPE);
            Frame::trailers(trailers)
        }))))
    }
}

/// The refusal in a response's headers or trailers.
pub(super) fn error_in(headers: &HeaderMap) -> Option<Status> {
    headers.get(Status::GRPC_STATUS).filter(|code| *code != "0")?;
    Status::from_header_map(headers).map(with_reason)
}

/// Gives a library's error the reason that says the same.
fn with_reason(status: Status) -> Status {
    if !status.details().is_empty() {
        return status;
    }
    let reason = match status.code() {
        Code::Unimplemented => return because(Reason::NotBuilt.with("this node does not serve that call")),
        Code::InvalidArgument | Code::OutOfRange => Reason::Malformed,
        Code::Internal if status.message().starts_with("failed to decode Protobuf") => Reason::Malformed,
        Code::ResourceExhausted => Reason::Overloaded,
        Code::Unavailable => Reason::Unavailable,
        // The connection of a forwarded call has broken.
        Code::Cancelled | Code::DeadlineExceeded | Code::Unknown => Reason::OutcomeUnknown,
        Code::Internal => Reason::Internal,
        // The health and reflection protocols prescribe `NOT_FOUND`.
        _ => return status,
    };
    because(reason.with(status.message()))
}

/// A refusal as a gRPC response.
pub(crate) fn refused(status: Status) -> Response<Body> {
    let is_retryable = status::to_refusal(&status).is_some_and(|refusal| refusal.retryable);
    let is_limit = status.code() == Code::ResourceExhausted;
    let mut response = status.into_http();
    if is_retryable {
        add_retry_time(&mut response);
    } else if is_limit {
        // A retry policy sees only the code, which `OVERLOADED` has too.
        response.headers_mut().insert(status::RETRY_PUSHBACK, HeaderValue::from_static("-1"));
    }
    response
}

/// Gives a retryable refusal without a known end the shortest `Retry-After`.
pub(super) fn add_retry_time(response: &mut Response<Body>) {
    if !response.headers().contains_key(header::RETRY_AFTER) {
        response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        response.extensions_mut().insert(Unpaced);
    }
}
