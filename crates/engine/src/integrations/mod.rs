//! The stored settings of an app's integrations, and their checks.

pub mod push;
pub mod webhook;
