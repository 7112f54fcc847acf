//! The named calls of [`Client`](crate::Client), by topic.

pub(crate) mod access;
pub(crate) mod contacts;
pub(crate) mod conversations;
pub(crate) mod inbox;
pub(crate) mod live;
pub(crate) mod people;
pub(crate) mod push;
pub(crate) mod relations;
pub(crate) mod reports;
pub(crate) mod rtc;
pub(crate) mod search;
pub(crate) mod users;
