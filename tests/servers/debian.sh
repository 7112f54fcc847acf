#!/usr/bin/env bash
# debian.sh [--dependencies] PACKAGE…: unpacks Debian packages into the cache outside the clone, and prints their root.
# Installing them would start servers on all addresses. --dependencies adds the dependencies that this machine lacks.
set -euo pipefail
with_dependencies=
if [ "$1" = --dependencies ]; then with_dependencies=1 && shift; fi
root=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/debian/$(IFS=+ && echo "$*")

download() {
  { [ -z "$with_dependencies" ] || apt-get install --simulate --no-install-recommends "$@"; } |
    awk '$1 == "Inst" { print $2 }' | xargs apt-get download -qq -o APT::Sandbox::User=root "$@"
}

mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9
if [ ! -d "$root" ]; then
  scratch=$(mktemp -d -p "${root%/*}")
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch"
  { download "$@" || { apt-get update -qq && download "$@"; }; } >&2
  for package in ./*.deb; do dpkg-deb -x "$package" root; done
  mv -T root "$root"
fi
echo "$root"
