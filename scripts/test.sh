#!/usr/bin/env bash
# Everything that must hold: the source's checks and all tests, the demo on the bundled sample, the API as clients in other
# languages see it, the programs of released versions, the pages in a browser, and the files in deploy/.
# With the argument `rust` or `clients`, it runs that half without the lints of `make verify`. With `changed [COMMIT]`, it runs
# the stages that tests/changed selects. The time of each Rust and browser test goes to test-results/times.tsv.
# Ends with the seconds of each stage, what failed, and one line `N passed, N failed, N skipped`. Must never hide a failure of an early step.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
log=$(mktemp) aside=$(mktemp) lints=$(mktemp) builds=$(mktemp) clippy=$(mktemp) times=$(mktemp)
bytecode=$(mktemp -d)
trap 'rm -rf "$log" "$aside" "$lints" "$builds" "$clippy" "$times" "$bytecode"' EXIT
# Tests start many short Python and Node processes, which would each compile their libraries again.
export PYTHONPYCACHEPREFIX=$bytecode/python NODE_COMPILE_CACHE=$bytecode/node
unset PYTHONDONTWRITEBYTECODE
part=${1:-all}

# The selected stages with their arguments. It is empty if all are selected.
declare -A plan=()
if [ "$part" = changed ]; then
  selection=$(PYTHONPATH=tests python3 tests/changed/changed.py "${@:2}") || exit 1
  [ -n "$selection" ] || { echo "No change needs a test." && exit 0; }
  echo "$selection"
  while IFS=$'\t' read -r name arguments; do
    [ "$name" = everything ] || plan[$name]=$arguments
  done <<<"$selection"
  part=all
fi
selected() { [ "${#plan[@]}" = 0 ] || [ -n "${plan[$1]+set}" ]; }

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

# A stage that runs if it is selected. It gets the selection's arguments too.
suite() {
  local arguments
  selected "$1" || return 0
  read -ra arguments <<<"${plan[$1]:-}"
  stage "$@" "${arguments[@]}"
}

# rust_tests FILTER [ARGS…]. Without examples and benchmarks, which `verify.sh` checks. Nodes outlive a test that is killed at its
# time limit, so they are found by their folder. The folders of failed tests stay there, with the nodes' logs.
rust_tests() {
  local folder status selection=${plan["Rust tests"]:-} filter=(-E "$1")
  [ -z "$selection" ] || filter=(-E "($1) & ($selection)" --no-tests=pass)
  folder=$(mktemp -d -t rust.XXXX)
  chmod a+rx "$folder"
  TMPDIR=$folder scripts/cargo.sh nextest --tests "${filter[@]}" "${@:2}"
  status=$?
  pkill -KILL -f -- "--config $folder/"
  if [ "$status" = 0 ]; then rm -rf "$folder"; else echo "The folders of the failed tests are in $folder"; fi
  return "$status"
}

# Without root, the tests that need it count as skipped. They are first, since Clippy later holds Cargo's lock.
tests_in_parallel() {
  local status=0
  [ "$(id -u)" != 0 ] || rust_tests 'test(_as_root)' --run-ignored only || status=1
  rust_tests 'not test(_in_time)' || status=1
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

# These need neither the build nor Cargo's lock.
lints_and_released_programs() {
  local status=0 parts=${plan[lints]:-without-clippy}
  if selected lints && [ "$parts" != clippy ]; then
    read -ra parts <<<"${parts#clippy }"
    nice -n 19 scripts/verify.sh "${parts[@]}" || status=1
  fi
  ! selected "released programs" || nice -n 19 tests/released.sh build
  return "$status"
}

doc_tests_and_builds() {
  local status=0
  ! selected "doc tests" || nice -n 19 scripts/cargo.sh test --doc || status=1
  if selected browser || selected "backend SDKs"; then
    nice -n 19 scripts/cargo.sh test --quiet --test cli -- --ignored --exact api::cases::write_table >/dev/null || status=1
  fi
  if selected "device SDKs"; then
    nice -n 19 tests/phones.sh kotlin >/dev/null || status=1
    nice -n 19 tests/devices.sh build || status=1
  fi
  return "$status"
}

run_clippy() {
  selected lints || return 0
  [[ " ${plan[lints]:-clippy} " != *" clippy "* ]] || nice -n 19 scripts/verify.sh clippy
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
    suite "deploy files" tests/deploy-check.sh
    suite XMPP tests/xmpp.sh scenarios --ignore test_operations.py
    suite "other languages" tests/clients.sh
    suite policy tests/policy.sh
    suite demo demo
    suite reference scripts/reference.sh check
    suite "test drivers" tests/soak.sh
    exit "$stages_ok"
  } >"$aside" 2>&1 &
  local job=$!
  suite "uploads and downloads" tests/files.sh --small
  suite "backend SDKs" tests/backends.sh test
  suite "device SDKs" tests/devices.sh test
  suite "OpenID Connect" tests/oidc.sh
  suite "released programs" tests/released.sh
  suite TypeScript scripts/web.sh unit
  wait "$job" || stages_ok=1
  tee -a "$log" <"$aside"
}

