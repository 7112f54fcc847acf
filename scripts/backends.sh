#!/usr/bin/env bash
# The backend SDKs for Go and Python. Tools go into the cache outside the clone. tests/backends.sh tests them.
#   generate     writes the generated code of clients/go and clients/python, and the manual's table of features
#   check        fails if that code is not current
#   package DIR  writes the wheel, the sdist and the Go module's archive
set -uo pipefail
caller=$PWD
cd "$(dirname "${BASH_SOURCE[0]}")/.." || exit 1
root=$PWD
python=$(scripts/python.sh scripts/backends/requirements.txt) || exit
module=stentor.invalid/stentor.git/clients/go
version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml | head -n 1)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
PATH=$(scripts/go.sh):$PATH || exit

# Shows a command's output only if it fails.
quietly() {
  local output
  output=$("$@" 2>&1) || { echo "$output" >&2 && false; }
}

# generate CLIENTS
generate() {
  local file files=() options=() messages=$1/python/src/stentor/v1
  for file in proto/proto/stentor/v1/*.proto; do
    files+=("${file#proto/proto/}") options+=("--go_opt=M${file#proto/proto/}=$module/stentorv1")
  done
  go -C clients/go build -o "$scratch/" google.golang.org/protobuf/cmd/protoc-gen-go &&
    rm -rf "$1/go/stentorv1" "$messages" &&
    "$python" -m grpc_tools.protoc -I proto/proto --plugin="$scratch/protoc-gen-go" \
      --go_out="$1/go" --go_opt="module=$module" "${options[@]}" --python_out="$1/python/src" --pyi_out="$1/python/src" \
      --include_imports --include_source_info --descriptor_set_out="$scratch/api.binpb" "${files[@]}" &&
    "$python" "$root/scripts/backends/generate.py" "$scratch/api.binpb" "$1"
}

# copy_sources DIR: the two SDKs as a clone has them, with uncommitted changes.
copy_sources() {
  mkdir -p "$1" && git ls-files -z --cached --others --exclude-standard clients/go clients/python |
    tar --create --null --ignore-failed-read --files-from - | tar --extract --directory "$1"
}

is_current() {
  copy_sources "$scratch/old" && copy_sources "$scratch/new" && generate "$scratch/new/clients" || return
  diff -rq "$scratch/old" "$scratch/new" || { echo "run 'scripts/backends.sh generate'" && false; }
}

# package DIR
package() {
  local sources=$scratch/package/clients
  grep -qx "version = \"$version\"" clients/python/pyproject.toml ||
    { echo "clients/python/pyproject.toml must have the version $version" >&2 && return 1; }
  copy_sources "$scratch/package" && cp LICENSE "$sources/go" && cp LICENSE "$sources/python" && mkdir -p "$1" &&
    (cd "$sources/python" && quietly "$python" -m hatchling build --directory "$1") &&
    mv "$sources/go" "$sources/stentor-go-$version" &&
    tar --create --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --directory "$sources" "stentor-go-$version" |
    gzip --no-name >"$1/stentor-go-$version.tar.gz"
}

# tests/backends.sh sources this file for its functions.
[ "${BASH_SOURCE[0]}" = "$0" ] || return 0
case ${1:-} in
generate) generate clients && "$python" tests/backends/scenarios.py ;;
check) is_current ;;
package) package "$(cd "$caller" && realpath -m "${2:?name a folder}")" ;;
*) sed -n '2,5s/^# //p' scripts/backends.sh >&2 && exit 2 ;;
esac
