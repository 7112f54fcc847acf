//! The engine's integration tests, in one binary to save link time.

// A test may stop at once: `unwrap` and `panic!` are how it says that something is not as it should be.
#![allow(clippy::unwrap_used, clippy::panic)]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod bounds;
mod model;
mod runs;
mod users;

use stentor_proto::ids::AppId;

fn app() -> AppId {
    AppId::new("app").unwrap()
}