# Tests of documented deadlines run alone, after the builds' files have reached the disk.
tests_alone() {
  selected "Rust tests" || return 0
  sync
  stage "deadline tests" rust_tests 'test(_in_time)'
  suite "fsync counter" fsync_counter
}

build() { stage build scripts/cargo.sh test --tests --no-run; }

test_rust() {
  build || return
  tests_alone
  stage "Rust tests" tests_in_parallel
  stage "doc tests" scripts/cargo.sh test --doc
}

test_clients() {
  build || return
  sdks_and_deploy_files
  suite browser scripts/web.sh test
}

# The build has phases with one busy core, and tests often wait. So the lints, the other builds and Clippy use the idle CPU, one
# after the other. Browsers leave none, so Clippy ends before them.
test_all() {
  lints_and_released_programs >"$lints" 2>&1 &
  local lints_job=$!
  build || { join_job "rest of the lints" "$lints_job" "$lints"; return; }
  { wait_for "$lints_job" && doc_tests_and_builds; } >"$builds" 2>&1 &
  local builds_job=$!
  { wait_for "$builds_job" && run_clippy; } >"$clippy" 2>&1 &
  local clippy_job=$!
  ! selected "Rust tests" || stage "Rust tests" tests_in_parallel
  join_job "rest of the lints" "$lints_job" "$lints"
  join_job "rest of the doc tests and builds" "$builds_job" "$builds"
  # With these paths, no client test waits for Cargo's lock.
  export STENTOR_BIN=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor} STENTOR_CASES=$CARGO_TARGET_DIR/tmp/cases.json
  if selected "device SDKs"; then
    export STENTOR_FFI=${STENTOR_FFI:-$CARGO_TARGET_DIR/debug/libstentor_ffi.so}
    export STENTOR_RUST_DRIVER=$CARGO_TARGET_DIR/debug/examples/rust-driver
  fi
  sdks_and_deploy_files
  join_job "rest of Clippy" "$clippy_job" "$clippy"
  # A selected file may have only tests of the soak.
  suite browser scripts/web.sh test ${plan[browser]:+--pass-with-no-tests}
  tests_alone
}

# Seconds, suite and name of each test, from the lines of Nextest and of Playwright. The slowest come first.
test_times() {
  LC_ALL=C sed -nE -e 's/\x1b\[[0-9;]*m//g' \
    -e 's/^ +(PASS|LEAK|FAIL|TIMEOUT|SIG[A-Z]+) \[ *([0-9.]+)s\] +(\([^)]*\) )?(.*)/\2\ts\tRust\t\4/p' \
    -e 's/^ +(✓|✘) +[0-9]+ (\[[a-z]+\] › )?(.*) \(([0-9.]+)(ms|s|m)\)$/\4\t\5\tbrowser\t\3/p' "$log" |
    LC_ALL=C awk -F '\t' '{ printf "%.1f\t%s\t%s\n", $1 * ($2 == "ms" ? 0.001 : $2 == "m" ? 60 : 1), $3, $4 }' |
    LC_ALL=C sort -rn | uniq
}

"test_$part" || stages_ok=1

# Playwright empties this folder when it starts.
mkdir -p test-results && test_times >test-results/times.tsv
echo "The slowest tests in seconds, of all in test-results/times.tsv:"
head -n 20 test-results/times.tsv | cut -c-160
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
