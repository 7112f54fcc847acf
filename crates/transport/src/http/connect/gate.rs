//! The checks that precede a call's body, and the reading of that body within what they allow.

use std::sync::Arc;

use axum::{
    body::Body,
    http::{Extensions, header, request::Parts},
};
use bytes::{Bytes, BytesMut};
use futures_util::{TryStreamExt, future::BoxFuture, stream};
use prost_reflect::MessageDescriptor;
use stentor_proto::{reason::Reason, v1::Refusal};
use tokio::sync::oneshot;
use tonic::Status;

use super::{
    because,
    codec::Codec,
    envelope::{PREFIX_BYTES, declared_length, envelope, is_compressed, take},
};
use crate::{
    http::connection::Backlog,
    http::request_body::{COPIES, MAX_REQUEST_BYTES, cut_short, failure, gunzip, timed},
    lists,
    memory::Reservation,
};

/// A larger message is inflated and translated off the serving threads.
pub(super) const INLINE_BYTES: usize = 64 * 1024;
/// A message of this size is too small for a long list.
const SMALL_BYTES: usize = 1024;

/// Work that takes CPU time.
pub type Job = Box<dyn FnOnce() + Send>;

/// A node's rules for calls.
pub trait Gate: Send + Sync + 'static {
    /// Checks the token and the rates. It may add extensions for the handler.
    ///
    /// # Errors
    /// The refusal of the call, whose body is then never read.
    fn admit<'a>(&'a self, head: &'a mut Parts) -> BoxFuture<'a, Result<Admitted, Status>>;

    /// Charges a call whose message could not be decoded, so that it never reaches its handler.
    fn charge_invalid(&self, call: &Extensions);

    /// Runs a job for the call with these extensions, off the serving threads.
    fn run(&self, call: &Extensions, job: Job) -> BoxFuture<'_, Result<(), Refusal>>;
}

/// What an admitted call may use.
#[derive(Debug)]
pub struct Admitted {
    /// The call's fixed cost. Its request and response are charged to the same owner.
    pub memory: Reservation,
    /// How its response is treated.
    pub kind: CallKind,
    /// The most items of one list.
    pub max_list_items: usize,
    /// Set without a valid token: the most bytes of a message, and the refusal of a longer one.
    pub anonymous: Option<(usize, Refusal)>,
}

/// How a call's response is treated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CallKind {
    /// A large response is charged until it is written, and refused beyond the caller's share.
    Read,
    /// A node that stops waits for the response.
    Write,
    /// The stream counts against the limit of connections instead of the memory budget.
    Session,
    /// None of these.
    Other,
}

/// Turns a caller's message into protobuf.
#[derive(Clone)]
pub(super) struct Decoder {
    /// `None` for reflection.
    pub(super) input: Option<MessageDescriptor>,
    pub(super) codec: Codec,
    pub(super) max_list_items: usize,
    pub(super) anonymous: Option<(usize, Refusal)>,
    pub(super) gate: Arc<dyn Gate>,
}

impl Decoder {
    fn max_bytes(&self) -> usize {
        self.anonymous.as_ref().map_or(MAX_REQUEST_BYTES, |(bytes, _)| *bytes)
    }

    fn check_length(&self, bytes: usize) -> Result<(), Status> {
        match &self.anonymous {
            _ if bytes <= self.max_bytes() => Ok(()),
            Some((_, refusal)) => Err(because(refusal.clone())),
            None => Err(because(Reason::BodyTooLarge.with(format!("a request has at most {MAX_REQUEST_BYTES} bytes")))),
        }
    }

    /// Reads a body with one message. Its bytes are charged as they arrive, so that a declared length reserves nothing.
    pub(super) async fn read(
        &self,
        (head, body): (&Parts, Body),
        has_envelope: bool,
        memory: &mut Reservation,
    ) -> Result<Bytes, Status> {
        let prefix = if has_envelope { PREFIX_BYTES } else { 0 };
        let declared = head.headers.get(header::CONTENT_LENGTH).and_then(|it| it.to_str().ok()?.parse::<usize>().ok());
        self.check_length(declared.unwrap_or(0).saturating_sub(prefix))?;
        let (mut chunks, mut whole) = (timed(body).into_data_stream(), BytesMut::new());
        while let Some(chunk) = chunks.try_next().await.map_err(failure)? {
            self.check_length((whole.len() + chunk.len()).saturating_sub(prefix))?;
            memory.grow(chunk.len() * COPIES).map_err(because)?;
            whole.extend_from_slice(&chunk);
            if whole.len() > SMALL_BYTES
                && let Some(backlog) = head.extensions.get::<Backlog>()
            {
                backlog.allow_window_growth(|| memory.for_window());
            }
            self.check_length(declared_length(&whole).filter(|_| has_envelope).unwrap_or(0))?;
        }
        Ok(whole.freeze())
    }

