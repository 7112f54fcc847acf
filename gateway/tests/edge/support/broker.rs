//! The state shared by the scripted brokers, of which one leads at a time. It follows the internal protocol and the
//! send number rules of `apply`, and fails as a test instructs.

mod apply;
mod reads;
mod split;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use stentor_engine::effect::Outcome;
use stentor_proto::{
    Bytes, Message,
    ids::{BrokerId, key_crc},
    internal::{
        self, BrokerFrame, GatewayFrame, NotLeader, PlacementView, SigningKey, broker_frame::Frame as Out, command::Op,
        gateway_frame::Frame as In, interest_state, proposed, read_done,
    },
    reason::Reason,
    record as event_record,
    v1::{self, EventHeader, EventKind},
};
use stentor_transport::view::{AppInfo, Encoder, Settings, Snapshot};
use tokio::sync::mpsc;

/// How the leader misbehaves.
#[derive(Debug, Default)]
pub(crate) struct Script {
    /// Applies proposals and says nothing.
    pub(crate) swallow_answers: bool,
    /// Live events get lost, and no beat tells of their heads.
    pub(crate) lose_live: bool,
    /// The last seq that a rescue may have lost.
    pub(crate) last_lost: u64,
    /// Sends no beats.
    pub(crate) mute: bool,
    /// Answers reads so late that the test says when: they wait while this is set.
    pub(crate) hold_reads: bool,
    /// Questions for heads have no answer while this is set.
    pub(crate) hold_heads: bool,
    /// Deferred proposals are validated, and never applied.
    pub(crate) only_validates: bool,
    /// Proposals are left lying.
    pub(crate) stuck: bool,
    /// The same, only for this conversation.
    pub(crate) stuck_in: Option<String>,
    /// Refuses every proposal for this reason, before anything happens.
    pub(crate) refuse_proposals: Option<Reason>,
    /// Ends each line that begins, as a broker of another cluster does.
    pub(crate) refuse_lines: bool,
    /// Refuses interest in this conversation, retryably.
    pub(crate) refuse_interest_in: Option<String>,
    /// Conversations are too busy to hear of receipts.
    pub(crate) refuses_receipts: bool,
    /// Refuses what is asked of this conversation or of this user's list.
    pub(crate) refuse_lookups_of: Option<(&'static str, Reason)>,
}

#[derive(Default)]
struct Conversation {
    records: Vec<Bytes>,
    participants: BTreeSet<String>,
    /// Those of them who may not write.
    readers: BTreeSet<String>,
    /// Who was removed, and by which event.
    removed: BTreeMap<String, u64>,
    /// By (user, device).
    sends: BTreeMap<(String, String), Sends>,
}

/// Last, done, results by number.
type Sends = (u64, u64, BTreeMap<u64, Outcome>);

#[derive(Default)]
struct User {
    /// By device: nonce, number, superseded nonces.
    sessions: BTreeMap<String, (Bytes, u64, Vec<Bytes>)>,
    /// With the membership event's seq, whether it was a removal, and the seq in the user's own stream.
    conversations: BTreeMap<String, (u64, bool, u64)>,
    /// Of the user's own stream.
    head: u64,
    delivered: BTreeMap<(String, String), u64>,
}

pub(super) struct Attached {
    pub(super) id: u64,
    pub(super) broker: BrokerId,
    pub(super) out: mpsc::UnboundedSender<BrokerFrame>,
    /// Conversations, and users as `user:<name>`.
    pub(super) interest: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct State {
    pub(super) leader: BrokerId,
    /// What brokers that do not lead say; the leader's number, unless a test lies.
    hint: Option<u32>,
    pub(super) term: u64,
    conversations: BTreeMap<String, Conversation>,
    users: BTreeMap<String, User>,
    pub(super) streams: Vec<Attached>,
    pub(super) next_stream: u64,
    held: Vec<(u64, internal::Read)>,
    held_heads: Vec<(u64, internal::Heads)>,
    pub(super) script: Script,
    public_pem: String,
    brokers: u32,
    commands: Vec<internal::Command>,
    /// The `defer_ms` of all proposals.
    deferrals: Vec<u32>,
    signals: Vec<internal::Signal>,
    /// Their topics.
    registrations: Vec<String>,
    /// Those that have refused a line.
    refused: BTreeSet<BrokerId>,
    /// Registrations at brokers that do not lead.
    astray: usize,
    lists: Vec<u64>,
    kept_back: Option<Vec<(String, Bytes)>>,
    /// The shards by id, once one has been split.
    split_shards: Vec<internal::ShardPlacement>,
    redirects: usize,
    /// The streams of the placement.
    pub(super) watchers: Vec<mpsc::UnboundedSender<PlacementView>>,
}

pub(crate) struct World(pub(super) Mutex<State>);

/// An event record as a broker makes it.
pub(crate) fn record(conversation: &str, header: EventHeader, body: &[u8]) -> Bytes {
    let mut out = Vec::new();
    let key_crc = key_crc(b"app", conversation.as_bytes());
    event_record::encode(&header, body, key_crc, crc(body), &mut out);
    out.into()
}

fn crc(body: &[u8]) -> u32 {
    // The command builder computes it as the real way in does.
    let app = stentor_proto::ids::AppId::new("app").unwrap();
    let conversation = stentor_proto::ids::ConversationId::new("c").unwrap();
    let send = internal::Send { body: Bytes::copy_from_slice(body), ..Default::default() };
    stentor_engine::command::send(&app, &conversation, send).body_crc
}

impl World {
    /// Sends the time on which the brokers agree.
    pub(crate) fn send_time(&self, agreed_time_ms: u64) {
        let message = PlacementView { agreed_time_ms, ..PlacementView::default() };
        self.0.lock().unwrap().watchers.retain(|watcher| watcher.send(message.clone()).is_ok());
    }

