# shellcheck shell=bash
# Sourced by scripts that run several checks.

failed=0

# step NAME COMMAND…: prints `check NAME ... ok` or `FAILED`, which scripts/test.sh counts, and adds a failure to $failed.
step() {
  if "${@:2}"; then
    echo "check $1 ... ok"
  else
    echo "check $1 ... FAILED"
    failed=$((failed + 1))
  fi
}
