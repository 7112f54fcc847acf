//! Converts the exports of other products into the lines of Stentor's own. The output depends on the input, the options
//! and the users of earlier imports, so that an interrupted import can continue.
//! Whatever is assumed or left out becomes a warning.

mod dates;
mod index;
mod json;
pub(super) mod logs;
mod moment;
#[cfg(feature = "extensions")]
pub(super) mod slack;
pub(super) mod telegram;
#[cfg(test)]
#[cfg(feature = "extensions")]
mod tests;
mod text;
mod users;
mod writer;

pub(super) use self::{
    users::{Person, UserMap},
    writer::{Converted, Orphans, Writer},
};