    pub(crate) fn new(brokers: u32, public_pem: &str) -> Arc<Self> {
        let (leader, public_pem) = (BrokerId(1), public_pem.into());
        let state = State { leader, term: 1, public_pem, brokers, ..State::default() };
        Arc::new(Self(Mutex::new(state)))
    }

    /// A conversation with these participants and as many events.
    pub(crate) fn create(&self, conversation: &str, participants: &[&str], events: usize) {
        let mut state = self.0.lock().unwrap();
        let made = state.conversations.entry(conversation.into()).or_default();
        made.participants = participants.iter().map(|&user| user.into()).collect();
        for &user in participants {
            state.user_changed(user, conversation, 1, false);
        }
        drop(state);
        (0..events).for_each(|n| self.append(conversation, format!("event {n}").as_bytes()));
    }

    /// Applies an event and fans it out.
    pub(crate) fn append(&self, conversation: &str, body: &[u8]) {
        let header = EventHeader { kind: EventKind::Message.into(), sender: "someone".into(), ..Default::default() };
        self.0.lock().unwrap().append(conversation, header, body);
    }

    /// A participant may only read from now on.
    pub(crate) fn reader(&self, conversation: &str, user: &str) {
        let mut state = self.0.lock().unwrap();
        state.conversations.get_mut(conversation).unwrap().readers.insert(user.into());
    }

    /// The phone of a user signals at another gateway.
    pub(crate) fn signal(&self, conversation: &str, user: &str, body: &str) {
        let signaled = v1::Signaled {
            conversation: conversation.into(),
            user: user.into(),
            device: "phone".into(),
            content_type: "typing".into(),
            body: Bytes::copy_from_slice(body.as_bytes()),
            ..Default::default()
        };
        let signal = internal::Signal { shard: shard_of(conversation), app: "app".into(), signaled: Some(signaled) };
        self.tell_interested(conversation, &Out::Signal(signal));
    }

