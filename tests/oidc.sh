#!/usr/bin/env bash
# Signs in at a real OpenID Connect provider on loopback, and uses its tokens in a cluster through a key rotation.
#   oidc.sh            npm's oidc-provider
#   oidc.sh keycloak   Keycloak, from Maven Central; it needs Java and Maven, or KEYCLOAK_HOME
#   oidc.sh tools      only installs oidc-provider, and prints its folder
# STENTOR_BIN names the binary; the default is that of `make dev`.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
if [ -z "${STENTOR_BIN:-}" ]; then
  . scripts/env.sh
  export STENTOR_BIN=$CARGO_TARGET_DIR/debug/stentor
fi
provider=${1:-oidc-provider} keycloak_version=26.4.7
tools=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/oidc
mkdir -p "$tools"

case $provider in
  oidc-provider | tools)
    if ! cmp -s tests/oidc/package.json "$tools/installed.json"; then
      cp tests/oidc/package.json "$tools"
      scripts/web.sh npm install --prefix "$tools" --ignore-scripts --no-audit --no-fund --loglevel=error >&2
      cp tests/oidc/package.json "$tools/installed.json"
    fi
    if [ "$provider" = tools ]; then echo "$tools" && exit 0; fi
    ;;
  keycloak)
    export KEYCLOAK_HOME=${KEYCLOAK_HOME:-$tools/keycloak-$keycloak_version}
    if [ ! -d "$KEYCLOAK_HOME" ]; then
      command -v mvn >/dev/null || { echo "check keycloak ... skipped: Maven is not installed" && exit 0; }
      (cd "$tools" && mvn --quiet dependency:copy -DoutputDirectory=. \
        "-Dartifact=org.keycloak:keycloak-quarkus-dist:$keycloak_version:tar.gz")
      tar -C "$tools" -xzf "$tools/keycloak-quarkus-dist-$keycloak_version.tar.gz"
    fi
    ;;
  *) sed -n '2,6s/^# //p' tests/oidc.sh >&2 && exit 2 ;;
esac

scripts/web.sh sdk
OIDC_TOOLS=$tools NODE_TIMEOUT=900 scripts/web.sh suite tests/oidc/check.mjs "$provider"
