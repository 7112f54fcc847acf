//! Which methods and events a bot gets, and its streamed answers (docs/features/bots.md).

pub mod answers;
pub mod audience;
pub mod methods;
