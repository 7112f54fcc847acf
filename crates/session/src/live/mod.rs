//! What gateways and leaders keep in memory for conversations with many watchers
//! (docs/internals/architecture.md, "Live rooms"). The replicated part of a live room is in `conversation::live`.

pub mod pending;
pub mod viewers;
