//! The Rust SDK of Stentor: exactly-once sends, ordered streams without gaps or duplicates, and automatic reconnects.
//!
//! ```no_run
//! # async fn quick_start(token: &str) -> Result<(), Box<dyn std::error::Error>> {
//! use stentor_client::{Client, ConversationId, FileCursors, From, Incoming, Message};
//!
//! let cursors = FileCursors::open("my-device")?;
//! let client =
//!     Client::builder().gateway("127.0.0.1:7443").ca_file("ca.pem").token(token).cursors(cursors).connect().await?;
//! let general = ConversationId::new("general")?;
//! client.subscribe(&general, From::Cursor).await?;
//! let sent = client.send(&general, Message::text("hello")).await?;
//! println!("it is number {}", sent.seq);
//! while let Some(incoming) = client.next().await {
//!     let Incoming::Event { conversation, event } = incoming else { continue };
//!     println!("{}: {}", event.sender, String::from_utf8_lossy(&event.body));
//!     client.delivered(&conversation, event.seq);
//! }
//! # Ok(()) }
//! ```
//!
//! - **Sends** keep their order within a conversation and are retried across reconnects. [`ClientError::Refused`] means that no
//!   event was created, [`ClientError::Unknown`] that one may have been. [`Client::send_pipelined`] keeps many in flight.
//! - **Streams** resume after a reconnect. Keep calling [`Client::next`]: the buffer is bounded, and the server holds the rest.
//! - **Cursors** move only through [`Client::delivered`]. After a restart, a stream starts at the last stored cursor.
//! - **Offline**: with the feature `store`, a client starts without a network and its sends survive a crash; see `store`.
//! - **Screens** show a [`Timeline`], which joins history and live events and applies edits, reactions and votes.
//! - **Files** are uploaded and downloaded through [`Client::transfers`]; see [`files`].
//! - **Backends** follow all events of an app through [`Builder::feed`]; see [`feed`].
//! - **Other methods** are available through [`Client::call`] and [`rpc`].

#![forbid(unsafe_code)]
#![allow(clippy::needless_update, reason = "protocol messages gain fields")]

mod builder;
mod calls;
mod client;
mod connection;
pub mod content;
mod convert;
mod cursors;
mod dial;
mod driver;
mod encrypted;
#[cfg(feature = "encryption")]
pub mod encryption;
mod erasure;
mod error;
mod extras;
pub mod feed;
pub mod files;
mod incoming;
mod message;
mod retries;
pub mod rpc;
mod shared;
mod signals;
#[cfg(feature = "store")]
pub mod store;
mod timeline;
mod token;

pub use builder::Builder;
pub use calls::{
    access::NewLink,
    conversations::{Create, Created, History, HistoryPage, Item, ParticipantChanged, SendState},
    inbox::{FilteredPage, HistoryFilter},
    rtc::CallOptions,
    users::{Status, View},
};
pub use client::{Client, SendHandle};
pub use connection::Connection;
pub use convert::*;
pub use cursors::{Change, CursorStore, FileCursors, Identity, MemoryCursors, StoreError};
pub use erasure::Erasure;
pub use error::ClientError;
pub use extras::Extras;
pub use incoming::{From, Incoming};
pub use message::{About, Event, Hidden, Message, Related, SendOptions, Sent, Signal, Text};
pub use signals::SignalOptions;
pub use stentor_proto::backoff::Backoff;
pub use stentor_proto::ids::{
    AppId, ClientId, ConversationId, DeviceId, Epoch, SendNo, Seq, SessionNo, StampMs, UserId, Version,
};
pub use stentor_proto::reason::Reason;
pub use stentor_session::client::Full;
pub use stentor_transport::{Host, tls::ClientTls};
pub use timeline::{Timeline, TimelineOptions};

#[cfg(test)]
mod cases;
