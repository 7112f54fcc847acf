//! The manual's rules for each operation: who may call it, why it is refused, and what it changes. If several reasons
//! for a refusal apply, any of them is accepted.

use stentor_proto::{
    internal::{
        Actor, ChangeDetails, ChangeParticipant, Create, Hold, Receive, Relate, RunItem, SendRun,
        change_participant::Change,
    },
    reason::Reason,
    v1::{ConversationKind, Details, EventKind, Permission, Relation, Role},
};

use super::naive::{Answer, Conversation, Event, Naive, Shown, poll, refused, text};

/// Of one event; of one conversation.
const REACTIONS: usize = 50;
const PINS: usize = 100;
/// Of one message, with their content.
const EDITS: usize = 100;

fn default_role(kind: ConversationKind) -> Role {
    if kind == ConversationKind::Channel { Role::Reader } else { Role::Writer }
}

impl Naive {
    pub(super) fn create(&mut self, id: &str, op: &Create) -> Answer {
        let (actor, kind) = (op.actor.as_ref().unwrap(), op.kind());
        let is_direct = kind == ConversationKind::Direct;
        let shown = &mut self.conversations.entry(id.into()).or_default().shown;
        shown.version = shown.version.max(self.floor);
        let what = format!("create {kind:?} {} {:?} {:?}", op.history_full, op.participants, op.setup);
        let setup = op.setup.as_deref().cloned().unwrap_or_default();
        self.keyed(id, (actor, op.client_key.as_ref()), what, |there, now| {
            if !there.shown.events.is_empty() {
                let (ms, version) = (there.created_ms, there.shown.version);
                let first = Answer::Event { seq: 1, ms, repeat: true, version };
                return if is_direct { first } else { refused([Reason::AlreadyExists]) };
            }
            let by = text(&actor.user);
            there.shown.kind = kind;
            (there.history_full, there.created_ms) = (op.history_full || is_direct, now);
            let own_role = if is_direct { Role::Writer } else { Role::Owner };
            let own_role = if setup.without_actor { Role::Unspecified } else { own_role };
            let role_of =
                |user: &str| setup.roles.get(user).map_or(default_role(kind), |&it| Role::try_from(it).unwrap());
            let others = op.participants.iter().map(|user| (text(user), role_of(&text(user))));
            for (user, role) in [(by.clone(), own_role)].into_iter().chain(others) {
                if there.known.contains(&user) {
                    continue;
                }
                let is_first = there.shown.events.is_empty();
                let kind = if is_first { EventKind::Created } else { EventKind::ParticipantAdded };
                there.shown.version += 1;
                if role != Role::Unspecified {
                    there.enter(&user, role);
                }
                let told = format!("{} as {role:?}", if is_first { "" } else { &user });
                there.push(Event { by: by.clone(), kind, told, ..Event::default() }, now);
            }
            if let Some(details) = &setup.details {
                there.describe(details, by.clone(), now);
            }
            if let Some(permissions) = setup.permissions {
                there.permit(permissions, by, now);
            }
            Answer::Event { seq: 1, ms: now, repeat: false, version: there.shown.version }
        })
    }

    pub(super) fn change_participant(&mut self, id: &str, op: &ChangeParticipant) -> Answer {
        let actor = op.actor.as_ref().unwrap();
        let what = format!("{:?} {:?} {:?} {:?}", op.change(), op.role(), op.user, op.expect_version);
        self.keyed_change(id, (actor, op.client_key.as_ref()), what, |there, now| {
            let (user, shown) = (text(&op.user), &there.shown);
            let has = shown.participants.get(&user).map(|participant| participant.role);
            let role = match (op.change(), op.role()) {
                (Change::Remove, _) => has.unwrap_or_default(),
                (_, Role::Unspecified) => default_role(shown.kind),
                (_, role) => role,
            };
            let mut against = match op.change() {
                Change::Add => there.against(actor, Permission::Invite, now),
                Change::Remove if actor.user == op.user => vec![],
                // Even a muted owner can name another one.
                Change::Role if role == Role::Owner && has != Some(role) && there.role(actor) == Some(role) => vec![],
                _ => there.against_rule(actor, role.max(has.unwrap_or_default()), now),
            };
            let owners = shown.participants.values().filter(|participant| participant.role == Role::Owner).count();
            let is_last = has == Some(Role::Owner) && owners == 1;
            let keeps_owner = match op.change() {
                Change::Remove => !is_last || shown.participants.len() == 1,
                _ => !is_last || role == Role::Owner,
            };
            let wrong_version = op.expect_version.is_some_and(|version| version != shown.version);
            let for_ban = if there.role(actor) < Some(Role::Admin) { Reason::PermissionDenied } else { Reason::Banned };
            for (speaks_against, reason) in [
                (shown.kind == ConversationKind::Direct, Reason::DirectIsFixed),
                (wrong_version, Reason::WrongVersion),
                (there.role(actor).is_none(), Reason::NotAParticipant),
                (op.change() == Change::Add && there.role(actor) < Some(role), Reason::PermissionDenied),
                (op.change() == Change::Add && there.is_banned(&user, now), for_ban),
                (op.change() == Change::Add && has.is_some(), Reason::AlreadyParticipant),
                (op.change() != Change::Add && has.is_none(), Reason::NotAParticipant),
                (op.change() != Change::Add && !keeps_owner, Reason::LastOwner),
            ] {
                against.extend(speaks_against.then_some(reason));
            }
            if !against.is_empty() {
                return refused(against);
            }
            there.change(user, op.change(), role, (text(&actor.user), now))
        })
    }

