//! The Rust client for Kotlin and Swift.
