//! Watches a cluster through one fault, simulated or real. It sends to every shard through every gateway, reads at every
//! broker, and samples readiness and diagnosis. Unlike a device, it never changes its gateway.

use std::{sync::Arc, time::Duration};

use futures_util::{StreamExt, future::join_all, stream};
use parking_lot::Mutex;
use stentor_client::{Client, MemoryCursors};
use stentor_proto::{
    ids::Slot,
    method::{Method, conversations, messages, presence},
    v1,
};
use stentor_transport::{grpc::Channel, unary};
use tokio::time::{Instant, sleep, timeout};
use tonic::metadata::MetadataMap;

use crate::{
    invariants::availability::{Diagnosis, Expected, SERVES_WITHIN, Samples, TELLS_WITHIN},
    oracle::Device,
    workload::Connect,
};

const INTERVAL: Duration = Duration::from_millis(500);
/// I8: presence converges this soon after the cluster has recovered.
const PRESENCE_WITHIN: Duration = Duration::from_secs(10);
/// The second of these users disconnects during the fault.
const USERS: [&str; 2] = ["stayer", "leaver"];

/// A cluster as its operator sees it.
pub(crate) trait Monitored {
    /// What a gateway's readiness probe says.
    async fn is_ready(&self, gateway: usize) -> bool;
    /// `None` if the cluster cannot be asked.
    async fn diagnose(&self) -> Option<Diagnosis>;
}

/// The API of each node, and a user's token.
pub(crate) struct Endpoints {
    pub(crate) gateways: Vec<Channel>,
    pub(crate) brokers: Vec<Channel>,
    pub(crate) app: String,
    pub(crate) token: String,
    /// Data shards, which divide the slots evenly.
    pub(crate) shards: usize,
}

/// See the module.
pub(crate) struct Monitor {
    endpoints: Endpoints,
    /// A conversation in each shard, and its highest acknowledged seq.
    conversations: Vec<(String, Mutex<u64>)>,
    /// The sessions of [`USERS`].
    devices: Vec<Client>,
    stale_reads: Mutex<Vec<String>>,
}

impl Monitor {
    /// Creates its conversations. The cluster must be healthy.
    pub(crate) async fn begin(endpoints: Endpoints, connect: &impl Connect) -> Result<Self, String> {
        let shard_of = |id: &String| usize::from(Slot::of(&endpoints.app, id).0) * endpoints.shards / 16_384;
        let in_shard = |shard| (0..10_000).map(|n| format!("monitor-{n}")).find(|id| shard_of(id) == shard);
        let conversations = (0..endpoints.shards).filter_map(in_shard).map(|id| (id, Mutex::new(0))).collect();
        let mut monitor = Self { endpoints, conversations, devices: Vec::new(), stale_reads: Mutex::default() };
        for user in USERS {
            let connected = connect.connect(&Device::new(user, "phone"), Arc::new(MemoryCursors::new()), 0).await;
            monitor.devices.push(connected.map_err(|error| error.to_string())?);
        }
        for (id, _) in &monitor.conversations {
            let (kind, participants) = (v1::ConversationKind::Group.into(), USERS.map(String::from).into());
            let request = v1::CreateRequest { conversation: id.clone(), kind, participants, ..Default::default() };
            monitor.call::<conversations::Create>(&monitor.endpoints.brokers[0], request).await?;
        }
        Ok(monitor)
    }

    async fn call<M: Method>(&self, node: &Channel, request: M::Request) -> Result<M::Response, String> {
        let mut metadata = MetadataMap::new();
        let bearer = format!("Bearer {}", self.endpoints.token).parse().map_err(|_| "the token is not text")?;
        metadata.insert("authorization", bearer);
        let response = timeout(SERVES_WITHIN, unary::call::<M>(node.clone(), metadata, &request)).await;
        response.map_err(|_| "timeout")?.map_err(|status| status.to_string())
    }

