//! QUIC for devices: the gateway's listener, the device's connections, and client frames on their streams. Flow control
//! bounds the memory of each connection, and a slow device does not delay others.

mod ack_delay;
mod client;
mod connection;
mod detour;
mod driver;
mod frames;
mod ids;
#[cfg(test)]
mod tests;

pub use client::{connect, release_sockets};
pub(crate) use connection::simulated_connect;
pub use connection::{QuicConnection, QuicError};
pub use detour::Neighbours;
pub use frames::{FrameReader, FrameWriter, ReadError, WriteError, piped};
pub(crate) use frames::{REQUEST_KIND, RESUME_KIND};
pub use ids::gateway_number;

pub use crate::bind::BindError;

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        mod handshake;
        mod listener;
        mod padding;
        pub mod webtransport;

        pub use listener::{QuicIncoming, QuicLimits, QuicListener, expired_callers, server_config};
    }
}

/// Both sides end a connection on which nothing came for this long. A device that comes back from a tunnel resumes its
/// session on a new one, so a longer life buys nothing.
const IDLE_TIMEOUT_MS: u32 = 30_000;

/// What a device may have in flight to a gateway, until it is authenticated and its path needs more.
const BASE_RECEIVE_BYTES: u32 = 64 * 1024;
/// Unacknowledged bytes for a device that are not charged to a budget.
const BASE_SEND_BYTES: u64 = 256 * 1024;
/// 100 Mbit/s at 150 ms. In a larger window, packet loss can leave more than the 1,024 gaps at which quinn-proto closes
/// the connection.
const MAX_WINDOW_BYTES: u32 = 2 * 1024 * 1024;

/// Packets after which the other side acknowledges at once, instead of two; before that it waits ([`ack_delay`]). With a
/// delivery every 5 ms to each of 100 devices that was a sixth of all CPU (docs/internals/decisions.md).
const ACKNOWLEDGE_AFTER: u32 = 10;

/// One probe of 1,452 bytes tells what nearly all networks carry; only where it is lost the search goes on. Each probe is a packet
/// of padding: four of them were a fifth of what a handshake cost a gateway.
fn few_probes() -> quinn_proto::MtuDiscoveryConfig {
    let mut config = quinn_proto::MtuDiscoveryConfig::default();
    // More than half of what there is between the first size and that one (RFC 8899 leaves the search to us).
    config.minimum_change(127);
    config
}

/// draft-ietf-quic-ack-frequency. A peer that does not know it acknowledges as ever.
fn rare_acknowledgements() -> quinn_proto::AckFrequencyConfig {
    let mut config = quinn_proto::AckFrequencyConfig::default();
    config.ack_eliciting_threshold(quinn_proto::VarInt::from_u32(ACKNOWLEDGE_AFTER));
    config
}
