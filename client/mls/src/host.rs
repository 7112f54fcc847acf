//! What a device needs from its SDK: requests, a store and a clock.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use stentor_proto::v1::{request::Call, response};

use crate::{Result, pb};

/// A key with its new value; `None` removes the row.
pub type Change = (String, Option<Bytes>);

/// A range of keys, which are ASCII. `from` is inclusive and `to` exclusive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scan {
    /// The lowest key.
    pub from: String,
    /// The first key after the range.
    pub to: String,
    /// The most rows to return.
    pub limit: usize,
    /// Whether to begin with the highest key.
    pub reverse: bool,
}

/// The IO of a [`Device`](crate::Device). Only one device at a time may write a store.
pub trait Host: Send + Sync {
    /// Makes one attempt of a request on the device's connection, without retries. It may wait for a connection. A refusal is
    /// [`Error::Refused`](crate::Error::Refused), and a timeout or a lost connection is [`Error::Lost`](crate::Error::Lost).
    fn call(&self, call: Call) -> BoxFuture<'_, Result<response::Result>>;

    /// Reads a row.
    fn get(&self, key: String) -> BoxFuture<'_, Result<Option<Bytes>>>;

    /// Reads rows in the order of their keys.
    fn scan(&self, scan: Scan) -> BoxFuture<'_, Result<Vec<(String, Bytes)>>>;

    /// Writes all changes or none, and returns when they are durable.
    fn write(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<()>>;

    /// The wall clock, in ms since 1970.
    fn now_ms(&self) -> u64;

    /// Reports something to the SDK. It must not block or call the device.
    fn notify(&self, notice: pb::notice::Notice);
}
