#!/usr/bin/env bash
# Read-only checks of the source: format, lints, dependencies. Prints one `ok` or `FAILED` line for each and ends with
# the count of those that failed as its exit code. Arguments select parts: `rust`, `typescript`, `other` and `clippy`,
# or `without-clippy` for the first three.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
. scripts/steps.sh

parts=${*:-without-clippy clippy}
has() { [[ " ${parts/without-clippy/rust typescript other} " == *" $1 "* ]]; }

if has rust; then
  step format cargo fmt --all --check
  step "WebAssembly module is current" scripts/wasm.sh check
  step "one feature set" scripts/features.sh
  step "Dockerfile's Rust version" grep -qF "BASE=rust:$(sed -n 's/^rust-version = "\(.*\)"$/\1/p' Cargo.toml)-" deploy/image/Dockerfile
  PYTHONPATH=tests step "ignored tests and features have soak steps" python3 tests/soak/covered.py
  step dependencies scripts/deny.sh
fi
if has typescript; then
  step "format, lints and types of TypeScript" scripts/web.sh check
fi
if has other; then
  step "lints of C" cc -std=gnu23 -fsyntax-only -O1 -Wall -Wextra -Werror chaos/src/cluster/table/shim.c tests/scale/storage_shim.c
  scripts/lint-scripts.sh || failed=$((failed + 1))
  scripts/phones.sh check || failed=$((failed + 1))
fi
if has clippy; then
  step lints scripts/cargo.sh clippy --all-targets --quiet -- -D warnings
fi
exit "$failed"
