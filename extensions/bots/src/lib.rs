//! The consumer `bots`: fills the inboxes of bots from the feed, and delivers them to the bots' webhooks.

#![forbid(unsafe_code)]

pub mod decisions;
mod inboxes;
mod webhooks;

use stentor_api::decisions::bot::audience::CONSUMER;
use stentor_gateway::extension::Extension;

use self::webhooks::BotWebhooks;

/// The inboxes and webhooks of bots.
pub const EXTENSION: Extension = Extension {
    name: "bots",
    start: |setup| {
        setup.add_consumer(CONSUMER, BotWebhooks::new);
        Ok(())
    },
};