    /// The send at this place of a run.
    pub(super) fn send(&mut self, id: &str, run: &SendRun, at: usize) -> Answer {
        let (actor, item) = (run.actor.as_ref().unwrap(), &run.items[at]);
        if run.send_no == 0 {
            return self.say(id, actor, item);
        }
        let place = (id.to_owned(), text(&actor.user), text(&actor.device));
        let (number, what) = (run.send_no + at as u64, format!("{item:?}"));
        let sends = self.sends.entry(place.clone()).or_default();
        let last = sends.all.len() as u64;
        if number > last + 1 {
            return Answer::Refused(vec![Reason::OutOfOrder], last);
        }
        if number <= sends.done {
            return Answer::Refused(vec![Reason::DedupWindowPassed], last);
        }
        if let Some((first, answer)) = sends.all.get(number as usize - 1).cloned() {
            let version = self.conversations.get(id).map_or(0, |there| there.shown.version);
            let is_same = first == what;
            return if is_same {
                answer.again(version, last)
            } else {
                Answer::Refused(vec![Reason::SendNoTaken], last)
            };
        }
        let answer = match self.say(id, actor, item) {
            Answer::Refused(reasons, _) => Answer::Refused(reasons, number),
            answer => answer,
        };
        let sends = self.sends.entry(place).or_default();
        sends.all.push((what, answer.clone()));
        sends.done = sends.done.max(run.done_no);
        answer
    }

    fn say(&mut self, id: &str, actor: &Actor, item: &RunItem) -> Answer {
        if let Some(reason) = Reason::from_number(item.refused) {
            return refused([reason]);
        }
        let what = format!("say {:?}", RunItem { client_key: None, ..item.clone() });
        self.keyed(id, (actor, item.client_key.as_ref()), what, |there, now| {
            let mut against = there.against(actor, Permission::Send, now);
            against.extend(there.waits(actor, now).then_some(Reason::SlowMode));
            let wrong_version = item.expect_version.is_some_and(|version| version != there.shown.version);
            against.extend(wrong_version.then_some(Reason::WrongVersion));
            against.extend((item.system && !actor.admin).then_some(Reason::AdminOnly));
            let answers = item.reply_to;
            let is_reply =
                |event: &Event| event.relation == Relation::Reply && event.about == answers && !event.deleted;
            let sees_reply = (1..).zip(&there.shown.events).any(|(seq, it)| is_reply(it) && there.sees(actor, seq));
            against.extend((answers > 0 && !there.sees(actor, answers) && !sees_reply).then_some(Reason::UnknownEvent));
            if !against.is_empty() {
                return refused(against);
            }
            let kind = if item.kind() == EventKind::Action { EventKind::Action } else { EventKind::Message };
            let relation = if answers > 0 { Relation::Reply } else { Relation::Unspecified };
            if answers > 0 {
                there.event_mut(answers).replies += 1;
            }
            there.has_sent(actor, now);
            let (by, said) = (text(&actor.user), text(&item.body));
            let (silent, system, fields) = (item.silent, item.system, item.fields.clone());
            there.push(
                Event { by, kind, relation, about: answers, said, silent, system, fields, ..Event::default() },
                now,
            )
        })
    }

    pub(super) fn relate(&mut self, id: &str, op: &Relate) -> Answer {
        let actor = op.actor.as_ref().unwrap();
        let words = [&op.reaction, &op.body].map(|words| text(words));
        let what = format!("{:?} {} {words:?} {:?} {:?}", op.relation(), op.seq, op.choices, op.fields);
        self.keyed(id, (actor, op.client_key.as_ref()), what, |there, now| {
            let against = there.against_relation(op, now);
            if !against.is_empty() {
                return refused(against);
            }
            if there.is_so(op) {
                return Answer::Done;
            }
            let different = there.event_mut(op.seq).reactions.len();
            let is_new = there.event_mut(op.seq).reactions.iter().all(|(known, _)| *known != text(&op.reaction));
            if op.relation() == Relation::ReactionAdded && is_new && different == REACTIONS {
                return refused([Reason::TooManyReactions]);
            }
            if op.relation() == Relation::Pinned && there.shown.pinned.len() == PINS {
                return refused([Reason::TooManyPins]);
            }
            let (by, relation, about) = (text(&actor.user), op.relation(), op.seq);
            let told = format!("{}{:?}", text(&op.reaction), op.choices);
            let (said, fields) = (text(&op.body), op.fields.clone());
            let answer = there.push(Event { by, relation, about, told, said, fields, ..Event::default() }, now);
            there.take_effect(op);
            answer
        })
    }

