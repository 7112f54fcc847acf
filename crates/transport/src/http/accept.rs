//! The accept loop of all TCP servers, with a connection limit and a graceful shutdown that has a deadline. A failed
//! connection never ends the loop.

use std::{
    future::Future,
    io,
    pin::Pin,
    sync::{Arc, Weak},
    time::Duration,
};

use tokio::{
    net::TcpStream,
    sync::Semaphore,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::{either::Either, sync::CancellationToken};

use crate::{
    Listener,
    host::server::Inner,
    http::low_priority::LowPriority,
    idle::{IdleConnections, Tracked},
    memory::MemoryBudget,
    pacer::Pacer,
    sim,
};

/// How long connections may take to end their calls after a shutdown began; then they are cut.
pub(crate) const GRACE: Duration = Duration::from_secs(2);

/// How much longer a shutdown waits for open writes: their timeout.
const WRITE_GRACE: Duration = Duration::from_secs(10);
/// How often it checks them, and the time that the last response has to leave.
const WRITE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A port with too many idle connections evicts a few per interval, so that a new one has time for its handshake.
const EVICTION_INTERVAL: Duration = Duration::from_millis(1);
const EVICTIONS: usize = 4;
/// The memory for streams that wait for their client without a token: refusals, pages and downloads.
const WAITING_STREAMS_BYTES: usize = 64 * 1024 * 1024;
/// The memory by which the windows of other nodes can grow, mostly for snapshots.
const NODE_WINDOWS_BYTES: usize = 64 * 1024 * 1024;

/// Out of file descriptors or the like: others must end first, and a tight loop would not help them.
const AFTER_A_FAILURE: Duration = Duration::from_millis(50);

/// A real or a simulated connection.
pub(crate) type ByteStream = Either<TcpStream, sim::Stream>;

/// What the connections of a port share.
pub(crate) struct Port {
    pub(crate) writes: OpenWrites,
    pub(crate) waiting_streams: MemoryBudget,
    pub(crate) node_windows: MemoryBudget,
    /// Counts the connections that each user's tokens protect from eviction.
    pub(crate) protected: MemoryBudget,
    pub(crate) low_priority: LowPriority,
}

impl Port {
    pub(crate) fn new(max_connections: usize, writes: OpenWrites) -> Arc<Self> {
        let [waiting_streams, node_windows, protected] =
            [WAITING_STREAMS_BYTES, NODE_WINDOWS_BYTES, max_connections].map(MemoryBudget::new);
        Arc::new(Self { writes, waiting_streams, node_windows, protected, low_priority: LowPriority::new() })
    }
}

/// What a connection gets from its port.
pub(crate) struct Slot {
    /// Cancelled when the port shuts down.
    pub(crate) stop: CancellationToken,
    /// Busy during a call.
    pub(crate) tracked: Arc<Tracked>,
    /// Busy once the connection has shown a token or a certificate. A full port evicts the others, even during a call.
    pub(crate) anonymous: Arc<Tracked>,
    pub(crate) port: Arc<Port>,
}

/// Counts the writes that a shutdown waits for. It is among a request's extensions.
#[derive(Clone, Default)]
pub(crate) struct OpenWrites(Weak<()>);

impl OpenWrites {
    /// Counts one until the result is dropped.
    pub(crate) fn begin(&self) -> Option<Arc<()>> {
        self.0.upgrade()
    }
}

enum Accepting {
    Tcp(tokio::net::TcpListener),
    Memory(sim::StreamListener),
}

impl Accepting {
    fn of(listener: Listener) -> io::Result<Self> {
        Ok(match listener.0 {
            Inner::Real(listener) => {
                listener.set_nonblocking(true)?;
                Self::Tcp(tokio::net::TcpListener::from_std(listener)?)
            }
            Inner::Memory(listener) => Self::Memory(listener),
        })
    }

    async fn accept(&self) -> io::Result<ByteStream> {
        match self {
            Self::Tcp(listener) => {
                let (stream, _) = listener.accept().await?;
                // Every write here is a whole answer; waiting for more would only delay it.
                let _ = stream.set_nodelay(true);
                Ok(Either::Left(stream))
            }
            Self::Memory(listener) => listener.accept().await.map(Either::Right),
        }
    }
}

/// Accepts until `shutdown`, at most `max_connections` at a time (further ones wait in the kernel). A quarter of them
/// may be idle. `serve` runs once for each; it should end soon after its slot's `stop`, and is dropped [`GRACE`] later.
/// Dropping the returned future cuts everything at once.
pub(crate) async fn run<S, F>(
    listener: Listener,
    max_connections: usize,
    shutdown: impl Future<Output = ()>,
    serve: S,
) -> io::Result<()>
where
    S: Fn(ByteStream, Slot) -> F,
    F: Future<Output = ()> + Send + 'static,
{
    let listener = Accepting::of(listener)?;
    let permits = Arc::new(Semaphore::new(max_connections));
    let stop = CancellationToken::new();
    let mut connections = JoinSet::new();
    let mut shutdown = std::pin::pin!(shutdown);
    let (idle, without_token, max_idle) = (IdleConnections::default(), IdleConnections::default(), max_connections / 4);
    let (writes, pacer) = (Arc::new(()), Pacer::default());
    let port = Port::new(max_connections, OpenWrites(Arc::downgrade(&writes)));
    loop {
        if idle.count() >= max_idle || permits.available_permits() == 0 {
            sleep(EVICTION_INTERVAL).await;
            // The newest ones are still in their handshakes.
            let spared = max_idle / 8;
            if permits.available_permits() == 0 && without_token.count() > spared {
                without_token.evict_beyond(without_token.count() - 1);
            } else {
                idle.evict_beyond(idle.count().min(max_idle).saturating_sub(EVICTIONS).max(spared));
            }
        }
        let accepted = async {
            let permit = permits.clone().acquire_owned().await;
            (listener.accept().await, permit)
        };
        let (accepted, permit) = tokio::select! {
            () = &mut shutdown => break,
            accepted = accepted => accepted,
            Some(_) = connections.join_next() => continue,
        };
        match accepted {
            Ok(stream) => {
                let (tracked, anonymous, stop) = (idle.add(), without_token.add(), stop.clone());
                let slot = Slot { stop, tracked: tracked.clone(), anonymous: anonymous.clone(), port: port.clone() };
                let connection = Box::pin(serve(stream, slot));
                connections.spawn(async move {
                    tokio::select! {
                        biased;
                        () = connection => {}
                        () = tracked.evicted() => tracing::debug!("evicted an idle connection"),
                        () = anonymous.evicted() => tracing::debug!("evicted a connection without a token"),
                    }
                    drop(permit);
                });
                pacer.pace().await;
            }
            // The caller gave up in the kernel's queue.
            Err(e) if is_callers_fault(&e) => {}
            Err(error) => {
                tracing::warn!(event = "accept_failed", %error, "cannot accept connections");
                sleep(AFTER_A_FAILURE).await;
            }
        }
    }
    drop(listener);
    stop.cancel();
    let ended = timeout(GRACE, async { while connections.join_next().await.is_some() {} }).await;
    if ended.is_err() {
        let _ = timeout(WRITE_GRACE, until_written(&writes)).await;
        tracing::debug!(connections = connections.len(), "cutting connections that did not end in time");
    }
    connections.shutdown().await;
    Ok(())
}

async fn until_written(writes: &Arc<()>) {
    let mut was_open = Arc::strong_count(writes) > 1;
    while was_open {
        was_open = Arc::strong_count(writes) > 1;
        sleep(WRITE_POLL_INTERVAL).await;
    }
}

/// Runs an HTTP connection to its end. Once `stop` is cancelled, `wind_down` tells it to take no further requests.
pub(crate) async fn drive<C, E>(mut connection: Pin<&mut C>, stop: CancellationToken, wind_down: fn(Pin<&mut C>))
where
    C: Future<Output = Result<(), E>>,
    E: std::fmt::Display,
{
    let result = tokio::select! {
        result = &mut connection => result,
        () = stop.cancelled() => {
            wind_down(connection.as_mut());
            connection.await
        }
    };
    if let Err(error) = result {
        tracing::debug!(%error, "connection ended");
    }
}

fn is_callers_fault(error: &io::Error) -> bool {
    use io::ErrorKind::{ConnectionAborted, ConnectionReset, Interrupted};
    matches!(error.kind(), ConnectionAborted | ConnectionReset | Interrupted)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU8, Ordering};

    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn a_burst_of_new_connections_does_not_delay_an_established_one() {
        let listener = crate::bind::tcp(([127, 0, 0, 1], 0).into()).unwrap();
        let address = listener.local_addr().unwrap();
        let started = Arc::new(AtomicU8::new(0));
        let report_started = move |mut stream: ByteStream, _: Slot| {
            let started = started.clone();
            async move {
                started.fetch_add(1, Ordering::Relaxed);
                while stream.read_u8().await.is_ok() {
                    stream.write_u8(started.load(Ordering::Relaxed)).await.unwrap();
                }
            }
        };
        tokio::spawn(run(listener.into(), 1_024, std::future::pending(), report_started));
        let mut established = TcpStream::connect(address).await.unwrap();
        let mut round_trip = async || {
            established.write_u8(0).await.unwrap();
            established.read_u8().await.unwrap()
        };
        assert_eq!(round_trip().await, 1);
        // Blocking calls: all of them are in the kernel's queue before the accept loop runs.
        let _burst: Vec<_> = (0..100).map(|_| std::net::TcpStream::connect(address).unwrap()).collect();
        let counts = [round_trip().await, round_trip().await];
        assert!(counts[1] < 10, "{counts:?}");
        timeout(Duration::from_secs(30), async { while round_trip().await < 101 {} }).await.unwrap();
    }

    #[tokio::test]
    async fn calls_without_a_token_cannot_fill_the_port() {
        let listener = crate::bind::tcp(([127, 0, 0, 1], 0).into()).unwrap();
        let address = listener.local_addr().unwrap();
        let echo = |mut stream: ByteStream, slot: Slot| async move {
            let mut guards = vec![slot.tracked.busy()];
            while let Ok(has_token) = stream.read_u8().await {
                guards.extend((has_token == 1).then(|| slot.anonymous.busy()));
                stream.write_u8(0).await.unwrap();
            }
        };
        tokio::spawn(run(listener.into(), 64, std::future::pending(), echo));
        let mut open = Vec::new();
        for index in 0..100 {
            open.push(TcpStream::connect(address).await.unwrap());
            for index in [0, index] {
                open[index].write_u8(u8::from(index == 0)).await.unwrap();
                timeout(Duration::from_secs(30), open[index].read_u8()).await.unwrap().unwrap();
            }
        }
    }
}
