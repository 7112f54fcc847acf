//! Stentor's side of each comparison: three broker processes and a gateway, with TLS, and every message synced on a
//! majority before it is acknowledged. It must get no advantage that the other servers lack.

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, future::LocalBoxFuture, stream};
use stentor_client::{Client, ConversationId, Create, From, Incoming, Message};
use tokio::time::timeout;

use super::{FLOOD_WINDOW, Gauge, Load, MESSAGE_BYTES, Peer, PeerError, idle, parked, settled, xmpp};
use crate::{
    BenchError, Local, Observer, Outcome, Pace, Size, Target, Timing,
    body::{Bodies, BodySize},
    meter::Meters,
    scenario::{
        Stop, Tasks,
        api::ApiLoad,
        arrives,
        connect::{ConnectLoad, ConnectSettings},
        fanout::{FanoutLoad, FanoutSettings},
        idle::{IdleLoad, IdleSettings},
        send::{SendLoad, SendSettings},
        steady::{SteadyLoad, SteadySettings},
    },
    workers::{self, Rhythm, Stage},
};

const CONNECTING: usize = 16;
/// So many conversations are made once and not for each repeat.
const KEPT_FROM: usize = 100_000;
/// A message that takes longer is lost.
const ARRIVES_WITHIN: Duration = Duration::from_secs(30);
/// When the first signal goes again.
const SIGNAL_AGAIN: Duration = Duration::from_millis(50);
/// Name of the figure of the memory of idle connections in our own scenario.
const IDLE_BYTES: &str = "gateway_anonymous_bytes_per_connection";

/// Through which door messages come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Door {
    /// Devices' sessions with the gateway, by the SDK.
    Sessions,
    /// The send stream of the brokers' gRPC API.
    Api,
    /// XMPP at the gateway, with the client that ejabberd gets.
    Xmpp,
}

/// A cluster that runs.
#[derive(Debug)]
pub struct Ours {
    local: Local,
    /// Of the run: each has names of its own.
    target: Target,
    shards: u32,
    door: Door,
    /// A load that took long to prepare, for the next repeat.
    kept: Option<(SendSettings, SendLoad)>,
}

impl Ours {
    /// Starts three brokers and a gateway with so many data shards.
    pub async fn start(binary: &Path, shards: u32, door: Door) -> Result<Self, PeerError> {
        let flags: &[&str] = if door == Door::Xmpp { &["--xmpp"] } else { &[] };
        let local = Local::start_with(binary, Size { brokers: 3, gateways: 1, shards }, flags).await?;
        let target = local.target()?;
        Ok(Self { local, target, shards, door, kept: None })
    }

    fn bodies() -> Bodies {
        Bodies::of_bytes(MESSAGE_BYTES)
    }

    async fn append(
        &mut self,
        (conversations, window, sessions): (usize, usize, usize),
        timing: Timing,
    ) -> Result<Vec<Outcome>, PeerError> {
        let body = BodySize::Bytes(MESSAGE_BYTES);
        let settings = SendSettings { conversations, window, sessions, body };
        match self.door {
            Door::Sessions => {
                let mut load = match self.kept.take() {
                    Some((kept, load)) if kept == settings => load,
                    _ => SendLoad::prepare(&self.target, &settings, Self::bodies()).await?,
                };
                let outcomes = self.measure(&mut load, Pace::Closed, timing).await?;
                match conversations >= KEPT_FROM {
                    true => self.kept = Some((settings, load)),
                    false => load.close().await,
                }
                Ok(outcomes)
            }
            Door::Api => {
                let mut load = ApiLoad::prepare(&self.target, &settings, Self::bodies()).await?;
                self.measure(&mut load, Pace::Closed, timing).await
            }
            Door::Xmpp => Err(PeerError::Unable("XMPP has no window of sends".into())),
        }
    }

    /// CPU and memory are those of all four processes.
    async fn by_xmpp(&self, load: &Load, timing: Timing) -> Result<Outcome, PeerError> {
        let (target, gauge) = (&self.target, Gauge::of_cluster(&self.target));
        let online = |n| xmpp::online(move || xmpp::our_client(target, n));
        match *load {
            Load::Chat { pairs } => {
                let chat = xmpp::Chat::connect(pairs, online).await?;
                settled::settle(target, self.shards).await?;
                let mut outcome = chat.run(&gauge, timing).await?;
                settled::charge(&mut outcome, timing, &settled::settle(target, self.shards).await?);
                Ok(outcome)
            }
            Load::Idle { connections } => idle::hold(&gauge, connections, timing, online).await,
            _ => Err(PeerError::unable("XMPP", load)),
        }
    }

