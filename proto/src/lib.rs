//! The types shared by all crates: protobuf messages, validated ids, client frames, event records and bundles. There is
//! no I/O and no clock here. Decoding untrusted bytes never panics or allocates beyond a limit.

#![forbid(unsafe_code)]

pub mod bundle;
mod content;
mod erasure;
pub mod frame;
pub mod ids;
pub mod method;
pub mod reason;
pub mod record;
pub mod released_lookups;
pub mod text;

/// The generated code, nested as its packages are, since it refers to itself that way.
#[allow(missing_docs, clippy::all, clippy::too_many_lines, unreachable_pub)]
mod stentor {
    pub mod v1 {
        tonic::include_proto!("stentor.v1");
    }
    pub mod internal {
        pub mod v1 {
            tonic::include_proto!("stentor.internal.v1");
        }
    }
}

/// Messages and services between nodes; no promise to anybody else.
pub use stentor::internal::v1 as internal;
/// Protocols of the peer port's lines, by their names in TLS: what goes one way and the other.
pub mod line {
    use crate::internal::{AttachHello, GatewayFrame, Heads, gateway_frame::Frame};

    /// One of them, with the versions that this build speaks. Releases beside each other share one at least, and a line has
    /// the newest that both its ends speak.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct Protocol {
        /// Without its version.
        pub name: &'static str,
        /// The oldest version.
        pub oldest: u32,
        /// The newest one.
        pub newest: u32,
    }

    impl Protocol {
        /// Its versions with their names in TLS, the newest first.
        pub fn versions(self) -> impl Iterator<Item = (u32, String)> {
            (self.oldest..=self.newest).rev().map(move |version| (version, format!("{}/{version}", self.name)))
        }
    }

    const fn first(name: &'static str) -> Protocol {
        Protocol { name, oldest: 1, newest: 1 }
    }

    /// `PeerBatch` both ways: heartbeats, votes, pre-votes, transfers. Requests carry ids, answers come in any order.
    pub const CONTROL: Protocol = first("stentor-control");
    /// `PeerBatch` both ways: entries of the log.
    pub const APPEND: Protocol = first("stentor-append");
    /// `GatewayBatch` to the broker, `BrokerBatch` back.
    pub const ATTACH: Protocol = first("stentor-attach");

    /// What a caller says first on [`ATTACH`]: who it is, and a question about a shard that does not exist, which every
    /// broker answers at once. Before the answer nothing else may be said: a broker of another cluster, or of none yet,
    /// ends the line, and it would be unknown what became of the rest.
    pub fn greeting(caller: &str, cluster_id: String) -> [GatewayFrame; 2] {
        let hello = Frame::Hello(AttachHello { gateway: caller.to_owned(), cluster_id });
        let question = Frame::Heads(Heads { shard: u32::MAX, ..Heads::default() });
        [hello, question].map(|frame| GatewayFrame { frame: Some(frame) })
    }
}
/// Messages and services of `stentor.v1`, the public API.
pub use stentor::v1;

/// The encoded descriptor set of [`v1`].
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

pub use bytes::Bytes;
pub use prost::{DecodeError, Message};
