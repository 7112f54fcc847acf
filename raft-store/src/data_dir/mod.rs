//! Opens a data directory, and keeps the small files beside its databases.

pub(crate) mod fences;
pub(crate) mod identity;
pub(crate) mod log_volume;
pub(crate) mod marker;
pub(crate) mod open;
pub(crate) mod quarantine;
