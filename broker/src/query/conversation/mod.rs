//! Reads of conversations: their details, participants and permissions, and lists of them.

pub(super) mod details;
pub(super) mod directory;
pub(super) mod hold;
pub(super) mod invitations;
pub(super) mod participants;
pub(super) mod permissions;
pub(super) mod public;
