#!/usr/bin/env bash
# Tests the driver of `make soak` and its coverage check, on small tables. ARGS go to pytest.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/steps.sh
python=$(scripts/python.sh)
step "soak driver" "$python" -m pytest -q -p no:cacheprovider --tb=short tests/soak "$@"
exit "$failed"
