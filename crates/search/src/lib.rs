//! The search index: embedded (tantivy) or remote (OpenSearch). It knows nothing about the cluster: it takes documents,
//! removals and a consumer's state, and returns references. `index.rs` has the interface.

#![forbid(unsafe_code)]

mod analyzer;
mod query;
mod types;

pub use self::{
    query::Query,
    types::{
        Change, Cursor, Document, EmbeddedConfig, Epoch, Hit, IndexError, MAX_CONVERSATIONS, MAX_HITS, MAX_STATE_BYTES,
        OpenSearchConfig, Order, Page, Scope, Search, Stats, Visible,
    },
};
