#!/usr/bin/env bash
# Runs the scenarios of tests/devices on the device SDKs. STENTOR_BIN and STENTOR_RUST_DRIVER name prebuilt programs.
#   test [ARGS…]  TypeScript, Rust and Kotlin; ARGS go to pytest. `tests/phones.sh swift` runs them on Swift
#   build         builds the Rust driver
#   table         writes the table of features in docs/sdks/clients.md
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh
. scripts/steps.sh
# scripts/web.sh brings a Node if the system's is too old.
export PATH=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/node-26/bin:$PATH

pytest() { PYTHONPATH=tests "$(scripts/python.sh)" -m pytest -q --tb=short -p no:cacheprovider tests/devices "$@"; }

build() { scripts/cargo.sh build --quiet -p stentor-ffi --example rust-driver; }

scenarios() {
  local classes
  [ -n "${STENTOR_BIN:-}" ] || scripts/cargo.sh build --quiet -p stentor-cli --bin stentor
  [ -n "${STENTOR_RUST_DRIVER:-}" ] || build
  scripts/web.sh sdk
  node_modules/.bin/tsc -p tests/devices
  classes=$(tests/phones.sh kotlin)
  DRIVERS_DIR=$(mktemp -d)
  trap 'rm -rf "$DRIVERS_DIR"' EXIT
  export DRIVERS_DIR STENTOR_BIN=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor}
  export DRIVER_TYPESCRIPT="node '$PWD/web/tests/dist/devices/driver.js'"
  export DRIVER_RUST="'${STENTOR_RUST_DRIVER:-$CARGO_TARGET_DIR/debug/examples/rust-driver}'"
  export DRIVER_KOTLIN="java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Djna.tmpdir=. -cp '$classes' checks.MainKt driver"
  step "scenarios of the device SDKs" pytest "$@"
}

case ${1:-} in
  test) scenarios "${@:2}" ;;
  build) build ;;
  table) WRITE_TABLE=1 pytest -k table_of_features ;;
  *) sed -n '2,5s/^# //p' tests/devices.sh >&2 && exit 2 ;;
esac
exit "$failed"
