//! Bots: their scopes, their inboxes and the buttons of their messages (docs/features/bots.md).

pub mod answers;
pub mod audience;
pub mod buttons;
pub mod delivery;
pub mod inbox;
pub mod methods;
pub mod numbers;
pub mod registry;
pub mod scope;
pub mod short_ids;
pub mod trail;
