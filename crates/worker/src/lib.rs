//! Work that runs beside the log, inside gateways or `stentor worker`: the consumers of the feed, the inspection of uploaded
//! files, and the removal of deleted ones. Brokers decode no pictures and call no scanner.

#![forbid(unsafe_code)]

mod bot_inboxes;
mod bot_webhooks;
mod config;
mod consumer;
mod export;
mod inspect;
mod kafka;
mod media_type;
mod picture;
mod push;
mod runtime;
mod scanner;
pub mod search;
pub mod sweep;
#[cfg(test)]
mod tests;
mod webhooks;

pub use bot_inboxes::BotInboxes;
pub use bot_webhooks::BotWebhooks;
pub use config::{BadWorkerConfig, ScannerConfig, WorkerConfig};
pub use consumer::{Consumer, Progress, ShardFeed};
pub use inspect::{BY_CONTENT, Content, Inspected, Worker};
pub use kafka::Kafka;
pub use picture::{Preview, preview, thumbnail_type};
pub use push::Push;
pub use runtime::{Runtime, RuntimeConfig};
pub use webhooks::Webhooks;
