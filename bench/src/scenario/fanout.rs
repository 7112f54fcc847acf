//! `fanout` and `cursors`: sends to conversations with many devices, and waits until every device has every message. A
//! unit is a delivery; in `cursors`, one that the device's durable cursor has passed. Latency counts from when the
//! message was due.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{StreamExt, TryStreamExt, future::join_all, stream};
use serde::{Deserialize, Serialize};
use stentor_client::{Client, ClientError, EventKind, From, Incoming, Seq, UserId};
use tokio::task::JoinSet;

use super::{
    Stop, Tasks, crowd,
    lane::{Gate, LATE, Lane, SENT},
    send,
    talk::{self, Talk},
};
use crate::{
    BenchError, Pace, Target,
    body::{Bodies, BodySize, stamp_of},
    meter::Meters,
    parse,
    workers::{Load, Stage, Turns},
};

/// Devices that connect at the same time.
const CONNECTING: usize = 32;
/// Every delivery must have come so long after the last message.
const DELIVERED_WITHIN: Duration = Duration::from_secs(120);
/// Between two looks whether it has.
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// Who gets what.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct FanoutSettings {
    /// Conversations, each with devices of its own
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = parse::count(1..=10_000))]
    pub conversations: usize,
    /// Devices of one conversation
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = parse::count(1..=20_000))]
    pub devices: usize,
    /// Devices of one user
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = parse::count(1..=250))]
    pub devices_per_user: usize,
    /// Devices more that read nothing; they are not counted
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = parse::count(0..=1_000))]
    pub stuck: usize,
    /// Further participants of each conversation, who are not connected; 10,000 readers or more make it a channel
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = parse::count(0..1_000_000))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub offline: usize,
    /// Devices report each message as received and read, and one of them asks for its unread count
    #[arg(long)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub receipts: bool,
    /// One device signals after each message that its user is typing
    #[arg(long)]
    #[serde(default, skip_serializing_if = "is_default")]
    pub typing: bool,
    /// Closed loop: messages of one conversation that not all devices have, at most
    #[arg(long, value_name = "N", default_value_t = 16, value_parser = parse::count(1..=100_000))]
    pub window: usize,
    /// Bytes of a message, or `real`: those of the bundled sample
    #[arg(long = "size", value_name = "BYTES|real", default_value = "real", value_parser = parse::size)]
    pub body: BodySize,
    /// Devices say what they have, and what counts is that their durable cursors move.
    #[arg(skip)]
    pub cursors: bool,
}

/// Reports of releases without a setting stay comparable.
fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Default for FanoutSettings {
    fn default() -> Self {
        Self {
            conversations: 1,
            devices: 100,
            devices_per_user: 1,
            stuck: 0,
            window: 16,
            body: BodySize::Bytes(256),
            cursors: false,
            offline: 0,
            receipts: false,
            typing: false,
        }
    }
}

/// A device that reads.
struct Reader {
    client: Client,
    number: usize,
    talk: Arc<Talk>,
    gate: Arc<Gate>,
    settings: FanoutSettings,
    /// The first one of its conversation.
    is_first: bool,
    seen: Arc<Seen>,
}

/// What one device has got.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Messages.
    pub(super) received: AtomicU64,
    /// Where its durable cursor stands, as the server said.
    pub(super) cursor: AtomicU64,
    /// The last seq that it got.
    pub(super) last: AtomicU64,
}

/// Devices that read and devices that send, connected.
#[derive(Debug)]
pub struct FanoutLoad {
    target: Target,
    meters: Arc<Meters>,
    senders: Vec<Client>,
    readers: Vec<Client>,
    stuck: Vec<Client>,
    /// Cut off with the load: a run that is given up must not leave readers behind.
    tasks: JoinSet<()>,
    talks: Vec<Arc<Talk>>,
    gates: Vec<Arc<Gate>>,
    /// By conversation.
    seen: Vec<Vec<Arc<Seen>>>,
    bodies: Arc<Bodies>,
    settings: FanoutSettings,
}