    /// Somebody at another gateway signals to a user, or to one device.
    pub(crate) fn signal_to(&self, conversation: &str, user: &str, device: &str, body: &'static str) {
        let (to_user, to_device, body) = (user.into(), device.into(), body.into());
        let signaled =
            v1::Signaled { conversation: conversation.into(), to_user, to_device, body, ..Default::default() };
        let signal = internal::Signal { shard: shard_of(conversation), app: "app".into(), signaled: Some(signaled) };
        self.tell_interested(conversation, &Out::AddressedSignal(signal));
    }

    /// A participant has received and read a conversation up to here.
    pub(crate) fn receive(&self, conversation: &str, user: &str, (delivered, read): (u64, u64)) {
        let position = v1::ReceivedPosition { user: user.into(), delivered, read };
        let received = v1::Received { conversation: conversation.into(), positions: vec![position] };
        let (shard, app) = (shard_of(conversation), "app".into());
        let received = internal::Received { shard, app, received: Some(received) };
        self.tell_interested(conversation, &Out::Received(received));
    }

    fn tell_interested(&self, conversation: &str, hint: &Out) {
        let state = self.0.lock().unwrap();
        for stream in state.streams.iter().filter(|stream| stream.interest.contains(conversation)) {
            let _ = stream.out.send(BrokerFrame { frame: Some(hint.clone()) });
        }
    }

    /// What was signalled to other gateways.
    pub(crate) fn signals(&self) -> Vec<internal::Signal> {
        self.0.lock().unwrap().signals.clone()
    }

    pub(crate) fn add(&self, conversation: &str, user: &str) {
        self.0.lock().unwrap().add(conversation, user);
    }

    pub(crate) fn remove(&self, conversation: &str, user: &str) {
        self.0.lock().unwrap().remove(conversation, user);
    }

    /// The user removes one of his devices.
    pub(crate) fn remove_device(&self, user: &str, device: &str) {
        let mut state = self.0.lock().unwrap();
        state.users.get_mut(user).unwrap().sessions.remove(device).unwrap();
        state.user_moved(user);
    }

    /// Does something whose live events are kept back, and gives them.
    pub(crate) fn hold_back(&self, what: impl FnOnce()) -> Vec<(String, Bytes)> {
        self.0.lock().unwrap().kept_back = Some(Vec::new());
        what();
        self.0.lock().unwrap().kept_back.take().unwrap()
    }

    /// Pushes events of a conversation as live, in one frame.
    pub(crate) fn push(&self, conversation: &str, events: Vec<(String, Bytes)>) {
        let records = events.into_iter().filter(|(of, _)| of == conversation).map(|(_, record)| record).collect();
        self.0.lock().unwrap().push(conversation, records);
    }

    /// Questions for a user's list, with what they name as known.
    pub(crate) fn lists(&self) -> Vec<u64> {
        self.0.lock().unwrap().lists.clone()
    }

    pub(crate) fn script(&self, change: impl FnOnce(&mut Script)) {
        let mut state = self.0.lock().unwrap();
        change(&mut state.script);
        if !state.script.hold_reads {
            for (stream, read) in std::mem::take(&mut state.held) {
                let answer = state.read(&read);
                state.tell(stream, answer);
            }
        }
        if !state.script.hold_heads {
            for (stream, heads) in std::mem::take(&mut state.held_heads) {
                let answer = state.heads(&heads, true);
                state.tell(stream, answer);
            }
        }
    }

    /// Another broker leads from now on.
    pub(crate) fn lead(&self, broker: u32) {
        let mut state = self.0.lock().unwrap();
        state.leader = BrokerId(broker);
        state.term += 1;
        state.streams.iter_mut().for_each(|stream| stream.interest.clear());
    }

    /// What brokers say of the leader: nobody (0), or somebody who is not.
    pub(crate) fn hint(&self, hint: Option<u32>) {
        self.0.lock().unwrap().hint = hint;
    }

