//! Recorded sessions that the SDKs of other languages must replay line by line (`clients/recordings.txt`). A `>` line
//! has a time and an input; the `<` lines after it have the session's frames, outputs and next deadline.
//! `STENTOR_RECORD=SESSIONS` regenerates the file.

mod gateway;

use bytes::BytesMut;
use stentor_proto::{
    Message,
    backoff::Draws,
    frame::{self, ClientFrame},
    ids::{ConversationId, Seq},
    v1::{self, request::Call},
};

use self::gateway::{CONVERSATIONS, Gateway};
use super::super::{Config, DeviceSession, Output, SendAnswer, Start, Step};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/recordings.txt");
const SESSIONS: u64 = 11;
const INPUTS: u64 = 400;
const CREDIT_BYTES: u64 = 200;

struct Recording {
    session: DeviceSession<u64, u64>,
    /// Of the connection.
    gateway: Option<Gateway>,
    is_overloaded: bool,
    draws: Draws,
    now: u64,
    deadline: Option<u64>,
    lines: Vec<String>,
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

impl Recording {
    fn of(seed: u64) -> Vec<String> {
        let only_listed = seed.is_multiple_of(2);
        let session = DeviceSession::new(Config { only_listed, credit_bytes: CREDIT_BYTES, ..Config::default() }, seed);
        let lines = vec![format!("session {seed} {only_listed} {CREDIT_BYTES}")];
        let mut recording = Self {
            session,
            gateway: None,
            is_overloaded: seed % 11 == 10,
            draws: Draws::new(!seed),
            now: 0,
            deadline: None,
            lines,
        };
        (0..INPUTS).for_each(|ticket| recording.step(ticket));
        recording.lines
    }

    fn step(&mut self, ticket: u64) {
        let mut is_sound = true;
        let input = match (self.draws.below(200), &mut self.gateway) {
            (0..100, None) => {
                self.gateway = Some(Gateway::new(self.draws.draw(), self.is_overloaded));
                self.session.connected(self.now, "t", &[7]);
                "connected".into()
            }
            (0..2, Some(_)) => {
                self.cut();
                "disconnected".into()
            }
            (2..125, Some(gateway)) => {
                let frame = gateway.next();
                is_sound =
                    self.session.handle(self.now, frame.kind(), frame.to_bytes().slice(frame::PREFIX_BYTES..)).is_ok();
                format!("frame {}", hex(&frame.to_bytes()))
            }
            (125..150, _) => {
                let longest = if self.is_overloaded {
                    150
                } else if self.draws.below(4) == 0 {
                    40_000
                } else {
                    700
                };
                self.now = self.deadline.unwrap_or_default().clamp(self.now + 1, self.now + longest);
                "wait".into()
            }
            _ => self.call(ticket),
        };
        self.lines.push(format!("> {} {input}", self.now));
        if !is_sound || self.session.tick(self.now).is_err() {
            self.lines.push("< violation".into());
            self.cut();
        }
        self.listen();
    }

    fn cut(&mut self) {
        self.gateway = None;
        self.session.disconnected();
    }

    /// What an application does.
    fn call(&mut self, ticket: u64) -> String {
        let Self { session, draws, now, .. } = self;
        let id = ConversationId::new(CONVERSATIONS[draws.below(3) as usize]).unwrap();
        let (first, second) = (draws.below(8), draws.below(30));
        match draws.below(30) {
            0..3 => {
                session.subscribe(&id, if first == 7 { Start::Head } else { Start::After(Seq(first)) }).unwrap();
                format!("subscribe {id} {}", if first == 7 { "head".into() } else { first.to_string() })
            }
            3 => {
                session.unsubscribe(&id);
                format!("unsubscribe {id}")
            }
            4..8 => {
                session.move_cursors(*now, &id, Seq(second), Seq(first)).unwrap();
                format!("cursors {id} {second} {first}")
            }
            8..11 => {
                let show = v1::ShowRequest { conversation: id.to_string(), linearizable: false };
                session.request(Call::Show(show), ticket).unwrap();
                format!("show {id} {ticket}")
            }
            11 => {
                session.watch_presence(v1::GetPresenceRequest {
                    conversations: vec![id.to_string()],
                    ..Default::default()
                });
                format!("watch {id}")
            }
            12 => {
                session.set_away(first < 4);
                format!("away {}", first < 4)
            }
            _ => {
                let body = if second == 0 { "too long".to_owned() } else { ticket.to_string() };
                let send = v1::Send { body: body.into(), first_try_ms: first % 2, ..Default::default() };
                let input = format!("send {id} {ticket} {}", hex(&send.encode_to_vec()));
                session.send(*now, &id, send, ticket).unwrap();
                input
            }
        }
    }

