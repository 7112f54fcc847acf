#!/usr/bin/env bash
# tests/fuzz.sh [SECONDS]: fuzzes every target of fuzz/ with libFuzzer for SECONDS each (default 60), and fails if
# one crashes or its time or memory outgrow its input. Needs stable Rust and a C++ compiler; cargo builds libFuzzer.
set -euo pipefail

# Cargo calls this script in place of rustc for the workspace's crates. Only those get coverage instrumentation, so all
# dependencies are shared with the ordinary build.
if [ -n "${STENTOR_FUZZ_RUSTC:-}" ]; then
  [[ " $* " == *" --crate-name stentor_"* ]] || exec "$@"
  exec "$@" -C opt-level=1 -C debug-assertions -C passes=sancov-module \
    -C llvm-args=-sanitizer-coverage-level=4 -C llvm-args=-sanitizer-coverage-inline-8bit-counters \
    -C llvm-args=-sanitizer-coverage-pc-table -C llvm-args=-sanitizer-coverage-trace-compares
fi

seconds=${1:-60}
# libFuzzer takes 0 for "no limit".
if [ $# -gt 1 ] || ! [[ $seconds =~ ^[1-9][0-9]{0,5}$ ]]; then
  echo "usage: tests/fuzz.sh [SECONDS per target, 1 to 999999]" >&2
  exit 2
fi
cd "$(dirname "${BASH_SOURCE[0]}")/.."
# shellcheck source=/dev/null
. scripts/env.sh

STENTOR_FUZZ_RUSTC=1 RUSTC_WORKSPACE_WRAPPER=$PWD/tests/fuzz.sh \
  scripts/cargo.sh build -p stentor-fuzz --bin stentor-fuzz --features stentor-fuzz/libfuzzer
fuzzer=$CARGO_TARGET_DIR/debug/stentor-fuzz
targets=$(env -u STENTOR_FUZZ_TARGET "$fuzzer")

status=0
for target in ${targets:?the fuzzer lists no targets}; do
  # The corpus stays, so that the next run goes on from it.
  dir=$CARGO_TARGET_DIR/fuzz/$target
  mkdir -p "$dir/corpus"
  if STENTOR_FUZZ_TARGET=$target STENTOR_FUZZ_CORPUS=$dir/corpus "$fuzzer" "$dir/corpus" \
    -max_total_time="$seconds" -timeout=20 -artifact_prefix="$dir/" >"$dir/log" 2>&1; then
    echo "check fuzz $target ... ok"
    grep DONE "$dir/log"
  else
    status=1
    tail -n 40 "$dir/log"
    echo "check fuzz $target ... FAILED"
    echo "replay with: STENTOR_FUZZ_TARGET=$target $fuzzer FILE"
  fi
done
exit "$status"
