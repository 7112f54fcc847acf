#!/usr/bin/env bash
# Everything that must hold: all tests, the source's checks, the demo of the release binary on the bundled sample, its API as
# clients in other languages see it, the pages in a browser, and the files in deploy/.
# Ends with one line `N passed, N failed, N skipped` that sums all of it up. Must never hide a failure of an early step.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1
log=$(mktemp)
trap 'rm -f "$log"' EXIT

# Without examples and benchmarks, which `verify.sh` checks.
scripts/cargo-test.sh --no-fail-fast --lib --bins --tests 2>&1 | tee "$log"
tests_ok=${PIPESTATUS[0]}
scripts/cargo-test.sh --doc 2>&1 | tee -a "$log"
docs_ok=${PIPESTATUS[0]}

checks_ok=0
scripts/verify.sh 2>&1 | tee -a "$log" || checks_ok=1

echo "demo on the bundled sample:"
report=$("$CARGO_TARGET_DIR/release/stentor" dev --demo --exit --json | tail -1)
if [[ $report == *'"ok":true'* ]]; then
  echo "check demo ... ok" | tee -a "$log"
else
  echo "check demo ... FAILED" | tee -a "$log"
fi
echo "$report"

scripts/clients.sh 2>&1 | tee -a "$log" || checks_ok=1
scripts/web.sh test 2>&1 | tee -a "$log" || checks_ok=1
scripts/deploy-check.sh 2>&1 | tee -a "$log" || checks_ok=1

read -r passed failed skipped < <(awk '
  /^test result:/ {
    for (i = 2; i <= NF; i++) {
      if ($i == "passed;") p += $(i - 1)
      if ($i == "failed;") f += $(i - 1)
      if ($i == "ignored;") s += $(i - 1)
    }
  }
  /^check .* ok$/ { p++ }
  /^check .* FAILED$/ { f++ }
  /^check .* skipped: / { s++ }
  END { print p + 0, f + 0, s + 0 }' "$log")
# A program that did not compile, or died, counts nothing as failed.
[ "$tests_ok$docs_ok$checks_ok" != 000 ] && [ "$failed" -eq 0 ] && failed=1
echo "$passed passed, $failed failed, $skipped skipped"
[ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
