//! The harness of `tests/testkit`, and what only these tests add to it.

#![allow(dead_code, reason = "every test program uses its own part")]

pub(crate) mod device;
pub(crate) mod terminal;

pub(crate) use stentor_testkit::*;
