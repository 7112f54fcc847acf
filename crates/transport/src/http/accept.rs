//! The accept loop of all TCP servers, with a connection limit and a graceful shutdown that has a deadline. A failed
//! connection never ends the loop.

use std::{future::Future, io, pin::Pin, sync::Arc, time::Duration};

use tokio::{
    net::TcpStream,
    sync::Semaphore,
    task::JoinSet,
    time::{sleep, timeout},
};
use tokio_util::{either::Either, sync::CancellationToken};

use crate::{Listener, host::server::Inner, sim};

/// How long connections may take to end their calls after a shutdown began; then they are cut.
pub(crate) const GRACE: Duration = Duration::from_secs(2);

/// Out of file descriptors or the like: others must end first, and a tight loop would not help them.
const AFTER_A_FAILURE: Duration = Duration::from_millis(50);

/// A real or a simulated connection.
pub(crate) type ByteStream = Either<TcpStream, sim::Stream>;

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

/// Accepts until `shutdown`, at most `max_connections` at a time (further ones wait in the kernel). `serve` runs once
/// for each; it should end soon after its token is cancelled and is dropped [`GRACE`] later. Dropping the returned
/// future cuts everything at once.
pub(crate) async fn run<S, F>(
    listener: Listener,
    max_connections: usize,
    shutdown: impl Future<Output = ()>,
    serve: S,
) -> io::Result<()>
where
    S: Fn(ByteStream, CancellationToken) -> F,
    F: Future<Output = ()> + Send + 'static,
{
    let listener = Accepting::of(listener)?;
    let permits = Arc::new(Semaphore::new(max_connections));
    let stop = CancellationToken::new();
    let mut connections = JoinSet::new();
    let mut shutdown = std::pin::pin!(shutdown);
    loop {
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
                let connection = serve(stream, stop.clone());
                connections.spawn(async move {
                    connection.await;
                    drop(permit);
                });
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
        tracing::debug!(connections = connections.len(), "cutting connections that did not end in time");
    }
    connections.shutdown().await;
    Ok(())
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