    /// Does what a driver does after each input.
    fn listen(&mut self) {
        while let Some(output) = self.session.poll() {
            self.lines.extend(told(&output).map(|told| format!("< {told}")));
            match output {
                Output::Step { credit_bytes, .. } => self.session.consumed(credit_bytes),
                Output::GoAway => self.session.leave(self.now),
                Output::Leave | Output::Final(_) => self.cut(),
                _ => {}
            }
        }
        let mut out = BytesMut::new();
        self.session.write_frames(self.now, &mut out, usize::MAX);
        self.lines.extend((!out.is_empty()).then(|| format!("< write {}", hex(&out))));
        while let Some((kind, message)) = frame::split(&mut out, 65_536).unwrap() {
            self.gateway.as_mut().unwrap().hear(ClientFrame::decode(kind, message).unwrap().unwrap());
        }
        let before = std::mem::replace(&mut self.deadline, self.session.deadline());
        self.lines.extend(self.deadline.filter(|_| before != self.deadline).map(|at| format!("< deadline {at}")));
    }
}

fn told(output: &Output<u64, u64>) -> Option<String> {
    Some(match output {
        Output::Step { conversation, step: Step::Event(event), .. } => {
            format!("event {conversation} {}", event.header.seq)
        }
        Output::Step { conversation, step: Step::Hidden(hidden), .. } => {
            format!("hidden {conversation} {} {}", hidden.from, hidden.to)
        }
        Output::State { conversation, head, .. } => format!("state {conversation} {head}"),
        Output::Ended { conversation, refusal } => format!("ended {conversation} {}", refusal.reason),
        Output::Answered { ticket, answer: SendAnswer::Sent { send_no, seq, .. } } => {
            format!("sent {ticket} {send_no} {seq}")
        }
        Output::Answered { ticket, answer: SendAnswer::Refused(why) } => format!("refused {ticket} {}", why.reason),
        Output::Answered { ticket, answer: SendAnswer::Unknown(why) } => format!("unknown {ticket} {}", why.reason),
        Output::Response { ticket, result } => format!("response {ticket} {}", result.is_ok()),
        Output::Lost { ticket, .. } => format!("lost {ticket}"),
        Output::Presence(_) => "presence".into(),
        Output::PresenceEnded(_) => "presenceEnded".into(),
        Output::Profiles(_) => "profiles".into(),
        Output::Contacts(_) => "contacts".into(),
        Output::GoAway => "goAway".into(),
        Output::Leave => "leave".into(),
        Output::Final(_) => "final".into(),
        _ => return None,
    })
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the recording is a file")]
fn the_recorded_sessions_are_what_this_session_does() {
    let asked = std::env::var("STENTOR_RECORD").ok().map(|sessions| sessions.parse().unwrap());
    let recorded: String = (0..asked.unwrap_or(SESSIONS)).flat_map(Recording::of).map(|line| line + "\n").collect();
    if asked.is_some() {
        std::fs::write(FILE, &recorded).unwrap();
    }
    let is_same = std::fs::read_to_string(FILE).unwrap() == recorded;
    assert!(is_same, "sessions behave otherwise now: run this with STENTOR_RECORD={SESSIONS}, and mend the other SDKs");
}
