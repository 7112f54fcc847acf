#!/usr/bin/env bash
# `cargo test` as `make test` runs it, so that a single test shares its build: `scripts/cargo-test.sh --test cli erasure::`.
# With the bugs that a test plants to have them found; a build of its own for it would take minutes. What is shipped is
# built without.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh
export RUSTC_WRAPPER=${RUSTC_WRAPPER:-$PWD/scripts/rustc.sh}
exec cargo test --release --locked --workspace --features stentor-chaos/planted "$@"
