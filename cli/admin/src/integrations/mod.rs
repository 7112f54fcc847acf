//! The commands for an app's integrations.

pub(crate) mod bots;
pub(crate) mod content_checks;
pub(crate) mod feed;
pub(crate) mod payments;
pub(crate) mod push;
pub(crate) mod push_providers;
pub mod search;
pub(crate) mod webhooks;