    /// Samples until `fault` returns.
    pub(crate) async fn during<T>(&self, cluster: &impl Monitored, fault: impl Future<Output = T>) -> (T, Samples) {
        let (began, samples) = (Instant::now(), &Mutex::new(Samples::default()));
        let gateways = 0..self.endpoints.gateways.len();
        let pairs = |nodes: usize| (0..nodes).flat_map(|node| (0..self.conversations.len()).map(move |n| (node, n)));
        samples.lock().acknowledged.extend(pairs(gateways.len()).map(|pair| (pair, Vec::new())));
        let send = |pair| async move {
            if self.send(pair).await {
                samples.lock().acknowledged.entry(pair).or_default().push(began.elapsed());
            }
        };
        let probe = |gateway| async move {
            if !cluster.is_ready(gateway).await {
                samples.lock().unready.entry(gateway).or_default().push(began.elapsed());
            }
        };
        // A round does not wait for the previous one, so a call that hangs hides no recovery.
        let rounds = stream::repeat(()).then(|()| sleep(INTERVAL)).for_each_concurrent(None, |()| async {
            let reads = join_all(pairs(self.endpoints.brokers.len()).map(|pair| self.read(pair)));
            tokio::join!(join_all(pairs(gateways.len()).map(send)), join_all(gateways.clone().map(probe)), reads);
        });
        let diagnoses = stream::repeat(()).then(|()| sleep(2 * INTERVAL)).for_each(|()| async {
            let asked = began.elapsed();
            let diagnosis = cluster.diagnose().await;
            samples.lock().diagnoses.extend(diagnosis.map(|it| (asked, began.elapsed(), it)));
        });
        let leave = async {
            sleep(4 * INTERVAL).await;
            self.devices[1].close().await;
        };
        let result = tokio::select! {
            biased;
            result = fault => result,
            _ = Box::pin(async { tokio::join!(rounds, diagnoses, leave) }) => unreachable!("sampling never ends"),
        };
        let samples = std::mem::take(&mut *samples.lock());
        (result, Samples { lasted: began.elapsed(), ..samples })
    }

    async fn send(&self, (gateway, shard): (usize, usize)) -> bool {
        let (conversation, acknowledged) = &self.conversations[shard];
        let request = v1::Send { conversation: conversation.clone(), text: "probe".into(), ..Default::default() };
        let Ok(sent) = self.call::<messages::Send>(&self.endpoints.gateways[gateway], request).await else {
            return false;
        };
        let mut acknowledged = acknowledged.lock();
        *acknowledged = sent.seq.max(*acknowledged);
        true
    }

    /// A lease read must see what was acknowledged before it began, also at a leader that was paused meanwhile.
    async fn read(&self, (broker, shard): (usize, usize)) {
        let (conversation, acknowledged) = &self.conversations[shard];
        let acknowledged = *acknowledged.lock();
        let request = v1::HistoryRequest { conversation: conversation.clone(), limit: 1, ..Default::default() };
        let page = self.call::<messages::History>(&self.endpoints.brokers[broker], request).await;
        if let Some(head) = page.ok().map(|page| page.head).filter(|head| *head < acknowledged) {
            let stale = format!("I9: broker-{} read head {head} after {acknowledged} was acknowledged", broker + 1);
            self.stale_reads.lock().push(stale);
        }
    }

    /// Waits for the recovery of a healed cluster, and returns all violations.
    pub(crate) async fn verdict(&self, cluster: &impl Monitored, samples: &Samples, expected: Expected) -> Vec<String> {
        let mut found = samples.check(expected);
        found.extend(self.stale_reads.lock().first().cloned());
        found.extend(self.healthy(cluster).await.err().map(|state| format!("T: after the fault, {state}")));
        if expected.serves {
            found.extend(eventually(PRESENCE_WITHIN, async || self.check_presence().await).await.err());
        }
        found
    }

    /// Waits until all gateways are ready and the diagnosis blames nothing.
    pub(crate) async fn healthy(&self, cluster: &impl Monitored) -> Result<(), String> {
        let check = async || {
            let ready = join_all((0..self.endpoints.gateways.len()).map(|gateway| cluster.is_ready(gateway))).await;
            match cluster.diagnose().await {
                Some(it) if it.complaints.is_empty() && !it.calls_shards_lost && !ready.contains(&false) => Ok(()),
                diagnosis => Err(format!("readiness is {ready:?}, with {diagnosis:?}")),
            }
        };
        eventually(TELLS_WITHIN, check).await
    }

    async fn check_presence(&self) -> Result<(), String> {
        for gateway in &self.endpoints.gateways {
            let request =
                v1::GetPresenceRequest { conversations: vec![self.conversations[0].0.clone()], ..Default::default() };
            let users =
                self.call::<presence::Get>(gateway, request).await.map_err(|error| format!("I8: {error}"))?.users;
            let online = users.iter().filter(|it| it.state() != v1::PresenceState::Offline).map(|it| &it.user);
            if !online.eq([USERS[0]]) {
                return Err(format!("I8: a gateway shows {users:?}"));
            }
        }
        Ok(())
    }
}

pub(crate) async fn eventually(within: Duration, check: impl AsyncFn() -> Result<(), String>) -> Result<(), String> {
    let deadline = Instant::now() + within;
    loop {
        match check().await {
            Err(_) if Instant::now() < deadline => sleep(INTERVAL).await,
            result => return result,
        }
    }
}
