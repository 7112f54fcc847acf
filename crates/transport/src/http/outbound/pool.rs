//! Connection pools by origin, which replace dead and closing connections.
//!
//! A balancer can keep connections open and forward nothing, which TCP does not notice. HTTP/1 has no ping, and each pooled
//! connection would cost one request. So one timeout or broken connection discards the whole pool.

use std::{
    collections::BTreeMap,
    error::Error,
    sync::{Arc, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper_util::{
    client::legacy::{
        Client,
        connect::{Connected, capture_connection},
    },
    rt::{TokioExecutor, TokioTimer},
};
use parking_lot::Mutex;
use tokio::{
    sync::OnceCell,
    task::AbortHandle,
    time::{Instant, sleep, timeout_at},
};

use super::{
    OutboundError, Request, Response, Url,
    connect::{Connector, Dialer},
    pinned::Pinned,
};

const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// An HTTP/2 connection with open requests is pinged after this much silence, and has as long to respond.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// A request that its caller cancels after this long counts as a timeout.
const CANCELLED_AS_TIMEOUT: Duration = Duration::from_secs(1);
/// A request on a reused HTTP/1 connection is hedged on a new one after this long.
pub(super) const HEDGE_DELAY: Duration = Duration::from_secs(20);
/// Requests that begin within this time of each other are a burst.
pub(super) const BURST_INTERVAL: Duration = Duration::from_millis(500);
/// How often a request is repeated while `GOAWAY` leaves it unprocessed.
pub(super) const MAX_GOAWAY_REPEATS: usize = 16;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    origin: String,
    /// HTTP/1 connections are reused only within a burst. This is for requests that cannot be repeated, and for those with
    /// a long timeout: a slow peer looks like a dead connection, and should not get hedged requests.
    is_short_lived: bool,
}

pub(super) struct Pools {
    pub(super) dialer: Arc<Dialer>,
    pinned: Option<Arc<Pinned>>,
    by_origin: Mutex<BTreeMap<Key, Arc<Pool>>>,
}

struct Pool {
    client: Client<Connector, Full<Bytes>>,
    /// Whether the first connection has negotiated HTTP/2. Requests wait for it, or each would open one of its own.
    first_connection: OnceCell<Result<bool, OutboundError>>,
    /// When the request with the latest response began.
    last_answered: Mutex<Option<Instant>>,
    expiry: AbortHandle,
}

enum Failure {
    Connect(OutboundError),
    /// The connection has ended under the request.
    Closed(OutboundError),
    /// The peer has retired its HTTP/2 connection without processing the request.
    GoAway(OutboundError),
}

fn is_graceful_goaway(error: &(dyn Error + 'static)) -> bool {
    std::iter::successors(Some(error), |&cause| cause.source())
        .filter_map(|cause| cause.downcast_ref::<h2::Error>())
        .any(|cause| cause.is_go_away() && cause.is_remote() && cause.reason() == Some(h2::Reason::NO_ERROR))
}

type Attempt = Result<http::Response<Incoming>, Failure>;

impl Pool {
    async fn request(&self, mut request: http::Request<Full<Bytes>>) -> Attempt {
        let mut connection = capture_connection(&mut request);
        let mut sending = self.client.request(request);
        let mut early = None;
        let connect = async {
            early = tokio::select! {
                biased;
                result = &mut sending => Some(result),
                () = async { connection.wait_for_connection_metadata().await; } => None,
            };
            let is_http2 = connection.connection_metadata().as_ref().is_some_and(Connected::is_negotiated_h2);
            match &early {
                Some(Err(error)) if error.is_connect() => Err(OutboundError::caused_by(error)),
                _ => Ok(is_http2),
            }
        };
        self.first_connection.get_or_init(|| connect).await.clone().map_err(Failure::Connect)?;
        let result = match early {
            Some(result) => result,
            None => sending.await,
        };
        result.map_err(|error| {
            let cause = OutboundError::caused_by(&error);
            if error.is_connect() {
                Failure::Connect(cause)
            } else if is_graceful_goaway(&error) {
                Failure::GoAway(cause)
            } else {
                Failure::Closed(cause)
            }
        })
    }

    fn is_http2(&self) -> bool {
        self.first_connection.get() == Some(&Ok(true))
    }

    fn last_answered(&self) -> Option<Instant> {
        *self.last_answered.lock()
    }

    fn is_usable(&self, key: &Key) -> bool {
        match self.first_connection.get() {
            Some(Err(_)) => false,
            Some(Ok(false)) if key.is_short_lived => {
                self.last_answered().is_none_or(|at| at.elapsed() < BURST_INTERVAL)
            }
            _ => true,
        }
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.expiry.abort();
    }
}

/// A request's use of a pool. Other requests on a discarded pool run to their end.
struct Checkout {
    pools: Arc<Pools>,
    key: Key,
    pool: Arc<Pool>,
    answered_before: Option<Instant>,
    /// `None` once the request has a result.
    overdue_at: Option<Instant>,
}

impl Checkout {
    async fn request(mut self, request: http::Request<Full<Bytes>>) -> Attempt {
        let began = Instant::now();
        let attempt = self.pool.request(request).await;
        self.overdue_at = None;
        match &attempt {
            Ok(_) => *self.pool.last_answered.lock() = Some(began),
            Err(Failure::Closed(_) | Failure::GoAway(_)) => self.pools.discard(&self.key, &self.pool),
            Err(Failure::Connect(_)) => {}
        }
        attempt
    }
}

impl Drop for Checkout {
    fn drop(&mut self) {
        let is_alive = self.pool.is_http2() && self.pool.last_answered() != self.answered_before;
        if !is_alive && self.overdue_at.is_some_and(|at| Instant::now() >= at) {
            self.pools.discard(&self.key, &self.pool);
        }
    }
}

impl Pools {
    pub(super) fn new(dialer: Arc<Dialer>) -> Arc<Self> {
        Self::pinned(dialer, None)
    }

    pub(super) fn pinned(dialer: Arc<Dialer>, pinned: Option<Arc<Pinned>>) -> Arc<Self> {
        Arc::new(Self { dialer, pinned, by_origin: Mutex::default() })
    }

    pub(super) async fn send(self: Arc<Self>, url: Url, request: Request) -> Result<Response, OutboundError> {
        let (deadline, max_bytes) = (Instant::now() + request.timeout, request.max_response_bytes);
        let (may_repeat, is_long) = (request.may_repeat, request.timeout > HEDGE_DELAY);
        let key = Key { origin: url.origin().ascii_serialization(), is_short_lived: is_long || !may_repeat };
        let request = request.into_http(url)?;
        let attempts = async move {
            let checkout = self.checkout(&key, deadline);
            let pool = checkout.pool.clone();
            let may_hedge = may_repeat && is_long && checkout.answered_before.is_some() && !pool.is_http2();
            let mut first = checkout.request(request.clone()).boxed();
            let ended = tokio::select! {
                biased;
                attempt = &mut first => Some(attempt),
                () = sleep(HEDGE_DELAY), if may_hedge => None,
            };
            let is_hedged = match ended {
                None => true,
                Some(Err(Failure::Closed(_) | Failure::GoAway(_))) if may_repeat => false,
                Some(attempt) => return attempt,
            };
            self.discard(&key, &pool);
            if !is_hedged {
                return self.repeat(key, deadline, request, pool.is_http2()).boxed().await;
            }
            let second = self.checkout(&key, deadline).request(request).boxed();
            futures_util::future::select_ok([first, second]).await.map(|(response, _)| response)
        };
        match timeout_at(deadline, attempts).await.map_err(|_| OutboundError::Timeout)? {
            Ok(response) => Ok(Response::read(response, deadline, max_bytes).await),
            Err(Failure::Connect(error) | Failure::Closed(error) | Failure::GoAway(error)) => Err(error),
        }
    }

    /// Sends a request again whose connection has ended.
    async fn repeat(
        self: Arc<Self>,
        key: Key,
        deadline: Instant,
        request: http::Request<Full<Bytes>>,
        is_http2: bool,
    ) -> Attempt {
        if !is_http2 {
            // The shared pool could hand out another used connection that the peer is closing.
            let unshared = self.create(&key);
            return unshared.request(request).await;
        }
        // A peer that limits the requests per connection needs several connections for a burst.
        for _ in 1..MAX_GOAWAY_REPEATS {
            let attempt = self.checkout(&key, deadline).request(request.clone()).await;
            if !matches!(attempt, Err(Failure::GoAway(_))) {
                return attempt;
            }
        }
        self.checkout(&key, deadline).request(request).await
    }

    fn checkout(self: &Arc<Self>, key: &Key, deadline: Instant) -> Checkout {
        let mut by_origin = self.by_origin.lock();
        if by_origin.get(key).is_some_and(|pool| !pool.is_usable(key)) {
            by_origin.remove(key);
        }
        let pool = by_origin.entry(key.clone()).or_insert_with(|| self.create(key)).clone();
        let overdue_at = Some(deadline.min(Instant::now() + CANCELLED_AS_TIMEOUT));
        Checkout { pools: self.clone(), key: key.clone(), answered_before: pool.last_answered(), pool, overdue_at }
    }

    fn create(self: &Arc<Self>, key: &Key) -> Arc<Pool> {
        let client = Client::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .pool_idle_timeout(IDLE_TIMEOUT)
            .http2_keep_alive_interval(PING_INTERVAL)
            .http2_keep_alive_timeout(PING_INTERVAL)
            .build(Connector(self.dialer.clone(), self.pinned.clone()));
        let expiry = tokio::spawn(expire(Arc::downgrade(self), key.clone())).abort_handle();
        Arc::new(Pool { client, first_connection: OnceCell::new(), last_answered: Mutex::default(), expiry })
    }

    /// Requests that fail together replace their pool only once.
    fn discard(&self, key: &Key, pool: &Arc<Pool>) {
        let mut by_origin = self.by_origin.lock();
        if by_origin.get(key).is_some_and(|current| Arc::ptr_eq(current, pool)) {
            by_origin.remove(key);
        }
    }

    #[cfg(test)]
    pub(super) fn origins(&self) -> usize {
        self.by_origin.lock().len()
    }
}

/// Removes an idle pool, since users can name any number of origins.
async fn expire(pools: Weak<Pools>, key: Key) {
    loop {
        sleep(IDLE_TIMEOUT).await;
        let Some(pools) = pools.upgrade() else { return };
        let mut by_origin = pools.by_origin.lock();
        if by_origin.get(&key).and_then(|pool| pool.last_answered()).is_none_or(|at| at.elapsed() >= IDLE_TIMEOUT) {
            by_origin.remove(&key);
            return;
        }
    }
}
