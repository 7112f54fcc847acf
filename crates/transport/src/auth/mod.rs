//! Authentication of callers: JWTs, their keys and revocations, and the tokens of join links.

pub mod for_app;
pub mod join_token;
pub mod jwks;
pub(crate) mod revoked;
mod signed;
pub mod token;