    /// Cuts a broker's streams, with everything that is on them.
    pub(crate) fn cut(&self, broker: u32) {
        self.0.lock().unwrap().streams.retain(|stream| stream.broker != BrokerId(broker));
    }

    /// How many brokers have refused a line.
    pub(crate) fn refused_lines(&self) -> usize {
        self.0.lock().unwrap().refused.len()
    }

    pub(crate) fn head(&self, conversation: &str) -> u64 {
        self.0.lock().unwrap().conversations[conversation].records.len() as u64
    }

    /// The bodies of a conversation's messages.
    pub(crate) fn bodies(&self, conversation: &str) -> Vec<Bytes> {
        let key_crc = key_crc(b"app", conversation.as_bytes());
        let state = self.0.lock().unwrap();
        let records = state.conversations[conversation].records.iter();
        records.map(|record| event_record::decode(record, key_crc).unwrap().body).collect()
    }

    pub(crate) fn delivered(&self, user: &str, device: &str, conversation: &str) -> Option<u64> {
        let state = self.0.lock().unwrap();
        state.users.get(user)?.delivered.get(&(device.into(), conversation.into())).copied()
    }

    /// Commands that were applied, of which a test wants to know.
    pub(crate) fn commands(&self, of_interest: impl Fn(&Op) -> bool) -> Vec<internal::Command> {
        let state = self.0.lock().unwrap();
        state.commands.iter().filter(|command| command.op.as_ref().is_some_and(&of_interest)).cloned().collect()
    }

    /// For each proposal that has arrived, whether it was allowed to wait.
    pub(crate) fn deferred(&self) -> Vec<bool> {
        self.0.lock().unwrap().deferrals.iter().map(|ms| *ms > 0).collect()
    }

    pub(crate) fn has_interest(&self, conversation: &str) -> bool {
        let state = self.0.lock().unwrap();
        state.streams.iter().any(|s| s.broker == state.leader && s.interest.contains(conversation))
    }

    pub(crate) fn held_reads(&self) -> usize {
        self.0.lock().unwrap().held.len()
    }

    pub(crate) fn held_heads(&self) -> usize {
        self.0.lock().unwrap().held_heads.len()
    }

    pub(crate) fn registrations(&self) -> usize {
        self.0.lock().unwrap().registrations.len()
    }

    /// Registrations that came to brokers that do not lead.
    pub(crate) fn registrations_astray(&self) -> usize {
        self.0.lock().unwrap().astray
    }

    /// Registrations of one conversation, refused ones counted too.
    pub(crate) fn registrations_of(&self, conversation: &str) -> usize {
        self.0.lock().unwrap().registrations.iter().filter(|of| *of == conversation).count()
    }

    /// Another session of this device begins through another gateway.
    pub(crate) fn open_elsewhere(&self, user: &str, device: &str, nonce: [u8; 16]) -> Outcome {
        let nonce = Bytes::copy_from_slice(&nonce);
        self.0
            .lock()
            .unwrap()
            .open(user, &internal::OpenSession { device: device.to_owned().into(), nonce, ..Default::default() })
    }

