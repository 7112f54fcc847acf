//! The search index: embedded (tantivy) or remote (OpenSearch). It knows nothing about the cluster: it takes documents,
//! removals and a consumer's state, and returns references. `index.rs` has the interface.

#![forbid(unsafe_code)]

mod analyzer;
mod embedded;
mod index;
mod keys;
mod opensearch;
mod query;
#[cfg(test)]
mod tests;
mod types;

pub use self::{
    index::Index,
    query::Query,
    types::{
        Change, Cursor, Document, EmbeddedConfig, Epoch, Hit, IndexError, MAX_CONVERSATIONS, MAX_HITS, MAX_STATE_BYTES,
        OpenSearchConfig, Order, Page, Scope, Search, Stats, Visible,
    },
};
