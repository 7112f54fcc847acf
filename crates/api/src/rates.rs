//! Applies rate limits on a node. Every transport charges the same buckets, so more devices, sessions or transports give
//! a user no more. `cost` says what a method costs.

use parking_lot::Mutex;
use stentor_control::rate_limit::{Class, Connection, Cost, Limited, Limiter, Payer, Rates, Terms};
use stentor_flow::limits;
use stentor_proto::{
    ids::Slot,
    reason::Reason,
    v1::{Refusal, Sent},
};
use stentor_transport::token::{Caller, Claims};
use tokio::time::Instant;

use crate::{Cluster, Handlers, Services};

/// The locks over which buckets are spread, so that the sends of different users rarely wait for each other.
const STRIPES: usize = 64;

/// One lock, on cache lines of its own.
#[derive(Debug)]
#[repr(align(128))]
struct Stripe(Mutex<Limiter>);

fn stripes(capacity: usize) -> Box<[Stripe]> {
    (0..STRIPES).map(|_| Stripe(Mutex::new(Limiter::with_capacity(capacity)))).collect()
}

/// A node's rate limiter. The default has no rates of its own, and applies only those of presets and apps.
#[derive(Debug)]
pub struct RateLimiter {
    /// From the node's configuration.
    node: Rates,
    by_user: Box<[Stripe]>,
    /// For apps with rates of their own: a request is charged to its user and its app under one lock.
    by_app: Box<[Stripe]>,
    connections: Mutex<Limiter>,
    began: Instant,
}

impl Default for RateLimiter {
    fn default() -> Self {
        Self::new(Rates::default())
    }
}

impl RateLimiter {
    /// A limiter with a node's configured rates.
    pub fn new(node: Rates) -> Self {
        let (by_user, by_app) = (stripes(limits::RATES_REMEMBERED / STRIPES), stripes(limits::RATES_REMEMBERED));
        Self { node, by_user, by_app, connections: Mutex::default(), began: Instant::now() }
    }

    /// Ends what [`Budget::connect`] began.
    pub fn disconnect(&self, connection: Connection) {
        self.connections.lock().disconnect(connection);
    }

    /// The limiter that has a payer's buckets.
    fn stripe(&self, payer: Payer<'_>, terms: &Terms) -> &Mutex<Limiter> {
        let (stripes, user) =
            if terms.has_app_rates() { (&self.by_app, "") } else { (&self.by_user, payer.user.as_str()) };
        &stripes[usize::from(Slot::of(payer.app.as_str(), user).0) % STRIPES].0
    }

    fn now_ms(&self) -> u64 {
        self.began.elapsed().as_millis() as u64
    }
}

/// One caller's rates, as the app's configuration has them now.
pub struct Budget<'a> {
    cluster: &'a dyn Cluster,
    payer: Payer<'a>,
    terms: Terms,
}

impl<'a> Budget<'a> {
    /// The class of a verified caller.
    pub fn class_of(caller: &Caller) -> Class {
        match (caller.owner().admin, caller.guest) {
            (true, _) => Class::Backend,
            (false, true) => Class::Guest,
            (false, false) => Class::User,
        }
    }

    /// The budget on a device's connection.
    pub fn of_device(cluster: &'a dyn Cluster, payer: Payer<'a>) -> Self {
        let (node, config) = (cluster.services().rates.node, cluster.app_config(payer.app));
        let terms = match payer.class {
            Class::Backend => Terms::of_backend(node, &config),
            Class::User | Class::Guest => Terms::of_user(node, &config, cluster.safeguards().people_rates),
        };
        Self { cluster, payer, terms }
    }

    /// The budget for gRPC and JSON. A gateway's `sends` and `send_bytes` do not apply to backends there.
    pub fn of_caller(cluster: &'a dyn Cluster, caller: &'a Caller) -> Self {
        let class = Self::class_of(caller);
        let mut budget =
            Self::of_device(cluster, Payer { app: &caller.app, user: &caller.owner().user, class, device: None });
        if class == Class::Backend {
            budget.terms.node = budget.terms.node.without_sends();
        }
        if caller.bot.is_some() { budget.for_bot() } else { budget }
    }

    /// The same payer with the rates of a bot.
    #[must_use]
    pub fn for_bot(self) -> Self {
        Self { terms: Terms::of_bot(self.terms.node, &self.cluster.app_config(self.payer.app)), ..self }
    }

    /// Charges requests in order; see [`Limiter::admit`].
    pub fn admit_each(&self, costs: impl ExactSizeIterator<Item = Cost>) -> (usize, Option<Limited>) {
        if self.terms.is_unlimited() {
            return (costs.len(), None);
        }
        let rates = &self.cluster.services().rates;
        let now_ms = rates.now_ms();
        let (admitted, limited) =
            rates.stripe(self.payer, &self.terms).lock().admit(self.payer, &self.terms, costs, now_ms);
        if limited.is_some() {
            self.cluster.services().counters.rate_limited.inc();
        }
        (admitted, limited)
    }

    /// Says how long a request of this cost must wait, and charges nothing.
    pub(crate) fn check(&self, cost: Cost) -> Result<(), Limited> {
        if self.terms.is_unlimited() {
            return Ok(());
        }
        let Services { rates, counters, .. } = self.cluster.services();
        let now_ms = rates.now_ms();
        let limited = rates.stripe(self.payer, &self.terms).lock().check(self.payer, &self.terms, cost, now_ms);
        limited.inspect(|_| _ = counters.rate_limited.inc()).map_or(Ok(()), Err)
    }

    /// Charges one request, or says how long it must wait.
    pub fn try_admit(&self, cost: Cost) -> Result<(), Limited> {
        self.admit_each([cost].into_iter()).1.map_or(Ok(()), Err)
    }

    /// Charges one request, or refuses it with `RATE_LIMITED`.
    pub fn admit(&self, cost: Cost) -> Result<(), Refusal> {
        self.try_admit(cost).map_err(|limited| limited.refusal(self.cluster.host().wall_ms()))
    }

    /// Charges numbered sends that were refused because their sender is no participant.
    pub fn charge_stranger(&self, sends: usize) {
        let rates = &self.cluster.services().rates;
        let now_ms = rates.now_ms();
        rates.stripe(self.payer, &self.terms).lock().charge_stranger(self.payer, &self.terms.node, sends, now_ms);
    }

    /// Counts a connection until [`RateLimiter::disconnect`], or refuses it with `TOO_MANY_CONNECTIONS`.
    pub fn connect(&self) -> Result<Connection, Refusal> {
        let connected = self.cluster.services().rates.connections.lock().connect(self.payer, &self.terms);
        connected.inspect_err(|_| _ = self.cluster.services().counters.rate_limited.inc())
    }
}

/// Charges a numbered send of the API if it was refused because its sender is no participant.
pub(crate) fn charge_stranger(handlers: &Handlers, claims: &Claims, send_no: u64, result: &Result<Sent, Refusal>) {
    let reason = result.as_ref().err().and_then(|refusal| Reason::from_code(&refusal.reason));
    // Only a device numbers its sends, so this is no admin who acts as a user.
    let is_numbered = send_no > 0 && claims.device.is_some() && !claims.admin;
    if is_numbered && matches!(reason, Some(Reason::NotAParticipant | Reason::UnknownConversation)) {
        let payer = Payer { app: &claims.app, user: &claims.user, class: Class::User, device: None };
        Budget::of_device(&*handlers.cluster, payer).charge_stranger(1);
    }
}
