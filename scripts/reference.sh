#!/usr/bin/env bash
# `generate` writes docs/reference, and `check` fails if a page is stale. Names of pages can follow: `generate api`.
# STENTOR_BIN names the binary; the default is that of `make dev`. Nothing is compiled.
set -euo pipefail
binary=${STENTOR_BIN:-${CARGO_TARGET_DIR:-${XDG_CACHE_HOME:-$HOME/.cache}/stentor/target}/debug/stentor}
binary=$(realpath -ms "$binary")
cd "$(dirname "${BASH_SOURCE[0]}")/.."
python=$(scripts/python.sh)
PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=tests exec "$python" scripts/reference.py --binary "$binary" "$@"
