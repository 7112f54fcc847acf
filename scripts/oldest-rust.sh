#!/usr/bin/env bash
# Checks the oldest supported Rust versions. The toolchains come from conda-forge.
#   sdk     `cargo check` of the Rust SDK, without features and with `store`, on the workspace's `rust-version`
#   binary  `cargo check` of the binary on the Dockerfile's version
#   tag     compares the Dockerfile's version with the highest `rust-version` of all crates; it compiles nothing
# Without an argument, it checks all three.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/.."
cache=${XDG_CACHE_HOME:-$HOME/.cache}/stentor
image=$(sed -n 's/^ARG BASE=rust:\([0-9.]*\)-.*/\1/p' deploy/image/Dockerfile)

rust_versions() { sed -n 's/^rust-version = "\(.*\)"$/\1/p' "$@"; }

use_rust() {
  local prefix=$cache/rust-$1
  [ -x "$prefix/bin/cargo" ] ||
    micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "rust=$1"
  export PATH=$prefix/bin:$PATH CARGO_TARGET_DIR=$cache/oldest-target
}

tag() {
  local manifests highest
  mapfile -t manifests < <(git ls-files '*Cargo.toml')
  highest=$(rust_versions "${manifests[@]}" | sort --version-sort | tail -n 1)
  printf '%s\n' "$highest" "$image" | sort --version-sort --check=quiet ||
    { echo "deploy/image/Dockerfile compiles with Rust ${image:-of an unknown version}, and a crate needs $highest" && false; }
}

sdk() (
  use_rust "$(rust_versions Cargo.toml)"
  for features in "" store; do
    RUSTFLAGS=-Dwarnings cargo check --quiet --locked --package stentor-client --features "$features"
    echo "$(rustc --version): the SDK compiles with the features [$features]"
  done
)

binary() (
  # shellcheck source=/dev/null
  . scripts/env.sh
  use_rust "$image"
  cargo check --quiet --locked --package stentor-cli --bin stentor
  echo "$(rustc --version): the binary compiles"
)

case ${1:-all} in
  tag | sdk | binary) "$1" ;;
  all) for part in tag sdk binary; do "$part"; done ;;
  *) sed -n '2,6s/^# //p' scripts/oldest-rust.sh >&2 && exit 2 ;;
esac
