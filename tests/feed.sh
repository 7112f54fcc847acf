#!/usr/bin/env bash
# Kills consumers, workers and leaders under load, and checks what a gRPC consumer, a webhook and Kafka receive. Then it
# checks that idle shards park, and measures the feed's CPU cost. ARGS go to tests/feed/check.mjs; --help lists them.
# STENTOR_BIN names the binary; the default is that of `make dev`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if [ -z "${STENTOR_BIN:-}" ]; then
  . scripts/env.sh
  export STENTOR_BIN=$CARGO_TARGET_DIR/debug/stentor
fi
scripts/web.sh suite tests/feed/check.mjs "$@"
