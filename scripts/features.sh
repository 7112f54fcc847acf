#!/usr/bin/env bash
# Checks that scripts/dev-features turns on every feature that a test does. Otherwise `make run` and `make test` would
# compile some dependencies twice.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."

features() { cargo tree --locked --quiet --prefix none --format '{p} {f}' "$@" | sed 's/ (\*)$//' | sort -u; }

of_run=$(features -p stentor-dev-features --edges normal,build)
of_tests=$(features --workspace --edges normal,build,dev)
different=$(comm -23 <(echo "$of_run") <(echo "$of_tests"))
[ -z "$different" ] || {
  printf 'Tests turn on more features of these crates. Add the dev-dependency to scripts/dev-features:\n%s\n' "$different"
  exit 1
}
