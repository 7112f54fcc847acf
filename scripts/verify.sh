#!/usr/bin/env bash
# Read-only checks of the source: format, lints, dependencies. Prints one `ok` or `FAILED` line for each and ends with
# the count of those that failed as its exit code. The argument `clippy` or `without-clippy` selects a part.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
. scripts/steps.sh

if [ "${1:-}" != clippy ]; then
  step format cargo fmt --all --check
  step "format, lints and types of TypeScript" scripts/web.sh check
  step "WebAssembly module is current" scripts/wasm.sh check
  step "one feature set" scripts/features.sh
  step "Dockerfile's Rust version" grep -qF "BASE=rust:$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)-" deploy/image/Dockerfile
  step "ignored tests and features have soak steps" python3 tests/soak/covered.py
  step "lints of C" cc -std=gnu23 -fsyntax-only -O1 -Wall -Wextra -Werror chaos/src/cluster/table/shim.c tests/scale/storage_shim.c
  scripts/lint-scripts.sh || failed=$((failed + 1))
  scripts/phones.sh check || failed=$((failed + 1))
  step dependencies scripts/deny.sh
fi
[ "${1:-}" = without-clippy ] || step lints scripts/cargo.sh clippy --all-targets --quiet -- -D warnings
exit "$failed"
