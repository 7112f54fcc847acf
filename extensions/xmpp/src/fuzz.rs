//! The fuzz targets of the translation. They run the handlers of a session whose gateway accepts every send and has no
//! history. Every stanza for the client must be well-formed.

use std::{
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
};

use bytes::{Bytes, BytesMut};
use futures_util::future::{BoxFuture, ready};
use prost::Message;
use stentor_proto::{
    frame::{self, ClientFrame, ServerFrame},
    ids::{ConversationId, Seq, UserId},
    reason::Reason,
    record,
    v1::{self, request::Call, response},
};
use stentor_session::client::{Config, Output, Step};

use crate::{
    dispatch,
    jid::Domain,
    messages,
    session::{Device, Environment, Outgoing, Session},
    xml::{
        Element,
        parser::{Event, Limits, Parser},
    },
};

const HEADER: &[u8] = b"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'>";
const MAX_BYTES: u32 = 256 * 1024;

/// Stanzas of the user `ann@x`, as they come over TCP. Returns what the client gets.
pub fn stanzas(mut data: &[u8]) -> String {
    let (session, mut parser) = (session(), Parser::new(Limits::after_login(MAX_BYTES as usize)));
    assert!(matches!(parser.next(&mut { HEADER }), Ok(Some(Event::Open(_)))));
    let mut written = String::new();
    while let Ok(Some(Event::Element(stanza, _))) = parser.next(&mut data) {
        let handled = run(
            &session,
            Box::pin(async {
                match dispatch::stanza(&session, &stanza).await? {
                    Some(pending) => pending.await,
                    None => Ok(()),
                }
            }),
        );
        if let Some(Err(error)) = handled {
            dispatch::error_response(&stanza, &error).into_iter().for_each(|response| session.emit(response));
        }
        take_stanzas(&session, &mut written);
    }
    written
}

/// An event of a direct conversation: a length-delimited header, and the body. Returns what the client gets.
pub fn event(mut data: &[u8]) -> String {
    let mut written = String::new();
    let Ok(header) = v1::EventHeader::decode_length_delimited(&mut data) else { return written };
    let session = session();
    let conversation = ConversationId::direct(&session.user, &UserId::new("bob").expect("a valid id"));
    let step = Step::Event(record::Event { header, body: Bytes::copy_from_slice(data) });
    let state = Output::State { conversation: conversation.clone(), head: Seq(0), delivered: Seq(0), read: Seq(0) };
    run(&session, messages::presence_sent(&session, 0));
    for update in [Output::UpToDate, state, Output::Step { conversation, step, credit_bytes: 0 }] {
        run(&session, dispatch::update(&session, update));
    }
    take_stanzas(&session, &mut written);
    written
}

/// Every timeout passes at once.
struct NoClock;

impl Environment for NoClock {
    fn now_ms(&self) -> u64 {
        0
    }

    fn wall_ms(&self) -> u64 {
        1_800_000_000_000
    }

    fn random(&self) -> u128 {
        1
    }

    fn sleep(&self, _: u64) -> BoxFuture<'static, ()> {
        Box::pin(ready(()))
    }

    fn appears_offline(&self, _: &str, _: &str) -> bool {
        false
    }
}

fn session() -> Arc<Session> {
    let welcome = v1::Welcome {
        version: frame::VERSION,
        device: "phone".into(),
        max_body_bytes: MAX_BYTES,
        max_frame_bytes: MAX_BYTES,
        ..Default::default()
    };
    let mut device = Device::new(Config::default(), 1);
    device.connected(0, "", &[]);
    receive(&mut device, &welcome.clone().into());
    let user = UserId::new("ann").expect("a valid id");
    Arc::new(Session::new(Arc::new(NoClock), Arc::new(Domain::new("x")), (user, ""), welcome, device))
}

fn receive(device: &mut Device, frame: &ServerFrame) {
    device.handle(0, frame.kind(), frame.to_bytes().slice(frame::PREFIX_BYTES..)).expect("a valid frame");
}

/// Runs a handler until it ends, or waits for something other than the gateway.
fn run<T>(session: &Session, handler: impl Future<Output = T>) -> Option<T> {
    let mut handler = pin!(handler);
    loop {
        if let Poll::Ready(result) = handler.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return Some(result);
        }
        let (mut device, mut frames) = (session.device.lock(), BytesMut::new());
        device.write_frames(0, &mut frames, usize::MAX);
        if frames.is_empty() {
            return None;
        }
        while let Ok(Some((kind, message))) = frame::split(&mut frames, frame::MAX_RESUME_BYTES) {
            let response = match ClientFrame::decode(kind, message) {
                Ok(Some(ClientFrame::Request(v1::Request { id, call }))) => {
                    v1::Response { id, result: call.map(respond) }.into()
                }
                Ok(Some(ClientFrame::Send(v1::Send { conversation, send_no, .. }))) => {
                    v1::Sent { conversation, send_no, seq: send_no, ..Default::default() }.into()
                }
                _ => continue,
            };
            receive(&mut device, &response);
        }
        while let Some(output) = device.poll() {
            match output {
                Output::Answered { ticket, answer } => drop(ticket.send(answer)),
                Output::Response { ticket, result } => drop(ticket.send(result)),
                _ => {}
            }
        }
    }
}

fn respond(call: Call) -> response::Result {
    use response::Result::*;
    match call {
        Call::Show(_) => Show(v1::Conversation {
            kind: v1::ConversationKind::Group.into(),
            role: v1::Role::Owner.into(),
            ..Default::default()
        }),
        Call::History(_) => History(Default::default()),
        Call::Create(_) => Create(Default::default()),
        Call::Add(_) | Call::Remove(_) | Call::ChangeRole(_) => Participant(Default::default()),
        Call::List(_) => List(Default::default()),
        Call::SendState(_) => SendState(Default::default()),
        Call::GetPresence(_) | Call::WatchPresence(_) => Presence(Default::default()),
        Call::SetPresence(_) => PresenceSet(Default::default()),
        Call::Update(_) => Updated(Default::default()),
        Call::Participants(_) => Participants(Default::default()),
        Call::UpdateProfile(_) => ProfileUpdated(Default::default()),
        Call::GetProfiles(_) => Profiles(Default::default()),
        Call::SetView(_) => ViewSet(Default::default()),
        Call::Block(_) => BlockSet(Default::default()),
        Call::ListBlocked(_) => Blocked(Default::default()),
        Call::Rpc(_) => Rpc(Default::default()),
        _ => Refusal(Reason::PermissionDenied.refusal()),
    }
}

fn take_stanzas(session: &Session, written: &mut String) {
    for outgoing in session.outgoing.lock().drain(..) {
        if let Outgoing::Stanza(stanza) = outgoing {
            written.push_str(&well_formed(&stanza));
        }
    }
}

fn well_formed(stanza: &Element) -> String {
    let mut text = String::new();
    stanza.write("", &mut text);
    let parsed =
        Parser::new(Limits { bytes: usize::MAX, depth: usize::MAX, nodes: usize::MAX }).message(text.as_bytes());
    assert!(parsed.is_ok(), "{parsed:?}: {text:.500}");
    text
}
