//! The part of HTTP/3 (RFC 9114) that opens a WebTransport stream: settings, one request and the stream's header. An
//! unauthenticated client can make it buffer at most [`MAX_BYTES`] plus one packet for each of its few streams.

use std::{pin::pin, task::Poll};

use axum::http::StatusCode;
use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;
use web_transport_proto::{
    ConnectError, ConnectRequest, ConnectResponse, Frame, Setting, Settings, SettingsError, VarInt,
};

use super::{Browser, keep};
use crate::{
    origins::Origins,
    quic::{FrameReader, FrameWriter, driver::ReceiveHalf, frames},
    websocket::PATH,
};

/// Of settings, and of a request, with the frames before them that mean nothing.
const MAX_BYTES: usize = 16 * 1024;
/// In which those may come: each is decoded from the start.
const MAX_PIECES: usize = 256;
/// Streams of a browser among which its settings are looked for. HTTP/3 needs three.
const MAX_STREAMS: usize = 8;
/// A session is named by the stream of its request, which is the connection's first.
const SESSION: VarInt = VarInt::from_u32(0);

// RFC 9114, section 8.1.
pub(super) const NO_ERROR: u32 = 0x100;
pub(super) const PROTOCOL_ERROR: u32 = 0x101;
pub(super) const EXCESSIVE_LOAD: u32 = 0x107;
pub(super) const SETTINGS_ERROR: u32 = 0x109;
pub(super) const REQUEST_INCOMPLETE: u32 = 0x10d;

/// Why a connection of HTTP/3 has no stream for client frames: the other side's fault, or the network's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum NotOpened {
    /// The time is over.
    #[error("no WebTransport stream was opened in time")]
    Silent,
    /// The connection has ended, or a stream before it said what it is for.
    #[error("a stream has ended too early")]
    CutShort,
    /// Too much came before the first frame.
    #[error("too many bytes or streams of HTTP/3")]
    TooMuch,
    /// The other side's settings cannot be read, or lack what WebTransport needs.
    #[error("the settings are not those of WebTransport")]
    Settings,
    /// The request is something else.
    #[error("HTTP/3 is served for WebTransport only")]
    Request,
    /// The request is for another path.
    #[error("devices connect at {PATH}")]
    Path,
    /// The request comes from a page that may not connect.
    #[error("pages of this origin may not connect: see `origins`")]
    Origin,
    /// The stream behind the request is not one of its session.
    #[error("the second stream is not one of the WebTransport session")]
    Stream,
}

impl NotOpened {
    /// With which the connection is closed.
    pub(super) fn code(self) -> u32 {
        match self {
            Self::Silent | Self::CutShort => REQUEST_INCOMPLETE,
            Self::TooMuch => EXCESSIVE_LOAD,
            Self::Settings => SETTINGS_ERROR,
            Self::Stream => PROTOCOL_ERROR,
            Self::Request | Self::Path | Self::Origin => NO_ERROR,
        }
    }

    /// With which a request is answered.
    fn status(self) -> StatusCode {
        match self {
            Self::TooMuch => StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
            Self::Path => StatusCode::NOT_FOUND,
            Self::Origin => StatusCode::FORBIDDEN,
            _ => StatusCode::BAD_REQUEST,
        }
    }
}

/// What the beginning of a stream says; `None` while it is too short to tell.
type Decoded<T> = Result<Option<T>, NotOpened>;

/// The steps from the end of the handshake to the first frame.
pub(super) struct Opening<'a>(pub(super) &'a mut Browser);

impl Opening<'_> {
    pub(super) async fn run(mut self, origins: &Origins) -> Result<(FrameWriter, FrameReader), NotOpened> {
        self.tell_settings().await?;
        self.hear_settings().await?;
        self.answer_request(origins).await?;
        let (send, mut receive) = self.0.connection.accept().await.map_err(cut_short)?;
        let mut came = BytesMut::new();
        read(&mut receive, &mut came, stream_header).await?;
        Ok(frames::begun((send, receive), came))
    }

    async fn tell_settings(&mut self) -> Result<(), NotOpened> {
        let (mut settings, mut bytes) = (Settings::default(), BytesMut::new());
        // Drafts 02 and 07. Whoever offers a later one owes Safari a second flow control, above QUIC's.
        settings.enable_webtransport(1);
        settings.remove(&Setting::WT_MAX_SESSIONS);
        settings.remove(&Setting::WT_ENABLED);
        settings.encode(&mut bytes);
        let control = self.0.control.insert(self.0.connection.open_one_way().await.map_err(cut_short)?);
        control.write_all(bytes.freeze()).await.map_err(cut_short)
    }

    /// Any of the browser's streams may have them, while the others say nothing. Whatever else comes on these is left
    /// unread, within QUIC's windows: without a dynamic table and pushes it means nothing.
    async fn hear_settings(&mut self) -> Result<(), NotOpened> {
        let Browser { connection, theirs, .. } = &mut *self.0;
        // By the stream's place; `None` once it is known to be for something else.
        let mut came: Vec<Option<BytesMut>> = Vec::new();
        while theirs.len() <= MAX_STREAMS {
            let heard = std::future::poll_fn(|context| {
                for (stream, place) in theirs.iter_mut().zip(&mut came) {
                    let Some(bytes) = place else { continue };
                    let polled = pin!(read(stream, bytes, settings)).poll(context);
                    match polled {
                        Poll::Ready(Ok(false) | Err(NotOpened::CutShort)) => *place = None,
                        Poll::Ready(heard) => return Poll::Ready(heard.map(drop)),
                        Poll::Pending => {}
                    }
                }
                Poll::Pending
            });
            let stream = tokio::select! {
                heard = heard => return heard,
                stream = connection.accept_one_way() => stream.map_err(cut_short)?,
            };
            theirs.push(stream);
            came.push(Some(BytesMut::new()));
        }
        Err(NotOpened::TooMuch)
    }

    async fn answer_request(&mut self, origins: &Origins) -> Result<(), NotOpened> {
        let (send, mut receive) = self.0.connection.accept().await.map_err(cut_short)?;
        let answer = self.0.answer.insert(send);
        let admitted = read(&mut receive, &mut BytesMut::new(), |bytes| request(bytes, origins)).await;
        let mut bytes = BytesMut::new();
        let status = admitted.map_or_else(NotOpened::status, |()| StatusCode::OK);
        ConnectResponse::new(status).encode(&mut bytes).map_err(cut_short)?;
        answer.write_all(bytes.freeze()).await.map_err(cut_short)?;
        match admitted {
            // A task of its own, so that no frame of the session pays for it. It ends with the connection.
            Ok(()) => drop(tokio::spawn(keep(self.0.connection.clone(), receive))),
            Err(_) => answer.finish().await,
        }
        admitted
    }
}

