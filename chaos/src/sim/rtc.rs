//! The workload for voice and video calls. During the faults, devices start, join, decline, renew and leave calls in a direct
//! conversation and in a group, or fall silent. Nobody hangs up in the end, so leases must end the last calls.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use futures_util::future::{join_all, try_join_all};
use parking_lot::Mutex;
use stentor_client::{
    Client, ClientError, ConversationId, Create, MemoryCursors,
    rpc::{
        CallResponse, CallState, DeclineCallRequest, EndCallRequest, GetCallRequest, JoinCallRequest, JoinCallResponse,
        LeaveCallRequest, RenewCallRequest, StartCallRequest, calls,
    },
};
use stentor_proto::{
    Message,
    reason::Reason,
    record,
    v1::{CallChange, Relation},
};
use tokio::time::{Instant, sleep, timeout};

use super::{
    Cluster,
    background::{self, call, user},
};
use crate::{
    oracle::{CallEvent, CallLog, CallSnapshot, Device, Outcome},
    workload::{Connect, Dice},
};

/// Five users, since four fill a call. The last device races with the second one to answer in the direct conversation.
const DEVICES: [(&str, &str); 6] =
    [("fay", "phone"), ("gus", "phone"), ("hal", "phone"), ("ida", "phone"), ("jon", "phone"), ("gus", "desk")];
/// The shortest times that the product allows.
const RING_MS: u32 = 2_000;
const LEASE_MS: u32 = 3_000;
/// No device begins a request later than this.
const LASTS: Duration = Duration::from_secs(18);
const PAUSE_MS: u64 = 2_000;
const READ_TIMEOUT: Duration = Duration::from_secs(60);

/// A conversation, and what its devices have recorded.
struct Room {
    id: ConversationId,
    log: Mutex<CallLog>,
}

/// Sessions and conversations of one run.
pub(super) struct Calls {
    clients: Vec<Client>,
    direct: Room,
    group: Room,
    /// The steps and refusals that have occurred.
    reached: Mutex<BTreeSet<String>>,
}

/// One device in one conversation.
struct Phone<'a> {
    client: &'a Client,
    device: Device,
    room: &'a Room,
    reached: &'a Mutex<BTreeSet<String>>,
    dice: Dice,
    /// The call and the seq of the last response.
    known: (u64, u64),
    /// 0: the device believes that it is not in the call.
    joined_seq: u64,
}

fn device(n: usize) -> Device {
    Device::new(DEVICES[n].0, DEVICES[n].1)
}

impl Calls {
    /// Connects the devices and creates their conversations, before any fault.
    pub(super) async fn begin(cluster: &Cluster, seed: u64, clocks_jump: bool) -> Result<Self, ClientError> {
        let connect = async |n: usize| cluster.connect(&device(n), Arc::new(MemoryCursors::new()), n).await;
        let clients = try_join_all((0..DEVICES.len()).map(connect)).await?;
        let id = ConversationId::new(format!("calls-{seed:x}")).map_err(|e| ClientError::Config(e.to_string()))?;
        let others = DEVICES[1..5].iter().map(|(name, _)| user(name));
        let group = clients[0].create_conversation(Create::group(others).id(id)).await?.conversation;
        let direct = clients[0].create_conversation(Create::direct(user(DEVICES[1].0))).await?.conversation;
        let lease_ms = (!clocks_jump).then_some(LEASE_MS.into());
        let room = |id| Room { id, log: Mutex::new(CallLog { lease_ms, ..CallLog::default() }) };
        Ok(Self { clients, direct: room(direct), group: room(group), reached: Mutex::default() })
    }

    pub(super) async fn run(&self, seed: u64) {
        let mut dice = Dice::new(seed).fork("calls");
        let places = [0, 1, 5].map(|n| (n, &self.direct)).into_iter().chain((0..5).map(|n| (n, &self.group)));
        let phones = places.map(|(n, room)| {
            let (client, dice, reached) = (&self.clients[n], dice.fork("phone"), &self.reached);
            Box::pin(Phone { client, device: device(n), room, reached, dice, known: (0, 0), joined_seq: 0 }.run())
        });
        let phones: Vec<_> = phones.collect();
        tokio::join!(join_all(phones), self.remove(dice.fork("remove")));
    }

    /// The owner removes a user from the group, who may be in its call.
    async fn remove(&self, mut dice: Dice) {
        let removed = user(DEVICES[4].0);
        let removal = Box::pin(self.clients[0].remove(&self.group.id, &removed));
        if let Outcome::Acknowledged(changed) = call(&mut dice, 20_000, removal).await {
            self.group.log.lock().removals.push((removed.to_string(), changed.seq.0));
        }
    }

    /// After healing: waits until every rule holds. Returns those that are still broken after `within`.
    pub(super) async fn settle(&self, within: Duration) -> Vec<String> {
        let (began, mut delay) = (Instant::now(), Duration::from_millis(500));
        loop {
            let mut broken = Vec::new();
            for room in [&self.direct, &self.group] {
                match timeout(READ_TIMEOUT, Box::pin(self.events(room))).await {
                    Ok(Ok(events)) => broken.extend(room.log.lock().broken(&events)),
                    Ok(Err(error)) => broken.push(format!("L: the calls of {} cannot be read: {error}", room.id)),
                    Err(_) => broken.push(format!("L: reading the calls of {} times out", room.id)),
                }
            }
            if broken.is_empty() || began.elapsed() >= within {
                return broken;
            }
            sleep(delay).await;
            delay = (2 * delay).min(READ_TIMEOUT);
        }
    }

