//! `live`: one room with many viewers, commenters who have not joined it, and a moderator. A unit is a delivery to a viewer.
//! All workers share the room, so latency counts on the wall clock from when a message was due.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use bytes::{BufMut, BytesMut};
use clap::Args;
use futures_util::{FutureExt, StreamExt, TryStreamExt, future::join_all, stream};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use stentor_client::{
    Client, ConversationId, ConversationKind, EventKind, Incoming, Item, Message, Timeline, UserId,
    rpc::{self, conversations},
};
use tokio::task::JoinSet;

use super::{Stop, Tasks};
use crate::{
    BenchError, Pace, Target,
    body::{Bodies, BodySize, stamp_of},
    meter::Meters,
    pace::Turns,
    parse,
    workers::{Load, Stage},
};

/// Devices that connect at the same time.
const CONNECTING: usize = 64;
/// Every viewer must have reached the head so long after the last message.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
const POLICY_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The meters of accepted comments, refused ones, and the moderator's messages.
const ACCEPTED: &str = "accepted";
const BUSY: &str = "room_busy";
const MODERATOR: &str = "moderator";
/// The meter of frames with the viewer count and applause.
const AUDIENCE: &str = "audience";

/// The room and its crowd.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize, Args)]
pub struct LiveSettings {
    /// Devices that follow the room
    #[arg(long, value_name = "N", default_value_t = 1_000, value_parser = parse::count(1..=10_000_000))]
    pub viewers: usize,
    /// Users who share the rate; the moderator adds one message per second. With 0, the moderator sends at the rate
    #[arg(long, value_name = "N", default_value_t = 200, value_parser = parse::count(0..=100_000))]
    pub commenters: usize,
    /// Viewers are guests, which the app's policy must accept; the temporary app of --server does
    #[arg(long)]
    pub guests: bool,
    /// Viewers connect by WebSocket, as browsers do, instead of QUIC. Each needs a file descriptor
    #[arg(long)]
    pub websocket: bool,
    /// Reactions per second of each viewer
    #[arg(long, value_name = "N", default_value_t = 0, value_parser = parse::count(0..=10), conflicts_with = "guests")]
    pub applause: usize,
    /// For comparison, a public channel that is not live; it needs --commenters 0
    #[arg(long)]
    pub ordinary: bool,
    /// Bytes of a message, or `real`: those of the bundled sample
    #[arg(long = "size", value_name = "BYTES|real", default_value = "real", value_parser = parse::size)]
    pub body: BodySize,
}

impl LiveSettings {
    /// Refuses settings that contradict each other.
    pub fn check(&self) -> Result<(), BenchError> {
        match self.ordinary && self.commenters > 0 {
            true => {
                Err(BenchError::Settings("--ordinary needs --commenters 0: only a live room takes comments".into()))
            }
            false => Ok(()),
        }
    }
}

/// What one viewer has received.
#[derive(Debug, Clone, Default)]
struct Progress {
    last_seq: u64,
    /// Of all messages with their seqs, in order.
    digest: u64,
    failure: Option<String>,
}

/// Everybody, connected.
#[derive(Debug)]
pub struct LiveLoad {
    settings: LiveSettings,
    room: ConversationId,
    moderator: Client,
    commenters: Vec<Client>,
    viewers: Vec<(Client, Arc<Mutex<Progress>>)>,
    meters: Arc<Meters>,
    bodies: Arc<Bodies>,
    readers: JoinSet<()>,
}

