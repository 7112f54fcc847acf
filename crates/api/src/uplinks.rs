//! The `Attach` lines from a node of any role to the brokers. A line goes through another broker while the direct link is
//! down. Its pings measure the round trip and carry the node's report.

use std::{
    collections::BTreeMap,
    future::{pending, ready},
    io,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use futures_util::{Stream, StreamExt, future::select_ok, stream};
use parking_lot::Mutex;
use prometheus_client::metrics::{family::Family, gauge::Gauge};
use stentor_control::health::{NEWS, faults, round_trip::RoundTrip};
use stentor_proto::{
    ids::BrokerId,
    internal::{
        BrokerBatch, GatewayBatch, GatewayFrame, LinkReport, NodeReport, Ping, Pong, broker_frame, gateway_frame,
    },
    line,
    v1::NodeFault,
};
use stentor_transport::{
    Host,
    line::{Dialler, Line, LineError},
};
use tokio::time::{Instant, sleep, timeout};

/// Brokers ping twice as often, since their leaders step down by the result.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The direct link gets this long before a relay is tried beside it.
const HEAD_START: Duration = Duration::from_millis(500);
/// How often a relayed line tries the direct link.
const DIRECT_RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Reports leave out the links that are faster.
const REPORTED_ROUND_TRIP_MS: u64 = 50;
/// The time in a slower response is stale.
const FRESH_TIME_MS: u64 = 1_000;

/// 1 for each current fault, by kind and peer.
pub type FaultGauges = Family<[(&'static str, String); 2], Gauge>;

/// One node's paths to all brokers.
pub struct Uplinks {
    host: Host,
    origin: Instant,
    paths: Mutex<BTreeMap<BrokerId, Arc<Path>>>,
    /// The report without links and clock.
    own: Mutex<NodeReport>,
    published: Mutex<Vec<NodeFault>>,
    gauges: FaultGauges,
}

struct Path {
    dialler: Dialler,
    state: Mutex<PathState>,
}

#[derive(Default)]
struct PathState {
    down_since: Option<Instant>,
    relay: Option<BrokerId>,
    round_trip: RoundTrip,
}

impl PathState {
    fn down() -> Self {
        Self { down_since: Some(Instant::now()), ..Self::default() }
    }

    fn is_direct(&self) -> bool {
        self.down_since.is_none() && self.relay.is_none()
    }
}

impl Uplinks {
    /// `own` has the node's name.
    pub fn new(host: Host, own: NodeReport, gauges: FaultGauges) -> Arc<Self> {
        // A family without a series would be missing from the scrape.
        gauges.get_or_create(&[("kind", "clock".into()), ("peer", String::new())]).set(0);
        let (paths, published) = Default::default();
        Arc::new(Self { host, origin: Instant::now(), paths, own: Mutex::new(own), published, gauges })
    }

    /// Adds the path to a broker until the result is dropped.
    pub fn add(self: &Arc<Self>, broker: BrokerId, dialler: Dialler) -> Uplink {
        let path = Arc::new(Path { dialler, state: Mutex::new(PathState::down()) });
        self.paths.lock().insert(broker, path.clone());
        Uplink { all: self.clone(), broker, path }
    }

    /// Reads or changes what the node reports about itself.
    pub fn own<T>(&self, access: impl FnOnce(&mut NodeReport) -> T) -> T {
        access(&mut self.own.lock())
    }

    /// The node's current report.
    pub fn report(&self) -> NodeReport {
        let now_ms = self.now_ms();
        let link = |(broker, path): (&BrokerId, &Arc<Path>)| {
            let state = path.state.lock();
            let round_trip_ms = state.round_trip.sustained_ms(now_ms);
            (!state.is_direct() || round_trip_ms >= REPORTED_ROUND_TRIP_MS).then(|| LinkReport {
                broker: broker.0,
                round_trip_ms,
                down_ms: state.down_since.map(|since| since.elapsed().as_millis() as u64),
                relay: state.relay.map_or(0, |relay| relay.0),
            })
        };
        let links = self.paths.lock().iter().filter_map(link).collect();
        let ahead_ms = self.host.machine_ms().wrapping_sub(self.host.wall_ms()) as i64;
        NodeReport { links, ahead_ms, ..self.own.lock().clone() }
    }

    /// Updates the node's metric of faults, and logs those that have begun or ended.
    pub fn publish_faults(&self, name: impl Fn(BrokerId) -> String) {
        let labels = |fault: &NodeFault| [("kind", fault.kind.clone()), ("peer", fault.peer.clone())];
        let lacks = |all: &[NodeFault], it: &NodeFault| all.iter().all(|other| labels(other) != labels(it));
        let now = faults::of(&self.report(), name);
        let before = std::mem::replace(&mut *self.published.lock(), now.clone());
        for fault in before.iter().filter(|fault| lacks(&now, fault)) {
            self.gauges.get_or_create(&labels(fault)).set(0);
            tracing::info!(target: NEWS, event = "fault_ended", kind = fault.kind, "ended: {}", fault.text);
        }
        for fault in now.iter().filter(|fault| lacks(&before, fault)) {
            self.gauges.get_or_create(&labels(fault)).set(1);
            tracing::info!(target: NEWS, event = "fault", kind = fault.kind, "{}", fault.text);
        }
    }

    /// The latest round trip to a broker.
    pub fn round_trip_ms(&self, broker: BrokerId) -> u64 {
        self.paths.lock().get(&broker).map_or(0, |path| path.state.lock().round_trip.latest_ms())
    }

    /// The dialler of a broker whose direct link works.
    pub fn direct(&self, broker: BrokerId) -> Option<Dialler> {
        self.paths.lock().get(&broker).filter(|path| path.state.lock().is_direct()).map(|path| path.dialler.clone())
    }

    fn now_ms(&self) -> u64 {
        self.origin.elapsed().as_millis() as u64
    }

    /// Opens a line through the faster of two random brokers. The next attempt may pick better ones.
    async fn dial_relayed(&self, target: BrokerId) -> Option<(Line, Option<BrokerId>)> {
        let brokers: Vec<BrokerId> = self.paths.lock().keys().copied().collect();
        let relays: Vec<_> = brokers.into_iter().filter_map(|broker| Some((broker, self.direct(broker)?))).collect();
        let first = (self.host.random::<u32>() as usize).checked_rem(relays.len())?;
        let mut attempts = Vec::new();
        for n in first..first + relays.len().min(2) {
            let (relay, dialler) = &relays[n % relays.len()];
            attempts.push(Box::pin(async move { dialler.dial_relayed(target).await.map(|line| (line, Some(*relay))) }));
        }
        Some(select_ok(attempts).await.ok()?.0)
    }
}

/// The path to one broker.
pub struct Uplink {
    all: Arc<Uplinks>,
    broker: BrokerId,
    path: Arc<Path>,
}

impl Uplink {
    /// Opens a line, greets the broker, and talks as [`Line::talk`] does. A relayed line also ends when the direct link
    /// works again.
    pub async fn talk(
        &self,
        cluster_id: String,
        max_bytes: usize,
        outgoing: impl Stream<Item = GatewayBatch>,
        mut hear: impl FnMut(BrokerBatch),
    ) -> Result<(), LineError> {
        let began = Instant::now();
        let (line, relay) = self.dial().await?;
        let dial_time = began.elapsed().max(HEAD_START);
        let greeting = self.all.own(|own| line::greeting(own, cluster_id));
        // `None` ends the line with the caller's stream.
        let outgoing = outgoing.map(Some).chain(stream::iter([None]));
        let outgoing = stream::select(outgoing, self.pings().map(Some)).scan((), |(), batch| ready(batch));
        let outgoing = stream::iter([GatewayBatch { frames: greeting.into() }]).chain(outgoing);
        let mut is_up = false;
        let hear = |batch: BrokerBatch| {
            if !std::mem::replace(&mut is_up, true) {
                *self.path.state.lock() = PathState { relay, ..PathState::default() };
            }
            for frame in &batch.frames {
                if let Some(broker_frame::Frame::Pong(pong)) = &frame.frame {
                    self.received(pong);
                }
            }
            hear(batch);
        };
        let ended = tokio::select! {
            biased;
            ended = line.talk(max_bytes, outgoing, hear) => ended,
            () = self.until_direct(dial_time), if relay.is_some() => Ok(()),
        };
        if is_up {
            *self.path.state.lock() = PathState::down();
        }
        ended
    }

    async fn dial(&self) -> io::Result<(Line, Option<BrokerId>)> {
        let mut direct = pin!(self.path.dialler.dial(line::ATTACH));
        let relayed = async {
            sleep(HEAD_START).await;
            let Some(line) = self.all.dial_relayed(self.broker).await else { return pending().await };
            line
        };
        let error = tokio::select! {
            biased;
            dialled = &mut direct => match dialled {
                Ok(line) => return Ok((line, None)),
                Err(error) => error,
            },
            line = relayed => return Ok(line),
        };
        // A firewall may reject at once. A relay that hangs must not delay the next direct attempt.
        timeout(HEAD_START, self.all.dial_relayed(self.broker)).await.ok().flatten().ok_or(error)
    }

    /// Returns when a direct line opens as fast as the relayed one did.
    async fn until_direct(&self, dial_time: Duration) {
        loop {
            sleep(DIRECT_RETRY_INTERVAL).await;
            if let Ok(Ok(_)) = timeout(dial_time, self.path.dialler.dial(line::ATTACH)).await {
                return;
            }
        }
    }

    /// All lines of a node ping at the same moments, which saves an idle node most of its wake-ups.
    fn pings(&self) -> impl Stream<Item = GatewayBatch> {
        let interval_ms = PING_INTERVAL.as_millis() as u64 / self.all.own(|own| if own.broker > 0 { 2 } else { 1 });
        stream::unfold(0, move |delay_ms| async move {
            sleep(Duration::from_millis(delay_ms)).await;
            let sent_ms = self.all.now_ms();
            self.path.state.lock().round_trip.sent(sent_ms);
            let ping = gateway_frame::Frame::Ping(Ping { sent_ms, report: Some(self.all.report()) });
            let batch = GatewayBatch { frames: vec![GatewayFrame { frame: Some(ping) }] };
            Some((batch, interval_ms - sent_ms % interval_ms))
        })
    }

    fn received(&self, pong: &Pong) {
        let now_ms = self.all.now_ms();
        self.path.state.lock().round_trip.received(pong.sent_ms, now_ms);
        if pong.agreed_time_ms > 0 && now_ms.saturating_sub(pong.sent_ms) <= FRESH_TIME_MS {
            self.all.host.set_cluster_time(pong.agreed_time_ms);
        }
    }
}

impl Drop for Uplink {
    fn drop(&mut self) {
        // A path to the broker's new address may have taken its place.
        self.all.paths.lock().retain(|_, path| !Arc::ptr_eq(path, &self.path));
    }
}