    async fn fanout(&self, settings: FanoutSettings, pace: Pace, timing: Timing) -> Result<Vec<Outcome>, PeerError> {
        let mut load = FanoutLoad::prepare(&self.target, &settings, Self::bodies()).await?;
        let outcomes = self.measure(&mut load, pace, timing).await?;
        load.close().await;
        Ok(outcomes)
    }

    async fn pairs<F>(&self, pairs: usize, task: Task<F>, timing: Timing) -> Result<Vec<Outcome>, PeerError>
    where
        Pairs<F>: workers::Load,
    {
        let prepared = stream::iter(0..pairs).map(|n| self.pair(n)).buffered(CONNECTING);
        let mut load = Pairs { pairs: prepared.try_collect().await?, task };
        self.measure(&mut load, Pace::Closed, timing).await
    }

    /// What was prepared is on disk before, and what was measured afterwards: neither disturbs the other, nor who is next.
    async fn measure(
        &self,
        load: &mut impl workers::Load,
        pace: Pace,
        timing: Timing,
    ) -> Result<Vec<Outcome>, PeerError> {
        settled::settle(&self.target, self.shards).await?;
        let how = (Rhythm::Steady, pace, timing);
        let mut outcomes = workers::alone(&self.target, load, how, &Observer::default()).await?;
        let later = settled::settle(&self.target, self.shards).await?;
        outcomes.iter_mut().for_each(|outcome| settled::charge(outcome, timing, &later));
        Ok(outcomes)
    }

    async fn pair(&self, n: usize) -> Result<Pair, PeerError> {
        let run = rand::random::<u32>() as usize;
        let (one, other) = (self.target.user(&format!("one{n}"), run)?, self.target.user(&format!("other{n}"), run)?);
        let connect = async |user, number| {
            let builder = self.target.device(user, "phone", number)?;
            builder.connect().await.map_err(BenchError::client(format!("connect {user}")))
        };
        let (a, b) = (connect(&one, 2 * n).await?, connect(&other, 2 * n + 1).await?);
        let created = a.create_conversation(Create::direct(other)).await;
        let id = created.map_err(BenchError::client("create a conversation of two"))?.conversation;
        for client in [&a, &b] {
            client.subscribe(&id, From::Head).await.map_err(BenchError::client("subscribe"))?;
        }
        Ok((id, a, b))
    }

    async fn idle(&self, devices: usize, timing: Timing) -> Result<Vec<Outcome>, PeerError> {
        let settings = IdleSettings { devices, conversations: 0 };
        let mut load = IdleLoad::prepare(&self.target, &settings)?;
        let how = (Rhythm::Adding, Pace::Closed, timing);
        let mut outcomes = workers::alone(&self.target, &mut load, how, &Observer::default()).await?;
        load.close().await;
        for outcome in &mut outcomes {
            if let Some(bytes) = outcome.figures.get(IDLE_BYTES).copied() {
                outcome.figures.insert(idle::BYTES.into(), bytes);
            }
        }
        Ok(outcomes)
    }
}

/// A conversation of two, and their devices.
type Pair = (ConversationId, Client, Client);

/// What the `n`-th pair does until it is told to stop.
type Task<F> = fn(usize, Pair, Arc<Meters>, Stop) -> F;

/// Pairs that talk, or signal.
struct Pairs<F> {
    pairs: Vec<Pair>,
    task: Task<F>,
}

impl<F: Future<Output = Result<(), BenchError>> + Send + 'static> workers::Load for Pairs<F> {
    async fn run(&mut self, _: Pace, stage: &mut Stage) -> Result<(), BenchError> {
        let (meters, stop) = (Arc::new(Meters::default()), Stop::default());
        stage.gather(self.pairs.len()).await?;
        let pairs = std::mem::take(&mut self.pairs).into_iter().enumerate();
        let tasks = Tasks::start(pairs.map(|(n, pair)| (self.task)(n, pair, Arc::clone(&meters), stop.clone())));
        let measured = stage.measure(&meters).await;
        stop.now();
        tasks.ended().await?.into_iter().collect::<Result<(), BenchError>>()?;
        measured
    }
}

