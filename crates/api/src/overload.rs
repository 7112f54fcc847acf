//! Drives the admission control of `stentor_control::overload` with a clock, permits and metrics.

use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::metrics::{counter::Counter, family::Family};
use stentor_control::overload::{Admission, Admitted, MIN_COST, Owner, Policy, Shed};
use stentor_proto::{
    method::{Method, messages},
    reason::Reason,
};
use stentor_transport::token::Claims;
use tokio::time::Instant;

use crate::Handlers;

/// Shed requests by queue and cause.
pub type ShedCounters = Family<[(&'static str, &'static str); 2], Counter>;

/// The entrance of one shared queue; cheap to clone.
#[derive(Debug, Clone)]
pub struct Gate(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    admission: Mutex<Admission>,
    origin: Instant,
    /// Indexed by [`Shed`].
    shed: [Counter; 3],
}

impl Gate {
    /// `queue` is its label in the metrics.
    pub fn new(policy: Policy, queue: &'static str, counters: &ShedCounters) -> Self {
        let counter = |cause| counters.get_or_create_owned(&[("queue", queue), ("cause", cause)]);
        let shed = ["full", "age", "abandoned"].map(counter);
        Self(Arc::new(Shared { admission: Mutex::new(Admission::new(policy)), origin: Instant::now(), shed }))
    }

    /// Admits a request, or refuses it with `OVERLOADED`.
    pub fn admit(&self, owner: Owner, bytes: usize) -> Result<Permit, Reason> {
        let now_ms = self.now_ms();
        let admitted = self.0.admission.lock().admit(owner, bytes, now_ms);
        let request = admitted.map_err(|cause| self.refuse(cause))?;
        Ok(Permit { gate: self.clone(), request, is_served: false })
    }

    fn refuse(&self, cause: Shed) -> Reason {
        self.0.shed[cause as usize].inc();
        Reason::Overloaded
    }

    fn now_ms(&self) -> u64 {
        self.0.origin.elapsed().as_millis() as u64
    }
}

/// A request's place in a queue, until it is dropped.
#[derive(Debug)]
pub struct Permit {
    gate: Gate,
    request: Admitted,
    is_served: bool,
}

impl Permit {
    /// Counts the request towards the queue's throughput.
    pub fn mark_served(&mut self) {
        self.is_served = true;
    }

    /// Whether the request has waited too long to be started.
    pub fn is_stale(&self) -> bool {
        let now_ms = self.gate.now_ms();
        self.gate.0.admission.lock().is_stale(&self.request, now_ms)
    }

    /// Counts the request as shed after its admission.
    pub fn count_shed(&self, cause: Shed) {
        self.gate.0.shed[cause as usize].inc();
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let now_ms = self.gate.now_ms();
        self.gate.0.admission.lock().release(self.request, self.is_served, now_ms);
    }
}

impl Handlers {
    /// Refuses a heavy caller's send under overload before its body is read.
    pub(crate) fn check_overload(&self, path: &str, claims: &Claims) -> Result<(), Reason> {
        if path != messages::Send::PATH && path != messages::SendBatch::PATH {
            return Ok(());
        }
        let gate = &self.cluster.services().sends;
        let checked = gate.0.admission.lock().precheck(Owner::caller(claims.app.as_str(), claims.user.as_str()));
        checked.map_err(|cause| gate.refuse(cause))
    }

    /// Admits a call with so many messages as a whole, before any command is built. `None` for a caller whose messages
    /// wait for the app's hook: their age says nothing about this node's load.
    pub(crate) fn admit_sends(&self, claims: &Claims, messages: usize) -> Result<Option<Permit>, Reason> {
        if !claims.admin && self.cluster.integrations(&claims.app).send_hook.is_some() {
            return Ok(None);
        }
        let owner = Owner::caller(claims.app.as_str(), claims.user.as_str());
        self.cluster.services().sends.admit(owner, messages * MIN_COST).map(Some)
    }
}
