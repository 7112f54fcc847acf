#!/usr/bin/env bash
# Builds each release once into a cache outside the clone and upgrades a cluster of it, node by node, under load.
# Needs the project's history.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh

cache="${XDG_CACHE_HOME:-$HOME/.cache}/stentor/released"
for release in $(ls cli/stentor/tests/released); do
  [ ! -x "$cache/$release" ] || continue
  echo "Building the release $release once into $cache" >&2
  rm -rf "$cache/source" && mkdir -p "$cache/source"
  git archive "$release" | tar -xm -C "$cache/source"
  (cd "$cache/source" && CARGO_TARGET_DIR="$cache/target" CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_PROFILE_DEV_DEBUG=false \
    CARGO_PROFILE_DEV_DEBUG_ASSERTIONS=false CARGO_INCREMENTAL=0 cargo build --locked -p stentor-cli)
  mv "$cache/target/debug/stentor" "$cache/$release"
done
rm -rf "$cache/source" "$cache/target"
STENTOR_RELEASED="$cache" exec scripts/cargo.sh test --test cli upgrade:: -- --ignored --nocapture --test-threads=1
