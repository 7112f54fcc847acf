//! The scripted leader's version of `apply` for send numbers, sessions and cursors. It must be at least as strict as
//! the engine.

use stentor_engine::effect::Outcome;
use stentor_proto::{
    Bytes, Message,
    ids::{SendNo, Seq, SessionNo, StampMs, Version},
    internal::{self, change_participant::Change, command::Op, proposed},
    reason::Reason,
    v1::{EventHeader, EventKind},
};

use super::State;

impl State {
    pub(super) fn applied(&mut self, bytes: &Bytes) -> proposed::Result {
        let command = internal::Command::decode(bytes.clone()).unwrap();
        let Some(Op::SendRun(run)) = &command.op else {
            return proposed::Result::Outcome(self.apply(bytes).to_proto());
        };
        stentor_engine::command::check(&command).expect("a gateway proposes only what it has checked");
        self.commands.push(command.clone());
        let target = String::from_utf8(command.target.to_vec()).unwrap();
        let internal::SendRun { actor, send_no, done_no, session_no, items } = run.clone();
        let one_by_one = (send_no..).zip(items).map(|(send_no, item)| {
            let internal::RunItem { kind, content_type, sent_at_ms, body, refused, .. } = item;
            let (actor, plain) = (actor.clone(), internal::Send::default());
            let send = internal::Send { actor, send_no, done_no, session_no, kind, content_type, sent_at_ms, ..plain };
            self.send(&target, &internal::Send { body, refused, ..send })
        });
        // As a broker: one outcome is told alone, whatever it is of.
        match &one_by_one.collect::<Vec<_>>()[..] {
            [outcome] => proposed::Result::Outcome(outcome.to_proto()),
            outcomes => proposed::Result::Outcomes(Outcome::spans(outcomes)),
        }
    }

    fn apply(&mut self, bytes: &Bytes) -> Outcome {
        let command = internal::Command::decode(bytes.clone()).unwrap();
        stentor_engine::command::check(&command).expect("a gateway proposes only what it has checked");
        self.commands.push(command.clone());
        let target = String::from_utf8(command.target.to_vec()).unwrap();
        match command.op.unwrap() {
            Op::OpenSession(open) => self.open(&target, &open),
            Op::MoveCursors(moves) => self.move_cursors(&target, &moves),
            Op::Receive(_) if self.script.refuses_receipts => Outcome::refused(Reason::Overloaded),
            Op::Receive(_) | Op::AppendAudit(_) => Outcome::Done,
            Op::Create(create) => self.create(target, &create),
            Op::ChangeParticipant(change) => {
                let user = String::from_utf8(change.user.to_vec()).unwrap();
                if !self.conversations.contains_key(&target) {
                    return Outcome::refused(Reason::UnknownConversation);
                }
                if change.change() == Change::Remove {
                    return accepted(self.remove(&target, &user));
                }
                accepted(self.add(&target, &user))
            }
            other => panic!("no test needs {other:?}"),
        }
    }

    fn create(&mut self, target: String, create: &internal::Create) -> Outcome {
        if self.conversations.contains_key(&target) {
            return Outcome::refused(Reason::AlreadyExists);
        }
        let found = self.conversations.entry(target.clone()).or_default();
        let actor = &create.actor.as_ref().unwrap().user;
        let text = |user: &Bytes| String::from_utf8(user.to_vec()).unwrap();
        found.participants = create.participants.iter().chain([actor]).map(text).collect();
        let header = EventHeader { kind: EventKind::Created.into(), ..Default::default() };
        accepted(self.append(&target, header, b""))
    }

    pub(super) fn open(&mut self, user: &str, open: &internal::OpenSession) -> Outcome {
        let device = String::from_utf8(open.device.to_vec()).unwrap();
        let fresh = (open.nonce.clone(), 0, Vec::new());
        let session = self.users.entry(user.into()).or_default().sessions.entry(device).or_insert(fresh);
        if session.2.contains(&open.nonce) {
            return Outcome::refused(Reason::SessionSuperseded);
        }
        if session.0 != open.nonce || session.1 == 0 {
            let old = std::mem::replace(&mut session.0, open.nonce.clone());
            if session.1 > 0 {
                session.2.push(old);
            }
            session.1 += 1;
        }
        Outcome::SessionOpened { session_no: SessionNo(session.1), status: None }
    }

    fn send(&mut self, target: &str, send: &internal::Send) -> Outcome {
        let actor = send.actor.as_ref().unwrap();
        let text = |id: &Bytes| String::from_utf8(id.to_vec()).unwrap();
        let (user, device) = (text(&actor.user), text(&actor.device));
        let Some(found) = self.conversations.get_mut(target) else {
            return Outcome::refused(Reason::UnknownConversation);
        };
        let participant = found.participants.contains(&user);
        let sends = found.sends.entry((user.clone(), device.clone())).or_default();
        sends.1 = sends.1.max(send.done_no);
        if send.send_no > sends.0 + 1 {
            return Outcome::Refused { reason: Reason::OutOfOrder, last: SendNo(sends.0) };
        }
        if let Some(first) = sends.2.get(&send.send_no) {
            return match first.clone() {
                Outcome::Accepted { seq, stamp, version, .. } => {
                    Outcome::Accepted { seq, stamp, repeat: true, version }
                }
                refused => refused,
            };
        }
        sends.0 = send.send_no;
        let refused = Reason::from_number(send.refused);
        let refused = refused.or((!participant).then_some(Reason::NotAParticipant));
        let outcome = match refused {
            Some(reason) => Outcome::Refused { reason, last: SendNo(send.send_no) },
            None => {
                let header = EventHeader {
                    kind: EventKind::Message.into(),
                    sender: user.clone().into(),
                    device: device.clone().into(),
                    send_no: send.send_no,
                    ..Default::default()
                };
                accepted(self.append(target, header, &send.body))
            }
        };
        let found = self.conversations.get_mut(target).unwrap();
        found.sends.get_mut(&(user, device)).unwrap().2.insert(send.send_no, outcome.clone());
        outcome
    }

    fn move_cursors(&mut self, user: &str, moves: &internal::MoveCursors) -> Outcome {
        let device = String::from_utf8(moves.device.to_vec()).unwrap();
        let user = self.users.entry(user.into()).or_default();
        match user.sessions.get(&device) {
            None => return Outcome::refused(Reason::UnknownDevice),
            Some(session) if session.1 > moves.session_no => return Outcome::refused(Reason::SessionSuperseded),
            Some(_) => {}
        }
        for moved in &moves.delivered {
            let conversation = String::from_utf8(moved.conversation.to_vec()).unwrap();
            let cursor = user.delivered.entry((device.clone(), conversation)).or_default();
            *cursor = (*cursor).max(moved.seq);
        }
        Outcome::Done
    }
}

fn accepted(seq: u64) -> Outcome {
    Outcome::Accepted { seq: Seq(seq), stamp: StampMs(7), repeat: false, version: Version(1) }
}
