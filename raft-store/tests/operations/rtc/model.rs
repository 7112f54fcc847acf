//! The manual's rules for calls, on top of the model of conversations. It has no timers and no hooks in other operations:
//! after every command, whoever may not send is removed, and [`Model::tick`] ends whatever is over.

use std::collections::{BTreeMap, BTreeSet};

use stentor_proto::{
    internal::{
        Actor, ChangeCall, Command, DeclineCall, LeaveCall, RenewCall, StartCall, change_call::Change, command::Op,
    },
    reason::Reason,
    v1::{
        CallChange, CallDevice, CallMode, CallReason, CallState, CallStep, ConversationKind, Permission, Relation, Role,
    },
};

use super::super::{
    naive::{Answer, Conversation, Event, Naive, bytes, refused, text},
    visibility,
};

const DEFAULT_LEASE_MS: u32 = 90_000;

/// A room in LiveKit: the salt, the call and the room's number.
pub(super) type Room = (u64, u64, u32);

#[derive(Debug, Clone)]
struct Seat {
    device: CallDevice,
    lease_ms: u32,
    until_ms: u64,
}

#[derive(Debug, Clone, Default)]
struct Call {
    /// Without its devices and its ringing.
    state: CallState,
    salt: u64,
    seats: Vec<Seat>,
    rings_until_ms: Option<u64>,
    has_rung: bool,
    /// Participants who have answered or declined.
    responded: BTreeSet<String>,
    /// Users whose tokens open the present room.
    holders: BTreeSet<String>,
}

/// What the model of a conversation lacks for calls.
#[derive(Debug, Default)]
struct Line {
    call: Option<Call>,
    blockers: BTreeSet<String>,
    abandoned: BTreeSet<Room>,
    reached: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Model {
    pub(super) naive: Naive,
    lines: BTreeMap<String, Line>,
}

/// One command in one conversation.
struct Turn<'a> {
    there: &'a mut Conversation,
    line: &'a mut Line,
    actor: &'a Actor,
    now: u64,
}

impl Model {
    pub(super) fn apply(&mut self, command: &Command) -> Answer {
        let (id, nobody) = (text(&command.target), Actor::default());
        let answer = match command.op.as_ref().unwrap() {
            Op::ChangeCall(op) => return self.change(&id, op),
            Op::Blocked(op) => {
                let (blockers, user) = (&mut self.lines.entry(id.clone()).or_default().blockers, text(&op.user));
                let _ = if op.lifted { blockers.remove(&user) } else { blockers.insert(user) };
                Answer::Done
            }
            _ => self.naive.apply(command).remove(0),
        };
        let (there, line) = (self.naive.conversations.get_mut(&id).unwrap(), self.lines.entry(id).or_default());
        Turn { there, line, actor: visibility::actor(command).unwrap_or(&nobody), now: self.naive.now }.enforce();
        answer
    }

    fn change(&mut self, id: &str, op: &ChangeCall) -> Answer {
        let (actor, there) = (op.actor.as_ref().unwrap(), &self.naive.conversations[id]);
        if there.shown.kind == ConversationKind::Direct && there.role(actor).is_none() {
            return refused([Reason::UnknownConversation]);
        }
        let (line, change) = (self.lines.entry(id.into()).or_default(), op.change.as_ref().unwrap());
        // A retry at another gateway has another salt, and perhaps another mode.
        let what = match change {
            Change::Start(it) => format!("{:?} {:?}", actor.device, (it.video, it.relay_only, it.ring_ms, it.lease_ms)),
            _ => format!("{:?} {change:?}", actor.device),
        };
        self.naive.keyed_change(id, (actor, op.client_key.as_ref()), what, |there, now| {
            let mut turn = Turn { there, line, actor, now };
            let result = match change {
                Change::Start(start) => return turn.enter(Ok(start), start.lease_ms),
                Change::Join(join) => return turn.enter(Err(join.call), join.lease_ms),
                Change::Decline(decline) => turn.decline(decline),
                Change::Leave(leave) => turn.leave(leave),
                Change::End(end) => turn.end_for_all(end.call),
                Change::Renew(renew) => turn.renew(renew),
            };
            result.map_or_else(refused, |()| Answer::Done)
        })
    }

