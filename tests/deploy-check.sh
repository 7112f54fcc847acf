#!/usr/bin/env bash
# Checks what is in deploy/ without a cluster or a container engine: the chart, its alert rules and dashboard, the image's root
# folder, compose and systemd files. Prints one line for each check: `ok`, `FAILED`, or `skipped` with what is missing; ends with
# the count of those that failed as its exit code. Its tools are made once, in a cache outside the clone.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1

stentor=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor}
files=deploy/helm/stentor/files
. scripts/steps.sh
skip() { echo "check $1 ... skipped: $2"; }

# Without conda-forge, Helm and Compose's loader are compiled, which takes minutes. The chart has hooks for Helm 3 only.
install_tools() {
  python=$(scripts/python.sh) || return
  if helm=$(scripts/prebuilt.sh kubernetes-helm=3.19.0); then helm=$helm/bin/helm; else
    helm=$(scripts/go.sh helm.sh/helm/v3/cmd/helm@v3.19.0) || return
  fi
  compose=$(scripts/prebuilt.sh docker-compose=5.5.1) ||
    compose_spec=$(scripts/go.sh github.com/compose-spec/compose-go/v2/cmd@v2.16.2)
}

load_compose() {
  if [ -n "$compose" ]; then "$compose/bin/docker-compose" "${@/#/--file=}" config --quiet; else "$compose_spec" "$@" >/dev/null; fi
}

find_promtool() {
  local root
  command -v promtool || { root=$(tests/servers/debian.sh prometheus) && echo "$root/usr/bin/promtool"; }
}

# With certificates as the compose file makes them.
compose_node() {
  "$stentor" config certificates "$work/authority" --out "$work/pki" --name "$1-1" --role "$1" >/dev/null 2>&1 &&
    sed "s#\"/pki/#\"$work/pki/#" "deploy/compose/$1.toml" > "$work/$1.toml" &&
    "$stentor" config check "$work/$1.toml" --role "$1" >&2
}

# The files for calls load over the main one, and a gateway takes their variables.
compose_calls() (
  export STENTOR_HOST=chat.example STENTOR_PUBLIC_IP=192.0.2.1 STENTOR_LIVEKIT_URL=wss://livekit.example
  load_compose deploy/compose{,.turn,.livekit}.yaml || exit
  mapfile -t variables < <("$python" tests/deploy/calls.py)
  [ ${#variables[@]} -gt 0 ] && env "${variables[@]}" "$stentor" config check "$work/gateway.toml" >&2
)

# The image's own libraries run its binary, and its list of components is a good one.
image() {
  local root=$work/root
  deploy/image/build.py "$1" --folder "$root" &&
    "$(echo "$root"/lib*/ld-linux*)" --library-path "$root/lib" "$root/usr/local/bin/stentor" --version >/dev/null &&
    "$python" - "$root/usr/share/sbom/stentor.cdx.json" <<'PYTHON'
import pathlib, sys
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
fault = JsonStrictValidator(SchemaVersion.V1_6).validate_str(pathlib.Path(sys.argv[1]).read_text())
sys.exit(fault and str(fault).splitlines()[0])
PYTHON
}

# The binary need not be installed here.
units() {
  mkdir "$work/units"
  for unit in deploy/systemd/*.service; do
    sed 's#^ExecStart=/usr/local/bin/stentor#ExecStart=/bin/true#' "$unit" > "$work/units/${unit##*/}"
  done
  systemd-analyze verify "$work"/units/*.service
}

if ! step "tools for deploy/" install_tools || [ "$failed" -gt 0 ]; then exit 1; fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

"$python" tests/deploy/charts.py "$helm" "$stentor"
failed=$((failed + $?))

if promtool=$(find_promtool); then
  step "alert rules" "$promtool" check rules "$files/alerts.yaml"
  step "alert rules fire and are silent" "$promtool" test rules "$files"/*.test.yaml
else
  skip "alert rules" "promtool is missing; install Prometheus"
fi
PYTHONPATH=tests step "dashboard and alerts against live metrics" "$python" tests/deploy/dashboard.py "$stentor"

step "compose file" load_compose deploy/compose.yaml
for role in broker gateway worker; do step "compose file's $role" compose_node "$role"; done
step "compose files for calls" compose_calls
if command -v systemd-analyze >/dev/null; then
  step "systemd units" units
else
  skip "systemd units" "systemd-analyze is missing"
fi
if ! command -v dpkg-query >/dev/null; then
  skip "image" "it is built on Debian"
elif [[ $(ldd "$stentor") == *librocksdb* ]]; then
  # An image takes Debian's libraries only. `make release-check` checks the one of the shipped binary.
  step "image of a stand-in binary" image /usr/bin/true
else
  step "image" image "$stentor"
fi
skip "Dockerfile" "\`make compose-test\` checks it with a container engine"
exit "$failed"
