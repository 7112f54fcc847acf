//! Telegram's Bot API as a translation to Stentor's own API (docs/telegram.md).

#![forbid(unsafe_code)]

pub mod markup;