    /// Ends the ringing and the leases that are over. Returns the rooms that must have been deleted by now.
    pub(super) fn tick(&mut self) -> BTreeSet<Room> {
        let (now, nobody, mut rooms) = (self.naive.now, Actor::default(), BTreeSet::new());
        for (id, line) in &mut self.lines {
            let mut turn = Turn { there: self.naive.conversations.get_mut(id).unwrap(), line, actor: &nobody, now };
            if turn.line.call.as_ref().is_some_and(|call| call.rings_until_ms.is_some_and(|until| until <= now)) {
                turn.stop_ringing(CallReason::Missed);
            }
            turn.remove(CallReason::Timeout, |seat| seat.until_ms <= now);
            rooms.append(&mut turn.line.abandoned);
        }
        rooms
    }

    /// The running call as a user sees it.
    pub(super) fn view(&self, id: &str, user: &str) -> Option<CallState> {
        let call = self.lines.get(id)?.call.as_ref()?;
        let devices = call.seats.iter().map(|seat| seat.device.clone()).collect();
        Some(CallState { devices, rings_for_ms: call.rings_for_ms(user, self.naive.now), ..call.state.clone() })
    }

    /// The rooms of the running calls.
    pub(super) fn rooms(&self) -> BTreeSet<Room> {
        self.lines.values().filter_map(|line| line.call.as_ref()?.room()).collect()
    }

    /// The steps that have occurred, with their reasons.
    pub(super) fn reached(&self) -> BTreeSet<String> {
        self.lines.values().flat_map(|line| line.reached.clone()).collect()
    }
}

impl Call {
    fn rings_for_ms(&self, user: &str, now: u64) -> u64 {
        self.rings_until_ms.filter(|_| !self.responded.contains(user)).map_or(0, |until| until.saturating_sub(now))
    }

    fn room(&self) -> Option<Room> {
        (self.state.mode() == CallMode::Livekit).then_some((self.salt, self.state.call, self.state.room_no))
    }

    fn is_answered(&self) -> bool {
        self.state.answered_ms > 0
    }
}

impl Seat {
    fn is_of(&self, actor: &Actor, joined_seq: u64) -> bool {
        let is_device = actor.user == self.device.user && actor.device == self.device.device;
        is_device && (joined_seq == 0 || joined_seq == self.device.joined_seq)
    }
}