impl LiveLoad {
    /// Creates the room unless another worker has, and connects everybody.
    pub async fn prepare(target: &Target, settings: &LiveSettings, bodies: Bodies) -> Result<Self, BenchError> {
        settings.check()?;
        let host = UserId::new(target.shared_name("host")).map_err(BenchError::cluster)?;
        let room = ConversationId::new(target.shared_name("live")).map_err(BenchError::cluster)?;
        let moderator = connect(target, &host, &target.named("desk", 0), 0).await?;
        create(&moderator, &room, !settings.ordinary).await?;
        let commenter = async |n| connect(target, &target.user("commenter", n)?, "phone", n).await;
        let commenters = stream::iter(0..settings.commenters).map(commenter).buffered(CONNECTING).try_collect().await?;

        let meters = Arc::new(Meters::default().with(ACCEPTED).with(BUSY).with(MODERATOR).with(AUDIENCE));
        let mut of_viewers = if settings.guests { target.clone().for_guests() } else { target.clone() };
        of_viewers.websocket = settings.websocket;
        wait_for_policy(&of_viewers).await?;
        let viewer = async |n| {
            let client = connect(&of_viewers, &target.user("viewer", n)?, "phone", n).await?;
            let timeline =
                client.live_room(&room, <_>::default()).await.map_err(BenchError::client("open the room"))?;
            Ok::<_, BenchError>((client, timeline))
        };
        let (mut viewers, mut readers) = (Vec::new(), JoinSet::new());
        let mut connected = stream::iter(0..settings.viewers).map(viewer).buffered(CONNECTING).boxed_local();
        while let Some((client, timeline)) = connected.try_next().await? {
            let progress = Arc::<Mutex<Progress>>::default();
            readers.spawn(view((client.clone(), Box::new(timeline)), viewers.len(), progress.clone(), meters.clone()));
            viewers.push((client, progress));
        }
        drop(connected);
        Ok(Self {
            settings: *settings,
            room,
            moderator,
            commenters,
            viewers,
            meters,
            bodies: Arc::new(bodies),
            readers,
        })
    }

    fn sender(
        &self,
        client: &Client,
        meter: &'static str,
        task: usize,
        turns: Turns,
    ) -> impl Future<Output = ()> + use<> {
        let (client, room, meters, bodies) =
            (client.clone(), self.room.clone(), self.meters.clone(), self.bodies.clone());
        send(client, room, (meters, meter, task), bodies, turns)
    }

    /// Waits until all viewers have the moderator's last word, and compares what they have received.
    async fn verify(&self) -> Result<(), BenchError> {
        let sent = self.moderator.send(&self.room, Message::text("end")).await;
        let (head, deadline) = (sent.map_err(BenchError::client("send"))?.seq.0, Instant::now() + DELIVERY_TIMEOUT);
        let mut digests = BTreeMap::new();
        for (_, progress) in &self.viewers {
            let progress = loop {
                match progress.lock().clone() {
                    Progress { failure: Some(failure), .. } => return Err(BenchError::Wrong(failure)),
                    progress if progress.last_seq >= head => break progress,
                    progress if Instant::now() > deadline => {
                        return Err(BenchError::Wrong(format!("a viewer stands at {} of {head}", progress.last_seq)));
                    }
                    _ => {}
                }
                tokio::time::sleep(POLL_INTERVAL).await;
            };
            if *digests.entry(progress.last_seq).or_insert(progress.digest) != progress.digest {
                return Err(BenchError::Wrong("two viewers have different messages, or another order".into()));
            }
        }
        Ok(())
    }

    /// Ends all sessions.
    pub async fn close(mut self) {
        let all = self.viewers.iter().map(|(client, _)| client).chain(&self.commenters).chain([&self.moderator]);
        join_all(all.map(Client::close)).await;
        self.readers.shutdown().await;
    }
}

impl Load for LiveLoad {
    async fn run(&mut self, pace: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (stop, mut tasks) = (Stop::default(), Vec::new());
        let all = stage.gather(self.commenters.len().max(1)).await?;
        let began = Instant::now();
        let in_turn = |task| Turns::new(pace, began, all.number(task), all.of(), &stop);
        let every = |rate_per_s, task, tasks| Turns::new(Pace::Open { rate_per_s }, began, task, tasks, &stop);
        for (task, commenter) in self.commenters.iter().enumerate() {
            tasks.push(self.sender(commenter, ACCEPTED, task, in_turn(task)).boxed());
        }
        if self.commenters.is_empty() {
            tasks.push(self.sender(&self.moderator, MODERATOR, 0, in_turn(0)).boxed());
        } else if all.number(0) == 0 {
            tasks.push(self.sender(&self.moderator, MODERATOR, 0, every(1.0, 0, 1)).boxed());
        }
        let (count, each) = (self.viewers.len(), self.settings.applause);
        for (task, (viewer, _)) in self.viewers.iter().enumerate().filter(|_| each > 0) {
            let turns = every((count * each) as f64, task, count);
            tasks.push(applaud(viewer.clone(), self.room.clone(), task as u32 % 16, turns).boxed());
        }
        Tasks::start(tasks).measure(stage, &self.meters, &stop).await?;
        self.verify().await
    }
}

