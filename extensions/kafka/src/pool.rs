//! The connections to one Kafka broker, and its throttling. Kafka handles the requests of a connection one by one, so with a
//! single connection, a partition that waits for its replicas would block the others.

use std::time::Duration;

use bytes::Bytes;
use kafka_protocol::messages::ProduceResponse;
use parking_lot::Mutex;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep_until},
};

use crate::connection::{Connection, Dialer};

const MAX_CONNECTIONS: usize = 8;
/// A longer throttle time is cut to this. Connections expire earlier, so one that Kafka still mutes is not reused.
const MAX_THROTTLE_MS: i32 = 300_000;

/// The last failure of a broker or a partition. Requests that were queued at that time fail with it, so that they do not run
/// into the same timeout one after the other.
#[derive(Default)]
pub(super) struct LastFailure(pub(super) Option<(Instant, String)>);

impl LastFailure {
    pub(super) fn check(&self, queued: Instant) -> Result<(), String> {
        self.0.as_ref().filter(|(at, _)| *at > queued).map_or(Ok(()), |(_, error)| Err(error.clone()))
    }
}

#[derive(Default)]
struct State {
    idle: Vec<Connection>,
    throttled_until: Option<Instant>,
    failure: LastFailure,
}

pub(super) struct Pool {
    pub(super) address: String,
    slots: Semaphore,
    /// Failing partitions get only half of the slots.
    retry_slots: Semaphore,
    state: Mutex<State>,
}

impl Pool {
    pub(super) fn new(address: String) -> Self {
        let (slots, retry_slots) = (Semaphore::new(MAX_CONNECTIONS), Semaphore::new(MAX_CONNECTIONS / 2));
        Self { address, slots, retry_slots, state: Mutex::default() }
    }

    /// Sends a batch once. A throttled response is final, and delays the next request (KIP-219). No timeout runs during that delay.
    /// Returns `None` if the batch has expired before its turn.
    pub(super) async fn produce(
        &self,
        dialer: &Dialer,
        partition: u32,
        batch: Bytes,
        is_retry: bool,
        expires: Option<Instant>,
    ) -> Result<Option<ProduceResponse>, String> {
        let queued = Instant::now();
        let _retry_slot = self.retry_slots.acquire_many(u32::from(is_retry)).await;
        let _slot = self.slots.acquire().await;
        while let Some(until) = self.throttled_until() {
            sleep_until(until).await;
        }
        self.state.lock().failure.check(queued)?;
        if expires.is_some_and(|at| at < Instant::now()) {
            return Ok(None);
        }
        self.send(dialer, partition, batch).await.map(Some).map_err(|error| {
            let (mut state, error) = (self.state.lock(), format!("{}: {error}", self.address));
            // The idle connections are probably dead too.
            state.idle.clear();
            state.failure.0 = Some((Instant::now(), error.clone()));
            error
        })
    }

    fn throttled_until(&self) -> Option<Instant> {
        self.state.lock().throttled_until.filter(|until| *until > Instant::now())
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut state = self.state.lock();
        state.idle.retain_mut(Connection::is_reusable);
        state.idle.pop()
    }

    async fn send(&self, dialer: &Dialer, partition: u32, batch: Bytes) -> Result<ProduceResponse, String> {
        let mut connection = match self.take_idle() {
            Some(connection) => connection,
            None => Box::pin(dialer.connect(&self.address)).await?,
        };
        let response = connection.produce(partition, batch).await?;
        let throttle = Duration::from_millis(response.throttle_time_ms.clamp(0, MAX_THROTTLE_MS) as u64);
        let mut state = self.state.lock();
        state.throttled_until = state.throttled_until.max(Some(Instant::now() + throttle));
        state.idle.push(connection);
        Ok(response)
    }
}