    /// Inflates a message, counts its lists and translates it. Also returns the memory that this adds once it is decoded.
    pub(super) async fn decode(
        &self,
        call: &Extensions,
        (message, is_gzip): (Bytes, bool),
    ) -> Result<(Bytes, usize), Status> {
        // Counting protobuf costs no more than the handler's own decoding.
        if self.codec == Codec::Proto && !is_gzip {
            return self.translate(message, false);
        }
        if message.len() <= INLINE_BYTES {
            let plain = if is_gzip { gunzip(&message, INLINE_BYTES.min(self.max_bytes()))? } else { message.clone() };
            if plain.len() <= INLINE_BYTES {
                return self.translate(plain, is_gzip);
            }
        }
        let decoder = self.clone();
        let decode = move || {
            let plain = if is_gzip { gunzip(&message, decoder.max_bytes())? } else { message };
            decoder.translate(plain, is_gzip)
        };
        Box::pin(offload(&*self.gate, call, decode)).await
    }

    fn translate(&self, plain: Bytes, was_inflated: bool) -> Result<(Bytes, usize), Status> {
        self.check_length(plain.len())?;
        let inflated = if was_inflated { plain.len() * COPIES } else { 0 };
        let Some(input) = &self.input else { return Ok((plain, inflated)) };
        let items = match self.codec {
            _ if plain.len() <= SMALL_BYTES => Ok(0),
            Codec::Json => lists::count_json(&plain, self.max_list_items),
            Codec::Proto => lists::count_proto(input, &plain, self.max_list_items),
        };
        let bytes = inflated + items.map_err(because)? * lists::ITEM_BYTES;
        Ok((self.codec.read(input, plain)?, bytes))
    }

    /// A gRPC stream of requests with the same checks for each message. It stays charged for its largest message, since
    /// tonic keeps that buffer.
    pub(super) fn stream(self, call: Extensions, (body, is_gzip): (Body, bool), memory: Reservation) -> Body {
        let state = Box::new((self, call, body.into_data_stream(), BytesMut::new(), memory));
        Body::from_stream(stream::try_unfold(state, move |mut state| async move {
            let (decoder, call, chunks, buffer, memory) = &mut *state;
            loop {
                if let small @ 1.. = small_messages(buffer) {
                    return Ok(Some((buffer.split_to(small).freeze(), state)));
                }
                let length = declared_length(buffer).unwrap_or(0);
                decoder.check_length(length)?;
                memory.grow_to(length.min(buffer.len()) * COPIES).map_err(because)?;
                if let Some((flags, message)) = take(buffer) {
                    let (message, bytes) = decoder.decode(call, (message, is_compressed(flags, is_gzip)?)).await?;
                    memory.grow_to(length * COPIES + bytes).map_err(because)?;
                    return Ok(Some((envelope(0, &message), state)));
                }
                match chunks.try_next().await.map_err(failure)? {
                    Some(chunk) if buffer.is_empty() => *buffer = chunk.into(),
                    Some(chunk) => buffer.extend_from_slice(&chunk),
                    None if buffer.is_empty() => return Ok(None),
                    None => return Err(cut_short()),
                }
            }
        }))
    }
}

/// Runs `work` off the serving threads.
pub(super) async fn offload<T: Send + 'static>(
    gate: &dyn Gate,
    call: &Extensions,
    work: impl FnOnce() -> Result<T, Status> + Send + 'static,
) -> Result<T, Status> {
    let (done, result) = oneshot::channel();
    gate.run(call, Box::new(move || drop(done.send(work())))).await.map_err(because)?;
    result.await.map_err(|_| because(Reason::Internal.refusal()))?
}

/// The bytes of some whole messages at the front that need no check.
fn small_messages(buffer: &[u8]) -> usize {
    let mut end = 0;
    while let Some(length) = declared_length(&buffer[end..]).filter(|length| *length <= SMALL_BYTES) {
        if buffer[end] != 0 || end + PREFIX_BYTES + length > buffer.len().min(8 * SMALL_BYTES) {
            break;
        }
        end += PREFIX_BYTES + length;
    }
    end
}