    /// The whole view, as the difference from an empty one. It is also valid later in a stream, since nothing is ever removed.
    pub(super) fn placement(&self) -> PlacementView {
        let state = self.0.lock().unwrap();
        let replicas: Vec<u64> = (1..=u64::from(state.brokers)).map(|broker| broker << 32 | 1).collect();
        let shard = |shard, first_slot, end_slot| internal::ShardPlacement {
            shard,
            replicas: replicas.clone(),
            first_slot,
            end_slot,
            initialized: true,
            ..Default::default()
        };
        let key = SigningKey {
            kid: "kid-1".into(),
            algorithm: "EdDSA".into(),
            public_key_pem: state.public_pem.clone().into(),
            dev: true,
        };
        let app = |app: &str, keys| AppInfo { app: app.into(), keys, ..AppInfo::default() };
        let broker = |broker| internal::BrokerInfo { broker, name: format!("broker-{broker}"), ..Default::default() };
        let head = PlacementView {
            cluster_id: "test".into(),
            brokers: (1..=state.brokers).map(broker).collect(),
            level: stentor_engine::apply::LEVEL.0,
            ..Default::default()
        };
        let shards = vec![shard(0, 0, 0), shard(1, 0, 5_000), shard(2, 5_000, 16_384)];
        let placement = Arc::new(internal::PlacementRow { version: 1, shards });
        let settings = Settings::from_apps(vec![app("app", vec![key]), app("other", vec![])]);
        Encoder::default().encode(Snapshot { head, placement, settings, ..Snapshot::default() }).remove(0)
    }
}

impl State {
    fn append(&mut self, conversation: &str, mut header: EventHeader, body: &[u8]) -> u64 {
        let found = self.conversations.get_mut(conversation).unwrap();
        let seq = found.records.len() as u64 + 1;
        header.seq = seq;
        let bytes = record(conversation, header, body);
        found.records.push(bytes.clone());
        match &mut self.kept_back {
            Some(kept) => kept.push((conversation.into(), bytes)),
            None if self.script.lose_live => {}
            None => self.push(conversation, vec![bytes]),
        }
        seq
    }

    fn push(&self, conversation: &str, records: Vec<Bytes>) {
        let (shard, app) = (shard_of(conversation), "app".to_owned());
        let live = internal::Live { shard, app, conversation: conversation.into(), records };
        for stream in &self.streams {
            if stream.broker == self.leader && stream.interest.contains(conversation) {
                let _ = stream.out.send(BrokerFrame { frame: Some(Out::Live(live.clone())) });
            }
        }
    }

    fn add(&mut self, conversation: &str, user: &str) -> u64 {
        let found = self.conversations.get_mut(conversation).unwrap();
        found.participants.insert(user.to_owned());
        found.removed.remove(user);
        let subject = user.to_owned().into();
        let header = EventHeader { kind: EventKind::ParticipantAdded.into(), subject, ..Default::default() };
        let seq = self.append(conversation, header, b"");
        self.user_changed(user, conversation, seq, false);
        seq
    }

    fn remove(&mut self, conversation: &str, user: &str) -> u64 {
        self.conversations.get_mut(conversation).unwrap().participants.remove(user);
        let subject = user.to_owned().into();
        let header = EventHeader { kind: EventKind::ParticipantRemoved.into(), subject, ..Default::default() };
        let seq = self.append(conversation, header, b"");
        self.conversations.get_mut(conversation).unwrap().removed.insert(user.to_owned(), seq);
        self.user_changed(user, conversation, seq, true);
        seq
    }

    /// As the outbox brings it to the user's shard.
    fn user_changed(&mut self, user: &str, conversation: &str, seq: u64, removed: bool) {
        let found = self.users.entry(user.into()).or_default();
        found.conversations.insert(conversation.into(), (seq, removed, found.head + 1));
        self.user_moved(user);
    }

    fn user_moved(&mut self, user: &str) {
        let found = self.users.entry(user.into()).or_default();
        found.head += 1;
        let hint = internal::HeadHint { app: "app".into(), user: user.into(), head: found.head, ..Default::default() };
        if self.script.lose_live {
            return;
        }
        for stream in &self.streams {
            if stream.broker == self.leader && stream.interest.contains(&format!("user:{user}")) {
                let _ = stream.out.send(BrokerFrame { frame: Some(Out::Head(hint.clone())) });
            }
        }
    }

    fn tell(&self, stream: u64, frame: Out) {
        if let Some(stream) = self.streams.iter().find(|s| s.id == stream) {
            let _ = stream.out.send(BrokerFrame { frame: Some(frame) });
        }
    }

    fn not_leader(&self) -> NotLeader {
        NotLeader { leader: self.hint.unwrap_or(self.leader.0), ..Default::default() }
    }