    pub(super) fn change_details(&mut self, id: &str, op: &ChangeDetails) -> Answer {
        let (actor, change) = (op.actor.as_ref().unwrap(), op.details.as_ref().unwrap());
        let what = format!("{change:?} {:?}", op.expect_version);
        self.keyed_change(id, (actor, op.client_key.as_ref()), what, |there, now| {
            let mut against = there.against(actor, Permission::ChangeDetails, now);
            let wrong_version = op.expect_version.is_some_and(|version| version != there.shown.version);
            against.extend(wrong_version.then_some(Reason::WrongVersion));
            if !against.is_empty() {
                return refused(against);
            }
            there.describe(change, text(&actor.user), now)
        })
    }

    pub(super) fn hold(&mut self, id: &str, op: &Hold) -> Answer {
        if !op.actor.as_ref().unwrap().admin {
            return refused([Reason::AdminOnly]);
        }
        let Some(there) = self.conversations.get_mut(id) else { return refused([Reason::UnknownConversation]) };
        there.shown.held = !op.release;
        if op.release {
            there.kept.clear();
        }
        Answer::Done
    }

    pub(super) fn receive(&mut self, id: &str, op: &Receive) -> Answer {
        let Some(there) = self.conversations.get_mut(id) else { return refused([Reason::UnknownConversation]) };
        let head = there.shown.events.len() as u64;
        for told in &op.positions {
            let Some(participant) = there.shown.participants.get_mut(&text(&told.user)) else { continue };
            participant.read = participant.read.max(told.read.min(head));
            participant.received = participant.received.max(told.delivered.min(head)).max(participant.read);
        }
        Answer::Done
    }
}

/// What is named takes the place of what was; an empty text leaves nothing.
fn set(now: &mut Details, change: &Details) {
    let texts = [
        (&mut now.title, &change.title),
        (&mut now.description, &change.description),
        (&mut now.picture, &change.picture),
    ];
    for (now, change) in texts {
        match change.as_deref() {
            None => {}
            Some("") => *now = None,
            Some(text) => *now = Some(text.to_owned()),
        }
    }
    now.fields.extend(change.fields.clone());
    now.fields.retain(|_, value| !value.is_empty());
}

impl Conversation {
    fn describe(&mut self, change: &Details, by: String, now: u64) -> Answer {
        set(&mut self.shown.details, change);
        self.shown.version += 1;
        self.push(Event { by, relation: Relation::Details, told: format!("{change:?}"), ..Event::default() }, now)
    }

    pub(super) fn change(&mut self, user: String, change: Change, role: Role, (by, now): (String, u64)) -> Answer {
        let kind = match change {
            Change::Add => EventKind::ParticipantAdded,
            Change::Remove => EventKind::ParticipantRemoved,
            _ => EventKind::RoleChanged,
        };
        match change {
            Change::Add => self.enter(&user, role),
            Change::Remove => {
                self.shown.participants.remove(&user);
                self.left.insert(user.clone(), self.shown.events.len() as u64 + 1);
            }
            _ => self.shown.participants.get_mut(&user).unwrap().role = role,
        }
        self.shown.version += 1;
        // His removal is the last event that he sees.
        let event = Event { by, kind, told: format!("{user} as {role:?}"), readers: [user].into(), ..Event::default() };
        self.push(event, now)
    }

