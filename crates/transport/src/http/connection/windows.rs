//! The receive windows of an HTTP/2 connection. h2 has one window size for all streams. It follows the fastest request and
//! never shrinks, since that would reset streams whose frames are already queued at the client. The connection's window
//! bounds the memory: it grows only by what open requests have reserved.

use std::time::Duration;

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite};

use super::{UPLOAD_WINDOW_BYTES, metered::Turns};
use crate::{
    http::grpc::{CONNECTION_WINDOW_BYTES, MAX_STREAM_WINDOW_BYTES, STREAM_WINDOW_BYTES},
    memory::Reservation,
    window::ReceiveWindow,
};

const MAX_CONNECTION_GROWTH_BYTES: usize = 4 * MAX_STREAM_WINDOW_BYTES as usize;
/// Assumed between nodes, whose connections outlive changes of their path.
const NODE_RTT: Duration = Duration::from_millis(200);

/// Window sizes in bytes.
#[derive(Clone, Copy, Default)]
pub(super) struct Sizes {
    pub(super) stream: u32,
    pub(super) connection: u32,
}

impl Sizes {
    /// Passes changed sizes to h2, and returns whether there were any.
    pub(super) fn announce<S>(&mut self, wanted: Self, connection: &mut h2::server::Connection<S, Bytes>) -> bool
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let before = (self.stream, self.connection);
        if wanted.connection != self.connection {
            connection.set_target_window_size(wanted.connection);
            self.connection = wanted.connection;
        }
        // It fails until the client has acknowledged the previous settings, which causes another turn.
        if wanted.stream != self.stream && connection.set_initial_window_size(wanted.stream).is_ok() {
            self.stream = wanted.stream;
        }
        before != (self.stream, self.connection)
    }
}

/// What the requests of a connection share.
#[derive(Default)]
pub(super) struct Windows {
    base: Sizes,
    largest_stream: u32,
    reserved: usize,
    /// The shortest so far: a pong can wait behind an upload.
    rtt: Option<Duration>,
    is_client: bool,
}

impl Windows {
    pub(super) fn new(is_client: bool) -> Self {
        let base = match is_client {
            // Other calls continue beside 63 streams that wait with full base windows, or 3 with the largest ones.
            true => Sizes { stream: UPLOAD_WINDOW_BYTES, connection: 64 * UPLOAD_WINDOW_BYTES },
            false => Sizes { stream: STREAM_WINDOW_BYTES, connection: CONNECTION_WINDOW_BYTES },
        };
        Self { base, largest_stream: base.stream, reserved: 0, rtt: (!is_client).then_some(NODE_RTT), is_client }
    }

    pub(super) fn sizes(&self) -> Sizes {
        let growth = self.reserved.min(MAX_CONNECTION_GROWTH_BYTES) as u32;
        Sizes { stream: self.largest_stream, connection: self.base.connection + growth }
    }

    pub(super) fn has_rtt(&self) -> bool {
        self.rtt.is_some()
    }

    pub(super) fn record_rtt(&mut self, rtt: Duration) {
        if self.is_client {
            self.rtt = Some(self.rtt.map_or(rtt, |shortest| shortest.min(rtt)));
        }
    }
}

/// The window that one request has reserved.
pub(super) struct StreamWindow {
    window: ReceiveWindow,
    turns: Turns,
}

impl StreamWindow {
    pub(super) fn new(turns: Turns, memory: Reservation) -> Self {
        let base = turns.lock().windows.base.stream;
        Self { window: ReceiveWindow::new(base, MAX_STREAM_WINDOW_BYTES, memory), turns }
    }

    pub(super) fn record_read(&mut self, bytes: usize) {
        let mut turn = self.turns.lock();
        let windows = &mut turn.windows;
        windows.reserved += self.window.record_read(bytes, windows.rtt.unwrap_or_default());
        windows.largest_stream = windows.largest_stream.max(self.window.size());
    }

    /// Reserves the unread bytes that another request's growth has let in, so that they do not block the connection.
    /// Returns all reserved bytes.
    pub(super) fn record_backlog(&mut self, bytes: usize) -> usize {
        if let added @ 1.. = self.window.grow_to(bytes) {
            self.turns.lock().windows.reserved += added;
        }
        self.window.growth()
    }
}

impl Drop for StreamWindow {
    fn drop(&mut self) {
        self.turns.lock().windows.reserved -= self.window.growth();
    }
}
