//! Exactly-once sends. A retry is recognised by `send_no`, the device's counter, or by `client_id`, the caller's
//! idempotency key. A retry that is too old to be recognised is refused, never given a second `seq`.

pub mod client_id;
pub mod expiry;
pub(crate) mod request;
pub mod screened;
pub mod send_no;