    pub(super) fn take(&mut self, stream: u64, broker: BrokerId, frame: GatewayFrame) {
        let leads = broker == self.leader;
        if let Some(refusal) = self.redirect(frame.frame.as_ref().unwrap()) {
            return self.tell(stream, refusal);
        }
        let answer = match frame.frame.unwrap() {
            In::Hello(hello) => {
                assert_eq!(hello.cluster_id, "test");
                if self.script.refuse_lines {
                    self.refused.insert(broker);
                    self.streams.retain(|s| s.id != stream);
                }
                return;
            }
            In::FeedWait(_) | In::Ping(_) => return,
            In::DropInterest(drop) => {
                let stream = self.streams.iter_mut().find(|s| s.id == stream).unwrap();
                stream.interest.remove(&topic(&drop.conversation, &drop.user));
                return;
            }
            In::Propose(propose) if self.script.only_validates && propose.defer_ms > 0 => {
                self.deferrals.push(propose.defer_ms);
                Out::Validated(propose.id)
            }
            In::Propose(propose) => {
                self.deferrals.push(propose.defer_ms);
                let of_stuck = |name: &String| {
                    let command = internal::Command::decode(propose.command.clone()).unwrap();
                    command.target == name.as_bytes()
                };
                if self.script.stuck || self.script.stuck_in.as_ref().is_some_and(of_stuck) {
                    return;
                }
                let result = if let Some(reason) = self.script.refuse_proposals {
                    proposed::Result::Refusal(reason.refusal())
                } else if leads {
                    self.applied(&propose.command)
                } else {
                    proposed::Result::NotLeader(self.not_leader())
                };
                if self.script.swallow_answers {
                    return;
                }
                Out::Proposed(internal::Proposed { id: propose.id, result: Some(result) })
            }
            In::Interest(interest) => {
                let result = if leads {
                    self.registrations.push(topic(&interest.conversation, &interest.user));
                    self.register(stream, &interest)
                } else {
                    self.astray += 1;
                    interest_state::Result::NotLeader(self.not_leader())
                };
                Out::Interest(internal::InterestState { id: interest.id, result: Some(result) })
            }
            In::Read(read) if leads && self.script.hold_reads => return self.held.push((stream, read)),
            In::Read(read) => {
                if leads {
                    self.read(&read)
                } else {
                    let result = Some(read_done::Result::NotLeader(self.not_leader()));
                    Out::Read(internal::ReadDone { id: read.id, result })
                }
            }
            In::Heads(heads) if leads && self.script.hold_heads => return self.held_heads.push((stream, heads)),
            In::Heads(heads) => self.heads(&heads, leads),
            In::Lookup(lookup) => self.lookup(&lookup, leads),
            In::Signal(signal) => return self.signals.push(signal),
        };
        self.tell(stream, answer);
    }

    fn register(&mut self, stream: u64, interest: &internal::Interest) -> interest_state::Result {
        if self.script.refuse_interest_in.as_ref() == Some(&interest.conversation) {
            return interest_state::Result::Refusal(Reason::Overloaded.refusal());
        }
        let head = match self.conversations.get(&interest.conversation) {
            _ if !interest.user.is_empty() => self.users.get(&interest.user).map_or(0, |user| user.head),
            Some(found) => found.records.len() as u64,
            None => return interest_state::Result::Refusal(Reason::UnknownConversation.refusal()),
        };
        let stream = self.streams.iter_mut().find(|s| s.id == stream).unwrap();
        stream.interest.insert(topic(&interest.conversation, &interest.user));
        interest_state::Result::Registered(internal::Registered { head, term: self.term, is_live_room: false })
    }
}

fn topic(conversation: &str, user: &str) -> String {
    if user.is_empty() { conversation.to_owned() } else { format!("user:{user}") }
}

fn shard_of(id: &str) -> u32 {
    if stentor_proto::ids::Slot::of("app", id).0 < 5_000 { 1 } else { 2 }
}
