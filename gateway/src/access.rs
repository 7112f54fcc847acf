//! Reads revocations and suspensions from any broker, and ends the sessions that a change of them concerns.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures_util::{StreamExt, future::join, stream, stream::FuturesUnordered};
use hashbrown::{HashMap, HashSet};
use parking_lot::Mutex;
use stentor_api::Cluster;
use stentor_engine::meta::access::journal;
use stentor_proto::{
    Bytes,
    internal::{ReadAccessRequest, UserAccessRow, broker_client::BrokerClient},
    reason::Reason,
    v1::Refusal,
};
use stentor_transport::{
    Address,
    grpc::Channel,
    token::{BadToken, Caller},
};
use tokio::{
    sync::Notify,
    time::{Instant, sleep, timeout},
};

use crate::{core::Core, inbox::Inbox};

/// How long a broker may take before the next one is asked too.
const HEDGE_DELAY: Duration = Duration::from_millis(200);
const READ_TIMEOUT: Duration = Duration::from_secs(3);
/// Sessions that are checked concurrently.
const CONCURRENT_CHECKS: usize = 64;
/// The shortest time between two searches of all sessions for changed users.
const SEARCH_INTERVAL: Duration = Duration::from_millis(100);

/// The connections on which a gateway reads access rows.
pub(crate) struct Sources {
    channels: Mutex<HashMap<Address, Channel>>,
    /// The index of the broker that responded last.
    preferred: AtomicUsize,
}

impl Sources {
    /// The name spreads the gateways over the brokers.
    pub(crate) fn new(gateway: &str) -> Self {
        Self { channels: Mutex::default(), preferred: AtomicUsize::new(journal::tag(gateway.as_bytes()) as usize / 2) }
    }
}

/// Returns the first response. Each broker is asked at most once.
pub(crate) async fn read(core: &Core, keys: Vec<Bytes>, min_head: u64) -> Result<Vec<UserAccessRow>, Refusal> {
    let (brokers, preferred) = (core.brokers(), &core.access_sources.preferred);
    let request = ReadAccessRequest { keys, min_head, cluster_id: core.cluster_id() };
    let (first, deadline) = (preferred.load(Ordering::Relaxed), Instant::now() + READ_TIMEOUT);
    let (mut turns, mut pending) = (first..first + brokers.len(), FuturesUnordered::new());
    while Instant::now() < deadline {
        if let Some(turn) = turns.next() {
            let index = turn % brokers.len();
            let reading = read_at(core, &brokers[index].addr, request.clone());
            pending.push(async move { (index, reading.await) });
        }
        match timeout(HEDGE_DELAY, pending.next()).await {
            Ok(Some((index, Some(rows)))) => {
                preferred.store(index, Ordering::Relaxed);
                return Ok(rows);
            }
            Ok(None) => break,
            Ok(Some((_, None))) | Err(_) => {}
        }
    }
    // The next read starts with the brokers that this one has not reached.
    preferred.store(turns.start % brokers.len().max(1), Ordering::Relaxed);
    Err(Reason::Unavailable.refusal())
}

async fn read_at(core: &Core, broker: &Address, request: ReadAccessRequest) -> Option<Vec<UserAccessRow>> {
    let response = BrokerClient::new(channel(core, broker)?).read_access(request).await;
    let response = response.inspect_err(|status| tracing::debug!(%broker, %status, "cannot read revocations"));
    Some(response.ok()?.into_inner().rows)
}

fn channel(core: &Core, broker: &Address) -> Option<Channel> {
    let mut channels = core.access_sources.channels.lock();
    if !channels.contains_key(broker) {
        channels.retain(|addr, _| core.brokers().iter().any(|known| known.addr == *addr));
        channels.insert(broker.clone(), core.host.channel(broker.clone(), core.peer_tls.get()?).ok()?);
    }
    channels.get(broker).cloned()
}

impl Core {
    pub(crate) fn cluster(&self) -> &dyn Cluster {
        self
    }

    /// The owner of a device's token that is valid now.
    pub async fn authenticate(&self, token: &str) -> Result<Caller, Refusal> {
        Ok(self.cluster().admit_verified(self.verify(token)?).await?)
    }

    /// Whether a token may be revoked, as those of an erased user are.
    pub(crate) async fn may_be_erased(&self, caller: Option<&Caller>) -> bool {
        let Some(caller) = caller else { return false };
        self.keys().check(caller, self.wall_ms() / 1_000) == Err(BadToken::Revoked)
            || matches!(self.cluster().check_access(caller).await, Err(BadToken::Revoked | BadToken::Unchecked))
    }

    /// Covers the changes between a session's authentication and its registration.
    pub(crate) fn recheck_new(self: &Arc<Self>, session: &Arc<Inbox>) {
        if self.services.access.head() > 0 {
            let (core, session) = (self.clone(), session.clone());
            tokio::spawn(async move { core.recheck(session).await });
        }
    }

    /// Follows the journal until the task is dropped. After a gap it checks all sessions, which does not delay later changes.
    pub(crate) async fn recheck_sessions(self: Arc<Self>) {
        let (mut changes, mut head, gap) = (self.services.access.watch(), 0, Notify::new());
        changes.mark_changed();
        let follow = async {
            while changes.changed().await.is_ok() {
                let latest = journal::after(&changes.borrow_and_update(), head);
                if journal::since(&latest, std::mem::replace(&mut head, latest.head)).is_none() {
                    gap.notify_one();
                }
                let tags: HashSet<u32> = latest.tags.into_iter().collect();
                let sessions =
                    self.places.read().matching(|it| it.access_tags.lock().iter().any(|tag| tags.contains(tag)));
                join(self.recheck_all(sessions), sleep(SEARCH_INTERVAL)).await;
            }
        };
        let catch_up = async {
            loop {
                gap.notified().await;
                let sessions = self.places.read().everybody();
                self.recheck_all(sessions).await;
            }
        };
        tokio::select! { biased; () = follow => {}, () = catch_up => {} }
    }

    async fn recheck_all(&self, sessions: Vec<Arc<Inbox>>) {
        stream::iter(sessions).for_each_concurrent(CONCURRENT_CHECKS, |session| self.recheck(session)).await;
    }

    /// A failed read is retried once, and then ends the session.
    async fn recheck(&self, session: Arc<Inbox>) {
        let Some(caller) = session.caller() else { return };
        let mut checked = self.cluster().check_access(&caller).await;
        if checked == Err(BadToken::Unchecked) {
            sleep(HEDGE_DELAY).await;
            checked = self.cluster().check_access(&caller).await;
        }
        if let Err(why) = checked {
            session.disown(why);
        }
    }
}
