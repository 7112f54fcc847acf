//! Cargo requires one target per package. `Cargo.toml` explains the purpose of this package.

fn main() {}
