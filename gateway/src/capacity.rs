//! How many connections a gateway accepts: the default follows its memory, and WebSockets leave file descriptors to the rest.

use std::sync::{
    Arc, LazyLock,
    atomic::{AtomicU64, Ordering},
};

use stentor_flow::limits;

use crate::GatewayLimits;

/// Read once, so that all checks use the same limit.
static DEFAULT_CONNECTIONS: LazyLock<usize> = LazyLock::new(|| connections_for(stentor_telemetry::memory_limit()));

fn connections_for(memory_bytes: u64) -> usize {
    ((memory_bytes / limits::MEMORY_PER_CONNECTION_BYTES) as usize).max(limits::GATEWAY_CONNECTIONS)
}

impl GatewayLimits {
    /// The setting `connections`, or its default.
    pub(crate) fn max_connections(&self) -> usize {
        self.connections.unwrap_or_else(|| *DEFAULT_CONNECTIONS)
    }
}

/// Counts the open WebSockets and XMPP connections. Each holds a file descriptor; QUIC connections hold none.
#[derive(Debug, Default)]
pub(crate) struct WebSockets(Arc<AtomicU64>);

/// Counts one WebSocket until it is dropped.
#[derive(Debug)]
pub(crate) struct WebSocket(Arc<AtomicU64>);

impl WebSockets {
    /// `None` when they hold nine tenths of `file_limit`: without a descriptor, the gateway could not reconnect to a broker.
    pub(crate) fn admit(&self, file_limit: u64) -> Option<WebSocket> {
        let (before, counted) = (self.0.fetch_add(1, Ordering::Relaxed), WebSocket(self.0.clone()));
        (before < file_limit / 10 * 9).then_some(counted)
    }
}

impl Drop for WebSocket {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_follows_memory_and_a_setting_wins() {
        assert_eq!([0, 256 << 20, 1 << 30, 16 << 30].map(connections_for), [20_000, 20_000, 21_845, 349_525]);
        assert_eq!(GatewayLimits::default().max_connections(), connections_for(stentor_telemetry::memory_limit()));
        assert_eq!(GatewayLimits { connections: Some(3), ..GatewayLimits::default() }.max_connections(), 3);
    }

    #[test]
    fn websockets_leave_a_tenth_of_the_descriptors() {
        let sockets = WebSockets::default();
        let mut open: Vec<_> = (0..200).filter_map(|_| sockets.admit(100)).collect();
        assert_eq!(open.len(), 90);
        open.pop();
        assert!(sockets.admit(100).is_some());
    }
}
