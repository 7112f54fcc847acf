//! Tests of single rules of the device session, with explicit frames.

mod connection;
mod sends;

use bytes::BytesMut;
use stentor_flow::limits;
use stentor_proto::{
    frame::{self, ClientFrame, ServerFrame},
    ids::{ConversationId, SendNo, Seq},
    reason::Reason,
    v1::{self, item, request::Call, response},
};

use super::{
    super::{Config, DeviceSession, Full, Output, SendAnswer, Start, Violation},
    model::{encode, refused},
};

type Device = DeviceSession<&'static str, &'static str>;

fn id(text: &str) -> ConversationId {
    ConversationId::new(text).unwrap()
}

fn give(device: &mut Device, now: u64, frame: impl Into<ServerFrame>) -> Result<(), Violation> {
    let frame = frame.into();
    device.handle(now, frame.kind(), frame.to_bytes().slice(frame::PREFIX_BYTES..))
}

/// What was written, runs as the sends that they stand for.
fn written(device: &mut Device, now: u64) -> Vec<ClientFrame> {
    let one_by_one = |frame| match frame {
        ClientFrame::SendRun(run) => super::sends_of(run).map(ClientFrame::Send).collect(),
        frame => vec![frame],
    };
    frames(device, now).into_iter().flat_map(one_by_one).collect()
}

fn frames(device: &mut Device, now: u64) -> Vec<ClientFrame> {
    let mut out = BytesMut::new();
    device.write_frames(now, &mut out, usize::MAX);
    let mut frames = Vec::new();
    while let Some((kind, message)) = frame::split(&mut out, 65_536).unwrap() {
        frames.push(ClientFrame::decode(kind, message).unwrap().unwrap());
    }
    frames
}

fn outputs(device: &mut Device) -> Vec<Output<&'static str, &'static str>> {
    std::iter::from_fn(|| device.poll()).collect()
}

fn welcome() -> v1::Welcome {
    v1::Welcome {
        version: 1,
        app: "a".into(),
        max_body_bytes: 100,
        max_frame_bytes: 65_536,
        max_in_flight: 4,
        max_run_sends: 128,
        ..Default::default()
    }
}

/// A connected device, its hello and resume out of the way.
fn open(device: &mut Device, now: u64) -> Vec<ClientFrame> {
    device.connected(now, "token", &[1; 16]);
    assert!(matches!(&written(device, now)[..], [ClientFrame::Hello(_)]), "nothing but a hello before the welcome");
    give(device, now, welcome()).unwrap();
    outputs(device);
    written(device, now)
}

fn device() -> Device {
    DeviceSession::new(Config::default(), 5)
}

fn opened() -> Device {
    let mut device = device();
    open(&mut device, 0);
    device
}

fn text(body: &'static str) -> v1::Send {
    v1::Send { body: body.into(), ..Default::default() }
}

fn numbers(frames: &[ClientFrame]) -> Vec<(u64, u64, &[u8])> {
    let send = |f: &'_ ClientFrame| matches!(f, ClientFrame::Send(_));
    frames
        .iter()
        .filter(|f| send(f))
        .map(|f| match f {
            ClientFrame::Send(s) => (s.send_no, s.done_no, &s.body[..]),
            _ => unreachable!(),
        })
        .collect()
}

fn question(frames: &[ClientFrame]) -> Option<u64> {
    frames.iter().find_map(|f| match f {
        ClientFrame::Request(v1::Request { id, call: Some(Call::SendState(_)) }) => Some(*id),
        _ => None,
    })
}

fn state(id: u64, last: u64) -> v1::Response {
    let state = v1::SendStateResponse { last, done_no: last };
    v1::Response { id, result: Some(response::Result::SendState(state)) }
}

fn sent(send_no: u64, seq: u64) -> v1::Sent {
    v1::Sent { conversation: "c".into(), send_no, seq, ..Default::default() }
}

fn refuse(device: &mut Device, now: u64, send_no: u64, reason: Reason, last: u64) {
    let send = v1::Send { conversation: "c".into(), send_no, ..Default::default() };
    give(device, now, refused(&send, reason, last)).unwrap();
}

fn answers(device: &mut Device) -> Vec<(&'static str, SendAnswer)> {
    outputs(device)
        .into_iter()
        .filter_map(|o| match o {
            Output::Answered { ticket, answer } => Some((ticket, answer)),
            _ => None,
        })
        .collect()
}

/// A device whose count is known to be `last` and that has sent these.
fn sending(last: u64, bodies: &[&'static str]) -> (Device, Vec<ClientFrame>) {
    let mut device = opened();
    bodies.iter().for_each(|body| device.send(0, &id("c"), text(body), body).unwrap());
    let asked = question(&written(&mut device, 0)).expect("the count is asked for before anything is sent");
    give(&mut device, 0, state(asked, last)).unwrap();
    let frames = written(&mut device, 0);
    (device, frames)
}
