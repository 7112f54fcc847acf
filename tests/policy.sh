#!/usr/bin/env bash
# Tests that an app's policy holds for texts, names and payments on every path. STENTOR_BIN names a prebuilt binary, and
# the arguments go to pytest.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/steps.sh
export STENTOR_BIN=${STENTOR_BIN:-${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/stentor/target}/debug/stentor}
python=$(scripts/python.sh)
PYTHONPATH=tests step "policy on every path" "$python" -m pytest -q -p no:cacheprovider --tb=short tests/policy "$@"
exit "$failed"
