//! Message search. The index is embedded (tantivy) or remote (OpenSearch): it takes documents, removals and a consumer's
//! state, and returns references (`index.rs`). Only `node` and `extension` know the cluster.

#![forbid(unsafe_code)]

mod analyzer;
mod embedded;
mod extension;
mod index;
mod keys;
mod node;
mod opensearch;
mod query;
mod queues;
#[cfg(test)]
mod tests;
mod types;

pub use self::{
    analyzer::Languages,
    extension::EXTENSION,
    index::Index,
    query::Query,
    types::{
        Change, Cursor, Document, EmbeddedConfig, Epoch, Hit, IndexError, MAX_CONVERSATIONS, MAX_HITS, MAX_STATE_BYTES,
        OpenSearchConfig, Order, Page, Scope, Search, Stats, Visible,
    },
};