async fn connect(target: &Target, user: &UserId, device: &str, n: usize) -> Result<Client, BenchError> {
    let builder = target.device(user, device, n)?;
    Box::pin(builder.connect()).await.map_err(BenchError::client(format!("connect {user}")))
}

/// Waits until each gateway admits a viewer. A policy that accepts guests can be new.
async fn wait_for_policy(target: &Target) -> Result<(), BenchError> {
    let (user, deadline) = (target.user("probe", 0)?, Instant::now() + POLICY_TIMEOUT);
    for gateway in 0..target.gateways().len() {
        loop {
            match connect(target, &user, "phone", gateway).await {
                Ok(client) => break client.close().await,
                Err(error) if Instant::now() > deadline => return Err(error),
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }
    Ok(())
}

async fn create(moderator: &Client, room: &ConversationId, is_live: bool) -> Result<(), BenchError> {
    let (mut request, mut permissions) = (rpc::CreateRequest::default(), rpc::Permissions::default());
    (permissions.public, permissions.live) = (Some(true), is_live.then_some(true));
    (request.conversation, request.kind) = (room.to_string(), ConversationKind::Channel as i32);
    // The client id makes the other workers' calls repeats.
    (request.permissions, request.client_id) = (Some(permissions), "create".into());
    moderator.call::<conversations::Create>(request).await.map(drop).map_err(BenchError::client("create the room"))
}

fn wall_clock() -> Duration {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default()
}

/// Sends in its turns. Only a comment may be refused, and only with `ROOM_BUSY`.
async fn send(
    client: Client,
    room: ConversationId,
    (meters, meter, task): (Arc<Meters>, &'static str, usize),
    bodies: Arc<Bodies>,
    mut turns: Turns,
) {
    for n in task.. {
        let Some(due) = turns.next().await else { return };
        let (text, mut body) = (bodies.get(n), BytesMut::new());
        body.put_u64_le(wall_clock().saturating_sub(due.elapsed()).as_nanos() as u64);
        body.extend_from_slice(text.get(body.len()..).unwrap_or_default());
        match client.send(&room, Message::bytes("application/octet-stream", body.freeze())).await {
            Ok(_) => meters.other(meter).note_one(task, due.elapsed()),
            Err(error) if meter == ACCEPTED && error.refusal().is_some_and(|it| it.reason == "ROOM_BUSY") => {
                meters.other(BUSY).note_one(task, due.elapsed());
            }
            Err(error) => meters.units.fail(task, &error),
        }
    }
}

async fn applaud(viewer: Client, room: ConversationId, reaction: u32, mut turns: Turns) {
    while turns.next().await.is_some() && viewer.applaud(&room, reaction).await.is_ok() {}
}

/// The SDK has checked that the stream has no gap. The timeline keeps the room open.
async fn view(
    (client, _room): (Client, Box<Timeline>),
    task: usize,
    progress: Arc<Mutex<Progress>>,
    meters: Arc<Meters>,
) {
    let mut latencies = Vec::new();
    while let Some(first) = client.next().await {
        let (now, mut progress) = (wall_clock(), progress.lock());
        for incoming in std::iter::successors(Some(first), |_| client.try_next()) {
            match incoming {
                Incoming::Viewed { item: Item::Event(event), .. } if event.kind == EventKind::Message => {
                    let hasher = BuildHasherDefault::<DefaultHasher>::default();
                    progress.digest = hasher.hash_one((progress.digest, event.seq.0, &event.body));
                    progress.last_seq = event.seq.0;
                    latencies.extend(stamp_of(&event.body).map(|due| now.saturating_sub(Duration::from_nanos(due))));
                }
                Incoming::Viewers { .. } => meters.other(AUDIENCE).note_one(task, Duration::ZERO),
                Incoming::Skipped { .. } => {
                    progress.failure = Some("a viewer fell behind, and skipped messages".into())
                }
                Incoming::Ended { refusal, .. } => {
                    progress.failure = Some(format!("a stream ended: {}", refusal.message))
                }
                _ => {}
            }
        }
        meters.units.note(task, &mut latencies);
    }
}
