#!/usr/bin/env bash
# Everything that must hold: the source's checks and all tests, the demo on the bundled sample, the API as clients in other
# languages see it, the programs of released versions, the pages in a browser, and the files in deploy/.
# With the argument `rust` or `clients`, it runs that half without the lints of `make verify`.
# Ends with the seconds of each stage, what failed, and one line `N passed, N failed, N skipped`. Must never hide a failure of an early step.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
log=$(mktemp) aside=$(mktemp) times=$(mktemp)
trap 'rm -f "$log" "$aside" "$times"' EXIT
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

# Tests of documented deadlines run alone. Without root, the tests that need it count as skipped.
tests_in_parallel() {
  local status
  rust_tests -E 'not test(_in_time)'
  status=$?
  [ "$(id -u)" != 0 ] || rust_tests --run-ignored only -E 'test(_as_root)' || status=1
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
  nice -n 19 tests/released.sh build
  nice -n 19 tests/phones.sh kotlin >/dev/null
  nice -n 19 scripts/verify.sh
}

# The tests often wait, so the lints and two more builds use the idle CPU.
tests_and_lints() {
  { [ "$part" != all ] || builds_and_lints; } >"$aside" 2>&1 &
  local job=$! status=0
  tests_in_parallel || status=1
  wait "$job" || status=1
  cat "$aside"
  return "$status"
}

# Each of these stages leaves a core idle, so they run in two lanes. Those that write the TypeScript SDK share one.
sdks_and_deploy_files() {
  {
    local log=/dev/null
    stage "deploy files" tests/deploy-check.sh
    stage XMPP tests/xmpp.sh scenarios --ignore test_operations.py
    stage "other languages" tests/clients.sh
    exit "$stages_ok"
  } >"$aside" 2>&1 &
  local job=$!
  stage demo demo
  stage reference scripts/reference.sh check
  stage "soak driver" tests/soak.sh
  stage "uploads and downloads" tests/files.sh --small
  stage "backend SDKs" tests/backends.sh test
  stage "OpenID Connect" tests/oidc.sh
  stage "released programs" tests/released.sh
  stage TypeScript scripts/web.sh unit
  wait "$job" || stages_ok=1
  tee -a "$log" <"$aside"
}

if stage build scripts/cargo.sh test --tests --no-run; then
  if [ "$part" != clients ]; then
    stage "Rust tests and lints" tests_and_lints
    stage "deadline tests" rust_tests -E 'test(_in_time)'
    stage "fsync counter" fsync_counter
    stage "doc tests" scripts/cargo.sh test --doc
  fi
  if [ "$part" != rust ]; then
    sdks_and_deploy_files
    stage browser scripts/web.sh test
  fi
fi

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
