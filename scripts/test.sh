#!/usr/bin/env bash
# Everything that must hold: the source's checks and all tests, the demo on the bundled sample, the API as clients in other
# languages see it, the programs of released versions, the pages in a browser, and the files in deploy/.
# With the argument `rust` or `clients`, it runs that half without the lints of `make verify`.
# Ends with the seconds of each stage, what failed, and one line `N passed, N failed, N skipped`. Must never hide a failure of an early step.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
log=$(mktemp) aside=$(mktemp) lints=$(mktemp) clippy=$(mktemp) times=$(mktemp)
trap 'rm -f "$log" "$aside" "$lints" "$clippy" "$times"' EXIT
part=${1:-all}

stages_ok=0
stage() {
  local began=$SECONDS status
  echo "== $1"
  "${@:2}" 2>&1 | tee -a "$log"
  status=${PIPESTATUS[0]}
  printf '%6d s  %s\n' $((SECONDS - began)) "$1" >>"$times"
  [ "$status" = 0 ] || stages_ok=1
  return "$status"
}

# Without examples and benchmarks, which `verify.sh` checks. Nodes outlive a test that is killed at its time limit, so they are
# found by their folder. The folders of failed tests stay there, with the nodes' logs.
rust_tests() {
  local folder status
  folder=$(mktemp -d -t rust.XXXX)
  chmod a+rx "$folder"
  TMPDIR=$folder scripts/cargo.sh nextest --tests "$@"
  status=$?
  pkill -KILL -f -- "--config $folder/"
  if [ "$status" = 0 ]; then rm -rf "$folder"; else echo "The folders of the failed tests are in $folder"; fi
  return "$status"
}

# Without root, the tests that need it count as skipped. They are first, since Clippy later holds Cargo's lock.
tests_in_parallel() {
  local status=0
  [ "$(id -u)" != 0 ] || rust_tests --run-ignored only -E 'test(_as_root)' || status=1
  rust_tests -E 'not test(_in_time)' || status=1
  return "$status"
}

fsync_counter() {
  if perf stat -e syscalls:sys_enter_fsync true >/dev/null 2>&1; then
    scripts/cargo.sh test --quiet -p stentor-bench --lib -- --ignored own_fsyncs_are_counted
  else
    echo "perf cannot count system calls here, so the test of the fsync counter stays skipped"
  fi
}

demo() {
  local report
  report=$("$CARGO_TARGET_DIR/debug/stentor" dev --demo --exit --json | tail -1)
  if [[ $report == *'"ok":true'* ]]; then echo "check demo ... ok"; else echo "check demo ... FAILED"; fi
  echo "$report"
}

builds_and_lints() {
  local status=0
  nice -n 19 tests/released.sh build
  nice -n 19 scripts/cargo.sh test --doc || status=1
  nice -n 19 scripts/cargo.sh test --quiet --test cli -- --ignored --exact api::cases::write_table >/dev/null || status=1
  nice -n 19 tests/phones.sh kotlin >/dev/null || status=1
  nice -n 19 tests/devices.sh build || status=1
  nice -n 19 scripts/verify.sh without-clippy || status=1
  return "$status"
}

wait_for() { while kill -0 "$1" 2>/dev/null; do sleep 1; done; }

# join_job NAME PID OUTPUT: the rest of a background job as a stage.
join_job() {
  stage "$1" wait_for "$2"
  wait "$2" || stages_ok=1
  tee -a "$log" <"$3"
}

# Each of these stages leaves a core idle, so they run in two lanes. Those that write the TypeScript SDK share one.
sdks_and_deploy_files() {
  {
    local log=/dev/null
    stage "deploy files" tests/deploy-check.sh
    stage XMPP tests/xmpp.sh scenarios --ignore test_operations.py
    stage "other languages" tests/clients.sh
    stage policy tests/policy.sh
    stage demo demo
    stage reference scripts/reference.sh check
    stage "soak driver" tests/soak.sh
    exit "$stages_ok"
  } >"$aside" 2>&1 &
  local job=$!
  stage "uploads and downloads" tests/files.sh --small
  stage "backend SDKs" tests/backends.sh test
  stage "device SDKs" tests/devices.sh test
  stage "OpenID Connect" tests/oidc.sh
  stage "released programs" tests/released.sh
  stage TypeScript scripts/web.sh unit
  wait "$job" || stages_ok=1
  tee -a "$log" <"$aside"
}