/// One says something, and when it is acknowledged and the other has it, he answers. Each message that arrived counts.
async fn talk(n: usize, (id, one, other): Pair, meters: Arc<Meters>, stop: Stop) -> Result<(), BenchError> {
    let (mut from, mut to) = (&one, &other);
    while !stop.is_set() {
        let began = Instant::now();
        let said = from.send_pipelined(&id, Message::bytes(String::new(), vec![0x2a; MESSAGE_BYTES])).await;
        let answer = said.map_err(BenchError::client("send"))?;
        let sent = answer.await.map_err(BenchError::client("send"))?;
        let is_it = |incoming: &Incoming| matches!(incoming, Incoming::Event { event, .. } if event.seq == sent.seq);
        arrives(to, "a message", ARRIVES_WITHIN, is_it).await?;
        meters.units.note_one(n, began.elapsed());
        std::mem::swap(&mut from, &mut to);
    }
    one.close().await;
    other.close().await;
    Ok(())
}

/// The next signal when the last one has come. Until the first has, they go again: the gateway may not know yet that both
/// follow the conversation. After that a lost one is an error.
async fn signal(n: usize, (id, one, other): Pair, meters: Arc<Meters>, stop: Stop) -> Result<(), BenchError> {
    let (body, mut patience) = (Bytes::from(vec![0x2a; MESSAGE_BYTES]), SIGNAL_AGAIN);
    let deadline = Instant::now() + ARRIVES_WITHIN;
    while !stop.is_set() {
        let began = Instant::now();
        one.signal(&id, "", body.clone()).await.map_err(BenchError::client("signal"))?;
        let comes = async {
            while let Some(incoming) = other.next().await {
                if matches!(incoming, Incoming::Signal { .. }) {
                    return;
                }
            }
        };
        match timeout(patience, comes).await {
            Ok(()) => {
                patience = ARRIVES_WITHIN;
                meters.units.note_one(n, began.elapsed());
            }
            Err(_) if patience == SIGNAL_AGAIN && Instant::now() < deadline => {}
            Err(_) => return Err(BenchError::Late("a signal".into())),
        }
    }
    one.close().await;
    other.close().await;
    Ok(())
}

impl Peer for Ours {
    fn run<'a>(&'a mut self, load: &'a Load, timing: Timing) -> LocalBoxFuture<'a, Result<Outcome, PeerError>> {
        Box::pin(async move {
            let timing = Timing { repeats: 1, ..timing };
            self.target = self.local.target()?;
            if self.door == Door::Xmpp {
                return self.by_xmpp(load, timing).await;
            }
            let one = FanoutSettings { body: BodySize::Bytes(MESSAGE_BYTES), ..FanoutSettings::default() };
            let outcomes = match *load {
                Load::Append { conversations, window } => self.append((conversations, window, 1), timing).await?,
                Load::Spread { conversations, devices, window } => {
                    self.append((conversations, window, devices), timing).await?
                }
                Load::Cursors { devices, window } => {
                    let settings = FanoutSettings { devices, window, cursors: true, ..one };
                    self.fanout(settings, Pace::Closed, timing).await?
                }
                Load::Fanout { devices, rate_per_s } | Load::Broadcast { devices, rate_per_s } => {
                    let settings = FanoutSettings { devices, window: FLOOD_WINDOW, ..one };
                    let pace = rate_per_s.map_or(Pace::Closed, |rate_per_s| Pace::Open { rate_per_s });
                    self.fanout(settings, pace, timing).await?
                }
                Load::Steady { conversations, readers, rate_per_s } => {
                    let settings = SteadySettings { conversations, readers, body: one.body };
                    let mut load = SteadyLoad::prepare(&self.target, &settings, Self::bodies()).await?;
                    let outcomes = self.measure(&mut load, Pace::Open { rate_per_s }, timing).await?;
                    load.close().await;
                    outcomes
                }
                Load::Chat { pairs } => self.pairs(pairs, talk, timing).await?,
                Load::Idle { connections } => self.idle(connections, timing).await?,
                Load::Handshakes { window, back } => {
                    let settings = ConnectSettings { concurrency: window, resumed: false, back };
                    let mut load = ConnectLoad::prepare(&self.target, &settings)?;
                    let outcomes = self.measure(&mut load, Pace::Closed, timing).await?;
                    load.close().await;
                    outcomes
                }
                Load::Signals => self.pairs(1, signal, timing).await?,
                Load::Parked => vec![parked::hold(&self.target, timing).await?],
                Load::Echo | Load::Raw => return Err(PeerError::unable("a Stentor cluster", load)),
            };
            outcomes.into_iter().next().ok_or_else(|| PeerError::failed("measure", "there was no outcome"))
        })
    }
}
