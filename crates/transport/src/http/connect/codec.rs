//! Converts messages from and to protobuf's JSON mapping. An unknown field is refused by name, because a misspelt one would
//! otherwise mean its default.

use bytes::Bytes;
use prost_reflect::{DynamicMessage, MessageDescriptor, prost::Message};
use stentor_proto::reason::Reason;
use tonic::Status;

use super::because;

/// How messages are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Codec {
    Json,
    Proto,
}

impl Codec {
    /// What a media type stands for, and whether its messages have envelopes.
    pub(super) fn of(media_type: &str) -> Option<(Self, bool)> {
        let known = [(Self::Json, false), (Self::Json, true), (Self::Proto, false), (Self::Proto, true)];
        known.into_iter().find(|&(codec, enveloped)| {
            let name = if enveloped { codec.enveloped_type() } else { codec.plain_type() };
            name.eq_ignore_ascii_case(media_type)
        })
    }

    pub(super) fn plain_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Proto => "application/proto",
        }
    }

    pub(super) fn enveloped_type(self) -> &'static str {
        match self {
            Self::Json => "application/connect+json",
            Self::Proto => "application/connect+proto",
        }
    }

    /// A caller's message as protobuf.
    pub(super) fn read(self, of: &MessageDescriptor, message: Bytes) -> Result<Bytes, Status> {
        if self == Self::Proto {
            return Ok(message);
        }
        let mut json = serde_json::Deserializer::from_slice(&message);
        let mut track = serde_path_to_error::Track::new();
        let read =
            DynamicMessage::deserialize(of.clone(), serde_path_to_error::Deserializer::new(&mut json, &mut track));
        let read = read.and_then(|read| json.end().map(|()| read));
        // Path and error quote the caller's input.
        let short = |text: String| format!("{text:.120}").replace(char::is_control, "\u{fffd}");
        let bad = |error: serde_json::Error| {
            let (path, error) = (short(track.path().to_string()), short(error.to_string()));
            because(Reason::Malformed.with(format!("invalid JSON for {} at `{path}`: {error}", of.name())))
        };
        read.map(|read| read.encode_to_vec().into()).map_err(bad)
    }

    /// A message of ours as the caller reads it.
    pub(super) fn write(self, of: &MessageDescriptor, message: Bytes) -> Result<Bytes, Status> {
        if self == Self::Proto {
            return Ok(message);
        }
        let bad = |error: String| because(Reason::Internal.with(format!("the answer cannot be written: {error}")));
        let message = DynamicMessage::decode(of.clone(), message).map_err(|error| bad(error.to_string()))?;
        serde_json::to_vec(&message).map(Bytes::from).map_err(|error| bad(error.to_string()))
    }
}
