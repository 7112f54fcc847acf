//! Reads of users' shards: profiles, devices, contacts, lists and the inbox.

pub(super) mod avatars;
pub(super) mod contacts;
pub(super) mod devices;
pub(super) mod inbox;
pub(super) mod lists;
pub(super) mod names;
pub(super) mod sign_in_code;
pub(super) mod social;
pub(super) mod unread;
pub(super) mod user_data;
pub(super) mod user_directory;
