//! Telegram's Bot API 10.5 as a translation to Stentor's own API (docs/features/telegram.md).
//!
//! It keeps no state, and leaves scopes, rates and permissions to [`stentor_api::Handlers`]. The gateway stores
//! the bytes of files.

#![forbid(unsafe_code)]

mod call;
mod error;
mod extension;
mod ids;
mod keyboards;
pub mod markup;
mod members;
mod methods;
mod multipart;
mod objects;
mod options;
mod params;
mod short_ids;
mod updates;

pub use call::{Call, call_from_webhook};
pub use error::Error;
pub use extension::EXTENSION;
pub use params::Params;
pub use short_ids::webhook_updates;
pub use updates::updates_json;
