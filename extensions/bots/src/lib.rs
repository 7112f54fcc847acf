//! The consumer `bots`: fills the inboxes of bots from the feed, and delivers them to the bots' webhooks.

#![forbid(unsafe_code)]

mod inboxes;
mod webhooks;

use std::sync::Arc;

use stentor_engine::bot::audience::CONSUMER;
use stentor_gateway::extension::Extension;

use self::{inboxes::BotInboxes, webhooks::BotWebhooks};

/// The inboxes and webhooks of bots.
pub const EXTENSION: Extension = Extension {
    name: "bots",
    start: |setup| {
        setup.add_consumer(CONSUMER, |registry| BotWebhooks::beside(Arc::new(BotInboxes::new(registry)), registry));
        Ok(())
    },
};
