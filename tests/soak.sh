#!/usr/bin/env bash
# Tests the driver of `make soak` with its checks, and the selection of `make test-changed`. ARGS go to pytest.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/steps.sh
python=$(scripts/python.sh)
PYTHONPATH=tests step "test drivers" "$python" -m pytest -q -p no:cacheprovider --tb=short tests/soak tests/changed "$@"
exit "$failed"
