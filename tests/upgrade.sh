#!/usr/bin/env bash
# Builds release 0.4.0 once into a cache outside the clone, and upgrades a cluster of it and takes it back, node by node under load.
# The build needs the project's history.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh

cache="${XDG_CACHE_HOME:-$HOME/.cache}/stentor/released"
release=8316c18f
if [ ! -x "$cache/$release" ]; then
  echo "Building the release $release once into $cache" >&2
  rm -rf "$cache/source" && mkdir -p "$cache/source"
  git archive "$release" | tar -xm -C "$cache/source"
  (cd "$cache/source" && CARGO_TARGET_DIR="$cache/target" CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_INCREMENTAL=0 \
    cargo build --locked -p stentor-cli --bin stentor)
  mv "$cache/target/debug/stentor" "$cache/$release"
  rm -rf "$cache/source" "$cache/target"
fi
STENTOR_RELEASED="$cache/$release" exec scripts/cargo.sh test --test cli upgrade:: -- --ignored --nocapture
