//! A fake gateway for recordings. It mostly behaves, and otherwise fails in the ways that a device must handle.

use std::collections::{BTreeMap, VecDeque};

use stentor_proto::{
    frame::{ClientFrame, ServerFrame},
    reason::Reason::{self, *},
    v1::{self, item::Item, request::Call, response},
};

use super::{
    super::model::{encode, refused},
    Draws,
};

pub(super) const CONVERSATIONS: [&str; 3] = ["a", "b", "c"];
const OF_SENDS: [Reason; 8] =
    [Overloaded, OutOfOrder, OutcomeUnknown, SendNoTaken, DedupWindowPassed, DedupWindowPassed, BadKind, Muted];

/// One connection.
pub(super) struct Gateway {
    draws: Draws,
    /// It refuses most requests, so that the retry budget runs out.
    is_overloaded: bool,
    answers: VecDeque<ServerFrame>,
    /// The last seq of each stream.
    streams: BTreeMap<String, u64>,
}

/// Without its text, which would only make the recording long.
fn short(reason: Reason) -> v1::Refusal {
    v1::Refusal { message: String::new(), ..reason.refusal() }
}

impl Gateway {
    pub(super) fn new(seed: u64, is_overloaded: bool) -> Self {
        Self { draws: Draws::new(seed), is_overloaded, answers: VecDeque::new(), streams: BTreeMap::new() }
    }

    fn overload(&mut self) -> Option<v1::Refusal> {
        (self.is_overloaded && self.draws.below(4) > 0)
            .then(|| v1::Refusal { until_ms: self.draws.below(200), ..short(Overloaded) })
    }

    fn refusal(&mut self) -> Option<v1::Refusal> {
        self.overload()
            .or_else(|| [Unavailable, NotAParticipant].get(self.draws.below(12) as usize).copied().map(short))
    }

    pub(super) fn hear(&mut self, frame: ClientFrame) {
        let answer = match frame {
            ClientFrame::Hello(_) => ServerFrame::Welcome(v1::Welcome {
                version: 1,
                app: "a".into(),
                max_body_bytes: 7,
                max_frame_bytes: 999,
                max_in_flight: 1 + self.draws.below(4) as u32,
                ..Default::default()
            }),
            ClientFrame::Resume(resume) => {
                let states: Vec<_> =
                    resume.delivered.into_iter().map(|at| self.begin(at.conversation, at.seq)).collect();
                return self.answers.extend(states);
            }
            ClientFrame::Subscribe(asked) => self.begin(asked.conversation, asked.after_seq),
            ClientFrame::Send(_) if self.draws.below(30) == 0 => return,
            ClientFrame::Send(send) => self.judge(send),
            ClientFrame::Request(request) => self.respond(&request),
            ClientFrame::MoveCursors(v1::MoveCursors { delivered, read }) => {
                v1::CursorsMoved { delivered, read, refused: Vec::new() }.into()
            }
            _ => return,
        };
        self.answers.push_back(answer);
    }

    fn begin(&mut self, conversation: String, after: u64) -> ServerFrame {
        self.streams.insert(conversation.clone(), after);
        let [last_send_no, delivered, read] = [(); 3].map(|()| self.draws.below(6));
        let told = (read < 3).then(|| v1::ReceivedPosition { delivered, read, user: String::new() });
        let state = v1::ConversationState { conversation, head: after, refusal: self.refusal(), ..Default::default() };
        v1::ConversationState { last_send_no, delivered, read, told, ..state }.into()
    }

    fn judge(&mut self, send: v1::Send) -> ServerFrame {
        if let refusal @ Some(_) = self.overload() {
            return v1::SendRefused { refusal, ..refused(&send, Overloaded, 0) }.into();
        }
        if let Some(&reason) = OF_SENDS.get(self.draws.below(20) as usize) {
            let refusal = Some(v1::Refusal { last: self.draws.below(send.send_no + 2), ..short(reason) });
            return v1::SendRefused { refusal, ..refused(&send, reason, 0) }.into();
        }
        let (seq, more) = (1 + self.draws.below(99), u32::from(self.draws.below(8) == 0));
        v1::Sent { conversation: send.conversation, send_no: send.send_no, seq, more, ..Default::default() }.into()
    }

    fn respond(&mut self, request: &v1::Request) -> ServerFrame {
        let result = match (self.refusal(), &request.call) {
            (Some(refusal), _) => response::Result::Refusal(refusal),
            (_, Some(Call::SendState(_))) => {
                response::Result::SendState(v1::SendStateResponse { last: self.draws.below(9), done_no: 0 })
            }
            (_, Some(Call::WatchPresence(_))) => response::Result::Presence(Default::default()),
            _ => response::Result::Show(Default::default()),
        };
        v1::Response { id: request.id, result: Some(result) }.into()
    }

    /// What it says next.
    pub(super) fn next(&mut self) -> ServerFrame {
        let draw = self.draws.below(200);
        let answers = draw >= 60 || matches!(self.answers.front(), Some(ServerFrame::Welcome(_)));
        if answers && let Some(answer) = self.answers.pop_front() {
            return answer;
        }
        let conversation = CONVERSATIONS[self.draws.below(3) as usize].to_owned();
        match draw {
            0 => v1::GoAway { within_ms: 900, ..Default::default() }.into(),
            1 => v1::Fatal { refusal: Some(short([Draining, TokenExpired][self.draws.below(2) as usize])) }.into(),
            2..5 => {
                let view = Some(v1::ConversationView { unread: true, ..Default::default() });
                v1::ViewChanged { conversation, view }.into()
            }
            _ if !self.streams.contains_key(&conversation) => self.begin(conversation, 0),
            _ => self.events(conversation),
        }
    }

    /// The next of a stream; now and then one that the device has, one behind a gap, or one of another conversation.
    fn events(&mut self, conversation: String) -> ServerFrame {
        let last = self.streams.entry(conversation.clone()).or_default();
        *last += 1;
        let item = match self.draws.below(100) {
            0 => Item::Record(encode(&conversation, *last + 1, b"")),
            1 => Item::Record(encode("other", *last, b"")),
            2..30 => {
                *last += 2;
                Item::Hidden(v1::Hidden { from: (*last - 3).max(1), to: *last, reason: 1 })
            }
            30..40 if *last > 1 => {
                *last -= 1;
                Item::Record(encode(&conversation, *last, b""))
            }
            _ => Item::Record(encode(&conversation, *last, b"")),
        };
        v1::Events { conversation, items: vec![v1::Item { item: Some(item) }] }.into()
    }
}
