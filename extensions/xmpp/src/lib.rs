//! XMPP for clients (docs/features/xmpp.md): translates between stanzas and a device's frames. Only `extension` has
//! sockets and a clock.

#![forbid(unsafe_code)]

mod contacts;
mod disco;
mod dispatch;
mod error;
mod extension;
#[doc(hidden)]
pub mod fuzz;
mod hints;
mod jid;
mod messages;
mod ns;
mod pep;
mod profiles;
mod rooms;
mod session;
mod stream;
mod time;
mod upload;
mod xml;

pub use extension::EXTENSION;
