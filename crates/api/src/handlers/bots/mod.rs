//! The methods of bots, their mini-apps and payments.

pub(super) mod bot_access;
pub(super) mod bot_address;
pub(super) mod bot_inbox;
pub(super) mod mini_apps;
pub(super) mod payments;