    /// The steps and refusals that have occurred.
    pub(super) fn reached(&self) -> BTreeSet<String> {
        self.reached.lock().clone()
    }

    /// The call events. These conversations fit into one page.
    async fn events(&self, room: &Room) -> Result<Vec<CallEvent>, ClientError> {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let mut events = Vec::new();
        for record::Event { header, body } in background::events(&self.clients[0], &room.id, 0).await? {
            if header.relation() == Relation::Call {
                let change = CallChange::decode(body).map_err(|e| ClientError::Damaged(e.to_string()))?;
                self.reached.lock().insert(format!("{:?} {:?}", change.step(), change.reason()));
                let (sender, device, subject) = (text(&header.sender), text(&header.device), text(&header.subject));
                events.push(CallEvent { seq: header.seq, time_ms: header.shown_ms(), sender, device, subject, change });
            }
        }
        Ok(events)
    }
}

impl Phone<'_> {
    async fn run(mut self) {
        let began = Instant::now();
        while began.elapsed() < LASTS {
            match (self.joined_seq > 0, self.dice.below(12)) {
                (false, 0..4) => self.enter(0).await,
                (false, 4..7) if self.known.0 > 0 => self.enter(self.known.0).await,
                (false, 7..9) if self.known.0 > 0 => self.decline().await,
                (false, _) => self.get().await,
                (true, 0..2) => self.leave().await,
                (true, 2) => self.end().await,
                (true, 3) => {
                    // The device crashes.
                    self.joined_seq = 0;
                    sleep(Duration::from_millis(2 * u64::from(LEASE_MS))).await;
                }
                (true, _) => self.renew().await,
            }
        }
    }

    fn note(&mut self, seq: u64, state: Option<&CallState>) {
        let call = state.map_or(0, |state| state.call);
        let users = state.iter().flat_map(|state| &state.devices).map(|it| (it.user.clone(), it.joined_seq)).collect();
        self.room.log.lock().responses.push((seq, CallSnapshot { call, users }));
        self.known = (call, seq);
    }

    fn changed(&mut self, outcome: Outcome<CallResponse>) {
        if let Outcome::Acknowledged(response) = outcome {
            self.note(response.seq, response.call.as_ref());
        }
    }

    /// Records a response with credentials, and returns its `joined_seq`.
    fn admitted(&mut self, outcome: Outcome<JoinCallResponse>) -> Outcome<u64> {
        self.joined_seq = 0;
        match outcome {
            Outcome::Acknowledged(response) => {
                self.note(response.seq, response.call.as_ref());
                self.joined_seq = response.joined_seq;
                Outcome::Acknowledged(response.joined_seq)
            }
            Outcome::Refused(reason) => {
                self.reached.lock().insert(reason.to_string());
                // The device may have joined, and left again before the response was made.
                let is_over = [Reason::CallEnded, Reason::NotInCall].iter().any(|it| *it.code() == *reason);
                if is_over { Outcome::Unknown } else { Outcome::Refused(reason) }
            }
            Outcome::Unknown => Outcome::Unknown,
        }
    }

    /// Joins a call, or starts one if `id` is 0.
    async fn enter(&mut self, id: u64) {
        let conversation = self.room.id.to_string();
        let outcome = if id == 0 {
            let mut request = StartCallRequest::default();
            (request.conversation, request.ring_ms, request.lease_ms) = (conversation, RING_MS, LEASE_MS);
            call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::Start>(request))).await
        } else {
            let mut request = JoinCallRequest::default();
            (request.conversation, request.call, request.lease_ms) = (conversation, id, LEASE_MS);
            call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::Join>(request))).await
        };
        let outcome = self.admitted(outcome);
        self.room.log.lock().entries.push((self.device.clone(), outcome));
    }

    async fn renew(&mut self) {
        let ((id, after), joined_seq, mut request) = (self.known, self.joined_seq, RenewCallRequest::default());
        (request.conversation, request.call, request.joined_seq) = (self.room.id.to_string(), id, joined_seq);
        let outcome = call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::Renew>(request))).await;
        if matches!(self.admitted(outcome), Outcome::Acknowledged(_)) {
            self.room.log.lock().renewals.push((joined_seq, after));
        }
    }

    async fn get(&mut self) {
        let mut request = GetCallRequest::default();
        request.conversation = self.room.id.to_string();
        let outcome = call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::Get>(request))).await;
        self.changed(outcome);
    }

    async fn decline(&mut self) {
        let mut request = DeclineCallRequest::default();
        (request.conversation, request.call) = (self.room.id.to_string(), self.known.0);
        request.busy = self.dice.chance(1, 3);
        let outcome = call(&mut self.dice, PAUSE_MS / 4, Box::pin(self.client.call::<calls::Decline>(request))).await;
        self.changed(outcome);
    }

    async fn leave(&mut self) {
        let mut request = LeaveCallRequest::default();
        (request.conversation, request.call) = (self.room.id.to_string(), self.known.0);
        request.joined_seq = std::mem::take(&mut self.joined_seq);
        let outcome = call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::Leave>(request))).await;
        self.changed(outcome);
    }

    /// In the group, only the owner may.
    async fn end(&mut self) {
        let mut request = EndCallRequest::default();
        (request.conversation, request.call) = (self.room.id.to_string(), self.known.0);
        let outcome = call(&mut self.dice, PAUSE_MS, Box::pin(self.client.call::<calls::End>(request))).await;
        if matches!(outcome, Outcome::Acknowledged(_)) {
            self.joined_seq = 0;
        }
        self.changed(outcome);
    }
}
