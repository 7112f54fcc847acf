//! XMPP for clients (docs/features/xmpp.md): translates between stanzas and a device's frames. It opens no socket and
//! reads no clock; the gateway drives it.

#![forbid(unsafe_code)]

mod contacts;
mod disco;
mod dispatch;
mod error;
mod jid;
mod messages;
mod ns;
mod rooms;
mod session;
mod stream;
mod upload;
mod xml;

pub use jid::Domain;
pub use session::Environment;
pub use stream::server::{Count, Gateway, Login, Pipe, Server, Settings, Socket};
pub use upload::{PATH as FILES_PATH, Slot, Uploader, Uploads};