    fn against_relation(&self, op: &Relate, now: u64) -> Vec<Reason> {
        use Relation::{Deleted, Edit, Pinned, PollEnded, ReactionAdded, Unpinned, Voted};
        let (actor, relation) = (op.actor.as_ref().unwrap(), op.relation());
        let moderates = self.role(actor) >= Some(Role::Admin) || self.shown.kind == ConversationKind::Direct;
        let unpins = relation == Unpinned && moderates && self.shown.pinned.contains(&op.seq);
        let event = self.event(op.seq).filter(|_| self.sees(actor, op.seq) || unpins);
        let is_own = event.is_some_and(|event| event.by == text(&actor.user));
        // Who is muted may still take back what is his own, and vote.
        let mut against = match relation {
            Edit => self.against(actor, Permission::Send, now),
            ReactionAdded => self.against(actor, Permission::React, now),
            Pinned | Unpinned => self.against(actor, Permission::Pin, now),
            Deleted if !is_own => self.against(actor, Permission::DeleteMessages, now),
            PollEnded if !is_own => self.against_rule(actor, Role::Reader, now),
            PollEnded => self.muted(actor, now),
            _ => vec![],
        };
        if self.role(actor).is_none() {
            against.push(Reason::NotAParticipant);
        }
        let Some(event) = event else {
            against.push(Reason::UnknownEvent);
            return against;
        };
        let is_about_poll = matches!(relation, Voted | PollEnded);
        let rules = poll(&event.text);
        let is_over = rules.is_some_and(|rules| rules.ends_ms > 0 && now >= rules.ends_ms);
        let fits = rules.is_none_or(|rules| {
            let is_there = op.choices.iter().all(|choice| *choice < rules.options);
            is_there && op.choices.len() <= rules.choices as usize
        });
        for (speaks_against, reason) in [
            (relation == Edit && !is_own, Reason::PermissionDenied),
            (relation == Edit && !event.votes.is_empty(), Reason::PollHasVotes),
            (event.deleted && relation != Deleted, Reason::UnknownEvent),
            (is_about_poll && rules.is_none() && !event.deleted, Reason::BadKind),
            (relation == Voted && (event.ended || is_over), Reason::PollEnded),
            (relation == Voted && !fits, Reason::BadVote),
        ] {
            against.extend(speaks_against.then_some(reason));
        }
        against
    }

    fn is_so(&self, op: &Relate) -> bool {
        let (user, event) = (text(&op.actor.as_ref().unwrap().user), self.event(op.seq).unwrap());
        let reacted =
            event.reactions.iter().any(|(known, users)| *known == text(&op.reaction) && users.contains(&user));
        match op.relation() {
            Relation::ReactionAdded => reacted,
            Relation::ReactionRemoved => !reacted,
            Relation::Deleted => event.deleted,
            Relation::Pinned => self.shown.pinned.contains(&op.seq),
            Relation::Unpinned => !self.shown.pinned.contains(&op.seq),
            Relation::Voted => event.votes.get(&user).map_or(&[][..], |choices| choices) == op.choices,
            Relation::PollEnded => event.ended,
            // The same words are an edit too.
            _ => false,
        }
    }

    fn take_effect(&mut self, op: &Relate) {
        let (user, seq) = (text(&op.actor.as_ref().unwrap().user), op.seq);
        let (reaction, event) = (text(&op.reaction), self.event_mut(seq));
        match op.relation() {
            Relation::ReactionAdded => match event.reactions.iter_mut().find(|(known, _)| *known == reaction) {
                Some((_, users)) => drop(users.insert(user)),
                None => event.reactions.push((reaction, [user].into())),
            },
            Relation::ReactionRemoved => {
                event.reactions.iter_mut().filter(|(known, _)| *known == reaction).for_each(|(_, users)| {
                    users.remove(&user);
                });
                event.reactions.retain(|(_, users)| !users.is_empty());
            }
            Relation::Edit => {
                event.text = text(&op.body);
                let edits = self.edits(seq);
                edits.iter().rev().skip(EDITS).for_each(|&edit| self.erase(edit));
            }
            Relation::Deleted => self.delete(seq),
            Relation::Pinned => self.shown.pinned.push(seq),
            Relation::Unpinned => self.shown.pinned.retain(|&pinned| pinned != seq),
            Relation::Voted if op.choices.is_empty() => drop(event.votes.remove(&user)),
            Relation::Voted => drop(event.votes.insert(user, op.choices.clone())),
            Relation::PollEnded => event.ended = true,
            other => unreachable!("{other:?} is not drawn"),
        }
    }

    /// Those of a message that have their content.
    fn edits(&self, seq: u64) -> Vec<u64> {
        let is_one = |event: &Event| event.relation == Relation::Edit && event.about == seq && !event.deleted;
        let Shown { events, .. } = &self.shown;
        (1..).zip(events).filter(|(_, event)| is_one(event)).map(|(at, _)| at).collect()
    }

    /// Nothing is said of it any more, but how many replies it has. It counts as a reply no longer.
    fn delete(&mut self, seq: u64) {
        self.edits(seq).into_iter().for_each(|edit| self.erase(edit));
        self.erase(seq);
        self.shown.pinned.retain(|&pinned| pinned != seq);
        let event = self.event_mut(seq);
        event.reactions.clear();
        event.votes.clear();
        event.ended = false;
        if event.relation == Relation::Reply {
            let answered = event.about;
            self.event_mut(answered).replies -= 1;
        }
    }
}
