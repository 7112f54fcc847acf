#!/usr/bin/env bash
# Uploads by tus-js-client in Chromium through nginx while gateways are killed, and measures a gateway's memory and
# download rate. ARGS go to tests/files/check.mjs; --help lists them. STENTOR_BIN names the binary; the default is that of
# `make dev`. SeaweedFS comes from PATH or from conda-forge.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if [ -z "${STENTOR_BIN:-}" ]; then
  . scripts/env.sh
  export STENTOR_BIN=$CARGO_TARGET_DIR/debug/stentor
fi
nginx=$(tests/servers/nginx.sh)
export PATH=$nginx/usr/sbin:$PATH
if [[ " $* " != *" --small "* ]] && ! command -v weed >/dev/null; then
  if seaweedfs=$(STENTOR_PREBUILT=1 scripts/prebuilt.sh seaweedfs=4.18); then PATH=$PATH:$seaweedfs/bin; fi
fi
scripts/web.sh suite tests/files/check.mjs "$@"
