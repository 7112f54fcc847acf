//! The search index: embedded (tantivy) or remote (OpenSearch). It knows nothing about the cluster.

#![forbid(unsafe_code)]
