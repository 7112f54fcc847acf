//! The queries behind users' keys. They travel in `Lookup.query` like public reads. The API's method table must never have
//! them, since they check no access to other users' key packages.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Users or conversations per request. With the longest ids, it stays below the 64 KiB of a query.
pub const IDS: usize = 200;

/// Reads the participants of an encrypted conversation.
#[derive(Debug, Clone, Copy)]
pub struct Holders;

impl Method for Holders {
    type Request = internal::KeyHoldersRequest;
    type Response = internal::KeyHolders;
    const PATH: &'static str = "/stentor.internal.v1.Keys/Holders";
    const RETRY: Retry = Retry::Read;

    fn conversation(request: &Self::Request) -> Option<&str> {
        Some(&request.conversation)
    }
}

/// Reads the keys or the claimed packages of many users of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Rows;

impl Method for Rows {
    type Request = internal::KeyRowsRequest;
    type Response = internal::KeyRows;
    const PATH: &'static str = "/stentor.internal.v1.Keys/Rows";
    const RETRY: Retry = Retry::Read;
}

/// Selects the encrypted ones among conversations of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Encrypted;

impl Method for Encrypted {
    type Request = internal::EncryptedAmong;
    type Response = internal::EncryptedAmong;
    const PATH: &'static str = "/stentor.internal.v1.Keys/Encrypted";
    const RETRY: Retry = Retry::Read;
}
