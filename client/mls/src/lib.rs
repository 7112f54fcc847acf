//! The rules of end-to-end encryption on a device, for both SDKs (docs/internals/encryption.md). A [`Device`] stands between an
//! application and its session: requests and events pass through it, and it encrypts and decrypts those of encrypted
//! conversations. It does no IO: its [`Host`] makes requests and stores rows. Browsers load this crate as WebAssembly.

#![forbid(unsafe_code)]
#![allow(clippy::needless_update, reason = "protocol messages gain fields")]

mod archive;
mod context;
mod device;
mod error;
pub mod files;
mod groups;
mod host;
mod identity;
mod ids;
#[cfg(test)]
mod planted;
mod proxy;
mod resend;
#[cfg(test)]
mod testing;
mod vault;

pub use device::Device;
pub use error::{Cause, Error, Result};
pub use host::{Change, Host, Scan};
/// The messages of `stentor.device.v1`.
pub use stentor::device::v1 as pb;

/// The generated code, nested like its packages because it uses relative paths.
#[allow(missing_docs, clippy::all, unreachable_pub)]
mod stentor {
    pub mod device {
        pub mod v1 {
            include!(concat!(env!("OUT_DIR"), "/stentor.device.v1.rs"));
        }
        pub mod rows {
            include!(concat!(env!("OUT_DIR"), "/stentor.device.rows.rs"));
        }
    }
}
use stentor::device::rows;

/// The content type of an encrypted message or edit.
pub const MLS_TYPE: &str = "message/mls";
/// The content type of an encrypted upload or signal.
pub const ENCRYPTED_TYPE: &str = "application/vnd.stentor.encrypted";
/// The content type of a message that cannot be decrypted. Its body is the code of a [`Cause`].
pub const UNDECRYPTABLE_TYPE: &str = "application/vnd.stentor.undecryptable";
