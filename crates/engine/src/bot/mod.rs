//! Bots: their scopes, their inboxes and the buttons of their messages (docs/features/bots.md).

pub mod inbox;
pub mod numbers;
pub mod registry;
pub mod scope;
pub mod short_ids;
