//! The model of what readers see, written from the manual with plain lists and maps. It uses no engine logic.

use std::collections::{BTreeMap, BTreeSet};

use stentor_engine::effect::Outcome;
use stentor_proto::{
    Bytes,
    internal::{Actor, ClientKey, Command, PollRules, command::Op},
    reason::Reason,
    v1::{ConversationKind, Details, EventKind, Permissions, Relation, Role},
};

/// An event as its readers see it.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Event {
    pub(super) by: String,
    pub(super) kind: EventKind,
    pub(super) relation: Relation,
    /// The earlier event.
    pub(super) about: u64,
    /// Who was added as what, a reaction, a vote, or what was set in the conversation.
    pub(super) told: String,
    /// What was sent.
    pub(super) said: String,
    /// What stands in history now.
    pub(super) text: String,
    pub(super) deleted: bool,
    /// Its number among the messages. A silent one has that of the message before it.
    pub(super) number: u64,
    pub(super) silent: bool,
    pub(super) system: bool,
    pub(super) fields: BTreeMap<String, String>,
    /// In the order in which they were first used.
    pub(super) reactions: Vec<(String, BTreeSet<String>)>,
    pub(super) replies: u32,
    pub(super) votes: BTreeMap<String, Vec<u32>>,
    /// Of a poll.
    pub(super) ended: bool,
    pub(super) readers: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Participant {
    pub(super) role: Role,
    pub(super) since: u64,
    pub(super) received: u64,
    pub(super) read: u64,
}

/// A conversation as it is shown.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Shown {
    pub(super) kind: ConversationKind,
    pub(super) version: u64,
    pub(super) participants: BTreeMap<String, Participant>,
    pub(super) events: Vec<Event>,
    pub(super) pinned: Vec<u64>,
    pub(super) details: Details,
    pub(super) held: bool,
    /// That were set.
    pub(super) permissions: Permissions,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Conversation {
    pub(super) shown: Shown,
    pub(super) history_full: bool,
    pub(super) created_ms: u64,
    /// Everybody who was ever here.
    pub(super) known: BTreeSet<String>,
    /// By user: the event of the last removal.
    pub(super) left: BTreeMap<String, u64>,
    /// The event that made it public.
    pub(super) public_from: Option<u64>,
    /// What was deleted since the legal hold began.
    pub(super) kept: BTreeMap<u64, String>,
    /// By user: when a ban, a mute ends, and when he has sent last in slow mode.
    pub(super) bans: BTreeMap<String, u64>,
    pub(super) mutes: BTreeMap<String, u64>,
    pub(super) last_sent: BTreeMap<String, u64>,
}

/// What a command must be answered.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Answer {
    Event {
        seq: u64,
        ms: u64,
        repeat: bool,
        version: u64,
    },
    /// It is so already, or takes no event.
    Done,
    /// For one of these reasons; with the last number of the device's sends.
    Refused(Vec<Reason>, u64),
}

impl Answer {
    pub(super) fn is(&self, outcome: &Outcome) -> bool {
        match (self, outcome) {
            (Self::Done, Outcome::Done) => true,
            (
                Self::Refused(reasons, number),
                Outcome::Refused { reason, last } | Outcome::Barred { reason, last, .. },
            ) => reasons.contains(reason) && *number == last.0,
            (&Self::Event { seq, ms, repeat, version }, Outcome::Accepted { .. }) => {
                *outcome == Outcome::Accepted { seq: seq.into(), stamp: ms.into(), repeat, version: version.into() }
            }
            _ => false,
        }
    }

    /// The same once more, in a conversation of this version.
    pub(super) fn again(&self, version: u64, number: u64) -> Self {
        match self {
            &Self::Event { seq, ms, .. } => Self::Event { seq, ms, repeat: true, version },
            Self::Refused(reasons, _) => Self::Refused(reasons.clone(), number),
            Self::Done => Self::Done,
        }
    }
}

pub(super) fn refused(reasons: impl Into<Vec<Reason>>) -> Answer {
    Answer::Refused(reasons.into(), 0)
}

/// A device's sends in one conversation, from number 1 on.
#[derive(Debug, Clone, Default)]
pub(super) struct Sends {
    /// What was sent, and the answer.
    pub(super) all: Vec<(String, Answer)>,
    /// Up to here the device has stored the answers.
    pub(super) done: u64,
}

/// (conversation, user, device or client id).
pub(super) type Place = (String, String, String);

#[derive(Debug, Clone, Default)]
pub(super) struct Naive {
    pub(super) now: u64,
    /// The seq floor, from which a new conversation counts its versions.
    pub(super) floor: u64,
    pub(super) conversations: BTreeMap<String, Conversation>,
    pub(super) sends: BTreeMap<Place, Sends>,
    /// What was asked for under a client id, and the first answer.
    keys: BTreeMap<Place, (String, Answer)>,
}

pub(super) fn text(bytes: &[u8]) -> String {
    String::from_utf8(bytes.to_vec()).unwrap()
}

/// What the sender of a poll put into it. How it is written is a matter of the nodes: here as "poll", options, choices, end.
pub(super) fn poll(said: &str) -> Option<PollRules> {
    let mut numbers = said.strip_prefix("poll ")?.split(' ').map(|number| number.parse::<u64>().unwrap());
    let mut next = || numbers.next().unwrap();
    Some(PollRules { options: next() as u32, choices: next() as u32, ends_ms: next(), ..PollRules::default() })
}

