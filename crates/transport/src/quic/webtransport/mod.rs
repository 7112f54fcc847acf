//! Client frames over WebTransport, for browsers: one session per HTTP/3 connection, with one stream. After its header, that
//! is an ordinary QUIC stream. Closing waits until the page has had time to read the last frames.

mod opening;
#[cfg(test)]
mod tests;

use std::{future::ready, time::Duration};

use axum::{http::header, routing::get};
use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use tokio::time::{Instant, interval_at, timeout};
use tonic::service::Routes;

use super::{
    FrameReader, FrameWriter, QuicConnection,
    driver::{Connection, ReceiveHalf, SendHalf},
};
use crate::{Host, credentials::Credentials, origins::Origins};
pub use opening::NotOpened;
use opening::{EXCESSIVE_LOAD, NO_ERROR, Opening};

/// Where pages ask by which hashes they know the gateway's certificate.
pub const HASHES_PATH: &str = "/webtransport";

/// How long a page has to read what has reached its browser, which drops it with the session.
const LAST_READS: Duration = Duration::from_secs(3);
/// How long a browser has to answer the end of a session.
const LAST_ANSWER: Duration = Duration::from_millis(500);
/// A page cannot tell its browser to keep a connection alive, and its own timers sleep in the background.
const PING_EVERY: Duration = Duration::from_secs(20);
/// What may follow the request on its stream. Browsers send one capsule there, when they close.
const MAX_CAPSULE_BYTES: usize = 64 * 1024;

/// Adds [`HASHES_PATH`] to `routes`.
pub fn beside(routes: Routes, keys: &Credentials, host: Host) -> Routes {
    let pinned = keys.public.is_none().then(|| keys.pinned.clone());
    let tell = move || {
        let hashes = pinned.iter().flat_map(|pinned| pinned.hashes(host.wall_ms() / 1_000));
        let hashes: Vec<String> = hashes.map(|hash| BASE64_STANDARD.encode(hash)).collect();
        let head = [(header::CONTENT_TYPE, "application/json"), (header::CACHE_CONTROL, "no-store")];
        ready((head, serde_json::json!({ "certificateHashes": hashes }).to_string()))
    };
    Routes::from(routes.into_axum_router().route(HASHES_PATH, get(tell)))
}

/// The connection of a browser, which has to ask for a session first. Dropping it closes the connection.
#[derive(Debug)]
pub struct Browser {
    connection: Connection,
    /// The streams of HTTP/3 itself, ours and the browser's: it is an error to end one before the connection.
    control: Option<SendHalf>,
    theirs: Vec<ReceiveHalf>,
    /// The session lasts as long as the answer to its request.
    answer: Option<SendHalf>,
}

impl Browser {
    /// `None` unless the connection speaks HTTP/3.
    pub fn of(connection: &QuicConnection) -> Option<Box<Self>> {
        let connection = connection.wire().filter(|connection| connection.is_http3())?.clone();
        Some(Box::new(Self { connection, control: None, theirs: Vec::new(), answer: None }))
    }

    /// Waits for the session and its stream.
    ///
    /// # Errors
    /// See [`NotOpened`]; the browser was told, and the connection is closed.
    pub async fn open(&mut self, origins: &Origins, within: Duration) -> Result<(FrameWriter, FrameReader), NotOpened> {
        let opened = timeout(within, Box::pin(Opening(self).run(origins))).await.unwrap_or(Err(NotOpened::Silent));
        opened.inspect_err(|why| self.connection.close(why.code(), &why.to_string()))
    }

    /// Ends the session, after its writer was finished. A page that has read to the end closes it first.
    pub async fn close(&mut self, reason: &str) {
        if timeout(LAST_READS, self.connection.closed()).await.is_err() {
            self.answer = None;
            let _ = timeout(LAST_ANSWER, self.connection.closed()).await;
        }
        self.connection.close(NO_ERROR, reason);
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        self.connection.close(NO_ERROR, "");
    }
}

/// Keeps a connection alive until the browser ends the stream of its request, or the connection is gone.
async fn keep(connection: Connection, mut request: ReceiveHalf) {
    let mut pings = interval_at(Instant::now() + PING_EVERY, PING_EVERY);
    let mut bytes = 0;
    while bytes <= MAX_CAPSULE_BYTES {
        let mut chunk = [Bytes::new()];
        tokio::select! {
            read = request.read(&mut chunk) => match read {
                Ok(Some(_)) => bytes += chunk[0].len(),
                Ok(None) | Err(_) => {
                    // A browser whose end of the stream is not acknowledged tells its page that the connection was lost.
                    let _ = timeout(LAST_ANSWER, connection.closed()).await;
                    return connection.close(NO_ERROR, "the session ended");
                }
            },
            _ = pings.tick() => drop(connection.probe()),
        }
    }
    connection.close(EXCESSIVE_LOAD, "too many capsules");
}
