//! Serves Slack's incoming webhooks and a part of its Web API (docs/features/slack.md). Imports also use its conversion of
//! Slack's formats to text with entities, whose time is linear in the size of the input.

#![forbid(unsafe_code)]

mod attachments;
mod blocks;
mod chat;
mod content;
mod emoji;
mod error;
mod extension;
mod ids;
mod layout;
pub mod mrkdwn;
mod payload;
mod request;
mod rich_text;
mod scanner;
mod tag;
#[cfg(test)]
mod tests;
mod web_api;
mod webhook;

pub use self::{emoji::emoji, error::Error, extension::EXTENSION, payload::MAX_REQUEST_BYTES, request::message};