impl FanoutLoad {
    /// Creates the conversations and connects all devices.
    pub async fn prepare(target: &Target, settings: &FanoutSettings, bodies: Bodies) -> Result<Self, BenchError> {
        let s = *settings;
        if s.conversations == 0 || s.devices == 0 || s.window == 0 || !(1..=250).contains(&s.devices_per_user) {
            return Err(BenchError::Settings("conversations, devices and window must be at least 1".into()));
        }
        let users = Users { settings: s, target };
        if s.typing && users.count(0) + s.offline >= talk::GROUP_PARTICIPANTS {
            return Err(BenchError::Settings("10,000 readers make a channel, in which they do not type".into()));
        }
        let sender_users = target.users("speaker", 0..s.conversations)?;
        let senders = send::connect(target, &sender_users).await?;
        let wanted =
            senders.iter().enumerate().map(|(n, sender)| Ok((sender.clone(), target.named("fanout", n), users.of(n)?)));
        let wanted = wanted.collect::<Result<_, BenchError>>()?;
        let talks = match s.offline {
            0 => talk::create_all(wanted, None).await?,
            _ => crowd::create_all(target, &sender_users, wanted).await?,
        };
        let gates = talks.iter().map(|_| Arc::new(Gate::new(s.devices, s.window))).collect();
        let meters = Meters::default().with(SENT).with(LATE);
        let meters = Arc::new(if s.cursors { meters.with(DELIVERY) } else { meters });
        let mut load = Self {
            target: target.clone(),
            meters,
            senders,
            readers: Vec::new(),
            stuck: Vec::new(),
            tasks: JoinSet::new(),
            talks,
            gates,
            seen: Vec::new(),
            bodies: Arc::new(bodies),
            settings: s,
        };
        for conversation in 0..s.conversations {
            load.connect(&users, conversation).await?;
        }
        Ok(load)
    }

    /// The devices of one conversation.
    async fn connect(&mut self, users: &Users<'_>, conversation: usize) -> Result<(), BenchError> {
        let s = self.settings;
        let count = s.devices + if conversation == 0 { s.stuck } else { 0 };
        let (talk, target) = (&self.talks[conversation], &self.target);
        let connected = stream::iter(0..count).map(|place| async move {
            let (user, device) = users.device(conversation, place)?;
            let builder = target.device(&user, &device, place)?.subscribe(&talk.id, From::Head);
            builder.connect().await.map_err(BenchError::client(format!("connect {user}")))
        });
        let mut clients: Vec<Client> = connected.buffered(CONNECTING).try_collect().await?;
        self.stuck.extend(clients.split_off(s.devices));
        let mut all_seen = Vec::new();
        for client in clients {
            // `UpToDate` does not wait for a stream that starts at the head.
            skip_until(&client, |incoming| matches!(incoming, Incoming::State { .. })).await?;
            let seen = Arc::new(Seen::default());
            let reader = Reader {
                client: client.clone(),
                number: self.tasks.len(),
                talk: Arc::clone(&self.talks[conversation]),
                gate: Arc::clone(&self.gates[conversation]),
                settings: s,
                is_first: all_seen.is_empty(),
                seen: Arc::clone(&seen),
            };
            self.tasks.spawn(reader.run(Arc::clone(&self.meters)));
            self.readers.push(client);
            all_seen.push(seen);
        }
        self.seen.push(all_seen);
        Ok(())
    }

    fn lane(&self, n: usize, turns: &Turns, pace: Pace) -> Lane {
        let lane = Lane::of_deliveries(n, turns, &self.senders[n], vec![Arc::clone(&self.talks[n])], &self.bodies);
        Lane { gate: (pace == Pace::Closed).then(|| Arc::clone(&self.gates[n])), ..lane }
    }

    /// Waits until every device has got everything, and every cursor has moved there.
    async fn count(&self) -> Result<(), BenchError> {
        let deadline = Instant::now() + DELIVERED_WITHIN;
        for (talk, devices) in self.talks.iter().zip(&self.seen) {
            let least = talk.acknowledged.load(Ordering::Relaxed);
            let most = least + talk.unknown.load(Ordering::Relaxed);
            for seen in devices {
                while !seen.is_complete(least, self.settings.cursors) {
                    if Instant::now() > deadline {
                        let received = seen.received.load(Ordering::Relaxed);
                        return Err(BenchError::Wrong(format!(
                            "a device has {received} of {least} messages of {}",
                            talk.id
                        )));
                    }
                    tokio::time::sleep(LOOK_EVERY).await;
                }
                let received = seen.received.load(Ordering::Relaxed);
                if received > most {
                    return Err(BenchError::Wrong(format!("a device has {received} messages, {most} were sent")));
                }
            }
        }
        let s = self.settings;
        for (sender, talk) in self.senders.iter().zip(&self.talks) {
            if s.receipts && talk.acknowledged.load(Ordering::Relaxed) > 0 {
                crowd::have_read(sender, &talk.id, s.devices.div_ceil(s.devices_per_user)).await?;
            }
        }
        let readers = self.senders.iter().cloned().zip(self.talks.iter().cloned()).collect();
        talk::count(readers).await
    }

    /// Ends all sessions.
    pub async fn close(mut self) {
        let all = self.senders.iter().chain(&self.readers).chain(&self.stuck);
        join_all(all.map(Client::close)).await;
        while self.tasks.join_next().await.is_some() {}
    }
}

