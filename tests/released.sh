#!/usr/bin/env bash
# Runs the SDK programs of released versions, unchanged, against a cluster of this build.
# The Rust programs are built outside the workspace, as an application is: without its features and compiler flags.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
. scripts/env.sh || exit 1
. scripts/steps.sh

checkout=$PWD
programs=$checkout/cli/stentor/tests/released
stentor=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor}
app=$CARGO_TARGET_DIR/released-programs
STENTOR_DIR=$(mktemp -d)
export STENTOR_DIR
trap '"$stentor" cluster down >/dev/null 2>&1; rm -rf "$STENTOR_DIR"' EXIT

build_rust() {
  mkdir -p "$app/src/bin" && cp Cargo.lock "$app" || return
  for release in "$programs"/*/; do cp -p "$release/program.rs" "$app/src/bin/$(basename "$release").rs" || return; done
  cat >"$app/Cargo.toml" <<TOML
[package]
name = "released-programs"
version = "0.0.0"
edition = "2024"

[workspace]

[dependencies]
stentor-client = { path = "$checkout/client" }
tokio = { version = "1", features = ["rt-multi-thread", "macros", "time"] }

[profile.dev]
debug = false
TOML
  (cd "$app" && RUSTFLAGS='' CARGO_TARGET_DIR=$app/target cargo build --quiet)
}

# The program imports `@stentor/client`, which Node finds in the clone's node_modules.
run_node() {
  scripts/web.sh sdk && scripts/web.sh node "$programs/cac3629/program.mjs" "$@"
}

prints_ok() { [ "$("$@" | tail -1)" = ok ]; }
token() { "$stentor" token --user "$1" --device "$2"; }

# The manual's program reads variables, and keeps its cursors in the working directory.
says_hello() (
  cd "$STENTOR_DIR" && GATEWAY=${server[0]} CA=${server[1]} TOKEN=$(token "$1" laptop) timeout 120 "$app/target/debug/$1" |
    tail -1 | grep -xE "[0-9]+ $1: hello" >/dev/null
)

# With the argument `build`, the script only fills the build cache.
[ "${1:-}" != build ] || { build_rust; exit; }
step "released Rust programs compile" build_rust
"$stentor" cluster up --shards 2 >/dev/null || exit 1
server=("$(sed -n 's/.*"quic": "\(.*\)".*/\1/p' "$STENTOR_DIR/cluster.json")" "$STENTOR_DIR/pki/ca.pem")
step "Rust program of 0.1.0" prints_ok timeout 120 "$app/target/debug/ba6ca41" "${server[@]}" \
  "$(token ann first)" "$(token bob first)" "$STENTOR_DIR"
step "Rust program of 0.2.0" prints_ok timeout 120 "$app/target/debug/cac3629" "${server[@]}" "$(token ann second)"
step "Rust program of 0.3.0" says_hello 465fcf0
step "Node program of 0.2.0" prints_ok run_node "${server[@]}" "$(token ann node)"
exit "$failed"
