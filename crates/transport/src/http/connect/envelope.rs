//! The message framing of gRPC and Connect: a flag byte, a 4-byte length and the message. A read never waits for more than
//! one message.

use axum::{body::Body, http::Response};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use http_body_util::BodyExt;
use stentor_proto::reason::Reason;
use tonic::{Code, Status};

use super::because;
use crate::http::request_body::{MAX_REQUEST_BYTES, failure, gunzip, too_large};

/// Connect's flag of the last envelope of a stream, which says how it ended.
pub(super) const END: u8 = 2;
const COMPRESSED: u8 = 1;
const PREFIX_BYTES: usize = 5;

pub(super) fn envelope(flags: u8, message: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    out.put_u8(flags);
    out.put_u32(message.len() as u32);
    out.put_slice(message);
    out.freeze()
}

/// Takes one envelope off the front, if all of it is there.
fn take(buffer: &mut BytesMut) -> Option<(u8, Bytes)> {
    let (&[flags, a, b, c, d], rest) = buffer.split_first_chunk()?;
    let len = u32::from_be_bytes([a, b, c, d]) as usize;
    if rest.len() < len {
        return None;
    }
    buffer.advance(PREFIX_BYTES);
    Some((flags, buffer.split_to(len).freeze()))
}

/// The message of a request that has just one.
pub(super) fn only(request: Bytes, is_gzip: bool) -> Result<Bytes, Status> {
    let mut buffer = BytesMut::from(request);
    match take(&mut buffer) {
        Some((0, message)) if buffer.is_empty() => Ok(message),
        Some((COMPRESSED, message)) if is_gzip && buffer.is_empty() => gunzip(&message),
        Some((COMPRESSED, _)) if !is_gzip => {
            Err(because(Reason::NotBuilt.with("a compressed message needs `connect-content-encoding: gzip`")))
        }
        _ => Err(because(Reason::Malformed.with("the request is not one message in its envelope"))),
    }
}

/// The body of a gRPC request with its messages decompressed, one at a time.
pub(super) fn decompressed(body: Body) -> Body {
    Body::from_stream(stream::try_unfold(
        (body.into_data_stream(), BytesMut::new()),
        |(mut chunks, mut buffer)| async move {
            loop {
                match take(&mut buffer) {
                    Some((COMPRESSED, message)) => {
                        return Ok(Some((envelope(0, &gunzip(&message)?), (chunks, buffer))));
                    }
                    Some((flags, message)) => return Ok(Some((envelope(flags, &message), (chunks, buffer)))),
                    None if buffer.len() > PREFIX_BYTES + MAX_REQUEST_BYTES => return Err(too_large()),
                    None => {}
                }
                match chunks.next().await {
                    Some(chunk) => buffer.put(chunk.map_err(|error| failure(error.into()))?),
                    None if buffer.is_empty() => return Ok(None),
                    None => return Err(because(Reason::Malformed.with("the request was cut short"))),
                }
            }
        },
    ))
}

/// The messages of a gRPC answer.
pub(super) struct Answers {
    body: Body,
    buffer: BytesMut,
}

impl Answers {
    /// An error is one that the call had before its first message.
    pub(super) fn of(response: Response<Body>) -> Result<Self, Status> {
        let (parts, body) = response.into_parts();
        match Status::from_header_map(&parts.headers) {
            Some(status) if status.code() != Code::Ok => Err(told(status)),
            _ => Ok(Self { body, buffer: BytesMut::new() }),
        }
    }

    /// The next message; `None` behind the last one of a call that went well.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, Status> {
        loop {
            if let Some((_, message)) = take(&mut self.buffer) {
                return Ok(Some(message));
            }
            let frame = match self.body.frame().await {
                Some(Ok(frame)) => frame,
                Some(Err(_)) | None => return Err(because(Reason::OutcomeUnknown.with("the answer was cut short"))),
            };
            match frame.into_data() {
                Ok(data) => self.buffer.put(data),
                Err(frame) => match frame.into_trailers().ok().and_then(|t| Status::from_header_map(&t)) {
                    Some(status) if status.code() != Code::Ok => return Err(told(status)),
                    _ => return Ok(None),
                },
            }
        }
    }
}

/// Libraries refuse without a reason: callers shall find one where there is one that says the same.
fn told(status: Status) -> Status {
    if !status.details().is_empty() {
        return status;
    }
    let reason = match status.code() {
        Code::Unimplemented => return because(Reason::NotBuilt.with("this node does not serve that call")),
        Code::InvalidArgument | Code::OutOfRange => Reason::Malformed,
        Code::ResourceExhausted => Reason::Overloaded,
        Code::Unavailable => Reason::Unavailable,
        Code::Internal | Code::Unknown => Reason::Internal,
        _ => return status,
    };
    because(reason.with(status.message()))
}