impl Load for FanoutLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (stop, lanes) = (Stop::default(), self.talks.len());
        let turns = stage.gather(lanes).await?;
        let began = Instant::now();
        let lane = |n| self.lane(n, &turns, pace).run(pace, began, Arc::clone(&self.meters), stop.clone());
        Tasks::start((0..lanes).map(lane)).measure(stage, &self.meters, &stop).await?;
        let counted = self.count().await;
        for (talk, devices) in self.talks.iter().zip(&self.seen) {
            devices.iter().for_each(|seen| stop.note_undelivered(talk.missing(seen.received.load(Ordering::Relaxed))));
        }
        counted
    }
}

/// Deliveries, where the units are cursor moves.
const DELIVERY: &str = "delivery";

impl Seen {
    pub(super) fn is_complete(&self, messages: u64, with_cursor: bool) -> bool {
        let cursor_done = !with_cursor || self.cursor.load(Ordering::Relaxed) >= self.last.load(Ordering::Relaxed);
        self.received.load(Ordering::Relaxed) >= messages && cursor_done
    }
}

impl Reader {
    /// What the device does when it has everything up to here.
    async fn answer(&self, last: Seq) -> Result<(), ClientError> {
        let (s, id) = (self.settings, &self.talk.id);
        if s.cursors || s.receipts {
            self.client.delivered(id, last);
        }
        if s.receipts {
            self.client.read(id, last);
        }
        if s.receipts && self.is_first {
            Box::pin(self.client.list("", 1)).await?;
        }
        if s.typing && self.is_first {
            self.client.signal(id, "application/x-typing", "").await?;
        }
        Ok(())
    }

    async fn run(self, meters: Arc<Meters>) {
        let (mut noted, mut acked, mut open) = (Vec::new(), Vec::new(), Vec::new());
        while let Some(first) = self.client.next().await {
            let now = Instant::now();
            let (mut next, mut received) = (Some(first), 0);
            let mut last = None;
            while let Some(incoming) = next {
                match incoming {
                    Incoming::Event { event, .. } if event.kind == EventKind::Message => {
                        received += 1;
                        last = Some(event.seq);
                        if let Some(stamp) = stamp_of(&event.body) {
                            noted.push(meters.units.since(stamp, now));
                            if self.settings.cursors {
                                open.push((event.seq.0, stamp));
                            }
                        }
                    }
                    Incoming::CursorsMoved { delivered, refused, .. } => {
                        for (_, seq) in delivered {
                            self.seen.cursor.fetch_max(seq.0, Ordering::Relaxed);
                            let done = open.partition_point(|(own, _)| *own <= seq.0);
                            open.drain(..done).for_each(|(_, stamp)| acked.push(meters.units.since(stamp, now)));
                        }
                        if let Some((_, refusal)) = refused.first() {
                            meters.units.fail(self.number, &refusal.message);
                        }
                    }
                    _ => {}
                }
                next = self.client.try_next();
            }
            if let Some(last) = last {
                self.seen.last.fetch_max(last.0, Ordering::Relaxed);
                if let Err(error) = self.answer(last).await {
                    meters.units.fail(self.number, &error.to_string());
                }
            }
            // There is no such meter where deliveries are the units.
            meters.other(DELIVERY).note(self.number, &mut noted);
            meters.units.note(self.number, &mut acked);
            self.seen.received.fetch_add(received, Ordering::Relaxed);
            self.gate.deliver(received);
        }
    }
}

/// The users of a conversation.
struct Users<'a> {
    settings: FanoutSettings,
    target: &'a Target,
}

impl Users<'_> {
    fn count(&self, conversation: usize) -> usize {
        let devices = self.settings.devices + if conversation == 0 { self.settings.stuck } else { 0 };
        devices.div_ceil(self.settings.devices_per_user)
    }

    fn user(&self, conversation: usize, n: usize) -> Result<UserId, BenchError> {
        self.target.user(&format!("reader{conversation}"), n)
    }

    fn of(&self, conversation: usize) -> Result<Vec<UserId>, BenchError> {
        (0..self.count(conversation) + self.settings.offline).map(|n| self.user(conversation, n)).collect()
    }

    fn device(&self, conversation: usize, place: usize) -> Result<(UserId, String), BenchError> {
        let each = self.settings.devices_per_user;
        Ok((self.user(conversation, place / each)?, format!("device-{}", place % each)))
    }
}

/// Waits for the notice that the device's streams have begun.
pub(super) async fn skip_until(client: &Client, is_notice: fn(&Incoming) -> bool) -> Result<(), BenchError> {
    loop {
        match client.next().await {
            Some(incoming) if is_notice(&incoming) => return Ok(()),
            Some(Incoming::Ended { refusal, .. }) => {
                return Err(BenchError::Cluster(format!("a stream was refused: {}", refusal.message)));
            }
            Some(_) => {}
            None => return Err(BenchError::Cluster("a session ended".into())),
        }
    }
}
