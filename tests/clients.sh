#!/usr/bin/env bash
# The public API as others see it: the proto files with protoc and buf, then the first minute of a new user with curl, with
# Python's gRPC and with Connect in Node, also behind nginx, and a backup to an S3 server, against a cluster of this build. Prints one
# `ok` or `FAILED` line for each and ends with the count of those that failed as its exit code. Python, Node and their packages
# live in the build's cache.
set -uo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
. scripts/env.sh || exit 1

tools=$CARGO_TARGET_DIR/clients proto=$PWD/proto/proto here=$PWD/tests/clients
# scripts/web.sh brings a Node if the system's is too old.
export PATH=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/node-26/bin:$PATH
. scripts/steps.sh

install_tools() {
  python=$(scripts/python.sh) || return
  cmp -s "$here/package.json" "$tools/installed.json" && return
  rm -rf "$tools" && mkdir -p "$tools" && cp "$here/package.json" "$tools" &&
    scripts/web.sh npm install --prefix "$tools" --silent --no-audit --no-fund && cp "$here/package.json" "$tools/installed.json"
}

with_protoc() {
  rm -rf "$tools/generated" && mkdir -p "$tools/generated" &&
    "$python" -m grpc_tools.protoc -I "$proto" --python_out="$tools/generated" \
      --grpc_python_out="$tools/generated" --include_imports --descriptor_set_out="$tools/descriptors.binpb" \
      "$proto"/stentor/v1/*.proto
}

behind_nginx() {
  local nginx
  nginx=$(tests/servers/nginx.sh) &&
    PYTHONPATH=$tools/generated:tests "$python" "$here/behind_nginx.py" "$stentor" "$nginx"
}

buf() { "$tools/node_modules/.bin/buf" "$@"; }

if ! step "tools of other languages" install_tools || [ "$failed" -gt 0 ]; then exit 1; fi
step "proto files with protoc" with_protoc
step "proto files with buf lint" buf lint "$proto"
for release in proto/released/*.binpb; do
  step "proto files as they were in $(basename "$release" .binpb)" buf breaking "$proto" --against "$release"
done

dir=$(mktemp -d)
stentor=${STENTOR_BIN:-$CARGO_TARGET_DIR/debug/stentor}
"$stentor" dev --shards 4 --dir "$dir" >/dev/null 2>"$dir/log" &
cluster=$!
trap 'kill -KILL "$cluster" 2>/dev/null; wait "$cluster" 2>/dev/null; rm -rf "$dir"' EXIT
for _ in $(seq 300); do
  [ -s "$dir/cluster.json" ] && grep -q "\"pid\": *$cluster" "$dir/cluster.json" && break
  kill -0 "$cluster" 2>/dev/null || break
  sleep 0.2
done
read -r address ca < <(python3 - "$dir/cluster.json" <<'PYTHON'
import json, sys
cluster = json.load(open(sys.argv[1]))
print(next(node["quic"] for node in cluster["nodes"] if node["role"] == "gateway"), cluster["ca"])
PYTHON
)
token=$("$stentor" token --dir "$dir" --user ann --device backend)
step "first minute with curl" bash "$here/first_minute.sh" "$address" "$ca" "$token"
PYTHONPATH=$tools/generated step "first minute with Python" "$python" "$here/first_minute.py" \
  "$address" "$ca" "$token"
# Modules are looked for beside the script.
cp "$here/first_minute.mjs" "$tools" &&
  step "first minute with Node" node "$tools/first_minute.mjs" "$address" "$ca" "$token" "$tools/descriptors.binpb"
step "behind nginx" behind_nginx
step "backup to S3" bash "$here/backup_s3.sh" "$stentor" "$dir" "${python%/*}/moto_server"
exit "$failed"
