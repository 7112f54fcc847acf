//! The message framing of gRPC and Connect: a flag byte, a 4-byte length and the message. A read never waits for more than
//! one message.

use axum::{body::Body, http::Response};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use http_body_util::BodyExt;
use stentor_proto::reason::Reason;
use tonic::Status;

use super::{because, response::error_in};

/// Connect's flag of the last envelope of a stream, which says how it ended.
pub(super) const END: u8 = 2;
const COMPRESSED: u8 = 1;
pub(super) const PREFIX_BYTES: usize = 5;

pub(super) fn envelope(flags: u8, message: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(PREFIX_BYTES + message.len());
    out.put_u8(flags);
    out.put_u32(message.len() as u32);
    out.put_slice(message);
    out.freeze()
}

/// The length of the first message, once its prefix is there.
pub(super) fn declared_length(buffer: &[u8]) -> Option<usize> {
    buffer.first_chunk().map(|&[_, a, b, c, d]| u32::from_be_bytes([a, b, c, d]) as usize)
}

/// Takes one envelope off the front, if all of it is there.
pub(super) fn take(buffer: &mut BytesMut) -> Option<(u8, Bytes)> {
    let (length, flags) = (declared_length(buffer).filter(|length| PREFIX_BYTES + length <= buffer.len())?, buffer[0]);
    buffer.advance(PREFIX_BYTES);
    Some((flags, buffer.split_to(length).freeze()))
}

/// The message of a request that has just one, and whether it is compressed.
pub(super) fn only(request: Bytes, is_gzip: bool) -> Result<(Bytes, bool), Status> {
    let mut buffer = BytesMut::from(request);
    match take(&mut buffer) {
        Some((flags, message)) if buffer.is_empty() => Ok((message, is_compressed(flags, is_gzip)?)),
        _ => Err(because(Reason::Malformed.with("the request is not one message in its envelope"))),
    }
}

pub(super) fn is_compressed(flags: u8, is_gzip: bool) -> Result<bool, Status> {
    match flags {
        0 => Ok(false),
        COMPRESSED if is_gzip => Ok(true),
        COMPRESSED => Err(because(
            Reason::NotBuilt
                .with("a compressed message needs `connect-content-encoding: gzip` or `grpc-encoding: gzip`"),
        )),
        _ => Err(because(Reason::Malformed.with(format!("a message has the unknown flags {flags}")))),
    }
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
        error_in(&parts.headers).map_or(Ok(Self { body, buffer: BytesMut::new() }), Err)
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
                Err(frame) => return frame.trailers_ref().and_then(error_in).map_or(Ok(None), Err),
            }
        }
    }
}