# Tests of documented deadlines run alone, after the build's files have reached the disk.
tests_alone() {
  sync
  stage "deadline tests" rust_tests -E 'test(_in_time)'
  stage "fsync counter" fsync_counter
}

test_rust() {
  tests_alone
  stage "Rust tests" tests_in_parallel
  stage "doc tests" scripts/cargo.sh test --doc
}

test_clients() {
  sdks_and_deploy_files
  stage browser scripts/web.sh test
}

# Tests often wait, so the other builds and the lints use the idle CPU. Browsers leave none, so Clippy ends before them.
test_all() {
  tests_alone
  builds_and_lints >"$lints" 2>&1 &
  local lints_job=$!
  { wait_for "$lints_job" && nice -n 19 scripts/verify.sh clippy; } >"$clippy" 2>&1 &
  local clippy_job=$!
  stage "Rust tests" tests_in_parallel
  join_job "rest of the doc tests and lints" "$lints_job" "$lints"
  # With these paths, no client test waits for Cargo's lock.
  export STENTOR_BIN=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor} STENTOR_CASES=$CARGO_TARGET_DIR/tmp/cases.json
  export STENTOR_FFI=${STENTOR_FFI:-$CARGO_TARGET_DIR/debug/libstentor_ffi.so}
  export STENTOR_RUST_DRIVER=$CARGO_TARGET_DIR/debug/examples/rust-driver
  sdks_and_deploy_files
  join_job "rest of Clippy" "$clippy_job" "$clippy"
  stage browser scripts/web.sh test
}

if stage build scripts/cargo.sh test --tests --no-run; then "test_$part"; fi

[ "$part" = clients ] || echo "The slowest Rust tests:"
sed -nE 's/^ +PASS \[ *([0-9.]+)s\] +(\([ 0-9/]+\) )?/\1 s  /p' "$log" | sort -rn | head -n 20
cat "$times"
printf '%6d s  in all\n' "$SECONDS"
# The end of the output is often all that a reader of CI has.
[ "$stages_ok" = 0 ] || grep -aE -A1 --no-group-separator "^ *thread '.*panicked at|^ +Error: " "$log" | cut -c-300 | tail -n 10
[ "$stages_ok" = 0 ] || grep -aE '^ +(left:|right:|Locator:|Expected|Received|[-+]   "|> +[0-9]+ \|)' "$log" | cut -c-200 | tail -n 8
[ "$stages_ok" = 0 ] || grep -aE '^(test|check) .* \.\.\. FAILED$|^.* --- FAILED$|^ +✘ |^ +(FAIL|TIMEOUT|SIG[A-Z]+) ' "$log" | cut -c-200 | tail -n 10
read -r passed failed skipped < <(awk '
  /^test result:/ {
    for (i = 2; i <= NF; i++) {
      if ($i == "passed;") p += $(i - 1)
      if ($i == "failed;") f += $(i - 1)
      if ($i == "ignored;") s += $(i - 1)
    }
  }
  # Nextest calls a test skipped that its filter leaves to a later run.
  /^ +Summary \[/ {
    for (i = 2; i <= NF; i++) {
      if ($i == "run:") run = $(i - 2)
      if ($i ~ /^passed/) passed = $(i - 1)
      if ($i == "skipped" && !runs) s += $(i - 1)
    }
    p += passed; f += run - passed; if (runs++) s -= run
  }
  /^check .* ok$/ { p++ }
  /^check .* FAILED$/ { f++ }
  /^check .* skipped: / { s++ }
  END { print p + 0, f + 0, s + 0 }' "$log")
# A program that did not compile, or died, counts nothing as failed.
[ "$stages_ok" != 0 ] && [ "$failed" -eq 0 ] && failed=1
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
