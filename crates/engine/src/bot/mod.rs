//! Bots: their scopes, their inboxes and the buttons of their messages (docs/bots.md).

pub mod methods;
pub mod registry;
pub mod scope;
