//! The query from which a node assembles the result of `Users/Search`. The API's method table does not have it.

use crate::{
    internal,
    method::{Method, Retry},
};

/// Searches the users of one shard.
#[derive(Debug, Clone, Copy)]
pub struct Names;

impl Method for Names {
    type Request = internal::NamesRequest;
    type Response = internal::NamesResponse;
    const PATH: &'static str = "/stentor.internal.v1.Directory/Names";
    const RETRY: Retry = Retry::Read;
}
