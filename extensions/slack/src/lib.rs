//! Converts Slack's message formats to text with entities, for incoming webhooks (docs/features/slack.md) and for
//! imports. The time is linear in the size of the input.

#![forbid(unsafe_code)]

mod attachments;
mod blocks;
mod emoji;
mod error;
mod extension;
mod layout;
pub mod mrkdwn;
mod payload;
mod rich_text;
#[cfg(test)]
mod tests;

pub use self::{
    emoji::emoji,
    error::Error,
    extension::EXTENSION,
    payload::{MAX_REQUEST_BYTES, message},
};
