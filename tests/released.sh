#!/usr/bin/env bash
# Runs the Rust program of the released manual, unchanged, against a cluster of this build.
# It is built outside the workspace, as an application is: without its features and compiler flags.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
. scripts/env.sh || exit 1
. scripts/steps.sh

checkout=$PWD
program=$checkout/cli/stentor/tests/released/8316c18f/program.rs
stentor=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor}
app=$CARGO_TARGET_DIR/released-programs
STENTOR_DIR=$(mktemp -d)
export STENTOR_DIR
trap '"$stentor" cluster down >/dev/null 2>&1; rm -rf "$STENTOR_DIR"' EXIT

build_rust() {
  mkdir -p "$app/src" && cp Cargo.lock "$app" && cp -p "$program" "$app/src/main.rs" || return
  cat >"$app/Cargo.toml" <<TOML
[package]
name = "released-program"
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

# The program reads variables, and keeps its cursors in the working directory.
says_hello() (
  cd "$STENTOR_DIR" || exit
  GATEWAY=$(sed -n 's/.*"quic": "\(.*\)".*/\1/p' cluster.json) CA=pki/ca.pem TOKEN=$("$stentor" token --user ann --device laptop) \
    timeout 120 "$app/target/debug/released-program" | tail -1 | grep -xE "[0-9]+ ann: hello" >/dev/null
)

# With the argument `build`, the script only fills the build cache.
[ "${1:-}" != build ] || { build_rust; exit; }
step "Rust program of 0.4.0 compiles" build_rust
"$stentor" cluster up --brokers 1 --shards 2 >/dev/null || exit 1
step "Rust program of 0.4.0 runs" says_hello
exit "$failed"