impl Turn<'_> {
    fn is_direct(&self) -> bool {
        self.there.shown.kind == ConversationKind::Direct
    }

    fn is_running(&self, id: u64) -> bool {
        self.line.call.as_ref().is_some_and(|call| call.state.call == id)
    }

    fn call(&mut self) -> &mut Call {
        self.line.call.as_mut().unwrap()
    }

    /// Why a user may not be in a call. An admin token changes nothing.
    fn against(&self, user: &str) -> Vec<Reason> {
        let user = Actor { user: bytes(user), ..Actor::default() };
        let mut against = self.there.against(&user, Permission::Send, self.now);
        against.extend((!self.line.blockers.is_empty()).then_some(Reason::PermissionDenied));
        against
    }

    fn append(&mut self, step: CallStep, reason: CallReason, subject: &str) -> Answer {
        let (now, call) = (self.now, self.call());
        let (id, video) = (call.state.call, call.state.video);
        let mut change = CallChange { call: id, video, step: step.into(), reason: reason.into(), ..<_>::default() };
        match step {
            CallStep::Started => change.ring_ms = call.rings_until_ms.map_or(0, |until| until - now),
            CallStep::Ended if call.is_answered() => change.duration_ms = (now - call.state.answered_ms).max(1),
            _ => {}
        }
        change.silent = step == CallStep::Ended && !call.has_rung;
        self.line.reached.insert(format!("{step:?} {reason:?}"));
        let (by, told) = (text(&self.actor.user), format!("{subject} {change:?}"));
        self.there.push(Event { by, relation: Relation::Call, told, ..Event::default() }, now)
    }

    fn end(&mut self, reason: CallReason) {
        let (starter, room) = (self.call().state.started_by.clone(), self.call().room());
        self.append(CallStep::Ended, reason, &starter);
        self.line.abandoned.extend(room);
        self.line.call = None;
    }

    fn stop_ringing(&mut self, reason: CallReason) {
        self.call().rings_until_ms = None;
        if !self.call().is_answered() {
            self.end(reason);
        }
    }

    fn have_all_responded(&self) -> bool {
        let ringing = self.line.call.as_ref().filter(|call| call.rings_until_ms.is_some());
        ringing.is_some_and(|call| self.there.shown.participants.keys().all(|user| call.responded.contains(user)))
    }

    /// Returns whether a device was removed.
    fn remove(&mut self, reason: CallReason, leaves: impl Fn(&Seat) -> bool) -> bool {
        let Some(call) = &mut self.line.call else { return false };
        let users: BTreeSet<_> = call.seats.iter().filter(|it| leaves(it)).map(|it| it.device.user.clone()).collect();
        call.seats.retain(|seat| !leaves(seat));
        let (is_empty, is_cancelled) = (call.seats.is_empty(), reason == CallReason::HungUp && !call.is_answered());
        if !users.is_empty() && (is_empty || self.is_direct()) {
            self.end(if is_cancelled { CallReason::Cancelled } else { reason });
        } else {
            users.iter().for_each(|user| _ = self.append(CallStep::Left, reason, user));
        }
        !users.is_empty()
    }

    /// Moves the call if one of these users can open its room.
    fn shut_out(&mut self, is_unwanted: impl Fn(&String) -> bool) {
        let Some(call) = self.line.call.as_mut().filter(|call| call.holders.iter().any(is_unwanted)) else { return };
        let Some(room) = call.room() else { return };
        call.state.room_no += 1;
        call.holders = call.seats.iter().map(|seat| seat.device.user.clone()).collect();
        self.line.abandoned.insert(room);
        self.append(CallStep::Moved, CallReason::Unspecified, "");
    }

    /// Only those who may send stay in the call, and only they can open its room.
    fn enforce(&mut self) {
        let Some(call) = &mut self.line.call else { return };
        call.responded.retain(|user| self.there.shown.participants.contains_key(user));
        let mut unwanted = call.holders.clone();
        unwanted.retain(|user| !self.against(user).is_empty());
        self.remove(CallReason::Removed, |seat| unwanted.contains(&seat.device.user));
        if self.have_all_responded() {
            self.stop_ringing(CallReason::Removed);
        }
        self.shut_out(|user| unwanted.contains(user));
    }

    fn start(&mut self, start: &StartCall) {
        let shown = &self.there.shown;
        let rings = start.ring_ms > 0 && shown.kind != ConversationKind::Channel && shown.participants.len() > 1;
        let has_server = start.group_mode() == CallMode::Livekit && !self.is_direct();
        let state = CallState {
            call: shown.events.len() as u64 + 1,
            mode: if has_server { CallMode::Livekit } else { CallMode::PeerToPeer }.into(),
            video: start.video,
            relay_only: start.relay_only,
            started_by: text(&self.actor.user),
            started_ms: self.now,
            max_devices: if has_server { 100 } else { 4 },
            ..CallState::default()
        };
        let rings_until_ms = rings.then_some(self.now + u64::from(start.ring_ms));
        self.line.call =
            Some(Call { state, salt: start.room_salt, rings_until_ms, has_rung: rings, ..Call::default() });
    }

    /// `how` is a start, or the id of the call to join.
    fn enter(&mut self, how: Result<&StartCall, u64>, lease_ms: u32) -> Answer {
        let (actor, now, user) = (self.actor, self.now, text(&self.actor.user));
        let against = self.against(&user);
        let step = match how {
            _ if !against.is_empty() => return refused(against),
            Err(id) if !self.is_running(id) => return refused([Reason::CallEnded]),
            Ok(start) if self.line.call.is_none() => {
                self.start(start);
                CallStep::Started
            }
            _ => CallStep::Joined,
        };
        let others: Vec<Seat> = self.call().seats.iter().filter(|seat| !seat.is_of(actor, 0)).cloned().collect();
        if self.is_direct() && others.iter().any(|seat| seat.device.user == user) {
            return refused([Reason::CallAnswered]);
        }
        if others.len() as u32 == self.call().state.max_devices {
            return refused([Reason::CallFull]);
        }
        let answer = self.append(step, CallReason::Unspecified, "");
        let joined_seq = self.there.shown.events.len() as u64;
        let device = CallDevice { user: user.clone(), device: text(&actor.device), joined_seq };
        let (lease_ms, call) = (if lease_ms == 0 { DEFAULT_LEASE_MS } else { lease_ms }, self.call());
        call.seats = others;
        call.seats.push(Seat { device, lease_ms, until_ms: now + u64::from(lease_ms) });
        if !call.is_answered() && user != call.state.started_by {
            call.state.answered_ms = now;
        }
        call.responded.insert(user.clone());
        call.holders.insert(user);
        if self.have_all_responded() {
            self.call().rings_until_ms = None;
        }
        answer
    }

    fn decline(&mut self, decline: &DeclineCall) -> Result<(), Vec<Reason>> {
        let (user, now) = (text(&self.actor.user), self.now);
        self.there.shown.participants.get(&user).ok_or([Reason::NotAParticipant])?;
        if !self.is_running(decline.call) || self.call().rings_for_ms(&user, now) == 0 {
            return Ok(());
        }
        self.call().responded.insert(user);
        let reason = if decline.busy { CallReason::Busy } else { CallReason::Declined };
        let is_last = self.have_all_responded();
        if !is_last || self.call().is_answered() {
            self.append(CallStep::Declined, reason, "");
        }
        if is_last {
            self.stop_ringing(reason);
        }
        Ok(())
    }

    fn check_moderator(&self, of: Role) -> Result<(), Vec<Reason>> {
        let against = self.there.against_rule(self.actor, of, self.now);
        if against.is_empty() || self.is_direct() { Ok(()) } else { Err(against) }
    }

    fn leave(&mut self, leave: &LeaveCall) -> Result<(), Vec<Reason>> {
        let (actor, user) = (self.actor, text(&self.actor.user));
        if !leave.user.is_empty() && leave.user != user {
            self.check_moderator(self.there.shown.participants.get(&leave.user).map_or(Role::Reader, |it| it.role))?;
            if self.is_running(leave.call) {
                self.remove(CallReason::Removed, |seat| seat.device.user == leave.user);
                self.shut_out(|holder| *holder == leave.user);
            }
        } else if self.is_running(leave.call) {
            let reason = if leave.revoked { CallReason::Removed } else { CallReason::HungUp };
            let is_named =
                |it: &Seat| it.device.user == leave.user || leave.user.is_empty() && it.is_of(actor, leave.joined_seq);
            let is_absent = !self.call().seats.iter().any(|seat| seat.device.user == user);
            if (self.remove(reason, is_named) || is_absent) && leave.revoked {
                self.shut_out(|holder| *holder == user);
            }
        }
        Ok(())
    }

    fn end_for_all(&mut self, id: u64) -> Result<(), Vec<Reason>> {
        self.check_moderator(Role::Reader)?;
        if self.is_running(id) {
            let (user, is_party) = (text(&self.actor.user), self.is_direct() && !self.actor.admin);
            let reason = match self.call() {
                call if call.is_answered() => CallReason::HungUp,
                call if is_party && call.state.started_by != user => CallReason::Declined,
                _ => CallReason::Cancelled,
            };
            self.end(reason);
        }
        Ok(())
    }

    fn renew(&mut self, renew: &RenewCall) -> Result<(), Vec<Reason>> {
        let (actor, now) = (self.actor, self.now);
        self.there.shown.participants.get(&text(&actor.user)).ok_or([Reason::NotInCall])?;
        if !self.is_running(renew.call) {
            return Err(vec![Reason::CallEnded]);
        }
        let seat = self.call().seats.iter_mut().find(|seat| seat.is_of(actor, renew.joined_seq));
        let seat = seat.ok_or([Reason::NotInCall])?;
        seat.until_ms = now + u64::from(if renew.lease_ms == 0 { seat.lease_ms } else { renew.lease_ms });
        Ok(())
    }
}