fn cut_short<E>(_: E) -> NotOpened {
    NotOpened::CutShort
}

/// Reads until `decode` can tell; what came behind that stays in `came`. Cancel-safe.
async fn read<T>(
    stream: &mut ReceiveHalf,
    came: &mut BytesMut,
    decode: impl Fn(&mut &[u8]) -> Decoded<T>,
) -> Result<T, NotOpened> {
    for _ in 0..MAX_PIECES {
        if came.len() >= MAX_BYTES {
            break;
        }
        let mut chunk = [Bytes::new()];
        stream.read(&mut chunk).await.map_err(cut_short)?.ok_or(NotOpened::CutShort)?;
        came.extend_from_slice(&chunk[0]);
        let mut rest = &came[..];
        if let Some(decoded) = decode(&mut rest)? {
            came.advance(came.len() - rest.len());
            return Ok(decoded);
        }
    }
    Err(NotOpened::TooMuch)
}

/// Whether it is the stream with the settings.
fn settings(bytes: &mut &[u8]) -> Decoded<bool> {
    // All that the drafts agree on: each has another setting for WebTransport itself, and the later ones none for clients.
    let needed = [Setting::ENABLE_DATAGRAM, Setting::ENABLE_DATAGRAM_DEPRECATED];
    match Settings::decode(bytes) {
        Ok(told) if needed.iter().any(|name| told.get(name) == Some(&VarInt::from_u32(1))) => Ok(Some(true)),
        Err(SettingsError::UnexpectedEnd) => Ok(None),
        Err(SettingsError::UnexpectedStreamType(_)) => Ok(Some(false)),
        Err(SettingsError::FrameTooLarge) => Err(NotOpened::TooMuch),
        Ok(_) | Err(_) => Err(NotOpened::Settings),
    }
}

fn request(bytes: &mut &[u8], origins: &Origins) -> Decoded<()> {
    match ConnectRequest::decode(bytes) {
        Ok(request) if request.url.path() != PATH => Err(NotOpened::Path),
        Ok(request) if !origins.allow(Some(request.url.authority()), &request.headers) => Err(NotOpened::Origin),
        Ok(_) => Ok(Some(())),
        Err(ConnectError::UnexpectedEnd) => Ok(None),
        Err(ConnectError::FieldSectionTooLarge | ConnectError::FrameTooLarge) => Err(NotOpened::TooMuch),
        Err(_) => Err(NotOpened::Request),
    }
}

fn stream_header(bytes: &mut &[u8]) -> Decoded<()> {
    let Ok(kind) = Frame::decode(bytes) else { return Ok(None) };
    let Ok(session) = VarInt::decode(bytes) else { return Ok(None) };
    if (kind, session) == (Frame::WEBTRANSPORT, SESSION) { Ok(Some(())) } else { Err(NotOpened::Stream) }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{super::tests as good, *};

    #[test]
    fn half_of_anything_is_waited_for() {
        let waits = |bytes: &[u8], decode: &dyn Fn(&mut &[u8]) -> Decoded<()>| {
            assert!((0..bytes.len()).all(|length| decode(&mut &bytes[..length]) == Ok(None)));
            assert_eq!(decode(&mut &bytes[..]), Ok(Some(())));
        };
        waits(good::SETTINGS, &|bytes| settings(bytes).map(|told| told.map(drop)));
        waits(&good::request(PATH, good::OWN), &|bytes| request(bytes, &Origins::default()));
        waits(good::STREAM, &stream_header);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]

        #[test]
        fn any_bytes_of_a_browser_are_answered_without_a_panic(bytes in prop::collection::vec(any::<u8>(), 0..56)) {
            let length = bytes.len() as u8;
            // Also as settings, as fields, and as a value in Huffman's code.
            for before in [&[][..], &[0, 4, length], &[1, length + 2, 0, 0], &[1, length + 4, 0, 0, 0x50, 0x80 | length]] {
                let bytes = [before, &bytes].concat();
                let _ = (settings(&mut &bytes[..]), stream_header(&mut &bytes[..]));
                prop_assert_ne!(request(&mut &bytes[..], &Origins::default()), Ok(Some(())));
            }
        }
    }
}
