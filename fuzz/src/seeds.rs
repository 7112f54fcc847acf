//! Valid inputs from which fuzzing starts. Frames, calls and rows are enumerated through their decoders, so new ones are
//! included by themselves. Commands come from the store's tests, which fail for an operation that has none.

use bytes::{BufMut, Bytes, BytesMut};
use stentor_engine::{apply::LEVEL, key::Kind};
use stentor_proto::{
    Message,
    bundle::Builder,
    frame::{ClientFrame, ServerFrame},
    ids::{ApplyLevel, StampMs},
    internal::{Membership, MembershipConfig},
    v1,
};

#[macro_use]
#[path = "../../raft-store/tests/operations/script.rs"]
mod script;
mod parsers;

pub use self::{
    parsers::*,
    script::{commands, each_field},
};

/// Each frame alone, and all of them cut into pieces of several sizes.
fn streams(frames: impl Iterator<Item = Bytes>) -> Vec<Vec<u8>> {
    let frames: Vec<_> = frames.collect();
    let all = [1, 7, 255].map(|step| [&[step][..], &frames.concat()].concat());
    frames.iter().map(|frame| [&[9][..], frame].concat()).chain(all).collect()
}

pub(crate) fn client_frames() -> Vec<Vec<u8>> {
    let cursor = message!(v1::Cursor { conversation: "general".into(), seq: 9 });
    let filled = [
        ClientFrame::from(message!(v1::Hello { min_version: 1, max_version: 1, token: "t.t.t".into() })),
        message!(v1::Resume { delivered: vec![cursor.clone(); 40] }).into(),
        message!(v1::Send { conversation: "general".into(), send_no: 1, body: "hi".into() }).into(),
        message!(v1::MoveCursors { delivered: vec![cursor] }).into(),
    ];
    let kinds = (0..=u8::MAX).filter_map(|kind| ClientFrame::decode(kind, Bytes::new()).ok()?);
    streams(kinds.chain(each_field::<v1::Request>().map(Into::into)).chain(filled).map(|frame| frame.to_bytes()))
}

pub(crate) fn server_frames() -> Vec<Vec<u8>> {
    let filled = [
        ServerFrame::from(message!(v1::Sent { seq: 4, stamp_ms: 5 })),
        message!(v1::Events { conversation: "general".into() }).into(),
    ];
    let kinds = (0..=u8::MAX).filter_map(|kind| ServerFrame::decode(kind, Bytes::new()).ok()?);
    streams(kinds.chain(each_field::<v1::Response>().map(Into::into)).chain(filled).map(|frame| frame.to_bytes()))
}

pub(crate) fn event_record() -> Vec<Vec<u8>> {
    let header = message!(v1::EventHeader { seq: 7, sender: "ann".into(), stamp_ms: 9 });
    let mut record = Vec::new();
    stentor_proto::record::encode(&header, b"hello", 7, crc32fast::hash(b"hello"), &mut record);
    let encoded = header.encode_to_vec();
    vec![record, [&[encoded.len() as u8][..], &encoded, b"hello"].concat()]
}

pub(crate) fn bundle() -> Vec<Vec<u8>> {
    let mut builder = Builder::new();
    commands().iter().for_each(|command| builder.push(&command.encode_to_vec()));
    vec![builder.finish(LEVEL, StampMs(5)).to_vec(), Builder::new().finish(ApplyLevel(1), StampMs(0)).to_vec()]
}

/// An empty row of every kind, and the rows that the commands leave.
pub(crate) fn row() -> Vec<Vec<u8>> {
    let (state, _) = crate::apply_all(commands());
    let written = state.rows.iter().map(|(key, row)| [vec![key.name().kind as u8], row.message()].concat());
    Kind::ALL.iter().map(|&kind| vec![kind as u8]).chain(written).collect()
}

pub(crate) fn log_entry() -> Vec<Vec<u8>> {
    let config = MembershipConfig { voters: vec![1 << 32 | 1, 2 << 32 | 1, 3 << 32 | 1] };
    let membership = Membership { nodes: config.voters.clone(), configs: vec![config] };
    let entry = |kind: u8, payload: Vec<u8>| [&5u64.to_le_bytes()[..], &[kind], &payload].concat();
    vec![entry(0, Vec::new()), entry(1, vec![1; 40]), entry(2, membership.encode_to_vec())]
}

/// Every prefix of [`commands`], so that each operation is the last one of some seed.
pub(crate) fn command() -> Vec<Vec<u8>> {
    let mut script = BytesMut::new();
    let prefixes = commands().into_iter().map(|command| {
        script.put_u8(u8::try_from(command.encoded_len()).expect("a short command"));
        script.put_slice(&command.encode_to_vec());
        script.to_vec()
    });
    prefixes.collect()
}