impl Conversation {
    pub(super) fn role(&self, actor: &Actor) -> Option<Role> {
        let participant = self.shown.participants.get(&text(&actor.user));
        if actor.admin { Some(Role::Owner) } else { participant.map(|participant| participant.role) }
    }

    pub(super) fn event(&self, seq: u64) -> Option<&Event> {
        self.shown.events.get(seq.checked_sub(1)? as usize)
    }

    pub(super) fn event_mut(&mut self, seq: u64) -> &mut Event {
        &mut self.shown.events[seq as usize - 1]
    }

    pub(super) fn sees(&self, actor: &Actor, seq: u64) -> bool {
        self.event(seq).is_some_and(|event| actor.admin || event.readers.contains(&text(&actor.user)))
    }

    /// A new event for everybody who is here.
    pub(super) fn push(&mut self, event: Event, now: u64) -> Answer {
        let is_said = matches!(event.kind, EventKind::Message | EventKind::Action);
        let before = self.shown.events.iter().map(|event| event.number).max().unwrap_or(0);
        let number = if is_said { before + u64::from(!event.silent) } else { 0 };
        let readers = self.shown.participants.keys().chain(&event.readers).cloned().collect();
        let text = event.said.clone();
        self.shown.events.push(Event { number, readers, text, ..event });
        let seq = self.shown.events.len() as u64;
        Answer::Event { seq, ms: now, repeat: false, version: self.shown.version }
    }

    /// Adds a participant, who sees later events, and on the first join all events if the history is full. In a public
    /// conversation the participant also sees the public events since their last removal.
    pub(super) fn enter(&mut self, user: &str, role: Role) {
        let joined = self.shown.events.len() as u64 + 1;
        let since = if self.known.insert(user.into()) && self.history_full { 1 } else { joined };
        let public = self.public_from.map_or(joined, |from| if self.history_full { 1 } else { from });
        let since = since.min(public.max(self.left.get(user).map_or(0, |left| left + 1)));
        self.shown.events[since as usize - 1..].iter_mut().for_each(|event| {
            event.readers.insert(user.into());
        });
        self.shown.participants.insert(user.into(), Participant { role, since, received: since, read: since });
    }

    /// An event loses its content.
    pub(super) fn erase(&mut self, seq: u64) {
        let event = self.event_mut(seq);
        let said = std::mem::take(&mut event.said);
        event.text.clear();
        event.fields.clear();
        event.deleted = true;
        if self.shown.held {
            self.kept.insert(seq, said);
        }
    }
}

impl Naive {
    /// The last event of a conversation.
    pub(super) fn head(&self, id: &str) -> u64 {
        self.conversations.get(id).map_or(0, |there| there.shown.events.len() as u64)
    }

    /// One answer, or one for each send of a run.
    pub(super) fn apply(&mut self, command: &Command) -> Vec<Answer> {
        let id = text(&command.target);
        // Others' direct conversations do not exist for a user.
        if let Some(there) = self.conversations.get(&id).filter(|there| there.shown.kind == ConversationKind::Direct)
            && super::visibility::actor(command).is_some_and(|actor| there.role(actor).is_none())
            && let Some(there) = self.conversations.remove(&id)
        {
            let answers = self.apply(command);
            self.conversations.insert(id, there);
            return answers;
        }
        let one = match command.op.as_ref().unwrap() {
            Op::SendRun(run) => return (0..run.items.len()).map(|at| self.send(&id, run, at)).collect(),
            Op::Create(op) => self.create(&id, op),
            Op::ChangeParticipant(op) => self.change_participant(&id, op),
            Op::Relate(op) => self.relate(&id, op),
            Op::ChangeDetails(op) => self.change_details(&id, op),
            Op::Hold(op) => self.hold(&id, op),
            Op::SetPermissions(op) => self.set_permissions(&id, op),
            Op::Restrict(op) => self.restrict(&id, op),
            Op::Receive(op) => self.receive(&id, op),
            other => unreachable!("{other:?} is not drawn"),
        };
        vec![one]
    }

    /// Who asks again under his key is told the first answer, whatever has changed since. For anything else the key is taken.
    pub(super) fn keyed(
        &mut self,
        id: &str,
        (actor, key): (&Actor, Option<&ClientKey>),
        what: String,
        act: impl FnOnce(&mut Conversation, u64) -> Answer,
    ) -> Answer {
        let Some(there) = self.conversations.get_mut(id) else { return refused([Reason::UnknownConversation]) };
        let place = key.map(|key| (id.to_owned(), text(&actor.user), text(&key.client_id)));
        match place.as_ref().and_then(|place| self.keys.get(place)) {
            Some((first, answer)) if *first == what => return answer.again(there.shown.version, 0),
            Some(_) => return refused([Reason::ClientIdReused]),
            None => {}
        }
        let answer = act(there, self.now);
        if let (Some(place), Answer::Event { repeat: false, .. } | Answer::Done) = (place, &answer) {
            self.keys.insert(place, (what, answer.clone()));
        }
        answer
    }

    /// The same for a change of participants, details or access, whose repeat reports the version that it first led to.
    pub(super) fn keyed_change(
        &mut self,
        id: &str,
        (actor, key): (&Actor, Option<&ClientKey>),
        what: String,
        act: impl FnOnce(&mut Conversation, u64) -> Answer,
    ) -> Answer {
        match key.and_then(|key| self.keys.get(&(id.to_owned(), text(&actor.user), text(&key.client_id)))) {
            Some((first, answer @ Answer::Event { version, .. })) if *first == what => answer.again(*version, 0),
            _ => self.keyed(id, (actor, key), what, act),
        }
    }
}

pub(super) fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}
