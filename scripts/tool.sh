#!/usr/bin/env bash
# Prints the path of a Cargo tool: `tool.sh NAME VERSION`. It comes from conda-forge, or is built once into the cache.
set -euo pipefail

name=$1 version=$2
root=$("$(dirname "${BASH_SOURCE[0]}")/prebuilt.sh" "$name=$version") ||
  root=${XDG_CACHE_HOME:-$HOME/.cache}/stentor/tools/$name-$version
if [ ! -x "$root/bin/$name" ]; then
  echo "Building $name $version once into $root" >&2
  env -u CARGO_TARGET_DIR -u RUSTC_WRAPPER RUSTFLAGS= cargo install "$name" --version "$version" --locked --quiet --debug \
    --no-default-features --root "$root" >&2
fi
echo "$root/bin/$name"
